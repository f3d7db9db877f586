#pragma once
// What happened in a run, and the first violated invariant.

#include <fmt/format.h>

#include <string>

#include "sim/core/scheduler.h"
#include "sim/quorum/run.h"

namespace klamm::quorum_sim {

/// Threading: one thread.
class Trace {
 public:
  /// Keeps the last `events` events as text.
  Trace(const Events& events, std::size_t kept) : events_(events), kept_(kept) {}

  /// If false, callers can skip formatting events.
  [[nodiscard]] bool isKept() const noexcept { return kept_ != 0; }
  /// Records an event, unless an invariant is already violated.
  void logEvent(const std::string& event) {
    if (kept_ == 0 || !isGood()) return;
    const double at = std::chrono::duration<double>(events_.now().time_since_epoch()).count() - 3600;
    report.events.push_back(fmt::format("{:9.4f}  {}", at, event));
    if (report.events.size() > kept_) report.events.pop_front();
  }
  void reportViolation(const std::string& invariant) {
    if (!isGood()) return;
    logEvent("VIOLATION: " + invariant);
    report.violation = invariant;
  }
  [[nodiscard]] bool isGood() const noexcept { return report.violation.empty(); }

  Report report;

 private:
  const Events& events_;
  std::size_t kept_;
};

}  // namespace klamm::quorum_sim
