// poll(): choosing its work, waiting, and taking records.

#include <klamm/detail/cancellation.h>
#include <klamm/serializer.h>

#include <algorithm>
#include <optional>
#include <stop_token>
#include <utility>

#include "base/check.h"
#include "base/time_limit.h"
#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {
namespace {

/// Leaves a wakeup pending, because poll() may still return the records before the interrupted one.
class PollInterruption final : public detail::Interruptible {
 public:
  PollInterruption(const DriverLink& link, const std::stop_token& stop) noexcept : link_(link), stop_(stop) {}
  bool isInterrupted() const noexcept override { return link_.hasWakeup() || stop_.stop_requested(); }

 private:
  const DriverLink& link_;
  const std::stop_token& stop_;
};

}  // namespace

void NetworkConsumer::notePoll(TimePoint now) noexcept {
  const auto at = now.time_since_epoch().count();
  if (at > shared_->lastPoll.load(std::memory_order_relaxed)) shared_->lastPoll.store(at, std::memory_order_relaxed);
}

Error NetworkConsumer::checkPollInterval(TimePoint now, Millis& timeout) {
  const TimePoint last = lastPoll();
  if (!pollIntervalCheck_ && (now < last || now - last < settings_.group.maxPollInterval)) return {};
  if (!pollIntervalCheck_) {
    auto check = std::make_shared<AwaitedResult<void>>();
    link_.call([done = link_.completionOf(check)](ConsumerDriver& driver) {
      driver.run();
      done({});
    });
    pollIntervalCheck_ = std::move(check);
  }
  const Millis wait = timeout == Millis(0) ? timeout : std::max(timeout, kResultGracePeriod);
  const Result<void> judged = link_.await(*pollIntervalCheck_, after(clock_.now(), wait));
  timeout -= std::min(timeout, std::chrono::duration_cast<Millis>(clock_.now() - now));
  if (!judged) {
    const MutexLock lock(shared_->mutex);
    // The membership's timer has usually noticed the gap already.
    if (judged.error().code() != ErrorCode::RequestTimedOut || !shared_->lossIsUnreported()) return judged.error();
  }
  pollIntervalCheck_.reset();
  return {};
}

Duration NetworkConsumer::idlePollInterval() const noexcept {
  return std::max<Duration>(settings_.group.maxPollInterval / 3, Millis(1));
}

NetworkConsumer::PollWork NetworkConsumer::nextWork(TimePoint now) const {
  PollWork work{.now = now, .isPollable = shared_->subscriptions.type() != SubscriptionType::None};
  const auto runAgainBy = [&work](TimePoint when) { work.due = std::min(work.due, when); };
  if (closing_.isClosed() || shared_->failed) {
    runAgainBy(kNow);
    return work;
  }
  if (pollIntervalCheck_ && !closing_.needsPoll()) {
    if (pollIntervalCheck_->result) runAgainBy(kNow);
    return work;
  }
  runAgainBy(lastPoll() + idlePollInterval());
  if (closing_.needsPoll()) {
    runAgainBy(closing_.dueAt(*shared_));
    return work;
  }
  work.readsRecords = !reconciler_.holdsRecords() && !shared_->holdsForRejoin();
  const bool grantsPermission = work.readsRecords && shared_->subscriptions.awaitsPoll();
  const bool hasResults = !shared_->completedCommits.empty() || !shared_->errors.empty();
  const TimePoint eventsDue = grantsPermission || hasResults ? kNow : reconciler_.dueAt(*shared_);
  work.runsEvents = eventsDue <= now || link_.isRunDue();
  runAgainBy(eventsDue);
  if (link_.isRunDue()) runAgainBy(now + settings_.group.retryBackoff);
  if (work.readsRecords && reconciler_.isIdle()) {
    work.commits = autoCommit_.mayCommit(*shared_, now);
    runAgainBy(autoCommit_.dueAt(*shared_));
  }
  if (!work.isPollable) work.due = wasPollable_ ? kNow : kNever;
  return work;
}

