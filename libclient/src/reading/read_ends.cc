#include "reading/read_ends.h"

#include <algorithm>
#include <utility>

#include "base/format.h"

namespace klamm::reading {

ReadEnds::ReadEnds(consumer::ReadingAccess access, Offsets ends) : access_(access), open_(std::move(ends)) {}

bool ReadEnds::isReached(const TopicPartition& partition, std::int64_t end) const {
  const auto position = access_.position(partition);
  return position && *position >= end;
}

bool ReadEnds::areReached() {
  // Stopping at the first open partition keeps the cost of a poll independent of their number.
  while (!open_.empty() && isReached(open_.begin()->first, open_.begin()->second)) open_.erase(open_.begin());
  return open_.empty();
}

void ReadEnds::limit(const TopicPartition& partition, std::int64_t highWatermark) {
  if (const auto open = open_.find(partition); open != open_.end())
    open->second = std::min(open->second, highWatermark);
}

std::string ReadEnds::whyPending() const {
  std::string first;
  for (const auto& [partition, end] : open_) {
    const auto position = access_.position(partition);
    if (position && *position >= end) continue;
    if (position && access_.awaitsTransaction(partition)) {
      return formatted("an open transaction holds {} at offset {}, and its end is at offset {}", partition.toString(),
                       *position, end);
    }
    if (!first.empty()) continue;
    first = position ? formatted("{} is at offset {} of {}", partition.toString(), *position, end)
                     : formatted("{} has no position yet", partition.toString());
    if (const std::string cause = access_.whyMissing(partition); !cause.empty()) first += ": " + cause;
  }
  return first;
}

}  // namespace klamm::reading
