#pragma once
// State shared by the parts of a run.

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/format.h"
#include "sim/clients/fake_broker/cluster.h"
#include "sim/clients/fake_broker/lane_watch.h"
#include "sim/clients/workload/client_history.h"
#include "sim/clients/workload/plan.h"

namespace klamm::sim {

/// Threading: only the simulation's thread.
struct Context {
  const Plan& plan;
  World& world;
  Cluster& cluster;
  const Millis faultFreeAt = plan.faultFreeAt();
  const Millis healthyAt = plan.healthyAt();
  ClientHistory history = {};
  std::optional<LaneWatch> lanes = {};  ///< only with long links
  int activeWriters = 0;
  bool isShortOfMemory = false;  ///< some allocations inside send() fail
  bool wantsFlood = false;       ///< a fault has begun that needs large batches
  Millis writtenAt{0};           ///< when the last writer ended

  static constexpr const char* kTopic = "orders";
  /// Invariants to ignore, so that a known bug does not hide the next one.
  static inline std::set<std::string> ignored = {};

  void reportViolation(const std::string& invariant, const std::string& details) {
    if (!ignored.contains(invariant)) world.trace().reportViolation(invariant, details);
  }
  [[nodiscard]] bool isOver() const noexcept { return !world.trace().isGood(); }

  /// Returns the elapsed time, excluding time during which the clients were suspended.
  [[nodiscard]] Duration awake() const noexcept { return world.now() - World::kStart - world.suspendedFor(); }

  /// Runs the call and checks that it meets its time limit.
  template <class Call>
  void within(Duration limit, const std::string& who, const char* what, Call call) {
    const Duration begun = awake();
    call();
    const auto taken = std::chrono::duration_cast<Millis>(awake() - begun);
    if (taken > limit + kSlack)
      reportViolation(std::string(what) + " takes longer than its time limit",
                      formatted("{}: {} ms", who, taken.count()));
  }
  /// Allowance on every limit for timers, threads, the network, and the client's wait for a request's final result.
  static constexpr Millis kSlack{150};
};

}  // namespace klamm::sim
