#pragma once
// The shared state of a run: the disk, the broker, its expected state, and a log of the events so far.

#include <string>

#include "sim/disk/expected_broker.h"
#include "sim/disk/history_run.h"
#include "sim/disk/simulated_broker.h"
#include "support/fakes/faulty_disk.h"

namespace klamm::disk_sim {

/// Threading: one thread.
struct Context {
  Context(const History& history, const Mutation& bug, const SimulatedBroker::Options& how)
      : mutation(bug), disk(history.seed, bug.diskFault), broker(disk, how) {}

  const Mutation mutation;
  test::FaultyDisk disk;
  SimulatedBroker broker;
  ExpectedBroker expected = {};
  sim::Trace& trace = broker.trace();

  int permanentAtStart = 0;  ///< failures of the disk before the broker was started
  bool diskIsShort = false;  ///< out of space or file descriptors
  Millis shortUntil{0};      ///< deadline for the broker to recover from the shortage

  /// Reports a failed request as a bug, unless the disk is the cause.
  void rejected(const std::string& what, const Error& error) {
    if (isSilent()) return;
    trace.logEvent("  {}: {}", what, error.message());
    if (!mayReject()) trace.reportViolation("requests fail only while the disk does", what + ": " + error.message());
  }
  [[nodiscard]] bool isOver() const noexcept { return !trace.isGood(); }

  /// Returns true if the disk has failed in a way that takes a log directory offline until the next start.
  [[nodiscard]] bool hasPermanentFailure() const noexcept { return disk.permanentFailures() > permanentAtStart; }
  /// Returns true if the broker is currently allowed to reject requests.
  [[nodiscard]] bool mayReject() const noexcept {
    return hasPermanentFailure() || diskIsShort || broker.now() < shortUntil;
  }
  /// Returns true if the process has ended, so that its responses are lost.
  [[nodiscard]] bool isSilent() const noexcept { return disk.hasProcessEnded(); }
};

}  // namespace klamm::disk_sim
