#include "coordinator/group/consumer/assignment_builders.h"

#include <algorithm>

namespace klamm::broker::coordinator {
namespace {

/// Static members come first, by instance id, so that a restart does not change their ranges.
std::vector<const ConsumerMember*> inAssignmentOrder(const ConsumerGroup& group) {
  std::vector<const ConsumerMember*> members;
  for (const auto& [id, member] : group.members()) members.push_back(&member);
  const auto dynamic = std::stable_partition(members.begin(), members.end(), [](const ConsumerMember* member) {
    return member->metadata.instanceId.has_value();
  });
  std::sort(members.begin(), dynamic, [](const ConsumerMember* a, const ConsumerMember* b) {
    return a->metadata.instanceId < b->metadata.instanceId;
  });
  return members;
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

TargetAssignmentBuilder::TargetAssignmentBuilder(const ConsumerGroup& group,
                                                 std::shared_ptr<const image::ClusterImage> image, std::string assignor)
    : groupId_(group.groupId()), epoch_(group.epoch().epoch), image_(std::move(image)), assignor_(std::move(assignor)) {
  for (const ConsumerMember* member : inAssignmentOrder(group))
    members_.push_back({.id = member->id,
                        .topics = member->metadata.topics,
                        .matches = group.matchesOf(member->metadata.pattern),
                        .target = member->target});
}

GroupSpec TargetAssignmentBuilder::spec() const {
  GroupSpec spec;
  std::map<std::pair<TopicNames, TopicNames>, std::size_t> numbers;
  std::map<Uuid, GroupSpec::Topic> topics;
  for (const Member& member : members_) {
    const auto [it, isNew] = numbers.try_emplace({member.topics, member.matches}, numbers.size());
    const std::size_t number = it->second;
    spec.members.push_back({number, &member.target});
    if (!isNew) continue;
    for (const TopicNames& names : {member.topics, member.matches}) {
      for (const std::string& name : names.list()) {
        const image::TopicImage* found = image_->topic(name);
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

void TargetAssignmentBuilder::run() {
  std::vector<Assignment> targets = assignor_ == "range" ? assignRanges(spec()) : assignUniformly(spec());
  for (std::size_t i = 0; i < members_.size(); ++i) members_[i].target = std::move(targets[i]);
}

void TargetAssignmentBuilder::collect(const ConsumerGroup& group, std::int64_t wallMillis,
                                      std::vector<CoordinatorRecord>& out) {
  // A static member changes its id without a new epoch, so no later assignment would give it its share.
  const bool isReplaced = group.epoch().epoch == epoch_ &&
                          std::ranges::any_of(members_, [&](const Member& member) { return !group.member(member.id); });
  if (isReplaced || group.target().epoch >= epoch_) return;
  for (Member& member : members_)
    if (const ConsumerMember* current = group.member(member.id); current != nullptr && current->target != member.target)
      out.emplace_back(ConsumerRecord::of(group.sharedId(), member.id, std::move(member.target)));
  out.emplace_back(ConsumerRecord::of(group.sharedId(), {}, TargetEpoch{.epoch = epoch_, .timestamp = wallMillis}));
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
