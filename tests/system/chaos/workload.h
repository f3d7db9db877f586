#pragma once
// All clients of a run, and the check of their history.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "system/chaos/record_clients.h"
#include "system/chaos/record_run.h"

namespace klamm::chaos {

/// Creates kTopic as the plan describes it.
void createTopic(const RunPlan& plan, const std::string& bootstrap, std::int16_t replicationFactor);

/// Runs the plan's producers, one reader of all partitions and a group on kTopic. Threading: one thread.
class Workload {
 public:
  /// Starts the clients.
  Workload(RunLog& log, std::string bootstrap);
  /// Replaces the oldest group member with a new one.
  void churn();
  /// Returns the reader's position in a partition.
  [[nodiscard]] std::int64_t position(std::int32_t partition) const { return reader_->position(partition); }
  /// Stops the clients, reads the topic back and adds all anomalies to `report`. Call it once, after the last fault.
  void finish(RunReport& report);

 private:
  void addMember();
  void awaitReaders(const std::vector<PartitionRead>& log);

  RunLog& log_;
  const std::string bootstrap_;
  std::vector<std::unique_ptr<ProducerThread>> producers_;
  std::unique_ptr<ReaderThread> reader_;
  std::vector<std::unique_ptr<ReaderThread>> members_;
  int nextMember_ = 1;
};

}  // namespace klamm::chaos
