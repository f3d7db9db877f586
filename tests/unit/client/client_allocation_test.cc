// Tests how the client handles allocation failures.

#include <gtest/gtest.h>

#include "client/metadata/metadata_core.h"
#include "support/process/allocations.h"
#include "tiny_broker.h"

namespace klamm::client {
namespace {

using klamm::test::failAllocations;

/// Takes the I/O thread's memory away at each of its allocations in turn, until the first metadata arrives.
TEST(Client, FailsAndEndsEveryWaitIfItsThreadRunsOutOfMemory) {
  TinyBroker broker;
  for (int allocation = 0;; ++allocation) {
    ASSERT_LT(allocation, 1000);
    Error reported;  // outlives the client, which runs out of memory while it closes in the last round
    const auto client = clientOf(broker.address());
    client->onFailure([&](const Error& error) { reported = error; });
    client->loop().post([allocation] { failAllocations(allocation, 1'000'000); });
    const auto snapshot = awaitUpdate(client->metadata(), 0, TimePoint::max());
    if (snapshot) break;
    EXPECT_TRUE(snapshot.error().fatal()) << "allocation " << allocation;
    EXPECT_TRUE(awaitUpdate(client->metadata(), 0, TimePoint::max()).error().fatal()) << "allocation " << allocation;
    client->close();
    EXPECT_TRUE(reported.fatal()) << "allocation " << allocation;
  }
}

TEST(Client, FailsOnlyTheRequestThatHasNoMemoryForItsBuffer) {
  TinyBroker broker;
  const auto client = clientOf(broker.address());
  std::promise<Error> ended;
  const auto build = [](std::int16_t) -> Result<protocol::MetadataRequest> {
    failAllocations(0);
    return brokersOnly();
  };
  client->network().sendBuilt<protocol::MetadataRequest>(kAnyNode, Channel::General, build, {},
                                                         [&](const Result<protocol::MetadataResponse>& response) {
                                                           ended.set_value(response ? Error() : response.error());
                                                         });
  EXPECT_EQ(ended.get_future().get().code(), ErrorCode::NetworkException);
  EXPECT_TRUE(awaitUpdate(client->metadata(), 0, TimePoint::max()));
}

TEST(LeaderHints, CopyTheirTopicOnlyOnce) {
  constexpr std::int32_t kPartitions = 500;
  protocol::MetadataResponse response{.brokers = {{.nodeId = 1}}, .topics = {{.name = "t"}}};
  std::vector<LeaderHint> hints;
  for (std::int32_t i = 0; i < kPartitions; ++i) {
    response.topics.front().partitions.push_back({.partitionIndex = i, .replicaNodes = {1}});
    hints.push_back({.topic = "t", .partition = i, .leader = 1, .leaderEpoch = 1});
  }
  MetadataCore core{ClientSettings()};
  (void)core.onResponse(response, {}, systemRandom());
  const std::size_t before = test::allocationCount();
  ASSERT_TRUE(core.applyHints(hints, {}));
  EXPECT_LT(test::allocationCount() - before, 2U * kPartitions);
  EXPECT_EQ(core.snapshot()->partition("t", kPartitions - 1)->leader, 1);
}

TEST(NewTopics, CostTheSameHoweverManyAreKnown) {
  MetadataCore core{ClientSettings()};
  std::uint64_t count = 0;
  const auto allocationsFor = [&](int topics) {
    const std::size_t before = test::allocationCount();
    for (int i = 0; i < topics; ++i) {
      const std::string name = "topic-" + std::to_string(++count);
      core.touch(name, {});
      EXPECT_EQ(core.request({}).topics->size(), 1U);
      const protocol::MetadataResponse response{.brokers = {{.nodeId = 1}},
                                                .topics = {{.name = name, .topicId = {0, count}}}};
      (void)core.onResponse(response, {}, systemRandom());
    }
    return test::allocationCount() - before;
  };
  const std::size_t first = allocationsFor(100);
  allocationsFor(800);
  EXPECT_LT(allocationsFor(100), 2 * first);
  EXPECT_EQ(core.snapshot()->topic(Uuid{0, 1})->name, "topic-1");
}

}  // namespace
}  // namespace klamm::client
