// The extra duties of a classic group's leader, which Java has in ConsumerCoordinator.
//
// - AssignorTask runs the assignor on the application's thread, and checks its result. The coordinator does not read
//   assignments, so nothing else would stop two members from owning a partition and overwriting each other's commits.
// - AssignmentMetadata tells the I/O thread when an assignment is out of date. A rebalance disturbs the whole group, so
//   a broker that only restarts must not count as a change.
// - hasPartitionWithoutOwner() serves any static member after a restart, also on the I/O thread.

#include "consumer/group/leader.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "consumer/group/consumer_protocol.h"

namespace klamm::consumer {
namespace {

using OwnerByPartition = std::map<TopicPartition, const std::string*>;

/// Returns a complaint if a member gets a partition that it does not own yet, while another one does. Cooperative
/// members keep reading during a rebalance (KIP-429), so both would read it.
std::string findEarlyMove(const MemberSubscriptions& members, const OwnerByPartition& next) {
  // Two members may claim the same partition. It does not move if it stays with either of them.
  std::set<TopicPartition> kept;
  for (const auto& [member, subscription] : members) {
    for (const TopicPartition& partition : subscription.ownedPartitions) {
      if (const auto to = next.find(partition); to != next.end() && *to->second == member) kept.insert(partition);
    }
  }

  for (const auto& [member, subscription] : members) {
    for (const TopicPartition& partition : subscription.ownedPartitions) {
      const auto to = next.find(partition);
      // Leaving a partition out is the correct way to take it from its owner.
      if (to == next.end() || kept.contains(partition)) continue;
      return formatted("gave {} to '{}' while '{}' still owns it; a cooperative assignor must leave it out for now",
                       partition.toString(), *to->second, member);
    }
  }
  return {};
}

/// Returns what is wrong with an assignor's result, or nothing.
std::string findMistake(const AssignorTask& task, const MemberAssignments& assignments) {
  OwnerByPartition owners;
  for (const auto& [member, assignment] : assignments) {
    if (!task.members.contains(member)) return formatted("named '{}', which is not a member of the group", member);
    for (const TopicPartition& partition : assignment.partitions) {
      const auto [owner, isNew] = owners.emplace(partition, &member);
      if (!isNew)
        return formatted("assigned {} twice, to '{}' and to '{}'", partition.toString(), *owner->second, member);
    }
  }
  // As in Java, cooperative-sticky is exempt: it may overrule a claim from an old generation.
  const bool isChecked = task.isCooperative && task.assignor->name() != "cooperative-sticky";
  return isChecked ? findEarlyMove(task.members, owners) : std::string();
}

}  // namespace

Result<MemberAssignments> AssignorTask::run() const {
  MemberAssignments assignments = assignor->assign(topics, members);
  if (const std::string mistake = findMistake(*this, assignments); !mistake.empty())
    return klamm::fail(ErrorCode::IllegalState, formatted("assignor '{}' {}", assignor->name(), mistake));
  for (const auto& [member, subscription] : members) assignments.try_emplace(member);
  return assignments;
}

AssignmentMetadata::AssignmentMetadata(const client::ClusterSnapshot& cluster, const std::set<std::string>& topics,
                                       bool watchesRacks)
    : watchesRacks_(watchesRacks) {
  for (const std::string& topic : topics) topics_[topic] = partitionRacks(cluster, topic);
}

bool AssignmentMetadata::areAmong(const Racks& racks, const Racks& other) {
  return std::ranges::all_of(racks, [&](const auto& replica) {
    // A broker that is down has no known rack. It matches the same broker on the other side, and needs no match itself.
    const auto matches = [&](const auto& candidate) {
      return candidate.second ? candidate.second == replica.second : candidate.first == replica.first;
    };
    return !replica.second || std::ranges::any_of(other, matches);
  });
}

bool AssignmentMetadata::differsFrom(const client::ClusterSnapshot& cluster) const {
  const auto areSame = [](const Racks& a, const Racks& b) { return areAmong(a, b) && areAmong(b, a); };
  return std::any_of(topics_.begin(), topics_.end(), [&](const auto& topic) {
    return !std::ranges::equal(partitionRacks(cluster, topic.first), topic.second, areSame);
  });
}

auto AssignmentMetadata::partitionRacks(const client::ClusterSnapshot& cluster, const std::string& topic) const
    -> std::vector<Racks> {
  const client::TopicMetadata* known = cluster.topic(topic);
  std::vector<Racks> racks(known == nullptr ? 0 : known->partitions.size());
  // Without client.rack, only the number of partitions counts, and a replica that moves starts no rebalance.
  for (std::size_t i = 0; watchesRacks_ && i < racks.size(); ++i) {
    for (const client::NodeId replica : known->partitions[i].replicas) {
      const Node* node = cluster.node(replica);
      // The metadata omits a broker that is down. A broker that is up but has no rack plays no part.
      if (node == nullptr)
        racks[i][replica] = std::nullopt;
      else if (node->rack)
        racks[i][replica] = node->rack;
    }
  }
  return racks;
}

bool hasPartitionWithoutOwner(const protocol::DescribeGroupsResponse::DescribedGroup& group,
                              const std::set<std::string>& topics, const client::ClusterSnapshot& cluster) {
  // Only a stable group has its assignments. A rebalance that is under way will assign every partition anyway.
  if (group.groupState != "Stable") return false;

  std::set<TopicPartition> owned;
  for (const auto& member : group.members) {
    const auto assignment = decodeAssignment(member.memberAssignment);
    const auto subscription = decodeSubscription(member.memberMetadata);
    // A member that we cannot decode may own any partition.
    if (!assignment || !subscription) return false;
    owned.insert(assignment->partitions.begin(), assignment->partitions.end());
    // A partition that a member has claimed but lost is between two cooperative rounds. That member starts the second.
    owned.insert(subscription->ownedPartitions.begin(), subscription->ownedPartitions.end());
  }

  for (const std::string& topic : topics) {
    for (std::int32_t partition = 0; cluster.partition(topic, partition) != nullptr; ++partition) {
      if (!owned.contains({topic, partition})) return true;
    }
  }
  return false;
}

}  // namespace klamm::consumer
