#include "faults/fault_request_handler.h"

#include "coordinator/group_coordinator.h"
#include "handlers/broker_context.h"

namespace klamm::broker::faults {
namespace {

using OrderDone = std::function<void(ErrorCode, std::string)>;

/// Names the members and the pending member ids that an order selects.
[[nodiscard]] protocol::LeaveGroupRequest selectMembers(const coordinator::GroupMap& groups, const Order& order) {
  protocol::LeaveGroupRequest request{.groupId = order.groupId};
  const auto add = [&](const std::string& id, const std::string& clientId) {
    if (order.instanceId.value_or(clientId) == clientId)
      request.members.push_back({.memberId = id, .reason = "expire-members has ended its session"});
  };
  const auto group = groups.find(order.groupId);
  if (group == groups.end()) return request;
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
  return request;
}

/// Leaving removes members with the same code as a session timeout, but does not spare those with a parked request.
void expireMembers(BrokerContext& broker, const Order& order, ExpirationRunner& expiration, const OrderDone& done) {
  const auto finish = [done = done, group = order.groupId](const protocol::LeaveGroupResponse& response) {
    done(response.errorCode, fmt::format("cannot change group {}: {}", group, errorName(response.errorCode)));
  };
  coordinator::ShardRuntime<coordinator::GroupShard>* runtime = nullptr;
  const ErrorCode error = broker.groups.shards().find(order.groupId, runtime);
  if (error != ErrorCode::None) {
    finish({.errorCode = error});
    return;
  }
  broker.groups.shards().run(*runtime, [&](coordinator::GroupShard& shard, coordinator::Moment now) {
    if (expiration.lastExpiry.first != order.rackId)
      expiration.lastExpiry = {order.rackId, selectMembers(shard.groups(), order)};
    const auto share = shard.shares().find(order.groupId);
    if (!share) return shard.leave(expiration.lastExpiry.second, finish, now);
    coordinator::GroupResult result;
    for (const auto& member : expiration.lastExpiry.second.members)
      shard.shares().remove(**share, member.memberId, *member.reason, result);
    result.reply<protocol::LeaveGroupResponse>(finish, {});
    return result;
  });
}

void carryOut(const Order& order, BrokerContext& broker, ExpirationRunner& expiration, const OrderDone& done) {
  const auto task = static_cast<Task>(order.memberEpoch);
  if (task == Task::ExpireMembers) {
    expireMembers(broker, order, expiration, done);
    return;
  }
  Status status;
  if (task == Task::EndTransactions) status = expiration.endTransactions(broker);
  if (task == Task::StartChecks) expiration.startChecks(broker);
  if (task == Task::FinishChecks) status = expiration.finishChecks(broker);
  status ? done(ErrorCode::None, "") : done(status.error().code(), status.error().context());
}

}  // namespace

bool serveOrder(const server::Dispatch& dispatch, FaultContext node, ExpirationRunner& expiration) {
  if (dispatch.broker.retention == nullptr) return false;  // a controller listener
  if (dispatch.request.api != Order::kApiKey || dispatch.request.clientId != kInjectorClientId) {
    expiration.catchUp(dispatch.broker);
    return false;
  }
  const OrderDone done = [dispatch](ErrorCode error, std::string reason) {
    const Order::Response response{.errorCode = error,
                                   .errorMessage = std::move(reason),
                                   .memberEpoch = sumOfLeaderEpochs(*dispatch.broker.image)};
    dispatch.target->respond(protocol::asMessage(response), dispatch.request.apiVersion);
  };
  const Order order = protocol::decode<Order>(dispatch.body, dispatch.request.apiVersion).value_or(Order());
  std::uint64_t key = nameHash(order.memberId);
  if (key == 0 || !node.faultTable->orders[node.slot].compare_exchange_strong(key, 0))
    done(ErrorCode::InvalidRequest, "this client id is reserved for fault commands");
  else
    carryOut(order, dispatch.broker, expiration, done);
  return true;
}

}  // namespace klamm::broker::faults
