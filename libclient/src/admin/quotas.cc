#include "admin/quotas.h"

#include "admin/call_helpers.h"
#include "protocol/48_describe_client_quotas.h"
#include "protocol/49_alter_client_quotas.h"

namespace klamm::admin {
namespace {

using protocol::AlterClientQuotasRequest;
using protocol::AlterClientQuotasResponse;
using protocol::DescribeClientQuotasRequest;
using protocol::DescribeClientQuotasResponse;

template <class Entry>
ClientQuotaEntity quotaEntityOf(const Entry& entry) {
  ClientQuotaEntity entity;
  for (const auto& part : entry.entity) entity.entries[part.entityType] = part.entityName;
  return entity;
}

}  // namespace

void describeClientQuotas(Router& router, ClientQuotaFilter filter, const AdminOptions& options,
                          OutcomeCallback<std::map<ClientQuotaEntity, ClientQuotas>> done) {
  DescribeClientQuotasRequest request;
  request.strict = filter.strict;
  for (const ClientQuotaFilterComponent& component : filter.components)
    request.components.push_back({component.entityType, static_cast<std::int8_t>(component.match), component.name});
  auto spec = specOf<DescribeClientQuotasRequest>(router, "describing client quotas", Route::anyNode(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<DescribeClientQuotasRequest> { return request; };
  spec.done = [done = std::move(done)](Result<DescribeClientQuotasResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (Error error = errorOf(response->errorCode, response->errorMessage)) {
      done({std::move(error), {}});
      return;
    }
    if (!response->entries) {
      done({});
      return;
    }
    std::map<ClientQuotaEntity, ClientQuotas> entities;
    for (const auto& entry : *response->entries) {
      ClientQuotas& quotas = entities[quotaEntityOf(entry)];
      for (const auto& quota : entry.values) quotas[quota.key] = quota.value;
    }
    done({Error(), std::move(entities)});
  };
  RoutedCall<DescribeClientQuotasRequest>::start(router, std::move(spec));
}

void alterClientQuotas(Router& router, std::vector<ClientQuotaAlteration> alterations, const AlterOptions& options,
                       OutcomesCallback<ClientQuotaEntity, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<ClientQuotaEntity, Nothing>>(std::move(done));
  if (alterations.empty()) return;
  AlterClientQuotasRequest request;
  request.validateOnly = options.validateOnly;
  for (const ClientQuotaAlteration& alteration : alterations) {
    collector->expect(alteration.entity);
    auto& entry = request.entries.emplace_back();
    for (const auto& [type, name] : alteration.entity.entries) entry.entity.push_back({type, name});
    for (const auto& [key, value] : alteration.ops)
      entry.ops.push_back({.key = key, .value = value.value_or(0), .remove = !value});
  }
  auto spec = specOf<AlterClientQuotasRequest>(router, "altering client quotas", Route::anyNode(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<AlterClientQuotasRequest> { return request; };
  spec.done = [collector](Result<AlterClientQuotasResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    for (const auto& entry : response->entries)
      collector->complete(quotaEntityOf(entry), errorOf(entry.errorCode, entry.errorMessage));
  };
  RoutedCall<AlterClientQuotasRequest>::start(router, std::move(spec));
}

}  // namespace klamm::admin
