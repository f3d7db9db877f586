// Applies the group's events to the application: it commits, calls the rebalance listener and changes the assignment.
// It runs on the application's thread, inside poll(). In Java, this is onJoinPrepare(), onJoinComplete() and
// onLeavePrepare() of ConsumerCoordinator, and the reconciliation of a KIP-848 member.
//
// A Reconcile event revokes and adds partitions; an eager member's has `revokesAll`. A Lose event says that the member
// is out of the group, and a Lead event runs the assignor. The listener can "extend" a revocation by keeping a
// RevocationToken while it finishes its work. `listenerMayContinue` means that the listener's real work runs after its
// callback has returned, as that of a Python coroutine does.
//
// Invariants:
// - A revoked partition stops delivering before its last commit. The driver is told only after that commit and the
//   listener, because the group may then give the partition to another member.
// - Once a Lose event is queued (lossIsUnreported()), the current event waits for nothing and assigns nothing.
// - The listener and the assignor may call the consumer. If they unsubscribe, the step is Idle when they return, and
//   the event is gone. If they close it, the link is stopped. Both must be checked after every such call.
// - An exception from them does not stop the event, because the group would wait for us. It is thrown at the end.
//   Only a wakeup in onPartitionsAssigned() interrupts the event; see reportAssignment().

#include "consumer/application/reconciler.h"

#include <klamm/exceptions.h>

#include <optional>
#include <vector>

#include "base/check.h"
#include "base/process.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {

TimePoint Reconciler::dueAt(const ConsumerShared& shared) const {
  // A listener's own poll() cannot advance the event, so it would spin if anything were due.
  if (isInApplication_) return kNever;
  // The member needs our permission to join, or the driver has seen our join and records may flow again.
  if (shared.memberAwaitsPoll || (pendingJoin_ && pendingJoin_->result)) return kNow;
  if (!isIdle()) return stepDueAt(shared);
  return dueJoin_ != JoinReason::None || !shared.groupEvents.empty() ? kNow : kNever;
}

TimePoint Reconciler::stepDueAt(const ConsumerShared& shared) const {
  // Only two steps wait: for the automatic commit if there is one, and for the listener's tokens. After a loss, neither
  // can protect the partitions any more.
  const bool waits = (step_ == Step::Commit && current_.commit && !current_.commit->result) ||
                     (step_ == Step::Release && isExtended());
  return waits && !shared.lossIsUnreported() ? current_.giveUpAt : kNow;
}

void Reconciler::takeJoinRequest() {
  const MutexLock lock(shared_.mutex);
  if (std::exchange(shared_.memberAwaitsPoll, false)) requestJoin(JoinReason::Rejoin);
}

bool Reconciler::advance(TimePoint now, bool listenerMayContinue) {
  // The listener has called poll(). Advancing would call the listener again, inside itself.
  if (isInApplication_) return false;
  takeEvent();
  if (step_ == Step::Lead)
    runAssignor();
  else if (!isIdle())
    return reconcile(now, listenerMayContinue);
  else if (dueJoin_ != JoinReason::None)
    startJoin();
  else
    return false;
  return true;
}

/// Reads the join's result and the events under one lock. Otherwise a join could count as seen before its events are,
/// and poll() would return records of partitions that it revokes.
void Reconciler::takeEvent() {
  const MutexLock lock(shared_.mutex);
  if (pendingJoin_ && pendingJoin_->result) pendingJoin_.reset();
  if (!isIdle() || shared_.groupEvents.empty()) return;
  KLAMM_CHECK(!current_.commit && !current_.thrown);
  current_.event = std::move(shared_.groupEvents.front());
  shared_.groupEvents.pop_front();
  kStates.move(step_, current_.event.kind == GroupEvent::Kind::Lead ? Step::Lead : Step::Stop);
}

void Reconciler::endEvent() noexcept {
  kStates.move(step_, Step::Idle);
  current_ = {};
}

