#pragma once
// The expected committed offsets of groups.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/uuid.h"

namespace klamm::disk_sim {

/// Committed offsets by group, topic id and partition. A recreated topic has none. Threading: one thread.
class ExpectedOffsets {
 public:
  struct Key {
    std::string group = {};
    Uuid topic = {};
    std::int32_t partition = 0;
    friend auto operator<=>(const Key&, const Key&) = default;
  };

  /// `position` is the end offset of __consumer_offsets-0 after the commit.
  void acknowledged(const Key& key, std::int64_t offset, std::int64_t position);
  /// Notes a commit that failed or got no response. It may or may not be stored.
  void markUncertain(const Key& key, std::int64_t offset);
  /// Records of __consumer_offsets-0 below `recoveryPoint` survive. Later ones may or may not.
  void powerLost(std::int64_t recoveryPoint);
  /// Checks the actual offset (-1 if there is none), then uses it as the new baseline. Returns a description of any
  /// mismatch.
  [[nodiscard]] std::optional<std::string> compare(const Key& key, std::int64_t read);

 private:
  struct Commit {
    std::int64_t offset = -1;
    std::int64_t position = 0;
    bool mayBeMissing = false;
  };
  std::map<Key, std::vector<Commit>> commits_;
};

}  // namespace klamm::disk_sim
