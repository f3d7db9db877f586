// AlterPartition, key 56.

#include "protocol/56_alter_partition.h"

#include "conformance/api/controller.h"
#include "conformance/api/topics.h"
#include "protocol/19_create_topics.h"

namespace klamm::conformance {
namespace {

class AlterPartition : public Controller {};

TEST_F(AlterPartition, AcceptsChangesOnlyFromTheLeaderInEveryVersion) {
  const std::string topic = uniqueName("altered");
  const Uuid id =
      client_.call(protocol::CreateTopicsRequest{.topics = {{topic, 1, 1}}}, /*version=*/7).topics.at(0).topicId;
  const std::int64_t epoch = registerBroker();
  for (std::int16_t version = 2; version <= 3; ++version) {
    SCOPED_TRACE(version);
    protocol::AlterPartitionRequest request{kAbsentBroker, epoch};
    request.topics.push_back({id, {{.partitionIndex = 0}, {.partitionIndex = 1}}});
    request.topics.push_back({kUnknownId, {{.partitionIndex = 0}}});
    const auto topics = client_.call(request, version).topics;
    EXPECT_EQ(topics.at(0).partitions.at(0).errorCode, ErrorCode::InvalidRequest);
    EXPECT_EQ(topics.at(0).partitions.at(1).errorCode, ErrorCode::UnknownTopicOrPartition);
    EXPECT_EQ(topics.at(1).partitions.at(0).errorCode, ErrorCode::UnknownTopicId);
    --request.brokerEpoch;
    EXPECT_EQ(client_.call(request, version).errorCode, ErrorCode::StaleBrokerEpoch);
  }
  deleteTopic(client_, topic);
}

}  // namespace
}  // namespace klamm::conformance
