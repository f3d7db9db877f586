#pragma once
// What a topic's settings do to records that bring their own timestamps. `klamm copy` and `klamm send` check it.

#include <klamm/admin_types.h>

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

namespace klamm::tools {

using TopicSettings = std::map<std::string, std::string>;

/// Omits the entries that have no value.
[[nodiscard]] TopicSettings settingsOf(const std::vector<ConfigEntry>& entries);

/// A setting that is missing imposes no limit. Threading: value type.
struct TopicLimits {
  static constexpr std::int64_t kNone = std::numeric_limits<std::int64_t>::max();

  [[nodiscard]] static TopicLimits of(const TopicSettings& settings);
  /// Returns true if the next retention check may delete a record with this timestamp.
  [[nodiscard]] bool expires(std::int64_t timestamp, std::int64_t now) const {
    return !replacesTimestamps && timestamp >= 0 && now - timestamp > retentionMs;
  }

  bool compacts = false;
  bool replacesTimestamps = false;
  std::int64_t retentionMs = kNone;
  std::int64_t retentionBytes = kNone;
  std::int64_t tombstoneMs = kNone;  ///< how long compaction keeps a tombstone
  std::int64_t maxAgeMs = kNone;     ///< the broker rejects an older record
  std::int64_t maxLeadMs = kNone;    ///< the broker rejects a record that is further in the future
};

}  // namespace klamm::tools