bool Reconciler::reconcile(TimePoint now, bool listenerMayContinue) {
  // A listener may close the consumer in any step, and the remaining steps are then skipped.
  const auto isAt = [this](Step step) { return step_ == step && !link_.isStopped(); };
  const auto waits = [&] {
    const MutexLock lock(shared_.mutex);
    return now < stepDueAt(shared_);
  };

  if (isAt(Step::Stop)) stopRevoked(now);
  if (isAt(Step::Commit)) {
    if (waits()) return false;
    kStates.move(step_, Step::Revoke);
  }

  const bool reportsLoss = isAt(Step::Revoke) && current_.event.kind == GroupEvent::Kind::Lose;
  if (isAt(Step::Revoke)) revoke();
  if (isAt(Step::Release)) {
    if (waits()) return false;
    releaseRevoked();
  }

  if (isAt(Step::Assign)) applyAssignment();
  if (isAt(Step::Report)) reportAssignment(listenerMayContinue);

  // If the listener is still handling a loss, only the next call acknowledges it. The member would otherwise rejoin,
  // and the listener could commit the lost partitions with the new epoch. An exception cannot wait for that call.
  if (isAt(Step::Acknowledge) && reportsLoss && listenerMayContinue && !current_.thrown) return false;
  if (!isIdle()) acknowledge();
  return true;
}

/// Stops the records first, so that the commit covers everything that poll() has returned.
void Reconciler::stopRevoked(TimePoint now) {
  GroupEvent& event = current_.event;
  OffsetMap offsets;
  {
    const MutexLock lock(shared_.mutex);
    // Only this thread knows which partitions the application has at this point.
    if (event.revokesAll) event.revoked = shared_.subscriptions.assigned();
    shared_.subscriptions.markRevoked(event.revoked);
    if (event.commits && settings_.autoCommit) offsets = shared_.subscriptions.allConsumed();
  }
  KLAMM_CHECK(event.kind != GroupEvent::Kind::Lose || offsets.empty());  // lost partitions have a new owner

  // max.poll.interval.ms is also the rebalance timeout, after which the group goes on without us. The commit is awaited
  // only if partitions change their owner, who would otherwise repeat our records.
  current_.giveUpAt = now + settings_.group.maxPollInterval;
  if (!offsets.empty() && event.revoked.empty())
    commits_.startAutomatic(std::move(offsets), now);
  else if (!offsets.empty())
    current_.commit = commits_.startAwaited(
        {.offsets = std::move(offsets), .givesUpOnDeletedTopics = true, .deadline = current_.giveUpAt});
  kStates.move(step_, Step::Commit);
}

template <class Call>
void Reconciler::callApplication(Call call) {
  KLAMM_CHECK(!isInApplication_);
  isInApplication_ = true;
  const ScopeExit called([this] { isInApplication_ = false; });
  try {
    call();
  } catch (...) {
    // The application has unsubscribed, so there is no event left to finish first.
    if (isIdle()) throw;
    if (!current_.thrown) current_.thrown = std::current_exception();
  }
}

void Reconciler::revoke() {
  {
    const MutexLock lock(shared_.mutex);
    if (shared_.lossIsUnreported()) {
      endEvent();  // the Lose event reports these partitions too
      return;
    }
  }

  const GroupEvent& event = current_.event;
  const bool lost = event.kind == GroupEvent::Kind::Lose;
  const TopicPartitions revoked = event.revoked;  // copied, because the listener may unsubscribe
  // As in Java, every eager rebalance calls onPartitionsRevoked(), even without partitions. An empty loss is not
  // reported.
  if (!revoked.empty() || (event.revokesAll && !lost))
    callApplication([&] { notifyRevoked(revoked, lost, /*mayExtend=*/true); });
  if (isIdle()) return;

  kStates.move(step_, Step::Release);
  // This poll() must throw the exception, so it cannot wait for the listener's tokens.
  if (current_.thrown) extension_.reset();
}

void Reconciler::releaseRevoked() {
  const bool wasExtended = isExtended();
  extension_.reset();
  const MutexLock lock(shared_.mutex);
  // The application is still working on these partitions, and can no longer commit them. They stay assigned, so that
  // the Lose event reports them to the listener.
  if (wasExtended && shared_.lossIsUnreported()) {
    endEvent();
    return;
  }

  kStates.move(step_, Step::Assign);
  if (current_.event.revokesAll) membership_.hasAssignment = false;
  // If a partition returns, the generation in which it was revoked tells whether another member can have had it.
  const std::optional<GroupAssignment>& next = current_.event.assignment;
  shared_.subscriptions.dropRevoked(next ? next->member.generationId : membership_.member.generationId);
  if (!current_.event.revokesAll) return;
  KLAMM_CHECK(shared_.subscriptions.assignedCount() == 0);
  shared_.fetched.clear();
}

