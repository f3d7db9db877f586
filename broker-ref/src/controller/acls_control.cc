#include "controller/acls_control.h"

#include "base/format.h"
#include "base/peer_text.h"
#include "image/features.h"
#include "protocol/records/remove_access_control_entry_record.h"
#include "work/ip_address.h"

namespace klamm::broker::controller {
namespace {

using image::Operation;
using image::PatternType;
using image::Permission;
using image::ResourceType;

/// The metadata.version from which a host may be a subnet: 4.4-IV1.
constexpr std::int16_t kSubnetLevel = 32;
/// Bounds the response to filters that match the same ACLs again and again.
constexpr int kRepeats = 10;

[[nodiscard]] bool isKnown(ResourceType type) { return type >= ResourceType::Any && type <= ResourceType::User; }
[[nodiscard]] bool isKnown(PatternType type) { return type >= PatternType::Any && type <= PatternType::Prefixed; }
[[nodiscard]] bool isKnown(Operation code) { return code >= Operation::Any && code <= Operation::TwoPhaseCommit; }
[[nodiscard]] bool isKnown(Permission type) { return type >= Permission::Any && type <= Permission::Allow; }

[[nodiscard]] bool hasFilterValues(const image::Acl& acl) {
  return acl.type == ResourceType::Any || acl.pattern == PatternType::Any || acl.pattern == PatternType::Match ||
         acl.operation == Operation::Any || acl.permission == Permission::Any;
}

// Tools print these messages, so they match Apache Kafka's wording.
[[nodiscard]] Status checkAclHost(const std::string& host, const image::ClusterImage& image) {
  if (host.empty()) return fail(ErrorCode::InvalidRequest, "Host pattern cannot be null or empty");
  if (host.find('/') == std::string::npos) return {};
  if (image.featureLevel(image::kMetadataVersion) < kSubnetLevel)
    return fail(ErrorCode::UnsupportedVersion,
                "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.");
  if (Subnet::parse(host)) return {};
  return fail(ErrorCode::InvalidRequest, formatted("Invalid CIDR notation '{}'", shortened(host)));
}

[[nodiscard]] Status checkAcl(const image::Acl& acl, const image::ClusterImage& image) {
  const auto invalid = [](std::string reason) { return fail(ErrorCode::InvalidRequest, std::move(reason)); };
  if (acl.type == ResourceType::Cluster && acl.name != image::kClusterName)
    return invalid(formatted("The only valid name for the CLUSTER resource is {}", image::kClusterName));
  if (acl.name.empty()) return invalid("Invalid empty resource name");
  if (!isKnown(acl.type)) return invalid("Invalid resourceType UNKNOWN");
  if (!isKnown(acl.pattern)) return invalid("Invalid patternType UNKNOWN");
  if (!isKnown(acl.operation)) return invalid("Invalid operation UNKNOWN");
  if (!isKnown(acl.permission)) return invalid("Invalid permissionType UNKNOWN");
  if (acl.principal.find(':') == std::string::npos) {
    return invalid(
        formatted("Could not parse principal from `{}` (no colon is present separating the principal type from the "
                  "principal name)",
                  shortened(acl.principal)));
  }
  return checkAclHost(acl.host, image);
}

[[nodiscard]] AclDeletion::MatchingAcl matchOf(const image::Acl& acl) {
  AclDeletion::MatchingAcl match;
  setError(match, Error());
  acl.writePattern(match);
  acl.writeEntry(match);
  return match;
}

/// Estimates the memory of an ACL in a response.
[[nodiscard]] std::ptrdiff_t bytesOf(const AclDeletion::MatchingAcl& acl) {
  constexpr std::ptrdiff_t kFixedBytes = 200;
  return kFixedBytes + std::ssize(acl.resourceName) + std::ssize(acl.principal) + std::ssize(acl.host);
}

/// Drops the records, and reports `error` for each of `count` entries.
template <class Entry>
void rejectEntries(RecordList& records, std::vector<Entry>& entries, std::size_t count, const Error& error) {
  records.clear();
  Entry rejected;
  setError(rejected, error);
  entries.assign(count, rejected);
}

}  // namespace

bool AclCreation::step() {
  auto& results = outcome.response.results;
  if (results.size() == request_.creations.size()) return false;
  const Request::AclCreation& creation = request_.creations[results.size()];
  const auto acl = image::Acl::from(creation, creation.resourcePatternType);
  if (hasFilterValues(acl)) {
    rejectAll({ErrorCode::UnknownServerError, "ANY and MATCH are valid only in a filter, not in an ACL."});
    return false;
  }
  const Status status = create(acl);
  auto& result = results.emplace_back();
  setError(result, status ? Error() : status.error());
  if (created_.size() <= kMaxAclsPerRequest) return true;
  rejectAll({ErrorCode::PolicyViolation, formatted("One request may create at most {} ACLs.", kMaxAclsPerRequest)});
  return false;
}

Status AclCreation::create(const image::Acl& acl) {
  KLAMM_TRY(checkAcl(acl, context_.image));
  if (context_.image.acls().contains(acl) || created_.contains(acl)) return {};
  KLAMM_TRY(outcome.records.add(image::StoredAcl{acl, Uuid::random(context_.random)}.toRecord(), /*version=*/0));
  created_.insert(acl);
  return {};
}

void AclCreation::rejectAll(const Error& error) {
  rejectEntries(outcome.records, outcome.response.results, request_.creations.size(), error);
}

bool AclDeletion::step() {
  auto& results = outcome.response.filterResults;
  if (results.size() == request_.filters.size()) return false;
  const auto filter = image::AclFilter::from(request_.filters[results.size()]);
  auto& result = results.emplace_back();
  const Status status = remove(filter, result.matchingAcls);
  setError(result, status ? Error() : status.error());
  if (result.errorCode != ErrorCode::PolicyViolation) return true;
  rejectEntries(outcome.records, results, request_.filters.size(), status.error());
  return false;
}

Status AclDeletion::remove(const image::AclFilter& filter, std::vector<MatchingAcl>& listed) {
  if (!isKnown(filter.type) || !isKnown(filter.pattern))
    return fail(ErrorCode::InvalidRequest, "Unknown patternFilter.");
  if (!isKnown(filter.operation) || !isKnown(filter.permission))
    return fail(ErrorCode::InvalidRequest, "Unknown entryFilter.");
  // A repeated filter copies its first result, instead of searching all ACLs again.
  const auto& results = outcome.response.filterResults;
  const auto [first, isNew] = firstResults_.try_emplace(filter, results.size() - 1);
  if (!isNew) {
    for (const MatchingAcl& acl : results[first->second].matchingAcls) {
      if (spareBytes_ <= 0) break;
      listAgain(acl, listed);
    }
    return {};
  }
  for (const auto& acl : context_.image.acls().all()) {
    if (!filter.matches(*acl)) continue;
    if (!deleted_.insert(acl->id).second) {
      if (spareBytes_ > 0) listAgain(matchOf(*acl), listed);
      continue;
    }
    if (deleted_.size() > kMaxAclsPerRequest) {
      return fail(ErrorCode::PolicyViolation,
                  formatted("Cannot remove more than {} acls in a single delete operation.", kMaxAclsPerRequest));
    }
    KLAMM_TRY(outcome.records.add(protocol::RemoveAccessControlEntryRecord{.id = acl->id}, /*version=*/0));
    listed.push_back(matchOf(*acl));
    spareBytes_ += kRepeats * bytesOf(listed.back());
  }
  return {};
}

void AclDeletion::listAgain(MatchingAcl acl, std::vector<MatchingAcl>& listed) {
  spareBytes_ -= bytesOf(acl);
  listed.push_back(std::move(acl));
}

}  // namespace klamm::broker::controller
