// The calls of a consumer, on the application's thread. It corresponds to Java's ClassicKafkaConsumer, for classic and
// KIP-848 groups alike. The driver, on the I/O thread, does all the network work.
//
// A poll makes one or more *passes*. A pass runs the *events* that are due (listeners, commit callbacks, errors and
// joins), starts the automatic commit, and takes buffered records. Between passes it waits for a *change*, which is any
// news in the state that it shares with the driver. An application with an event loop does not wait in poll(). It waits
// for the *descriptor*, which is readable while a poll has work, and then polls with a timeout of 0 (asyncPoll).
// A *binding*, such as the Python package, splits a poll in two: pollForEvents() and takeRecords().
//
// Invariants:
// - A position never passes a record that the application does not get, because a commit would skip that record. So a
//   poll returns records or an error, never both.
// - The driver looks up positions and fetches only with a *permission*, which poll() or position() gives it.
// - nextWork() decides both what a pass does and when the descriptor is readable. If it reported work that a pass
//   leaves undone, the application would spin. If it missed any, the application would hang.
// - Listeners, callbacks and deserializers may call the consumer, and even close it. Such a call is *nested*. What we
//   knew before they ran has to be checked again afterwards.

#include "consumer/application/network_consumer.h"

#include <klamm/detail/cancellation.h>
#include <klamm/serializer.h>

#include <algorithm>
#include <chrono>
#include <exception>
#include <optional>
#include <set>
#include <stop_token>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/format.h"
#include "base/time_limit.h"
#include "client/config/config_table.h"
#include "client/errors/cause.h"
#include "consumer/application/buffered_records.h"
#include "consumer/application/metrics.h"
#include "consumer/application/queries.h"
#include "consumer/common/first_exception.h"
#include "protocol/special_timestamps.h"

namespace klamm::consumer {
namespace {

/// Kafka's default timeout for close().
constexpr Millis kCloseTimeout{30'000};

/// Returns an abortable error if a topic has got a new id since the last poll. It may have been deleted and created
/// again, and committing the polled offsets would then skip records of the new topic. Applies only to
/// consumeTransformProduce(), which gets the group's metadata just before it sends its offsets.
Status checkTransactionInput(ConsumerShared& shared) {
  const MutexLock lock(shared.mutex);
  if (!shared.holdsForTransactions) return {};
  for (const PartitionState* state : shared.subscriptions.partitions().marked()) {
    // A new id withdraws the permission until the next poll, so only the transaction that was open then is aborted. If
    // `readFrom` is zero, nothing has been read under the old id.
    if (state->permission != FetchPermission::Records && !state->readFrom.isZero() && state->readFrom != state->topicId)
      return fail(ErrorCode::CommitFailed, "the topic of " + state->name->toString() + " has a new id");
  }
  return {};
}

Error notAssigned(const TopicPartition& partition) {
  return Error(ErrorCode::IllegalState, "no current assignment for partition " + partition.toString());
}

Error notSubscribed() {
  return Error(ErrorCode::IllegalState, "the consumer is not subscribed to any topics or assigned any partitions");
}

}  // namespace

/// Detects the use of a consumer by a second thread, in a forked child, or after close().
/// Reentrant, because listeners and callbacks call the consumer. Threading: create and destroy it on one thread.
class NetworkConsumer::Guard {
 public:
  /// Also keeps a pthread_cancel() pending, unless the call `isCancellable`. It would unwind the stack in the middle of
  /// the call.
  explicit Guard(NetworkConsumer& backend, bool isCancellable = false) : backend_(backend) {
    if (!isCancellable) noCancel_.emplace();
    if (!backend.owningProcess_.isCurrent()) [[unlikely]] {
      status_ = fail(forkedChildError());
      return;
    }

    // A nested call finds that its thread owns the consumer already. Any other call must find no owner.
    const std::thread::id self = std::this_thread::get_id();
    std::thread::id noOwner{};
    if (backend.callingThread_.load(std::memory_order_relaxed) != self &&
        !backend.callingThread_.compare_exchange_strong(noOwner, self, std::memory_order_acquire)) {
      status_ = fail(ErrorCode::ConcurrentModification, "the consumer is not safe for use by several threads");
      return;
    }
    ++backend.depth_;
    entered_ = true;

    if (backend.closing_.isClosed())
      status_ = fail(ErrorCode::Closed, "this consumer has already been closed");
    else if (backend.shared_->failed.load(std::memory_order_acquire))
      status_ = fail(backend.shared_->failure);
  }
  ~Guard() {
    if (!entered_) return;
    --backend_.depth_;
    if (backend_.depth_ != 0) return;  // the outer call still owns the consumer

    // Any call may have made work for poll(), or left some. An event loop learns of it only from the descriptor.
    // `ready_` is null until a loop has asked for that descriptor. Only a binding's takeRecords() clears `rearms_`.
    if (rearms_ && backend_.ready_) backend_.rearm(withheldAt_);
    backend_.callingThread_.store({}, std::memory_order_release);
  }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;
  /// Returns true if this thread may use the consumer's state, even if the consumer is closed or has failed.
  [[nodiscard]] bool entered() const noexcept { return entered_; }
  /// Returns the error that the call must fail with, if any.
  [[nodiscard]] const Status& status() const noexcept { return status_; }
  /// Leaves the descriptor for event loops as it is when the call ends.
  void skipRearm() noexcept { rearms_ = false; }
  /// Keeps the buffered records from making that descriptor readable, unless the state has changed since `changes`.
  void withholdRecords(std::uint64_t changes) noexcept { withheldAt_ = changes; }
  [[nodiscard]] static Error forkedChildError() {
    return {ErrorCode::IllegalState, "cannot use the consumer in a forked child: create a new one there"};
  }

