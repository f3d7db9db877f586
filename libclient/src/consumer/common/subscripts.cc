// ConsumerRecords::operator[], which may show the records in any order and on any thread. Its mark covers only
// records that were shown, so that no automatic commit covers a record that it has skipped.

#include <klamm/detail/poll_result.h>

#include <mutex>
#include <span>

namespace klamm::detail {

void showRecord(PollResult& result, std::size_t index) {
  Subscripts& subscripts = result.subscripts;
  const std::lock_guard lock(subscripts.mutex);
  subscripts.wasShown.resize(result.fetched.count);
  subscripts.wasShown[index] = true;
  subscripts.isUsed.store(true, std::memory_order_relaxed);

  std::size_t first = 0;
  const PartitionRun* run = result.fetched.partitions.data();
  for (; index >= first + run->count; ++run) first += run->count;
  std::size_t shown = run->loop.indexed.get();
  while (shown < run->count && subscripts.wasShown[first + shown]) ++shown;
  run->loop.indexed.raise(shown);
}

RecordAddress addressOf(PollResult& result, std::size_t index) {
  const std::lock_guard lock(result.subscripts.mutex);
  std::vector<RecordAddress>& addresses = result.subscripts.addresses;
  if (!addresses.empty()) return addresses[index];

  addresses.reserve(result.fetched.count);
  for (const PartitionRun& partition : result.fetched.partitions) {
    for (const RecordRun& run : std::span(result.fetched.runs).subspan(partition.firstRun, partition.runCount)) {
      const std::byte* at = run.first;
      for (std::int32_t i = 0; i < run.count; ++i, at = recordEnd(at))
        addresses.push_back({partition.partition.get(), &run, at});
    }
  }
  return addresses[index];
}

}  // namespace klamm::detail
