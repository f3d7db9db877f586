#include "coordinator/group/share/simple_assignor.h"

#include <algorithm>

namespace klamm::broker::coordinator {
namespace {

/// Maps each partition of a pool to the members that it has.
using MembersByPartition = std::map<PartitionId, std::set<std::size_t>>;

struct MemberLoad {
  std::size_t partitions = 0;
  std::size_t member = 0;
  friend auto operator<=>(const MemberLoad&, const MemberLoad&) = default;
};

void sharePool(const std::vector<std::size_t>& members, const std::vector<Assignment>& previous,
               MembersByPartition& pool) {
  const std::size_t perPartition = (members.size() + pool.size() - 1) / pool.size();
  const std::size_t perMember = perPartition * pool.size() / members.size();
  std::size_t spare = perPartition * pool.size() % members.size();  // the members that get one more
  std::set<MemberLoad> byLoad;
  for (const std::size_t member : members) {
    std::size_t load = 0;
    for (const PartitionId& partition : previous[member]) {
      const auto kept = pool.find(partition);
      if (kept == pool.end() || kept->second.size() == perPartition) continue;
      if (load >= perMember + (spare > 0 ? 1 : 0)) break;
      kept->second.insert(member);
      ++load;
    }
    if (load > perMember) --spare;
    byLoad.insert({.partitions = load, .member = member});
  }
  for (auto& [partition, sharers] : pool) {
    while (sharers.size() < perPartition) {
      auto least = byLoad.begin();
      while (sharers.contains(least->member)) ++least;
      const auto [load, member] = *least;
      sharers.insert(member);
      byLoad.erase(least);
      byLoad.insert({.partitions = load + 1, .member = member});
    }
  }
}

}  // namespace

std::vector<Assignment> assignShares(const ShareGroup& group, const image::ClusterImage& image) {
  std::vector<Assignment> previous;
  std::map<std::string_view, std::vector<std::size_t>> subscribers;
  for (const auto& [id, member] : group.members()) {
    for (const std::string& topic : member.metadata.subscribedTopicNames) subscribers[topic].push_back(previous.size());
    previous.push_back(flattened(member.target.topicPartitions));
  }
  std::map<std::vector<std::size_t>, MembersByPartition> pools;
  for (const auto& [name, members] : subscribers) {
    const image::TopicImage* topic = image.topic(name);
    for (const std::int32_t index : group.initialized(topic)) pools[members].try_emplace({topic->id, index});
  }
  std::vector<Assignment> targets(previous.size());
  for (auto& [members, pool] : pools) {
    sharePool(members, previous, pool);
    for (const auto& [partition, sharers] : pool)
      for (const std::size_t member : sharers) targets[member].push_back(partition);
  }
  for (Assignment& target : targets) sortDistinct(target);
  return targets;
}

}  // namespace klamm::broker::coordinator
