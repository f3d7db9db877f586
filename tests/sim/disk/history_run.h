#pragma once
// Runs a history on a broker and compares the result with the expected state.

#include <functional>

#include "sim/core/subprocess.h"
#include "sim/disk/history.h"
#include "support/fakes/faulty_disk.h"

namespace klamm::disk_sim {

/// A deliberate bug that a run must detect.
struct Mutation {
  test::DiskFault diskFault = test::DiskFault::None;
  bool hidesLossOfPower = false;  ///< the broker sees the same boot id after a power loss
};

/// What must hold:
///
/// - All acknowledged data survives a process exit. A power loss preserves everything below the on-disk recovery point,
/// and possibly more, with no gaps.
/// - Nothing appears that was never sent, that was lost before, or that belonged to a deleted topic of the same name.
/// - Startup fails only during a disk fault. It reports why and changes nothing, so the next start finds all data.
/// - Requests fail only during a disk fault. The broker recovers from a full disk without a restart.
[[nodiscard]] sim::Report run(const History& history, const Mutation& mutation = {},
                              sim::Trace::Listener listener = {});

/// Like run(), but a crash or a hang is a violation too. Keeps the last `events` events.
[[nodiscard]] sim::Outcome runInSubprocess(const History& history, const Mutation& mutation = {},
                                           std::size_t events = 0);

/// Returns the shortest history found for which `fails` is still true.
[[nodiscard]] History shrink(History history, const std::function<bool(const History&)>& fails);

}  // namespace klamm::disk_sim
