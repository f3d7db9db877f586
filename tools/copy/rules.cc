#include "copy/rules.h"

#include <algorithm>
#include <stdexcept>

#include "base/format.h"
#include "base/text.h"

namespace klamm::tools::copy {
namespace {

/// Every broker knows these, and a topic that lacks one of them is no copy.
constexpr std::string_view kRequiredSettings[] = {"cleanup.policy", "retention.ms", "retention.bytes",
                                                  "message.timestamp.type"};
constexpr std::string_view kOtherDecisiveSettings[] = {"delete.retention.ms", "min.compaction.lag.ms",
                                                       "max.message.bytes", "message.timestamp.before.max.ms",
                                                       "message.timestamp.after.max.ms"};

bool isRequired(std::string_view name) { return std::ranges::count(kRequiredSettings, name) > 0; }

}  // namespace

bool isDecisive(std::string_view name) {
  return isRequired(name) || std::ranges::count(kOtherDecisiveSettings, name) > 0;
}

SettingsPlan planSettings(const Contents& source, const TopicSettings& given, const TopicSettings& defaults,
                          std::int16_t replicationFactor) {
  SettingsPlan plan{.required = given};
  for (const auto& [name, value] : source.allSettings()) {
    const bool isDefaultOfBoth =
        !source.settings.contains(name) && defaults.contains(name) && defaults.at(name) == value;
    // A reassignment sets the throttles, and they name the source's brokers.
    if (given.contains(name) || isDefaultOfBoth || name.ends_with(".throttled.replicas")) continue;
    if (name == "min.insync.replicas" && parseDecimal<int>(value).value_or(0) > replicationFactor)
      plan.notes.push_back(
          formatted("Left out {}={}, because the replication factor is {}.", name, value, replicationFactor));
    else
      (isRequired(name) ? plan.required : plan.optional)[name] = value;
  }
  return plan;
}

std::int16_t replicationFactorFor(const Contents& source, std::size_t brokers, std::int16_t byDefault) {
  const auto possible = std::min(static_cast<std::size_t>(source.replicationFactor), brokers);
  return std::max(static_cast<std::int16_t>(possible), byDefault);
}

std::string Hazard::message(const std::string& topic, bool topicExists) const {
  std::string text = formatted("topic '{}' would {}.", topic, effect);
  if (!setting.empty() && topicExists)
    text += formatted(" Change it with klamm configs --alter --topic {} --add-config {}.", topic, setting);
  else if (!setting.empty())
    text += formatted(" Add --config {}.", setting);
  if (!option.empty()) text += formatted(" To copy anyway, add {}.", option);
  return text;
}

std::optional<Hazard> TargetRules::hazardFor(const RecordFacts& facts) const {
  if (target.compacts && facts.lacksKey)
    return Hazard{"reject records without a key, because it is compacted", "cleanup.policy=delete", ""};
  if (now - facts.oldest > target.maxAgeMs)
    return Hazard{"reject records as too old", "message.timestamp.before.max.ms=9223372036854775807", ""};
  if (facts.newest > now && facts.newest - now > target.maxLeadMs)
    return Hazard{"reject records from the future", "message.timestamp.after.max.ms=9223372036854775807", ""};
  if (!permissions.newTimestamps) {
    constexpr std::string_view kOption = "--allow-new-timestamps";
    if (target.replacesTimestamps)
      return Hazard{"replace the timestamps, because it uses LogAppendTime", "message.timestamp.type=CreateTime",
                    kOption};
    if (facts.lacksTimestamp) return Hazard{"give the current time to records that have no timestamp", "", kOption};
  }
  if (!permissions.deletion) {
    constexpr std::string_view kOption = "--allow-deletion";
    if (target.expires(facts.oldest, now))
      return Hazard{"delete records at once, because they are older than its retention.ms", "retention.ms=-1", kOption};
    if (facts.partitionBytes > target.retentionBytes)
      return Hazard{"delete records, because a partition exceeds its retention.bytes", "retention.bytes=-1", kOption};
    if (target.compacts && !isSourceCompacted)
      return Hazard{"delete all but the last record of each key, because only the target is compacted",
                    "cleanup.policy=delete", kOption};
    if (target.retentionMs < minRetentionMs)
      return Hazard{"delete records by its retention.ms that the source may keep", "retention.ms=-1", kOption};
    if (target.retentionBytes < minRetentionBytes)
      return Hazard{"delete records by its retention.bytes that the source may keep", "retention.bytes=-1", kOption};
  }
  return std::nullopt;
}

bool mayHaveDroppedTombstones(const Contents& source, std::int64_t since, std::int64_t now) {
  return now - since > TopicLimits::of(source.allSettings()).tombstoneMs;
}

Offsets resumeOffsets(const std::string& sourceId, const Position& position, const Contents& source, bool allowsGaps) {
  const auto refuse = [&](const std::string& reason) {
    throw std::runtime_error(formatted("cannot resume, because topic '{}' {}", source.topic, reason));
  };
  if (sourceId != source.id) refuse("is not the source of this copy, or was recreated. Copy it to a new target");
  if (position.offsets.size() != source.begin.size()) refuse("has got more partitions. Copy it to a new target");

  Offsets offsets = position.offsets;
  for (std::size_t partition = 0; partition < offsets.size(); ++partition) {
    if (offsets[partition] > source.end[partition])
      refuse(formatted("ends at offset {} of partition {}, and the copy has reached {}. Copy it to a new target",
                       source.end[partition], partition, offsets[partition]));
    if (offsets[partition] < source.begin[partition] && !allowsGaps)
      refuse(formatted("has deleted the offsets {} to {} of partition {}. To go on without them, add --allow-gaps",
                       offsets[partition], source.begin[partition] - 1, partition));
    offsets[partition] = std::max(offsets[partition], source.begin[partition]);
  }

  const bool isUpToDate = position.isFinished && offsets == source.end;
  if (!allowsGaps && !isUpToDate && mayHaveDroppedTombstones(source, position.time, source.time))
    refuse(
        "may have dropped tombstones that the copy lacks: its delete.retention.ms has passed. Copy it to a new target, "
        "or add --allow-gaps");
  return offsets;
}

}  // namespace klamm::tools::copy