 private:
  std::optional<detail::CancellationGuard> noCancel_;
  NetworkConsumer& backend_;
  bool entered_ = false;
  bool rearms_ = true;
  std::optional<std::uint64_t> withheldAt_;
  Status status_;
};

NetworkConsumer::NetworkConsumer(ConsumerSettings settings, std::shared_ptr<ConsumerShared> shared,
                                 std::unique_ptr<DriverThread> thread)
    : settings_(std::move(settings)),
      shared_(std::move(shared)),
      thread_(std::move(thread)),
      clock_(thread_->clock()),
      link_(*shared_, *thread_),
      commits_(settings_, *shared_, link_, membership_),
      autoCommit_(settings_, *shared_, commits_),
      reconciler_(settings_, shared_, link_, commits_, autoCommit_, membership_),
      closing_(settings_, *shared_, link_, commits_, reconciler_),
      unfinished_(settings_.followsLoop),
      collector_(settings_, *shared_, *thread_, link_) {}

void NetworkConsumer::operator delete(NetworkConsumer* backend, std::destroying_delete_t) {
  const detail::CancellationGuard noCancel;
  // A forked child has no I/O thread to stop, and shares its sockets with the parent.
  if (!backend->owningProcess_.isCurrent()) return;
  backend->~NetworkConsumer();
  ::operator delete(backend);
}

NetworkConsumer::~NetworkConsumer() {
  try {
    (void)closeNow({.timeout = kCloseTimeout}, /*isDestroyed=*/true);
  } catch (const std::exception& thrown) {  // from a listener or callback; close() still completed
    thread_->log().warn("closing the consumer: a listener or callback threw: {}", thrown.what());
  } catch (...) {
    thread_->log().warn("closing the consumer: a listener or callback threw");
  }
}

void NetworkConsumer::setObserver(std::shared_ptr<detail::ConsumerObserver> observer) noexcept {
  commits_.setObserver(std::move(observer));
}

// ---- waiting --------------------------------------------------------------------------------------------------------

TimePoint NetworkConsumer::deadlineOf(ApiTimeout timeout) const {
  const TimePoint now = clock_.now();
  const TimePoint deadline = timeout ? after(now, *timeout) : now + settings_.apiTimeout;

  // During a close, a listener's commit must leave time for LeaveGroup too. But it always gets a chance, because in
  // Java it also succeeds inside close(0).
  constexpr Millis kLeastWhileClosing{1000};
  return std::min(deadline, std::max(closing_.commitsEndAt(), now + kLeastWhileClosing));
}

void NetworkConsumer::wakeup() noexcept {
  if (!owningProcess_.isCurrent()) return;  // the descriptor is shared with the parent
  shared_->requestWakeup();
}

// ---- subscription ---------------------------------------------------------------------------------------------------

Status NetworkConsumer::checkHasGroup() const {
  if (settings_.hasGroup) return {};
  return fail(ErrorCode::InvalidGroupId,
              "to use the group management or offset commit APIs, you must provide a valid group.id in the consumer "
              "configuration");
}

/// A range holds records that its loop has not shown yet. A poll or a commit of the positions would skip them.
Status NetworkConsumer::checkNoOpenRange() const {
  if (openRange_ == nullptr) return {};
  return fail(ErrorCode::IllegalState,
              "the consumer is in the middle of a range: commit a record instead of the positions, and finish the "
              "range or call assign() before you poll");
}

void NetworkConsumer::closeRange() {
  if (std::exchange(openRange_, nullptr) == nullptr) return;
  const MutexLock lock(shared_->mutex);
  shared_->subscriptions.forgetResetsToEarliest();
}

Status NetworkConsumer::checkSubscribable() const {
  // A classic member offers its assignors when it joins. With KIP-848 the broker assigns, so the member needs none.
  if (settings_.group.protocol == GroupProtocol::Classic && settings_.assignors.empty())
    return fail(ErrorCode::IllegalState, "cannot subscribe, because partition.assignment.strategy is empty");
  return checkHasGroup();
}

Status NetworkConsumer::subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  if (topics.empty()) return unsubscribe();  // as in Java
  KLAMM_TRY(checkSubscribable());
  for (const std::string& topic : topics) {
    if (topic.find_first_not_of(" \t\r\n") == std::string::npos)
      return fail(ErrorCode::IllegalArgument, "topic collection to subscribe to cannot contain null or empty topic");
  }

  std::set<std::string> wanted(topics.begin(), topics.end());
  {
    const MutexLock lock(shared_->mutex);
    auto& subscriptions = shared_->subscriptions;
    // Repeating a subscription only replaces the listener. A needless join would hold back the records of the next
    // poll. A pattern that matches exactly these topics is a different subscription, and subscribe() refuses to replace
    // it.
    if (subscriptions.type() != SubscriptionType::Topics || subscriptions.topics() != wanted) {
      KLAMM_TRY(subscriptions.subscribe(std::move(wanted)));
      reconciler_.requestJoin(JoinReason::NewSubscription);
    }
  }
  reconciler_.setListener(std::move(listener));
  return {};
}

Status NetworkConsumer::subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(checkSubscribable());
  if (regex.empty()) return fail(ErrorCode::IllegalArgument, "topic pattern to subscribe to cannot be empty");

  {
    const MutexLock lock(shared_->mutex);
    // As in subscribe(), a repetition starts no join.
    if (!shared_->subscriptions.isSubscribedTo(regex)) {
      KLAMM_TRY(shared_->subscriptions.subscribePattern(regex));
      reconciler_.requestJoin(JoinReason::NewSubscription);
    }
  }
  reconciler_.setListener(std::move(listener));
  return {};
}

Status NetworkConsumer::subscribeOnBroker(SubscriptionPattern pattern, std::shared_ptr<RebalanceListener> listener) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  // Only the heartbeat of KIP-848 can carry a pattern to the broker.
  if (settings_.group.protocol != GroupProtocol::Consumer) {
    return fail(ErrorCode::IllegalState,
                "a SubscriptionPattern requires group.protocol=consumer; in a classic group, use subscribePattern()");
  }
  KLAMM_TRY(checkHasGroup());
  if (pattern.pattern.empty()) return fail(ErrorCode::IllegalArgument, "topic pattern to subscribe to cannot be empty");

  {
    const MutexLock lock(shared_->mutex);
    // As in subscribe(), a repetition starts no join.
    if (shared_->subscriptions.brokerPattern() != pattern.pattern) {
      KLAMM_TRY(shared_->subscriptions.subscribeOnBroker(std::move(pattern.pattern)));
      reconciler_.requestJoin(JoinReason::NewSubscription);
    }
  }
  reconciler_.setListener(std::move(listener));
  return {};
}

Status NetworkConsumer::unsubscribe() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  // From a deserializer, this call would clear the buffer that the poll is reading.
  if (collector_.isCollecting()) return fail(ErrorCode::IllegalState, "a deserializer must not call unsubscribe()");
  closeRange();

  // Tell the listener first, while it can still commit. The member leaves even if the listener throws.
  rewind(unfinished_.atClose(isUnwinding()));
  FirstException thrown;
  thrown.run([&] { reconciler_.notifyLeaving(closing_.abandonsRecords(), /*mayExtend=*/false); });
  if (!closing_.isClosed()) {  // the listener may have closed the consumer
    pollIntervalCheck_.reset();
    clearProblem(thread_->log(), this);  // a fenced member may subscribe again
    reconciler_.leave("the consumer unsubscribed from all topics");
  }
  thrown.rethrow();
  return {};
}

Status NetworkConsumer::assign(TopicPartitions partitions) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  if (partitions.empty()) return unsubscribe();  // as in Java
  for (const TopicPartition& partition : partitions) {
    if (partition.topic.find_first_not_of(" \t\r\n") == std::string::npos)
      return fail(ErrorCode::IllegalArgument, "topic partitions to assign to cannot have null or empty topic");
  }

  // A partition that stays would keep the pause and the position of a range that the application is giving up.
  if (openRange_ != nullptr) {
    KLAMM_TRY(unsubscribe());
  }

  // As in Java, this is the last chance to commit the partitions being dropped. But the loop may not have finished the
  // last poll, and a binding may still hold the records of takeRecords(). A commit would skip them.
  if (!unfinished_.hasAny(unfinished_.atClose(isUnwinding())) && !hasOnlyTaken_) autoCommit_.commitIfDue(clock_.now());
  {
    const MutexLock lock(shared_->mutex);
    KLAMM_TRY(shared_->subscriptions.assignByUser(partitions));
  }

  // Forget any former membership. A transaction that named that member could not commit its offsets.
  membership_ = {};
  // Keep a running interval, or frequent calls of assign() would postpone the automatic commit forever.
  if (!autoCommit_.isStarted()) autoCommit_.start(clock_.now());
  return {};
}

