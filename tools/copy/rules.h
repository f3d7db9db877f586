#pragma once
// Decides which settings a new topic gets, and whether a copy would lose or change records. Does no I/O.

#include "copy/model.h"

namespace klamm::tools::copy {

/// Returns true if the setting decides which records a topic accepts and keeps. A copy takes its value from the source
/// even if that is only a default of the source's broker.
[[nodiscard]] bool isDecisive(std::string_view name);

/// Threading: value type.
struct SettingsPlan {
  TopicSettings required = {};
  TopicSettings optional = {};  ///< left out if the target's cluster refuses them
  std::vector<std::string> notes = {};
};

/// `given` is from the command line. `defaults` is empty if the target's cluster does not tell them.
[[nodiscard]] SettingsPlan planSettings(const Contents& source, const TopicSettings& given,
                                        const TopicSettings& defaults, std::int16_t replicationFactor);

/// Returns the source's factor if the cluster has enough brokers, but no less than the cluster's default.
[[nodiscard]] std::int16_t replicationFactorFor(const Contents& source, std::size_t brokers, std::int16_t byDefault);

/// Why a topic is no safe target. Threading: value type.
struct Hazard {
  std::string_view effect;   ///< follows "topic 'x' would"
  std::string_view setting;  ///< KEY=VALUE that cures it, or empty
  std::string_view option;   ///< the option that accepts it, or empty

  [[nodiscard]] std::string message(const std::string& topic, bool topicExists) const;
};

/// Threading: value type.
struct TargetRules {
  TopicLimits target = {};
  bool isSourceCompacted = false;
  Permissions permissions = {};
  std::int64_t now = 0;
  std::int64_t minRetentionMs = 0;  ///< the source's, unless the command line has chosen another
  std::int64_t minRetentionBytes = 0;

  /// Allocates nothing, so that it can check each record.
  [[nodiscard]] std::optional<Hazard> hazardFor(const RecordFacts& facts) const;
};

/// Returns true if `source` may have dropped a tombstone that was written after the time `since`. If the copy has that
/// key's value, the key would live on in the target.
[[nodiscard]] bool mayHaveDroppedTombstones(const Contents& source, std::int64_t since, std::int64_t now);

/// Returns the offsets at which a copy of the topic `sourceId` continues. Throws std::runtime_error if `source` is
/// another topic, or no longer has all that follows `position`.
[[nodiscard]] Offsets resumeOffsets(const std::string& sourceId, const Position& position, const Contents& source,
                                    bool allowsGaps);

}  // namespace klamm::tools::copy
