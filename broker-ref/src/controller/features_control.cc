#include "controller/features_control.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "base/format.h"
#include "base/peer_text.h"
#include "controller/partition_change.h"
#include "image/features.h"
#include "protocol/features.h"
#include "protocol/records/config_record.h"
#include "protocol/records/feature_level_record.h"
#include "protocol/records/user_scram_credential_record.h"
#include "raft/quorum_core.h"

namespace klamm::broker::controller {
namespace {

using FeatureUpdateKey = protocol::UpdateFeaturesRequest::FeatureUpdateKey;
enum UpgradeType : std::int8_t { kUpgrade = 1, kSafeDowngrade = 2, kUnsafeDowngrade = 3 };

constexpr std::size_t kMaxUpdates = 1000;
/// The level of 4.4-IV0. It is the only supported metadata.version that adds no new metadata, and so the only one that
/// can be downgraded.
constexpr std::int16_t kReversibleLevel = 31;

[[nodiscard]] image::FeatureRange supportedHere(std::string_view name) {
  const image::SupportedFeature feature = image::supportedLevels(name);
  return {feature.min, feature.max};
}

/// Eligible leader replicas require a cluster-wide default for min.insync.replicas.
[[nodiscard]] Status makeMinInSyncClusterWide(const ControlContext& context, RecordList& records) {
  protocol::ConfigRecord record;
  record.resourceType = static_cast<std::int8_t>(image::ConfigResourceType::Broker);
  record.name = kMinInSyncReplicas;
  record.value = std::to_string(context.config.number("min.insync.replicas"));
  if (!context.image.configs({image::ConfigResourceType::Broker, ""}).contains(kMinInSyncReplicas))
    KLAMM_TRY(records.add(record, /*version=*/0));
  record.value = std::nullopt;
  for (const auto& [resource, values] : context.image.allConfigs()) {
    if (resource.type != image::ConfigResourceType::Broker || resource.name.empty()) continue;
    record.resourceName = resource.name;
    if (values->contains(kMinInSyncReplicas)) KLAMM_TRY(records.add(record, /*version=*/0));
  }
  return {};
}

[[nodiscard]] Status addLevel(const ControlContext& context, RecordList& records, std::string_view name,
                              std::int16_t level) {
  protocol::FeatureLevelRecord record;
  record.name = name;
  record.featureLevel = level;
  KLAMM_TRY(records.add(record, /*version=*/0));
  if (name != image::kElrVersion) return {};
  return level > 0 ? makeMinInSyncClusterWide(context, records) : clearElr(context.image, {}, records);
}

// Tools print these messages, so they match Apache Kafka's wording.
[[nodiscard]] Status reject(const FeatureUpdateKey& wanted, std::string_view reason) {
  return fail(ErrorCode::InvalidUpdateVersion, formatted("Invalid update version {} for feature {}. {}",
                                                         wanted.maxVersionLevel, shortened(wanted.feature), reason));
}

[[nodiscard]] Status checkRange(const FeatureUpdateKey& wanted, std::string_view kind, std::int32_t id,
                                image::FeatureRange range) {
  if (wanted.maxVersionLevel >= range.min && wanted.maxVersionLevel <= range.max) return {};
  if (range.max == 0) return reject(wanted, formatted("{} {} does not support this feature.", kind, id));
  return reject(wanted, formatted("{} {} only supports versions {}-{}", kind, id, range.min, range.max));
}

[[nodiscard]] Status checkSupport(const ControlContext& context, const FeatureUpdateKey& wanted) {
  const auto rangeIn = [&](const std::map<std::string, image::FeatureRange>& features) {
    const auto found = features.find(wanted.feature);
    return found == features.end() ? image::FeatureRange() : found->second;
  };
  KLAMM_TRY(checkRange(wanted, "Local controller", context.brokerId, supportedHere(wanted.feature)));
  for (const auto& [id, broker] : context.image.brokers())
    KLAMM_TRY(checkRange(wanted, "Broker", id, rangeIn(broker.features)));
  for (const auto& [id, controller] : context.image.controllers())
    if (id != context.brokerId) KLAMM_TRY(checkRange(wanted, "Controller", id, rangeIn(controller.features)));
  for (const raft::Voter& voter : context.quorum->voterSet().voters) {
    if (voter.id != context.brokerId && !context.image.controllers().contains(voter.id))
      return reject(wanted, formatted("controller {} has not registered, and may not support this feature", voter.id));
  }
  return {};
}

[[nodiscard]] Status checkDirection(const FeatureUpdateKey& wanted, std::int16_t present) {
  const std::int16_t level = wanted.maxVersionLevel;
  const bool isUpgrade = wanted.upgradeType == kUpgrade && !wanted.allowDowngrade;
  if (level > present && !isUpgrade) return reject(wanted, "Can't downgrade to a newer version.");
  if (level >= present) return {};
  if (isUpgrade)
    return reject(wanted,
                  "Can't downgrade the version of this feature without setting the upgrade type to either safe or "
                  "unsafe downgrade.");
  if (wanted.feature == protocol::kKRaftVersionFeature)
    return reject(wanted, "Can't downgrade the version of this feature.");
  if (wanted.feature != image::kMetadataVersion || present == kReversibleLevel) return {};
  return fail(
      ErrorCode::InvalidUpdateVersion,
      formatted("Unsupported metadata.version downgrade from {} to {}. {}", present, level,
                wanted.upgradeType == kUnsafeDowngrade
                    ? "Unsafe metadata downgrade is not supported in this version."
                    : "Refusing to perform the requested downgrade because it might delete metadata information."));
}

}  // namespace

Result<RecordList> bootstrapRecords(const ControlContext& context, const std::vector<Buffer>& formatted) {
  RecordList records;
  RecordList users;
  if (context.image.featureLevel(image::kMetadataVersion) != 0) return records;
  for (const Buffer& value : formatted) {
    KLAMM_TRY_ASSIGN(const protocol::MetadataFrame frame, protocol::parseMetadataFrame(value));
    if (frame.type == protocol::UserScramCredentialRecord::kApiKey) {
      KLAMM_TRY_ASSIGN(const auto user, protocol::decodeMetadata<protocol::UserScramCredentialRecord>(frame));
      KLAMM_TRY(users.add(user, /*version=*/0));
      continue;
    }
    if (frame.type != protocol::FeatureLevelRecord::kApiKey) {
      context.log.warn("ignoring a bootstrap record of unsupported type {}", frame.type);
      continue;
    }
    KLAMM_TRY_ASSIGN(const auto chosen, protocol::decodeMetadata<protocol::FeatureLevelRecord>(frame));
    const image::FeatureRange range = supportedHere(chosen.name);
    const std::int16_t level = std::clamp(chosen.featureLevel, range.min, range.max);
    if (level != chosen.featureLevel)
      context.log.info("{} is set to {}: the formatted level {} is not supported", chosen.name, level,
                       chosen.featureLevel);
    if (level > 0) KLAMM_TRY(addLevel(context, records, chosen.name, level));
  }
  if (records.empty()) {
    KLAMM_TRY(addLevel(context, records, image::kMetadataVersion, image::kMetadataLevel));
    KLAMM_TRY(addLevel(context, records, image::kTransactionVersion, image::kTransactionLevel));
    KLAMM_TRY(addLevel(context, records, image::kGroupVersion, 1));
    KLAMM_TRY(addLevel(context, records, image::kShareVersion, image::kDeadLetterLevel));
    if (!context.quorum->isSoleVoter()) KLAMM_TRY(addLevel(context, records, image::kElrVersion, 1));
  }
  records.add(std::move(users));
  return records;
}

FeatureUpdate::FeatureUpdate(const ControlContext& context, const Request& request) {
  const Status status = updateAll(context, request);
  for (const FeatureUpdateKey& wanted : request.featureUpdates)
    outcome.response.results.push_back({.feature = wanted.feature,
                                        .errorCode = ErrorCode::None,
                                        .errorMessage = std::nullopt,
                                        .unknownTaggedFields = {}});
  outcome.response.errorMessage = std::nullopt;
  if (status && !request.validateOnly) return;
  outcome.records.clear();
  voters.reset();
  if (status) return;
  outcome.response.results.clear();
  setError(outcome.response, Error(status.error().code(),
                                   "The update failed for all features since the following feature had an error: " +
                                       status.error().context()));
}

/// As in Kafka, only the last entry for each feature counts.
Status FeatureUpdate::updateAll(const ControlContext& context, const Request& request) {
  std::map<std::string_view, const FeatureUpdateKey*> lastEntries;
  for (const FeatureUpdateKey& wanted : request.featureUpdates) {
    lastEntries[wanted.feature] = &wanted;
    if (lastEntries.size() > kMaxUpdates) return fail(ErrorCode::InvalidRequest, "too many features");
  }
  for (const FeatureUpdateKey& wanted : request.featureUpdates)
    if (lastEntries.at(wanted.feature) == &wanted) KLAMM_TRY(update(context, wanted));
  return {};
}

Status FeatureUpdate::update(const ControlContext& context, const FeatureUpdateKey& wanted) {
  if (wanted.upgradeType < kUpgrade || wanted.upgradeType > kUnsafeDowngrade)
    return reject(wanted, "The controller does not support the given upgrade type.");
  if (wanted.maxVersionLevel < 0) return reject(wanted, "A feature version cannot be less than 0.");
  const bool isKRaftVersion = wanted.feature == protocol::kKRaftVersionFeature;
  const std::int16_t present =
      isKRaftVersion ? context.quorum->voterSet().kraftVersion : context.image.featureLevel(wanted.feature);
  KLAMM_TRY(checkSupport(context, wanted));
  KLAMM_TRY(checkDirection(wanted, present));
  if (wanted.maxVersionLevel == present) return {};
  if (!isKRaftVersion) return addLevel(context, outcome.records, wanted.feature, wanted.maxVersionLevel);
  auto next = context.quorum->withDynamicVoters();
  if (!next) return reject(wanted, next.error().context());
  voters = *std::move(next);
  return {};
}

}  // namespace klamm::broker::controller
