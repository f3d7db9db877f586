#include "admin/acls.h"

#include <algorithm>
#include <span>

#include "admin/call_helpers.h"
#include "protocol/29_describe_acls.h"
#include "protocol/30_create_acls.h"
#include "protocol/31_delete_acls.h"

namespace klamm {
namespace {

// The names of each enum's values, by wire value.
using AclNames = std::span<const std::string_view>;
constexpr std::string_view kResourceTypeNames[] = {
    "UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"};
constexpr std::string_view kPatternTypeNames[] = {"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"};
constexpr std::string_view kOperationNames[] = {"UNKNOWN",
                                                "ANY",
                                                "ALL",
                                                "READ",
                                                "WRITE",
                                                "CREATE",
                                                "DELETE",
                                                "ALTER",
                                                "DESCRIBE",
                                                "CLUSTER_ACTION",
                                                "DESCRIBE_CONFIGS",
                                                "ALTER_CONFIGS",
                                                "IDEMPOTENT_WRITE",
                                                "CREATE_TOKENS",
                                                "DESCRIBE_TOKENS",
                                                "TWO_PHASE_COMMIT"};
constexpr std::string_view kPermissionNames[] = {"UNKNOWN", "ANY", "DENY", "ALLOW"};

template <class Enum>
std::string_view nameIn(AclNames names, Enum value) noexcept {
  const auto index = static_cast<std::uint8_t>(value);
  return names[index < names.size() ? index : 0];
}

}  // namespace

std::string_view toString(ResourceType type) noexcept { return nameIn(kResourceTypeNames, type); }
std::string_view toString(PatternType type) noexcept { return nameIn(kPatternTypeNames, type); }
std::string_view toString(AclOperation operation) noexcept { return nameIn(kOperationNames, operation); }
std::string_view toString(AclPermissionType type) noexcept { return nameIn(kPermissionNames, type); }

namespace admin {
namespace {

using protocol::CreateAclsRequest;
using protocol::CreateAclsResponse;
using protocol::DeleteAclsRequest;
using protocol::DeleteAclsResponse;
using protocol::DescribeAclsRequest;
using protocol::DescribeAclsResponse;

template <class Enum>
std::int8_t toWire(Enum value) {
  return static_cast<std::int8_t>(value);
}

template <class Enum>
Enum fromWire(std::int8_t code) {
  const auto value = static_cast<Enum>(code);
  return toString(value) == "UNKNOWN" ? Enum::Unknown : value;
}

template <class Resource, class Entry>
AclBinding bindingOf(const Resource& resource, const Entry& entry) {
  return {{fromWire<ResourceType>(resource.resourceType), resource.resourceName,
           fromWire<PatternType>(resource.patternType)},
          {entry.principal, entry.host, fromWire<AclOperation>(entry.operation),
           fromWire<AclPermissionType>(entry.permissionType)}};
}

template <class Wire>
Wire wireFilterOf(const AclBindingFilter& filter) {
  return {.resourceTypeFilter = toWire(filter.patternFilter.resourceType),
          .resourceNameFilter = filter.patternFilter.name,
          .patternTypeFilter = toWire(filter.patternFilter.patternType),
          .principalFilter = filter.entryFilter.principal,
          .hostFilter = filter.entryFilter.host,
          .operation = toWire(filter.entryFilter.operation),
          .permissionType = toWire(filter.entryFilter.permissionType)};
}

/// Returns the first enum field that has one of the named values, such as "Operation is ANY", or an empty string.
std::string findField(const AclBindingFilter& filter, std::initializer_list<std::string_view> values) {
  const std::pair<std::string_view, std::string_view> fields[] = {
      {"Resource type", toString(filter.patternFilter.resourceType)},
      {"Resource pattern type", toString(filter.patternFilter.patternType)},
      {"Operation", toString(filter.entryFilter.operation)},
      {"Permission type", toString(filter.entryFilter.permissionType)}};
  for (const auto& [field, value] : fields)
    if (std::find(values.begin(), values.end(), value) != values.end())
      return std::string(field) + " is " + std::string(value);
  return {};
}

/// Kafka closes the connection if a request has an unknown value, so the call would be retried until its timeout.
Status checkFilter(const AclBindingFilter& filter) {
  const std::string field = findField(filter, {"UNKNOWN"});
  return field.empty() ? Status() : fail(ErrorCode::InvalidRequest, "Invalid ACL filter: " + field);
}
Status checkCreation(const AclBinding& acl) {
  const std::string field = findField(acl.toFilter(), {"UNKNOWN", "ANY", "MATCH"});
  return field.empty() ? Status() : fail(ErrorCode::InvalidRequest, "Invalid ACL creation: " + field);
}

/// Expects each key, and leaves the distinct valid ones in `keys`.
template <class Key, class T>
void expectValid(std::vector<Key>& keys, Status (*check)(const Key&), ResultCollector<Key, T>& collector) {
  collector.expectDistinct(keys);
  std::erase_if(keys, [&](const Key& key) {
    const Status valid = check(key);
    if (!valid) collector.fail(key, valid.error());
    return !valid;
  });
}

Result<std::vector<AclBinding>> deletedAcls(const DeleteAclsResponse::DeleteAclsFilterResult& result) {
  if (const Error error = errorOf(result.errorCode, result.errorMessage)) return fail(error);
  std::vector<AclBinding> acls;
  for (const auto& acl : result.matchingAcls) {
    if (const Error error = errorOf(acl.errorCode, acl.errorMessage)) return fail(error);
    acls.push_back(bindingOf(acl, acl));
  }
  std::sort(acls.begin(), acls.end());
  return acls;
}

}  // namespace

void createAcls(Router& router, std::vector<AclBinding> acls, const AdminOptions& options,
                OutcomesCallback<AclBinding, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<AclBinding, Nothing>>(std::move(done));
  expectValid(acls, checkCreation, *collector);
  if (acls.empty()) return;
  CreateAclsRequest request;
  for (const auto& [pattern, entry] : acls)
    request.creations.push_back({.resourceType = toWire(pattern.resourceType),
                                 .resourceName = pattern.name,
                                 .resourcePatternType = toWire(pattern.patternType),
                                 .principal = entry.principal,
                                 .host = entry.host,
                                 .operation = toWire(entry.operation),
                                 .permissionType = toWire(entry.permissionType)});
  auto spec = specOf<CreateAclsRequest>(router, "creating ACLs", Route::anyNode().orActiveController(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<CreateAclsRequest> { return request; };
  spec.retriableError = [](const CreateAclsResponse& response) { return wrongController(response.results); };
  spec.done = [collector, acls = std::move(acls)](Result<CreateAclsResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    for (std::size_t i = 0; i < std::min(acls.size(), response->results.size()); ++i)
      collector->complete(acls[i], errorOf(response->results[i].errorCode, response->results[i].errorMessage));
  };
  RoutedCall<CreateAclsRequest>::start(router, std::move(spec));
}

void describeAcls(Router& router, AclBindingFilter filter, const AdminOptions& options,
                  OutcomeCallback<std::vector<AclBinding>> done) {
  if (const Status valid = checkFilter(filter); !valid) {
    done({valid.error(), {}});
    return;
  }
  auto spec = specOf<DescribeAclsRequest>(router, "describing ACLs", Route::anyNode().orActiveController(), options);
  spec.build = [filter = std::move(filter)](std::int16_t) -> Result<DescribeAclsRequest> {
    return wireFilterOf<DescribeAclsRequest>(filter);
  };
  spec.done = [done = std::move(done)](Result<DescribeAclsResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (Error error = errorOf(response->errorCode, response->errorMessage)) {
      done({std::move(error), {}});
      return;
    }
    std::vector<AclBinding> acls;
    for (const auto& resource : response->resources)
      for (const auto& entry : resource.acls) acls.push_back(bindingOf(resource, entry));
    std::sort(acls.begin(), acls.end());
    done({Error(), std::move(acls)});
  };
  RoutedCall<DescribeAclsRequest>::start(router, std::move(spec));
}

void deleteAcls(Router& router, std::vector<AclBindingFilter> filters, const AdminOptions& options,
                OutcomesCallback<AclBindingFilter, std::vector<AclBinding>> done) {
  auto collector = std::make_shared<ResultCollector<AclBindingFilter, std::vector<AclBinding>>>(std::move(done));
  expectValid(filters, checkFilter, *collector);
  if (filters.empty()) return;
  DeleteAclsRequest request;
  for (const AclBindingFilter& filter : filters)
    request.filters.push_back(wireFilterOf<DeleteAclsRequest::DeleteAclsFilter>(filter));
  auto spec = specOf<DeleteAclsRequest>(router, "deleting ACLs", Route::anyNode().orActiveController(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<DeleteAclsRequest> { return request; };
  spec.retriableError = [](const DeleteAclsResponse& response) { return wrongController(response.filterResults); };
  spec.done = [collector, filters = std::move(filters)](Result<DeleteAclsResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    for (std::size_t i = 0; i < std::min(filters.size(), response->filterResults.size()); ++i) {
      if (auto acls = deletedAcls(response->filterResults[i]))
        collector->set(filters[i], *std::move(acls));
      else
        collector->fail(filters[i], acls.error());
    }
  };
  RoutedCall<DeleteAclsRequest>::start(router, std::move(spec));
}

}  // namespace admin
}  // namespace klamm
