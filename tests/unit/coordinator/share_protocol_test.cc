#include "group_fixture.h"
#include "test_topics.h"

namespace klamm::broker::coordinator {
namespace {

class ShareGroups : public GroupFixture {
 protected:
  ShareGroups() {
    topics.add("t", 1, 3);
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
  Assignment beat(const std::string& member) {
    Call<protocol::ShareGroupHeartbeatResponse> response;
    const auto call = std::make_shared<ShareHeartbeat>();
    *call = {{}, {"g", member, 0, {}, std::vector<std::string>{"t"}}, response.callback()};
    run([&](ShareProtocol& shares, Moment now, GroupResult& result) { shares.heartbeat(call, now, result); });
    return flattened(response->assignment.value().topicPartitions);
  }
  const ShareGroup& group() { return *runtime_->shard().shares().find("g").value(); }
  StateChange begin() {
    StateChange change{StateChange::Kind::Initialize, "g", group().uninitialized(*topics.image())};
    run([&](ShareProtocol& shares, Moment, GroupResult& result) { EXPECT_TRUE(shares.begin(change, result)); });
    return change;
  }
  void finish(const StateChange& change) {
    run([&](ShareProtocol& shares, Moment, GroupResult& result) { EXPECT_TRUE(shares.finish(change, result)); });
  }

  TestTopics topics;
};

TEST_F(ShareGroups, ARepeatedInitializationFencesTheFirstAndAnAddedPartitionStartsAtZero) {
  beat("a");
  const StateChange lost = begin();
  restart();
  EXPECT_TRUE(beat("a").empty());
  const StateChange again = begin();
  EXPECT_GT(again.stateEpoch, lost.stateEpoch);
  EXPECT_EQ(again.partitions, lost.partitions);
  finish(again);
  EXPECT_EQ(beat("a").size(), 3U);
  topics.addPartition(1);
  EXPECT_EQ(group().uninitialized(*topics.image()), (StartOffsets{{{TestTopics::idOf(1), 3}, 0}}));
}

TEST_F(ShareGroups, AGroupThatIsCreatedAgainFencesTheStateOfItsPredecessor) {
  beat("a");
  const StateChange first = begin();
  advance(Millis(45'000));
  finish({StateChange::Kind::DeleteGroup, "g"});
  restart();
  beat("a");
  EXPECT_GT(begin().stateEpoch, first.stateEpoch);
}

TEST_F(ShareGroups, NoMemberIsIdleAndNoPartitionIsUnread) {
  beat("1");
  finish(begin());
  for (std::size_t members = 2; members <= 10; ++members) {
    std::map<std::int32_t, std::size_t> sharers;
    std::set<std::size_t> loads;
    for (std::size_t member = members; member > 0; --member) {
      const Assignment assigned = beat(std::to_string(member));
      for (const PartitionId& partition : assigned) ++sharers[partition.index];
      loads.insert(assigned.size());
    }
    for (const std::int32_t index : {0, 1, 2}) EXPECT_EQ(sharers[index], (members + 2) / 3);
    EXPECT_GE(*loads.begin(), std::max<std::size_t>(1, *loads.rbegin() - 1)) << members;
  }
}

TEST_F(ShareGroups, ASessionEndsAfterARestartAndARejectedWrite) {
  beat("a");
  restart();
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  advance(Millis(45'000));
  EXPECT_EQ(group().members().size(), 1U);
  writer_.refuseWith.reset();
  advance(Millis(1'000));
  EXPECT_TRUE(group().members().empty());
}

}  // namespace

}  // namespace klamm::broker::coordinator
