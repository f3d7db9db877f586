#pragma once
// A share group that works off a backlog without faults.

#include <map>
#include <optional>
#include <vector>

#include "sim/cluster/workload.h"

namespace klamm::cluster_sim {

/// A poll of max.poll.records fits into the locks, but one of the producer's batches does not. Each job must run once,
/// and no partition may starve. Threading: the threads of the ClientMachine.
class JobQueue final : public Workload {
 public:
  using Workload::Workload;
  /// Creates the topic and configures the group first. Call it outside of events.
  void start() override;

 private:
  struct Progress {
    std::vector<bool> hasRun = {};  ///< by offset
    int remaining = 0;
    std::optional<TimePoint> servedAt = {};
  };

  void produce();
  void work(const std::string& name);
  void onPolled(std::int32_t partition, std::int64_t offset);
  void checkStarvation();
  [[nodiscard]] bool isDone() const;

  std::map<std::int32_t, Progress> partitions_;
  std::optional<TimePoint> firstJobAt_;
};

}  // namespace klamm::cluster_sim
