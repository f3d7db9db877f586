// Checks expire-members with raw requests, which never join again by themselves.
#include "faults/fault_request.h"
#include "faults/fault_table.h"
#include "fixture.h"
#include "protocol/11_join_group.h"
#include "protocol/14_sync_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/68_consumer_group_heartbeat.h"

namespace klamm::broker {
namespace {

class ExpireMembers : public ClusterTest {
 protected:
  void start(int nodes) {
    startCluster(nodes);
    cluster().expireMembers("g");  // neither the group nor the offsets topic exists
    node = cluster().coordinator("g");
  }
  auto join(const std::string& client, const std::string& memberId, std::optional<std::string> instance = {}) {
    return send(node,
                protocol::JoinGroupRequest{.groupId = "g",
                                           .sessionTimeoutMs = 600'000,
                                           .rebalanceTimeoutMs = 600'000,
                                           .memberId = memberId,
                                           .groupInstanceId = instance,
                                           .protocolType = "test",
                                           .protocols = {{"p"}}},
                client);
  }
  std::string newId(const std::string& client) { return join(client, "").get().memberId; }
  auto describe() { return send(node, protocol::DescribeGroupsRequest{{"g"}}).get().groups.at(0); }
  void awaitMembers(std::size_t count) {
    const TimePoint deadline = systemClock().now() + 30s;
    while (describe().members.size() != count) ASSERT_LT(systemClock().now(), deadline);
  }
  auto heartbeat(const std::string& client, std::int32_t epoch) {
    protocol::ConsumerGroupHeartbeatRequest request{
        .groupId = "g", .memberId = client, .memberEpoch = epoch, .instanceId = client};
    request.rebalanceTimeoutMs = 600'000;
    request.subscribedTopicNames = {{"t"}};
    request.topicPartitions.emplace();
    return send(node, request, client);
  }

  int node = 0;
};

TEST_F(ExpireMembers, RemovesStaticParkedAndPendingMembers) {
  start(1);
  const std::string leader = join("a", "", "instance").get().memberId;
  const std::string pending = newId("b"), spared = newId("b-2");
  const auto parked = join("b", newId("b"));
  awaitMembers(2);
  cluster().expireMembers("g", "b");
  EXPECT_EQ(parked.get().errorCode, ErrorCode::UnknownMemberId);
  EXPECT_EQ(join("b", pending).get().errorCode, ErrorCode::UnknownMemberId);

  const auto rejoined = join("a", leader, "instance");
  const auto joined = join("b-2", spared).get();
  ASSERT_EQ(joined.errorCode, ErrorCode::None);
  const auto sync = send(node, protocol::SyncGroupRequest{.groupId = "g",
                                                          .generationId = joined.generationId,
                                                          .memberId = spared,
                                                          .groupInstanceId = {},
                                                          .protocolType = "test",
                                                          .protocolName = "p"});
  EXPECT_TRUE(sync.isStalled());
  newId("c");
  cluster().expireMembers("g");
  EXPECT_EQ(sync.get().errorCode, ErrorCode::UnknownMemberId);
  EXPECT_EQ(describe().groupState, "Empty");
  cluster().expireMembers("g");
}

TEST_F(ExpireMembers, OvertakesAHeldRequestAndFollowsTheCoordinator) {
  start(3);
  const std::int32_t a = heartbeat("a", 0).get().memberEpoch, b = heartbeat("b", 0).get().memberEpoch;
  cluster().holdRequests("ConsumerGroupHeartbeat", {.count = kAllRequests});
  const auto held = heartbeat("a", a);
  cluster().awaitHeld("ConsumerGroupHeartbeat");
  cluster().expireMembers("g", "a");
  cluster().heal();
  EXPECT_EQ(held.get().errorCode, ErrorCode::UnknownMemberId);
  EXPECT_EQ(heartbeat("b", b).get().errorCode, ErrorCode::None);

  cluster().kill(node);
  cluster().expireMembers("g");
  node = cluster().coordinator("g");
  EXPECT_EQ(heartbeat("b", b).get().errorCode, ErrorCode::UnknownMemberId);
}

TEST_F(ExpireMembers, NeedsNoGroupWhileANodeIsDown) {
  startCluster(3);
  cluster().stop(3);
  cluster().expireMembers("g");
}

TEST_F(ExpireMembers, AClientCannotForgeTheOrder) {
  start(1);
  join("a", "", "instance").get();
  for (const std::int64_t key : {0, 1}) {
    const faults::FaultRequest forged{.oneTimeKey = key, .task = faults::Task::ExpireMembers, .groupId = "g"};
    EXPECT_EQ(send(node, forged, std::string(faults::kInjectorClientId)).get().errorCode, ErrorCode::InvalidRequest);
    EXPECT_TRUE(send(node, forged, "app").isDisconnected());
  }
  EXPECT_EQ(describe().members.size(), 1U);
}

}  // namespace
}  // namespace klamm::broker
