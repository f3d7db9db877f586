#include "faults/fault_request_handler.h"

#include <utility>

#include "coordinator/group_coordinator.h"
#include "handlers/broker_context.h"

namespace klamm::broker::faults {
namespace {

/// Names the members and the pending member ids that a request selects.
[[nodiscard]] protocol::LeaveGroupRequest selectMembers(const coordinator::GroupMap& groups,
                                                        const FaultRequest& request) {
  protocol::LeaveGroupRequest selection{.groupId = request.groupId};
  const auto add = [&](const std::string& id, const std::string& clientId) {
    if (request.memberClientId.empty() || request.memberClientId == clientId)
      selection.members.push_back({.memberId = id, .reason = "expire-members has ended its session"});
  };
  const auto group = groups.find(request.groupId);
  if (group == groups.end()) return selection;
  if (const auto* classic = std::get_if<coordinator::ClassicGroup>(&group->second)) {
    constexpr std::size_t kSuffix = 37;  // a pending id is the client id, a hyphen and a UUID
    for (const auto& [id, member] : classic->members()) add(id, member.clientId);
    for (const std::string& id : classic->pendingJoin()) add(id, id.substr(0, id.size() - kSuffix));
  } else if (const auto* share = std::get_if<coordinator::ShareGroup>(&group->second)) {
    for (const auto& [id, member] : share->members()) add(id, member.metadata.clientId);
  } else {
    for (const auto& [id, member] : std::get<coordinator::ConsumerGroup>(group->second).members())
      add(id, member.metadata.clientId);
  }
  return selection;
}

}  // namespace

void FaultRequestHandler::serve(BrokerContext& broker, const protocol::RequestFrame& frame, server::SendResponse send) {
  const Done done = [&broker, correlationId = frame.header.correlationId,
                     send = std::move(send)](const Status& status) {
    FaultResponse response{.leaderEpochSum = sumOfLeaderEpochs(*broker.image)};
    if (!status) {
      response.errorCode = status.error().code();
      response.errorMessage = status.error().context();
    }
    send(protocol::encodeResponse(response, /*version=*/0, correlationId));
  };
  const auto request = protocol::decode<FaultRequest>(frame.body, frame.version());
  if (!request) {
    done(fail(request.error()));
    return;
  }
  if (takeKey(request->oneTimeKey))
    execute(broker, *request, done);
  else
    done(fail(ErrorCode::InvalidRequest, "the request lacks the injector's key"));
}

bool FaultRequestHandler::takeKey(std::int64_t key) const {
  if (key == 0) return false;
  return node_.faultTable->oneTimeKeys[node_.slot].compare_exchange_strong(key, 0);
}

void FaultRequestHandler::execute(BrokerContext& broker, const FaultRequest& request, const Done& done) {
  switch (request.task) {
    case Task::ExpireMembers:
      expireMembers(broker, request, done);
      return;
    case Task::EndTransactions:
      done(expiration_.endTransactions(broker));
      return;
    case Task::StartChecks:
      expiration_.startChecks(broker);
      done(Status());
      return;
    case Task::FinishChecks:
      done(expiration_.finishChecks(broker));
      return;
  }
  done(fail(ErrorCode::InvalidRequest, "the task is unknown"));
}

/// Leaving removes members with the same code as a session timeout, but does not spare those with a parked request.
void FaultRequestHandler::expireMembers(BrokerContext& broker, const FaultRequest& request, const Done& done) {
  const auto finish = [done = done, group = request.groupId](const protocol::LeaveGroupResponse& response) {
    if (response.errorCode == ErrorCode::None)
      done(Status());
    else
      done(fail(response.errorCode, formatted("cannot change group {}: {}", group, errorName(response.errorCode))));
  };
  coordinator::ShardRuntime<coordinator::GroupShard>* runtime = nullptr;
  const ErrorCode error = broker.groups.shards().find(request.groupId, runtime);
  if (error != ErrorCode::None) {
    finish({.errorCode = error});
    return;
  }
  broker.groups.shards().run(*runtime, [&](coordinator::GroupShard& shard, coordinator::Moment now) {
    if (lastCommandId_ != request.commandId) {
      lastSelection_ = selectMembers(shard.groups(), request);
      lastCommandId_ = request.commandId;
    }
    const auto share = shard.shares().find(request.groupId);
    if (!share) return shard.leave(lastSelection_, finish, now);
    coordinator::GroupResult result;
    for (const auto& member : lastSelection_.members)
      shard.shares().remove(**share, member.memberId, *member.reason, result);
    result.reply<protocol::LeaveGroupResponse>(finish, {});
    return result;
  });
}

}  // namespace klamm::broker::faults
