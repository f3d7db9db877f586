// The application's side of a rebalance. Eager, cooperative and KIP-848 members all take this path.

#include <exception>
#include <utility>

#include "consumer/application/at_end.h"
#include "consumer/application/call_engine.h"
#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

NetworkConsumer::Turn NetworkConsumer::runGroupEvents(TimePoint now) {
  if (inGroupEvent_) return closed_ ? Turn::Blocked : Turn::Go;
  for (;;) {
    if (closed_ || closesInPoll()) return Turn::Blocked;  // closed by a listener or callback
    const bool isPending = isJoinPending();               // read first, so that the events of a finished call are seen
    if (!reconciliation_) takeGroupEvent();
    if (reconciliation_) {
      // While it waits, the partitions that stay keep delivering.
      if (!reconcile(now)) return reconciliation_->event.revokesAll || isPending ? Turn::Blocked : Turn::Go;
    } else if (dueJoin_) {
      startJoin();
    } else {
      return isPending ? Turn::Blocked : Turn::Go;
    }
  }
}

void NetworkConsumer::takeGroupEvent() {
  const MutexLock lock(shared_->mutex);
  if (shared_->groupEvents.empty()) return;
  reconciliation_ = Reconciliation{.event = std::move(shared_->groupEvents.front())};
  shared_->groupEvents.pop_front();
}

bool NetworkConsumer::reconcile(TimePoint now) {
  using Step = Reconciliation::Step;
  if (reconciliation_->event.kind == GroupEvent::Kind::Lead) {
    lead(*reconciliation_);
    return true;
  }
  const auto isAt = [this](Step step) { return reconciliation_ && !closed_ && reconciliation_->step == step; };
  const auto waits = [&] {
    const MutexLock lock(shared_->mutex);
    return mustWait(*reconciliation_, now);
  };
  if (isAt(Step::Stop)) stopRevoked(*reconciliation_, now);
  if (isAt(Step::Commit)) {
    if (waits()) return false;
    reconciliation_->step = Step::Revoke;
  }
  if (isAt(Step::Revoke)) revoke();
  if (isAt(Step::Release)) {
    if (waits()) return false;
    releaseRevoked();
  }
  if (isAt(Step::Assign)) adopt();
  if (!reconciliation_) return true;
  const GroupEvent& event = reconciliation_->event;
  const bool rejoins = event.rejoins && !closed_;
  if (!closed_) callEngine([event](Engine& engine) { engine.acknowledge(event); });
  if (rejoins) requestJoin();
  const std::exception_ptr thrown = reconciliation_->thrown;
  reconciliation_.reset();
  if (!thrown) return true;
  if (rejoins) startJoin();  // the group must not wait until the application polls again
  std::rethrow_exception(thrown);
}

/// Stops the records first, so that the commit covers everything that poll() has returned.
void NetworkConsumer::stopRevoked(Reconciliation& current, TimePoint now) {
  GroupEvent& event = current.event;
  OffsetMap offsets;
  {
    const MutexLock lock(shared_->mutex);
    if (event.revokesAll) event.revoked = shared_->subscriptions.assigned();
    shared_->subscriptions.markRevoked(event.revoked);
    if (event.commits && settings_.autoCommit) offsets = shared_->subscriptions.allConsumed();
  }
  current.giveUpAt = now + settings_.group.maxPollInterval;
  if (!offsets.empty() && event.revoked.empty())
    startAutoCommit(std::move(offsets), now);
  else if (!offsets.empty())
    current.commit = startAwaitedCommit(
        {.offsets = std::move(offsets), .givesUpOnDeletedTopics = true, .deadline = current.giveUpAt});
  current.step = Reconciliation::Step::Commit;
}

bool NetworkConsumer::mustWait(const Reconciliation& current, TimePoint now) const {
  if (now >= current.giveUpAt || shared_->lossIsUnreported()) return false;
  if (current.step == Reconciliation::Step::Release) return !extension_.expired();
  return current.step == Reconciliation::Step::Commit && current.commit && !current.commit->result;
}

template <class Call>
void NetworkConsumer::callApplication(Call call) {
  inGroupEvent_ = true;
  const AtEnd called([this] { inGroupEvent_ = false; });
  try {
    call();
  } catch (...) {
    if (!reconciliation_) throw;
    if (!reconciliation_->thrown) reconciliation_->thrown = std::current_exception();
  }
}

void NetworkConsumer::revoke() {
  {
    const MutexLock lock(shared_->mutex);
    if (shared_->lossIsUnreported()) return reconciliation_.reset();  // the Lose event reports these partitions too
  }
  const GroupEvent& event = reconciliation_->event;
  const bool lost = event.kind == GroupEvent::Kind::Lose;
  const bool revokesAll = event.revokesAll;
  const TopicPartitions revoked = event.revoked;  // copied, because the listener may unsubscribe
  if (!revoked.empty() || (revokesAll && !lost))
    callApplication([&] { notifyRevoked(revoked, lost, /*mayExtend=*/true); });
  if (!reconciliation_) return;
  reconciliation_->step = Reconciliation::Step::Release;
  if (reconciliation_->thrown) extension_.reset();  // this poll() must throw it
}

