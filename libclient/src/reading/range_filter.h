#pragma once
// Selects the records of a range from those of a poll.

#include <klamm/detail/fetched_records.h>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <vector>

#include "reading/read_ends.h"

namespace klamm::reading {

/// A record is in the range if it lies before its partition's end, and its own timestamp is within the times.
/// Threading: value type.
struct RangeFilter {
  ReadEnds::Offsets ends = {};
  std::int64_t firstTime = std::numeric_limits<std::int64_t>::min();
  std::int64_t lastTime = std::numeric_limits<std::int64_t>::max();
  ReadEnds::Offsets firstLate = {};  ///< the first record that select() has dropped as later than `lastTime`

  /// Returns 0 for a partition that is not part of the range.
  [[nodiscard]] std::int64_t endOf(const TopicPartition& partition) const;
  /// Replaces `out` with the records of `polled` that are in the range, and moves their owners there.
  void select(detail::FetchedRecords& polled, detail::FetchedRecords& out);
};

/// Passes only the records of the range to the application's decoder, so that a bad record outside it throws nothing.
/// That decoder ends up with exactly the records that select() keeps. Threading: the polling thread.
class RangeDecoder final : public detail::RecordDecoder {
 public:
  RangeDecoder(const RangeFilter& filter, detail::RecordDecoder* inner) noexcept : filter_(filter), inner_(inner) {}

  [[nodiscard]] std::int32_t decode(const TopicPartition& partition, const detail::RecordRun& run,
                                    const std::shared_ptr<const void>& owner, std::size_t index) override;

 private:
  const RangeFilter& filter_;
  detail::RecordDecoder* inner_;
  std::vector<std::size_t> decoded_;  ///< for each record of the inner decoder, its place in the whole poll
};

}  // namespace klamm::reading
