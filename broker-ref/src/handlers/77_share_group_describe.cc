// ShareGroupDescribe: v1
// * Returns each share group's epochs and members. Another type of group is GROUP_ID_NOT_FOUND
// * A group is hidden by TOPIC_AUTHORIZATION_FAILED if its assignments have a topic that the client may not describe

#include "protocol/77_share_group_describe.h"

#include "handlers/group_description.h"
#include "share/share_services.h"

namespace klamm::broker::handlers {
namespace {

struct ShareGroupDescribe : GroupDescription<ShareGroupDescribe, protocol::ShareGroupDescribeRequest> {
  static constexpr auto kDescribe = &coordinator::GroupCoordinator::describeShareGroups;
  static bool isEnabled(const BrokerContext& broker) { return broker.shares->isEnabled(); }
  static auto assignmentsOf(const Response::Member& member) { return std::array{&member.assignment}; }
};

}  // namespace

KLAMM_HANDLER(ShareGroupDescribe)

}  // namespace klamm::broker::handlers
