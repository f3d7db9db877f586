#pragma once
// The real clients of one run.

#include <klamm/config.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "sim/cluster/client_machine.h"
#include "sim/cluster/invariants.h"

namespace klamm::cluster_sim {

/// Threading: the threads of the ClientMachine.
class Workload {
 public:
  static constexpr const char* kTopic = "orders";
  static constexpr std::int32_t kPartitions = 2;

  Workload(Cluster& cluster, Invariants& invariants, ClientMachine& machine)
      : cluster_(cluster), invariants_(invariants), machine_(machine) {}
  virtual ~Workload() = default;

  virtual void start() = 0;
  /// Tells the producers to close now, and the consumers to close once they have read everything.
  void finish() noexcept { isFinishing_ = true; }

 protected:
  using GroupSettings = std::map<std::string, std::string>;

  void startThread(std::function<void()> run);
  [[nodiscard]] Config configOf(const std::string& name);
  /// Configures a group, creates the internal topics, and waits for the cluster. Call it outside of events. Returns
  /// false after it has reported a violation.
  [[nodiscard]] bool prepareShareGroup(const std::string& group, const GroupSettings& settings);
  /// As in Apache Kafka, a coordinator serves OffsetFetch from memory until it learns that it was replaced.
  [[nodiscard]] bool mayReachReplacedCoordinator();

  Cluster& cluster_;
  Invariants& invariants_;
  ClientMachine& machine_;
  bool isFinishing_ = false;
};

}  // namespace klamm::cluster_sim
