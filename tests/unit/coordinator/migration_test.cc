// Groups that move between the classic and the consumer protocol.

#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/records/consumer_protocol_subscription.h"
#include "protocol/stored_record.h"
#include "unit/coordinator/compacted_log.h"
#include "unit/coordinator/consumer_fixture.h"
#include "unit/coordinator/durable_state.h"

namespace klamm::broker::coordinator {
namespace {

using PartitionNumbers = std::vector<std::int32_t>;

std::string assignmentOf(const PartitionNumbers& partitions, std::optional<Buffer> userData = {}) {
  const protocol::ConsumerProtocolAssignment assignment{{{"t", partitions}}, std::move(userData)};
  return std::string(protocol::encodeVersioned(assignment, /*version=*/3)->text());
}

class Migration : public ConsumerFixture {
 protected:
  /// An eager classic consumer of topic "t".
  struct ClassicConsumer {
    std::optional<std::string> instance = {};
    std::string id = {};
    std::int32_t generation = -1;
    PartitionNumbers owned = {};
    PartitionNumbers claimed = {};  ///< by its next JoinGroup, as if it were cooperative
  };

  Call<JoinGroupResponse> startJoin(const ClassicConsumer& member) {
    const std::string metadata(
        protocol::encodeVersioned(
            protocol::ConsumerProtocolSubscription{.topics = {"t"}, .ownedPartitions = {{"t", member.claimed}}},
            /*version=*/3)
            ->text());
    return joinRetryingWithMemberId(
        {.memberId = member.id, .instance = member.instance, .protocols = {{"range", metadata}, {"sticky", metadata}}});
  }
  ErrorCode finishJoin(ClassicConsumer& member, const Call<JoinGroupResponse>& joined,
                       const std::vector<std::pair<std::string, std::string>>& assignments = {}) {
    if (joined->errorCode != ErrorCode::None) return joined->errorCode;
    member = {member.instance, joined->memberId, joined->generationId};
    const auto synced = sync(member.id, member.generation, assignments);
    if (synced->errorCode != ErrorCode::None) return synced->errorCode;
    const auto given = protocol::decodeVersioned<protocol::ConsumerProtocolAssignment>(synced->assignment);
    for (const auto& topic : given->assignedPartitions) member.owned = topic.partitions;
    return ErrorCode::None;
  }
  ErrorCode rejoin(ClassicConsumer& member) { return finishJoin(member, startJoin(member)); }
  /// Forms a classic group of a dynamic and a static member, with two partitions each.
  void startClassic(const std::string& forStatic = assignmentOf({2, 3})) {
    dynamicClassic_.id = startJoin(dynamicClassic_)->memberId;
    const auto second = startJoin(staticClassic_);
    const auto first = startJoin(dynamicClassic_);
    ASSERT_EQ(
        finishJoin(dynamicClassic_, first, {{dynamicClassic_.id, assignmentOf({0, 1})}, {second->memberId, forStatic}}),
        ErrorCode::None);
    ASSERT_EQ(finishJoin(staticClassic_, second), ErrorCode::None);
  }
  /// Runs the members of both protocols, and expects each partition to have at most one owner throughout.
  void converge(std::initializer_list<ClassicConsumer*> classics, std::initializer_list<TestConsumer*> newMembers) {
    PartitionNumbers all;
    const auto check = [&] {
      all.clear();
      for (const ClassicConsumer* member : classics) all.insert(all.end(), member->owned.begin(), member->owned.end());
      for (const TestConsumer* consumer : newMembers)
        for (const PartitionId& partition : consumer->owned) all.push_back(partition.index);
      std::sort(all.begin(), all.end());
      EXPECT_EQ(std::adjacent_find(all.begin(), all.end()), all.end());
    };
    for (int round = 0; round < 4; ++round) {
      for (TestConsumer* consumer : newMembers) EXPECT_EQ(sendHeartbeat(*consumer), ErrorCode::None);
      check();
      for (ClassicConsumer* member : classics) {
        if (heartbeat(member->id, member->generation) == ErrorCode::None) continue;
        EXPECT_EQ(rejoin(*member), ErrorCode::None);
        check();
      }
    }
    EXPECT_THAT(all, ElementsAre(0, 1, 2, 3));
    EXPECT_EQ(consumerGroup().state(), ConsumerGroupState::Stable);
  }
  std::string stateFrom(const std::vector<LogRecord>& records) {
    test::MemoryPartitionWriter writer = logWith(records, kPartition);
    ShardRuntime<GroupShard> loaded(kPartition, writer, config_, clock_, *random_, Log());
    loaded.elect();
    while (loaded.load()) {
    }
    return durableState(loaded.shard(), {"t"});
  }
  /// Expects that no compaction changes what the log says.
  void expectSameAfterCompaction(std::size_t stride) {
    const std::vector<LogRecord> records = recordsIn(writer_.batches(kPartition));
    const std::string live = durableState(runtime_->shard(), {"t"});
    for (std::size_t end = 0; end <= records.size(); ++end) {
      ASSERT_EQ(stateFrom(compacted(records, end, /*dropsDeletions=*/end % 2 == 0)), live) << "up to " << end;
      for (std::size_t first = end % stride; first < end; first += stride)
        ASSERT_EQ(stateFrom(compacted(records, end, /*dropsDeletions=*/false, first)), live) << first << " to " << end;
    }
  }

