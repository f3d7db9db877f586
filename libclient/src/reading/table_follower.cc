#include "reading/table_follower.h"

#include <algorithm>
#include <chrono>
#include <exception>
#include <new>
#include <tuple>
#include <utility>

#include "base/format.h"
#include "client/errors/cause.h"

namespace klamm::reading {
namespace {

/// A round costs two small requests, and finds new partitions much sooner than metadata.max.age.ms would.
constexpr std::chrono::seconds kRoundInterval{5};
/// A longer lag is a problem. This is how long a transaction may stay open by default.
constexpr std::chrono::minutes kLongestLag{1};
/// Limits how late a timer or a waiter's timeout is noticed.
constexpr Millis kFollowerTick{100};

void finishWaiters(std::list<TableWaiter>& waiters, const Error& result) {
  for (const TableWaiter& waiter : std::exchange(waiters, {})) waiter.done(result);
}

}  // namespace

TableFollower::TableFollower(consumer::NetworkConsumer& consumer, TableShared& shared, std::string topic,
                             Millis reloadAfter)
    : consumer_(consumer),
      access_(consumer),
      shared_(shared),
      topic_(std::move(topic)),
      reloadAfter_(reloadAfter),
      lookupInterval_(
          std::clamp<Duration>(std::min<Duration>(access_.settings().client.metadataMaxAge, reloadAfter / 4),
                               kFollowerTick, kRoundInterval)) {}

void TableFollower::run() noexcept {
  Error ending;
  try {
    while (!ending && takeWaiters()) {
      const Status stepped = step();
      if (!stepped && stepped.error().code() != ErrorCode::Wakeup) {
        // Only a consumer whose I/O thread has failed refuses this call. It recovers from all other errors.
        ending = consumer_.subscription().error_or(Error());
        if (!ending) onError(stepped.error());
      }
      const TimePoint now = access_.clock().now();
      expireWaiters(now);
      if (now >= checkLagAt_) checkLag(now);
    }
  } catch (const std::exception& thrown) {
    loading_.reset();  // memory has probably run out
    ending = Error(ErrorCode::IllegalState, formatted("the table of topic '{}' has failed: {}", topic_, thrown.what()));
  }

  if (ending) access_.log().error("the table of topic '{}' has stopped: {}", topic_, ending.message());
  {
    const MutexLock lock(shared_.mutex);
    if (!shared_.ending) shared_.ending = ending.asFatal();
    ending = shared_.ending;
    laterWaiters_.splice(laterWaiters_.end(), shared_.newWaiters);
  }
  loading_.reset();
  finishWaiters(waitersOfRound_, ending);
  finishWaiters(laterWaiters_, ending);
}

bool TableFollower::takeWaiters() {
  const MutexLock lock(shared_.mutex);
  laterWaiters_.splice(laterWaiters_.end(), shared_.newWaiters);
  return !shared_.ending;
}

Status TableFollower::step() {
  const std::uint64_t seen = access_.changes();
  const TimePoint now = access_.clock().now();
  if (now >= resumeAt_) {
    KLAMM_TRY(lookUp(now));
    KLAMM_TRY_ASSIGN(const bool hasAdvanced, applyRecords());
    if (ends_ && ends_->areReached()) {
      finishRound();
      return {};
    }
    if (hasAdvanced) return {};
  }
  return access_.waitForChange(seen, now + kFollowerTick);
}

/// The lookups go on during a round. It could otherwise wait for ever for offsets that the log no longer has.
Status TableFollower::lookUp(TimePoint now) {
  const bool isAwaited = !ends_ && (!waitersOfRound_.empty() || !laterWaiters_.empty());
  if (!lookup_ && (isAwaited || now >= lookUpAt_)) {
    if (!ends_) waitersOfRound_.splice(waitersOfRound_.end(), laterWaiters_);
    lookup_.emplace(access_, topic_, std::vector{consumer::kHighWatermark});
  }
  if (!lookup_) return {};
  KLAMM_TRY_ASSIGN(const bool isFound, lookup_->advance());
  if (!isFound) return {};

  const TopicLookup found = std::move(*lookup_);
  lookup_.reset();
  lookUpAt_ = now + lookupInterval_;
  return onFound(found);
}

Status TableFollower::onFound(const TopicLookup& found) {
  // The consumer notices a new topic only at its next fetch. Until then, the old positions would pass for caught up.
  const bool hasOtherId = !found.shape().id.isZero() && !assigned_.id.isZero() && found.shape().id != assigned_.id;
  if (hasOtherId || found.shape().partitionCount < assigned_.partitionCount)
    loadAgain("the topic was deleted and created again");

  if (found.shape().partitionCount > assigned_.partitionCount) {
    const TopicPartitions& all = found.partitions();
    KLAMM_TRY(access_.assign(all));
    KLAMM_TRY(consumer_.seekToBeginning({all.begin() + assigned_.partitionCount, all.end()}));
  }
  assigned_ = found.shape();

  ReadEnds::Offsets highWatermarks;
  for (const TopicPartition& partition : found.partitions()) highWatermarks[partition] = found.offset(0, partition);
  if (ends_) {
    for (const auto& [partition, highWatermark] : highWatermarks) ends_->limit(partition, highWatermark);
  } else {
    ends_.emplace(access_, std::move(highWatermarks));
  }
  return {};
}

Result<bool> TableFollower::applyRecords() {
  if (assigned_.partitionCount == 0) return false;
  KLAMM_TRY(access_.pollNow(polled_));

  std::size_t keyless = 0;
  if (loading_) {
    keyless = loading_->apply(polled_, /*isLoading=*/true);
  } else if (polled_.count > 0) {
    const MutexLock lock(shared_.mutex);
    if (shared_.rows) keyless = shared_.rows->apply(polled_, /*isLoading=*/false);
  }
  if (keyless > 0 && !std::exchange(hasWarnedOfNullKey_, true))
    access_.log().warn("the table of topic '{}' skips records without a key", topic_);
  return !polled_.partitions.empty();
}

void TableFollower::finishRound() {
  ends_.reset();
  lookup_.reset();  // it may be older than the waiters of the next round
  const BootTime now = access_.clock().bootTime();
  if (const auto lag = std::chrono::duration_cast<Millis>(now - caughtUpAt_); !loading_ && lag > reloadAfter_) {
    loadAgain(formatted("it has not caught up for {} ms, and may have missed tombstones", lag.count()));
    return;
  }
  // During a long load, compaction can remove a key's record in favour of one past the round's end. The key would be
  // missing without a second round.
  if (loading_ && !std::exchange(hasReadBacklog_, true)) {
    lookUpAt_ = {};
    return;
  }

  if (loading_) loading_->dropTombstones();
  {
    const MutexLock lock(shared_.mutex);
    if (loading_) shared_.rows.swap(loading_);
    shared_.failure = {};
    shared_.whyLagging.clear();
  }
  loading_.reset();
  caughtUpAt_ = now;
  if (std::exchange(lastError_, {})) access_.log().info("the table of topic '{}' has caught up", topic_);
  finishWaiters(waitersOfRound_, {});
}

void TableFollower::onError(const Error& error) {
  lookup_.reset();
  ends_.reset();
  lookUpAt_ = {};
  resumeAt_ = access_.clock().now() + access_.settings().group.retryBackoff;
  // With auto.offset.reset=none, this is how the consumer reports a truncation, or records that were deleted unread.
  if (error.code() == ErrorCode::OffsetOutOfRange) {
    loadAgain("the log no longer has its position");
    return;
  }

  if (lastError_.code() == error.code())
    resumeAt_ = access_.clock().now() + access_.settings().group.retryBackoffMax;
  else
    access_.log().warn("the table of topic '{}' cannot catch up: {}", topic_, error.message());
  lastError_ = error;
  {
    const MutexLock lock(shared_.mutex);
    shared_.failure = error;
  }
  // A missing topic may be about to be created, so its waiters stay.
  if (error.code() == ErrorCode::UnknownTopicOrPartition) {
    loadAgain("the topic was deleted");
    return;
  }
  finishWaiters(waitersOfRound_, error);
  finishWaiters(laterWaiters_, error);
}

void TableFollower::loadAgain(const std::string& reason) {
  if (assigned_.partitionCount > 0) access_.log().warn("loading the table of topic '{}' again: {}", topic_, reason);
  std::ignore = consumer_.unsubscribe();  // if the consumer has failed, its next call says so too
  assigned_ = {};
  loading_.emplace();
  hasReadBacklog_ = false;
  ends_.reset();
  lookUpAt_ = {};
}

void TableFollower::expireWaiters(TimePoint now) {
  for (std::list<TableWaiter>* waiters : {&waitersOfRound_, &laterWaiters_}) {
    waiters->remove_if([&](const TableWaiter& waiter) {
      if (now < waiter.deadline) return false;
      waiter.done(access_.timeout(formatted("the table of topic '{}' has not caught up: {} (waited for {} ms)", topic_,
                                            whyPending(), waiter.timeout.count())));
      return true;
    });
  }
}

/// Behind a hanging transaction all fetches succeed, so the consumer would report nothing.
void TableFollower::checkLag(TimePoint now) {
  checkLagAt_ = now + std::chrono::seconds(1);
  const auto lag = std::chrono::duration_cast<Millis>(access_.clock().bootTime() - caughtUpAt_);
  if (caughtUpAt_ == BootTime() || lag <= std::min<Millis>(kLongestLag, reloadAfter_)) return;
  const std::string problem =
      formatted("the table of topic '{}' has not caught up for {} s: {}", topic_, lag.count() / 1000, whyPending());
  bool isNew = false;
  {
    const MutexLock lock(shared_.mutex);
    isNew = std::exchange(shared_.whyLagging, problem).empty();
  }
  if (isNew) access_.log().warn("{}", problem);
}

std::string TableFollower::whyPending() const {
  if (ends_) return ends_->whyPending();
  if (lastError_) return client::causeOf(lastError_);
  return lookup_ ? lookup_->whyPending() : "it has yet to look up the topic's end";
}

}  // namespace klamm::reading
