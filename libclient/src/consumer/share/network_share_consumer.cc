// The application thread's half of a share consumer (KIP-932): the public calls and the acknowledgement callback. It
// corresponds to Java's ShareConsumerImpl. It exchanges data with the I/O thread's driver through shared_.
//
// - held_ has the acquired records. A record is Delivered by a poll, Decided by its acknowledgement, and Renewing while
//   a renewal is under way. It is Returning if the next poll must return it again.
// - Only a poll that holds no records asks for more (wantsRecords). Each acquired record has a running lock and has
//   used up a delivery, so reading ahead would harm it.
// - Only a poll joins the group (needsJoin).
// - In implicit mode, the next poll or commit accepts the delivered records that unfinished_ counts as finished. The
//   next poll returns the others. Releasing them would use up a delivery.
// - An event loop waits on a descriptor (ready_) instead of inside poll(). dueAt() decides for both, or the application
//   would spin or hang.
// - closeBy_ is set once closing has begun. After closeAsync(), poll() completes the close.

#include "consumer/share/network_share_consumer.h"

#include <klamm/detail/cancellation.h>
#include <klamm/detail/stop_request.h>
#include <klamm/serializer.h>

#include <algorithm>
#include <bit>
#include <exception>
#include <iterator>
#include <stop_token>
#include <utility>

#include "base/check.h"
#include "base/time_limit.h"
#include "client/config/checked_config.h"
#include "client/config/config_table.h"
#include "client/errors/cause.h"
#include "consumer/common/first_exception.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {
namespace {

using RecordState = HeldRecords::State;

/// How long close() waits for its sessions, or looks for the coordinator, before the member leaves or gives up.
constexpr Millis kShareLeaveDelay{2000};
/// The callback gets no more offsets without a record than this, because a broker can claim any number of them.
constexpr std::uint64_t kMaxReportedOffsets = 1'000'000;

Error forkedShareConsumerError() {
  return {ErrorCode::IllegalState, "cannot use the consumer in a forked child: create a new one there"};
}

class SharePollInterruption final : public detail::Interruptible {
 public:
  SharePollInterruption(const SharedSignals& shared, const std::stop_token& stop) noexcept
      : shared_(shared), stop_(stop) {}
  bool isInterrupted() const noexcept override { return shared_.wakeupRequested.load() || stop_.stop_requested(); }

 private:
  const SharedSignals& shared_;
  const std::stop_token& stop_;
};

}  // namespace

/// Detects a call from a second thread, a callback or a forked child, or after close(). Threading: one thread.
class NetworkShareConsumer::Guard {
 public:
  /// A fast path runs no callback, and makes no work for poll().
  explicit Guard(NetworkShareConsumer& backend, bool isFastPath = false) : backend_(backend), rearms_(!isFastPath) {
    if (backend.owningProcess_.isCurrent())
      entered_ = backend.callingThread_.compare_exchange_strong(earlierCaller_, std::this_thread::get_id(),
                                                                std::memory_order_acquire);
    if (!isFastPath) noCancel_.emplace();
  }
  ~Guard() {
    if (!entered_) return;
    // The call may have changed when poll() next has work. There is a descriptor only if the application asked for it.
    if (rearms_ && backend_.ready_) backend_.rearm();
    backend_.callingThread_.store({}, std::memory_order_release);
  }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  /// Returns true if this thread may use the consumer's state, even if the consumer is closed or has failed.
  [[nodiscard]] bool entered() const noexcept { return entered_; }
  [[nodiscard]] bool isOpen() const noexcept { return entered_ && !backend_.closeBy_ && !backend_.shared_.failed; }
  /// Returns why isOpen() is false.
  [[nodiscard]] Error error() const {
    if (!backend_.owningProcess_.isCurrent()) return forkedShareConsumerError();
    if (earlierCaller_ == std::this_thread::get_id())
      return {ErrorCode::IllegalState, "a callback or deserializer must not call its share consumer"};
    if (!entered_) return {ErrorCode::ConcurrentModification, "the consumer is not safe for use by several threads"};
    return backend_.closeBy_ ? Error(ErrorCode::Closed, "this consumer has already been closed")
                             : backend_.shared_.failure;
  }

