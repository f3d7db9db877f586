// OffsetFetch, key 9.

#include "conformance/api/groups.h"
#include "conformance/api/transactions.h"

namespace klamm::conformance {
namespace {

class OffsetFetch : public Groups {
 protected:
  protocol::OffsetFetchRequest request(std::int16_t version, bool all) const {
    protocol::OffsetFetchRequest request;
    if (version < 8) {
      request.groupId = group_;
      request.topics.emplace();
      if (all) {
        request.topics.reset();
        return request;
      }
      request.topics->emplace_back();
      request.topics->back().name = topic_;
      request.topics->back().partitionIndexes = {0, 1};
      return request;
    }
    request.groups.emplace_back();
    request.groups.back().groupId = group_;
    request.groups.back().topics.emplace();
    if (all) {
      request.groups.back().topics.reset();
      return request;
    }
    request.groups.back().topics->emplace_back();
    request.groups.back().topics->back().name = topic_;
    request.groups.back().topics->back().topicId = topicId_;
    request.groups.back().topics->back().partitionIndexes = {0, 1};
    return request;
  }
};

TEST_F(OffsetFetch, ReportsCommittedOffsetsInEveryVersion) {
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  for (std::int16_t version = 1; version <= 10; ++version) {
    const auto response = client_.call(request(version, /*all=*/false), version);
    const auto check = [&](const auto& topic) {
      ASSERT_EQ(topic.partitions.size(), 2U) << version;
      EXPECT_EQ(topic.partitions[0].committedOffset, 5);
      EXPECT_EQ(topic.partitions[0].metadata, "note");
      EXPECT_EQ(topic.partitions[1].committedOffset, -1);
      EXPECT_EQ(topic.partitions[1].metadata, "");
      EXPECT_EQ(topic.partitions[1].errorCode, ErrorCode::None);
    };
    if (version < 8)
      check(response.topics.front());
    else
      check(response.groups.front().topics.front());
  }
}

TEST_F(OffsetFetch, ReportsAllTopicsWhenNoneIsNamed) {
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  for (std::int16_t version = 2; version <= 10; ++version) {
    const auto response = client_.call(request(version, /*all=*/true), version);
    EXPECT_EQ(version < 8 ? response.topics.size() : response.groups.front().topics.size(), 1U) << version;
  }
}

TEST_F(OffsetFetch, AGroupThatDoesNotExistIsNotAnError) {
  const auto response = client_.call(request(/*version=*/9, /*all=*/false), /*version=*/9);
  EXPECT_EQ(response.groups.front().errorCode, ErrorCode::None);
  EXPECT_EQ(response.groups.front().topics.front().partitions.front().committedOffset, -1);
  EXPECT_TRUE(client_.call(request(/*version=*/9, /*all=*/true), /*version=*/9).groups.front().topics.empty());
}

TEST_F(OffsetFetch, ReturnsSeveralGroupsInRequestOrder) {
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  auto several = request(/*version=*/9, /*all=*/true);
  several.groups.push_back(several.groups.front());
  several.groups.back().groupId = uniqueName("none");
  several.groups.push_back(several.groups.front());
  const auto response = client_.call(several, /*version=*/9);
  ASSERT_EQ(response.groups.size(), 3U);
  EXPECT_EQ(response.groups[0].topics.size(), 1U);
  EXPECT_EQ(response.groups[1].topics.size(), 0U);
  EXPECT_EQ(response.groups[2].topics.size(), 1U);
}

TEST_F(OffsetFetch, ReportsAnUnknownTopicId) {
  auto unknown = request(/*version=*/10, /*all=*/false);
  unknown.groups.back().topics->back().topicId = {.high = 1, .low = 2};
  const auto response = client_.call(unknown, /*version=*/10);
  EXPECT_EQ(response.groups.front().errorCode, ErrorCode::None);
  EXPECT_EQ(response.groups.front().topics.front().partitions.front().errorCode, ErrorCode::UnknownTopicId);
  EXPECT_EQ(response.groups.front().topics.front().partitions.front().committedOffset, -1);
}

class TransactionalOffsetFetch : public Transactions {};

TEST_F(TransactionalOffsetFetch, APendingOffsetIsUnstableEvenAfterItsMemberLeaves) {
  const std::string member = joinAndSync();
  EXPECT_EQ(commit(member, 1), ErrorCode::None);
  auto request = txnOffsetCommitRequest(producer_, 9);
  request.memberId = member;
  request.generationIdOrMemberEpoch = 1;
  EXPECT_EQ(txnOffsetCommit(request), ErrorCode::None);
  EXPECT_EQ(leave(member), ErrorCode::None);
  EXPECT_EQ(fetchOffset(/*requireStable=*/false).committedOffset, 5);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).errorCode, ErrorCode::UnstableOffsetCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).committedOffset, -1);
  completeTransaction(producer_, kCommit);
  EXPECT_EQ(fetchOffset(/*requireStable=*/true).committedOffset, 9);
}

TEST_F(TransactionalOffsetFetch, AllTopicsMeansThoseWithCommittedOffsets) {
  EXPECT_EQ(txnOffsetCommit(txnOffsetCommitRequest(producer_, 9)), ErrorCode::None);
  protocol::OffsetFetchRequest request;
  request.requireStable = true;
  request.groups.emplace_back().groupId = group_;
  request.groups[0].topics.reset();
  EXPECT_EQ(client_.call(request, /*version=*/9).groups.at(0).topics.size(), 0U);
  EXPECT_EQ(commit("", kNoGeneration), ErrorCode::None);
  for (std::int16_t version = 8; version <= 10; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(client_.call(request, version).groups.at(0).topics.at(0).partitions.at(0).errorCode,
              ErrorCode::UnstableOffsetCommit);
  }
}

}  // namespace
}  // namespace klamm::conformance
