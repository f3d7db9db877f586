#include "consumer/application/network_consumer.h"

#include <klamm/detail/cancellation.h>

#include <algorithm>
#include <exception>
#include <set>
#include <utility>

#include "base/time_limit.h"
#include "client/config/config_table.h"
#include "consumer/application/guard.h"
#include "consumer/common/first_exception.h"

namespace klamm::consumer {
namespace {

/// Kafka's default timeout for close().
constexpr Millis kCloseTimeout{30'000};

/// The exactly-once loops get the group's metadata just before they send their offsets. Returns an abortable error if
/// a topic has got a new id since the last poll, because the polled offsets may mean nothing under that id.
Error checkTransactionInput(ConsumerShared& shared) {
  const MutexLock lock(shared.mutex);
  if (!shared.holdsForTransactions) return {};
  for (const PartitionState* state : shared.subscriptions.partitions().marked()) {
    if (state->permission != FetchPermission::Records && !state->readFrom.isZero() && state->readFrom != state->topicId)
      return Error(ErrorCode::CommitFailed, "the topic of " + state->name->toString() + " has a new id");
  }
  return {};
}

}  // namespace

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
      closing_(settings_, *shared_, link_, commits_, reconciler_) {}

void NetworkConsumer::operator delete(NetworkConsumer* backend, std::destroying_delete_t) {
  const detail::CancellationGuard noCancel;
  if (!backend->owningProcess_.isCurrent()) return;
  backend->~NetworkConsumer();
  ::operator delete(backend);
}

NetworkConsumer::~NetworkConsumer() {
  try {
    (void)close(kCloseTimeout);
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

TimePoint NetworkConsumer::deadlineOf(Timeout timeout) const {
  const TimePoint now = clock_.now();
  return timeout ? after(now, *timeout) : now + settings_.apiTimeout;
}

void NetworkConsumer::wakeup() noexcept {
  if (!owningProcess_.isCurrent()) return;  // the descriptor is shared with the parent
  shared_->requestWakeup();
}

// ---- subscription ---------------------------------------------------------------------------------------------------

Error NetworkConsumer::checkHasGroup() const {
  if (settings_.hasGroup) return {};
  return Error(ErrorCode::InvalidGroupId,
               "to use the group management or offset commit APIs, you must provide a valid group.id in the consumer "
               "configuration");
}

Error NetworkConsumer::checkSubscribable() const {
  if (settings_.group.protocol == GroupProtocol::Classic && settings_.assignors.empty())
    return Error(ErrorCode::IllegalState, "cannot subscribe, because partition.assignment.strategy is empty");
  return checkHasGroup();
}

Error NetworkConsumer::subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (topics.empty()) return unsubscribe();
  if (Error error = checkSubscribable()) return error;
  for (const std::string& topic : topics) {
    if (topic.find_first_not_of(" \t\r\n") == std::string::npos)
      return Error(ErrorCode::IllegalArgument, "topic collection to subscribe to cannot contain null or empty topic");
  }
  std::set<std::string> wanted(topics.begin(), topics.end());
  {
    const MutexLock lock(shared_->mutex);
    auto& subscriptions = shared_->subscriptions;
    if (subscriptions.type() != SubscriptionType::Topics || subscriptions.topics() != wanted) {
      if (auto status = subscriptions.subscribe(std::move(wanted)); !status) return status.error();
      reconciler_.requestJoin(JoinReason::NewSubscription);
    }
  }
  reconciler_.setListener(std::move(listener));
  return {};
}

Error NetworkConsumer::subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkSubscribable()) return error;
  if (regex.empty()) return Error(ErrorCode::IllegalArgument, "topic pattern to subscribe to cannot be empty");
  {
    const MutexLock lock(shared_->mutex);
    if (!shared_->subscriptions.isSubscribedTo(regex)) {
      if (auto status = shared_->subscriptions.subscribePattern(regex); !status) return status.error();
      reconciler_.requestJoin(JoinReason::NewSubscription);
    }
  }
  reconciler_.setListener(std::move(listener));
  return {};
}

Error NetworkConsumer::subscribeOnBroker(SubscriptionPattern pattern, std::shared_ptr<RebalanceListener> listener) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (settings_.group.protocol != GroupProtocol::Consumer) {
    return Error(ErrorCode::IllegalState,
                 "a SubscriptionPattern requires group.protocol=consumer; in a classic group, use subscribePattern()");
  }
  if (Error error = checkHasGroup()) return error;
  if (pattern.pattern.empty())
    return Error(ErrorCode::IllegalArgument, "topic pattern to subscribe to cannot be empty");
  {
    const MutexLock lock(shared_->mutex);
    if (shared_->subscriptions.brokerPattern() != pattern.pattern) {
      if (auto status = shared_->subscriptions.subscribeOnBroker(std::move(pattern.pattern)); !status)
        return status.error();
      reconciler_.requestJoin(JoinReason::NewSubscription);
    }
  }
  reconciler_.setListener(std::move(listener));
  return {};
}

