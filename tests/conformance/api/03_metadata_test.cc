// Metadata, key 3.

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class Metadata : public Topics {};

TEST_F(Metadata, DescribesATopicInEveryVersion) {
  protocol::MetadataRequest request;
  request.topics.emplace().emplace_back().name = topic_;
  for (std::int16_t version = 0; version <= 13; ++version) {
    SCOPED_TRACE(version);
    const auto response = client_.call(request, version);
    EXPECT_EQ(response.brokers.at(0).nodeId, 1);
    EXPECT_EQ(response.clusterId.has_value(), version >= 2);
    const auto& topic = response.topics.at(0);
    EXPECT_EQ(topic.topicId, version < 10 ? Uuid() : topicId_);
    ASSERT_EQ(topic.partitions.size(), 2U);
    EXPECT_EQ(topic.partitions[0].leaderId, 1);
    EXPECT_THAT(topic.partitions[0].isrNodes, ElementsAre(1));
  }
}

TEST_F(Metadata, AnEmptyListMeansAllTopicsOnlyInVersion0) {
  protocol::MetadataRequest request;
  request.topics.emplace();
  EXPECT_FALSE(client_.call(request, /*version=*/0).topics.empty());
  EXPECT_TRUE(client_.call(request, /*version=*/1).topics.empty());
}

TEST_F(Metadata, RejectsUnknownAndInvalidTopics) {
  EXPECT_EQ(metadataOf(uniqueName("unknown")).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(metadataOf("not a topic").errorCode, ErrorCode::InvalidTopicException);
  protocol::MetadataRequest request;
  request.topics.emplace().push_back({kUnknownId, std::nullopt});
  EXPECT_EQ(client_.call(request, /*version=*/12).topics.at(0).errorCode, ErrorCode::UnknownTopicId);
}

}  // namespace
}  // namespace klamm::conformance
