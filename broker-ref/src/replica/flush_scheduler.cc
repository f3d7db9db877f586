#include "replica/flush_scheduler.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace klamm::broker {
namespace {

constexpr Millis kFlushRetryDelay{1'000};
/// A longer flush.ms means never. It could overflow a TimePoint.
constexpr Millis kLongestFlushDelay = std::chrono::hours(24 * 365 * 100);

}  // namespace

FlushScheduler::FlushScheduler(const Partition& partition, net::Loop& loop, Flush flush)
    : partition_(partition), loop_(loop), flush_(std::move(flush)) {}

bool FlushScheduler::isNeeded(const log::LogConfig& config) noexcept {
  return config.flushMessages != log::LogConfig().flushMessages || Millis(config.flushMs) <= kLongestFlushDelay;
}

void FlushScheduler::update() {
  const log::PartitionLog& log = partition_.log();
  if (failure_ || log.syncedEndOffset() == log.logEndOffset()) return;
  if (partition_.isLeader() && partition_.awaitsFlush() && !isFlushing_) {
    start();
    return;
  }
  const Millis delay(std::max<std::int64_t>(log.config().flushMs, 0));
  if (delay <= kLongestFlushDelay) timer_.runBy(loop_.now() + delay);
}

void FlushScheduler::start() {
  isDue_ = isFlushing_;
  if (std::exchange(isFlushing_, true)) return;
  timer_.cancelTimer();
  flush_(lifetime_.guard([this](const Status& outcome) { finish(outcome); }));
}

/// Only transient failures are retried. After a failed sync, the directory goes offline and the partition is dropped.
void FlushScheduler::finish(const Status& outcome) {
  KLAMM_CHECK(isFlushing_);
  isFlushing_ = false;
  failure_ = outcome ? Error() : outcome.error();
  if (failure_) {
    timer_.runBy(loop_.now() + kFlushRetryDelay);
    return;
  }
  if (isDue_)
    start();
  else
    update();
}

}  // namespace klamm::broker
