// poll(): waiting, callbacks, auto commit and records.

#include <algorithm>
#include <stop_token>
#include <utility>

#include "base/time_limit.h"
#include "consumer/application/at_end.h"
#include "consumer/application/call_engine.h"
#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {
namespace {

/// Returns whether to log a failed auto commit. Retriable errors, rebalances and close() need no warning.
bool shouldWarn(const Error& error) {
  return error && !error.retriable() && error.code() != ErrorCode::RebalanceInProgress &&
         error.code() != ErrorCode::Closed;
}

}  // namespace

void NetworkConsumer::notePoll(TimePoint now) noexcept {
  const auto at = now.time_since_epoch().count();
  if (at > shared_->lastPoll.load(std::memory_order_relaxed)) shared_->lastPoll.store(at, std::memory_order_relaxed);
}

NetworkConsumer::PollStatus NetworkConsumer::pollStatus(TimePoint now) {
  notePoll(now);
  const MutexLock lock(shared_->mutex);
  if (std::exchange(shared_->memberAwaitsPoll, false)) requestJoin();
  const bool startsRequests = dueJoin_ || pendingJoin_ || runIsDue_ || shared_->subscriptions.awaitsPoll();
  return {.now = now,
          .isPollable = shared_->subscriptions.type() != SubscriptionType::None,
          .hasEvents = startsRequests || !shared_->commitsDone.empty() || !shared_->groupEvents.empty() ||
                       !shared_->errors.empty(),
          .retriesCommit = shared_->autoCommitFailed,
          .changes = shared_->changes};
}

Error NetworkConsumer::checkSilence(TimePoint now, Millis& timeout) {
  const TimePoint last{TimePoint::duration(shared_->lastPoll.load(std::memory_order_relaxed))};
  if (!silenceCheck_ && (now < last || now - last < settings_.group.maxPollInterval)) return {};
  if (!silenceCheck_) {
    auto check = std::make_shared<Awaited<void>>();
    callEngine([done = completing(check)](Engine& engine) {
      engine.run();
      done({});
    });
    silenceCheck_ = std::move(check);
  }
  const Millis wait = timeout == Millis(0) ? timeout : std::max(timeout, kResultGracePeriod);
  const Result<void> judged = await(*silenceCheck_, after(clock_.now(), wait));
  timeout -= std::min(timeout, std::chrono::duration_cast<Millis>(clock_.now() - now));
  if (!judged) {
    const MutexLock lock(shared_->mutex);
    // The membership's timer has usually noticed the gap already.
    if (judged.error().code() != ErrorCode::RequestTimedOut || !shared_->lossIsUnreported()) return judged.error();
  }
  silenceCheck_.reset();
  return {};
}

Duration NetworkConsumer::idlePollInterval() const noexcept {
  return std::max<Duration>(settings_.group.maxPollInterval / 3, Millis(1));
}

Error NetworkConsumer::poll(Millis timeout, detail::FetchedRecords& out, const detail::PollOptions& options) {
  const Guard guard(*this);
  if (guard.error() && !(guard.entered() && closesInPoll())) return guard.error();  // a failed consumer can close
  if (timeout < Millis(0)) return Error(ErrorCode::IllegalArgument, "the timeout must not be negative");
  if (draining_) return Error(ErrorCode::IllegalState, "a deserializer must not call poll()");
  if (closesInPoll()) {
    notePoll(clock_.now());
    runClose(deadlineOf(timeout));
    return {};
  }
  if (options.stop.stop_requested()) return {};
  const TimePoint begun = ready_ ? clock_.now() : clock_.coarseNow();  // must not lag behind the descriptor's timer
  if (hasAssignment_) {                                                // the partitions may be lost
    if (Error error = checkSilence(begun, timeout)) return error.code() == ErrorCode::RequestTimedOut ? Error() : error;
  }
  PollStatus seen = pollStatus(begun);
  if (!seen.isPollable)
    return Error(ErrorCode::IllegalState, "the consumer is not subscribed to any topics or assigned any partitions");
  // The fast path uses the coarse clock, because reading the precise one takes a sixth of the time of a single-record
  // poll. We need the precise time if listeners or callbacks will run.
  const bool isQuiet = !seen.hasEvents && !reconciliation_;
  if (!isQuiet) notePoll(seen.now = clock_.now());
  TimePoint deadline = after(seen.now, timeout);
  if (Error error = pollOnce(seen, out, options.decoder); error || !out.partitions.empty()) return error;
  if (isQuiet) {
    notePoll(seen.now = clock_.now());
    deadline = after(seen.now, timeout);
  }
  return awaitProgress(seen, deadline, out, options);
}