 private:
  std::optional<detail::CancellationGuard> noCancel_;
  NetworkShareConsumer& backend_;
  std::thread::id earlierCaller_;  ///< the thread that was already inside, if any
  bool rearms_;
  bool entered_ = false;
};

NetworkShareConsumer::NetworkShareConsumer(ShareSettings settings, std::unique_ptr<client::Client> client)
    : settings_(std::move(settings)),
      client_(std::move(client)),
      clock_(client_->loop().clock()),
      shared_(clock_, settings_.client.metricsWindow),
      driver_(settings_, shared_, *client_),
      unfinished_(/*followsLoop=*/!settings_.isExplicit) {
  client_->onFailure([this](const Error& error) { shared_.fail(error); });
}

void NetworkShareConsumer::operator delete(NetworkShareConsumer* backend, std::destroying_delete_t) {
  const detail::CancellationGuard noCancel;
  if (!backend->owningProcess_.isCurrent()) return;
  backend->~NetworkShareConsumer();
  ::operator delete(backend);
}

NetworkShareConsumer::~NetworkShareConsumer() {
  try {
    (void)close(std::chrono::seconds(30));
  } catch (...) {
    client_->log().warn("closing the share consumer: a callback threw, or memory ran out");
  }
  client_->close();
}

Status NetworkShareConsumer::subscribe(std::vector<std::string> topics) {
  const Guard guard(*this);
  if (!guard.isOpen()) return fail(guard.error());
  for (const std::string& topic : topics) {
    if (topic.find_first_not_of(" \t\r\n") == std::string::npos)
      return fail(ErrorCode::IllegalArgument, "topic collection to subscribe to cannot contain null or empty topic");
  }

  std::set<std::string> wanted(topics.begin(), topics.end());
  // Repeating a subscription must not discard its errors or its request for records.
  if (wanted == topics_) return {};
  {
    const MutexLock lock(shared_.mutex);
    // Only joining waits for a poll. A member passes on a change at once: the errors of its old topics could otherwise
    // end each poll before it gets that far.
    const bool joins = !wanted.empty() && (topics_.empty() || shared_.needsJoin);
    if (!joins) shared_.subscription = std::set(wanted);
    topics_ = std::move(wanted);
    shared_.needsJoin = joins;
    shared_.wantsRecords = false;
    shared_.errors.clear();
    if (joins) return {};
  }
  postRun();
  return {};
}

Result<std::vector<std::string>> NetworkShareConsumer::subscription() {
  const Guard guard(*this);
  if (!guard.isOpen()) return fail(guard.error());
  return std::vector(topics_.begin(), topics_.end());
}

// ---- waiting --------------------------------------------------------------------------------------------------------

TimePoint NetworkShareConsumer::dueAt() const {
  constexpr TimePoint now = ReadySignal::kNow;
  // poll() has an error to return, or a close to complete.
  if (isClosed_ || shared_.failed || shared_.hasClosed) return now;
  if (closeBy_) return *closeBy_;
  // After unsubscribe(), one more poll is due, and reports that there is no subscription. More would be a busy loop.
  if (topics_.empty()) return wasSubscribed_ ? now : ReadySignal::kNever;
  // poll() must join, throw, run the callback or take records.
  if (shared_.needsJoin || !shared_.errors.empty() || !shared_.finished.empty() || !shared_.acquired.empty())
    return now;

  // poll() can rest only while it waits for the broker: for a fetch, or for renewals if it has nothing else to return
  // or to acknowledge. Otherwise it must deliver records or start a fetch. It must also repeat a postRun() that failed.
  const bool awaitsRenewals = held_.count(RecordState::Renewing) > 0 && !held_.canTake() &&
                              held_.count(RecordState::Delivered) + held_.count(RecordState::Decided) == 0;
  if (isRunDue_ || (!shared_.wantsRecords && !awaitsRenewals)) return now;
  // An idle event loop must still poll, or the member would leave after max.poll.interval.ms.
  return shared_.polledAt() + std::max(settings_.maxPollInterval / 3, Millis(1));
}

