// Plans, throttles and JSON of the replica tools; system.tools.replica_tools compares the tools with Apache Kafka's.

#include <gtest/gtest.h>

#include "common/tools.h"
#include "kafka/replicas/json.h"
#include "kafka/replicas/reassign.h"

namespace klamm::tools {
namespace {

/// Returns one broker per letter. The letter names its rack; '-' means no rack.
std::vector<Node> brokersInRacks(std::string_view racks) {
  std::vector<Node> brokers(racks.size());
  for (std::size_t i = 0; i < racks.size(); ++i) {
    brokers[i].id = static_cast<std::int32_t>(i);
    if (racks[i] != '-') brokers[i].rack = racks.substr(i, 1);
  }
  return brokers;
}

Assignment propose(std::string_view racks, std::size_t factor) {
  Assignment current;
  for (std::int32_t i = 0; i < 60; ++i) current[{"t" + std::to_string(i / 2), i % 2}].resize(factor);
  return proposeAssignment(current, brokersInRacks(racks));
}

TEST(ProposedAssignment, BalancesLeadersAndReplicasAcrossTopics) {
  for (const std::string_view racks : {"---", "-----", "aabb", "aabbcc"}) {
    std::map<std::int32_t, int> leaders;
    std::map<std::int32_t, int> replicas;
    std::set<std::int32_t> successors;
    for (const auto& [partition, ids] : propose(racks, 3)) {
      EXPECT_EQ(std::set(ids.begin(), ids.end()).size(), 3U);
      ++leaders[ids[0]];
      for (const std::int32_t id : ids) ++replicas[id];
      if (ids[0] == 0) successors.insert(ids[1]);
    }
    const int share = 60 / static_cast<int>(racks.size());
    for (const auto& [id, count] : leaders) EXPECT_EQ(count, share) << racks;
    for (const auto& [id, count] : replicas) EXPECT_NEAR(count, 3 * share, 1) << racks;
    EXPECT_GT(successors.size(), 1U) << racks;
  }
}

TEST(ProposedAssignment, PrefersRackDiversityOverBalance) {
  for (const auto& [partition, ids] : propose("aaab", 2)) EXPECT_NE(ids[0] == 3, ids[1] == 3);
}

TEST(ProposedAssignment, RequiresEnoughBrokersAndRacksOnAllOrNone) {
  EXPECT_THROW(propose("", 1), ToolError);
  EXPECT_THROW(propose("ab", 3), ToolError);
  EXPECT_THROW(propose("ab-", 2), ToolError);
}

TEST(ReplicationThrottles, CoverActiveMovesAndTreatUnfinishedCopiesAsTargets) {
  const ActiveReassignments active{{{"t", 0}, {{2, 1}, {2}, {1}}}, {{"t", 1}, {{4, 3}, {4}, {3}}}};
  const auto changes = replicationThrottles(active, {{{"t", 1}, {4, 3}}, {{"t", 2}, {1, 2}}},
                                            {{{"t", 1}, {4, 5}}, {{"t", 2}, {2, 3}}}, 700);
  EXPECT_EQ(changes.at({.name = "t"}).at(0).value, "0:1,1:3,2:1,2:2");
  EXPECT_EQ(changes.at({.name = "t"}).at(1).value, "0:2,1:4,1:5,2:3");
  for (const char* broker : {"1", "2", "3", "4", "5"})
    EXPECT_EQ(changes.at({ConfigResource::Type::Broker, broker}).at(1).value, "700");
}

TEST(PlanJson, RoundTrips) {
  const std::string text =
      R"({"version":1,"partitions":[{"topic":"t","partition":4,"replicas":[2,1],"log_dirs":["any","/a \"b\""]}]})";
  EXPECT_EQ(parsePlanJson(text).logDirs, (ReplicaLogDirs{{{"t", 4, 1}, "/a \"b\""}}));
  EXPECT_EQ(planJson(parsePlanJson(text)), text);
}

TEST(PlanJson, RejectsMalformedInput) {
  for (const std::string entries :
       {"{", "1", R"({"topic":"t","partition":0})", R"({"topic":1,"partition":0,"replicas":[1]})",
        R"({"topic":"t","partition":4294967296,"replicas":[1]})", R"({"topic":"t","partition":0,"replicas":[1.5]})",
        R"({"topic":"t","partition":0,"replicas":1})",
        R"({"topic":"t","partition":0,"replicas":[1]},{"topic":"t","partition":0,"replicas":[2]})"})
    EXPECT_THROW((void)parsePlanJson(R"({"partitions":[)" + entries + "]}"), ToolError) << entries;
  EXPECT_THROW((void)parsePlanJson(std::string(100'000, '[') + std::string(100'000, ']')), ToolError);
  EXPECT_THROW((void)readTextFile("/"), ToolError);
}

TEST(LogDirsJson, NamesTheErrorOfAnOfflineDirectory) {
  LogDirsByBroker brokers;
  brokers[1]["/a"].error = ErrorCode::KafkaStorageError;
  EXPECT_EQ(logDirsJson(brokers, {}),
            R"({"brokers":[{"broker":1,"logDirs":[{"partitions":[],)"
            R"("error":"org.apache.kafka.common.errors.KafkaStorageException","logDir":"/a"}]}],"version":1})");
}

TEST(LogDirStatus, DescribesAReplicaThatIsMoving) {
  const ReplicaLogDirInfo moving{.currentLogDir = "/a", .futureLogDir = "/b"};
  EXPECT_EQ(logDirStatus({"t", 0, 1}, moving, "/b"), "Reassignment of replica t-0-1 is still in progress.");
  EXPECT_EQ(logDirStatus({"t", 0, 1}, moving, "/a"),
            "Partition t-0 on broker 1 is being moved to log dir /b instead of /a.");
}

}  // namespace
}  // namespace klamm::tools
