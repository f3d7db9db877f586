#pragma once
// The result of an exploration, for people and as JSON.

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "explore/outcome.h"

namespace klamm::explore {

/// One distinct failure.
struct Finding {
  /// Describes a failed run.
  Finding(const Fault& cause, const Outcome& outcome);

  Fault fault;
  bool isReached;
  Failure failure;
  std::string summary;
  std::vector<std::string> timeline;
  std::string hint;  ///< may be empty
  std::string replay;
  int failures = 0;
  int attempts = 0;
  std::vector<std::string> similar;  ///< faults that differ only in their ordinal, and fail in the same way
};

struct Report {
  int runs = 0;  ///< the faults that were reached or have failed, without repetitions
  int failed = 0;
  std::vector<Finding> findings;
  std::vector<std::string> unreached;
  std::vector<std::string> untried;  ///< see Coverage
  std::set<std::string> notes;
  Failure error;                    ///< why the exploration has ended early
  std::optional<Finding> baseline;  ///< the run without a fault, if that is the reason

  /// Returns 0 if nothing has failed, 1 for findings, and 2 if the exploration has ended early without any.
  [[nodiscard]] int exitCode() const {
    if (!findings.empty()) return 1;
    return error ? 2 : 0;
  }
  [[nodiscard]] std::string text() const;
  [[nodiscard]] std::string json() const;
};

/// Returns a text such as "6 s" or "0.25 s", with two significant digits below ten seconds.
[[nodiscard]] std::string secondsText(Millis time);
/// Quotes a word for a POSIX shell, if it needs that.
[[nodiscard]] std::string shellWord(std::string_view word);

}  // namespace klamm::explore
