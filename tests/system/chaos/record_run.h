#pragma once
// One seeded run: connects producers and consumers through the fault proxy, kills the broker and checks the history.

#include <cstdint>
#include <string>
#include <vector>

#include "support/net/fault_proxy/fault_proxy.h"
#include "system/chaos/record_history.h"
#include "system/chaos/run_plan.h"

namespace klamm::chaos {

/// Threading: value type.
struct RunReport {
  std::vector<Anomaly> anomalies = {};
  /// Other failures, such as a call that threw or did not finish in time.
  std::vector<std::string> failures = {};
  std::size_t sent = 0;
  std::size_t acked = 0;
  std::size_t inLog = 0;
  int kills = 0;
  test::FaultCounts faults = {};
  [[nodiscard]] bool isGood() const noexcept { return anomalies.empty() && failures.empty(); }
};

/// Runs a plan with `brokerProgram`. Creates `directory` for the data, and removes it if the run passes.
///
///     producers ---\                  /--- klamm-broker, killed with -9 and started on the same directory
///     a reader  ----+-- fault proxy --
///     a group   ---/
///
/// Then the network heals, the producers close, and everything is read back and checked. The readers must also reach
/// the end. Call it on a thread that outlives the run, because the broker dies with that thread.
[[nodiscard]] RunReport runRecords(const RunPlan& plan, const std::string& brokerProgram, const std::string& directory);

}  // namespace klamm::chaos
