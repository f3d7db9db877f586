// OffsetCommit, key 8.

#include "conformance/api/groups.h"

namespace klamm::conformance {
namespace {

class OffsetCommit : public Groups {};

TEST_F(OffsetCommit, IsAcceptedInEveryVersionFromAMemberAndFromOutsideAnEmptyGroup) {
  for (std::int16_t version = 2; version <= 10; ++version)
    EXPECT_EQ(commit("", kNoGeneration, version), ErrorCode::None) << version;
  const std::string member = joinAndSync();
  for (std::int16_t version = 2; version <= 10; ++version)
    EXPECT_EQ(commit(member, 1, version), ErrorCode::None) << version;
}

TEST_F(OffsetCommit, RejectsUnknownMembersAndOtherGenerations) {
  const std::string member = joinAndSync();
  EXPECT_EQ(commit(member, 9), ErrorCode::IllegalGeneration);
  EXPECT_EQ(commit("stranger", 1), ErrorCode::UnknownMemberId);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::UnknownMemberId);
  auto request = commitRequest(member, 1);
  request.groupInstanceId = "nobody";
  EXPECT_EQ(commit(request, /*version=*/9), ErrorCode::UnknownMemberId);
}

TEST_F(OffsetCommit, IsRejectedBetweenJoinAndSync) {
  const auto joined = joinRetryingWithMemberId({});
  EXPECT_EQ(commit(joined.memberId, joined.generationId), ErrorCode::RebalanceInProgress);
}

TEST_F(OffsetCommit, RejectsAMemberThatLeft) {
  const std::string member = joinAndSync();
  EXPECT_EQ(leave(member), ErrorCode::None);
  EXPECT_EQ(commit(member, 1), ErrorCode::UnknownMemberId);
  EXPECT_EQ(commit(member, kNoGeneration), ErrorCode::None);
}

TEST_F(OffsetCommit, RejectsAnUnknownGroupWithAVersionSpecificError) {
  EXPECT_EQ(commit("member", 1, /*version=*/8), ErrorCode::IllegalGeneration);
  EXPECT_EQ(commit("member", 1, /*version=*/9), ErrorCode::GroupIdNotFound);
}

TEST_F(OffsetCommit, ReportsUnknownTopicsAndPartitionsIndividually) {
  auto request = commitRequest("", kNoGeneration);
  request.topics.back().partitions.resize(3, request.topics.back().partitions.front());
  request.topics.back().partitions[1].partitionIndex = 9;
  request.topics.back().partitions[2].partitionIndex = -1;
  request.topics.push_back(request.topics.front());
  request.topics.back().name = "no-such-topic";
  const auto response = client_.call(request, /*version=*/9);
  ASSERT_EQ(response.topics.size(), 2U);
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      const bool exists = topic.name == topic_ && partition.partitionIndex == 0;
      EXPECT_EQ(partition.errorCode, exists ? ErrorCode::None : ErrorCode::UnknownTopicOrPartition);
    }
  }
}

TEST_F(OffsetCommit, ReportsAnUnknownTopicId) {
  auto request = commitRequest("", kNoGeneration);
  request.topics.back().topicId = {.high = 1, .low = 2};
  EXPECT_EQ(commit(request, /*version=*/10), ErrorCode::UnknownTopicId);
  request.topics.back().topicId = {};
  EXPECT_EQ(commit(request, /*version=*/10), ErrorCode::UnknownTopicId);
}

TEST_F(OffsetCommit, RejectsMetadataLongerThan4096Characters) {
  auto request = commitRequest("", kNoGeneration);
  request.topics.back().partitions.back().committedMetadata = std::string(4096, 'x');
  EXPECT_EQ(commit(request, /*version=*/9), ErrorCode::None);
  request.topics.back().partitions.back().committedMetadata = std::string(4097, 'x');
  EXPECT_EQ(commit(request, /*version=*/9), ErrorCode::OffsetMetadataTooLarge);
}

}  // namespace
}  // namespace klamm::conformance