Result<TopicPartitions> NetworkConsumer::assignment() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const MutexLock lock(shared_->mutex);
  return shared_->subscriptions.assigned();
}

Result<std::vector<std::string>> NetworkConsumer::subscription() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const MutexLock lock(shared_->mutex);
  const auto& topics = shared_->subscriptions.topics();
  return std::vector(topics.begin(), topics.end());
}

Result<ConsumerGroupMetadata> NetworkConsumer::groupMetadata() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(checkHasGroup());

  // The check is meant for the call that precedes a transaction's offsets. A listener runs inside poll(), before the
  // permission is renewed, and would fail needlessly.
  if (!isNestedCall()) {
    KLAMM_TRY(checkTransactionInput(*shared_));
  }

  // With KIP-848, the epoch may rise between polls, and a transaction that names an old one may be refused. It rises
  // only after the application has given up its revoked partitions, so the new one is safe to use. But a member that
  // has lost its assignment keeps the old epoch. With that of its rejoin, a transaction could commit the lost
  // partitions.
  if (settings_.group.protocol == GroupProtocol::Consumer && membership_.hasAssignment) {
    const MutexLock lock(shared_->mutex);
    membership_.member.generationId = std::max(membership_.member.generationId, shared_->groupMetadata.generationId);
  }

  ConsumerGroupMetadata member = membership_.member;
  member.groupId = settings_.group.groupId;
  member.groupInstanceId = settings_.group.instanceId;
  if (settings_.reset.kind == ResetPolicy::Kind::Unset) {
    const MutexLock lock(shared_->mutex);
    member.commitNotes = shared_->subscriptions.initialPartitions().notes();
  }
  return member;
}

Status NetworkConsumer::enforceRebalance(std::string reason) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  // With KIP-848, only the broker starts a rebalance. Java also just logs a warning.
  if (settings_.group.protocol == GroupProtocol::Consumer) {
    thread_->log().warn("enforceRebalance() has no effect with group.protocol=consumer");
    return {};
  }
  if (!settings_.hasGroup)
    return fail(ErrorCode::IllegalState, "tried to force a rebalance but consumer does not have a group");
  link_.call([reason = std::move(reason)](ConsumerDriver& driver) { driver.rebalance(reason); });
  reconciler_.requestJoin(JoinReason::Rejoin);
  return {};
}

Result<RevocationToken> NetworkConsumer::extendRevocation() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  return reconciler_.extendRevocation();
}

// ---- polling --------------------------------------------------------------------------------------------------------

Status NetworkConsumer::poll(Millis timeout, detail::FetchedRecords& out, const detail::PollOptions& options) {
  Guard guard(*this, /*isCancellable=*/true);
  KLAMM_TRY(beginPoll(guard));
  return runPoll(guard, timeout, out, options);
}

Status NetworkConsumer::poll(Millis timeout, detail::SharedResult& out, const detail::PollOptions& options) {
  Guard guard(*this, /*isCancellable=*/true);
  KLAMM_TRY(beginPoll(guard));
  detail::SharedResult result = unfinished_.prepare();
  KLAMM_TRY(runPoll(guard, timeout, result->fetched, options));
  unfinished_.track(result, options.isAsync);
  out = std::move(result);
  return {};
}

Status NetworkConsumer::beginPoll(const Guard& guard) {
  // After closeAsync(), the polls perform the close. That must go on even if the consumer has failed, but not in a
  // second thread or a forked child.
  if (!guard.status() && !(guard.entered() && closing_.needsPoll())) return guard.status();
  // A deserializer's poll would change the buffer that the outer poll is reading, and so discard or repeat records.
  if (collector_.isCollecting()) return fail(ErrorCode::IllegalState, "a deserializer must not call poll()");
  if (!closing_.needsPoll()) {
    KLAMM_TRY(checkNoOpenRange());
  }

  // A poll that only performs the close does not mean that the application goes on after the record in hand.
  rewind(closing_.needsPoll() ? unfinished_.atClose(/*isInterrupted=*/false) : unfinished_.atNextPoll());
  return {};
}

void NetworkConsumer::rewind(Finished finished) noexcept {
  // Each partition returns to the front of the buffer, so this order restores theirs.
  const auto runs = unfinished_.runs();
  for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
    if (const auto first = unfinished_.firstOf(*run, finished)) collector_.rewind(*run, *first);
  }
  unfinished_.forget();
}

Status NetworkConsumer::runPoll(Guard& guard, Millis timeout, detail::FetchedRecords& out,
                                const detail::PollOptions& options) {
  hasOnlyTaken_ = options.onlyTakes;

  if (options.onlyTakes) {
    // The binding calls pollForEvents() before it waits, and that updates the descriptor.
    guard.skipRearm();
    return takeRecords(out, options);
  }
  // The coarse clock is cheaper, but a poll that the descriptor's timer has started needs the precise one.
  const TimePoint now = ready_ ? noteLoopPoll(options.readyWithin) : clock_.coarseNow();
  if (closing_.needsPoll()) return continueClose(timeout);
  if (options.maxRecords == 0) return pollForEvents(now, out, options);  // the first half of a binding's poll
  return pollForRecords(now, timeout, out, options);
}

Status NetworkConsumer::pollForRecords(TimePoint now, Millis timeout, detail::FetchedRecords& out,
                                       const detail::PollOptions& options) {
  // A caller that is stopping would not process the records.
  if (options.stop.stop_requested()) return {};
  // After a long gap between polls, return nothing until the driver has said whether the partitions are lost.
  KLAMM_TRY(checkPollInterval(now, timeout));
  if (isCheckingPollInterval()) return {};
  PollWork work = beginPass(now);
  if (!work.isPollable) return fail(notSubscribed());

  // Reading the precise clock takes a sixth of the time of a single-record poll, so a pass that only takes records does
  // without. If events run, read it first, so that the time of listeners and callbacks counts towards the timeout.
  if (work.runsEvents) work.now = notePollNow();
  // A position that has advanced ends the poll even without records, as after a transaction marker.
  KLAMM_TRY(runPass(work, out, options));
  if (!out.partitions.empty()) return {};

  // The timeout counts from the precise time, or the poll could end early.
  if (!work.runsEvents) work.now = notePollNow();
  return awaitProgress(work, after(work.now, timeout), out, options);
}

/// A binding's listener may be a coroutine that continues after this call. Its next call does what depends on that
/// listener.
Status NetworkConsumer::pollForEvents(TimePoint now, detail::FetchedRecords& out, const detail::PollOptions& options) {
  Millis noWait(0);
  KLAMM_TRY(checkPollInterval(now, noWait));
  if (isCheckingPollInterval()) return {};
  PollWork work = beginPass(now);
  if (!work.isPollable) return fail(notSubscribed());

  work.now = notePollNow();
  KLAMM_TRY(link_.takeWakeup());
  if (work.runsEvents) {
    KLAMM_TRY(runEvents(work.now, /*listenerMayContinue=*/true));
    work = remainingWork(work.now);
  }
  return commitAndCollect(work, out, options);
}

