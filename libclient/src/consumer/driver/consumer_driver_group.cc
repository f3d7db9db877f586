// The part of the driver that drives the group membership.

#include <type_traits>
#include <utility>

#include "consumer/driver/consumer_driver.h"
#include "protocol/field_versions.h"

namespace klamm::consumer {
namespace {

/// In version 0 of ConsumerGroupHeartbeat, a preview, the broker chooses the member id.
constexpr std::int16_t kFirstStableHeartbeat = 1;

std::string listed(const TopicPartitions& partitions) {
  std::string line;
  for (const TopicPartition& partition : partitions) line += " " + partition.toString();
  return partitions.empty() ? " no partitions" : line;
}

/// Formats the event as one log line, or returns nothing if it is not worth one.
std::string describe(const GroupEvent& event, const SubscriptionState& subscriptions) {
  if (event.kind == GroupEvent::Kind::Lose)
    return subscriptions.assignedCount() == 0 ? "" : "lost:" + listed(subscriptions.assigned());
  std::string line = event.revokesAll || !event.revoked.empty() ? "to be revoked:" + listed(event.revoked) : "";
  if (!event.assignment) return line;
  return line + (line.empty() ? "" : "; ") + "assigned in generation " +
         std::to_string(event.assignment->member.generationId) + ":" + listed(event.assignment->share.partitions);
}

template <class Response>
bool renewsSession(const Response& response) {
  return response.errorCode == ErrorCode::None || (std::is_same_v<Response, protocol::HeartbeatResponse> &&
                                                   response.errorCode == ErrorCode::RebalanceInProgress);
}

bool renewsSession(const protocol::DescribeGroupsResponse&) { return false; }

template <class Request>
void measureGroupRequest(ConsumerShared& shared, TimePoint now) {
  const MutexLock lock(shared.mutex);
  if constexpr (std::is_same_v<Request, protocol::JoinGroupRequest>) shared.metrics.onRebalanceBegun(now);
  if constexpr (std::is_same_v<Request, protocol::HeartbeatRequest> ||
                std::is_same_v<Request, protocol::ConsumerGroupHeartbeatRequest>)
    shared.metrics.heartbeatSentAt = now;
}

/// Counts the response to a JoinGroup or SyncGroup. MemberIdRequired is a normal step of a member's first join.
template <class Response>
void measureRebalance(ConsumerShared& shared, const Result<Response>& response, TimePoint now) {
  const ErrorCode code = response ? response->errorCode : response.error().code();
  const MutexLock lock(shared.mutex);
  if (code != ErrorCode::None && code != ErrorCode::MemberIdRequired) shared.metrics.onRebalanceFailed();
  if (code == ErrorCode::None && std::is_same_v<Response, protocol::SyncGroupResponse>)
    shared.metrics.onRebalanceDone(now);
}

/// Counts an event of a KIP-848 member.
void measureReconciliation(ConsumerMetrics& metrics, const GroupEvent& event, TimePoint now) {
  if (event.kind == GroupEvent::Kind::Reconcile) metrics.onRebalanceBegun(now);
  if (event.kind != GroupEvent::Kind::Lose) return;
  metrics.onRebalanceFailed();
  metrics.rebalanceBegunAt.reset();
}

template <class Response>
Error groupError(const Response& response) {
  if constexpr (requires { response.errorMessage; })
    return {response.errorCode, response.errorMessage.value_or("")};
  else if constexpr (requires { response.errorCode; })
    return response.errorCode;
  else
    return {};
}

}  // namespace

void ConsumerDriver::runMembership(TimePoint now) {
  const auto node = coordinator_.node();
  if (node && !coordinatorWasKnown_) membership_->coordinatorFound(now);
  if (!node && coordinatorWasKnown_) membership_->coordinatorLost();
  coordinatorWasKnown_ = node.has_value();
  membership_->polled(TimePoint(TimePoint::duration(shared_.lastPoll.load(std::memory_order_relaxed))));
  GroupActions actions = membership_->poll(now);
  log_.polled(*membership_, actions);
  report(std::move(actions.events));
  if (actions.forgetCoordinator && node) {
    coordinator_.markUnknown(*node);
    needsAnotherRound_ = true;
  }
  if (actions.leave && !std::exchange(leave_, std::move(actions.leave))) ++pendingAtClose_;
  if (leave_) runLeave(now);
  KLAMM_CHECK(node || actions.requests.empty());
  if (node) {
    for (GroupRequest& request : actions.requests) send(std::move(request), *node);
  }
  if (actions.needsCoordinator) coordinator_.lookUpIfUnknown(now);
  if (actions.needsMetadata) {
    updateTopicsOfInterest();
    context_.metadata.requestUpdate("an assigned topic is unknown");
  }
  runAgainBy(actions.wakeAt);
}

void ConsumerDriver::runLeave(TimePoint now) {
  coordinator_.lookUpIfUnknown(now);
  if (!leave_) return;  // the lookup has failed at once
  if (const auto node = coordinator_.node()) {
    std::visit([&](auto&& request) { sendLeave(std::move(request), *node); }, *std::exchange(leave_, std::nullopt));
    requestFinished();
  } else if (closing_ && (now >= leaveBy_ || coordinator_.isLookupFailing())) {
    dropLeave();
  } else if (closing_) {
    runAgainBy(now + GroupCoordinatorLink::kWatchInterval);
  }
}

void ConsumerDriver::dropLeave() {
  if (!std::exchange(leave_, std::nullopt)) return;
  context_.log.info("group '{}': cannot leave without a coordinator; the session will expire", settings_.group.groupId);
  requestFinished();
}

/// Hands events to the next poll().
void ConsumerDriver::report(std::vector<GroupEvent> events) {
  std::vector<std::string> lines;
  {
    const MutexLock lock(shared_.mutex);
    shared_.groupMetadata = membership_->metadata();
    shared_.isRebalancing = membership_->rebalancing();
    shared_.sessionRenewedAt = sessionRenewedAt_;
    const bool awaited = std::exchange(shared_.memberAwaitsPoll, membership_->awaitsPoll());
    if (shared_.memberAwaitsPoll && !awaited) shared_.notify();
    if (departures_ != shared_.departures) return;  // the events belong to a subscription that has ended
    for (GroupEvent& event : events) {
      if (event.kind == GroupEvent::Kind::Fail) {
        shared_.raise(event.error);
        continue;
      }
      std::string line = context_.log.enabled(LogLevel::Info) ? describe(event, shared_.subscriptions) : "";
      if (!line.empty()) lines.push_back(std::move(line));
      if (settings_.group.protocol == GroupProtocol::Consumer)
        measureReconciliation(shared_.metrics, event, context_.clock.now());
      if (event.kind == GroupEvent::Kind::Lose) shared_.groupEvents.clear();
      shared_.groupEvents.push_back(std::move(event));
    }
    if (!events.empty()) shared_.notify();
  }
  for (const std::string& line : lines) context_.log.info("group '{}': {}", settings_.group.groupId, line);
}

template <class Request>
void ConsumerDriver::sendGroupRequest(Request request, PendingResponse::Ticket ticket, Duration timeout,
                                      client::NodeId node) {
  client::CallOptions options;
  options.timeout = timeout;
  constexpr bool isJoinOrSync =
      std::is_same_v<Request, protocol::JoinGroupRequest> || std::is_same_v<Request, protocol::SyncGroupRequest>;
  if constexpr (std::is_same_v<Request, protocol::ConsumerGroupHeartbeatRequest>)
    options.minVersion = kFirstStableHeartbeat;
  options.mayBeHeld = isJoinOrSync;
  if (isJoinOrSync) ++pendingJoinsAndSyncs_;
  const BootTime sentAt = context_.clock.bootTime();
  measureGroupRequest<Request>(shared_, context_.clock.now());
  context_.network.send<Request>(
      node, client::Channel::Coordinator, std::move(request), options,
      lifetime_.guard([this, ticket = std::move(ticket), sentAt, node](Result<typename Request::Response> response) {
        KLAMM_CHECK(!isJoinOrSync || pendingJoinsAndSyncs_ > 0);
        if (isJoinOrSync) --pendingJoinsAndSyncs_;
        if (response && renewsSession(*response)) sessionRenewedAt_ = std::max(sessionRenewedAt_, sentAt);
        const TimePoint now = context_.clock.now();
        if constexpr (isJoinOrSync) measureRebalance(shared_, response, now);
        log_.groupResponse(Request::kApiKey, node, response ? groupError(*response) : response.error(), now);
        if (response)
          membership_->onResponse(ticket, GroupResponse(std::move(*response)), now);
        else
          membership_->onResponse(ticket, klamm::fail(response.error()), now);
        run();
      }));
}

void ConsumerDriver::send(GroupRequest request, client::NodeId node) {
  std::visit(
      [&](auto&& body) {
        sendGroupRequest(std::forward<decltype(body)>(body), std::move(request.ticket), request.timeout, node);
      },
      std::move(request.body));
}

void ConsumerDriver::sendLeave(protocol::LeaveGroupRequest request, client::NodeId node) {
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  // A pending JoinGroup blocks its connection until the whole group has joined, so use another one.
  const client::Channel channel = pendingJoinsAndSyncs_ > 0 ? client::Channel::General : client::Channel::Coordinator;
  context_.network.sendBuilt<protocol::LeaveGroupRequest>(
      node, channel,
      [held = std::make_shared<protocol::LeaveGroupRequest>(std::move(request))](
          std::int16_t version) -> Result<protocol::LeaveGroupRequest> {
        protocol::LeaveGroupRequest built = *held;
        if (!protocol::versions::leave_group_request::kMembers.contains(version)) {
          built.memberId = built.members.front().memberId;
          built.members.clear();
        }
        return built;
      },
      options, lifetime_.guard([this](Result<protocol::LeaveGroupResponse>) { requestFinished(); }));
  ++pendingAtClose_;
}

void ConsumerDriver::sendLeave(protocol::ConsumerGroupHeartbeatRequest request, client::NodeId node) {
  client::CallOptions options;
  options.timeout = settings_.group.requestTimeout;
  options.minVersion = kFirstStableHeartbeat;
  context_.network.send<protocol::ConsumerGroupHeartbeatRequest>(
      node, client::Channel::Coordinator, std::move(request), options,
      lifetime_.guard([this](Result<protocol::ConsumerGroupHeartbeatResponse>) { requestFinished(); }));
  ++pendingAtClose_;
}

void ConsumerDriver::coordinatorChanged(const Status& status) {
  const TimePoint now = context_.clock.now();
  if (!status) {
    context_.log.info("group '{}': {}", settings_.group.groupId, status.error().message());
    membership_->coordinatorFailed(status.error(), now);
    dropLeave();
    if (!status.error().retriable() && commits_) commits_->fail(status.error());
  }
  run();
}

void ConsumerDriver::join(bool subscribed, JoinData data) {
  const TimePoint now = context_.clock.now();
  if (subscribed) takeSubscription(now);
  if (followsPattern()) context_.metadata.requestUpdate("joining with a pattern");
  membership_->allowJoin(std::move(data), now);
  run();
}

void ConsumerDriver::acknowledge(const GroupEvent& event) {
  if (settings_.group.protocol == GroupProtocol::Consumer && event.kind == GroupEvent::Kind::Reconcile) {
    const MutexLock lock(shared_.mutex);
    shared_.metrics.onRebalanceDone(context_.clock.now());
  }
  log_.revoked(event.revoked);
  commits_->release(event.revokesAll ? nullptr : &event.revoked);
  membership_->acknowledge(event.id, context_.clock.now());
  if (!event.rejoins) run();  // otherwise join() follows, with any new subscription
}

void ConsumerDriver::assigned(std::uint64_t event, const std::optional<MemberAssignments>& assignments) {
  membership_->assigned(event, assignments, context_.clock.now());
  run();
}

void ConsumerDriver::rebalance(const std::string& reason) {
  membership_->rebalance(reason);
  run();
}

/// A member that leaves of its own accord has neither completed nor failed its rebalance.
void ConsumerDriver::abandonRebalance() {
  const MutexLock lock(shared_.mutex);
  shared_.metrics.rebalanceBegunAt.reset();
}

void ConsumerDriver::leave(const std::string& reason, std::uint64_t departures) {
  departures_ = departures;
  abandonRebalance();
  if (commits_) commits_->release(nullptr);
  membership_->leave(reason, GroupMembershipOperation::Default);
  patternResolved_ = false;
  run();
}

}  // namespace klamm::consumer