Error NetworkConsumer::awaitProgress(PollStatus& seen, TimePoint deadline, detail::FetchedRecords& out,
                                     const detail::PollOptions& options) {
  const std::stop_callback onStop(options.stop, [shared = shared_.get()] {
    const MutexLock lock(shared->mutex);
    shared->notify();
  });
  // Wait in slices and record a poll after each, so that a long poll does not exceed max.poll.interval.ms.
  const Duration slice = idlePollInterval();
  while (seen.now < deadline && !closed_ && !closesInPoll() && !options.stop.stop_requested()) {
    TimePoint due = std::max(nextAutoCommit_, repeatAutoCommitAt_);
    if (reconciliation_ || pendingJoin_)  // no automatic commit starts meanwhile
      due = reconciliation_ && !inGroupEvent_ ? reconciliation_->giveUpAt : deadline;
    const Duration limit = runIsDue_ ? std::min<Duration>(slice, settings_.group.retryBackoff) : slice;
    if (Error error = waitForChange(seen.changes, std::min({deadline, due, seen.now + limit}))) return error;
    seen = pollStatus(clock_.now());
    if (Error error = pollOnce(seen, out, options.decoder); error || !out.partitions.empty()) return error;
  }
  return {};
}

Error NetworkConsumer::pollOnce(PollStatus& seen, detail::FetchedRecords& out, detail::RecordDecoder* decoder) {
  if (Error error = takeWakeup()) return error;
  Turn turn = Turn::Go;
  if (seen.hasEvents || reconciliation_) {
    if (Error error = runEvents(seen.now, turn)) return error;
  }
  if (turn == Turn::Blocked) return {};
  if ((seen.now >= nextAutoCommit_ || seen.retriesCommit) && !reconciliation_) maybeAutoCommit(seen.now);
  return drain(out, decoder);
}

// ---- events ---------------------------------------------------------------------------------------------------------

Error NetworkConsumer::runEvents(TimePoint now, Turn& turn) {
  runCommitCallbacks();
  turn = runGroupEvents(now);
  if (Error error = takeError(); error || turn == Turn::Blocked) return error;
  demand(Demand::Records);  // only now, because the listener may have set the positions
  return takeError();
}

Error NetworkConsumer::takeError() {
  const MutexLock lock(shared_->mutex);
  return shared_->takeError();
}

void NetworkConsumer::runCommitCallbacks() {
  for (;;) {
    CommitDone done;
    {
      const MutexLock lock(shared_->mutex);
      if (shared_->commitsDone.empty()) return;
      done = std::move(shared_->commitsDone.front());
      shared_->commitsDone.pop_front();
    }
    if (done.callback)
      done.callback(done.offsets, done.error);
    else if (done.error)
      thread_->log().warn("commitAsync() failed: {}", done.error.message());
  }
}

void NetworkConsumer::maybeAutoCommit(TimePoint now) {
  if (!settings_.autoCommit) return;
  OffsetMap offsets;
  {
    const MutexLock lock(shared_->mutex);
    if (std::exchange(shared_->autoCommitFailed, false))
      nextAutoCommit_ = std::min(nextAutoCommit_, now + settings_.group.retryBackoff);
    if (now < nextAutoCommit_) return;
    offsets = shared_->subscriptions.allConsumed();
  }
  // With an interval of 0, each poll() commits. Avoid repeating the same commit throughout a long poll().
  if (offsets == lastAutoCommit_ && now < repeatAutoCommitAt_) return;
  nextAutoCommit_ = now + settings_.autoCommitInterval;
  repeatAutoCommitAt_ = now + settings_.group.retryBackoff;
  lastAutoCommit_ = offsets;
  if (!offsets.empty()) startAutoCommit(std::move(offsets), now);
}

void NetworkConsumer::startAutoCommit(OffsetMap offsets, TimePoint now) {
  startCommit({.offsets = std::move(offsets),
               .deadline = now + settings_.group.requestTimeout,
               .done = [shared = shared_.get(), log = thread_->log()](const Error& error) {
                 if (shouldWarn(error)) log.warn("the automatic commit failed: {}", error.message());
                 const MutexLock lock(shared->mutex);
                 if (error.retriable()) shared->autoCommitFailed = true;
               }});
}

// ---- records --------------------------------------------------------------------------------------------------------

FetchedPartition* NetworkConsumer::pickFetched(bool& freed) {
  if (shared_->lossIsUnreported()) return nullptr;  // report the loss first; the records are stale
  auto& fetched = shared_->fetched;
  for (auto at = fetched.begin(); at != fetched.end();) {
    const PartitionState* state = shared_->subscriptions.find(*(*at)->source().partition, (*at)->source().incarnation);
    if (state == nullptr) {  // revoked, or invalidated by a seek
      at = fetched.erase(at);
      freed = true;
    } else if (state->paused) {
      ++at;
    } else {
      return at->get();
    }
  }
  return nullptr;
}

bool NetworkConsumer::settle(FetchedPartition& fetched, bool& freed) {
  PartitionState* state = shared_->subscriptions.find(*fetched.source().partition, fetched.source().incarnation);
  if (state == nullptr) return false;
  SubscriptionState::consumed(*state, fetched.position(), fetched.epoch());
  if (!fetched.drained()) return true;
  state->bufferedBytes -= std::min(state->bufferedBytes, fetched.sizeInBytes());
  auto& buffer = shared_->fetched;
  buffer.erase(std::find_if(buffer.begin(), buffer.end(), [&](const auto& one) { return one.get() == &fetched; }));
  freed = true;
  return true;
}

