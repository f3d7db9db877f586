#pragma once
// Decides which offsets a search reads, and merges the partitions' records into a page.

#include <limits>
#include <list>
#include <tuple>

#include "inspect/record_filter.h"

namespace klamm::tools::inspect {

/// The offsets from `begin` up to, but not including, `end`.
struct OffsetRange {
  std::int64_t begin = 0;
  std::int64_t end = 0;
};
using OffsetRanges = std::map<std::int32_t, OffsetRange>;

/// Kafka only reads forwards, and an offset may hold a marker, an aborted record or nothing. A search therefore reads
/// each partition in growing windows, until the partition ends or its next record would not be on the page:
///
///     backward:   begin ... [------- window 3 -------)[-- window 2 --)[ 1 ) end
///
/// Only the best records so far stay in memory, however many partitions there are. Threading: not synchronized.
class PageBuilder {
 public:
  /// Searches `ranges`. `search` and `filter` must outlive the builder.
  PageBuilder(const Search& search, const RecordFilter& filter, const OffsetRanges& ranges);

  /// Returns the windows to read next, or none if the page is done. Drops partitions whose last window is unfinished.
  [[nodiscard]] OffsetRanges nextWindows();
  /// Takes the next record of a window. Returns false once the search has scanned enough bytes.
  bool add(const RecordView& record);
  void finishWindow(std::int32_t partition);
  /// Returns the partitions that have offsets to search, but whose turn has not come.
  [[nodiscard]] std::vector<std::int32_t> unvisited() const;
  [[nodiscard]] Page takePage();

 private:
  /// Time, partition and offset, each inverted in a backward search. The lowest rank comes first on the page.
  using Rank = std::tuple<std::int64_t, std::int64_t, std::int64_t>;

  struct PartitionScan {
    std::int64_t first = 0;
    std::int64_t next = 0;  ///< every match between `first` and here is in records_
    std::int64_t last = 0;
    /// The time of the rank at `next`. It never falls, so offsets stay in order even if timestamps do not.
    std::int64_t time = std::numeric_limits<std::int64_t>::min();
    std::int64_t width = 0;
    bool isCutOff = false;  ///< its next match does not fit on the page
    bool isDropped = false;
  };

  struct Window {
    OffsetRange range = {};
    std::size_t bytes = 0;
    std::optional<std::int64_t> farTimestamp = {};
    std::list<FoundRecord> matches = {};  ///< a backward search can rank them only when the window is complete
  };

  [[nodiscard]] std::int64_t directed(std::int64_t number) const { return search_.isBackward ? ~number : number; }
  [[nodiscard]] bool hasScannedEnough() const;
  void hold(Window& window, const RecordView& record);
  void offer(FoundRecord record);

  const Search& search_;
  const RecordFilter& filter_;
  std::map<std::int32_t, PartitionScan> scans_;
  std::map<std::int32_t, Window> windows_;
  std::map<Rank, FoundRecord> records_;
  std::optional<Rank> cutoff_;  ///< no higher rank fits on the page
  std::size_t resultBytes_ = 0;
  std::size_t heldBytes_ = 0;
  std::size_t bytesPerWindow_ = 0;
  bool hasAdvanced_ = false;
  Page page_;
};

}  // namespace klamm::tools::inspect