void Reconciler::applyAssignment() {
  const std::optional<GroupAssignment> assignment = current_.event.assignment;
  {
    const MutexLock lock(shared_.mutex);
    // An event that only prepares a join has no assignment. After a loss, the assignment is already out of date.
    const bool applies = assignment && !shared_.lossIsUnreported();
    if (applies) {
      KLAMM_CHECK(shared_.subscriptions.isByGroup());
      membership_.member = assignment->member;
      shared_.subscriptions.assignByGroup(assignment->assigned.partitions, assignment->member.generationId);
    }
    kStates.move(step_, applies ? Step::Report : Step::Acknowledge);
    if (!applies) return;
  }

  membership_.hasAssignment = true;
  autoCommit_.start(link_.now());
  // With KIP-848, the broker assigns, and there is no assignor to tell.
  if (assignment->assignor)
    callApplication([&] { assignment->assignor->onAssignment(assignment->assigned, assignment->member); });
}

/// The next poll() repeats a call that a wakeup has interrupted. The partitions would otherwise be read without the
/// listener's seek.
void Reconciler::reportAssignment(bool listenerMayContinue) {
  std::exception_ptr wakeup;
  if (const auto listener = listener_) {  // copied, like the partitions, because it may unsubscribe
    const TopicPartitions added = current_.event.added;
    unconfirmed_.insert(unconfirmed_.end(), added.begin(), added.end());
    ++reportedAssignments_;
    callApplication([&] {
      try {
        listener->onPartitionsAssigned(added);
        // Until the listener has finished, it may still seek. Committing the new partitions before then could skip
        // records.
        if (!listenerMayContinue) unconfirmed_.clear();
      } catch (const WakeupException&) {
        wakeup = std::current_exception();
      }
    });
  }

  if (wakeup) std::rethrow_exception(wakeup);
  if (!isIdle()) kStates.move(step_, Step::Acknowledge);
}

OffsetMap Reconciler::withoutUnconfirmed(OffsetMap positions) const {
  if (step_ == Step::Report && isInApplication_) return positions;  // the listener itself commits
  for (const TopicPartition& partition : unconfirmed_) positions.erase(partition);
  return positions;
}

void Reconciler::acknowledge() {
  const bool isClosed = link_.isStopped();  // by the listener
  KLAMM_CHECK(step_ == Step::Acknowledge || isClosed);
  const bool rejoins = current_.event.rejoins && !isClosed;
  if (!isClosed) link_.call([event = current_.event](ConsumerDriver& driver) { driver.acknowledge(event); });
  if (rejoins) requestJoin(JoinReason::Rejoin);

  const std::exception_ptr thrown = current_.thrown;
  endEvent();
  if (!thrown) return;
  if (rejoins) startJoin();  // the group must not wait until the application polls again
  std::rethrow_exception(thrown);
}

void Reconciler::runAssignor() {
  const auto task = current_.event.task;
  const std::uint64_t id = current_.event.id;
  std::optional<Result<MemberAssignments>> result;
  callApplication([&] { result = task->run(); });
  // The assignor has unsubscribed or closed the consumer.
  if (isIdle() || link_.isStopped()) return;

  // There is no result if the assignor threw, and an error if it failed otherwise. The driver must hear of that too, or
  // the member would wait for its assignor for ever.
  std::optional<MemberAssignments> assignments;
  if (result && *result) assignments = std::move(**result);
  link_.call(
      [id, assignments = std::move(assignments)](ConsumerDriver& driver) { driver.onAssigned(id, assignments); });

  const std::exception_ptr thrown = current_.thrown;
  endEvent();
  if (thrown) std::rethrow_exception(thrown);
  if (*result) return;
  const MutexLock lock(shared_.mutex);
  shared_.raise(result->error());
}