NetworkConsumer::PollWork NetworkConsumer::beginPass(TimePoint now, std::uint64_t& changes) {
  const TimePoint last = lastPoll();
  notePoll(now);
  const MutexLock lock(shared_->mutex);
  // In a fast loop, the coarse clock has usually not moved.
  if (now > last) shared_->metrics.pollGap.add(last == TimePoint() ? Duration::zero() : now - last, now);
  changes = shared_->changes;
  const PollWork work = nextWork(now);
  wasPollable_ = work.isPollable;
  return work;
}

NetworkConsumer::PollWork NetworkConsumer::remainingWork(TimePoint now) const {
  const MutexLock lock(shared_->mutex);
  return nextWork(now);
}

Error NetworkConsumer::poll(Millis timeout, detail::FetchedRecords& out, const detail::PollOptions& options) {
  const Guard guard(*this, /*isCancellable=*/true);
  if (guard.error() && !(guard.entered() && closing_.needsPoll())) return guard.error();  // a failed consumer can close
  if (Error error = checkTimeout(timeout)) return error;
  if (draining_) return Error(ErrorCode::IllegalState, "a deserializer must not call poll()");
  putBackDropped();
  unfinished_.forget();
  hasOnlyTaken_ = options.onlyTakes;
  skipsRearm_ = options.onlyTakes && depth_ == 1;
  const bool rearms = ready_ && !options.onlyTakes;
  const TimePoint begun = rearms ? clock_.now() : clock_.coarseNow();  // must not lag behind the descriptor's timer
  if (rearms) readyBy_ = std::min(readyBy_ > begun ? readyBy_ : kNever, after(begun, options.readyWithin));
  if (closing_.needsPoll()) {
    const detail::CancellationGuard noCancel;
    notePoll(clock_.now());
    if (!options.onlyTakes) closing_.run(deadlineOf(timeout));
    return {};
  }
  if (options.stop.stop_requested()) return {};
  if (membership_.hasAssignment || pollIntervalCheck_) {  // the partitions may be lost
    if (Error error = checkPollInterval(begun, timeout))
      return error.code() == ErrorCode::RequestTimedOut ? Error() : error;
  }
  std::uint64_t changes = 0;
  PollWork work = beginPass(begun, changes);
  if (!work.isPollable)
    return Error(ErrorCode::IllegalState, "the consumer is not subscribed to any topics or assigned any partitions");
  if (options.onlyTakes) return work.runsEvents ? Error() : perform(work, out, options);
  // The fast path uses the coarse clock, because reading the precise one takes a sixth of the time of a single-record
  // poll. We need the precise time if listeners or callbacks will run.
  if (work.runsEvents) notePoll(work.now = clock_.now());
  if (Error error = perform(work, out, options); error || !out.partitions.empty()) return error;
  if (!work.runsEvents) notePoll(work.now = clock_.now());
  return awaitProgress(work.now, after(work.now, timeout), changes, out, options);
}

Error NetworkConsumer::awaitProgress(TimePoint now, TimePoint deadline, std::uint64_t changes,
                                     detail::FetchedRecords& out, const detail::PollOptions& options) {
  const std::stop_callback onStop(options.stop, [shared = shared_.get()] {
    const MutexLock lock(shared->mutex);
    shared->notify();
  });
  const auto hasNewHold = [this] {
    const MutexLock lock(shared_->mutex);
    return shared_->subscriptions.takeNewHold();
  };
  // A listener's own poll() may have begun a silence check, which the next poll() continues.
  while (now < deadline && !closing_.endsPoll() && !pollIntervalCheck_ && !options.stop.stop_requested() &&
         !hasNewHold()) {
    if (Error error = link_.waitForChange(changes, std::min(deadline, remainingWork(now).due))) return error;
    detail::cancellationPoint();  // a cancelled thread would take records and never process them
    now = clock_.now();
    if (Error error = perform(beginPass(now, changes), out, options); error || !out.partitions.empty()) return error;
  }
  return {};
}

