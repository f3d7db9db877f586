#pragma once
// Random writes to a compacted topic: values, tombstones and transactions, without clients or a coordinator.

#include <cstdint>
#include <optional>

#include "base/random.h"
#include "config/broker_config.h"
#include "replica/replica_manager.h"

namespace klamm::sim {

/// Returns broker settings with which the cleaner runs all the time, and often fills its map.
[[nodiscard]] broker::config::BrokerConfig::Entries busyCleanerConfig(Random& random);

/// Moves on to new keys as it writes, so that a lost value or tombstone is not soon overwritten.
/// Threading: one thread.
class CompactedTopicWriter {
 public:
  static constexpr const char* kTopic = "table";

  struct Write {
    Buffer batch = {};
    broker::AppendParams params = {.requiredAcks = 1};
  };
  /// Returns a batch that the leader's log accepts now.
  [[nodiscard]] Write next(broker::log::PartitionLog& log, Random& random, std::int64_t nowMillis);
  [[nodiscard]] static Write endTransaction(std::int64_t producerId, bool isCommit, std::int64_t nowMillis);

 private:
  std::uint64_t written_ = 0;  ///< number of records
};

}  // namespace klamm::sim
