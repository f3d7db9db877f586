// ListPartitionReassignments, key 46.

#include "protocol/46_list_partition_reassignments.h"

#include "conformance/api/controller.h"
#include "protocol/19_create_topics.h"
#include "protocol/45_alter_partition_reassignments.h"

namespace klamm::conformance {
namespace {

class ListPartitionReassignments : public Controller {};

TEST_F(ListPartitionReassignments, ListsOnlyPartitionsThatAreMoving) {
  const std::string topic = uniqueName("moving");
  EXPECT_EQ(
      client_.call(protocol::CreateTopicsRequest{.topics = {{topic, 2, 1}}}, /*version=*/7).topics.at(0).errorCode,
      ErrorCode::None);
  registerBroker();
  protocol::ListPartitionReassignmentsRequest request;
  request.topics.emplace().push_back({topic, {0, 1, 2}});
  EXPECT_EQ(client_.call(request, /*version=*/0).topics.size(), 0U);

  protocol::AlterPartitionReassignmentsRequest move;
  move.topics.push_back({topic, {{1, std::vector{kAbsentBroker}}}});
  EXPECT_EQ(client_.call(move, /*version=*/0).responses.at(0).partitions.at(0).errorCode, ErrorCode::None);
  const auto moving = client_.call(request, /*version=*/0).topics.at(0).partitions;
  deleteTopic(client_, topic);
  ASSERT_EQ(moving.size(), 1U);
  EXPECT_THAT(moving[0].replicas, ElementsAre(kAbsentBroker, 1));
  EXPECT_THAT(moving[0].addingReplicas, ElementsAre(kAbsentBroker));
  EXPECT_THAT(moving[0].removingReplicas, ElementsAre(1));
}

}  // namespace
}  // namespace klamm::conformance