/// Holds the lock throughout, so that a change is either seen here or signals afterwards.
void NetworkShareConsumer::rearm() noexcept {
  const MutexLock lock(shared_.mutex);
  const TimePoint due = std::min(dueAt(), readyBy_);
  // The driver's next change makes the descriptor readable, unless it already is, or poll() would only throw for lack
  // of a subscription.
  shared_.loopIsWaiting = due != ReadySignal::kNow && (!topics_.empty() || closeBy_);
  ready_->setReadyAt(due);
  // wakeup() takes no lock, so its signal may have just been overwritten. Without a subscription or during a close,
  // poll() does not consume a wakeup, and the descriptor would stay readable for ever.
  if (!topics_.empty() && !closeBy_ && shared_.wakeupRequested.load()) ready_->setReadyAt(ReadySignal::kNow);
}

void NetworkShareConsumer::awaitWork(TimePoint deadline) {
  {
    const MutexLock lock(shared_.mutex);
    deadline = std::min(deadline, dueAt());
    if (deadline == ReadySignal::kNow) return;
    shared_.waiting = true;
  }
  shared_.wake.waitUntil(deadline);
}

void NetworkShareConsumer::postRun() {
  // The flag stays set if post() runs out of memory, so that the next call tries again.
  isRunDue_ = true;
  client_->loop().post([this] { driver_.run(); });
  isRunDue_ = false;
}

void NetworkShareConsumer::wakeup() noexcept {
  if (owningProcess_.isCurrent()) shared_.requestWakeup();  // a child shares the descriptor with its parent
}

Result<int> NetworkShareConsumer::readyDescriptor() {
  const Guard guard(*this);
  if (!guard.entered()) return fail(guard.error());
  if (!ready_) ready_ = std::make_shared<ReadySignal>();
  shared_.ready.store(ready_.get());
  return ready_->descriptor();
}

// ---- polling --------------------------------------------------------------------------------------------------------

Status NetworkShareConsumer::poll(Millis timeout, detail::SharedResult& out, const detail::PollOptions& options) {
  const Guard guard(*this);
  // After closeAsync(), poll() must still work, because it completes the close.
  const bool isClosing = guard.entered() && closeBy_ && !isClosed_;
  if (!guard.isOpen() && !isClosing) return fail(guard.error());
  KLAMM_CHECK(!options.onlyTakes && options.maxRecords == SIZE_MAX);

  const TimePoint now = clock_.now();
  const TimePoint deadline = after(now, timeout);
  // An asyncPoll() does not block here, so the descriptor must become readable at its timeout. A timeout that has
  // passed is forgotten, or the descriptor would stay readable.
  if (readyBy_ <= now) readyBy_ = TimePoint::max();
  readyBy_ = std::min(readyBy_, after(now, options.readyWithin));
  if (isClosing) {
    runClose(deadline);
    return {};
  }

  KLAMM_TRY(beginPoll(now));
  detail::SharedResult result = unfinished_.prepare();
  KLAMM_TRY(awaitRecords(now, deadline, result->fetched, options));
  unfinished_.track(result, options.isAsync);
  out = std::move(result);
  return {};
}

Status NetworkShareConsumer::awaitRecords(TimePoint now, TimePoint deadline, detail::FetchedRecords& out,
                                          const detail::PollOptions& options) {
  const std::stop_callback onStop(options.stop, [this] { shared_.wake.signal(); });
  while (!options.stop.stop_requested()) {
    if (shared_.wakeupRequested.exchange(false)) return fail(ErrorCode::Wakeup);
    KLAMM_TRY(pollOnce(out, options));
    if (out.count > 0 || now >= deadline) return {};
    awaitWork(deadline);
    now = clock_.now();
    // Waiting inside poll() does not count against max.poll.interval.ms.
    shared_.lastPoll.store(now.time_since_epoch().count(), std::memory_order_relaxed);
    KLAMM_TRY(takeError());
  }
  return {};
}

/// The steps are in Java's order. A poll that throws WakeupException has therefore already accepted the last records,
/// and close() sends those acknowledgements.
Status NetworkShareConsumer::beginPoll(TimePoint now) {
  shared_.lastPoll.store(now.time_since_epoch().count(), std::memory_order_relaxed);
  {
    const MutexLock lock(shared_.mutex);
    shared_.metrics.pollGap.add(now - pollBegunAt_.value_or(now), now);
  }
  pollBegunAt_ = now;
  wasSubscribed_ = !topics_.empty();

  KLAMM_TRY(takeError());
  takeResults();
  const Finished finished = unfinished_.atNextPoll();
  accept(finished);
  // In explicit mode, a record that the application has seen needs its acknowledgement.
  if (!settings_.isExplicit || finished == Finished::None) held_.returnDelivered();
  unfinished_.forget();
  if (const std::size_t count = held_.count(RecordState::Delivered); count > 0) {
    return fail(ErrorCode::IllegalState, formatted("all records must be acknowledged in explicit acknowledgement mode; "
                                                   "the last poll has {} without an acknowledgement",
                                                   count));
  }
  if (topics_.empty()) return fail(ErrorCode::IllegalState, "the consumer is not subscribed to any topics");
  return {};
}

