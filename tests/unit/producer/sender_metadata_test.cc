// How the sender applies an update that concerns only some topics.

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using PartialUpdate = SenderHarness;

TEST_F(PartialUpdate, VisitsOnlyTheTopicsThatHaveChanged) {
  start();
  const Topic& unchanged = *accumulator->topics().find("t");
  const Topic& moved = accumulator->topics().findOrAdd("moved");
  const Topic& dropped = accumulator->topics().findOrAdd("dropped");
  metadata.setTopic("moved", {1});
  metadata.setTopic("dropped", {1});

  client::ClusterSnapshot next = *metadata.snapshot();
  next.version += 2;  // a listener need not see every snapshot
  next.isPartial = true;
  next.topics["moved"] = std::make_shared<client::TopicMetadata>(client::TopicMetadata{.partitions = {{.leader = 2}}});
  next.topics.erase("dropped");
  sender->onMetadata(next);

  EXPECT_EQ(moved.sendStates.front().leader, 2);
  EXPECT_EQ(dropped.currentPartitionCount(), 0U);
  EXPECT_EQ(unchanged.currentPartitionCount(), 1U);
  EXPECT_EQ(unchanged.metadataVersion, metadata.version()) << "a visit would have raised it";
}

}  // namespace
}  // namespace klamm::producer