void Reconciler::startJoin() {
  KLAMM_CHECK(isIdle() && dueJoin_ != JoinReason::None);
  auto pending = std::make_shared<AwaitedResult<void>>();
  JoinData data;
  {
    const MutexLock lock(shared_.mutex);
    data.topics = shared_.subscriptions.topics();
    // The broker's refusal of the previous pattern must not fail a poll() with the new one.
    const auto isOldPattern = [](const RaisedError& raised) {
      return raised.error.code() == ErrorCode::InvalidRegularExpression;
    };
    if (dueJoin_ == JoinReason::NewSubscription) std::erase_if(shared_.errors, isOldPattern);
  }

  const std::vector<std::string> topics(data.topics.begin(), data.topics.end());
  for (const auto& assignor : settings_.assignors) data.userData.push_back(assignor->subscriptionUserData(topics));

  link_.permit(FetchPermission::None);  // for the metadata of new topics
  link_.call([subscribed = dueJoin_ == JoinReason::NewSubscription, data = std::move(data),
              done = link_.completionOf(pending)](ConsumerDriver& driver) mutable {
    driver.join(subscribed, std::move(data));
    done({});
  });
  dueJoin_ = JoinReason::None;
  pendingJoin_ = std::move(pending);
}

void Reconciler::notifyRevoked(const TopicPartitions& partitions, bool lost, bool mayExtend) {
  const auto listener = listener_;  // copied, because it may unsubscribe
  // A listener that unsubscribes or closes comes here again, and would call itself without end.
  if (!listener || revocation_ != Revocation::None) return;
  // Lost partitions may already have a new owner, so there is no handover to delay.
  revocation_ = mayExtend && !lost ? Revocation::Extensible : Revocation::Final;
  const ScopeExit notified([this] { revocation_ = Revocation::None; });
  if (lost)
    listener->onPartitionsLost(partitions);
  else
    listener->onPartitionsRevoked(partitions);
}

Result<RevocationToken> Reconciler::extendRevocation() {
  if (revocation_ == Revocation::None)
    return fail(ErrorCode::IllegalState, "only the listener for revoked partitions can extend a revocation");

  // If the revocation cannot wait, the listener gets an empty token. Otherwise all tokens share one hold, and the
  // release of the last one wakes poll().
  const bool mayExtend = revocation_ == Revocation::Extensible;
  std::shared_ptr<const void> hold = mayExtend ? extension_.lock() : nullptr;
  if (mayExtend && !hold) {
    hold.reset(this, [weak = weakShared_, owningProcess = OwningProcess()](const void*) {
      const auto shared = weak.lock();
      // A token may outlive the consumer. In a forked child, the lock may be taken and the descriptors are the
      // parent's.
      if (!shared || !owningProcess.isCurrent()) return;
      const MutexLock lock(shared->mutex);
      shared->notify();
    });
    extension_ = hold;
  }
  return RevocationToken(std::move(hold));
}

/// As in Java, partitions count as lost if the listener could not commit them.
void Reconciler::notifyLeaving(bool abandons, bool mayExtend) {
  TopicPartitions partitions;
  bool lost = false;
  {
    const MutexLock lock(shared_.mutex);
    partitions = shared_.subscriptions.assigned();
    // No commit is possible if records may be unprocessed, the member has no generation, or a join is under way.
    lost = abandons || shared_.groupMetadata.generationId < 0 || shared_.isRebalancing;
  }
  // The listener has already been told of the partitions whose revocation it is extending.
  if (step_ == Step::Release) {
    for (const TopicPartition& revoked : current_.event.revoked) std::erase(partitions, revoked);
  }
  if (!partitions.empty()) notifyRevoked(partitions, lost, mayExtend);
}

void Reconciler::leave(const std::string& reason) {
  std::uint64_t departures = 0;
  {
    const MutexLock lock(shared_.mutex);
    // The driver drops its events until it has seen this number, because they belong to the old subscription.
    ++shared_.departures;
    departures = shared_.departures;
    shared_.subscriptions.unsubscribe();
    shared_.fetched.clear();
    shared_.groupEvents.clear();
    shared_.errors.clear();
  }

  membership_.hasAssignment = false;
  // As in Java, a classic member keeps its identity.
  if (settings_.group.protocol == GroupProtocol::Consumer) membership_.member = {};
  endEvent();
  extension_.reset();
  unconfirmed_.clear();
  dueJoin_ = JoinReason::None;
  listener_.reset();
  autoCommit_.stop();

  link_.call([reason, departures](ConsumerDriver& driver) { driver.leave(reason, departures); });
}

}  // namespace klamm::consumer
