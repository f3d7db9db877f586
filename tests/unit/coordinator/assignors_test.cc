// Properties of the broker's assignors, over random groups.

#include "coordinator/group/consumer/assignors.h"

#include <gtest/gtest.h>

#include <random>

namespace klamm::broker::coordinator {
namespace {

using Assignments = std::vector<Assignment>;

GroupSpec specOf(const std::vector<std::int32_t>& partitions,
                 const std::vector<std::vector<std::size_t>>& subscriptions, const std::vector<std::size_t>& members,
                 const Assignments& previous) {
  GroupSpec spec;
  for (std::size_t i = 0; i < partitions.size(); ++i) spec.topics.push_back({{i, 0}, partitions[i], subscriptions[i]});
  for (std::size_t i = 0; i < members.size(); ++i) spec.members.push_back({members[i], &previous[i]});
  return spec;
}

/// The previous assignment is unbalanced, and has duplicates and partitions that no longer exist.
GroupSpec randomGroup(std::uint32_t seed, std::size_t kinds, Assignments& previous) {
  std::mt19937 random(seed);
  std::vector<std::size_t> members(1 + random() % 12);
  for (std::size_t& subscription : members) subscription = random() % kinds;
  std::vector<std::int32_t> partitions(1 + random() % 5);
  std::vector<std::vector<std::size_t>> subscriptions(partitions.size());
  previous.assign(members.size(), {});
  for (std::size_t topic = 0; topic < partitions.size(); ++topic) {
    partitions[topic] = static_cast<std::int32_t>(1 + random() % 12);
    for (std::size_t kind = 0; kind < kinds; ++kind)
      if (kind == members[topic % members.size()] || random() % 2 == 0) subscriptions[topic].push_back(kind);
    for (std::int32_t index = 0; index <= partitions[topic]; ++index)
      for (auto owners = random() % (kinds == 1 ? 2 : 3); owners > 0; --owners)
        previous[random() % (1 + random() % members.size())].push_back({{topic + seed % 2, 0}, index});
  }
  for (Assignment& assignment : previous) sortDistinct(assignment);
  return specOf(partitions, subscriptions, members, previous);
}

bool subscribes(const GroupSpec& spec, std::size_t member, const PartitionId& partition) {
  return std::ranges::count(spec.topics.at(partition.topic.high).subscriptions, spec.members[member].subscription) > 0;
}

void expectComplete(const GroupSpec& spec, const Assignments& result) {
  Assignment expected;
  for (const GroupSpec::Topic& topic : spec.topics)
    for (std::int32_t index = 0; index < topic.partitions; ++index) expected.push_back({topic.id, index});
  Assignment all;
  for (std::size_t member = 0; member < result.size(); ++member) {
    EXPECT_TRUE(std::is_sorted(result[member].begin(), result[member].end()));
    for (const PartitionId& partition : result[member]) EXPECT_TRUE(subscribes(spec, member, partition));
    all.insert(all.end(), result[member].begin(), result[member].end());
  }
  std::sort(all.begin(), all.end());
  EXPECT_TRUE(all == expected);
}

std::size_t keptOf(const Assignment& before, const Assignment& after) {
  return static_cast<std::size_t>(std::ranges::count_if(
      before, [&](const PartitionId& partition) { return std::binary_search(after.begin(), after.end(), partition); }));
}

TEST(ServerAssignors, UniformIsCompleteBalancedAndStable) {
  for (std::uint32_t seed = 0; seed < 500 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Assignments previous;
    const GroupSpec spec = randomGroup(seed, 1 + seed % 5, previous);
    const Assignments result = assignUniformly(spec);
    expectComplete(spec, result);
    for (const Assignment& held : result)
      for (std::size_t other = 0; other < result.size(); ++other)
        for (const PartitionId& partition : held)
          EXPECT_FALSE(held.size() > result[other].size() + 1 && subscribes(spec, other, partition));
    std::copy(result.begin(), result.end(), previous.begin());
    EXPECT_TRUE(assignUniformly(spec) == result);
  }
}

TEST(ServerAssignors, UniformMovesAsFewAsPossibleIfSubscriptionsAreEqual) {
  for (std::uint32_t seed = 0; seed < 500; ++seed) {
    Assignments previous;
    const GroupSpec spec = randomGroup(seed, 1, previous);
    const Assignments result = assignUniformly(spec);
    Assignment all;
    for (const Assignment& held : result) all.insert(all.end(), held.begin(), held.end());
    sortDistinct(all);
    const std::size_t quota = all.size() / result.size();
    std::size_t extras = all.size() % result.size();
    std::size_t possible = 0;
    std::size_t kept = 0;
    for (std::size_t member = 0; member < result.size(); ++member) {
      const std::size_t valid = keptOf(previous[member], all);
      const std::size_t extra = valid > quota && extras > 0 ? 1 : 0;
      extras -= extra;
      possible += std::min(valid, quota) + extra;
      kept += keptOf(previous[member], result[member]);
    }
    ASSERT_EQ(kept, possible) << seed;
  }
}

TEST(ServerAssignors, RangeSplitsEachTopicAmongItsSubscribers) {
  Assignments previous(3);
  const Assignments result = assignRanges(specOf({4, 3}, {{0, 1}, {1}}, {1, 0, 1}, previous));
  const Uuid t{0, 0};
  const Uuid u{1, 0};
  EXPECT_TRUE(result == (Assignments{{{t, 0}, {t, 1}, {u, 0}, {u, 1}}, {{t, 2}}, {{t, 3}, {u, 2}}}));
  for (std::uint32_t seed = 0; seed < 100; ++seed) {
    const GroupSpec spec = randomGroup(seed, 1 + seed % 5, previous);
    expectComplete(spec, assignRanges(spec));
  }
}

// An algorithm that visits every member for each partition would take minutes here.
TEST(ServerAssignors, TenThousandMembersWithTheirOwnSubscriptions) {
  constexpr std::size_t kMembers = 10'000;
  std::vector<std::size_t> members(kMembers);
  std::vector<std::vector<std::size_t>> subscriptions(10);
  for (std::size_t i = 0; i < kMembers; ++i) {
    members[i] = i;
    for (std::size_t topic = 0; topic < subscriptions.size(); ++topic)
      if (topic == i % 10 || topic == i / 1'000) subscriptions[topic].push_back(i);
  }
  const Assignments previous(kMembers);
  const Assignments result =
      assignUniformly(specOf(std::vector<std::int32_t>(10, 2'000), subscriptions, members, previous));
  for (const Assignment& held : result) ASSERT_TRUE(!held.empty() && held.size() <= 3) << held.size();
}

}  // namespace
}  // namespace klamm::broker::coordinator
