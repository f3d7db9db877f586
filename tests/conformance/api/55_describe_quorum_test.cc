// DescribeQuorum, key 55.

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

TEST(DescribeQuorum, ABrokerDescribesOnlyTheMetadataPartitionInEveryVersion) {
  RawClient client;
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    protocol::DescribeQuorumRequest request;
    auto& partition = addMetadataPartition(request.topics);
    const auto quorum = client.call(request, version).topics.at(0).partitions.at(0);
    EXPECT_EQ(quorum.leaderId, 1);
    EXPECT_GT(quorum.highWatermark, 0);
    EXPECT_GE(quorum.currentVoters.at(0).logEndOffset, quorum.highWatermark);
    partition.partitionIndex = 1;
    EXPECT_EQ(client.call(request, version).topics.at(0).partitions.at(0).errorCode,
              ErrorCode::UnknownTopicOrPartition);
  }
}

TEST(DescribeQuorum, RejectsEachEntryIfThereAreSeveral) {
  RawClient client;
  const protocol::DescribeQuorumRequest request{.topics = {{"__cluster_metadata", {{0}, {0}}}}};
  const auto partitions = client.call(request, /*version=*/2).topics.at(0).partitions;
  ASSERT_EQ(partitions.size(), 2U);
  for (const auto& partition : partitions) EXPECT_EQ(partition.errorCode, ErrorCode::UnknownTopicOrPartition);
}

}  // namespace
}  // namespace klamm::conformance