Status NetworkShareConsumer::pollOnce(detail::FetchedRecords& out, const detail::PollOptions& options) {
  {
    const MutexLock lock(shared_.mutex);
    held_.add(shared_.acquired);
  }
  takeResults();
  if (!held_.empty()) held_.renewUnread(clock_.now(), unsent_);
  submit(/*isPoll=*/true);
  if (!held_.canTake()) return {};
  KLAMM_TRY(take(out, options));
  // There were only gaps. Acknowledge them, and ask for more records, before the poll waits.
  if (out.count == 0) submit(/*isPoll=*/true);
  return {};
}

Status NetworkShareConsumer::take(detail::FetchedRecords& out, const detail::PollOptions& options) {
  const SharePollInterruption interruption(shared_, options.stop);
  detail::RecordDecoder* const decoder = options.decoder;
  if (decoder != nullptr) decoder->caller = &interruption;
  const ScopeExit taken([decoder] {
    if (decoder != nullptr) decoder->caller = nullptr;
  });

  const bool isNew = held_.count(RecordState::Returning) == 0;
  const std::uint64_t bytesBefore = held_.bytesTaken();
  Status status = held_.take(static_cast<std::size_t>(settings_.maxPollRecords), out, decoder);
  // A deserializer that waits, as for a schema registry, gives up at a wakeup or a stop request. That is no fault of
  // the record, which stays for the next poll.
  const bool decoderGaveUp =
      errorCodeOf(status) == ErrorCode::SerializationFailed && decoder != nullptr && !decoder->blamesRecord;
  if (decoderGaveUp && interruption.isInterrupted()) {
    const bool wasWoken = shared_.wakeupRequested.exchange(false);
    return wasWoken ? fail(ErrorCode::Wakeup) : Status();
  }

  // Records that return after a renewal or an unfinished loop have been counted already.
  if (!isNew) return status;
  const MutexLock lock(shared_.mutex);
  shared_.metrics.records += out.count;
  shared_.metrics.bytes += held_.bytesTaken() - bytesBefore;
  return status;
}

Status NetworkShareConsumer::takeError() {
  const MutexLock lock(shared_.mutex);
  if (shared_.failed) return fail(shared_.failure);
  if (shared_.errors.empty()) return {};
  Error error = std::move(shared_.errors.front());
  shared_.errors.pop_front();
  return fail(std::move(error));
}

Result<std::optional<Millis>> NetworkShareConsumer::acquisitionLockTimeoutMs() {
  const Guard guard(*this, /*isFastPath=*/true);
  if (!guard.isOpen()) return fail(guard.error());
  return held_.lockTimeout();
}

// ---- acknowledgements -----------------------------------------------------------------------------------------------

Status NetworkShareConsumer::acknowledge(std::string_view topic, std::int32_t partition, std::int64_t offset,
                                         AcknowledgeType type) {
  const Guard guard(*this, /*isFastPath=*/true);
  if (!guard.isOpen()) return fail(guard.error());
  if (!settings_.isExplicit)
    return fail(ErrorCode::IllegalState, "acknowledging a record requires share.acknowledgement.mode=explicit");
  if (type < AcknowledgeType::Accept || type > AcknowledgeType::Renew)
    return fail(ErrorCode::IllegalArgument, "the type of an acknowledgement must be accept, release, reject or renew");
  if (held_.acknowledge(topic, partition, offset, type)) return {};
  return fail(ErrorCode::IllegalState,
              formatted("cannot acknowledge {}-{} at offset {}: the last poll did not return that record, or its "
                        "acknowledgement was already sent",
                        topic, partition, offset));
}

