#include "sim/clients/fake_broker/groups.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {
namespace {

/// group.initial.rebalance.delay.ms
constexpr Millis kInitialDelay{100};

}  // namespace

ErrorCode Group::check(const std::string& member, std::int32_t generation) const {
  if (!members_.contains(member)) return ErrorCode::UnknownMemberId;
  return generation == generation_ ? ErrorCode::None : ErrorCode::IllegalGeneration;
}

// ---- join -----------------------------------------------------------------------------------------------------------

void Group::join(const protocol::JoinGroupRequest& request, const std::string& client,
                 Reply<protocol::JoinGroupResponse> reply) {
  if (request.memberId.empty()) {
    ++lastMember_;
    const std::string id = client + "-" + std::to_string(lastMember_);
    members_.erase(id);
    reply({.errorCode = ErrorCode::MemberIdRequired, .memberId = id});
    return;
  }
  const bool isKnown = members_.contains(request.memberId);
  const bool wasIssuedHere = request.memberId.starts_with(client + "-");
  if (!isKnown && (!wasIssuedHere || dropped_.contains(request.memberId))) {
    reply({.errorCode = ErrorCode::UnknownMemberId, .memberId = request.memberId});
    return;
  }
  if (members_.empty()) notBefore_ = world_.now() + kInitialDelay;
  Member& member = members_[request.memberId];
  const bool isSame = isKnown && member.protocols == request.protocols;
  member.protocols = request.protocols;
  member.sessionTimeout = Millis(request.sessionTimeoutMs);
  member.rebalanceTimeout = Millis(request.rebalanceTimeoutMs);
  member.lastHeartbeat = world_.now();
  member.joining = std::move(reply);
  if (!isKnown) watch(request.memberId);
  const bool mustRebalance = !isSame || (state_ == State::Stable && request.memberId == leader_);
  if ((state_ == State::Stable || state_ == State::Completing) && !mustRebalance) {
    respondToJoin(request.memberId, member);  // the member missed the earlier response
    return;
  }
  if (state_ != State::Preparing) prepare(request.memberId + " joins");
  completeIfAllJoined();
}

void Group::prepare(const std::string& why) {
  world_.trace().logEvent("group {} rebalances: {}", name_, why);
  state_ = State::Preparing;
  Duration timeout = {};
  for (auto& [id, member] : members_) {
    timeout = std::max(timeout, member.rebalanceTimeout);
    if (const auto reply = std::exchange(member.syncing, nullptr)) reply({.errorCode = ErrorCode::RebalanceInProgress});
  }
  world_.in(timeout, [this, number = ++rebalances_] {
    if (number == rebalances_ && state_ == State::Preparing) complete();
  });
}

void Group::completeIfAllJoined() {
  if (state_ != State::Preparing) return;
  const bool all =
      std::all_of(members_.begin(), members_.end(), [](const auto& entry) { return entry.second.joining != nullptr; });
  if (!all) return;
  if (world_.now() >= notBefore_) {
    complete();
    return;
  }
  world_.at(notBefore_, [this] { completeIfAllJoined(); });
}

void Group::complete() {
  std::erase_if(members_, [this](const auto& entry) {
    if (entry.second.joining != nullptr) return false;
    world_.trace().logEvent("group {} goes on without {}, which has not joined in time", name_, entry.first);
    dropped_.insert(entry.first);
    return true;
  });
  ++generation_;
  ++rebalances_;
  state_ = members_.empty() ? State::Empty : State::Completing;
  if (members_.empty()) return;
  if (!members_.contains(leader_)) leader_ = members_.begin()->first;
  protocol_ = members_.begin()->second.protocols.front().name;
  world_.trace().logEvent("group {} has generation {} with {} members, {} leads", name_, generation_, members_.size(),
                          leader_);
  for (auto& [id, member] : members_) respondToJoin(id, member);
}