/// Runs none of the application's listeners or callbacks. If any is due, the empty result makes the binding call
/// pollForEvents().
Status NetworkConsumer::takeRecords(detail::FetchedRecords& out, const detail::PollOptions& options) {
  // The steps of closing call the listener, so they are left to pollForEvents().
  if (closing_.needsPoll()) {
    notePollNow();
    return {};
  }

  const TimePoint now = clock_.coarseNow();
  Millis noWait(0);
  KLAMM_TRY(checkPollInterval(now, noWait));
  if (isCheckingPollInterval()) return {};
  const PollWork work = beginPass(now);
  if (!work.isPollable) return fail(notSubscribed());

  if (work.runsEvents) return {};  // an event may revoke the partitions, or be an error to report first
  KLAMM_TRY(link_.takeWakeup());
  return commitAndCollect(work, out, options);
}

Status NetworkConsumer::continueClose(Millis timeout) {
  const detail::CancellationGuard noCancel;
  notePollNow();
  closing_.run(deadlineOf(timeout));
  return {};
}

// ---- the steps of a poll --------------------------------------------------------------------------------------------

void NetworkConsumer::notePoll(TimePoint now) noexcept {
  const auto at = now.time_since_epoch().count();
  // The coarse clock may be earlier than a precise time that an earlier pass has stored.
  if (at > shared_->lastPoll.load(std::memory_order_relaxed)) shared_->lastPoll.store(at, std::memory_order_relaxed);
}

TimePoint NetworkConsumer::notePollNow() noexcept {
  const TimePoint now = clock_.now();
  notePoll(now);
  return now;
}

/// After max.poll.interval.ms without a poll, the partitions may have a new owner. The driver may not have noticed yet,
/// for example if the whole process was suspended. Recording this poll would hide the gap, and it would return their
/// records. So the driver must run first, and until it has, a poll does nothing else.
Status NetworkConsumer::checkPollInterval(TimePoint now, Millis& timeout) {
  // If an earlier poll began the check and ended before the driver responded, this one only continues the wait.
  if (!isCheckingPollInterval()) {
    if (!membership_.hasAssignment) return {};  // there is nothing to lose
    const TimePoint last = shared_->polledAt();
    // `now` may come from the coarse clock, and so be earlier than the last poll.
    if (now < last || now - last < settings_.group.maxPollInterval) return {};

    auto check = std::make_shared<AwaitedResult<void>>();
    link_.call([done = link_.completionOf(check)](ConsumerDriver& driver) {
      driver.run();
      done({});
    });
    pollIntervalCheck_ = std::move(check);
  }

  // A poll with a timeout of 0 must never sleep. Any other gives the driver enough time to respond.
  const Millis wait = timeout == Millis(0) ? timeout : std::max(timeout, kResultGracePeriod);
  const Result<void> checked = link_.await(*pollIntervalCheck_, after(clock_.now(), wait));
  timeout -= std::min(timeout, std::chrono::duration_cast<Millis>(clock_.now() - now));
  if (!checked) {
    if (checked.error().code() != ErrorCode::RequestTimedOut) return fail(checked.error());
    // The driver's timer has usually noticed the gap already, and this poll can report the loss. Otherwise the check
    // stays open for the next poll.
    const MutexLock lock(shared_->mutex);
    if (!shared_->lossIsUnreported()) return {};
  }
  pollIntervalCheck_.reset();
  return {};
}

/// A consumer that waits for records must still count as polling, or it would leave its group on an idle topic.
Duration NetworkConsumer::idlePollInterval() const noexcept {
  return std::max<Duration>(settings_.group.maxPollInterval / 3, Millis(1));
}

NetworkConsumer::PollWork NetworkConsumer::nextWork(TimePoint now) const {
  PollWork work{.now = now, .isPollable = shared_->subscriptions.type() != SubscriptionType::None};
  const auto runAgainBy = [&work](TimePoint deadline) { work.due = std::min(work.due, deadline); };

  // A loop that waits must poll at once, to get the error.
  if (closing_.isClosed() || shared_->failed) {
    runAgainBy(kNow);
    return work;
  }
  // No pass runs until the driver has responded, so any other work would make the loop spin. A close does not wait for
  // that response.
  if (isCheckingPollInterval() && !closing_.needsPoll()) {
    if (pollIntervalCheck_->result) runAgainBy(kNow);
    return work;
  }

  runAgainBy(shared_->polledAt() + idlePollInterval());
  // After closeAsync(), a poll performs only the steps of closing.
  if (closing_.needsPoll()) {
    runAgainBy(closing_.dueAt(*shared_));
    return work;
  }

  // Records wait while a rebalance may revoke all partitions. For consumeTransformProduce(), they wait during any
  // rebalance, because the group may refuse the transaction's offsets.
  work.readsRecords = !reconciler_.holdsRecords() && !shared_->holdsForRejoin();

  // Count only the events that runEvents() is sure to clear. It may withhold the permission while records are held
  // back, and it runs no commit callbacks if they are nested too deeply.
  // awaitsPoll() is true if a partition may lack the permission, as after an assignment, a seek or resume().
  const bool grantsPermission = work.readsRecords && shared_->subscriptions.awaitsPoll();
  const bool hasResults =
      (!shared_->completedCommits.empty() && commits_.mayRunCallbacks()) || !shared_->errors.empty();
  const TimePoint eventsDue = grantsPermission || hasResults ? kNow : reconciler_.dueAt(*shared_);
  // If scheduling the driver ran out of memory, each pass tries again. The backoff keeps that from spinning.
  work.runsEvents = eventsDue <= now || link_.isRunDue();
  runAgainBy(eventsDue);
  if (link_.isRunDue()) runAgainBy(now + settings_.group.retryBackoff);

  // A rebalance makes its own commit. A periodic one in the middle of it could include lost partitions, or new ones
  // that the listener has yet to seek. isIdle() says only that no group event is being applied. `readsRecords` also
  // rules out a join that the driver has not seen yet.
  if (work.readsRecords && reconciler_.isIdle()) {
    work.commits = autoCommit_.mayCommit(*shared_, now);
    runAgainBy(autoCommit_.dueAt(*shared_));
  }

  // Without a subscription, every poll fails. A loop that was waiting during unsubscribe() must get that error once,
  // and must not spin afterwards.
  if (!work.isPollable) work.due = wasPollable_ ? kNow : kNever;
  return work;
}

NetworkConsumer::PollWork NetworkConsumer::beginPass(TimePoint now) {
  const TimePoint last = shared_->polledAt();
  notePoll(now);
  const MutexLock lock(shared_->mutex);
  // In a fast loop, the coarse clock has usually not moved, which saves the update. It may even be earlier than `last`,
  // which would give a negative gap. The first poll has no gap.
  if (now > last) shared_->metrics.pollGap.add(last == TimePoint() ? Duration::zero() : now - last, now);
  PollWork work = nextWork(now);
  work.changes = shared_->changes;
  wasPollable_ = work.isPollable;
  return work;
}

