#include "inspect/exporter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

namespace klamm::tools::inspect {
namespace {

std::vector<std::string> exportedLines(const Snapshot& snapshot, const std::string& prefix) {
  std::istringstream text(metricsOf(snapshot));
  std::vector<std::string> lines;
  for (std::string line; std::getline(text, line);) {
    if (line.starts_with(prefix)) lines.push_back(line.substr(prefix.size()));
  }
  return lines;
}

TEST(Exporter, OmitsUnknownValuesAndTheSumsThatNeedThem) {
  Snapshot snapshot;
  snapshot.nodes = {{.id = 1, .address = "a:1", .state = NodeStatus::State::Up},
                    {.id = 2, .state = NodeStatus::State::Down},
                    {.id = 3, .isBroker = false}};
  snapshot.topics = {{.name = "t", .partitions = {{.replicas = {{2, false}}}}}};
  snapshot.groups = {{.id = "g", .error = "timed out"}};
  snapshot.groups[0].partitions = {
      {{"t", 0}, 5},
      {.partition = {"t", 1}, .committed = 123456789012, .highWatermark = 123456789019, .lag = 7},
      {{"u", 0}}};
  EXPECT_THAT(
      exportedLines(snapshot, "kafka_"),
      testing::ElementsAre(R"(broker_info{address="a:1",id="1"} 1)", "brokers 1", R"(topic_partitions{topic="t"} 1)",
                           R"(topic_partition_replicas{partition="0",topic="t"} 1)",
                           R"(topic_partition_in_sync_replica{partition="0",topic="t"} 0)",
                           R"(topic_partition_leader_is_preferred{partition="0",topic="t"} 0)",
                           R"(topic_partition_under_replicated_partition{partition="0",topic="t"} 1)",
                           R"(consumergroup_current_offset{consumergroup="g",partition="0",topic="t"} 5)",
                           R"(consumergroup_current_offset{consumergroup="g",partition="1",topic="t"} 123456789012)",
                           R"(consumergroup_current_offset_sum{consumergroup="g",topic="t"} 123456789017)",
                           R"(consumergroup_lag{consumergroup="g",partition="1",topic="t"} 7)"));
  EXPECT_EQ(metricsOf({.error = "connection refused"}), "");
}

TEST(Exporter, GivesShareGroupsTheirOwnMetricsAndNoPartialSums) {
  Snapshot snapshot{.groups = {{.id = "g", .type = "Share", .state = "Empty"}}};
  snapshot.groups[0].partitions = {{.partition = {"t", 0}, .committed = 5, .highWatermark = 9, .lag = 2},
                                   {.partition = {"t", 1}, .error = "NOT_COORDINATOR"}};
  EXPECT_THAT(exportedLines(snapshot, "kafka_"),
              testing::ElementsAre("brokers 0", R"(sharegroup_members{sharegroup="g"} 0)",
                                   R"(sharegroup_start_offset{sharegroup="g",partition="0",topic="t"} 5)",
                                   R"(sharegroup_lag{sharegroup="g",partition="0",topic="t"} 2)"));
}

TEST(Exporter, KeepsHostileNamesValidAndDistinct) {
  Snapshot snapshot;
  for (const char* id : {"\"} 1\n\\", "a\xff", "a\xfe"}) snapshot.groups.push_back({.id = id, .state = "Empty"});
  EXPECT_THAT(exportedLines(snapshot, "kafka_consumergroup_members{consumergroup="),
              testing::ElementsAre(R"("\"} 1\n\\"} 0)", R"("a%FF"} 0)", R"("a%FE"} 0)"));
}

TEST(Exporter, DeclaresALargeMetricOnce) {
  const Snapshot snapshot{.topics = {{.name = "t", .partitions = std::vector<PartitionStatus>(600)}}};
  EXPECT_EQ(exportedLines(snapshot, "kafka_topic_partition_replicas{").size(), 600U);
  EXPECT_THAT(exportedLines(snapshot, "# TYPE kafka_topic_partition_replicas "), testing::ElementsAre("gauge"));
}

}  // namespace
}  // namespace klamm::tools::inspect
