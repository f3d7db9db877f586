// A partition pauses when its share of the buffer is full, usually in the middle of a batch. It keeps its fetched
// batches, as a *holder*, so that they are fetched and decompressed only once. The consumer's FetchBudget sees to it
// that they normally fit. This file frees them in the two cases that the budget cannot foresee: they do not fit, or
// their partition is *stuck* while others wait for the room and a handler is idle.
//
// `holders_` and `numbers_` have the same partitions. These may have been revoked since, which the consumer checks.

#include "processing/paused_partitions.h"

#include <algorithm>
#include <chrono>
#include <ranges>

namespace klamm::processing {
namespace {

/// A holder is stuck if, after kStuckTime, it frees its share more slowly than this. If any finished record counted, a
/// partition that only crawls could keep the others waiting.
constexpr Duration kTimeForShare = std::chrono::minutes(1);
constexpr Duration kStuckTime = std::chrono::seconds(1);
/// The number of Fetch responses that may wait in memory even if maxBufferedBytes is used up.
constexpr std::int64_t kMinWaitingResponses = 3;

}  // namespace

PausedPartitions::PausedPartitions(const Settings& settings, Dispatcher& dispatcher, consumer::ParallelAccess& access)
    : settings_(settings), dispatcher_(dispatcher), access_(access) {
  const std::int64_t shares = sumOfShares(settings.options);
  access.limitFetches({.sumOfShares = shares,
                       .recordOverhead = PendingRecord::kOverhead,
                       .roundBytes = settings.options.maxBufferedBytes - shares});
}

void PausedPartitions::pause(const TopicPartition& partition, TimePoint now) {
  forget(partition);
  access_.pause(partition);
  const Capacity left = dispatcher_.with([&](const Scheduler& scheduler) { return scheduler.capacity(partition); });
  ++lastNumber_;
  holders_[lastNumber_] = {.partition = partition, .pausedAt = now, .freeBytes = left.ownBytes};
  numbers_[partition] = lastNumber_;
}

void PausedPartitions::resume(const TopicPartitions& partitions) {
  for (const TopicPartition& partition : partitions) forget(partition);
  access_.resume(partitions);
}

void PausedPartitions::forget(const TopicPartition& partition) {
  if (const auto number = numbers_.extract(partition)) holders_.erase(number.mapped());
}

void PausedPartitions::discard(std::uint64_t number) {
  const auto holder = holders_.extract(number);
  if (!holder) return;
  numbers_.erase(holder.mapped().partition);
  discardedBytes_ += access_.discardFetched(holder.mapped().partition);
}

std::vector<std::uint64_t> PausedPartitions::findStuck(TimePoint now) const {
  return dispatcher_.with([&](Scheduler& scheduler) {
    // If the handlers are busy or paused, every holder may be slow. Each discard would then spread the handlers over
    // one more partition, until all of them fetched their batches again and again.
    std::vector<std::uint64_t> stuck;
    if (!scheduler.lacksWork()) return stuck;

    const std::int64_t share = sumOfShares(settings_.options) / std::max<std::int64_t>(scheduler.counts().assigned, 1);
    for (const auto& [number, holder] : holders_ | std::views::reverse) {
      const double due = std::chrono::duration<double>(now - holder.pausedAt - kStuckTime) / kTimeForShare;
      const std::int64_t freed = scheduler.capacity(holder.partition).ownBytes - holder.freeBytes;
      if (due >= 0 && static_cast<double>(freed) <= due * static_cast<double>(share)) stuck.push_back(number);
    }
    return stuck;
  });
}

TimePoint PausedPartitions::makeRoom(TimePoint now) {
  const std::int64_t used = dispatcher_.with([](const Scheduler& scheduler) { return scheduler.bufferedBytes(); });
  // The limit keeps the sum from overflowing, if maxBufferedBytes is meant to be unlimited.
  const std::int64_t unused = std::clamp<std::int64_t>(settings_.options.maxBufferedBytes - used, 0, INT64_MAX / 2);
  const std::int64_t room = unused + kMinWaitingResponses * settings_.fetchMaxBytes;

  // The newest holder goes first. It has just filled its share, so it needs its batches last.
  using Status = consumer::ParallelAccess::BudgetStatus;
  Status status = access_.setRoom(room);
  while (status.isExceeded && !holders_.empty()) {
    discard(holders_.rbegin()->first);
    status = access_.setRoom(room);
  }

  // Fetching a batch again is the price for not letting stuck partitions stop all other backlogs.
  if (status.lacksRoom && now >= nextStuckCheck_) {
    stuck_ = findStuck(now);
    nextStuckCheck_ = now + kStuckTime / 4;
  }
  while (status.lacksRoom && !stuck_.empty()) {
    discard(stuck_.back());
    stuck_.pop_back();
    status = access_.setRoom(room);
  }

  // Nothing wakes the poll when a holder becomes stuck.
  return holders_.empty() ? TimePoint::max() : now + kStuckTime;
}

}  // namespace klamm::processing
