#pragma once
// The shared state of a run: the disk, the broker, its expected state, and a log of the events so far.

#include <string>
#include <utility>

#include "sim/disk/expected_broker.h"
#include "sim/disk/history_run.h"
#include "sim/disk/simulated_broker.h"
#include "support/fakes/faulty_disk.h"

namespace klamm::disk_sim {

/// Threading: one thread.
struct Context {
  Context(const History& history, const RunOptions& given, const SimulatedBroker::Options& how)
      : options(given), disk(history.seed, given.mutation.diskFault), broker(disk, how) {}

  const RunOptions& options;
  test::FaultyDisk disk;
  SimulatedBroker broker;
  ExpectedBroker expected = {};
  RunReport report = {};

  int permanentAtStart = 0;  ///< failures of the disk before the broker was started
  bool diskIsShort = false;  ///< out of space or file descriptors
  Millis shortUntil{0};      ///< deadline for the broker to recover from the shortage

  void logEvent(std::string event) {
    if (options.onEvent) options.onEvent(event);
    report.trace.push_back(std::move(event));
  }
  /// Reports a violation. Only the first one is kept.
  void reportViolation(std::string invariant, std::string details) {
    if (!report.violation.empty()) return;
    logEvent("VIOLATION: " + invariant + ": " + details);
    report.violation = std::move(invariant);
  }
  /// Reports a failed request as a bug, unless the disk is the cause.
  void rejected(const std::string& what, const Error& error) {
    if (isSilent()) return;
    logEvent("  " + what + ": " + error.message());
    if (!mayReject()) reportViolation("requests fail only while the disk does", what + ": " + error.message());
  }
  [[nodiscard]] bool isOver() const noexcept { return !report.violation.empty(); }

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
