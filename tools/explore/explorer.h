#pragma once
// Decides which run comes next, and gathers the outcomes.

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "explore/coverage.h"
#include "explore/report.h"

namespace klamm::explore {

struct Settings {
  Selection selection = {};
  std::optional<std::string> replay = {};  ///< the only fault to try
  std::optional<int> repeat = {};          ///< the runs of a distinct failure (3), or of `replay` (1)
  /// If unset, a run without a fault must show it, even before a replay.
  std::optional<Separation> separation = {};
  std::string howToSeparate = {};  ///< completes "To try them, ..."
  /// The replay command is these two texts with the quoted fault between them.
  std::string beforeFault = {};
  std::string afterFault = {};
};

/// The core of all three forms. It asks for two runs without a fault, then for one with each planned fault. It repeats
/// each distinct failure, and gives a fault that was not reached a second chance.
///
/// Threading: one thread at a time. Pure: no clock, no I/O.
class Explorer {
 public:
  /// Throws InvalidConfigurationException for a bad setting.
  explicit Explorer(Settings settings);

  /// Starts a run. Returns nullopt at the end, or if the next run depends on one that is in progress.
  [[nodiscard]] std::optional<Fault> next();
  /// Ends a run, and returns a line of progress.
  std::string finish(const Fault& fault, const Outcome& outcome);
  [[nodiscard]] bool isDone() const { return running_ == 0 && (queue_.empty() || report_.error); }
  [[nodiscard]] std::string replayCommand(const Fault& fault) const;
  [[nodiscard]] Report report() const;

 private:
  struct RunCounts {
    int runs = 0;
    int passes = 0;
    int failures = 0;
  };

  void addBaseline(const Fault& fault, const Outcome& outcome);
  void plan(Separation separation);
  void addFailure(const Fault& fault, const Outcome& outcome);

  const Settings settings_;
  const std::optional<Fault> replay_;
  const int repeat_;
  std::vector<Outcome> baselines_;
  Topics changelogs_;
  Coverage coverage_;
  bool isPlanned_ = false;
  std::deque<Fault> queue_;
  std::size_t running_ = 0;
  std::size_t finished_ = 0;
  std::map<std::string, RunCounts> runCounts_;  ///< by Fault::text()
  Report report_;
};

}  // namespace klamm::explore
