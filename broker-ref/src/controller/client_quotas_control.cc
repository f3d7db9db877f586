#include "controller/client_quotas_control.h"

#include <cmath>
#include <set>

#include "base/format.h"
#include "base/peer_text.h"
#include "protocol/records/client_quota_record.h"
#include "work/ip_address.h"

namespace klamm::broker::controller {
namespace {

using QuotaEntry = protocol::AlterClientQuotasRequest::EntryData;

struct QuotaKey {
  std::string_view name;
  bool isForIp = false;
  std::string_view integerType = {};  ///< empty if the value may have a fraction
  double max = 0;
};

constexpr QuotaKey kQuotaKeys[] = {
    {.name = image::kProducerByteRate, .isForIp = false, .integerType = "a LONG", .max = 0x1p63},
    {.name = image::kConsumerByteRate, .isForIp = false, .integerType = "a LONG", .max = 0x1p63},
    {.name = image::kRequestPercentage},
    {.name = image::kControllerMutationRate},
    {.name = image::kConnectionCreationRate, .isForIp = true, .integerType = "an INT", .max = INT32_MAX},
};

[[nodiscard]] std::unexpected<Error> invalidQuota(std::string message) {
  return fail(ErrorCode::InvalidRequest, std::move(message));
}

[[nodiscard]] std::unexpected<Error> duplicateEntity(const image::QuotaEntity& entity) {
  std::vector<std::string> parts;
  for (const auto& [type, name] : entity) parts.push_back(type + "=" + name.value_or("null"));
  const std::string entries = shortened(joinedWith(parts, ", "), 1000);
  return invalidQuota(formatted("Ignoring duplicate entity ClientQuotaEntity(entries={{{}}})", entries));
}

/// Returns the name of an ip entity unless it is a numeric address or the default.
[[nodiscard]] std::optional<std::string> hostNameOf(const image::QuotaEntity& entity) {
  const auto ip = entity.find(image::kIpEntity);
  return ip == entity.end() || !ip->second || addressBytes(*ip->second) ? std::nullopt : ip->second;
}

[[nodiscard]] Status checkQuotaEntity(const image::QuotaEntity& entity) {
  if (entity.empty()) return invalidQuota("Invalid empty client quota entity");
  for (const auto& [type, name] : entity) {
    if (!image::isQuotaEntityType(type)) return invalidQuota("Unhandled client quota entity type: " + shortened(type));
    if (name && name->empty()) return invalidQuota(formatted("Empty {} not supported", type));
  }
  if (entity.size() > 1 && entity.contains(image::kIpEntity))
    return invalidQuota("Invalid quota entity combination, IP entity should not be combined with User or ClientId");
  if (const auto host = hostNameOf(entity))
    return invalidQuota(shortened(*host) + " is not a valid IP address. Host names are not supported.");
  return {};
}

[[nodiscard]] Status checkQuotaValue(const std::string& key, double value, bool isForIp) {
  const auto* known = std::find_if(std::begin(kQuotaKeys), std::end(kQuotaKeys), [&](const QuotaKey& quota) {
    return quota.name == key && quota.isForIp == isForIp;
  });
  if (known == std::end(kQuotaKeys)) return invalidQuota("Invalid configuration key " + shortened(key));
  if (!std::isfinite(value)) return invalidQuota(formatted("Quota {} must be a finite number", key));
  if (value <= 0) return invalidQuota(formatted("Quota {} must be greater than 0", key));
  if (known->integerType.empty()) return {};
  if (value > known->max)
    return invalidQuota(formatted("Proposed value for {} is too large for {}.", key, known->integerType));
  if (value - std::floor(value) > 1e-6) return invalidQuota(key + " cannot be a fractional value.");
  return {};
}

[[nodiscard]] std::optional<double> storedQuota(const image::ClusterImage& image, const image::QuotaEntity& entity,
                                                const std::string& key) {
  const auto& quotas = image.clientQuotas();
  if (quotas == nullptr) return std::nullopt;
  const auto values = quotas->entities.find(entity);
  if (values == quotas->entities.end() || !values->second.contains(key)) return std::nullopt;
  return values->second.at(key);
}

/// Returns a record for each value that changes.
[[nodiscard]] Result<RecordList> quotaRecords(const image::ClusterImage& image, const image::QuotaEntity& entity,
                                              const QuotaEntry& entry) {
  std::set<std::string_view> keys;
  for (const auto& op : entry.ops)
    if (!keys.insert(op.key).second) return duplicateEntity(entity);  // Kafka's message for a duplicate key, too
  // An ip entity that Apache Kafka has stored under a host name can still be removed.
  const bool isStored = image.clientQuotas() != nullptr && image.clientQuotas()->entities.contains(entity);
  if (!isStored || !std::all_of(entry.ops.begin(), entry.ops.end(), [](const auto& op) { return op.remove; }))
    KLAMM_TRY(checkQuotaEntity(entity));
  RecordList records;
  for (const auto& op : entry.ops) {
    if (!op.remove) KLAMM_TRY(checkQuotaValue(op.key, op.value, entity.contains(image::kIpEntity)));
    if (storedQuota(image, entity, op.key) == (op.remove ? std::nullopt : std::optional(op.value))) continue;
    protocol::ClientQuotaRecord record;
    image::addQuotaEntity(entity, record.entity);
    record.key = op.key;
    record.value = op.remove ? 0 : op.value;
    record.remove = op.remove;
    KLAMM_TRY(records.add(record, /*version=*/0));
  }
  return records;
}

}  // namespace

void warnAboutIgnoredQuotas(const Log& log, const image::ClusterImage& image) {
  if (image.clientQuotas() == nullptr) return;
  for (const auto& [entity, values] : image.clientQuotas()->entities) {
    if (const auto host = hostNameOf(entity))
      log.warn("the quota for the host name {} has no effect: set it for a numeric address", shortened(*host));
  }
}

bool ClientQuotaChange::step() {
  if (next_ == request_.entries.size()) return false;
  alter(request_.entries[next_]);
  ++next_;
  return next_ < request_.entries.size();
}

/// As in Kafka, an entity that is listed twice gets one result, an error, although its first entry takes effect.
void ClientQuotaChange::alter(const Request::EntryData& entry) {
  auto& results = outcome.response.entries;
  const auto [known, isNew] = results_.try_emplace(image::quotaEntityOf(entry.entity), results.size());
  const auto& [entity, place] = *known;
  if (!isNew) {
    setError(results[place], duplicateEntity(entity).error());
    return;
  }
  auto& result = results.emplace_back();
  image::addQuotaEntity(entity, result.entity);
  auto records = quotaRecords(context_.image, entity, entry);
  setError(result, records ? Error() : records.error());
  if (records && !request_.validateOnly) outcome.records.add(*std::move(records));
}

}  // namespace klamm::broker::controller
