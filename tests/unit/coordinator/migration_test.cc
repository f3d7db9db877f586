// Groups that move between the classic and the consumer protocol.

#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/records/consumer_protocol_subscription.h"
#include "protocol/stored_record.h"
#include "unit/coordinator/compacted_log.h"
#include "unit/coordinator/consumer_fixture.h"
#include "unit/coordinator/durable_state.h"

namespace klamm::broker::coordinator {
namespace {

using Numbers = std::vector<std::int32_t>;

std::string assignmentOf(const Numbers& partitions, std::optional<Buffer> userData = {}) {
  const protocol::ConsumerProtocolAssignment assignment{{{"t", partitions}}, std::move(userData)};
  return std::string(protocol::encodeVersioned(assignment, 3)->text());
}

class Migration : public ConsumerFixture {
 protected:
  /// An eager classic consumer of topic "t".
  struct Classic {
    std::optional<std::string> instance = {};
    std::string id = {};
    std::int32_t generation = -1;
    Numbers owned = {};
    Numbers claimed = {};  ///< by its next JoinGroup, as if it were cooperative
  };

  Call<JoinGroupResponse> startJoin(const Classic& member) {
    const std::string metadata(
        protocol::encodeVersioned(
            protocol::ConsumerProtocolSubscription{.topics = {"t"}, .ownedPartitions = {{"t", member.claimed}}}, 3)
            ->text());
    return joinTwice(
        {.memberId = member.id, .instance = member.instance, .protocols = {{"range", metadata}, {"sticky", metadata}}});
  }
  ErrorCode finishJoin(Classic& member, const Call<JoinGroupResponse>& joined,
                       const std::vector<std::pair<std::string, std::string>>& assignments = {}) {
    if (joined->errorCode != ErrorCode::None) return joined->errorCode;
    member = {member.instance, joined->memberId, joined->generationId};
    const auto synced = sync(member.id, member.generation, assignments);
    if (synced->errorCode != ErrorCode::None) return synced->errorCode;
    const auto given = protocol::decodeVersioned<protocol::ConsumerProtocolAssignment>(synced->assignment);
    for (const auto& topic : given->assignedPartitions) member.owned = topic.partitions;
    return ErrorCode::None;
  }
  ErrorCode rejoin(Classic& member) { return finishJoin(member, startJoin(member)); }
  /// Forms a classic group of x and the static member y, with two partitions each.
  void startClassic(const std::string& forY = assignmentOf({2, 3})) {
    x_.id = startJoin(x_)->memberId;
    const auto second = startJoin(y_);
    const auto first = startJoin(x_);
    ASSERT_EQ(finishJoin(x_, first, {{x_.id, assignmentOf({0, 1})}, {second->memberId, forY}}), ErrorCode::None);
    ASSERT_EQ(finishJoin(y_, second), ErrorCode::None);
  }
  /// Runs the members of both protocols, and expects each partition to have at most one owner throughout.
  void converge(std::initializer_list<Classic*> classics, std::initializer_list<Peer*> peers) {
    Numbers all;
    const auto check = [&] {
      all.clear();
      for (const Classic* member : classics) all.insert(all.end(), member->owned.begin(), member->owned.end());
      for (const Peer* peer : peers)
        for (const PartitionId& partition : peer->owned) all.push_back(partition.index);
      std::sort(all.begin(), all.end());
      EXPECT_EQ(std::adjacent_find(all.begin(), all.end()), all.end());
    };
    for (int round = 0; round < 4; ++round) {
      for (Peer* peer : peers) EXPECT_EQ(beat(*peer), ErrorCode::None);
      check();
      for (Classic* member : classics) {
        if (heartbeat(member->id, member->generation) == ErrorCode::None) continue;
        EXPECT_EQ(rejoin(*member), ErrorCode::None);
        check();
      }
    }
    EXPECT_THAT(all, ElementsAre(0, 1, 2, 3));
    EXPECT_EQ(consumers().state(), ConsumerGroupState::Stable);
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
      ASSERT_EQ(stateFrom(compacted(records, end, end % 2 == 0)), live) << "up to " << end;
      for (std::size_t first = end % stride; first < end; first += stride)
        ASSERT_EQ(stateFrom(compacted(records, end, false, first)), live) << first << " to " << end;
    }
  }

