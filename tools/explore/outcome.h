#pragma once
// What one run has shown.

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "explore/planner.h"

namespace klamm::explore {

/// Why a step of a run has failed. It is empty after a success.
struct Failure {
  std::string description = {};  ///< a clause, such as "the check exited with code 1"
  std::string output = {};       ///< what the step has printed or thrown
  bool isFinal = false;          ///< true for a hang, which no supervisor would notice

  explicit operator bool() const { return !description.empty(); }
};

/// Why the explorer has stopped a service.
enum class StopReason : std::uint8_t { Never, WithoutLag, WithChangelogLag, WhenIdle };

/// An action of the explorer, such as a restart.
struct Event {
  std::int64_t time = 0;  ///< milliseconds since 1970
  std::string text = {};
};

struct Outcome {
  Failure failure = {};
  Failure error = {};  ///< of the setup or the cluster, which ends the exploration
  bool isReached = false;
  StopReason stop = StopReason::Never;
  Requests history = {};  ///< the program's requests
  std::vector<Event> events = {};
  Separation separation = Separation::None;
  std::set<std::string> notes = {};
  Millis faultDuration = {};  ///< of a long fault
  /// The topics that the program has written with acks=1, except those known to have a single replica.
  Topics replicated = {};
  /// The topics that a service has written and read, but had never committed when it was stopped.
  Topics changelogs = {};
  /// The program was fenced after the explorer had aborted a transaction, so it may still have needed that one.
  bool wasFenced = false;
  /// The fault hit a service after its SIGTERM. One with a durable outbox may leave the rest to its next start.
  bool wasHitWhileStopping = false;

  [[nodiscard]] bool hasRequests() const { return !history.empty(); }
  /// Returns true if the result may be due to the explorer rather than to the program.
  [[nodiscard]] bool mayHaveWaitedTooLittle() const {
    return wasFenced || (failure && (stop == StopReason::WhenIdle || wasHitWhileStopping));
  }
};

}  // namespace klamm::explore