void NetworkShareConsumer::accept(Finished finished) noexcept {
  if (settings_.isExplicit) return;
  for (const detail::PartitionRun& run : unfinished_.runs()) {
    const auto first = unfinished_.firstOf(run, finished);
    held_.acceptDelivered(run, first ? first->offset : INT64_MAX);
  }
}

void NetworkShareConsumer::prepareCommit() {
  takeResults();
  accept(unfinished_.atAcknowledgement());
}

void NetworkShareConsumer::submit(bool isPoll, const std::shared_ptr<ShareCommit>& commit) {
  held_.takeAcknowledgements(unsent_);
  {
    const MutexLock lock(shared_.mutex);
    const bool joins = isPoll && shared_.needsJoin;
    // Ask for records only if none is held, has just arrived or is already asked for.
    const bool fetches = isPoll && held_.empty() && shared_.acquired.empty() && !shared_.wantsRecords;
    if (!joins && !fetches && unsent_.empty() && !isRunDue_) return;

    // Allocate first, so that a failure leaves each acknowledgement in one place.
    shared_.outgoing.reserve(std::bit_ceil(shared_.outgoing.size() + unsent_.size()));
    // The driver has not taken the earlier acknowledgements yet, so its run is still to come, unless posting it failed.
    const bool isRunPosted = !shared_.outgoing.empty() && !isRunDue_;
    if (joins) {
      shared_.subscription = topics_;
      shared_.needsJoin = false;
    }
    if (fetches) shared_.wantsRecords = true;

    for (Acknowledgements& acknowledgements : unsent_) {
      // Only a poll that is about to wait for records lets its acknowledgements wait with them.
      acknowledgements.mayJoinFetch = fetches;
      acknowledgements.retriesUntil = commit ? commit->deadline : clock_.now() + settings_.client.apiTimeout;
      acknowledgements.commit = commit;
      if (!acknowledgements.renewsUnread) shared_.metrics.acknowledgementsSent += acknowledgements.size();
      shared_.outgoing.push_back(std::move(acknowledgements));
    }
    unsent_.clear();
    if (isRunPosted) return;
  }
  postRun();
}

void NetworkShareConsumer::takeResults() {
  for (;;) {
    Acknowledgements result;
    {
      const MutexLock lock(shared_.mutex);
      if (shared_.finished.empty()) return;
      result = std::move(shared_.finished.front());
      shared_.finished.pop_front();
    }
    held_.onResult(result);
    if (callback_) invokeCallback(result);
  }
}

void NetworkShareConsumer::invokeCallback(const Acknowledgements& result) {
  AcknowledgedOffsets all;
  std::vector<std::int64_t>& offsets = all[result.acquisition->name];
  offsets.reserve(std::min(result.size(), kMaxReportedOffsets));
  for (const OutcomeRange& range : result.ranges) {
    if (!range.hasRecords && offsets.size() + range.size() > kMaxReportedOffsets) continue;
    for (std::int64_t offset = range.first; offset <= range.last; ++offset) offsets.push_back(offset);
  }

  // The callback runs inside an unrelated call, which must not fail because of it. Java logs the exception too.
  try {
    callback_(all, result.error);
  } catch (const std::exception& thrown) {
    client_->log().error("the acknowledgement callback threw: {}", thrown.what());
  } catch (...) {
    client_->log().error("the acknowledgement callback threw");
  }
}

Status NetworkShareConsumer::setAcknowledgementCommitCallback(AcknowledgementCommitCallback callback) {
  const Guard guard(*this);
  if (!guard.isOpen()) return fail(guard.error());
  if (!callback_) takeResults();  // as in Java, it gets none of the earlier results
  callback_ = std::move(callback);
  return {};
}

Status NetworkShareConsumer::commitAsync() {
  const Guard guard(*this);
  if (!guard.isOpen()) return fail(guard.error());
  prepareCommit();
  submit(/*isPoll=*/false);
  return {};
}

