#pragma once
// A topic that the broker compacts or expires all the time, and what must remain of it.

#include <cstdint>
#include <optional>
#include <vector>

#include "sim/disk/context.h"
#include "sim/records/compacted_topic_writer.h"
#include "sim/records/log_history.h"

namespace klamm::disk_sim {

/// Threading: one thread.
class CompactedTopic {
 public:
  explicit CompactedTopic(Context& context) : context_(context) {}

  /// Creates the topic if it is missing, and appends some batches while time passes.
  void write(Random& random);
  void processEnded() { isCertain_ = false; }
  /// `recoveryPoint` is the one on the disk.
  void powerLost(std::int64_t recoveryPoint);
  /// Compares the log with the records that were acknowledged.
  void compare();
  /// Checks that the cleaner has finished its work. Call it after a long time without faults and writes.
  void expectIdle();

 private:
  /// Returns null unless the broker has the partition online.
  [[nodiscard]] broker::log::PartitionLog* findLog();
  void create(Random& random);
  [[nodiscard]] bool writeOne(Random& random);
  /// Makes the history end where the log does after a restart.
  [[nodiscard]] std::optional<sim::LogHistory::Violation> adoptEnd(const std::vector<sim::Record>& records,
                                                                   std::int64_t end);
  [[nodiscard]] std::optional<sim::LogHistory::Violation> check(const std::vector<sim::Record>& records,
                                                                broker::log::PartitionLog& log);

  Context& context_;
  sim::CompactedTopicWriter writer_;
  sim::LogHistory history_;
  std::vector<std::vector<sim::Record>> uncertain_;  ///< appends without a success; one may be at the end of the log
  std::int64_t minEnd_ = 0;                          ///< the records below this offset must have survived
  std::int64_t expiredBelow_ = 0;
  bool isCertain_ = true;  ///< false between a restart and the next comparison
};

}  // namespace klamm::disk_sim