NetworkConsumer::PollWork NetworkConsumer::remainingWork(TimePoint now) const {
  const MutexLock lock(shared_->mutex);
  return nextWork(now);
}

Status NetworkConsumer::runPass(PollWork work, detail::FetchedRecords& out, const detail::PollOptions& options) {
  KLAMM_TRY(link_.takeWakeup());
  if (work.runsEvents) {
    KLAMM_TRY(runEvents(work.now, /*listenerMayContinue=*/false));
    // A listener may have taken long. If the thread was cancelled meanwhile, it would never process the records.
    detail::cancellationPoint();
    work = remainingWork(work.now);
  }
  return commitAndCollect(work, out, options);
}

Status NetworkConsumer::awaitProgress(PollWork last, TimePoint deadline, detail::FetchedRecords& out,
                                      const detail::PollOptions& options) {
  KLAMM_CHECK(out.partitions.empty());  // an error while waiting would lose the records
  const std::stop_callback onStop(options.stop, [shared = shared_.get()] {
    const MutexLock lock(shared->mutex);
    shared->notify();
  });
  const auto takeNewHold = [this] {
    const MutexLock lock(shared_->mutex);
    return shared_->subscriptions.takeNewHold();
  };

  // A listener or callback of the last pass may have begun to close the consumer. Its nested poll may also have begun
  // checkPollInterval(), which the next poll continues.
  while (last.now < deadline && !closing_.endsPoll() && !isCheckingPollInterval() && !options.stop.stop_requested()) {
    // consumeTransformProduce() and ParallelConsumer get no records of a partition until they have committed the
    // position that a reset chose. They can do so only after this poll has returned.
    if (takeNewHold()) break;
    KLAMM_TRY(link_.waitForChange(last.changes, std::min(deadline, remainingWork(last.now).due)));
    detail::cancellationPoint();  // a cancelled thread would take records and never process them
    last = beginPass(clock_.now());
    KLAMM_TRY(runPass(last, out, options));
    if (!out.partitions.empty()) return {};
  }
  return {};
}

Status NetworkConsumer::commitAndCollect(const PollWork& work, detail::FetchedRecords& out,
                                         const detail::PollOptions& options) {
  // Commit first, so that the commit covers only the records of earlier polls.
  if (work.commits) autoCommit_.commitIfDue(work.now);
  if (!work.readsRecords) return {};
  return collector_.collect(out, options);
}

Status NetworkConsumer::runEvents(TimePoint now, bool listenerMayContinue) {
  const detail::CancellationGuard noCancel;
  const auto takeError = [this] {
    const MutexLock lock(shared_->mutex);
    Error error = shared_->takeError();
    // The member never joins again. If it was fenced in its first join, the driver has no loss to report.
    if (error.code() == ErrorCode::FencedInstanceId) reportLastingProblem(thread_->log(), this, error.message());
    return toStatus(std::move(error));
  };

  reconciler_.confirmPositions();
  commits_.runCallbacks();
  reconciler_.takeJoinRequest();
  const std::uint64_t reported = reconciler_.reportedAssignments();
  // A listener or callback may close the consumer. The remaining events must not run then, and nothing may be fetched.
  while (!closing_.endsPoll()) {
    // Applies one group event or starts one join. It returns false if there is neither, or if the event has to wait.
    if (!reconciler_.advance(now, listenerMayContinue)) break;
  }
  KLAMM_TRY(takeError());
  if (closing_.endsPoll()) return {};

  // Give no permission while all partitions may be revoked. Nor do so if a binding's onPartitionsAssigned() has just
  // been called: it may still seek, and a lookup could fail or reset the position first.
  if (reconciler_.holdsRecords() || (listenerMayContinue && reconciler_.reportedAssignments() != reported)) {
    // An earlier attempt to schedule the driver ran out of memory. permit() would try again, but is skipped here.
    if (link_.isRunDue()) link_.postRun();
    return {};
  }
  link_.permit(FetchPermission::Records);  // only now, because the listener may have set the positions
  return takeError();
}

// ---- the descriptor for event loops ---------------------------------------------------------------------------------

Result<int> NetworkConsumer::readyDescriptor() {
  const Guard guard(*this);
  // A loop needs the descriptor even if the consumer has failed, to wait for closeAsync().
  if (!guard.entered()) return fail(guard.status().error());
  if (!ready_) {
    ready_ = std::make_shared<ReadySignal>();
    shared_->ready.store(ready_.get());
  }
  return ready_->descriptor();
}

/// Takes nothing, so no position moves while a binding waits. A commit or a rebalance needs no special case then.
Result<bool> NetworkConsumer::hasRecords(std::size_t count) {
  Guard guard(*this);
  KLAMM_TRY(guard.status());
  if (count > settings_.maxPollRecords) {
    return fail(ErrorCode::IllegalArgument, formatted("cannot wait for {} records, because max.poll.records is {}",
                                                      count, settings_.maxPollRecords));
  }

  const MutexLock lock(shared_->mutex);
  if (isWorthTaking(*shared_, settings_.fetch, count)) return true;
  guard.withholdRecords(shared_->changes);
  return false;
}

TimePoint NetworkConsumer::noteLoopPoll(Millis readyWithin) noexcept {
  // With a time that lags behind the descriptor's timer, the poll would find no work due, and the loop would spin.
  const TimePoint now = clock_.now();
  // Several asyncPoll() calls may be waiting, and the earliest timeout counts. One that has passed is dropped, or the
  // descriptor would stay readable.
  if (readyBy_ <= now) readyBy_ = kNever;
  readyBy_ = std::min(readyBy_, after(now, readyWithin));
  return now;
}

/// Holds the lock throughout, so that a change is either seen here or signals afterwards.
void NetworkConsumer::rearm(std::optional<std::uint64_t> withheldAt) noexcept {
  const MutexLock lock(shared_->mutex);
  const PollWork work = nextWork(clock_.now());
  // Records that a poll has left in the buffer cause no further change, so the descriptor must be readable now.
  // But a poll takes none without `readsRecords`, nor those of a paused partition, so they would make the loop spin.
  // Nor does a loop that ends early cause a change, so one more poll follows each result. asyncPoll() needs none,
  // because it polls before it waits.
  const bool mayRewind = unfinished_.followsLoop() && !unfinished_.runs().empty() && !unfinished_.isAsync();
  const bool takesRecords =
      withheldAt != shared_->changes && work.readsRecords && (mayRewind || FetchCollector::hasWork(*shared_));
  const TimePoint due = takesRecords ? kNow : std::min(work.due, readyBy_);

  // Ask the driver to signal the next change, unless the descriptor is readable anyway. Without a subscription or a
  // close in progress, a poll could only fail.
  const bool listens = work.isPollable || closing_.hasBegun();
  shared_->loopIsWaiting = listens && due != kNow;
  ready_->setReadyAt(due);

  // wakeup() takes no lock, so its signal may have just been overwritten. A poll does not consume the wakeup if it has
  // no subscription or is closing, so signalling then would make the loop spin.
  if (work.isPollable && !closing_.hasBegun() && shared_->wakeupRequested.load()) ready_->setReadyAt(kNow);
}

// ---- commits --------------------------------------------------------------------------------------------------------