Status NetworkShareConsumer::startCommit(ApiTimeout timeout, AcknowledgementResultsCallback callback) {
  prepareCommit();
  held_.takeAcknowledgements(unsent_);

  const auto commit = std::make_shared<ShareCommit>();
  commit->deadline = timeout ? after(clock_.now(), *timeout) : clock_.now() + settings_.client.apiTimeout;
  for (const Acknowledgements& acknowledgements : unsent_) {
    commit->pending.insert(acknowledgements.acquisition->name);
    commit->results.try_emplace(acknowledgements.acquisition->name);
  }

  // `failure` is set if the consumer closes or fails first. It applies to the partitions that have no result yet.
  auto finish = [commit, callback = std::move(callback)](const Error& failure) {
    for (const TopicPartition& name : commit->pending) {
      if (failure) commit->results[name] = failure;
    }
    if (callback) callback(commit->results);
  };
  return shared_.callbacks.track(std::move(finish), client_->log(), [&](DoneCallback done) {
    // The driver learns of a commit only through its acknowledgements, so it would never finish this one.
    if (unsent_.empty()) {
      done({});
      return;
    }
    commit->done = std::move(done);
    submit(/*isPoll=*/false, commit);
  });
}

Status NetworkShareConsumer::commitWithRetries(ApiTimeout timeout, AcknowledgementResultsCallback callback) {
  const Guard guard(*this);
  if (!guard.isOpen()) return fail(guard.error());
  return startCommit(timeout, std::move(callback));
}

/// Implements commitSync() with a timeout of 0. It sends the acknowledgements, and reports each partition as timed out.
Result<AcknowledgementResults> NetworkShareConsumer::commitWithoutWaiting() {
  prepareCommit();
  held_.takeAcknowledgements(unsent_);
  AcknowledgementResults results;
  for (const Acknowledgements& acknowledgements : unsent_) {
    const TopicPartition& name = acknowledgements.acquisition->name;
    results[name] = client::partitionError(ErrorCode::RequestTimedOut, "acknowledging records of", name);
  }
  KLAMM_TRY(startCommit(Millis(0), {}));
  // As in commitSync(), a wakeup interrupts only a commit that sends something.
  if (!results.empty() && shared_.wakeupRequested.exchange(false)) return fail(ErrorCode::Wakeup);
  return results;
}

Result<AcknowledgementResults> NetworkShareConsumer::commitSync(const WaitLimit& limit) {
  const Guard guard(*this);
  if (!guard.isOpen()) return fail(guard.error());
  if (limit.timeout == Millis(0)) return commitWithoutWaiting();

  // The I/O thread may set the outcome after a wakeup has ended this call, so it cannot be on the stack.
  struct Outcome {
    Result<AcknowledgementResults> results;
    std::atomic<bool> isSet = false;
  };
  const auto outcome = std::make_shared<Outcome>();
  const auto setOutcome = [this, outcome](const AcknowledgementResults& results) {
    try {
      outcome->results = results;
    } catch (const std::bad_alloc&) {
      outcome->results = fail(client::outOfMemory());
    }
    outcome->isSet = true;
    shared_.wake.signal();
  };
  KLAMM_TRY(startCommit(limit.timeout, setOutcome));
  const std::stop_callback onStop(limit.stop, [this] { shared_.wake.signal(); });

  // As in Java, a wakeup interrupts every commit that sends something. The driver enforces the timeout.
  const auto hasSentNothing = [&] { return outcome->isSet && outcome->results && outcome->results->empty(); };
  while (!hasSentNothing()) {
    if (shared_.wakeupRequested.exchange(false)) return fail(ErrorCode::Wakeup);
    if (outcome->isSet) break;
    if (limit.stop.stop_requested()) return fail(detail::stoppedError());
    {
      const MutexLock lock(shared_.mutex);
      if (shared_.failed) return fail(shared_.failure);
      shared_.waiting = true;
    }
    shared_.wake.waitUntil(TimePoint::max());
  }

  takeResults();
  return std::move(outcome->results);
}

// ---- closing --------------------------------------------------------------------------------------------------------

void NetworkShareConsumer::beginClose(Millis timeout) {
  const TimePoint now = clock_.now();
  // A second call can only shorten the close.
  if (closeBy_) {
    closeBy_ = std::min(*closeBy_, after(now, timeout));
    return;
  }

  reportEnd(client_->log(), "the share consumer is closed");
  // Send the outcomes that are already decided. Closing accepts nothing by itself, because the application may not have
  // finished the last records. The broker releases those.
  submit(/*isPoll=*/false);
  timeout = std::min(timeout, settings_.requestTimeout);
  closeBy_ = now + timeout;
  {
    const MutexLock lock(shared_.mutex);
    // The leave gets at least half of the time, even if a session does not close.
    shared_.leaveBy = now + std::min(timeout / 2, kShareLeaveDelay);
  }
  postRun();
}

