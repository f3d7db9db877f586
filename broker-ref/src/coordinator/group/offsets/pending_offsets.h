#pragma once
// Offsets that were sent to a transaction whose marker has not arrived yet.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "coordinator/group/common/group_records.h"

namespace klamm::broker::coordinator {

/// Of two offsets for a partition, the later one in the log wins even if its transaction commits first. Compaction
/// keeps the same one:
///
///     transaction A: 10    plain commit: 20    A commits    the offset stays 20
///
/// Threading: the shard's thread.
class PendingOffsets {
 public:
  void add(const OffsetRecord& record, std::int64_t producerId);
  /// Notes a commit or a tombstone outside any transaction.
  void supersede(const OffsetRecord& record);
  /// Ends a transaction and returns the offsets that take effect.
  [[nodiscard]] std::vector<OffsetRecord> end(std::int64_t producerId, bool isCommit);

  [[nodiscard]] bool has(const std::string& group, const std::string& topic, std::int32_t partition) const;
  [[nodiscard]] bool has(const std::string& group) const;
  /// Appends a tombstone for each of the group's pending offsets.
  void collectTombstones(const std::string& group, std::vector<CoordinatorRecord>& out) const;

 private:
  struct Key {
    SharedId group;
    std::string topic = {};
    std::int32_t partition = 0;
    friend bool operator<(const Key& a, const Key& b) {
      return std::tie(a.group, a.topic, a.partition) < std::tie(b.group, b.topic, b.partition);
    }
  };
  struct PendingOffset {
    std::int64_t producerId;
    OffsetRecord record;
    bool isSuperseded = false;
  };
  std::map<Key, std::vector<PendingOffset>> byKey_;  ///< in log order, so the superseded ones come first
  std::map<std::int64_t, std::set<Key>> byProducer_;
};

}  // namespace klamm::broker::coordinator
