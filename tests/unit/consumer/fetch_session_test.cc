#include "consumer/fetch/fetch_session.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>

namespace klamm::consumer {
namespace {

const Uuid kA{1, 1};
const Uuid kB{2, 2};

using FetchTargets = std::map<TopicPartition, FetchTarget>;

FetchTargets targets(std::int64_t offsetA, std::int64_t offsetB) {
  return {{{"a", 0}, {.topicId = kA, .offset = offsetA, .maxBytes = 100, .leaderEpoch = 1}},
          {{"b", 0}, {.topicId = kB, .offset = offsetB, .maxBytes = 100, .leaderEpoch = 1}}};
}

protocol::FetchRequest next(FetchSession& session, const FetchTargets& wanted) {
  protocol::FetchRequest request;
  session.dropAll();
  for (const auto& [name, target] : wanted) session.want({std::make_shared<const TopicPartition>(name), target});
  session.fill(request);
  return request;
}

protocol::FetchResponse responseOf(std::int32_t sessionId, const std::vector<std::pair<Uuid, int>>& partitions = {}) {
  protocol::FetchResponse response;
  response.sessionId = sessionId;
  for (const auto& [id, partition] : partitions) {
    auto& topic = response.responses.emplace_back();
    topic.topicId = id;
    topic.partitions.emplace_back().partitionIndex = partition;
  }
  return response;
}

std::vector<std::string> topicsOf(const protocol::FetchRequest& request) {
  std::vector<std::string> names;
  for (const auto& topic : request.topics) names.push_back(topic.topic);
  return names;
}

TEST(FetchSession, SendsFullFetchThenIncrementalFetches) {
  FetchSession session;
  const auto full = next(session, targets(0, 0));
  EXPECT_EQ(full.sessionId, 0);
  EXPECT_EQ(full.sessionEpoch, 0);
  EXPECT_EQ(topicsOf(full), (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(full.topics[0].topicId, kA);
  ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}, {kB, 0}})));
  const auto incremental = next(session, targets(0, 5));
  EXPECT_EQ(incremental.sessionId, 77);
  EXPECT_EQ(incremental.sessionEpoch, 1);
  EXPECT_EQ(topicsOf(incremental), (std::vector<std::string>{"b"}));
  ASSERT_TRUE(session.onResponse(responseOf(77)));
  const auto same = next(session, targets(0, 5));
  EXPECT_EQ(same.sessionEpoch, 2);
  EXPECT_TRUE(same.topics.empty());
}

TEST(FetchSession, ResendsPartitionWhenAnyFieldChanges) {
  const auto only = [](const FetchTarget& target) {
    FetchTargets wanted;
    wanted[{"a", 0}] = target;
    return wanted;
  };
  const FetchTarget before{.topicId = kA, .offset = 5, .maxBytes = 100, .leaderEpoch = 1};
  const FetchTarget changes[] = {{kB, 5, 100, 1}, {kA, 6, 100, 1}, {kA, 5, 200, 1}, {kA, 5, 100, 2}};
  for (const FetchTarget& change : changes) {
    FetchSession session;
    (void)next(session, only(before));
    ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}})));
    const auto request = next(session, only(change));
    ASSERT_EQ(topicsOf(request), std::vector<std::string>{"a"}) << "change " << &change - changes;
    EXPECT_EQ(request.topics[0].partitions.at(0).currentLeaderEpoch, change.leaderEpoch);
  }
}

TEST(FetchSession, ForgetsPartitionsThatAreNoLongerWanted) {
  FetchSession session;
  (void)next(session, targets(0, 0));
  ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}, {kB, 0}})));
  const auto request = next(session, {{{"a", 0}, {.topicId = kA, .offset = 0, .maxBytes = 100, .leaderEpoch = 1}}});
  EXPECT_TRUE(request.topics.empty());
  ASSERT_EQ(request.forgottenTopicsData.size(), 1U);
  EXPECT_EQ(request.forgottenTopicsData[0].topicId, kB);
  EXPECT_EQ(request.forgottenTopicsData[0].topic, "b");
  EXPECT_EQ(request.forgottenTopicsData[0].partitions, std::vector<std::int32_t>{0});
}

TEST(FetchSession, ChangesDoNotAffectTheRequestInFlight) {
  FetchSession session;
  (void)next(session, targets(3, 0));
  session.want({std::make_shared<const TopicPartition>(TopicPartition{"a", 0}),
                {.topicId = kA, .offset = 9, .maxBytes = 100, .leaderEpoch = 1}});
  session.drop({"b", 0});
  EXPECT_EQ(session.find("", kA, 0)->target.offset, 3);
  ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}, {kB, 0}})));
  protocol::FetchRequest request;
  session.fill(request);
  EXPECT_EQ(request.topics.at(0).partitions.at(0).fetchOffset, 9);
  EXPECT_EQ(request.forgottenTopicsData.at(0).topicId, kB);
  EXPECT_FALSE(session.onResponse(responseOf(77, {{kB, 0}})));
}

TEST(FetchSession, ForgetsAndReaddsRecreatedTopic) {
  FetchSession session;
  (void)next(session, targets(3, 0));
  ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}, {kB, 0}})));
  FetchTargets wanted = targets(0, 0);
  wanted[{"a", 0}].topicId = Uuid{9, 9};
  const auto request = next(session, wanted);
  ASSERT_EQ(request.forgottenTopicsData.size(), 1U);
  EXPECT_EQ(request.forgottenTopicsData[0].topicId, kA);
  ASSERT_EQ(request.topics.size(), 1U);
  EXPECT_EQ(request.topics[0].topicId, (Uuid{9, 9}));
}

