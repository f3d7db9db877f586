#include "consumer/group/leader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "consumer/group/consumer_protocol.h"

namespace klamm::consumer {
namespace {

using OwnerByPartition = std::map<TopicPartition, const std::string*>;

/// Returns a complaint if a member gets a partition that it does not own yet, while another one does.
std::string findEarlyMove(const MemberSubscriptions& members, const OwnerByPartition& next) {
  std::set<TopicPartition> kept;
  for (const auto& [member, subscription] : members) {
    for (const TopicPartition& partition : subscription.ownedPartitions) {
      if (const auto to = next.find(partition); to != next.end() && *to->second == member) kept.insert(partition);
    }
  }
  for (const auto& [member, subscription] : members) {
    for (const TopicPartition& partition : subscription.ownedPartitions) {
      const auto to = next.find(partition);
      if (to == next.end() || kept.contains(partition)) continue;
      return fmt::format("gave {} to '{}' while '{}' still owns it; a cooperative assignor must leave it out for now",
                         partition.toString(), *to->second, member);
    }
  }
  return {};
}

/// Returns what is wrong with an assignor's result, or nothing.
std::string findMistake(const AssignorTask& task, const MemberAssignments& assignments) {
  OwnerByPartition owners;
  for (const auto& [member, assignment] : assignments) {
    if (!task.members.contains(member)) return fmt::format("named '{}', which is not a member of the group", member);
    for (const TopicPartition& partition : assignment.partitions) {
      const auto [owner, isNew] = owners.emplace(partition, &member);
      if (!isNew)
        return fmt::format("assigned {} twice, to '{}' and to '{}'", partition.toString(), *owner->second, member);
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
    return klamm::fail(ErrorCode::IllegalState, fmt::format("assignor '{}' {}", assignor->name(), mistake));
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
  for (std::size_t i = 0; watchesRacks_ && i < racks.size(); ++i) {
    for (const client::NodeId replica : known->partitions[i].replicas) {
      const Node* node = cluster.node(replica);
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
  if (group.groupState != "Stable") return false;
  std::set<TopicPartition> owned;
  for (const auto& member : group.members) {
    const auto assignment = decodeAssignment(member.memberAssignment);
    const auto subscription = decodeSubscription(member.memberMetadata);
    if (!assignment || !subscription) return false;
    owned.insert(assignment->partitions.begin(), assignment->partitions.end());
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
