#include "consumer/common/unfinished_records.h"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace klamm::consumer {

using detail::ReadState;

bool UnfinishedRecords::empty() const noexcept {
  return std::all_of(runs_.begin(), runs_.end(), [](const detail::PartitionRun& run) { return run.count == 0; });
}

void UnfinishedRecords::track(detail::FetchedRecords& records) {
  if (records.count == 0) return;
  auto runs = records.partitions;
  std::erase_if(runs, [](const detail::PartitionRun& run) { return run.count == 0; });
  auto readState = std::make_shared<std::atomic<ReadState>>(ReadState::Unread);
  records.readState.reset(readState.get(), [readState](std::atomic<ReadState>*) {
    ReadState unread = ReadState::Unread;
    readState->compare_exchange_strong(unread, ReadState::Dropped);
  });
  runs_ = std::move(runs);
  readState_ = std::move(readState);
}

std::vector<detail::PartitionRun> UnfinishedRecords::takeDropped() noexcept {
  if (runs_.empty() || *readState_ != ReadState::Dropped) return {};
  return std::exchange(runs_, {});
}

void UnfinishedRecords::noteSeek(const TopicPartition& partition) noexcept {
  for (detail::PartitionRun& run : runs_) {
    if (*run.partition == partition) run.from = INT64_MAX;  // no position lies past it
  }
}

void UnfinishedRecords::finishAll() noexcept {
  for (detail::PartitionRun& run : runs_) run.count = 0;
}

void UnfinishedRecords::finishUpTo(const OffsetMap& offsets) {
  for (detail::PartitionRun& run : runs_) {
    const auto committed = offsets.find(*run.partition);
    if (committed != offsets.end() && committed->second.offset >= run.next.offset) run.count = 0;
  }
}

}  // namespace klamm::consumer
