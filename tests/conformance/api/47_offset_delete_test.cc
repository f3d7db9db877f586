// OffsetDelete, key 47.

#include "conformance/api/groups.h"

namespace klamm::conformance {
namespace {

class OffsetDelete : public Groups {
 protected:
  protocol::OffsetDeleteResponse deleteOffset(const std::string& group, const std::string& topic,
                                              std::int32_t partition = 0) {
    protocol::OffsetDeleteRequest request;
    request.groupId = group;
    request.topics.emplace_back();
    request.topics.back().name = topic;
    request.topics.back().partitions.emplace_back();
    request.topics.back().partitions.back().partitionIndex = partition;
    return client_.call(request, /*version=*/0);
  }
  static ErrorCode outcome(const protocol::OffsetDeleteResponse& response) {
    return response.topics.front().partitions.front().errorCode;
  }
};

TEST_F(OffsetDelete, RejectsTopicsThatAMemberSubscribesTo) {
  const std::string member = joinAndSync();
  EXPECT_EQ(commit(member, 1), ErrorCode::None);
  EXPECT_EQ(outcome(deleteOffset(group_, topic_)), ErrorCode::GroupSubscribedToTopic);
  EXPECT_EQ(outcome(deleteOffset(group_, "__consumer_offsets")), ErrorCode::None);
  EXPECT_EQ(leave(member), ErrorCode::None);
  EXPECT_EQ(outcome(deleteOffset(group_, topic_)), ErrorCode::None);
}

// kafka-go labels its subscription as version 1, but writes the fields of version 0.
TEST_F(OffsetDelete, ReadsTheTopicsOfASubscriptionThatLacksTheFieldsOfItsVersion) {
  std::string bytes(asText(subscription({topic_}).view()));
  bytes[1] = 1;
  protocol::JoinGroupRequest request = joinRequest({});
  request.protocols.front().metadata = Buffer::copyOf(bytes);
  ASSERT_EQ(client_.call(request, /*version=*/3).errorCode, ErrorCode::None);
  EXPECT_EQ(outcome(deleteOffset(group_, topic_)), ErrorCode::GroupSubscribedToTopic);
  EXPECT_EQ(outcome(deleteOffset(group_, "__consumer_offsets")), ErrorCode::None);
}

TEST_F(OffsetDelete, RejectsGroupsAndTopicsThatDoNotExist) {
  EXPECT_EQ(deleteOffset(group_, topic_).errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(deleteOffset(group_, "no-such-topic").errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(deleteOffset("", topic_).errorCode, ErrorCode::InvalidGroupId);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  EXPECT_EQ(outcome(deleteOffset(group_, "no-such-topic")), ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(outcome(deleteOffset(group_, topic_, 9)), ErrorCode::UnknownTopicOrPartition);
}

TEST_F(OffsetDelete, RejectsNonConsumerGroupsWithMembers) {
  EXPECT_EQ(join({.version = 3, .type = "connect"}).errorCode, ErrorCode::None);
  EXPECT_EQ(deleteOffset(group_, topic_).errorCode, ErrorCode::NonEmptyGroup);
}

}  // namespace
}  // namespace klamm::conformance