void NetworkShareConsumer::runClose(TimePoint until) {
  // Wait until the driver has finished or the close has timed out. If `until` comes first, a later poll continues.
  bool isClean = false;
  for (;;) {
    {
      const TimePoint now = clock_.now();
      const MutexLock lock(shared_.mutex);
      isClean = shared_.hasClosed || shared_.failed;
      if (dueAt() <= now) break;
      if (now >= until) return;
    }
    awaitWork(until);
  }

  if (!isClean)
    client_->log().warn("closing the share consumer: timed out releasing its records and leaving the group");
  client_->close();
  isClosed_ = true;

  // Every callback must get its result, even if an earlier one throws.
  FirstException thrown;
  thrown.run([this] { driver_.failAcknowledgements(); });
  shared_.callbacks.failAll(ErrorCode::Closed);
  thrown.run([this] { takeResults(); });
  held_ = {};
  unfinished_.forget();
  for (const DoneCallback& callback : std::exchange(closeCallbacks_, {})) thrown.run([&] { callback({}); });
  thrown.rethrow();
}

Status NetworkShareConsumer::close(Millis timeout) {
  if (!owningProcess_.isCurrent()) return {};  // a child that exits must not take its parent out of the group
  const Guard guard(*this);
  if (!guard.entered()) return fail(guard.error());
  beginClose(timeout);
  if (!isClosed_) runClose(TimePoint::max());
  return {};
}

Status NetworkShareConsumer::closeAsync(Millis timeout, DoneCallback callback) {
  const Guard guard(*this);
  if (!guard.entered()) return fail(guard.error());
  beginClose(timeout);
  if (!callback) return {};
  if (isClosed_)
    callback({});
  else
    closeCallbacks_.push_back(std::move(callback));
  return {};
}

/// Takes no Guard, and uses none of the state that belongs to the application's thread.
Result<Metrics> NetworkShareConsumer::metrics() {
  if (!owningProcess_.isCurrent()) return fail(forkedShareConsumerError());
  const ShareMetrics counted = [this] {
    const MutexLock lock(shared_.mutex);
    return shared_.metrics;
  }();
  const TimePoint polledAt = shared_.polledAt();
  const TimePoint now = clock_.now();
  Metrics metrics;
  const auto groupOf = [&](const char* name) {
    return client::MetricGroup{metrics, name, {{"client-id", settings_.client.clientId}}};
  };

  const client::MetricGroup fetching = groupOf("consumer-share-fetch-manager-metrics");
  addFetchMetrics(fetching, counted, now);
  fetching.add("acknowledgements-send-total", counted.acknowledgementsSent);
  fetching.add("acknowledgements-error-total", counted.acknowledgementsFailed);

  const client::MetricGroup member = groupOf("consumer-share-coordinator-metrics");
  member.add("heartbeat-total", counted.heartbeats);
  member.add("last-heartbeat-seconds-ago", secondsSince(counted.heartbeatSentAt, now));
  member.add("rebalance-total", counted.rebalances);

  const client::MetricGroup general = groupOf("consumer-share-metrics");
  general.add("last-poll-seconds-ago", polledAt == TimePoint() ? -1 : secondsSince(polledAt, now));
  general.addSummary("time-between-poll", counted.pollGap.summary(now));
  groupOf("consumer-metrics").addConnections(client_->network().stats());
  return metrics;
}

}  // namespace klamm::consumer

namespace klamm::detail {

Result<std::unique_ptr<ShareConsumerBackend>> makeShareConsumerBackend(const Config& config) {
  const CancellationGuard noCancel;
  client::CheckedConfig checked(config, ClientKind::Consumer);
  auto settings = consumer::ShareSettings::from(checked.config());
  checked.add(settings);
  KLAMM_TRY(checked.status());
  auto client = client::Client::start(settings->client, client::logOf(config, settings->client.clientId));
  if (!client) return fail(client.error());
  return std::make_unique<consumer::NetworkShareConsumer>(std::move(*settings), std::move(*client));
}

}  // namespace klamm::detail
