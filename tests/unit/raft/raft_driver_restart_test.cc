// Any state that a node recovers after a kill must also survive a later power loss.
#include <gtest/gtest.h>

#include "sim/quorum/replica.h"

namespace klamm::broker::raft {
namespace {

using namespace std::chrono_literals;

class RestartedReplica : public testing::TestWithParam<std::uint64_t> {
 protected:
  std::unique_ptr<Random> random = seededRandom(GetParam());
  sim::Scheduler scheduler;
  quorum_sim::Replica replica{
      {.id = 1, .voters = {{.id = 1}, {.id = 2}, {.id = 3}}, .scheduler = &scheduler, .random = random.get()}};
};

TEST_P(RestartedReplica, ARecoveredVoteSurvivesALaterPowerLoss) {
  ASSERT_TRUE(replica.start());
  replica.disk().endProcessAfter(static_cast<int>(random->below(8)));
  replica.driver().serve(VoteRequest{.epoch = 5, .candidate = {.id = 2}}, [](const VoteResponse&) {});
  scheduler.pass(200ms);
  ASSERT_TRUE(scheduler.trace().isGood());
  replica.kill(/*losesPower=*/false);
  ASSERT_TRUE(replica.start());
  const ElectionState found = replica.storedState();
  replica.kill(/*losesPower=*/true);
  EXPECT_EQ(replica.storedState(), found);
}

TEST_P(RestartedReplica, ARecoveredTruncationSurvivesALaterPowerLoss) {
  ASSERT_TRUE(replica.start());
  ASSERT_TRUE(replica.log().appendLeaderChange(1, 1, {}));
  ASSERT_TRUE(replica.log().syncNow());
  ASSERT_TRUE(replica.log().truncateTo(0));
  replica.kill(/*losesPower=*/false);
  ASSERT_TRUE(replica.start());
  replica.kill(/*losesPower=*/true);
  ASSERT_TRUE(replica.start());
  EXPECT_EQ(replica.log().end().offset, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RestartedReplica, testing::Range<std::uint64_t>(1, 41));

}  // namespace
}  // namespace klamm::broker::raft
