// consumer-groups --reset-offsets on a fake cluster.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <unistd.h>

#include <fstream>

#include "catalogue.h"
#include "kafka/groups/reset.h"

namespace klamm::tools {
namespace {

using detail::Nothing;
using detail::OutcomeCallback;
using detail::Outcomes;
using detail::OutcomesCallback;

constexpr std::int64_t kFirst = 5;
constexpr std::int64_t kCommitted = 7;
constexpr std::int64_t kEnd = 9;

constexpr const char* kOrphan = "without-leader";

/// A fake cluster with single-partition topics and an empty group. Records the commits. Threading: one thread.
class SmallCluster final : public detail::AdminBackend {
 public:
  explicit SmallCluster(OffsetMap& committed) : committed_(committed) {}

  void describeTopics(std::vector<std::string> names, const DescribeOptions&,
                      OutcomesCallback<std::string, TopicDescription> done) override {
    Outcomes<std::string, TopicDescription> topics;
    for (const std::string& name : names) {
      topics[name].value.name = name;
      TopicPartitionInfo partition;
      if (name != kOrphan) partition.leader = Node{.id = 1, .host = "h", .port = 9092};
      topics[name].value.partitions.push_back(partition);
    }
    done(std::move(topics));
  }
  void listOffsets(std::map<TopicPartition, OffsetSpec> partitions, const ListOffsetsOptions&,
                   OutcomesCallback<TopicPartition, ListedOffset> done) override {
    Outcomes<TopicPartition, ListedOffset> offsets;
    for (const auto& [partition, spec] : partitions)
      offsets[partition].value.offset = spec.timestamp == OffsetSpec::earliest().timestamp ? kFirst : kEnd;
    done(std::move(offsets));
  }
  void describeConsumerGroups(std::vector<std::string> groups, const DescribeOptions&,
                              OutcomesCallback<std::string, ConsumerGroupDescription> done) override {
    Outcomes<std::string, ConsumerGroupDescription> described;
    for (const std::string& group : groups) described[group].value.state = "Empty";
    done(std::move(described));
  }
  void listConsumerGroupOffsets(std::map<std::string, std::optional<TopicPartitions>> groups,
                                const ListGroupOffsetsOptions&,
                                OutcomesCallback<std::string, OffsetMap> done) override {
    Outcomes<std::string, OffsetMap> offsets;
    for (const auto& [group, partitions] : groups) offsets[group].value[{"t", 0}].offset = kCommitted;
    done(std::move(offsets));
  }
  void alterConsumerGroupOffsets(std::string, OffsetMap offsets, const AdminOptions&,
                                 OutcomesCallback<TopicPartition, Nothing> done) override {
    Outcomes<TopicPartition, Nothing> altered;
    for (const auto& [partition, offset] : offsets) altered[partition] = {};
    committed_ = std::move(offsets);
    done(std::move(altered));
  }

 private:
  OffsetMap& committed_;
};

std::int64_t resetTo(const std::vector<std::string>& scenario) {
  std::vector<std::string> words{"--reset-offsets", "--group", "g", "--topic", "t", "--execute"};
  words.insert(words.end(), scenario.begin(), scenario.end());
  OffsetMap committed;
  Admin admin(std::make_unique<SmallCluster>(committed));
  EXPECT_TRUE(resetOffsets(admin, parseArguments(findTool("consumer-groups")->command, words)));
  return committed.at({"t", 0}).offset;
}

TEST(ResetOffsets, ClampsToTheLogStartAndEndOffsets) {
  EXPECT_EQ(resetTo({"--to-earliest"}), kFirst);
  EXPECT_EQ(resetTo({"--to-latest"}), kEnd);
  EXPECT_EQ(resetTo({"--to-current"}), kCommitted);
  EXPECT_EQ(resetTo({"--to-offset", "0"}), kFirst);
  EXPECT_EQ(resetTo({"--to-offset", "6"}), 6);
  EXPECT_EQ(resetTo({"--to-offset", "10"}), kEnd);
  EXPECT_EQ(resetTo({"--shift-by", "-1"}), 6);
  EXPECT_EQ(resetTo({"--shift-by", "-3"}), kFirst);
  EXPECT_EQ(resetTo({"--shift-by", "3"}), kEnd);
  EXPECT_EQ(resetTo({"--shift-by", "9223372036854775807"}), kEnd);
}

TEST(ResetOffsets, ANumberOutOfRangeInAFileIsRejected) {
  const std::string path = ::testing::TempDir() + "offsets-" + std::to_string(::getpid()) + ".csv";
  for (const char* line : {"t,0,99999999999999999999", "t,4294967297,6"}) {
    std::ofstream(path) << line << '\n';
    EXPECT_THROW(resetTo({"--from-file", path}), UsageError) << line;
  }
  ::unlink(path.c_str());
}

TEST(ResetOffsets, FailsImmediatelyForAPartitionWithoutALeader) {
  OffsetMap committed;
  Admin admin(std::make_unique<SmallCluster>(committed));
  const std::vector<std::string> words{"--reset-offsets", "--group",       "g",        "--topic",
                                       kOrphan,           "--to-earliest", "--execute"};
  EXPECT_THROW((void)resetOffsets(admin, parseArguments(findTool("consumer-groups")->command, words)),
               LeaderNotAvailableException);
  EXPECT_TRUE(committed.empty());
}

}  // namespace
}  // namespace klamm::tools
