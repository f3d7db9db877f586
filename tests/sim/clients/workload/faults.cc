#include "sim/clients/workload/faults.h"

#include <functional>
#include <utility>

#include "sim/clients/workload/draw.h"

namespace klamm::sim {
namespace {

/// The actions that start and end a fault.
struct FaultActions {
  std::function<void()> begin;
  std::function<void()> end = [] {};
};

FaultActions withCondition(Broker& broker, const std::string& how, std::function<void(BrokerCondition&)> change) {
  return {[&broker, how, change = std::move(change)] {
            broker.link().logEvent(how);
            change(broker.condition);
          },
          [&broker] {
            broker.link().logEvent("is back to normal");
            broker.condition = {};
          }};
}

void moveSome(Cluster& cluster, std::uint64_t bits) {
  const Topic* topic = cluster.image().topic(Context::kTopic);
  const auto partitions = topic == nullptr ? 0 : static_cast<std::int32_t>(topic->partitions.size());
  for (std::int32_t i = 0; i < partitions; ++i) {
    if (((bits >> (i % 32)) & 1) != 0) cluster.moveLeader(Context::kTopic, i);
  }
}

/// Lowers the limit once a larger batch is stored, and makes the producer retry that batch.
void rejectRetry(Context& context, const Fault& fault) {
  context.cluster.onAccepted = [&context, &fault, draw = std::make_shared<Draw>(fault.seed), isDone = false](
                                   const Request& request, std::int32_t partition, std::size_t bytes) mutable {
    if (isDone || bytes <= fault.limit || draw->onceIn(2)) return;
    isDone = true;
    Cluster& cluster = context.cluster;
    const auto soon = [&] {
      return std::min(context.world.now() + draw->time(0, 800), World::kStart + fault.isOverAt());
    };
    cluster.setMaxMessageBytes(Context::kTopic, fault.limit);
    // The broker may first store the batches that follow.
    context.world.in(std::chrono::microseconds(draw->oneOf({0, 0, 500})),
                     [from = request.from()] { from->reset("Connection reset by peer"); });
    const TimePoint stalledUntil = draw->onceIn(3) ? context.world.now() : soon();
    cluster.stallReplication(stalledUntil);
    if (draw->onceIn(3)) return;
    context.world.at(std::min(stalledUntil, soon()),
                     [&cluster, partition] { cluster.moveLeader(Context::kTopic, partition); });
  };
}

FaultActions withLowerLimit(Context& context, const Fault& fault) {
  return {[&context, &fault] {
            context.wantsFlood = true;
            if (fault.kind == FaultKind::RejectRetry) {
              rejectRetry(context, fault);
              return;
            }
            context.cluster.setMaxMessageBytes(Context::kTopic, fault.limit);
          },
          [&context] {
            context.cluster.onAccepted = {};
            context.cluster.setMaxMessageBytes(Context::kTopic, context.plan.maxMessageBytes);
          }};
}

FaultActions withLowBandwidth(Context& context, const Fault& fault) {
  const auto setAll = [&context](std::size_t bandwidth) {
    for (const auto& broker : context.cluster.brokers()) broker->link().setBandwidth(bandwidth);
  };
  return {[&context, &fault, setAll] {
            context.wantsFlood = true;
            setAll(fault.bandwidth);
          },
          [setAll] { setAll(Link::kUnlimited); }};
}

FaultActions withConnectionLimit(Link& link, std::uint64_t bits) {
  return {[&link, bits] {
            // A failed login would also fail the calls of the clients whose usual connection it hits.
            using enum Link::Excess;
            Draw draw(bits);
            const std::size_t limit = link.connections() + draw.oneOf({0U, 1U, 2U, 5U});
            link.limitConnections(limit, draw.oneOf({IsRefused, IsReset, Hangs}));
          },
          [&link] { link.limitConnections(Link::kUnlimited); }};
}

FaultActions actionsOf(Context& context, const Fault& fault) {
  Cluster& cluster = context.cluster;
  const int id = context.plan.brokerOf(fault);
  const std::uint64_t bits = fault.seed >> 8;
  Broker& broker = cluster.broker(id);
  const auto onceIn = static_cast<std::uint32_t>(1 + bits % 10);
  switch (fault.kind) {
    case FaultKind::Crash:
      return {[&cluster, id] { cluster.crash(id); }, [&cluster, id] { cluster.restart(id); }};
    case FaultKind::LosePower:
      return {[&cluster, id] { cluster.losePower(id); }, [&cluster, id] { cluster.restart(id); }};
    case FaultKind::Freeze:
      return {[&cluster, id] { cluster.freeze(id); }, [&cluster, id] { cluster.thaw(id); }};
    case FaultKind::CutLink:
      return {[&broker] { broker.link().cut(); }, [&broker] { broker.link().heal(); }};
    case FaultKind::SlowLink:
      return {[&broker, maximum = Millis(1 + bits % 400)] { broker.link().setDelay(Millis(1), maximum); },
              [&broker] { broker.link().setDelay(Link::kMin, Link::kMax); }};
    case FaultKind::Reset:
      return {[&broker] { broker.link().resetAll("Connection reset by peer"); }};
    case FaultKind::MoveLeaders:
      return {[&cluster, bits] { moveSome(cluster, bits); }};
    case FaultKind::MoveCoordinator:
      return {[&cluster] { cluster.moveCoordinator(); }};
    case FaultKind::LateResponses:
      return withCondition(broker, "responds late", [=](BrokerCondition& condition) {
        condition.lateOnceIn = onceIn;
        condition.lateBy = Millis(1 + bits % 3000);
      });
    case FaultKind::NoResponses:
      return withCondition(broker, "does not respond",
                           [=](BrokerCondition& condition) { condition.silentOnceIn = onceIn; });
    case FaultKind::DuplicateResponses:
      return withCondition(broker, "responds twice",
                           [=](BrokerCondition& condition) { condition.duplicateOnceIn = onceIn; });
    case FaultKind::Errors:
      return withCondition(broker, "responds with errors",
                           [=](BrokerCondition& condition) { condition.errorOnceIn = onceIn; });
    case FaultKind::Throttle:
      return withCondition(broker, "throttles", [=](BrokerCondition& condition) {
        condition.throttleOnceIn = onceIn;
        condition.throttleFor = Millis(1 + bits % 500);
      });
    case FaultKind::Recreate:
      return {[&cluster] { cluster.deleteTopic(Context::kTopic); },
              [&context] { context.cluster.createTopic(Context::kTopic, context.plan.partitions); }};
    case FaultKind::AddPartitions:
      return {[&cluster, more = 1 + static_cast<int>(bits % 3)] { cluster.addPartitions(Context::kTopic, more); }};
    case FaultKind::NoMemory:
      return {[&context] { context.isShortOfMemory = true; }, [&context] { context.isShortOfMemory = false; }};
    case FaultKind::FailHandshakes:
      return {[&cluster, bits] {
                cluster.failHandshakes(bits % 2 == 0 ? ErrorCode::TlsFailed : ErrorCode::SaslAuthenticationFailed);
              },
              [&cluster] { cluster.failHandshakes(ErrorCode::None); }};
    case FaultKind::DenyWrites:
      return {[&cluster] {
                cluster.denials = {{protocol::ApiKey::InitProducerId, ErrorCode::ClusterAuthorizationFailed},
                                   {protocol::ApiKey::Produce, ErrorCode::TopicAuthorizationFailed}};
              },
              [&cluster] { cluster.denials.clear(); }};
    case FaultKind::SwapAddresses:
      return {[&cluster, id, other = 1 + id % context.plan.brokers] { cluster.swapAddresses(id, other); }};
    case FaultKind::LowerLimit:
    case FaultKind::RejectRetry:
      return withLowerLimit(context, fault);
    case FaultKind::Retention:
      return {[&cluster, kept = static_cast<std::int64_t>(1 + bits % 20)] {
        cluster.deleteRecords(Context::kTopic, kept);
      }};
    case FaultKind::LowBandwidth:
      return withLowBandwidth(context, fault);
    case FaultKind::Backlog:  // the writers read it from the plan
      return {[&context] { context.world.trace().logEvent("a backlog begins"); }};
    case FaultKind::LimitConnections:
      return withConnectionLimit(broker.link(), bits);
  }
  return {};
}

}  // namespace

void scheduleFaults(Context& context) {
  for (const auto& broker : context.cluster.brokers()) broker->link().setMaxRequest(context.plan.maxRequestBytes);
  for (const Fault& fault : context.plan.faults) {
    const FaultActions actions = actionsOf(context, fault);
    context.world.in(fault.at, actions.begin);
    if (!fault.isForever) context.world.in(fault.at + fault.lasts, actions.end);
  }
}

}  // namespace klamm::sim
