#pragma once
// The transactions that hold back a log's last stable offset.

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>

#include "base/check.h"

namespace klamm::broker::log {

/// Identifies each transaction by its first offset. One that has ended stays unstable until its marker is committed.
///
///     begin(10) begin(20) end(20, marker 30)    last stable offset 10
///     end(10, marker 31), high watermark 31     still 10
///     high watermark 32                         32
///
/// Threading: the log's thread.
class OpenTransactions {
 public:
  void begin(std::int64_t firstOffset) {
    KLAMM_CHECK(firstOffset >= 0);  // a negative offset means no transaction, so no marker would end it
    open_.insert(firstOffset);
    unstable_.insert(firstOffset);
  }
  /// Returns the offset below which all transactions have now ended.
  std::int64_t end(std::int64_t firstOffset, std::int64_t markerOffset) {
    open_.erase(firstOffset);
    ended_.emplace(markerOffset, firstOffset);
    return open_.empty() ? markerOffset + 1 : *open_.begin();
  }
  void onHighWatermark(std::int64_t offset) noexcept {
    while (!ended_.empty() && ended_.begin()->first < offset) {
      unstable_.erase(ended_.begin()->second);
      ended_.erase(ended_.begin());
    }
  }
  [[nodiscard]] std::int64_t lastStableOffset(std::int64_t logStart, std::int64_t highWatermark) const noexcept {
    return unstable_.empty() ? highWatermark : std::min(std::max(*unstable_.begin(), logStart), highWatermark);
  }

 private:
  std::set<std::int64_t> open_;
  std::set<std::int64_t> unstable_;
  std::map<std::int64_t, std::int64_t> ended_;  ///< marker offset -> first offset
};

}  // namespace klamm::broker::log