Status NetworkConsumer::commitNow(OffsetMap offsets, TimePoint deadline, const std::stop_token& stop) {
  const auto abandoned = std::make_shared<std::atomic<bool>>(false);
  const auto awaited =
      commits_.startAwaited({.offsets = std::move(offsets), .deadline = deadline, .abandoned = abandoned});
  Status result = link_.await(*awaited, link_.withGrace(deadline), stop);
  *abandoned = true;  // after an interruption or timeout, the driver must not go on retrying
  return result;
}

Status NetworkConsumer::prepareCommit(std::optional<OffsetMap>& offsets) {
  KLAMM_TRY(checkHasGroup());
  // A listener's commit would skip the records whose processing was interrupted; see closeNow().
  if (closing_.abandonsRecords()) {
    return fail(ErrorCode::CommitFailed,
                "offsets were not committed, because the consumer is closing with records that may be unprocessed");
  }

  // The positions must not include records that the application never saw.
  if (unfinished_.isDropped()) rewind(Finished::None);
  if (!offsets) {
    KLAMM_TRY(checkNoOpenRange());
    // Leave out the new partitions whose listener may not have reached its seek.
    const MutexLock lock(shared_->mutex);
    offsets = reconciler_.withoutUnconfirmed(shared_->subscriptions.allConsumed());
  }
  for (const auto& [partition, offset] : *offsets) {
    if (offset.offset < 0)
      return fail(ErrorCode::IllegalArgument, "invalid negative offset for " + partition.toString());
  }
  unfinished_.noteCommit(*offsets);  // so that no automatic commit goes back
  return {};
}

Status NetworkConsumer::runCommitCallbacks() {
  commits_.runCallbacks();
  if (closing_.isClosed()) return fail(ErrorCode::Closed, "a commit callback has closed the consumer");
  return {};
}

Status NetworkConsumer::commitSync(std::optional<OffsetMap> offsets, const WaitLimit& limit) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const TimePoint deadline = deadlineOf(limit.timeout);
  KLAMM_TRY(prepareCommit(offsets));
  KLAMM_TRY(runCommitCallbacks());
  // As in Java, the callbacks of all earlier commitAsync() calls have run when this returns, even if there is nothing
  // to commit.
  Status status =
      offsets->empty() ? commits_.awaitAll(deadline, limit.stop) : commitNow(std::move(*offsets), deadline, limit.stop);
  // A callback's exception would swallow a wakeup.
  if (errorCodeOf(status) != ErrorCode::Wakeup) commits_.runCallbacks();
  return status;
}

Status NetworkConsumer::commitAsync(std::optional<OffsetMap> offsets, CommitCallback callback) {
  return startAsyncCommit(std::move(offsets), /*stored=*/nullptr, std::move(callback));
}

Status NetworkConsumer::startAsyncCommit(std::optional<OffsetMap> offsets, std::shared_ptr<OffsetMap> stored,
                                         CommitCallback callback) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  commits_.pauseForBacklog();
  // A callback's exception must not interrupt a listener or a deserializer.
  if (!isNestedCall()) {
    KLAMM_TRY(runCommitCallbacks());
  }
  KLAMM_TRY(prepareCommit(offsets));

  // The driver only queues the result, because the callback must run on the application's thread. An empty commit needs
  // no request, but its callback still runs.
  auto due = std::make_shared<CompletedCommit>(CompletedCommit{.callback = std::move(callback), .offsets = *offsets});
  auto done = [shared = shared_.get(), due](const Error& error) {
    const MutexLock lock(shared->mutex);
    due->error = error;
    shared->completedCommits.push_back(std::move(*due));
    shared->notify();
  };
  if (offsets->empty())
    done(Error());
  else
    commits_.start({.offsets = std::move(*offsets),
                    .deadline = deadlineOf(std::nullopt),
                    .stored = std::move(stored),
                    .done = std::move(done)});
  return {};
}

Status NetworkConsumer::commitWithRetries(std::optional<OffsetMap> offsets, ApiTimeout timeout, DoneCallback callback,
                                          const void* key) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(prepareCommit(offsets));
  const auto abandoned = std::make_shared<std::atomic<bool>>(false);
  if (key != nullptr) {
    std::erase_if(keyedCommits_, [](const auto& commit) { return commit.second.expired(); });
    keyedCommits_[key] = abandoned;
  }
  return shared_->callbacks.track(std::move(callback), thread_->log(), [&](const DoneCallback& done) {
    if (offsets->empty()) {
      done({});
      return;
    }
    commits_.start({.offsets = std::move(*offsets),
                    .untilDeadline = true,
                    .deadline = deadlineOf(timeout),
                    .abandoned = abandoned,
                    .done = [this, done](const Error& error) { done(link_.withCause(error)); }});
  });
}

Status NetworkConsumer::abandonCommit(const void* key) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const auto commit = keyedCommits_.extract(key);
  if (const auto abandoned = commit ? commit.mapped().lock() : nullptr) *abandoned = true;
  return {};
}

// ---- positions ------------------------------------------------------------------------------------------------------

Status NetworkConsumer::putBack(const TopicPartition& partition, OffsetAndMetadata first) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  // As in seek(), a negative epoch means none.
  if (first.leaderEpoch.value_or(0) < 0) first.leaderEpoch.reset();
  // The records must be fetched again if they are no longer in memory, or have become stale.
  if (!collector_.restoreTaken(partition, first)) return seek(partition, std::move(first));
  unfinished_.noteSeek(partition);
  return {};
}

Status NetworkConsumer::seek(const TopicPartition& partition, OffsetAndMetadata to) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  if (to.offset < 0) return fail(ErrorCode::IllegalArgument, "seek offset must not be a negative number");
  // As in Java, a negative epoch means none. It must not be used to check the position for truncation (KIP-320).
  if (to.leaderEpoch.value_or(0) < 0) to.leaderEpoch.reset();

  const auto cluster = thread_->metadata().snapshot();
  const client::PartitionMetadata* known = cluster->partition(partition.topic, partition.partition);
  const MutexLock lock(shared_->mutex);
  PartitionState* state = shared_->subscriptions.partitions().edit(partition);
  if (state == nullptr) return fail(notAssigned(partition));
  // A seek to the current position may keep the buffered records. But inside a deserializer, the position does not
  // include the records that are being read.
  shared_->subscriptions.seek(
      *state,
      {.offset = to.offset, .offsetEpoch = to.leaderEpoch, .leaderEpoch = known == nullptr ? -1 : known->leaderEpoch},
      /*mayContinue=*/!collector_.isCollecting());
  unfinished_.noteSeek(partition);
  shared_->notify();  // the caller may be a deserializer, whose poll() is about to wait
  return {};
}

Status NetworkConsumer::reset(const TopicPartitions& partitions, ResetPolicy::Kind kind) {
  const MutexLock lock(shared_->mutex);
  auto& subscriptions = shared_->subscriptions;
  const TopicPartitions wanted = partitions.empty() ? subscriptions.assigned() : partitions;  // as in Java
  // Check all partitions first, so that a call that fails changes nothing.
  for (const TopicPartition& partition : wanted) {
    if (subscriptions.partitions().find(partition) == nullptr) return fail(notAssigned(partition));
  }
  for (const TopicPartition& partition : wanted) {
    subscriptions.seek(*subscriptions.partitions().edit(partition), kind);
    unfinished_.noteSeek(partition);
  }
  return {};
}

