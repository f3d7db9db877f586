// Ten thousand members in one group, and ten thousand groups in one shard. No event may take quadratic time.

#include <algorithm>
#include <ctime>

#include "support/fixtures/slowdown.h"
#include "unit/coordinator/group_fixture.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kMany = 10'000;

class LargeGroup : public GroupFixture {
 protected:
  /// Runs `event` and tracks the longest CPU time, in seconds.
  template <class Event>
  auto timed(Event event) {
    const std::clock_t begin = std::clock();
    struct Timer {
      std::clock_t begin;
      double& longest;
      ~Timer() { longest = std::max(longest, static_cast<double>(std::clock() - begin) / CLOCKS_PER_SEC); }
    } const timer{begin, longest_};
    return event();
  }
  double longest_ = 0;
};

TEST_F(LargeGroup, IsRebalancedInLinearTime) {
  config_.initialRebalanceDelay = 1s;
  writer_.maxBytes = 64 * 1024 * 1024;
  start();
  const JoinOptions member{.version = 3,
                           .session = 1'800'000,
                           .rebalance = 1'000,
                           .protocols = {{"sticky", "m"}, {"range", "m"}, {"roundrobin", "m"}}};
  std::vector<Call<JoinGroupResponse>> joins;
  for (std::size_t i = 0; i < kMany; ++i) joins.push_back(timed([&] { return join(member); }));
  timed([&] { advance(1s); });
  ASSERT_TRUE(joins.front().hasResponse());
  const auto leader =
      std::find_if(joins.begin(), joins.end(), [](const auto& call) { return call->leader == call->memberId; });
  ASSERT_NE(leader, joins.end());
  EXPECT_EQ((*leader)->members.size(), kMany);
  EXPECT_EQ((*leader)->protocolName, "sticky");
  const auto synced = timed([&] { return sync((*leader)->memberId, 1, {{(*leader)->memberId, "A"}}); });
  EXPECT_EQ(synced->errorCode, ErrorCode::None);
  // All others stay silent, so they expire at the same moment.
  timed([&] { advance(1s); });
  for (int i = 0; i < 1'000 && group()->members().size() > 1; ++i) timed([&] { advance(1ms); });
  EXPECT_LE(group()->members().size(), 1U);
  // This takes a few milliseconds. The quadratic version took seconds.
  EXPECT_LT(longest_, 0.5 * kSlowdown);
}

TEST_F(LargeGroup, ManyGroupsAreLoadedAndExpiredIncrementally) {
  config_.offsetsRetention = 1h;
  for (std::size_t i = 0; i < kMany; ++i) {
    OffsetCommitRequest request;
    request.groupId = "g" + std::to_string(i);
    request.topics.emplace_back();
    request.topics.back().name = "t";
    request.topics.back().partitions.emplace_back();
    ASSERT_EQ(commitError(commit(request, /*version=*/9)), ErrorCode::None);
  }
  runtime_->resign();
  runtime_->elect();
  int turns = 1;
  while (timed([&] { return runtime_->load(); })) ++turns;
  EXPECT_GT(turns, 10);
  EXPECT_EQ(runtime_->shard().groups().size(), kMany);
  timed([&] { advance(70min); });
  EXPECT_FALSE(runtime_->shard().groups().empty()) << "should not expire all groups at once";
  for (int i = 0; i < 100; ++i) timed([&] { advance(1ms); });
  EXPECT_TRUE(runtime_->shard().groups().empty());
  EXPECT_TRUE(runtime_->shard().offsets().groups().empty());
  EXPECT_LT(longest_, 0.5 * kSlowdown);
}

}  // namespace
}  // namespace klamm::broker::coordinator
