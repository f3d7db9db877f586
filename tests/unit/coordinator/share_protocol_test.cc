#include "group_fixture.h"
#include "test_topics.h"

namespace klamm::broker::coordinator {
namespace {

class ShareGroups : public GroupFixture {
 protected:
  ShareGroups() {
    topics.add("t", /*id=*/1, /*partitions=*/3);
    initialTopics_ = topics.image();
    config_.shareAssignmentInterval.value = Millis(0);
    restart();
  }
  void run(const std::function<void(ShareProtocol&, Moment, GroupResult&)>& event) {
    runtime_->run([&](GroupShard& shard, Moment now) {
      GroupResult result;
      event(shard.shares(), now, result);
      return result;
    });
  }
  Assignment joinAndGetAssignment(const std::string& member) {
    Call<protocol::ShareGroupHeartbeatResponse> response;
    const auto call = std::make_shared<ShareHeartbeat>();
    call->request = {.groupId = "g",
                     .memberId = member,
                     .memberEpoch = 0,
                     .rackId = std::nullopt,
                     .subscribedTopicNames = std::vector<std::string>{"t"}};
    call->respond = response.callback();
    run([&](ShareProtocol& shares, Moment now, GroupResult& result) { shares.heartbeat(call, now, result); });
    return flattened(response->assignment.value().topicPartitions);
  }
  const ShareGroup& group() { return *runtime_->shard().shares().find("g").value(); }
  StateChange beginInitialization() {
    StateChange change{StateChange::Kind::Initialize, "g", group().uninitialized(*topics.image())};
    run([&](ShareProtocol& shares, Moment, GroupResult& result) { EXPECT_TRUE(shares.begin(change, result)); });
    return change;
  }
  void finishChange(const StateChange& change) {
    run([&](ShareProtocol& shares, Moment, GroupResult& result) { EXPECT_TRUE(shares.finish(change, result)); });
  }

  TestTopics topics;
};

TEST_F(ShareGroups, ARepeatedInitializationFencesTheFirstAndAnAddedPartitionStartsAtZero) {
  joinAndGetAssignment("a");
  const StateChange lost = beginInitialization();
  restart();
  EXPECT_TRUE(joinAndGetAssignment("a").empty());
  const StateChange again = beginInitialization();
  EXPECT_GT(again.stateEpoch, lost.stateEpoch);
  EXPECT_EQ(again.partitions, lost.partitions);
  finishChange(again);
  EXPECT_EQ(joinAndGetAssignment("a").size(), 3U);
  topics.addPartition(1);
  EXPECT_EQ(group().uninitialized(*topics.image()), (StartOffsets{{{TestTopics::idOf(1), 3}, 0}}));
}

TEST_F(ShareGroups, AGroupThatIsCreatedAgainFencesTheStateOfItsPredecessor) {
  joinAndGetAssignment("a");
  const StateChange first = beginInitialization();
  advance(config_.shareSessionTimeout.value);
  finishChange({StateChange::Kind::DeleteGroup, "g"});
  restart();
  joinAndGetAssignment("a");
  EXPECT_GT(beginInitialization().stateEpoch, first.stateEpoch);
}

TEST_F(ShareGroups, NoMemberIsIdleAndNoPartitionIsUnread) {
  joinAndGetAssignment("1");
  finishChange(beginInitialization());
  for (std::size_t members = 2; members <= 10; ++members) {
    std::map<std::int32_t, std::size_t> sharers;
    std::set<std::size_t> loads;
    for (std::size_t member = members; member > 0; --member) {
      const Assignment assigned = joinAndGetAssignment(std::to_string(member));
      for (const PartitionId& partition : assigned) ++sharers[partition.index];
      loads.insert(assigned.size());
    }
    for (const std::int32_t index : {0, 1, 2}) EXPECT_EQ(sharers[index], (members + 2) / 3);
    EXPECT_GE(*loads.begin(), std::max<std::size_t>(1, *loads.rbegin() - 1)) << members;
  }
}

TEST_F(ShareGroups, ASessionEndsAfterARestartAndARejectedWrite) {
  joinAndGetAssignment("a");
  restart();
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  advance(config_.shareSessionTimeout.value);
  EXPECT_EQ(group().members().size(), 1U);
  writer_.refuseWith.reset();
  advance(Millis(1'000));
  EXPECT_TRUE(group().members().empty());
}

}  // namespace

}  // namespace klamm::broker::coordinator
