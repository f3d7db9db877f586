#pragma once
// What a consumer remembers about a partition's log, so that it can recognize the log under another topic id.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/uuid.h"

namespace klamm::consumer {

/// Identifies a stored batch. Threading: value type.
struct BatchFingerprint {
  std::int64_t lastOffset = 0;
  std::uint32_t crc = 0;
  friend bool operator==(const BatchFingerprint&, const BatchFingerprint&) = default;
};

/// Threading: value type.
struct LogIdentity {
  Uuid topicId = {};
  std::string clusterId = {};
  std::vector<Uuid> formerIds = {};                ///< earlier topic ids, under which the offsets had the same meaning
  std::optional<BatchFingerprint> lastBatch = {};  ///< the last one fetched

  [[nodiscard]] bool isKnownAs(const Uuid& id) const noexcept {
    return id == topicId || std::find(formerIds.begin(), formerIds.end(), id) != formerIds.end();
  }
  [[nodiscard]] bool wasFetched(std::int64_t offset) const noexcept {
    return lastBatch && offset <= lastBatch->lastOffset;
  }
};

}  // namespace klamm::consumer
