// Metadata requests that arrive between the death of a leader and the election of the next.

#include "protocol/03_metadata.h"
#include "sim/cluster/schedule.h"

namespace klamm::cluster_sim {
namespace {

/// Broker 1, the leader, has just died. The client is connected to broker 3.
class DeadLeader : public Schedule {
 protected:
  DeadLeader() {
    createTopic({1, 2, 3});
    EXPECT_EQ(leader(), 1);
    cluster.kill(1);
    cluster.pass(2ms);
    start_ = cluster.scheduler.now();
  }
  std::int32_t leader() {
    protocol::MetadataRequest request;
    request.topics.emplace().push_back({.name = "orders"});
    return client.call(request).value().topics.at(0).partitions.at(0).leaderId;
  }
  /// Returns the time since the last call, or since the death.
  Duration lap() { return cluster.scheduler.now() - std::exchange(start_, cluster.scheduler.now()); }

  RawClient client{cluster, 3};

 private:
  TimePoint start_;
};

TEST_F(DeadLeader, MetadataNamesTheNextLeaderAsSoonAsItIsElected) {
  EXPECT_EQ(leader(), 2);
  EXPECT_LT(lap(), 150ms);
}

TEST_F(DeadLeader, MetadataWaitsOnceAndOnlyForThatLeaderIfThereIsNoElection) {
  cluster.network.hold([](const auto& message) { return message.isOnControllerPort; });
  protocol::MetadataRequest noTopics;
  noTopics.topics.emplace();
  EXPECT_TRUE(client.call(noTopics));
  EXPECT_LT(lap(), 50ms);
  EXPECT_EQ(leader(), 1);
  EXPECT_THAT(lap(), testing::AllOf(testing::Gt(240ms), testing::Lt(330ms)));
  for (int i = 0; i < 20; ++i) {  // the follower keeps failing to connect
    cluster.pass(100ms);
    EXPECT_EQ(leader(), 1);
    EXPECT_LT(lap(), 150ms);
  }
}

}  // namespace
}  // namespace klamm::cluster_sim