Error NetworkConsumer::drain(detail::FetchedRecords& out, detail::RecordDecoder* decoder) {
  draining_ = true;
  const AtEnd drained([this] { draining_ = false; });
  FetchedPartition* fetched = nullptr;
  try {
    return takeFetched(out, decoder, fetched);
  } catch (...) {
    putBack(out, fetched);
    throw;
  }
}

/// Restores the positions of records that were taken but will not reach the application.
void NetworkConsumer::putBack(const detail::FetchedRecords& unseen, const FetchedPartition* interrupted) noexcept {
  {
    const MutexLock lock(shared_->mutex);
    auto& subscriptions = shared_->subscriptions;
    if (interrupted != nullptr) {
      const FetchedSource& source = interrupted->source();
      if (PartitionState* state = subscriptions.find(*source.partition, source.incarnation))
        subscriptions.startAt(*state, Position(state->position), false);
    }
    for (const detail::PartitionRun& one : unseen.partitions) {
      PartitionState* state = subscriptions.find(*one.partition);
      if (state != nullptr && state->hasPosition() && one.from < state->position.offset)
        subscriptions.startAt(*state, {one.from, {}, state->position.leaderEpoch}, false);
    }
  }
  postRun();
}

Error NetworkConsumer::takeFetched(detail::FetchedRecords& out, detail::RecordDecoder* decoder,
                                   FetchedPartition*& fetched) {
  // A grown response is handed out in pieces. A slow application could otherwise exceed max.poll.interval.ms.
  const FetchSettings& fetch = settings_.fetch;
  const std::size_t maxBytes = fetch.growthBudget > 0 ? static_cast<std::size_t>(fetch.partitionMaxBytes) : SIZE_MAX;
  bool freed = false;
  Error error;
  for (bool isCut = false; out.count < settings_.maxPollRecords && !error && !isCut;) {
    {
      const MutexLock lock(shared_->mutex);
      fetched = pickFetched(freed);
    }
    if (fetched == nullptr) break;
    FetchedPartition& taken = *fetched;
    // Each partition's records must be contiguous. If a partition reappears after another, leave it for the next poll.
    const auto& name = taken.source().partition;
    const bool again = std::any_of(out.partitions.begin(), out.partitions.end(),
                                   [&](const auto& one) { return one.partition == name; });
    if (again && out.partitions.back().partition != name) break;
    const std::size_t runs = out.runs.size();
    const std::size_t partitions = out.partitions.size();
    const std::size_t count = out.count;
    const std::uint64_t bytes = taken.bytesTaken();
    const Status status = taken.take(settings_.maxPollRecords - count, out, decoder, maxBytes);
    bool current = false;
    {
      const MutexLock lock(shared_->mutex);
      const std::uint64_t more = taken.bytesTaken() - bytes;
      fetched = nullptr;
      const bool hasMore = !taken.drained();
      current = settle(taken, freed);
      isCut = current && hasMore && status;
      if (current) {
        shared_->metrics.bytes += more;
        shared_->metrics.records += out.count - count;
      }
    }
    if (!current) {  // the position has jumped meanwhile
      out.runs.resize(runs);
      out.partitions.resize(partitions);
      out.count = count;
    } else if (!status) {
      if (!out.partitions.empty()) break;
      error = damage(taken, status.error());
      if (!error) break;
    } else if (again && out.partitions.size() > partitions) {
      detail::PartitionRun last = std::move(out.partitions.back());
      out.partitions.pop_back();
      detail::PartitionRun& first = out.partitions.back();
      first.runCount += last.runCount;
      first.count += last.count;
      first.next = std::move(last.next);
    }
  }
  if (freed) continueFetching();
  return error;
}

Error NetworkConsumer::damage(const FetchedPartition& fetched, Error error) {
  {
    const MutexLock lock(shared_->mutex);
    auto& subscriptions = shared_->subscriptions;
    PartitionState* state = subscriptions.find(*fetched.source().partition, fetched.source().incarnation);
    if (state == nullptr) return {};
    if (error.code() == ErrorCode::OffsetOutOfRange &&
        subscriptions.defaultReset(*state).kind != ResetPolicy::Kind::None) {
      const std::string line = "resetting a position, so records may be missed: " + error.message();
      outOfRange_.warns ? thread_->log().warn("{}", line) : thread_->log().info("{}", line);
      subscriptions.requestReset(*state, outOfRange_.toEarliest ? ResetPolicy{ResetPolicy::Kind::Earliest, {}}
                                                                : subscriptions.defaultReset(*state));
      error = {};
    } else if (error.code() == ErrorCode::TopicAuthorizationFailed) {  // report once; the next fetch will fail again
      const Position position = state->position;
      subscriptions.startAt(*state, position, false);
    } else {
      return error;  // it stays buffered, so every poll fails until the application seeks
    }
  }
  postRun();
  return error;
}

}  // namespace klamm::consumer