  Classic x_;
  Classic y_{.instance = "y"};
};

TEST_F(Migration, RollsUpAndDown) {
  startClassic();
  converge({&x_, &y_}, {&a_});
  leave(x_.id);
  converge({&y_}, {&a_, &b_});
  Peer upgraded{.id = "y2", .instance = "y"};
  beat(upgraded);
  EXPECT_EQ(numbersOf(upgraded.owned), y_.owned) << "a classic static member is replaced without leaving";
  EXPECT_EQ(heartbeat(y_.id, y_.generation, "y"), ErrorCode::FencedInstanceId);

  quit(a_);
  x_ = {};
  converge({&x_}, {&b_, &upgraded});
  quit(b_);
  converge({&x_}, {&upgraded});
  quit(upgraded, kStaticLeaveEpoch);
  y_ = {.instance = "y"};
  EXPECT_EQ(rejoin(y_), ErrorCode::None);
  EXPECT_EQ(y_.owned, numbersOf(upgraded.owned));
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(heartbeat(x_.id, x_.generation), ErrorCode::None);
  EXPECT_EQ(group()->members().at(x_.id).settings().protocols.size(), 2U);
  advance(Millis(10'000));
  EXPECT_EQ(state(), GroupState::Empty) << "the classic group watches the sessions";
}

TEST_F(Migration, ParkedRequestsFailOnlyAfterTheConversionIsStored) {
  startClassic();
  const auto parked = startJoin({});
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(beat(a_), ErrorCode::CoordinatorNotAvailable);
  EXPECT_FALSE(parked.hasResponse());
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  writer_.refuseWith.reset();
  const std::size_t before = writer_.batches(kPartition).size();
  EXPECT_EQ(beat(a_), ErrorCode::None);
  EXPECT_EQ(parked->errorCode, ErrorCode::RebalanceInProgress);
  EXPECT_EQ(recordsIn({writer_.batches(kPartition).at(before)}).size(), 1U + 3 * 3 + 2)
      << "the conversion is one batch";
  Classic z{.id = parked->memberId};
  converge({&x_, &y_, &z}, {&a_});
}

TEST_F(Migration, ARejectedDowngradeChangesNothing) {
  startClassic();
  converge({&x_, &y_}, {&a_});
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(quit(a_), ErrorCode::CoordinatorNotAvailable);
  converge({&x_, &y_}, {&a_});
  writer_.refuseWith.reset();
  EXPECT_EQ(quit(a_), ErrorCode::None);
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  EXPECT_EQ(heartbeat(x_.id, x_.generation), ErrorCode::RebalanceInProgress);
}

TEST_F(Migration, AnUpgradeAssignsPartitionsThatTheClassicLeaderHasNotSeen) {
  startClassic(assignmentOf({2}));
  Peer upgraded{.id = "y2", .instance = "y"};
  converge({&x_}, {&upgraded});
}

TEST_F(Migration, AnUpgradeBetweenTwoCooperativeRoundsWaitsForTheWithheldPartitions) {
  y_.claimed = {2, 3};
  startClassic(assignmentOf({}));
  y_.owned = {2, 3};  // its listener is still running
  converge({&x_, &y_}, {&a_, &b_});
}

TEST_F(Migration, ADowngradeRemembersWhatAMemberHasNotGivenUp) {
  startClassic();
  beat(a_);
  quit(a_);
  converge({&x_, &y_}, {&b_});
}

TEST_F(Migration, ADowngradesRebalanceSurvivesAFailover) {
  startClassic();
  converge({&x_, &y_}, {&a_});
  quit(a_);
  restart();
  EXPECT_EQ(heartbeat(x_.id, x_.generation), ErrorCode::RebalanceInProgress);
  const auto first = startJoin(x_);
  startJoin(y_);
  EXPECT_FALSE(first->leader.empty());
}

TEST_F(Migration, TheLastNewMemberLeavesEvenIfTheClassicGroupIsTooLarge) {
  startClassic();
  converge({&x_, &y_}, {&a_});
  writer_.maxBytes = 400;
  quit(a_);
  converge({&x_, &y_}, {});
}

TEST_F(Migration, ADowngradeWithAStaleAssignmentRebalances) {
  a_.instance = "y";
  beat(a_);
  converge({&x_}, {&a_, &b_});
  quit(b_);
  EXPECT_EQ(rejoin(y_), ErrorCode::IllegalGeneration);
  EXPECT_EQ(y_.generation, 0) << "as in Kafka, the new member has no epoch yet";
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
}

TEST_F(Migration, ADowngradeByAJoinWithOtherTopicsKeepsTheGeneration) {
  a_.instance = "y";
  beat(a_);
  converge({&x_}, {&a_});
  const std::string metadata(protocol::encodeVersioned(protocol::ConsumerProtocolSubscription{{"other"}}, 3)->text());
  joinTwice({.instance = "y", .protocols = {{"range", metadata}}});
  EXPECT_EQ(heartbeat(x_.id, x_.generation), ErrorCode::RebalanceInProgress) << "x must not lose its partitions";
}

TEST_F(Migration, AClassicMemberThatDoesNotRejoinIsRemoved) {
  config_.consumerSessionTimeout.value = Millis(100'000);
  startClassic();
  beat(a_);
  for (int i = 0; i < 12; ++i) {
    EXPECT_EQ(heartbeat(x_.id, x_.generation), ErrorCode::RebalanceInProgress);
    advance(Millis(5'000));
  }
  EXPECT_EQ(heartbeat(x_.id, x_.generation), ErrorCode::UnknownMemberId);
  converge({}, {&a_});
}

TEST_F(Migration, FollowsThePolicy) {
  startClassic();
  config_.allowsUpgrade = false;
  EXPECT_EQ(beat(a_), ErrorCode::GroupIdNotFound);
  config_.allowsUpgrade = true;
  config_.allowsDowngrade = false;
  converge({&x_, &y_}, {&a_});
  quit(a_);
  converge({&x_, &y_}, {});
  config_.allowsUpgrade = false;
  EXPECT_EQ(rejoin(x_), ErrorCode::InconsistentGroupProtocol);
}

TEST_F(Migration, AnAssignorsUserDataPreventsTheUpgrade) {
  startClassic(assignmentOf({2, 3}, Buffer::copyOf("state")));
  EXPECT_EQ(beat(a_), ErrorCode::GroupIdNotFound);
  EXPECT_EQ(state(), GroupState::Stable);
}

TEST_F(Migration, APartitionWithTwoOwnersPreventsTheUpgrade) {
  startClassic(assignmentOf({1, 2}));
  EXPECT_EQ(beat(a_), ErrorCode::GroupIdNotFound);
}

TEST_F(Migration, AnEmptyGroupChangesItsTypeAndKeepsItsOffsets) {
  config_.allowsUpgrade = config_.allowsDowngrade = false;
  commitAs("", -1, 0);
  EXPECT_EQ(beat(a_), ErrorCode::None);
  quit(a_);
  EXPECT_EQ(startJoin({.id = "stranger"})->errorCode, ErrorCode::UnknownMemberId);
  EXPECT_TRUE(isConsumerGroup());
  stableMember();
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(fetch(), 0);
}

TEST_F(Migration, CompactedReplay) {
  startClassic();
  commitAs(x_.id, x_.generation, 0);
  a_.pattern = "t";
  beat(a_);
  resolve({"t"});
  converge({&x_, &y_}, {&a_});
  expectSameAfterCompaction(7);

  leave(x_.id);
  quit(a_);
  const auto joined = startJoin(y_);
  finishJoin(y_, joined, {{y_.id, assignmentOf({0, 1, 2, 3})}});
  ASSERT_EQ(state(), GroupState::Stable);
  expectSameAfterCompaction(17);

  a_ = {.id = "a"};
  converge({&y_}, {&a_, &b_});
  quit(b_);
  beat(a_);
  expectSameAfterCompaction(29);
}

}  // namespace
}  // namespace klamm::broker::coordinator