Error NetworkConsumer::perform(PollWork work, detail::FetchedRecords& out, const detail::PollOptions& options) {
  if (Error error = link_.takeWakeup()) return error;
  if (work.runsEvents) {
    if (Error error = runEvents(work.now)) return error;
    if (options.maxRecords > 0) detail::cancellationPoint();  // a listener may have taken long
    work = remainingWork(work.now);
  }
  if (work.commits) autoCommit_.commitIfDue(work.now);
  return work.readsRecords ? drain(out, options) : Error();
}

Error NetworkConsumer::runEvents(TimePoint now) {
  const detail::CancellationGuard noCancel;
  const auto takeError = [this] {
    const MutexLock lock(shared_->mutex);
    return shared_->takeError();
  };
  commits_.runCallbacks();
  reconciler_.takeJoinRequest();
  while (!closing_.endsPoll() && reconciler_.advance(now)) {
  }
  if (Error error = takeError(); error || closing_.endsPoll()) return error;
  if (reconciler_.holdsRecords()) {
    if (link_.isRunDue()) link_.postRun();
    return {};
  }
  link_.permit(FetchPermission::Records);  // only now, because the listener may have set the positions
  return takeError();
}

// ---- records --------------------------------------------------------------------------------------------------------

NetworkConsumer::NextFetched NetworkConsumer::nextFetched(FetchBuffer::iterator from) const {
  for (; from != shared_->fetched.end(); ++from) {
    const FetchedSource& source = (*from)->source();
    const PartitionState* state = shared_->subscriptions.partitions().find(source.partition, source.incarnation);
    if (state == nullptr) return {.at = from, .isStale = true};
    // A reset to the end must not wait for resume(), because it would skip the records of the pause.
    if (!state->paused || ((*from)->isBrokerError() && state->bufferedBytes == 0)) return {.at = from};
  }
  return {.at = from};
}

FetchedPartition* NetworkConsumer::pickFetched(bool& freed) {
  if (shared_->lossIsUnreported()) return nullptr;  // report the loss first; the records are stale
  auto& fetched = shared_->fetched;
  NextFetched next = nextFetched(fetched.begin());
  for (; next.isStale; next = nextFetched(fetched.erase(next.at))) freed = true;
  return next.at == fetched.end() ? nullptr : next.at->get();
}

bool NetworkConsumer::advancePosition(FetchedPartition& fetched, bool& freed) {
  PartitionState* state =
      shared_->subscriptions.partitions().edit(fetched.source().partition, fetched.source().incarnation);
  if (state == nullptr) return false;
  SubscriptionState::consumed(*state, fetched.position(), fetched.epoch());
  if (const auto lag = state->lag(settings_.fetch.readCommitted))
    shared_->metrics.lag.add(static_cast<double>(*lag), lastPoll());
  if (!fetched.drained()) return true;
  state->bufferedBytes -= std::min(state->bufferedBytes, fetched.sizeInBytes());
  auto& buffer = shared_->fetched;
  buffer.erase(std::find_if(buffer.begin(), buffer.end(), [&](const auto& one) { return one.get() == &fetched; }));
  freed = true;
  return true;
}

Error NetworkConsumer::drain(detail::FetchedRecords& out, const detail::PollOptions& options) {
  draining_ = true;
  const PollInterruption call(link_, options.stop);
  detail::RecordDecoder* const decoder = options.decoder;
  std::optional<detail::CancellationGuard> noCancel;
  if (decoder != nullptr) {
    decoder->caller = &call;
    noCancel.emplace();
  }
  const ScopeExit drained([this, decoder] {
    draining_ = false;
    if (decoder != nullptr) decoder->caller = nullptr;
  });
  FetchedPartition* fetched = nullptr;
  try {
    Error error = takeFetched(out, options, fetched);
    KLAMM_CHECK(!error || out.partitions.empty());  // the caller would lose the records
    if (options.isAsync) unfinished_.track(out);
    // The record stays buffered. If it is really bad, the next poll says so.
    if (error.code() == ErrorCode::SerializationFailed && call.isInterrupted()) error = link_.takeWakeup();
    return error;
  } catch (...) {
    putBack(out.partitions, fetched);
    throw;
  }
}

