#pragma once
// What one run has shown.

#include <set>
#include <string>

#include "explore/planner.h"

namespace klamm::explore {

/// Why a step of a run has failed. It is empty after a success.
struct Failure {
  std::string what = {};    ///< a clause, such as "the check exited with code 1"
  std::string output = {};  ///< what the step has printed or thrown
  bool isFinal = false;     ///< true for a hang, which no supervisor would notice

  explicit operator bool() const { return !what.empty(); }
};

/// Why the explorer has stopped a service.
enum class Stop : std::uint8_t { Never, WithoutLag, WhenIdle };

struct Outcome {
  Failure failure = {};
  Failure error = {};  ///< of the setup or the cluster, which ends the exploration
  bool isReached = false;
  Stop stop = Stop::Never;
  /// The program's requests. An entry without an API is an event, such as a restart, that `detail` describes.
  Requests history = {};
  Separation separation = Separation::None;
  std::set<std::string> notes = {};
};

}  // namespace klamm::explore
