#include "consumer/application/unfinished_records.h"

#include <cstdint>
#include <utility>

namespace klamm::consumer {

using detail::Receipt;

void UnfinishedRecords::track(detail::FetchedRecords& records) {
  if (records.count == 0) return;
  auto runs = records.partitions;
  std::erase_if(runs, [](const detail::PartitionRun& run) { return run.count == 0; });
  auto receipt = std::make_shared<std::atomic<Receipt>>(Receipt::Unread);
  records.receipt.reset(receipt.get(), [receipt](std::atomic<Receipt>*) {
    Receipt unread = Receipt::Unread;
    receipt->compare_exchange_strong(unread, Receipt::Dropped);
  });
  runs_ = std::move(runs);
  receipt_ = std::move(receipt);
}

std::vector<detail::PartitionRun> UnfinishedRecords::takeDropped() noexcept {
  if (empty() || *receipt_ != Receipt::Dropped) return {};
  return std::exchange(runs_, {});
}

void UnfinishedRecords::noteSeek(const TopicPartition& partition) noexcept {
  for (detail::PartitionRun& run : runs_) {
    if (*run.partition == partition) run.from = INT64_MAX;  // no position lies past it
  }
}

void UnfinishedRecords::finishUpTo(const OffsetMap& offsets) {
  std::erase_if(runs_, [&](const detail::PartitionRun& run) {
    const auto committed = offsets.find(*run.partition);
    return committed != offsets.end() && committed->second.offset >= run.next.offset;
  });
}

}  // namespace klamm::consumer
