#pragma once
// The rule by which a table has caught up and a range is complete.

#include <cstdint>
#include <map>
#include <string>

#include "consumer/application/reading_access.h"

namespace klamm::reading {

/// The offsets that a consumer has yet to reach. A partition has reached its end when its *position* is at or past it.
///
/// - The last record does not tell, because the last offsets may be transaction markers, aborted or compacted away.
/// - The lag does not tell, because it is 0 behind an open transaction. For the same reason, an end comes from the high
///   watermark, and never from the last stable offset.
///
/// Threading: the thread that polls the consumer.
class ReadEnds {
 public:
  using Offsets = std::map<TopicPartition, std::int64_t>;

  ReadEnds(consumer::ReadingAccess access, Offsets ends);

  /// Returns true if all partitions have reached their ends. Call it only when all polled records have been handled,
  /// because a partition never counts as open again.
  [[nodiscard]] bool areReached();
  [[nodiscard]] bool isReached(const TopicPartition& partition, std::int64_t end) const;
  /// Lowers an end that a truncation has removed from the log.
  void limit(const TopicPartition& partition, std::int64_t highWatermark);
  [[nodiscard]] std::string whyPending() const;

 private:
  consumer::ReadingAccess access_;
  Offsets open_;
};

}  // namespace klamm::reading
