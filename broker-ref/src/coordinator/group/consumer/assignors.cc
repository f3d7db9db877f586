#include "coordinator/group/consumer/assignors.h"

#include <functional>
#include <queue>

namespace klamm::broker::coordinator {
namespace {

/// Bounds the time spent on long chains of overlapping subscriptions, which may then stay slightly unbalanced.
constexpr int kMaxRounds = 32;

/// Topics with the same subscribers. Their partitions are interchangeable, so most groups have only one pool.
struct TopicPool {
  std::vector<std::size_t> topics = {};
  std::vector<std::size_t> subscribers = {};  ///< in ascending order
};

/// Returns the pools with the fewest subscribers first.
std::vector<TopicPool> poolsOf(const GroupSpec& group) {
  std::map<std::size_t, std::vector<std::size_t>> membersOf;
  for (std::size_t i = 0; i < group.members.size(); ++i) membersOf[group.members[i].subscription].push_back(i);
  std::map<std::vector<std::size_t>, std::vector<std::size_t>> topicsOf;
  for (std::size_t i = 0; i < group.topics.size(); ++i) topicsOf[group.topics[i].subscriptions].push_back(i);
  std::vector<TopicPool> pools;
  for (auto& [subscriptions, topics] : topicsOf) {
    TopicPool pool{.topics = std::move(topics)};
    for (const std::size_t subscription : subscriptions) {
      const std::vector<std::size_t>& members = membersOf[subscription];
      pool.subscribers.insert(pool.subscribers.end(), members.begin(), members.end());
    }
    std::sort(pool.subscribers.begin(), pool.subscribers.end());
    if (!pool.subscribers.empty()) pools.push_back(std::move(pool));
  }
  std::stable_sort(pools.begin(), pools.end(),
                   [](const TopicPool& a, const TopicPool& b) { return a.subscribers.size() < b.subscribers.size(); });
  return pools;
}

class UniformAssignor {
 public:
  explicit UniformAssignor(const GroupSpec& group)
      : group_(group), pools_(poolsOf(group)), assigned_(pools_.size()), loads_(group.members.size()) {}

  std::vector<Assignment> assign() {
    const std::vector<std::vector<bool>> isKept = keepPrevious();
    for (std::size_t pool = 0; pool < pools_.size(); ++pool) placeOthers(pool, isKept);
    // A move in one pool can unbalance another.
    for (int round = 0; round < kMaxRounds; ++round) {
      int moves = 0;
      for (std::size_t pool = 0; pool < pools_.size(); ++pool) moves += balance(pool);
      if (moves == 0) break;
    }
    std::vector<Assignment> result(group_.members.size());
    for (const PartitionsByMember& byMember : assigned_)
      for (const auto& [member, held] : byMember) result[member].insert(result[member].end(), held.begin(), held.end());
    for (Assignment& assignment : result) std::sort(assignment.begin(), assignment.end());
    return result;
  }

 private:
  /// Each member's partitions in one pool. Those that it had before come first, so they are the last to move.
  using PartitionsByMember = std::map<std::size_t, std::vector<PartitionId>>;
  struct Load {
    std::size_t partitions = 0;
    std::size_t member = 0;
    friend auto operator<=>(const Load&, const Load&) = default;
  };
  using LeastLoaded = std::priority_queue<Load, std::vector<Load>, std::greater<>>;

  Load loadOf(std::size_t member) const { return {.partitions = loads_[member], .member = member}; }

  void give(std::size_t pool, std::size_t member, const PartitionId& partition) {
    assigned_[pool][member].push_back(partition);
    ++loads_[member];
  }

  void giveToLeastLoaded(std::size_t pool, LeastLoaded& receivers, const PartitionId& partition) {
    const std::size_t member = receivers.top().member;
    receivers.pop();
    give(pool, member, partition);
    receivers.push(loadOf(member));
  }

  LeastLoaded receiversOf(std::size_t pool) const {
    std::vector<Load> loads;
    loads.reserve(pools_[pool].subscribers.size());
    for (const std::size_t member : pools_[pool].subscribers) loads.push_back(loadOf(member));
    return LeastLoaded(std::greater<>(), std::move(loads));
  }

