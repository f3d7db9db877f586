// Commits, positions and topic metadata.

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "base/time_limit.h"
#include "client/errors/cause.h"
#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {
namespace {

Error notAssigned(const TopicPartition& partition) {
  return Error(ErrorCode::IllegalState, "no current assignment for partition " + partition.toString());
}

}  // namespace

// ---- commits --------------------------------------------------------------------------------------------------------

Error NetworkConsumer::commitNow(OffsetMap offsets, TimePoint deadline) {
  const auto abandoned = std::make_shared<std::atomic<bool>>(false);
  const auto awaited =
      commits_.startAwaited({.offsets = std::move(offsets), .deadline = deadline, .abandoned = abandoned});
  const TimePoint end = link_.withGrace(deadline);
  const Result<void> result = link_.await(*awaited, end);
  if (end > deadline) *abandoned = true;  // as in Java, a commit with no time left is still sent once
  return result ? Error() : result.error();
}

Error NetworkConsumer::prepareCommit(std::optional<OffsetMap>& offsets) {
  if (Error error = checkHasGroup()) return error;
  if (closing_.abandonsRecords()) {
    return Error(ErrorCode::CommitFailed,
                 "offsets were not committed, because the consumer is closing with records that may be unprocessed");
  }
  putBackDropped();
  if (!offsets) {
    unfinished_.finishAll();
    const MutexLock lock(shared_->mutex);
    offsets = shared_->subscriptions.allConsumed();
  }
  for (const auto& [partition, offset] : *offsets) {
    if (offset.offset < 0)
      return Error(ErrorCode::IllegalArgument, "invalid negative offset for " + partition.toString());
  }
  unfinished_.finishUpTo(*offsets);
  return {};
}

Error NetworkConsumer::runCommitCallbacks() {
  commits_.runCallbacks();
  return closing_.isClosed() ? Error(ErrorCode::Closed, "a commit callback has closed the consumer") : Error();
}

Error NetworkConsumer::commitSync(std::optional<OffsetMap> offsets, Timeout timeout) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkTimeout(timeout)) return error;
  const TimePoint deadline = deadlineOf(timeout);
  if (Error error = prepareCommit(offsets)) return error;
  if (Error error = runCommitCallbacks()) return error;
  Error error = offsets->empty() ? commits_.awaitAll(deadline) : commitNow(std::move(*offsets), deadline);
  if (error.code() != ErrorCode::Wakeup) commits_.runCallbacks();  // a callback's exception would swallow the wakeup
  return error;
}

Error NetworkConsumer::commitAsync(std::optional<OffsetMap> offsets, CommitCallback callback) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  // Callbacks that commit again must not nest.
  if (Error error = depth_ == 1 ? runCommitCallbacks() : Error()) return error;
  if (Error error = prepareCommit(offsets)) return error;
  auto due = std::make_shared<CompletedCommit>(CompletedCommit{std::move(callback), *offsets, {}});
  auto done = [shared = shared_.get(), due](const Error& error) {
    const MutexLock lock(shared->mutex);
    due->error = error;
    shared->completedCommits.push_back(std::move(*due));
    shared->notify();
  };
  if (offsets->empty())
    done(Error());
  else
    commits_.start({.offsets = std::move(*offsets), .deadline = deadlineOf(std::nullopt), .done = std::move(done)});
  return {};
}

Error NetworkConsumer::commitWithRetries(std::optional<OffsetMap> offsets, Timeout timeout, DoneCallback callback) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkTimeout(timeout)) return error;
  if (Error error = prepareCommit(offsets)) return error;
  return shared_->callbacks.track(std::move(callback), thread_->log(), [&](const DoneCallback& done) {
    if (offsets->empty()) {
      done({});
      return;
    }
    commits_.start({.offsets = std::move(*offsets),
                    .untilDeadline = true,
                    .deadline = deadlineOf(timeout),
                    .done = [this, done](const Error& error) { done(link_.withCause(error)); }});
  });
}

// ---- positions ------------------------------------------------------------------------------------------------------

Error NetworkConsumer::seek(const TopicPartition& partition, OffsetAndMetadata to) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (to.offset < 0) return Error(ErrorCode::IllegalArgument, "seek offset must not be a negative number");
  if (to.leaderEpoch.value_or(0) < 0) to.leaderEpoch.reset();
  const auto cluster = thread_->metadata().snapshot();
  const client::PartitionMetadata* known = cluster->partition(partition.topic, partition.partition);
  const MutexLock lock(shared_->mutex);
  PartitionState* state = shared_->subscriptions.partitions().edit(partition);
  if (state == nullptr) return notAssigned(partition);
  // Inside a deserializer, the position is not up to date.
  shared_->subscriptions.seek(*state, {to.offset, to.leaderEpoch, known == nullptr ? -1 : known->leaderEpoch},
                              /*mayContinue=*/!draining_);
  unfinished_.noteSeek(partition);
  shared_->notify();  // the caller may be a deserializer, whose poll() is about to wait
  return {};
}

Error NetworkConsumer::reset(const TopicPartitions& partitions, ResetPolicy::Kind kind) {
  const MutexLock lock(shared_->mutex);
  auto& subscriptions = shared_->subscriptions;
  const TopicPartitions wanted = partitions.empty() ? subscriptions.assigned() : partitions;
  for (const TopicPartition& partition : wanted) {
    if (subscriptions.partitions().find(partition) == nullptr) return notAssigned(partition);
  }
  for (const TopicPartition& partition : wanted) {
    subscriptions.seek(*subscriptions.partitions().edit(partition), kind);
    unfinished_.noteSeek(partition);
  }
  return {};
}

