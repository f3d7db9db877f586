#pragma once
// The offsets that groups have committed.

#include <map>
#include <string>
#include <unordered_map>

#include "coordinator/group/common/group_records.h"

namespace klamm::broker::coordinator {

/// Committed offsets of one shard, by group, topic and partition. Only apply() changes it. Threading: the shard's
/// thread.
class OffsetStore {
 public:
  using Partitions = std::map<std::int32_t, OffsetAndMetadata>;
  using Topics = std::map<std::string, Partitions>;

  void apply(const OffsetRecord& record);
  void clear() noexcept { groups_.clear(); }

  /// Returns the committed offset, or null.
  [[nodiscard]] const OffsetAndMetadata* find(const std::string& group, const std::string& topic,
                                              std::int32_t partition) const;
  /// Returns the group's offsets in a topic, or null if there are none.
  [[nodiscard]] const Partitions* ofTopic(const std::string& group, const std::string& topic) const;
  /// Returns all of the group's offsets, or null if there are none.
  [[nodiscard]] const Topics* ofGroup(const std::string& group) const;
  [[nodiscard]] const std::unordered_map<std::string, Topics>& groups() const noexcept { return groups_; }

  /// Appends a tombstone for each of the group's offsets.
  void collectTombstones(const SharedId& group, std::vector<CoordinatorRecord>& out) const;

 private:
  std::unordered_map<std::string, Topics> groups_;
};

}  // namespace klamm::broker::coordinator
