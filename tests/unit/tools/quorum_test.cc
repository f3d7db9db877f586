// Tests the kafka-metadata-quorum output. system.tools.quorum_tools compares it with Apache Kafka's tool.

#include <gtest/gtest.h>

#include "common/tools.h"
#include "kafka/quorum/describe.h"

namespace klamm::tools {
namespace {

QuorumInfo quorum() {
  QuorumInfo info;
  info.leaderId = 2;
  info.leaderEpoch = 5;
  info.highWatermark = 90;
  info.voters = {{.replicaId = 1,
                  .directoryId = "JEXY6aqzQY-32P5TStzaFg",
                  .logEndOffset = 95,
                  .lastFetchTimestamp = 900,
                  .lastCaughtUpTimestamp = 800},
                 {.replicaId = 2,
                  .directoryId = "MvDxzVmcRsaTz33bUuRU6A",
                  .logEndOffset = 100,
                  .lastFetchTimestamp = 1000,
                  .lastCaughtUpTimestamp = 1000}};
  info.observers = {
      {.replicaId = 7, .directoryId = "", .logEndOffset = 60, .lastFetchTimestamp = {}, .lastCaughtUpTimestamp = {}}};
  info.nodes[1] = {{"CONTROLLER", "::1", 9093}, {"OTHER", "host1", 9094}};
  return info;
}

TEST(QuorumStatus, ShowsTheVoterThatLagsMost) {
  EXPECT_EQ(statusText("abc", quorum()),
            "ClusterId:              abc\n"
            "LeaderId:               2\n"
            "LeaderEpoch:            5\n"
            "HighWatermark:          90\n"
            "MaxFollowerLag:         5\n"
            "MaxFollowerLagTimeMs:   200\n"
            "CurrentVoters:          [{\"id\": 1, \"directoryId\": \"JEXY6aqzQY-32P5TStzaFg\", \"endpoints\": "
            "[\"CONTROLLER://[::1]:9093\", \"OTHER://host1:9094\"]}, {\"id\": 2, \"directoryId\": "
            "\"MvDxzVmcRsaTz33bUuRU6A\"}]\n"
            "CurrentObservers:       [{\"id\": 7}]\n");
}

TEST(QuorumReplication, HasTheLeaderFirstAndTabsAfterPaddedColumns) {
  EXPECT_EQ(
      replicationText(quorum(), 1010),
      "NodeId\tDirectoryId           \tLogEndOffset\tLag\tLastFetchTimestamp\tLastCaughtUpTimestamp\tStatus  \t\n"
      "2     \tMvDxzVmcRsaTz33bUuRU6A\t100         \t0  \t10 ms ago         \t10 ms ago            \tLeader  \t\n"
      "1     \tJEXY6aqzQY-32P5TStzaFg\t95          \t5  \t110 ms ago        \t210 ms ago           \tFollower\t\n"
      "7     \tAAAAAAAAAAAAAAAAAAAAAA\t60          \t40 \t-1                \t-1                   \tObserver\t\n");
}

TEST(QuorumReplication, RejectsTimestampsInTheFuture) {
  EXPECT_THROW(static_cast<void>(replicationText(quorum(), 999)), ToolError);
}

TEST(QuorumStatus, NeedsALeader) {
  QuorumInfo info = quorum();
  info.leaderId = -1;
  EXPECT_THROW(static_cast<void>(statusText("abc", info)), ToolError);
}

}  // namespace
}  // namespace klamm::tools
