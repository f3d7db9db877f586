// DescribeTopicPartitions, key 75.

#include "protocol/75_describe_topic_partitions.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class DescribeTopicPartitions : public Topics {};

TEST_F(DescribeTopicPartitions, PagesWithACursor) {
  protocol::DescribeTopicPartitionsRequest request{.topics = {{topic_}}, .responsePartitionLimit = 1};
  const auto first = client_.call(request, /*version=*/0);
  EXPECT_EQ(first.topics.at(0).partitions.size(), 1U);
  request.cursor = protocol::DescribeTopicPartitionsRequest::Cursor{first.nextCursor.value().topicName,
                                                                    first.nextCursor->partitionIndex};
  const auto second = client_.call(request, /*version=*/0);
  EXPECT_EQ(second.topics.at(0).partitions.at(0).partitionIndex, 1);
  EXPECT_FALSE(second.nextCursor.has_value());
}

TEST_F(DescribeTopicPartitions, RejectsUnknownTopicsAndCursors) {
  protocol::DescribeTopicPartitionsRequest request{.topics = {{uniqueName("unknown")}}};
  EXPECT_EQ(client_.call(request, /*version=*/0).topics.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
  request.cursor = protocol::DescribeTopicPartitionsRequest::Cursor{topic_, 0};
  EXPECT_EQ(client_.call(request, /*version=*/0).topics.at(0).errorCode, ErrorCode::InvalidRequest);
  request.topics[0].name = topic_;
  request.cursor->partitionIndex = -1;
  EXPECT_EQ(client_.call(request, /*version=*/0).topics.at(0).errorCode, ErrorCode::InvalidRequest);
}

}  // namespace
}  // namespace klamm::conformance
