#include "inspect/analysis.h"

#include <gmock/gmock.h>

namespace klamm::tools::inspect {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class SnapshotAnalysis : public testing::Test {
 protected:
  /// Analyzes the members below, and returns the findings.
  std::string after(int seconds) {
    result = {.topics = {{.name = "t", .id = topicId, .partitions = {partition}, .minIsr = 2}}, .groups = {group}};
    result.groups[0].partitions = {read};
    now += std::chrono::seconds(seconds);
    analysis.complete(result, now);
    std::string text;
    for (const Finding& finding : result.groups[0].findings) text += finding.kind + ": " + finding.text;
    return text;
  }

  std::string topicId = "first";
  PartitionStatus partition{
      .leader = 1, .replicas = {{1, true}, {2, true}, {3, true}}, .logStartOffset = 10, .highWatermark = 100};
  GroupStatus group{.id = "g", .state = "Stable", .members = {MemberDescription()}};
  GroupPartition read{.partition = {"t", 0}, .committed = 40, .members = {0}};
  Snapshot result;
  Analysis analysis;
  TimePoint now;
};

TEST_F(SnapshotAnalysis, RatesBelongToATopicId) {
  after(0);
  partition.highWatermark = 120;
  read.committed = 50;
  after(5);
  EXPECT_EQ(result.topics[0].rate, 4.0);
  EXPECT_EQ(result.groups[0].rate, 2.0);
  read.committed = 20;
  after(10);
  EXPECT_EQ(result.groups[0].rate, 0.0);
  topicId = "second";
  after(1);
  EXPECT_EQ(result.topics[0].rate, std::nullopt);
  EXPECT_EQ(result.groups[0].rate, std::nullopt);
}

TEST_F(SnapshotAnalysis, AResetIsNoConsumption) {
  group = {.id = "g", .state = "Empty"};
  read.members = {};
  after(1);
  for (const int offset : {100, 10, 100}) {
    read.committed = offset;
    EXPECT_THAT(after(5), StartsWith("no-members"));
    EXPECT_EQ(result.groups[0].rate, 0.0) << offset;
  }
}

TEST_F(SnapshotAnalysis, ConsumersWithoutMembershipHaveARate) {
  group = {.id = "g", .state = "Empty"};
  read.members = {};
  for (const bool hasLeaderEpoch : {true, false}) {
    analysis = {};
    read.hasLeaderEpoch = hasLeaderEpoch;
    read.committed = 40;
    after(1);
    read.committed = 50;
    after(5);
    EXPECT_EQ(result.groups[0].rate, hasLeaderEpoch ? 2.0 : 0.0);
    read.committed = 60;
    after(5);
    EXPECT_EQ(result.groups[0].rate, 2.0);
  }
}

TEST_F(SnapshotAnalysis, AFlowInStepsHasASteadyRateUntilItStops) {
  after(0);
  for (const int pause : {1, 3, 5, 7, 30, 60}) {
    SCOPED_TRACE(pause);
    for (int second = 0; second <= 20 * pause; ++second) {
      const int records = second % pause == 0 ? 20 * pause : 0;
      *partition.highWatermark += records;
      *read.committed += records;
      after(1);
      if (second < pause && pause != 5) continue;  // only the usual pause is known from the first step
      ASSERT_EQ(result.topics[0].rate, 20.0) << second;
      ASSERT_EQ(result.groups[0].rate, 20.0) << second;
    }
    after(pause + pause / 4 + 3);
    EXPECT_EQ(result.topics[0].rate, 0.0);
    EXPECT_EQ(result.groups[0].rate, 0.0);
    after(100);
  }
}

TEST(RateMeter, FollowsMembersThatCommitOutOfStepWithTheSnapshots) {
  RateMeter meter({}, RateMeter::kUsualPause);
  const auto commitsAt = [](int millis) { return millis / 5100 + (millis + 1300) / 5100 + (millis + 1900) / 5100; };
  for (int millis = 1000; millis < 600'000; millis += 1000) {
    const double expected = millis < 300'000 ? 20 : 200;
    const double records = (commitsAt(millis) - commitsAt(millis - 1000)) * expected * 5.1 / 3;
    const double rate = meter.add(records, TimePoint(Millis(millis)));
    if (millis % 300'000 < 20'000) continue;
    ASSERT_NEAR(rate, expected, expected / 4) << millis;
  }
}

TEST_F(SnapshotAnalysis, FollowsAPartitionAsItLosesReplicas) {
  for (const auto& [replica, health] : {std::pair(2U, Health::UnderReplicated), {1U, Health::UnderMinIsr}}) {
    partition.replicas[replica].isInSync = false;
    after(1);
    EXPECT_EQ(result.topics[0].health, health);
  }
  partition.highWatermark.reset();
  EXPECT_THAT(after(1), StartsWith("leader-unavailable"));
  partition.leader.reset();
  EXPECT_EQ(after(1), "no-leader: There is no leader for t-0.");
  EXPECT_EQ(result.topics[0].health, Health::Offline);
  EXPECT_EQ(result.groups[0].lag, std::nullopt);
}

TEST_F(SnapshotAnalysis, AShareGroupHasTheBrokersLagOrNone) {
  group.type = "Share";
  read = {.partition = {"t", 0}, .committed = 4, .lag = 7, .members = {0, 1}};  // it has finished what was deleted
  EXPECT_EQ(after(1), "");
  EXPECT_EQ(result.groups[0].lag, 7);
  EXPECT_THAT(after(10), HasSubstr("may still hold the lock"));
  result.groups[0].partitions.push_back({.partition = {"t", 1}, .error = "NOT_COORDINATOR"});
  analysis.complete(result, now);
  EXPECT_EQ(result.groups[0].lag, std::nullopt);
  read = {.partition = {"t", 0}, .error = "NOT_COORDINATOR"};
  EXPECT_EQ(after(1), "no-share-state: The broker cannot read the group's state (NOT_COORDINATOR) for t-0.");
}

TEST_F(SnapshotAnalysis, CountsOnlyTheTimeThatItObserved) {
  EXPECT_EQ(after(100), "");
  EXPECT_EQ(after(9), "");
  EXPECT_THAT(after(3), HasSubstr("not moved for at least 12 s"));
  EXPECT_THAT(after(3 * 3600), HasSubstr("at least 3 h"));
  EXPECT_THAT(after(7 * 86'400), HasSubstr("at least 7 days"));
  read.committed = 41;
  EXPECT_EQ(after(1), "");
  group.state = "Reconciling";
  EXPECT_THAT(after(5), HasSubstr("is rebalancing."));
  EXPECT_THAT(after(4), HasSubstr("rebalancing for at least 4 s"));
  EXPECT_THAT(after(60), HasSubstr("is rebalancing."));
}

TEST_F(SnapshotAnalysis, BlamesATransactionOnlyIfItCanHoldTheGroupBack) {
  partition.lastStableOffset = 30;
  EXPECT_EQ(after(1), "");
  partition.lastStableOffset = 40;
  EXPECT_EQ(after(1), "");
  EXPECT_THAT(after(1), StartsWith("open-transaction"));
}

TEST_F(SnapshotAnalysis, NoticesOffsetsOutOfRangeAndUnassignedPartitions) {
  read.members.clear();
  EXPECT_THAT(after(1), StartsWith("unassigned"));
  read.committed = 9;
  EXPECT_THAT(after(1), StartsWith("out-of-range: Records were deleted"));
  read.committed = 101;
  EXPECT_THAT(after(1), HasSubstr("past the end"));
  EXPECT_EQ(result.groups[0].lag, 0);
}

}  // namespace
}  // namespace klamm::tools::inspect