void Group::respondToJoin(const std::string& id, Member& member) {
  protocol::JoinGroupResponse response;
  response.generationId = generation_;
  response.protocolType = "consumer";
  response.protocolName = protocol_;
  response.leader = leader_;
  response.memberId = id;
  member.lastHeartbeat = world_.now();
  if (id == leader_) {
    for (const auto& [other, joined] : members_)
      response.members.push_back({.memberId = other, .metadata = joined.protocols.front().metadata});
  }
  std::exchange(member.joining, nullptr)(std::move(response));
}

// ---- sync -----------------------------------------------------------------------------------------------------------

void Group::sync(const protocol::SyncGroupRequest& request, Reply<protocol::SyncGroupResponse> reply) {
  ErrorCode error = check(request.memberId, request.generationId);
  if (error == ErrorCode::None && state_ == State::Preparing) error = ErrorCode::RebalanceInProgress;
  if (error != ErrorCode::None) {
    reply({.errorCode = error});
    return;
  }
  Member& self = members_[request.memberId];
  self.lastHeartbeat = world_.now();
  self.syncing = std::move(reply);
  if (state_ == State::Completing && request.memberId != leader_) return;
  if (state_ == State::Completing) {
    for (auto& [id, member] : members_) member.assignment = {};
    for (const auto& assigned : request.assignments) {
      if (const auto at = members_.find(assigned.memberId); at != members_.end())
        at->second.assignment = assigned.assignment;
    }
    state_ = State::Stable;
  }
  for (auto& [id, member] : members_) {
    const auto respond = std::exchange(member.syncing, nullptr);
    if (respond == nullptr) continue;
    member.lastHeartbeat = world_.now();
    respond({.protocolType = "consumer", .protocolName = protocol_, .assignment = member.assignment});
  }
  stored_ = members_;
  storedGeneration_ = generation_;
}

// ---- life -----------------------------------------------------------------------------------------------------------

ErrorCode Group::heartbeat(const std::string& member, std::int32_t generation) {
  const ErrorCode error = check(member, generation);
  if (error != ErrorCode::None) return error;
  members_[member].lastHeartbeat = world_.now();
  return state_ == State::Preparing ? ErrorCode::RebalanceInProgress : ErrorCode::None;
}

ErrorCode Group::leave(const std::string& member) {
  if (!members_.contains(member)) return ErrorCode::UnknownMemberId;
  remove(member, "leaves");
  return ErrorCode::None;
}

void Group::remove(const std::string& id, const std::string& why) {
  dropped_.insert(id);
  members_.erase(id);
  if (members_.empty()) {
    state_ = State::Empty;
    ++generation_;
    ++rebalances_;
    stored_.clear();
    return;
  }
  if (state_ != State::Preparing) prepare(id + " " + why);
  completeIfAllJoined();
}

/// A member that is waiting for a rebalance does not time out.
void Group::watch(const std::string& id) {
  const auto at = members_.find(id);
  if (at == members_.end()) return;
  Member& member = at->second;
  if (member.joining != nullptr) member.lastHeartbeat = world_.now();
  if (member.lastHeartbeat + member.sessionTimeout <= world_.now()) {
    remove(id, "is silent");
    return;
  }
  world_.at(member.lastHeartbeat + member.sessionTimeout, [this, id = id] { watch(id); });
}

void Group::moved() {
  for (auto& [id, member] : members_) {
    if (const auto reply = std::exchange(member.joining, nullptr)) reply({.errorCode = ErrorCode::NotCoordinator});
    if (const auto reply = std::exchange(member.syncing, nullptr)) reply({.errorCode = ErrorCode::NotCoordinator});
  }
  members_ = stored_;
  generation_ = storedGeneration_;
  state_ = members_.empty() ? State::Empty : State::Stable;
  ++rebalances_;
  for (auto& [id, member] : members_) {
    member.lastHeartbeat = world_.now();
    watch(id);
  }
}

ErrorCode Group::mayCommit(const std::string& member, std::int32_t generation) {
  if (members_.empty() && generation < 0) return ErrorCode::None;
  const ErrorCode error = check(member, generation);
  if (error != ErrorCode::None) return error;
  members_[member].lastHeartbeat = world_.now();
  return state_ == State::Completing ? ErrorCode::RebalanceInProgress : ErrorCode::None;
}

}  // namespace klamm::sim
