// Members that keep their partitions during a rebalance: cooperative-sticky and group.protocol=consumer.

#include <deque>

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

using ::testing::ElementsAre;

/// A consumer that records its listener's calls, such as "revoked 2". Threading: one thread.
struct RecordingConsumer {
  RecordingConsumer(const Config& config, const std::string& topic) : consumer(config) {
    const auto note = [this](const char* what) {
      return [this, what](const TopicPartitions& partitions) {
        if (!partitions.empty()) events.push_back(what + std::to_string(partitions.size()));
      };
    };
    consumer.subscribe({topic}, {note("revoked "), note("assigned "), note("lost ")});
  }
  std::vector<std::string> events;
  std::vector<std::string> values;
  TextConsumer consumer;
};

class GroupProtocols : public ClientTest {
 protected:
  /// Apache Kafka's default interval would make each handover take ten seconds.
  void SetUp() override {
    if (isBefore("4.0")) return;
    const ConfigResource group{ConfigResource::Type::Group, group_};
    admin().incrementalAlterConfigs({{group, {{.name = "consumer.heartbeat.interval.ms", .value = "500"}}}}).all.get();
  }
  Config cooperative() {
    return consumerConfig(group_,
                          {{"partition.assignment.strategy", "cooperative-sticky"}, {"heartbeat.interval.ms", "100"}});
  }
  Config modern() { return consumerConfig(group_, {{"group.protocol", "consumer"}}); }

  /// Polls all members until they have these numbers of partitions, and checks that none has two owners meanwhile.
  static void awaitAssignments(const std::vector<RecordingConsumer*>& members, const std::vector<std::size_t>& counts) {
    eventually("the group settles", [&] {
      std::set<TopicPartition> owned;
      std::vector<std::size_t> found;
      for (RecordingConsumer* member : members) {
        for (const auto& record : member->consumer.poll(10ms)) member->values.push_back(*record.value);
      }
      for (RecordingConsumer* member : members) {
        const TopicPartitions partitions = member->consumer.assignment();
        for (const TopicPartition& partition : partitions)
          EXPECT_TRUE(owned.insert(partition).second) << partition.toString();
        found.push_back(partitions.size());
      }
      return found == counts;
    });
  }

  void movesOnlyWhatItMust(Config config) {
    const std::string topic = makeTopic("moves", 4);
    for (int partition = 0; partition < 4; ++partition) produceNumbers(topic, 5, partition);
    config.set("enable.auto.commit", "true").set("auto.commit.interval.ms", "3600000");
    RecordingConsumer first(config, topic);
    eventually("the first member reads everything", [&] {
      awaitAssignments({&first}, {4});
      return first.values.size() == 20;
    });
    RecordingConsumer second(config, topic);
    awaitAssignments({&first, &second}, {2, 2});
    for (const TopicPartition& partition : second.consumer.assignment())
      EXPECT_EQ(second.consumer.position(partition), 5) << "the first member should have committed before it let go";
    second.consumer.close();
    awaitAssignments({&first}, {4});
    EXPECT_THAT(first.events, ElementsAre("assigned 4", "revoked 2", "assigned 2"));
    EXPECT_EQ(first.values.size() + second.values.size(), 20U);
  }

  std::string group_ = uniqueName("group");
};

TEST_F(GroupProtocols, ACooperativeRebalanceMovesOnlyWhatItMust) { movesOnlyWhatItMust(cooperative()); }

TEST_F(GroupProtocols, AConsumerGroupMovesOnlyWhatItMust) {
  if (isRefusedBefore("4.0", [&] { movesOnlyWhatItMust(modern()); })) return;
  movesOnlyWhatItMust(modern());
}

TEST_F(GroupProtocols, AGroupMovesFromEagerToCooperativeToConsumerAndBack) {
  const std::string topic = makeTopic("rolling", 4);
  const auto withStrategy = [&](const char* names) {
    return cooperative().set("partition.assignment.strategy", names);
  };
  std::deque<RecordingConsumer> members;
  for (int i = 0; i < 2; ++i) members.emplace_back(withStrategy("range"), topic);
  for (const Config& next : {withStrategy("cooperative-sticky,range"), cooperative(),
                             isBefore("4.0") ? cooperative() : modern(), cooperative()}) {
    for (int i = 0; i < 2; ++i) {
      awaitAssignments({&members[0], &members[1]}, {2, 2});
      EXPECT_THAT(members[0].events, ::testing::Not(::testing::Contains(::testing::StartsWith("lost"))));
      members.pop_front();
      members.emplace_back(next, topic);
    }
  }
  awaitAssignments({&members[0], &members[1]}, {2, 2});
}

TEST_F(GroupProtocols, AStaticMemberKeepsItsPartitionsUntilItLeavesOnPurpose) {
  if (isBefore("4.0")) GTEST_SKIP() << "needs group.protocol=consumer";
  const std::string topic = makeTopic("static", 2);
  const Config restarting = modern().set("group.instance.id", "restarting");
  RecordingConsumer other(modern(), topic);
  awaitAssignments({&other}, {2});
  auto member = std::make_unique<RecordingConsumer>(restarting, topic);
  awaitAssignments({&other, member.get()}, {1, 1});
  {
    RecordingConsumer twin(restarting, topic);
    EXPECT_THROW(awaitAssignments({&twin}, {1}), UnreleasedInstanceIdException);
  }
  member.reset();
  member = std::make_unique<RecordingConsumer>(restarting, topic);
  awaitAssignments({&other, member.get()}, {1, 1});
  EXPECT_THAT(other.events, ElementsAre("assigned 2", "revoked 1"));
  member->consumer.close({.groupMembershipOperation = GroupMembershipOperation::LeaveGroup});
  EXPECT_EQ(admin().describeConsumerGroups({group_}).values.at(group_).get().members.size(), 1U);
}

TEST_F(GroupProtocols, TheBrokerResolvesAPattern) {
  if (isBefore("4.0")) GTEST_SKIP() << "needs group.protocol=consumer";
  const std::string prefix = uniqueName("pattern");
  const std::string topic = makeTopic(prefix);
  produceNumbers(topic, 3);
  TextConsumer consumer(modern());
  consumer.subscribe(SubscriptionPattern{"("});
  EXPECT_THROW(awaitAssignment(consumer, 1), InvalidRegularExpressionException);
  consumer.subscribe(SubscriptionPattern{prefix + "-.*"});
  EXPECT_EQ(pollValues(consumer, 3), numbers(0, 3));
  EXPECT_EQ(consumer.partitionsFor(topic).size(), 1U);
  consumer.commitSync();
  admin().deleteTopics({topic}).all.get();
  awaitAssignment(consumer, 0);
  EXPECT_FALSE(admin().listTopics().get().contains(topic)) << "the consumer must not create it again";
}

TEST_F(GroupProtocols, AnUnknownRemoteAssignorIsReportedWithTheKnownOnes) {
  if (isBefore("4.0")) GTEST_SKIP() << "needs group.protocol=consumer";
  TextConsumer consumer(modern().set("group.remote.assignor", "fair"));
  consumer.subscribe({makeTopic("assignor")});
  EXPECT_THAT(thrownBy([&] { awaitAssignment(consumer, 1); }),
              ::testing::AllOf(::testing::HasSubstr("UNSUPPORTED_ASSIGNOR"), ::testing::HasSubstr("uniform")));
}

}  // namespace
}  // namespace klamm::test
