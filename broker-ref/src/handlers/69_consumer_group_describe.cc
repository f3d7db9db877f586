// ConsumerGroupDescribe: v0-1
// * Returns each consumer group's epochs and members, with their current and target assignments (KIP-848)
// * A classic group is GROUP_ID_NOT_FOUND. Admin clients then send DescribeGroups
// * A group is hidden by TOPIC_AUTHORIZATION_FAILED if its assignments have a topic that the client may not describe
// Version notes:
// * v1: each member's protocol (KIP-1099)

#include "protocol/69_consumer_group_describe.h"

#include "handlers/group_description.h"

namespace klamm::broker::handlers {
namespace {

struct ConsumerGroupDescribe : GroupDescription<ConsumerGroupDescribe, protocol::ConsumerGroupDescribeRequest> {
  static constexpr auto kDescribe = &coordinator::GroupCoordinator::describeConsumerGroups;
  static bool isEnabled(const BrokerContext& broker) { return broker.groups.servesConsumerGroups(); }
  static auto assignmentsOf(const Response::Member& member) {
    return std::array{&member.assignment, &member.targetAssignment};
  }
};

}  // namespace

KLAMM_HANDLER(ConsumerGroupDescribe)

}  // namespace klamm::broker::handlers