Status NetworkConsumer::seekToBeginning(const TopicPartitions& partitions) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  return reset(partitions, ResetPolicy::Kind::Earliest);
}

Status NetworkConsumer::seekToEnd(const TopicPartitions& partitions) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  return reset(partitions, ResetPolicy::Kind::Latest);
}

/// Moves nothing, because the application may yet go through the rest of its result.
std::int64_t NetworkConsumer::nextOffset(const PartitionState& state) const noexcept {
  const auto runs = unfinished_.runs();
  const auto run = std::ranges::find(runs, state.name, &detail::PartitionRun::partition);
  const auto first = run == runs.end() ? std::nullopt : unfinished_.firstOf(*run, unfinished_.atNextPoll());
  return first ? std::min(first->offset, state.position.offset) : state.position.offset;
}

Result<std::int64_t> NetworkConsumer::position(const TopicPartition& partition, const WaitLimit& limit) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(checkNoOpenRange());
  const TimePoint deadline = deadlineOf(limit.timeout);

  for (;;) {
    std::uint64_t seen = 0;
    {
      const MutexLock lock(shared_->mutex);
      seen = shared_->changes;
      const PartitionState* state = shared_->subscriptions.partitions().find(partition);
      if (state == nullptr)
        return fail(ErrorCode::IllegalState,
                    "you can only check the position for partitions assigned to this consumer");
      // In the other phases, the position is unknown or may have been truncated. During the check of a topic's new id,
      // it may belong to a deleted topic.
      if (state->phase == PartitionState::Phase::Fetching && !state->awaitsTopicCheck) return nextOffset(*state);
      KLAMM_TRY(toStatus(shared_->takeError()));
    }

    // Start the lookup even if no time is left, so that repeated calls with a timeout of 0 succeed in the end.
    link_.permit(FetchPermission::Position);
    if (clock_.now() >= deadline) {
      const std::string cause = client::whyMissing(*thread_->metadata().snapshot(), partition);
      return fail(link_.withCause({ErrorCode::RequestTimedOut, "no position for " + partition.toString() + " yet" +
                                                                   (cause.empty() ? "" : ": " + cause)}));
    }
    KLAMM_TRY(link_.waitForChange(seen, deadline, limit.stop));
  }
}

Result<OffsetMap> NetworkConsumer::positions() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(checkNoOpenRange());
  const MutexLock lock(shared_->mutex);
  return shared_->subscriptions.allConsumed();
}

Status NetworkConsumer::setPaused(const TopicPartitions& partitions, bool paused) {
  const MutexLock lock(shared_->mutex);
  for (const TopicPartition& partition : partitions) {
    if (shared_->subscriptions.partitions().find(partition) == nullptr) return fail(notAssigned(partition));
  }
  for (const TopicPartition& partition : partitions) {
    PartitionState& state = *shared_->subscriptions.partitions().edit(partition);
    const bool resumes = state.paused && !paused;
    state.paused = paused;
    // As in Java, fetching starts again only with the next poll. Resuming a partition that was not paused must not
    // interrupt its fetches.
    if (resumes) shared_->subscriptions.suspend(state);
  }
  return {};
}

Status NetworkConsumer::pause(const TopicPartitions& partitions) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(setPaused(partitions, /*paused=*/true));
  link_.continueFetching();  // records buffered for paused partitions no longer block fetches
  return {};
}

Status NetworkConsumer::resume(const TopicPartitions& partitions) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  return setPaused(partitions, /*paused=*/false);
}

Result<TopicPartitions> NetworkConsumer::paused() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  TopicPartitions found;
  const MutexLock lock(shared_->mutex);
  for (const auto& [partition, state] : shared_->subscriptions.partitions()) {
    if (state.paused) found.push_back(partition);
  }
  return found;
}

Result<std::optional<std::int64_t>> NetworkConsumer::currentLag(const TopicPartition& partition) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());

  std::optional<std::int64_t> lag;
  const auto requested = std::make_shared<const TopicPartition>(partition);
  {
    const MutexLock lock(shared_->mutex);
    const PartitionState* state = shared_->subscriptions.partitions().find(partition);
    if (state == nullptr) return fail(notAssigned(partition));
    lag = state->lag(settings_.fetch.readCommitted);
    if (lag) *lag += state->position.offset - nextOffset(*state);
    // The end counts as unknown until a response has given it, and again once the position has passed it. One lookup at
    // a time is enough, however often the application asks.
    if (state->knowsEnd(settings_.fetch.readCommitted) || state->endLookUp.isOpen()) return lag;
    shared_->subscriptions.partitions().mark(*state).endLookUp.begin(requested);
  }

  // The end offset is unknown, and a fetch session may never report it because it omits unchanged partitions. Look it
  // up so that a later call can return the lag.
  link_.call([requested](ConsumerDriver& driver) { driver.lookUpEnd(requested); });
  return lag;
}

// ---- topics ---------------------------------------------------------------------------------------------------------

Result<std::vector<PartitionInfo>> NetworkConsumer::partitionsFor(const std::string& topic, const WaitLimit& limit) {
  KLAMM_TRY_ASSIGN(PartitionsByTopic found, describeTopics(topic, limit));
  return std::move(found[topic]);
}

Result<PartitionsByTopic> NetworkConsumer::listTopics(const WaitLimit& limit) { return describeTopics({}, limit); }

Result<PartitionsByTopic> NetworkConsumer::describeTopics(const std::optional<std::string>& only,
                                                          const WaitLimit& limit) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const TimePoint deadline = deadlineOf(limit.timeout);
  const TimePoint end = link_.withGrace(deadline);

  // With a timeout of 0, there is no time to ask the driver. As in Java, a topic that is in the cached metadata is
  // still returned. The cache cannot list all topics. `end` equals `deadline` only if no time is left.
  if (only && end == deadline) {
    PartitionsByTopic cached = {{*only, thread_->metadata().snapshot()->partitionInfos(*only)}};
    if (!cached.at(*only).empty()) return cached;
  }

  const ExponentialBackoff backoff{settings_.group.retryBackoff, settings_.group.retryBackoffMax};
  for (std::int64_t attempts = 1;; ++attempts) {
    auto found = link_.call<PartitionsByTopic>(end, limit.stop, [only, deadline](ConsumerDriver& driver, auto done) {
      driver.describeTopics(only, deadline, std::move(done));
    });
    if (found || !found.error().retriable()) return found;

    // Back off in a way that wakeup() can interrupt. Any change ends a wait early, hence the loop.
    const TimePoint again = std::min<TimePoint>(deadline, clock_.now() + backoff.after(attempts));
    for (std::uint64_t seen = 0; clock_.now() < again;) {
      KLAMM_TRY(link_.waitForChange(seen, again, limit.stop));
    }
    if (clock_.now() >= deadline) return fail(client::timeoutAfter(found.error(), "no metadata arrived in time"));
  }
}