Error NetworkConsumer::unsubscribe() {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (draining_) return Error(ErrorCode::IllegalState, "a deserializer must not call unsubscribe()");
  FirstException thrown;
  // The listener can still commit.
  thrown.run([&] { reconciler_.notifyLeaving(closing_.abandonsRecords(), /*mayExtend=*/false); });
  unfinished_.forget();  // their positions are dropped, so nothing can commit them
  if (!closing_.isClosed()) {
    pollIntervalCheck_.reset();
    reconciler_.leave("the consumer unsubscribed from all topics");
  }
  thrown.rethrow();
  return {};
}

Error NetworkConsumer::assign(TopicPartitions partitions) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (partitions.empty()) return unsubscribe();
  for (const TopicPartition& partition : partitions) {
    if (partition.topic.find_first_not_of(" \t\r\n") == std::string::npos)
      return Error(ErrorCode::IllegalArgument, "topic partitions to assign to cannot have null or empty topic");
  }
  // The last chance to commit the partitions being dropped.
  if (unfinished_.empty() && !hasOnlyTaken_) autoCommit_.commitIfDue(clock_.now());
  {
    const MutexLock lock(shared_->mutex);
    if (auto status = shared_->subscriptions.assignByUser(partitions); !status) return status.error();
  }
  membership_ = {};
  if (!autoCommit_.isStarted()) autoCommit_.start(clock_.now());
  return {};
}

Error NetworkConsumer::assignment(TopicPartitions& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  const MutexLock lock(shared_->mutex);
  out = shared_->subscriptions.assigned();
  return {};
}

Error NetworkConsumer::subscription(std::vector<std::string>& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  const MutexLock lock(shared_->mutex);
  const auto& topics = shared_->subscriptions.topics();
  out.assign(topics.begin(), topics.end());
  return {};
}

Error NetworkConsumer::groupMetadata(ConsumerGroupMetadata& out) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (Error error = checkHasGroup()) return error;
  if (Error error = depth_ == 1 ? checkTransactionInput(*shared_) : Error()) return error;  // not in a listener
  if (settings_.group.protocol == GroupProtocol::Consumer && membership_.hasAssignment) {
    // The epoch may rise between polls, but only after the application has given up what it had to.
    const MutexLock lock(shared_->mutex);
    membership_.member.generationId = std::max(membership_.member.generationId, shared_->groupMetadata.generationId);
  }
  out = membership_.member;
  out.groupId = settings_.group.groupId;
  out.groupInstanceId = settings_.group.instanceId;
  return {};
}

Error NetworkConsumer::enforceRebalance(std::string reason) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  if (settings_.group.protocol == GroupProtocol::Consumer) {
    thread_->log().warn("enforceRebalance() has no effect with group.protocol=consumer");
    return {};
  }
  if (!settings_.hasGroup)
    return Error(ErrorCode::IllegalState, "tried to force a rebalance but consumer does not have a group");
  link_.call([reason = std::move(reason)](ConsumerDriver& driver) { driver.rebalance(reason); });
  reconciler_.requestJoin(JoinReason::Rejoin);
  return {};
}

Error NetworkConsumer::extendRevocation(RevocationToken& out) {
  const Guard guard(*this);
  return guard.error() ? guard.error() : reconciler_.extendRevocation(out);
}

// ---- closing --------------------------------------------------------------------------------------------------------

Error NetworkConsumer::close(const CloseOptions& options) {
  if (!owningProcess_.isCurrent()) return {};  // a child that exits must not take its parent out of the group
  const Guard guard(*this);
  if (!guard.entered()) return guard.error();
  if (closing_.isClosed()) return checkTimeout(options.timeout);
  if (Error error = closing_.begin(options, /*hasUnfinishedRecords=*/!unfinished_.empty())) return error;
  closing_.runToEnd();
  return {};
}

Error NetworkConsumer::closeAsync(const CloseOptions& options, DoneCallback callback) {
  const Guard guard(*this);
  if (!guard.entered()) return guard.error();
  if (Error error = closing_.begin(options, /*hasUnfinishedRecords=*/false)) return error;
  putBackDropped();
  unfinished_.finishAll();
  if (callback) closing_.whenClosed(std::move(callback));
  return {};
}

}  // namespace klamm::consumer