  /// Returns which partitions of each topic stay with a member for now.
  std::vector<std::vector<bool>> keepPrevious() {
    std::vector<std::vector<bool>> isKept;
    for (const GroupSpec::Topic& topic : group_.topics) isKept.emplace_back(static_cast<std::size_t>(topic.partitions));
    std::vector<std::size_t> poolOf(group_.topics.size());
    for (std::size_t pool = 0; pool < pools_.size(); ++pool)
      for (const std::size_t topic : pools_[pool].topics) poolOf[topic] = pool;
    for (std::size_t member = 0; member < group_.members.size(); ++member) {
      for (const PartitionId& partition : *group_.members[member].previous) {
        const auto it = std::partition_point(group_.topics.begin(), group_.topics.end(),
                                             [&](const GroupSpec::Topic& topic) { return topic.id < partition.topic; });
        if (it == group_.topics.end() || it->id != partition.topic) continue;
        const auto topic = static_cast<std::size_t>(it - group_.topics.begin());
        const auto index = static_cast<std::size_t>(partition.index);
        if (index >= isKept[topic].size() || isKept[topic][index] ||
            !std::binary_search(it->subscriptions.begin(), it->subscriptions.end(),
                                group_.members[member].subscription))
          continue;
        isKept[topic][index] = true;
        give(poolOf[topic], member, partition);
      }
    }
    return isKept;
  }

  void placeOthers(std::size_t pool, const std::vector<std::vector<bool>>& isKept) {
    LeastLoaded receivers = receiversOf(pool);
    for (const std::size_t topic : pools_[pool].topics)
      for (std::size_t i = 0; i < isKept[topic].size(); ++i)
        if (!isKept[topic][i])
          giveToLeastLoaded(pool, receivers, {group_.topics[topic].id, static_cast<std::int32_t>(i)});
  }

  /// Moves partitions from the most loaded members to the least loaded, and returns the number of moves. No member both
  /// gives and receives, so its outdated entry in the other queue does not matter.
  int balance(std::size_t pool) {
    LeastLoaded receivers = receiversOf(pool);
    std::priority_queue<Load> givers;
    for (const auto& [member, held] : assigned_[pool])
      if (!held.empty()) givers.push(loadOf(member));
    int moves = 0;
    while (!givers.empty() && givers.top().partitions > receivers.top().partitions + 1) {
      const std::size_t member = givers.top().member;
      givers.pop();
      std::vector<PartitionId>& held = assigned_[pool][member];
      giveToLeastLoaded(pool, receivers, held.back());
      held.pop_back();
      --loads_[member];
      ++moves;
      if (!held.empty()) givers.push(loadOf(member));
    }
    return moves;
  }

  const GroupSpec& group_;
  std::vector<TopicPool> pools_;
  std::vector<PartitionsByMember> assigned_;  ///< by pool
  std::vector<std::size_t> loads_;            ///< by member
};

}  // namespace

std::vector<Assignment> assignRanges(const GroupSpec& group) {
  std::vector<Assignment> result(group.members.size());
  for (const TopicPool& pool : poolsOf(group)) {
    const auto members = static_cast<std::int32_t>(pool.subscribers.size());
    for (const std::size_t index : pool.topics) {
      const GroupSpec::Topic& topic = group.topics[index];
      std::int32_t next = 0;
      for (std::int32_t rank = 0; next < topic.partitions; ++rank) {
        const std::int32_t end = next + topic.partitions / members + (rank < topic.partitions % members ? 1 : 0);
        Assignment& assignment = result[pool.subscribers[static_cast<std::size_t>(rank)]];
        for (; next < end; ++next) assignment.push_back({topic.id, next});
      }
    }
  }
  for (Assignment& assignment : result) std::sort(assignment.begin(), assignment.end());
  return result;
}

std::vector<Assignment> assignUniformly(const GroupSpec& group) { return UniformAssignor(group).assign(); }

}  // namespace klamm::broker::coordinator