Error NetworkConsumer::seekToBeginning(const TopicPartitions& partitions) {
  const Guard guard(*this);
  return guard.error() ? guard.error() : reset(partitions, ResetPolicy::Kind::Earliest);
}

Error NetworkConsumer::seekToEnd(const TopicPartitions& partitions) {
  const Guard guard(*this);
  return guard.error() ? guard.error() : reset(partitions, ResetPolicy::Kind::Latest);
}

Error NetworkConsumer::position(const TopicPartition& partition, Timeout timeout, std::int64_t& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkTimeout(timeout)) return error;
  const TimePoint deadline = deadlineOf(timeout);
  putBackDropped();  // the application may commit the result
  for (;;) {
    std::uint64_t seen = 0;
    {
      const MutexLock lock(shared_->mutex);
      seen = shared_->changes;
      const PartitionState* state = shared_->subscriptions.partitions().find(partition);
      if (state == nullptr)
        return Error(ErrorCode::IllegalState,
                     "you can only check the position for partitions assigned to this consumer");
      if (state->phase == PartitionState::Phase::Fetching) {
        out = state->position.offset;
        return {};
      }
      if (Error error = shared_->takeError()) return error;
    }
    link_.permit(FetchPermission::Position);
    if (clock_.now() >= deadline) {
      const std::string cause = client::whyMissing(*thread_->metadata().snapshot(), partition);
      return link_.withCause({ErrorCode::RequestTimedOut, "no position for " + partition.toString() + " yet" +
                                                              (cause.empty() ? "" : ": " + cause)});
    }
    if (Error error = link_.waitForChange(seen, deadline)) return error;
  }
}

Error NetworkConsumer::positions(OffsetMap& out) {
  const Guard guard(*this);
  if (!guard.error()) out = positions();
  return guard.error();
}

Error NetworkConsumer::setPaused(const TopicPartitions& partitions, bool paused) {
  const MutexLock lock(shared_->mutex);
  for (const TopicPartition& partition : partitions) {
    if (shared_->subscriptions.partitions().find(partition) == nullptr) return notAssigned(partition);
  }
  for (const TopicPartition& partition : partitions) {
    PartitionState& state = *shared_->subscriptions.partitions().edit(partition);
    if (std::exchange(state.paused, paused) && !paused) shared_->subscriptions.suspend(state);
  }
  return {};
}

Error NetworkConsumer::pause(const TopicPartitions& partitions) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = setPaused(partitions, true)) return error;
  link_.continueFetching();  // records buffered for paused partitions no longer block fetches
  return {};
}

Error NetworkConsumer::resume(const TopicPartitions& partitions) {
  const Guard guard(*this);
  return guard.error() ? guard.error() : setPaused(partitions, false);
}

Error NetworkConsumer::paused(TopicPartitions& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  out.clear();
  const MutexLock lock(shared_->mutex);
  for (const auto& [partition, state] : shared_->subscriptions.partitions()) {
    if (state.paused) out.push_back(partition);
  }
  return {};
}

Error NetworkConsumer::currentLag(const TopicPartition& partition, std::optional<std::int64_t>& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  out.reset();
  const auto requested = std::make_shared<const TopicPartition>(partition);
  {
    const MutexLock lock(shared_->mutex);
    const PartitionState* state = shared_->subscriptions.partitions().find(partition);
    if (state == nullptr) return notAssigned(partition);
    out = state->lag(settings_.fetch.readCommitted);
    if (state->knowsEnd(settings_.fetch.readCommitted) || state->endLookUp.isOpen()) return {};
    shared_->subscriptions.partitions().mark(*state).endLookUp.begin(requested);
  }
  // The end offset is unknown, and a fetch session may never report it because it omits unchanged partitions. Look it
  // up so that a later call can return the lag.
  link_.call([requested](ConsumerDriver& driver) { driver.lookUpEnd(requested); });
  return {};
}

// ---- topics ---------------------------------------------------------------------------------------------------------

Error NetworkConsumer::partitionsFor(const std::string& topic, Timeout timeout, std::vector<PartitionInfo>& out) {
  PartitionsByTopic found;
  if (Error error = describeTopics(topic, timeout, found)) return error;
  out = std::move(found[topic]);
  return {};
}

Error NetworkConsumer::listTopics(Timeout timeout, PartitionsByTopic& out) { return describeTopics({}, timeout, out); }

Error NetworkConsumer::describeTopics(const std::optional<std::string>& only, Timeout timeout, PartitionsByTopic& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkTimeout(timeout)) return error;
  const TimePoint deadline = deadlineOf(timeout);
  const TimePoint end = link_.withGrace(deadline);
  if (only && end == deadline) {  // there is no time to ask the driver
    out = {{*only, thread_->metadata().snapshot()->partitionInfos(*only)}};
    if (!out.at(*only).empty()) return {};
  }
  const ExponentialBackoff backoff{settings_.group.retryBackoff, settings_.group.retryBackoffMax};
  for (std::int64_t attempts = 1;; ++attempts) {
    auto found = link_.call<PartitionsByTopic>(end, [only, deadline](ConsumerDriver& driver, auto done) {
      driver.describeTopics(only, deadline, std::move(done));
    });
    if (found) {
      out = std::move(*found);
      return {};
    }
    if (!found.error().retriable()) return found.error();
    const TimePoint again = std::min<TimePoint>(deadline, clock_.now() + backoff.after(attempts));
    for (std::uint64_t seen = 0; clock_.now() < again;) {
      if (Error error = link_.waitForChange(seen, again)) return error;
    }
    if (clock_.now() >= deadline)
      return Error(ErrorCode::RequestTimedOut, "no metadata arrived in time: " + found.error().message());
  }
}

}  // namespace klamm::consumer