TEST(FetchSession, RestartsWhenTheBrokerHasLostTheSession) {
  FetchSession session;
  (void)next(session, targets(0, 0));
  ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}, {kB, 0}})));
  (void)next(session, targets(1, 0));
  auto lost = responseOf(0);
  lost.errorCode = ErrorCode::FetchSessionIdNotFound;
  EXPECT_FALSE(session.onResponse(lost));
  const auto request = next(session, targets(1, 0));
  EXPECT_EQ(request.sessionId, 0);
  EXPECT_EQ(request.sessionEpoch, 0);
  EXPECT_EQ(request.topics.size(), 2U);
}

TEST(FetchSession, ClosesOldSessionAfterEpochMismatchOrLostResponse) {
  for (const bool disagree : {true, false}) {
    FetchSession session;
    (void)next(session, targets(0, 0));
    ASSERT_TRUE(session.onResponse(responseOf(77, {{kA, 0}, {kB, 0}})));
    (void)next(session, targets(1, 0));
    auto refused = responseOf(77);
    refused.errorCode = ErrorCode::InvalidFetchSessionEpoch;
    if (disagree)
      EXPECT_FALSE(session.onResponse(refused));
    else
      session.onFailed();
    const auto request = next(session, targets(1, 0));
    EXPECT_EQ(request.sessionId, 77);
    EXPECT_EQ(request.sessionEpoch, 0);
    EXPECT_EQ(request.topics.size(), 2U);
  }
}

TEST(FetchSession, SendsFullFetchesWhenBrokerCreatesNoSession) {
  FetchSession session;
  for (int i = 0; i < 3; ++i) {
    const auto request = next(session, targets(i, 0));
    EXPECT_EQ(request.sessionEpoch, 0);
    EXPECT_EQ(request.topics.size(), 2U);
    ASSERT_TRUE(session.onResponse(responseOf(0, {{kA, 0}, {kB, 0}})));
  }
}

TEST(FetchSession, DiscardsResponseWithUnrequestedPartitions) {
  FetchSession session;
  (void)next(session, targets(0, 0));
  EXPECT_FALSE(session.onResponse(responseOf(77, {{Uuid{5, 5}, 0}})));
  EXPECT_FALSE(session.onResponse(responseOf(77, {{kA, 1}})));
  EXPECT_EQ(next(session, targets(0, 0)).sessionEpoch, 0);
}

TEST(FetchSession, RefersToTopicsByNameWhenOneHasNoId) {
  FetchSession session;
  FetchTargets wanted = targets(0, 0);
  wanted[{"a", 0}].topicId = {};
  (void)next(session, wanted);
  EXPECT_FALSE(session.usesTopicIds());
  protocol::FetchResponse response;
  response.sessionId = 5;
  auto& topic = response.responses.emplace_back();
  topic.topic = "b";
  topic.partitions.emplace_back();
  EXPECT_TRUE(session.onResponse(response));
  const auto request = next(session, targets(0, 0));
  EXPECT_TRUE(session.usesTopicIds());
  EXPECT_EQ(request.sessionEpoch, 0) << "a session must not mix topic names and ids";
  EXPECT_EQ(request.sessionId, 5);
}

/// A busy broker may have no session left, and a response may have room for only some partitions.
TEST(FetchSession, FullFetchListsStarvedPartitionsFirst) {
  FetchSession session;
  FetchTargets wanted;
  for (std::int32_t i = 0; i < 5; ++i)
    wanted[{"a", i}] = {.topicId = kA, .offset = 0, .maxBytes = 100, .leaderEpoch = 1};
  std::vector<int> read(5);
  for (int n = 0; n < 5; ++n) {
    const auto request = next(session, wanted);
    ASSERT_EQ(request.topics.size(), 1U);
    ASSERT_EQ(request.topics[0].partitions.size(), 5U);
    auto response = responseOf(0);
    auto& topic = response.responses.emplace_back();
    topic.topicId = kA;
    for (const auto& requested : request.topics[0].partitions) {
      auto& entry = topic.partitions.emplace_back();
      entry.partitionIndex = requested.partition;
      if (topic.partitions.size() > 2) continue;  // the first two partitions fill the response
      entry.records = BufferChain(Buffer::copyOf(asBytes("x")));
      ++read[static_cast<std::size_t>(requested.partition)];
    }
    ASSERT_TRUE(session.onResponse(response));
  }
  EXPECT_EQ(read, std::vector<int>(5, 2));
}

/// Only the first partition with records may exceed its limit.
TEST(FetchSession, FullFetchStartsWithAPartitionThatWasSkippedBetweenTwoOthers) {
  FetchSession session;
  FetchTargets wanted;
  for (std::int32_t i = 0; i < 3; ++i) wanted[{"a", i}] = {.topicId = kA};
  (void)next(session, wanted);
  auto response = responseOf(0, {{kA, 0}, {kA, 2}});
  for (auto& topic : response.responses) topic.partitions[0].records = BufferChain(Buffer::copyOf(asBytes("x")));
  ASSERT_TRUE(session.onResponse(response));
  FetchTargets paused = wanted;
  paused.erase({"a", 0});
  for (const FetchTargets& partitions : {wanted, paused, wanted}) {
    EXPECT_EQ(next(session, partitions).topics.at(0).partitions.at(0).partition, 1);
    session.onFailed();
  }
}

}  // namespace
}  // namespace klamm::consumer