void NetworkConsumer::releaseRevoked() {
  const bool isExtended = !std::exchange(extension_, {}).expired();
  const MutexLock lock(shared_->mutex);
  if (isExtended && shared_->lossIsUnreported()) return reconciliation_.reset();  // the Lose event reports them
  const bool revokesAll = reconciliation_->event.revokesAll;
  reconciliation_->step = Reconciliation::Step::Assign;
  if (revokesAll) hasAssignment_ = false;
  shared_->subscriptions.dropRevoked();
  if (revokesAll) shared_->fetched.clear();
}

void NetworkConsumer::adopt() {
  const std::optional<GroupAssignment> assignment = reconciliation_->event.assignment;
  const TopicPartitions added = reconciliation_->event.added;
  {
    const MutexLock lock(shared_->mutex);
    const bool applies = assignment && !shared_->lossIsUnreported();
    if (applies) {
      assignee_ = assignment->member;
      shared_->subscriptions.assignByGroup(assignment->share.partitions);
    }
    reconciliation_->step = Reconciliation::Step::Acknowledge;
    if (!applies) return;
  }
  hasAssignment_ = true;
  nextAutoCommit_ = settings_.autoCommit ? clock_.now() + settings_.autoCommitInterval : TimePoint::max();
  if (assignment->assignor)
    callApplication([&] { assignment->assignor->onAssignment(assignment->share, assignment->member); });
  if (const auto listener = listener_)  // copied, because it may unsubscribe
    callApplication([&] { listener->onPartitionsAssigned(added); });
}

void NetworkConsumer::lead(Reconciliation& current) {
  const auto task = current.event.task;
  const std::uint64_t id = current.event.id;
  std::optional<Result<MemberAssignments>> result;
  callApplication([&] { result = task->run(); });
  if (!reconciliation_ || closed_) return;
  std::optional<MemberAssignments> assignments;
  if (result && *result) assignments = std::move(**result);
  callEngine([id, assignments = std::move(assignments)](Engine& engine) { engine.assigned(id, assignments); });
  const std::exception_ptr thrown = reconciliation_->thrown;
  reconciliation_.reset();
  if (thrown) std::rethrow_exception(thrown);
  if (*result) return;
  const MutexLock lock(shared_->mutex);
  shared_->raise(result->error());
}

void NetworkConsumer::startJoin() {
  auto pending = std::make_shared<Awaited<void>>();
  JoinData data;
  {
    const MutexLock lock(shared_->mutex);
    data.topics = shared_->subscriptions.topics();
    const auto isOldPattern = [](const RaisedError& one) {
      return one.error.code() == ErrorCode::InvalidRegularExpression;
    };
    if (dueJoin_.value_or(false)) std::erase_if(shared_->errors, isOldPattern);
  }
  const std::vector<std::string> topics(data.topics.begin(), data.topics.end());
  for (const auto& assignor : settings_.assignors) data.userData.push_back(assignor->subscriptionUserData(topics));
  demand(Demand::None);  // for the metadata of new topics
  callEngine([subscribed = dueJoin_.value_or(false), data = std::move(data),
              done = completing(pending)](Engine& engine) mutable {
    engine.join(subscribed, std::move(data));
    done({});
  });
  dueJoin_.reset();
  pendingJoin_ = std::move(pending);
}

bool NetworkConsumer::isJoinPending() {
  const MutexLock lock(shared_->mutex);
  if (pendingJoin_ && pendingJoin_->result) pendingJoin_.reset();
  return pendingJoin_ != nullptr;
}

void NetworkConsumer::notifyRevoked(const TopicPartitions& partitions, bool lost, bool mayExtend) {
  const auto listener = listener_;  // copied, because it may unsubscribe
  if (!listener || notifyingRevoked_) return;
  notifyingRevoked_ = true;
  mayExtend_ = mayExtend && !lost;
  const AtEnd notified([this] { notifyingRevoked_ = false; });
  if (lost)
    listener->onPartitionsLost(partitions);
  else
    listener->onPartitionsRevoked(partitions);
}

Error NetworkConsumer::extendRevocation(RevocationToken& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (!notifyingRevoked_) return Error(ErrorCode::IllegalState, "only onPartitionsRevoked() can extend a revocation");
  std::shared_ptr<const void> hold = mayExtend_ ? extension_.lock() : nullptr;
  if (mayExtend_ && !hold) {
    hold.reset(this, [weak = std::weak_ptr(shared_), home = home_](const void*) {
      const auto shared = weak.lock();
      if (!shared || !home.isHere()) return;
      const MutexLock lock(shared->mutex);
      shared->notify();
    });
    extension_ = hold;
  }
  out = RevocationToken(std::move(hold));
  return {};
}

/// As in Java, partitions count as lost if the listener could not commit them.
void NetworkConsumer::notifyLeaving(bool mayExtend) {
  TopicPartitions partitions;
  bool lost = false;
  {
    const MutexLock lock(shared_->mutex);
    partitions = shared_->subscriptions.assigned();
    lost = unwinding_ || shared_->groupMetadata.generationId < 0 || shared_->isRebalancing;
    if (reconciliation_ && reconciliation_->step == Reconciliation::Step::Release) {  // the listener knows of these
      for (const TopicPartition& revoked : reconciliation_->event.revoked) std::erase(partitions, revoked);
    }
  }
  if (!partitions.empty()) notifyRevoked(partitions, lost, mayExtend);
}

}  // namespace klamm::consumer
