#include "coordinator/group/assignment_builders.h"

#include "coordinator/group/assignors.h"

namespace klamm::broker::coordinator {
namespace {

/// Static members come first, by instance id, so that a restart does not change their ranges.
std::vector<const ConsumerMember*> inAssignmentOrder(const ConsumerGroup& group) {
  std::vector<const ConsumerMember*> members;
  for (const auto& [id, member] : group.members()) members.push_back(&member);
  const auto dynamic = std::stable_partition(
      members.begin(), members.end(), [](const ConsumerMember* one) { return one->metadata.instanceId.has_value(); });
  std::sort(members.begin(), dynamic, [](const ConsumerMember* a, const ConsumerMember* b) {
    return a->metadata.instanceId < b->metadata.instanceId;
  });
  return members;
}

GroupSpec specOf(const ConsumerGroup& group, const std::vector<const ConsumerMember*>& members,
                 const image::ClusterImage& image) {
  GroupSpec spec;
  std::map<std::pair<TopicNames, std::string_view>, std::size_t> numbers;
  std::map<Uuid, GroupSpec::Topic> topics;
  for (const ConsumerMember* member : members) {
    const MemberMetadata& metadata = member->metadata;
    const auto [it, isNew] = numbers.try_emplace({metadata.topics, metadata.pattern}, numbers.size());
    const std::size_t number = it->second;
    spec.members.push_back({number, &member->target});
    if (!isNew) continue;
    for (const TopicNames& names : {metadata.topics, group.matchesOf(metadata.pattern)}) {
      for (const std::string& name : names.list()) {
        const image::TopicImage* found = image.topic(name);
        if (found == nullptr) continue;
        GroupSpec::Topic& topic = topics[found->id];
        topic.id = found->id;
        topic.partitions = static_cast<std::int32_t>(found->partitions.size());
        if (topic.subscriptions.empty() || topic.subscriptions.back() != number) topic.subscriptions.push_back(number);
      }
    }
  }
  for (auto& [id, topic] : topics) spec.topics.push_back(std::move(topic));
  return spec;
}

bool mayOwnAny(const MemberReport& report, const OwnedPartitions& partitions) {
  if (!report.owned) return !partitions.empty();
  return std::any_of(report.owned->begin(), report.owned->end(),
                     [&](const PartitionId& partition) { return partitions.contains(partition); });
}

/// Moves the assigned partitions for which `keeps` is false to those being revoked.
template <class Keeps>
void revokeUnless(CurrentAssignment& current, const Keeps& keeps) {
  for (auto it = current.assigned.begin(); it != current.assigned.end();) {
    const auto partition = it++;
    if (!keeps(partition->first)) current.revoking.insert(current.assigned.extract(partition));
  }
}

}  // namespace

void buildTargetAssignment(const ConsumerGroup& group, const image::ClusterImage& image, std::string_view assignor,
                           std::int64_t wallMillis, std::vector<CoordinatorRecord>& out) {
  const std::vector<const ConsumerMember*> members = inAssignmentOrder(group);
  const GroupSpec spec = specOf(group, members, image);
  std::vector<Assignment> targets = assignor == "range" ? assignRanges(spec) : assignUniformly(spec);
  for (std::size_t i = 0; i < members.size(); ++i)
    if (targets[i] != members[i]->target)
      out.emplace_back(ConsumerRecord::of(group.groupId(), members[i]->id, std::move(targets[i])));
  out.emplace_back(ConsumerRecord::of(group.groupId(), {}, TargetEpoch{group.epoch().epoch, wallMillis}));
}

std::optional<CurrentAssignment> buildCurrentAssignment(const ConsumerGroup& group, const ConsumerMember& member,
                                                        const MemberReport& report, const image::ClusterImage& image) {
  const CurrentAssignment& current = member.current;
  const std::int32_t targetEpoch = group.target().epoch;
  const bool mayAdvance = !member.hasReached(targetEpoch) && !mayOwnAny(report, current.revoking);
  if (!mayAdvance && !report.subscriptionChanged) return std::nullopt;

  // The target may be older than the subscription, so it can contain topics that the member no longer wants.
  const TopicNames matches = group.matchesOf(member.metadata.pattern);
  const auto isSubscribed = [&](const PartitionId& partition) {
    const image::TopicImage* topic = image.topic(partition.topic);
    return topic != nullptr && (member.metadata.topics.contains(topic->name) || matches.contains(topic->name));
  };
  CurrentAssignment next = current;
  next.previousEpoch = current.epoch;
  if (mayAdvance) next.revoking.clear();
  revokeUnless(next, [&](const PartitionId& partition) {
    return isSubscribed(partition) &&
           (!mayAdvance || std::binary_search(member.target.begin(), member.target.end(), partition));
  });
  if (!mayAdvance && next.assigned.size() == current.assigned.size()) return std::nullopt;
  if (mayOwnAny(report, next.revoking)) {
    next.state = MemberState::UnrevokedPartitions;
    return next;
  }
  next.revoking.clear();
  if (!mayAdvance) return next;

  next.epoch = targetEpoch;
  next.state = MemberState::Stable;
  for (const PartitionId& partition : member.target) {
    if (next.assigned.contains(partition) || !isSubscribed(partition)) continue;
    if (group.isOwned(partition) && !current.revoking.contains(partition))
      next.state = MemberState::UnreleasedPartitions;
    else
      next.assigned.emplace(partition, targetEpoch);
  }
  return next == current ? std::nullopt : std::optional(std::move(next));
}

}  // namespace klamm::broker::coordinator