// ---- lookups, blocking or with a callback ---------------------------------------------------------------------------

template <class Offset, class Query>
Result<std::map<TopicPartition, Offset>> NetworkConsumer::lookUp(Query query, const WaitLimit& limit) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(query.validity);
  const TimePoint deadline = deadlineOf(limit.timeout);
  Result<typename Query::Found> found;
  // An empty lookup succeeds at once, without the driver.
  if (!query.targets.empty()) {
    found = link_.call<typename Query::Found>(link_.withGrace(deadline), limit.stop,
                                              [query = std::move(query), deadline](ConsumerDriver& driver, auto done) {
                                                query.start(driver, deadline, std::move(done));
                                              });
  }
  if (!found) return fail(found.error());
  std::map<TopicPartition, Offset> offsets;
  storeFound(std::move(*found), offsets);
  return offsets;
}

template <class Query, class Offset>
Status NetworkConsumer::lookUp(Query query, ApiTimeout timeout, LookupCallback<Offset>& to) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  KLAMM_TRY(query.validity);

  // track() runs the callback exactly once, even if the consumer closes or fails before the driver responds.
  const auto offsets = std::make_shared<std::map<TopicPartition, Offset>>();
  auto report = [offsets, callback = std::move(to)](const Error& error) {
    if (error) offsets->clear();
    if (callback) callback(std::move(*offsets), error);
  };
  return shared_->callbacks.track(std::move(report), thread_->log(), [&](const DoneCallback& done) {
    if (query.targets.empty()) {
      done({});
      return;
    }
    auto onFound = [this, offsets, done](Result<typename Query::Found> found) {
      if (!found) return done(link_.withCause(found.error()));
      storeFound(std::move(*found), *offsets);
      done({});
    };
    link_.call([query = std::move(query), deadline = deadlineOf(timeout), onFound](ConsumerDriver& driver) {
      query.start(driver, deadline, onFound);
    });
  });
}

Result<OffsetMap> NetworkConsumer::committed(const TopicPartitions& partitions, const WaitLimit& limit) {
  return lookUp<OffsetAndMetadata>(CommittedQuery{partitions, checkHasGroup()}, limit);
}

Status NetworkConsumer::committedAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                                       LookupCallback<OffsetAndMetadata> callback) {
  return lookUp(CommittedQuery{partitions, checkHasGroup()}, timeout, callback);
}

Result<std::map<TopicPartition, std::int64_t>> NetworkConsumer::beginningOffsets(const TopicPartitions& partitions,
                                                                                 const WaitLimit& limit) {
  return lookUp<std::int64_t>(boundaryQuery(partitions, protocol::kEarliestTimestamp), limit);
}

Status NetworkConsumer::beginningOffsetsAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                                              LookupCallback<std::int64_t> callback) {
  return lookUp(boundaryQuery(partitions, protocol::kEarliestTimestamp), timeout, callback);
}

Result<std::map<TopicPartition, std::int64_t>> NetworkConsumer::endOffsets(const TopicPartitions& partitions,
                                                                           const WaitLimit& limit) {
  return lookUp<std::int64_t>(boundaryQuery(partitions, protocol::kLatestTimestamp), limit);
}

Status NetworkConsumer::endOffsetsAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                                        LookupCallback<std::int64_t> callback) {
  return lookUp(boundaryQuery(partitions, protocol::kLatestTimestamp), timeout, callback);
}

Result<std::map<TopicPartition, std::optional<OffsetAndTimestamp>>> NetworkConsumer::offsetsForTimes(
    const OffsetTargets& times, const WaitLimit& limit) {
  return lookUp<std::optional<OffsetAndTimestamp>>(timeQuery(times), limit);
}

Status NetworkConsumer::offsetsForTimesAsync(const OffsetTargets& times, ApiTimeout timeout,
                                             LookupCallback<std::optional<OffsetAndTimestamp>> callback) {
  return lookUp(timeQuery(times), timeout, callback);
}

Status NetworkConsumer::partitionsForAsync(const std::string& topic, ApiTimeout timeout,
                                           LookupCallback<PartitionInfo> callback) {
  return lookUp(TopicQuery{{topic}}, timeout, callback);
}

// ---- metrics --------------------------------------------------------------------------------------------------------

/// Takes no Guard, because any thread may call it.
Result<Metrics> NetworkConsumer::metrics() {
  if (!owningProcess_.isCurrent()) return fail(Guard::forkedChildError());
  Metrics metrics;
  addConsumerMetrics(settings_, *shared_, *thread_, metrics);
  return metrics;
}

// ---- for consumeTransformProduce() ----------------------------------------------------------------------------------

Millis NetworkConsumer::maxPollInterval() const noexcept {
  return std::chrono::duration_cast<Millis>(settings_.group.maxPollInterval);
}

Status NetworkConsumer::holdForTransactions(bool holds) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const MutexLock lock(shared_->mutex);
  shared_->holdsForTransactions = holds;
  shared_->subscriptions.holdResets(holds);
  return {};
}

Result<OffsetMap> NetworkConsumer::heldResets() {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const MutexLock lock(shared_->mutex);
  // The caller commits these in a transaction, which the group may refuse during a rebalance.
  return shared_->holdsForRejoin() ? OffsetMap() : reconciler_.withoutUnconfirmed(shared_->subscriptions.heldResets());
}

Status NetworkConsumer::releaseResets(const OffsetMap& committed) {
  const Guard guard(*this);
  KLAMM_TRY(guard.status());
  const MutexLock lock(shared_->mutex);
  shared_->subscriptions.releaseResets(committed);
  return {};
}

// ---- closing --------------------------------------------------------------------------------------------------------

Status NetworkConsumer::close(const CloseOptions& options) { return closeNow(options, /*isDestroyed=*/false); }

Status NetworkConsumer::closeNow(const CloseOptions& options, bool isDestroyed) {
  if (!owningProcess_.isCurrent()) return {};  // a child that exits must not take its parent out of the group
  const Guard guard(*this);
  // A consumer that has failed must still close, and closing twice is no error.
  if (!guard.entered()) return guard.status();
  if (closing_.isClosed()) return {};

  // With manual commits, no loop says what is finished, so a listener's commit could skip interrupted work. An event
  // loop that stops, and exit() inside a loop, interrupt it without an exception.
  const bool isInterrupted = unfinished_.isAsync() || (isDestroyed && unfinished_.hasIterator());
  const bool isUncommitted = isInterrupted && !closing_.hasBegun() && unfinished_.hasAny(Finished::Committed);
  closing_.begin(options, !settings_.followsLoop && (isUnwinding() || isUncommitted));
  // A coroutine that still holds its result was stopped in the middle of its work.
  rewind(unfinished_.atClose(isUnwinding() || (unfinished_.isAsync() && unfinished_.isHeld())));
  closing_.runToEnd();
  return {};
}

Status NetworkConsumer::closeAsync(const CloseOptions& options, DoneCallback callback) {
  const Guard guard(*this);
  if (!guard.entered()) return guard.status();
  closing_.begin(options, /*abandonsRecords=*/false);
  if (callback) closing_.whenClosed(std::move(callback));
  return {};
}

}  // namespace klamm::consumer
