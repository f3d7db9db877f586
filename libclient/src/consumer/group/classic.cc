#include "consumer/group/classic.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "client/cause.h"
#include "client/reaction.h"
#include "consumer/group/consumer_protocol.h"
#include "consumer/needs_report.h"

namespace klamm::consumer {

using client::Reaction;
using protocol::ApiKey;

namespace {

constexpr const char* kProtocolType = "consumer";
/// How much longer than the rebalance itself a JoinGroup may take (Kafka's JOIN_GROUP_TIMEOUT_LAPSE).
constexpr auto kJoinLapse = std::chrono::seconds(5);
/// When many members join, new rebalances can interrupt several SyncGroups in a row.
constexpr int kSyncsWithoutBackoff = 3;
/// How long the leader waits for the metadata of topics that only other members subscribe to.
constexpr auto kMetadataTimeout = std::chrono::seconds(5);

std::int32_t millis(Duration duration) {
  return static_cast<std::int32_t>(
      std::min<std::int64_t>(std::chrono::duration_cast<Millis>(duration).count(), 0x7FFFFFFF));
}

}  // namespace

ClassicMembership::ClassicMembership(GroupSettings settings, std::vector<std::shared_ptr<PartitionAssignor>> assignors,
                                     Random& random)
    : settings_(std::move(settings)), assignors_(std::move(assignors)), random_(random) {}

void ClassicMembership::transitionTo(State to) {
  kStates.move(state_, to);
  step_.end();  // ignore any response that belongs to the previous state
  mayJoin_ = false;
}

bool ClassicMembership::heartbeats() const noexcept {
  return hasGeneration() && (state_ == State::Stable || state_ == State::Releasing || state_ == State::Assigning ||
                             state_ == State::Syncing);
}

// ---- events ---------------------------------------------------------------------------------------------------------

void ClassicMembership::subscribe(const std::set<std::string>& topics, TimePoint now) {
  topics_ = topics;
  failed_ = {};
  if (state_ == State::Out) {
    lastPolled_ = now;
    rejoinReason_.clear();
    transitionTo(State::Joining);  // nothing is owned yet: nothing to release
    return;
  }
  if (joinedTopics_ != topics_) rejoin("the subscription has changed", now);
}

void ClassicMembership::allowJoin(TimePoint now) {
  if (failed_ && state_ == State::Out) {
    if (failed_.code() == ErrorCode::FencedInstanceId) {
      events_.push_back({GroupEvent::Kind::Fail, {}, failed_});
    } else {
      failed_ = {};
      lastPolled_ = now;
      backOff(now);
      transitionTo(State::Joining);
    }
  }
  mayJoin_ = wantsToJoin();
}

void ClassicMembership::released(TimePoint now) {
  if (state_ != State::Releasing && state_ != State::Silent) return;
  lastPolled_ = std::max(lastPolled_, now);  // only poll() releases partitions, so this counts as a poll
  transitionTo(State::Joining);
}

void ClassicMembership::leave(const std::string& reason, TimePoint) {
  if (state_ != State::Out && state_ != State::Silent && !memberId_.empty() && !settings_.instanceId)
    sendLeaveGroup(reason);
  transitionTo(State::Out);
  failed_ = {};
  memberId_.clear();
  generation_ = -1;
  leads_ = false;
  groupTopics_.clear();
  joinedTopics_.clear();
  events_.clear();
}

void ClassicMembership::rebalance(const std::string& reason, TimePoint now) {
  if (state_ != State::Out) rejoin(reason.empty() ? "rebalance enforced by user" : reason, now);
}

void ClassicMembership::rejoin(const std::string& reason, TimePoint) {
  if (state_ == State::Stable) {
    rejoinReason_ = reason;
    events_.push_back({hasGeneration() ? GroupEvent::Kind::Revoke : GroupEvent::Kind::Lose, {}, {}});
    transitionTo(State::Releasing);
  } else if (state_ == State::Joining || state_ == State::Assigning || state_ == State::Syncing) {
    rejoinAgain_ = true;
  }
}

/// A member that is already joining takes part in that rebalance. Joining again would start another one.
void ClassicMembership::followRebalance(const std::string& reason, TimePoint now) {
  if (state_ == State::Stable) rejoin(reason, now);
}

void ClassicMembership::loseGeneration(bool resetMemberId, const std::string& reason, TimePoint) {
  if (resetMemberId) memberId_.clear();
  generation_ = -1;
  rejoinReason_ = reason;
  leads_ = false;
  if (state_ == State::Stable) {
    events_.push_back({GroupEvent::Kind::Lose, {}, {}});
    transitionTo(State::Releasing);
  } else if (state_ == State::Releasing) {
    // If the application has not started to handle a Revoke event yet, report the partitions as lost instead.
    for (GroupEvent& event : events_) {
      if (event.kind == GroupEvent::Kind::Revoke) event.kind = GroupEvent::Kind::Lose;
    }
  } else if (state_ != State::Out && state_ != State::Silent) {
    transitionTo(State::Joining);
  }
}

void ClassicMembership::failFatally(Error error) {
  const bool owned = state_ == State::Stable || state_ == State::Releasing;
  transitionTo(State::Out);
  generation_ = -1;
  memberId_.clear();
  leads_ = false;
  failed_ = error;
  if (owned) events_.push_back({GroupEvent::Kind::Lose, {}, {}});
  events_.push_back({GroupEvent::Kind::Fail, {}, std::move(error)});
}

/// Reports a failure that is unlikely to pass to the application, even though the request is retried.
void ClassicMembership::reportFailure(const Error& error) {
  if (!needsReport(error) || (error.code() == ErrorCode::MalformedResponse && failures_ > 0)) return;
  events_.push_back({GroupEvent::Kind::Fail, {}, error});
}

void ClassicMembership::clusterChanged(const client::Snapshot& cluster, TimePoint now) {
  cluster_ = cluster;
  if (state_ == State::Assigning) {
    tryToAssign(now);
  } else if (leads_ && state_ == State::Stable) {
    std::set<std::string> topics = groupTopics_;
    topics.insert(joinedTopics_.begin(), joinedTopics_.end());
    if (partitionCounts(topics) != assignedCounts_) rejoin("cached metadata has changed", now);
  }
}

void ClassicMembership::coordinatorFound(TimePoint now) {
  coordinatorKnown_ = true;
  lastHeard_ = now;
}

void ClassicMembership::coordinatorFailed(const Error& why, TimePoint now) {
  mayJoin_ = false;
  if (isAuthenticationFailure(why) && state_ != State::Out) reportFailure(why);  // as in Java, the generation stays
  if (why.retriable() || why.code() == ErrorCode::RequestTimedOut || isAuthenticationFailure(why))
    backOff(now);
  else if (state_ != State::Out)
    failFatally(why);
}

void ClassicMembership::commitRefused(ErrorCode code, std::int32_t generation, TimePoint now) {
  if (generation != generation_ || state_ == State::Out) return;  // stale generation
  const Reaction reaction = client::reactionTo(ApiKey::OffsetCommit, code);
  if (reaction == Reaction::Fence)
    failFatally(client::errorAbout(code, "group.instance.id " + settings_.instanceId.value_or("")));
  else if (reaction == Reaction::Rejoin)
    followRebalance("offset commit failed since group is already rebalancing", now);
  else
    loseGeneration(reaction == Reaction::LoseMember,
                   "encountered " + std::string(errorName(code)) + " from OFFSET_COMMIT response", now);
}

void ClassicMembership::backOff(TimePoint now) {
  const ExponentialBackoff backoff{settings_.retryBackoff, settings_.retryBackoffMax};
  retryAt_ = now + backoff.after(++failures_, random_);
}

// ---- JoinGroup ------------------------------------------------------------------------------------------------------

void ClassicMembership::onResponse(const PendingResponse::Ticket& ticket, Result<GroupResponse> response,
                                   TimePoint now) {
  if (!response && (client::reactionTo(ApiKey::Heartbeat, response.error().code()) == Reaction::FindCoordinator ||
                    isAuthenticationFailure(response.error())))
    loseCoordinator();
  if (heartbeat_.end(ticket)) {
    onHeartbeat(std::move(response), now);
  } else if (step_.end(ticket)) {
    if (state_ == State::Joining)
      onJoin(std::move(response), now);
    else if (state_ == State::Syncing)
      onSync(std::move(response), now);
  }
}

void ClassicMembership::onJoin(Result<GroupResponse> response, TimePoint now) {
  if (!response) {
    if (response.error().code() == ErrorCode::UnsupportedVersion) return failFatally(response.error());
    reportFailure(response.error());
    backOff(now);
    return;
  }
  auto* join = std::get_if<protocol::JoinGroupResponse>(&*response);
  if (join == nullptr) return;
  if (join->errorCode == ErrorCode::None)
    joined(*join, now);
  else
    joinFailed(*join, now);
}

void ClassicMembership::joinFailed(const protocol::JoinGroupResponse& response, TimePoint now) {
  const ErrorCode code = response.errorCode;
  if (code == ErrorCode::MemberIdRequired) {  // KIP-394: rejoin immediately with the assigned id
    mayJoin_ = memberId_.empty();             // this is still the same attempt
    if (!memberId_.empty()) backOff(now);
    memberId_ = response.memberId;
    generation_ = -1;
    rejoinReason_ = "need to re-join with the given member-id: " + memberId_;
    return;
  }
  const Reaction reaction = client::reactionTo(ApiKey::JoinGroup, code);
  switch (reaction) {
    case Reaction::LoseMember:
    case Reaction::LoseGeneration: {
      const bool hadNone = reaction == Reaction::LoseMember ? memberId_.empty() : generation_ < 0;
      if (hadNone) backOff(now);  // an identical request would fail again
      if (reaction == Reaction::LoseMember) memberId_.clear();
      generation_ = -1;
      return;
    }
    case Reaction::FindCoordinator:
      loseCoordinator();
      [[fallthrough]];
    case Reaction::Retry:
      backOff(now);
      return;
    default:
      failFatally(client::errorAbout(code, "joining group '" + settings_.groupId + "'"));
  }
}

void ClassicMembership::joined(protocol::JoinGroupResponse& response, TimePoint now) {
  const auto chosen = std::find_if(assignors_.begin(), assignors_.end(),
                                   [&](const auto& assignor) { return assignor->name() == response.protocolName; });
  if ((response.protocolType && *response.protocolType != kProtocolType) || chosen == assignors_.end()) {
    failFatally(Error(ErrorCode::InconsistentGroupProtocol, "group '" + settings_.groupId + "' chose the protocol '" +
                                                                response.protocolName.value_or("") + "'"));
    return;
  }
  failures_ = 0;
  memberId_ = response.memberId;
  generation_ = response.generationId;
  protocolName_ = *response.protocolName;
  lastHeard_ = now;
  nextHeartbeat_ = now + settings_.heartbeatInterval;
  assignments_.clear();
  members_.clear();
  groupTopics_.clear();
  leads_ = response.leader == memberId_;
  skipsAssignment_ = response.skipAssignment;
  if (!leads_) {
    transitionTo(State::Syncing);
    return;
  }
  for (const auto& member : response.members) {
    auto subscription = decodeSubscription(member.metadata);
    if (!subscription) {
      failFatally(Error(subscription.error().code(),
                        "the metadata of member '" + member.memberId + "': " + subscription.error().context()));
      return;
    }
    subscription->groupInstanceId = member.groupInstanceId;
    groupTopics_.insert(subscription->topics.begin(), subscription->topics.end());
    members_[member.memberId] = std::move(*subscription);
  }
  transitionTo(State::Assigning);
  metadataDeadline_ = now + kMetadataTimeout;
  tryToAssign(now);
}

std::map<std::string, std::int32_t> ClassicMembership::partitionCounts(const std::set<std::string>& topics) const {
  std::map<std::string, std::int32_t> counts;
  if (!cluster_) return counts;
  for (const std::string& topic : topics) {
    const client::TopicMetadata* known = cluster_->topic(topic);
    if (known != nullptr && !known->partitions.empty())
      counts[topic] = static_cast<std::int32_t>(known->partitions.size());
  }
  return counts;
}

void ClassicMembership::tryToAssign(TimePoint now) {
  const bool allKnown =
      cluster_ && std::all_of(groupTopics_.begin(), groupTopics_.end(),
                              [&](const std::string& topic) { return cluster_->topic(topic) != nullptr; });
  if (allKnown || now >= metadataDeadline_) assign(now);
}

void ClassicMembership::assign(TimePoint) {
  assignedCounts_ = partitionCounts(groupTopics_);
  if (!skipsAssignment_) {
    const auto assignor = std::find_if(assignors_.begin(), assignors_.end(),
                                       [&](const auto& one) { return one->name() == protocolName_; });
    PartitionsByTopic topics;
    for (const auto& [topic, count] : assignedCounts_) topics[topic] = cluster_->partitionInfos(topic);
    const MemberAssignments shares = (*assignor)->assign(topics, members_);
    for (const auto& [member, subscription] : members_) {
      const auto share = shares.find(member);
      auto bytes = encodeAssignment(share == shares.end() ? TopicPartitions{} : share->second.partitions);
      if (!bytes) {
        failFatally(bytes.error());
        return;
      }
      auto& entry = assignments_.emplace_back();
      entry.memberId = member;
      entry.assignment = std::move(*bytes);
    }
  }
  members_.clear();
  transitionTo(State::Syncing);
}

void ClassicMembership::sendJoin(GroupActions& actions) {
  protocol::JoinGroupRequest join;
  join.groupId = settings_.groupId;
  join.sessionTimeoutMs = millis(settings_.sessionTimeout);
  join.rebalanceTimeoutMs = millis(settings_.maxPollInterval);
  join.memberId = memberId_;
  join.groupInstanceId = settings_.instanceId;
  join.protocolType = kProtocolType;
  if (!rejoinReason_.empty()) join.reason = rejoinReason_.substr(0, 255);
  MemberSubscription subscription;
  subscription.topics.assign(topics_.begin(), topics_.end());
  subscription.generationId = generation_;
  subscription.rackId = settings_.rack;
  for (const auto& assignor : assignors_) {
    auto bytes = encodeSubscription(subscription);
    if (!bytes) {
      failFatally(bytes.error());
      return;
    }
    auto& entry = join.protocols.emplace_back();
    entry.name = std::string(assignor->name());
    entry.metadata = std::move(*bytes);
  }
  joinedTopics_ = topics_;
  rejoinAgain_ = false;
  mayJoin_ = false;
  const Duration timeout = std::max(settings_.requestTimeout, settings_.maxPollInterval + kJoinLapse);
  actions.requests.push_back({std::move(join), step_.begin(), timeout});
}

// ---- SyncGroup ------------------------------------------------------------------------------------------------------

void ClassicMembership::sendSync(GroupActions& actions) {
  protocol::SyncGroupRequest sync;
  sync.groupId = settings_.groupId;
  sync.generationId = generation_;
  sync.memberId = memberId_;
  sync.groupInstanceId = settings_.instanceId;
  sync.protocolType = kProtocolType;
  sync.protocolName = protocolName_;
  sync.assignments = assignments_;
  actions.requests.push_back({std::move(sync), step_.begin(), settings_.requestTimeout + settings_.maxPollInterval});
}

void ClassicMembership::onSync(Result<GroupResponse> response, TimePoint now) {
  if (!response) {
    transitionTo(State::Joining);
    reportFailure(response.error());
    backOff(now);
    return;
  }
  const auto* sync = std::get_if<protocol::SyncGroupResponse>(&*response);
  if (sync == nullptr) return;
  if (sync->errorCode == ErrorCode::None)
    synced(*sync, now);
  else
    syncFailed(sync->errorCode, now);
}

void ClassicMembership::synced(const protocol::SyncGroupResponse& response, TimePoint now) {
  if ((response.protocolType && *response.protocolType != kProtocolType) ||
      (response.protocolName && *response.protocolName != protocolName_)) {
    failFatally(
        client::errorAbout(ErrorCode::InconsistentGroupProtocol, "SyncGroup of group '" + settings_.groupId + "'"));
    return;
  }
  auto partitions = decodeAssignment(response.assignment);
  if (!partitions) {
    failFatally(Error(partitions.error().code(),
                      "the assignment of group '" + settings_.groupId + "': " + partitions.error().context()));
    return;
  }
  lastHeard_ = now;
  failedSyncs_ = 0;
  assignments_.clear();
  rejoinReason_.clear();
  events_.push_back({GroupEvent::Kind::Assign, std::move(*partitions), {}, generation_});
  transitionTo(State::Stable);
  if (rejoinAgain_ || joinedTopics_ != topics_) {
    rejoinAgain_ = false;
    rejoin("the subscription has changed", now);
  } else if (leads_ && cluster_) {
    clusterChanged(cluster_, now);  // it may have changed while the group synchronised
  }
}

void ClassicMembership::syncFailed(ErrorCode code, TimePoint now) {
  const Reaction reaction = client::reactionTo(ApiKey::SyncGroup, code);
  const bool tooOften = ++failedSyncs_ > kSyncsWithoutBackoff;
  switch (reaction) {
    case Reaction::Rejoin:
      if (tooOften) backOff(now);
      transitionTo(State::Joining);
      rejoinReason_ = "the group began another rebalance";
      return;
    case Reaction::LoseMember:
    case Reaction::LoseGeneration:
      if (tooOften) backOff(now);
      loseGeneration(reaction == Reaction::LoseMember,
                     "encountered " + std::string(errorName(code)) + " from SYNC_GROUP response", now);
      return;
    case Reaction::FindCoordinator:
      loseCoordinator();
      [[fallthrough]];
    case Reaction::Retry:
      transitionTo(State::Joining);
      backOff(now);
      return;
    default:
      failFatally(client::errorAbout(code, "synchronising group '" + settings_.groupId + "'"));
  }
}

// ---- Heartbeat and the time -----------------------------------------------------------------------------------------

void ClassicMembership::onHeartbeat(Result<GroupResponse> response, TimePoint now) {
  const auto* heartbeat = response ? std::get_if<protocol::HeartbeatResponse>(&*response) : nullptr;
  if (heartbeat == nullptr) {
    if (!response && isAuthenticationFailure(response.error())) reportFailure(response.error());
    nextHeartbeat_ = now + settings_.retryBackoff;
    return;
  }
  const Reaction reaction = client::reactionTo(ApiKey::Heartbeat, heartbeat->errorCode);
  switch (reaction) {
    case Reaction::Accept:
      lastHeard_ = now;
      return;
    case Reaction::Rejoin:
      lastHeard_ = now;
      followRebalance("group is already rebalancing", now);
      return;
    case Reaction::LoseGeneration:
    case Reaction::LoseMember:
      if (heartbeats()) {
        loseGeneration(reaction == Reaction::LoseMember,
                       "encountered " + std::string(errorName(heartbeat->errorCode)) + " from HEARTBEAT response", now);
      }
      return;
    case Reaction::FindCoordinator:
      return loseCoordinator();
    case Reaction::Retry:
      nextHeartbeat_ = now + settings_.retryBackoff;
      return;
    default:
      failFatally(client::errorAbout(heartbeat->errorCode, "heartbeat in group '" + settings_.groupId + "'"));
  }
}

void ClassicMembership::pollHeartbeat(GroupActions& actions, TimePoint now) {
  if (!heartbeats()) return;
  if (lastHeard_ + settings_.sessionTimeout <= now) {
    loseCoordinator();  // no response within the session timeout, so it may have moved
    lastHeard_ = now;
  }
  if (!heartbeat_.isOpen() && nextHeartbeat_ <= now && coordinatorKnown_) {
    protocol::HeartbeatRequest heartbeat;
    heartbeat.groupId = settings_.groupId;
    heartbeat.generationId = generation_;
    heartbeat.memberId = memberId_;
    heartbeat.groupInstanceId = settings_.instanceId;
    nextHeartbeat_ = now + settings_.heartbeatInterval;
    actions.requests.push_back(
        {std::move(heartbeat), heartbeat_.begin(), std::min(settings_.requestTimeout, settings_.sessionTimeout)});
  }
  if (!coordinatorKnown_) actions.needsCoordinator = true;  // the next heartbeat is sent once it is found
  const bool waitsForTime = !heartbeat_.isOpen() && coordinatorKnown_;
  actions.wakeAt = std::min(
      {actions.wakeAt, waitsForTime ? nextHeartbeat_ : TimePoint::max(), lastHeard_ + settings_.sessionTimeout});
}

void ClassicMembership::checkPollInterval(GroupActions& actions, TimePoint now) {
  if (state_ == State::Out || state_ == State::Silent) return;
  const TimePoint deadline = lastPolled_ + settings_.maxPollInterval;
  if (deadline > now) {
    actions.wakeAt = std::min(actions.wakeAt, deadline);
    return;
  }
  // A static member does not leave, since it may return before its session expires. Both static and dynamic members
  // stop sending heartbeats.
  if (!settings_.instanceId && !memberId_.empty()) sendLeaveGroup("consumer poll timeout has expired.");
  transitionTo(State::Silent);
  generation_ = -1;
  if (!settings_.instanceId) memberId_.clear();
  leads_ = false;
  events_.clear();
  events_.push_back({GroupEvent::Kind::Lose, {}, {}});
}

void ClassicMembership::sendLeaveGroup(const std::string& reason) {
  protocol::LeaveGroupRequest& request = leave_.emplace();
  request.groupId = settings_.groupId;
  auto& member = request.members.emplace_back();
  member.memberId = memberId_;
  member.groupInstanceId = settings_.instanceId;
  if (!reason.empty()) member.reason = reason.substr(0, 255);
}

GroupActions ClassicMembership::poll(TimePoint now) {
  GroupActions actions;
  checkPollInterval(actions, now);
  if (state_ == State::Assigning) {
    tryToAssign(now);
    actions.wakeAt = std::min(actions.wakeAt, metadataDeadline_);
  }
  const bool wantsToSend = (wantsToJoin() && mayJoin_) || (state_ == State::Syncing && !step_.isOpen());
  if (wantsToSend && retryAt_ > now) {
    actions.wakeAt = std::min(actions.wakeAt, retryAt_);
  } else if (wantsToSend && !coordinatorKnown_) {
    actions.needsCoordinator = true;
  } else if (wantsToSend) {
    if (state_ == State::Joining)
      sendJoin(actions);
    else
      sendSync(actions);
  }
  pollHeartbeat(actions, now);
  actions.events = std::exchange(events_, {});
  actions.leave = std::exchange(leave_, std::nullopt);
  actions.forgetCoordinator = std::exchange(forgetCoordinator_, false);
  return actions;
}

ConsumerGroupMetadata ClassicMembership::metadata() const {
  return {settings_.groupId, generation_, memberId_, settings_.instanceId};
}

}  // namespace klamm::consumer