  ClassicConsumer dynamicClassic_;
  ClassicConsumer staticClassic_{.instance = "y"};
};

TEST_F(Migration, RollsUpAndDown) {
  startClassic();
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  leave(dynamicClassic_.id);
  converge({&staticClassic_}, {&memberA_, &memberB_});
  TestConsumer upgraded{.id = "y2", .instance = "y"};
  sendHeartbeat(upgraded);
  EXPECT_EQ(partitionNumbers(upgraded.owned), staticClassic_.owned)
      << "a classic static member is replaced without leaving";
  EXPECT_EQ(heartbeat(staticClassic_.id, staticClassic_.generation, "y"), ErrorCode::FencedInstanceId);

  sendLeave(memberA_);
  dynamicClassic_ = {};
  converge({&dynamicClassic_}, {&memberB_, &upgraded});
  sendLeave(memberB_);
  converge({&dynamicClassic_}, {&upgraded});
  sendLeave(upgraded, kStaticLeaveEpoch);
  staticClassic_ = {.instance = "y"};
  EXPECT_EQ(rejoin(staticClassic_), ErrorCode::None);
  EXPECT_EQ(staticClassic_.owned, partitionNumbers(upgraded.owned));
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(heartbeat(dynamicClassic_.id, dynamicClassic_.generation), ErrorCode::None);
  EXPECT_EQ(group()->members().at(dynamicClassic_.id).settings().protocols.size(), 2U);
  advance(Millis(10'000));
  EXPECT_EQ(state(), GroupState::Empty) << "the classic group watches the sessions";
}

TEST_F(Migration, ParkedRequestsFailOnlyAfterTheConversionIsStored) {
  startClassic();
  const auto parked = startJoin({});
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::CoordinatorNotAvailable);
  EXPECT_FALSE(parked.hasResponse());
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  writer_.refuseWith.reset();
  const std::size_t before = writer_.batches(kPartition).size();
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  EXPECT_EQ(parked->errorCode, ErrorCode::RebalanceInProgress);
  EXPECT_EQ(recordsIn({writer_.batches(kPartition).at(before)}).size(), 1U + 3 * 3 + 2)
      << "the conversion is one batch";
  ClassicConsumer z{.id = parked->memberId};
  converge({&dynamicClassic_, &staticClassic_, &z}, {&memberA_});
}

TEST_F(Migration, ARejectedDowngradeChangesNothing) {
  startClassic();
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(sendLeave(memberA_), ErrorCode::CoordinatorNotAvailable);
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  writer_.refuseWith.reset();
  EXPECT_EQ(sendLeave(memberA_), ErrorCode::None);
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  EXPECT_EQ(heartbeat(dynamicClassic_.id, dynamicClassic_.generation), ErrorCode::RebalanceInProgress);
}

TEST_F(Migration, AnUpgradeAssignsPartitionsThatTheClassicLeaderHasNotSeen) {
  startClassic(assignmentOf({2}));
  TestConsumer upgraded{.id = "y2", .instance = "y"};
  converge({&dynamicClassic_}, {&upgraded});
}

TEST_F(Migration, AnUpgradeBetweenTwoCooperativeRoundsWaitsForTheWithheldPartitions) {
  staticClassic_.claimed = {2, 3};
  startClassic(assignmentOf({}));
  staticClassic_.owned = {2, 3};  // its listener is still running
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_, &memberB_});
}

TEST_F(Migration, ADowngradeRemembersWhatAMemberHasNotGivenUp) {
  startClassic();
  sendHeartbeat(memberA_);
  sendLeave(memberA_);
  converge({&dynamicClassic_, &staticClassic_}, {&memberB_});
}

TEST_F(Migration, ADowngradesRebalanceSurvivesAFailover) {
  startClassic();
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  sendLeave(memberA_);
  restart();
  EXPECT_EQ(heartbeat(dynamicClassic_.id, dynamicClassic_.generation), ErrorCode::RebalanceInProgress);
  const auto first = startJoin(dynamicClassic_);
  startJoin(staticClassic_);
  EXPECT_FALSE(first->leader.empty());
}

TEST_F(Migration, TheLastNewMemberLeavesEvenIfTheClassicGroupIsTooLarge) {
  startClassic();
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  writer_.maxBytes = 400;
  sendLeave(memberA_);
  converge({&dynamicClassic_, &staticClassic_}, {});
}

TEST_F(Migration, ADowngradeWithAStaleAssignmentRebalances) {
  memberA_.instance = "y";
  sendHeartbeat(memberA_);
  converge({&dynamicClassic_}, {&memberA_, &memberB_});
  sendLeave(memberB_);
  EXPECT_EQ(rejoin(staticClassic_), ErrorCode::IllegalGeneration);
  EXPECT_EQ(staticClassic_.generation, 0) << "as in Kafka, the new member has no epoch yet";
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
}

TEST_F(Migration, ADowngradeByAJoinWithOtherTopicsKeepsTheGeneration) {
  memberA_.instance = "y";
  sendHeartbeat(memberA_);
  converge({&dynamicClassic_}, {&memberA_});
  const std::string metadata(
      protocol::encodeVersioned(protocol::ConsumerProtocolSubscription{{"other"}}, /*version=*/3)->text());
  joinRetryingWithMemberId({.instance = "y", .protocols = {{"range", metadata}}});
  EXPECT_EQ(heartbeat(dynamicClassic_.id, dynamicClassic_.generation), ErrorCode::RebalanceInProgress)
      << "the dynamic member must not lose its partitions";
}

TEST_F(Migration, AClassicMemberThatDoesNotRejoinIsRemoved) {
  config_.consumerSessionTimeout.value = Millis(100'000);
  startClassic();
  sendHeartbeat(memberA_);
  for (int i = 0; i < 12; ++i) {
    EXPECT_EQ(heartbeat(dynamicClassic_.id, dynamicClassic_.generation), ErrorCode::RebalanceInProgress);
    advance(Millis(5'000));
  }
  EXPECT_EQ(heartbeat(dynamicClassic_.id, dynamicClassic_.generation), ErrorCode::UnknownMemberId);
  converge({}, {&memberA_});
}

TEST_F(Migration, FollowsThePolicy) {
  startClassic();
  config_.allowsUpgrade = false;
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::GroupIdNotFound);
  config_.allowsUpgrade = true;
  config_.allowsDowngrade = false;
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  sendLeave(memberA_);
  converge({&dynamicClassic_, &staticClassic_}, {});
  config_.allowsUpgrade = false;
  EXPECT_EQ(rejoin(dynamicClassic_), ErrorCode::InconsistentGroupProtocol);
}

TEST_F(Migration, AnAssignorsUserDataPreventsTheUpgrade) {
  startClassic(assignmentOf({2, 3}, Buffer::copyOf("state")));
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::GroupIdNotFound);
  EXPECT_EQ(state(), GroupState::Stable);
}

TEST_F(Migration, APartitionWithTwoOwnersPreventsTheUpgrade) {
  startClassic(assignmentOf({1, 2}));
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::GroupIdNotFound);
}

TEST_F(Migration, AnEmptyGroupChangesItsTypeAndKeepsItsOffsets) {
  config_.allowsUpgrade = false;
  config_.allowsDowngrade = false;
  commitAs("", /*epoch=*/-1, /*partition=*/0);
  EXPECT_EQ(sendHeartbeat(memberA_), ErrorCode::None);
  sendLeave(memberA_);
  EXPECT_EQ(startJoin({.id = "stranger"})->errorCode, ErrorCode::UnknownMemberId);
  EXPECT_TRUE(isConsumerGroup());
  stableMember();
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(fetchOffset(), 0);
}

TEST_F(Migration, CompactedReplay) {
  startClassic();
  commitAs(dynamicClassic_.id, dynamicClassic_.generation, 0);
  memberA_.pattern = "t";
  sendHeartbeat(memberA_);
  resolvePatternTo({"t"});
  converge({&dynamicClassic_, &staticClassic_}, {&memberA_});
  expectSameAfterCompaction(7);

  leave(dynamicClassic_.id);
  sendLeave(memberA_);
  const auto joined = startJoin(staticClassic_);
  finishJoin(staticClassic_, joined, {{staticClassic_.id, assignmentOf({0, 1, 2, 3})}});
  ASSERT_EQ(state(), GroupState::Stable);
  expectSameAfterCompaction(17);

  memberA_ = {.id = "a"};
  converge({&staticClassic_}, {&memberA_, &memberB_});
  sendLeave(memberB_);
  sendHeartbeat(memberA_);
  expectSameAfterCompaction(29);
}

}  // namespace
}  // namespace klamm::broker::coordinator