/// Restores the positions of records that were taken but will not reach the application.
void NetworkConsumer::putBack(const std::vector<detail::PartitionRun>& unseen,
                              const FetchedPartition* interrupted) noexcept {
  {
    const MutexLock lock(shared_->mutex);
    auto& subscriptions = shared_->subscriptions;
    if (interrupted != nullptr) {
      const FetchedSource& source = interrupted->source();
      if (PartitionState* state = subscriptions.partitions().edit(source.partition, source.incarnation))
        subscriptions.startAt(*state, Position(state->position), false);
    }
    for (const detail::PartitionRun& one : unseen) {
      PartitionState* state = subscriptions.partitions().edit(*one.partition);
      if (state != nullptr && state->hasPosition() && one.from < state->position.offset)
        subscriptions.startAt(*state, {one.from, {}, state->position.leaderEpoch}, false);
    }
  }
  link_.postRun();
}

void NetworkConsumer::putBackDropped() noexcept {
  if (const auto dropped = unfinished_.takeDropped(); !dropped.empty()) putBack(dropped, nullptr);
}

Error NetworkConsumer::takeFetched(detail::FetchedRecords& out, const detail::PollOptions& options,
                                   FetchedPartition*& fetched) {
  // A grown response is handed out in pieces. A slow application could otherwise exceed max.poll.interval.ms.
  const FetchSettings& fetch = settings_.fetch;
  const std::size_t maxBytes = fetch.growthBudget > 0 ? static_cast<std::size_t>(fetch.partitionMaxBytes) : SIZE_MAX;
  const std::size_t limit = std::min(settings_.maxPollRecords, options.maxRecords);
  bool freed = false;
  Error error;
  for (bool isCut = false; out.count < limit && !error && !isCut;) {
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
    const Status status = taken.take(limit - count, out, options.decoder, maxBytes, &helper_);
    bool current = false;
    {
      const MutexLock lock(shared_->mutex);
      const std::uint64_t more = taken.bytesTaken() - bytes;
      fetched = nullptr;
      const bool hasMore = !taken.drained();
      current = advancePosition(taken, freed);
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
    } else if (again && out.partitions.size() > partitions) {
      detail::PartitionRun last = std::move(out.partitions.back());
      out.partitions.pop_back();
      detail::PartitionRun& first = out.partitions.back();
      first.runCount += last.runCount;
      first.count += last.count;
      first.next = std::move(last.next);
    }
  }
  if (freed) link_.continueFetching();
  return error;
}

Error NetworkConsumer::damage(const FetchedPartition& fetched, Error error) {
  {
    const MutexLock lock(shared_->mutex);
    auto& subscriptions = shared_->subscriptions;
    PartitionState* state = subscriptions.partitions().edit(fetched.source().partition, fetched.source().incarnation);
    if (state == nullptr) return {};
    if (error.code() == ErrorCode::OffsetOutOfRange &&
        subscriptions.defaultReset(*state).kind != ResetPolicy::Kind::None) {
      state->isOutOfRange = true;
      subscriptions.requestReset(*state, resetsToEarliest_ ? ResetPolicy{ResetPolicy::Kind::Earliest, {}}
                                                           : subscriptions.defaultReset(*state));
      error = {};
    } else if (fetched.isBrokerError()) {  // it may pass, so the next poll fetches again
      const TimePoint retryAt = state->retryAt;
      subscriptions.startAt(*state, Position(state->position), false);
      subscriptions.suspend(*state);
      state->retryAt = retryAt;
    } else {
      return error;  // it stays buffered, so every poll fails until the application seeks
    }
  }
  link_.postRun();
  return error;
}

}  // namespace klamm::consumer
