#pragma once
// Runs a history on a broker and compares the result with the expected state.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/logging.h"
#include "sim/disk/history.h"
#include "support/fakes/faulty_disk.h"

namespace klamm::disk_sim {

/// A deliberate bug that a run must detect.
struct Mutation {
  test::DiskFault diskFault = test::DiskFault::None;
  bool hidesLossOfPower = false;  ///< the broker sees the same boot id after a power loss
};

struct RunOptions {
  Mutation mutation = {};
  Log log = {};                                          ///< receives the broker's log lines
  std::function<void(const std::string&)> onEvent = {};  ///< receives a description of each event
};

/// What must hold:
///
/// - All acknowledged data survives a process exit. A power loss preserves everything below the on-disk recovery point,
/// and possibly more, with no gaps.
/// - Nothing appears that was never sent, that was lost before, or that belonged to a deleted topic of the same name.
/// - Startup fails only during a disk fault. It reports why and changes nothing, so the next start finds all data.
/// - Requests fail only during a disk fault. The broker recovers from a full disk without a restart.
///
/// Threading: value type.
struct RunReport {
  std::string violation = {};           ///< the violated invariant, or empty
  std::vector<std::string> trace = {};  ///< what happened, one line per event
  int starts = 0;
  int failedStarts = 0;
  int failures = 0;  ///< number of failed disk calls
  std::uint64_t removedTombstones = 0;
  std::uint64_t interruptedSwaps = 0;
  [[nodiscard]] bool isGood() const noexcept { return violation.empty(); }
};

[[nodiscard]] RunReport run(const History& history, const RunOptions& options = {});

/// Returns the shortest history found that still violates the same invariant.
[[nodiscard]] History shrink(History history, const RunOptions& options = {});

}  // namespace klamm::disk_sim
