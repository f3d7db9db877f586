#pragma once

#include <chrono>

#include "common/terminal.h"
#include "copy/model.h"

namespace klamm::tools::copy {

/// Shows how far a copy has come, on standard error: in one line on a terminal, and otherwise in a line every ten
/// seconds. Threading: one thread.
class CopyProgress {
 public:
  /// The share that is done counts offsets, and includes earlier runs. `source` must outlive this object.
  CopyProgress(const Contents& source, Offsets from);
  CopyProgress(const CopyProgress&) = delete;
  CopyProgress& operator=(const CopyProgress&) = delete;
  ~CopyProgress();

  void add(const Record& record);
  [[nodiscard]] std::int64_t records() const { return records_; }

 private:
  using Clock = std::chrono::steady_clock;

  void show(Clock::time_point now);

  const Contents& source_;
  Offsets next_;
  const bool isTerminal_ = isTerminal(2);
  const Clock::time_point started_ = Clock::now();
  Clock::time_point shownAt_ = started_;
  std::int64_t records_ = 0;
  std::int64_t bytes_ = 0;
  std::int64_t checkedBytes_ = 0;
  Output errors_{2};
};

}  // namespace klamm::tools::copy
