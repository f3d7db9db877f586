#include "inspect/analysis.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "common/lists.h"

namespace klamm::tools::inspect {
namespace {

/// Twice the default of auto.commit.interval.ms.
constexpr Millis kStalledAfter{10'000};
/// Two rebalances that were seen further apart than this count as different ones.
constexpr Millis kLongestGap{10'000};

std::string spanText(Duration span) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(span).count();
  if (seconds < 1) return "less than 1 s";
  if (seconds < 120) return formatted("{} s", seconds);
  const auto minutes = seconds / 60, hours = minutes / 60;
  if (minutes < 120) return formatted("{} min", minutes);
  return hours < 48 ? formatted("{} h", hours) : formatted("{} days", hours / 24);
}

std::string firstFew(TopicPartitions partitions) {
  const std::size_t all = partitions.size();
  partitions.resize(std::min<std::size_t>(all, 3));
  return joinList(partitions, ", ") + (all > 3 ? formatted(" and {} more", all - 3) : "");
}

/// Returns how far `to` is past `from`. Offsets go back after a truncation or a reset, which counts as 0.
MaybeOffset offsetDistance(MaybeOffset from, MaybeOffset to) {
  return from && to ? MaybeOffset(std::max<std::int64_t>(*to - *from, 0)) : std::nullopt;
}

void addOffsets(MaybeOffset& sum, MaybeOffset part) {
  if (!sum || !part || __builtin_add_overflow(*sum, *part, &*sum)) sum.reset();
}

void addKnown(std::optional<double>& sum, MaybeOffset records) {
  if (records) sum = sum.value_or(0) + static_cast<double>(*records);
}

Health healthOf(const PartitionStatus& partition, std::optional<std::int32_t> minIsr,
                const std::vector<NodeStatus>& nodes) {
  const auto& replicas = partition.replicas;
  const auto inSync =
      std::count_if(replicas.begin(), replicas.end(), [](const auto& replica) { return replica.isInSync; });
  if (!partition.leader) return Health::Offline;
  const auto leader = std::ranges::lower_bound(nodes, *partition.leader, {}, &NodeStatus::id);
  if (leader != nodes.end() && leader->state == NodeStatus::State::Unreachable) return Health::LeaderUnreachable;
  if (inSync == std::ssize(replicas)) return Health::Healthy;
  return inSync < minIsr.value_or(0) ? Health::UnderMinIsr : Health::UnderReplicated;
}

bool isSameTopic(const TopicStatus* a, const TopicStatus* b) { return a != nullptr && b != nullptr && a->id == b->id; }

/// Returns the number of new records.
std::optional<double> completeTopic(TopicStatus& topic, const TopicStatus* before,
                                    const std::vector<NodeStatus>& nodes) {
  const std::size_t comparable = isSameTopic(&topic, before) ? before->partitions.size() : 0;
  std::optional<double> added;
  topic.records = 0;
  for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
    PartitionStatus& partition = topic.partitions[i];
    partition.health = healthOf(partition, topic.minIsr, nodes);
    topic.health = std::max(topic.health, partition.health);
    addOffsets(topic.records, offsetDistance(partition.logStartOffset, partition.highWatermark));
    if (i < comparable) addKnown(added, offsetDistance(before->partitions[i].highWatermark, partition.highWatermark));
  }
  return added;
}

void completeLag(GroupStatus& group, const Snapshot& snapshot) {
  bool hasCommits = false;
  group.lag = 0;
  for (GroupPartition& consumed : group.partitions) {
    if (const PartitionStatus* partition = snapshot.partition(consumed.partition))
      consumed.highWatermark = partition->highWatermark;
    if (!group.isShareGroup()) consumed.lag = offsetDistance(consumed.committed, consumed.highWatermark);
    if (consumed.countsForLag()) addOffsets(group.lag, consumed.lag);
    hasCommits |= consumed.committed.has_value();
  }
  if (!hasCommits) group.lag.reset();
}

MaybeOffset committedIn(const GroupStatus& group, const TopicPartition& partition) {
  const auto at = std::partition_point(group.partitions.begin(), group.partitions.end(),
                                       [&](const GroupPartition& consumed) { return consumed.partition < partition; });
  return at != group.partitions.end() && at->partition == partition ? at->committed : std::nullopt;
}

/// A group that is past the last stable offset does not use read_committed. If that offset moves, transactions end.
bool isHeldBack(const GroupPartition& consumed, const PartitionStatus& partition, const PartitionStatus* before) {
  const MaybeOffset stable = partition.lastStableOffset;
  if (!stable || stable >= partition.highWatermark || consumed.committed > stable || consumed.lag == 0) return false;
  return before == nullptr || !before->lastStableOffset || before->lastStableOffset == stable;
}

std::string transactionText(const std::optional<OpenTransaction>& open) {
  if (!open) return "An open transaction";
  if (open->transactionalId.empty()) return formatted("An open transaction of producer {}", open->producerId);
  return formatted("The transaction of '{}', {},", open->transactionalId,
                   open->age ? "open for " + spanText(*open->age) : "still open");
}

/// Returns the most specific reason why a group does not read a partition. The text lacks the partition's name.
std::optional<Finding> obstacleOf(const GroupStatus& group, const GroupPartition& consumed,
                                  const PartitionStatus& partition, const PartitionStatus* before) {
  if (!partition.leader) return Finding{"no-leader", "There is no leader for"};
  if (!partition.highWatermark)
    return Finding{"leader-unavailable", formatted("The leader, node {}, reports no offsets for", *partition.leader)};
  if (!consumed.error.empty())
    return Finding{"no-share-state", formatted("The broker cannot read the group's state ({}) for", consumed.error)};
  if (consumed.committed > partition.highWatermark)
    return Finding{"out-of-range",
                   formatted("The {} offset is past the end of", group.isShareGroup() ? "start" : "committed")};
  // Uses the lag, because a share group may have finished the records after its start offset.
  if (partition.logStartOffset && consumed.lag > offsetDistance(partition.logStartOffset, partition.highWatermark))
    return Finding{"out-of-range", "Records were deleted before the group read them from"};
  if (isHeldBack(consumed, partition, before))
    return Finding{"open-transaction", transactionText(partition.transaction) + " blocks read_committed consumers of"};
  if (group.members.empty() || group.isRebalancing()) return std::nullopt;
  if (!consumed.isAssigned() && consumed.lag > 0) return Finding{"unassigned", "No member is assigned"};
  if (!consumed.committed && offsetDistance(partition.logStartOffset, partition.highWatermark) > 0)
    return Finding{"no-commit", group.isShareGroup() ? "The group has not acknowledged a record yet in"
                                                     : "The group has not committed an offset yet for"};
  return std::nullopt;
}

void explainMembership(GroupStatus& group, Duration rebalancingFor) {
  if (group.isRebalancing()) {
    std::string text = rebalancingFor < Millis(1000)
                           ? "The group is rebalancing."
                           : formatted("The group has been rebalancing for at least {}.", spanText(rebalancingFor));
    if (group.state == "PreparingRebalance") text += " It waits for all members to join.";
    if (group.state == "CompletingRebalance") text += " It waits for the assignment from the group's leader.";
    if (group.state == "Reconciling") text += " It waits for members to release or accept partitions.";
    group.findings.push_back({"rebalancing", std::move(text)});
  } else if (group.error.empty() && group.members.empty() && !(group.rate > 0)) {
    group.findings.push_back(
        {"no-members",
         group.isShareGroup()
             ? "The group has no members. Its consumers have stopped or were evicted."
             : "The group has no members. Its consumers have stopped, were evicted, or assign partitions themselves."});
  }
}

void explainPartitions(GroupStatus& group, const Snapshot& snapshot, const Snapshot& previous,
                       const std::map<TopicPartition, TimePoint>& stalledSince, TimePoint now) {
  std::map<std::pair<std::string, std::string>, TopicPartitions> byObstacle;
  TopicPartitions stalled;
  bool mayBeMarkers = true;
  Duration stalledFor = Duration::max();
  for (const GroupPartition& consumed : group.partitions) {
    const PartitionStatus* partition = snapshot.partition(consumed.partition);
    if (partition == nullptr) continue;
    if (const auto obstacle = obstacleOf(group, consumed, *partition, previous.partition(consumed.partition))) {
      byObstacle[{obstacle->kind, obstacle->text}].push_back(consumed.partition);
    } else if (const auto at = stalledSince.find(consumed.partition);
               at != stalledSince.end() && now - at->second >= kStalledAfter) {
      stalled.push_back(consumed.partition);
      mayBeMarkers &= consumed.lag == 1;
      stalledFor = std::min(stalledFor, now - at->second);
    }
  }
  for (const auto& [obstacle, partitions] : byObstacle)
    group.findings.push_back({obstacle.first, formatted("{} {}.", obstacle.second, firstFew(partitions))});
  const char* hint = mayBeMarkers ? " A lag of 1 may be only a transaction marker." : "";
  if (group.isShareGroup()) hint = " A member may still hold the lock of the oldest record.";
  if (!stalled.empty())
    group.findings.push_back(
        {"no-progress", formatted("The group lags on {}, and its offsets there have not moved for at least {}.{}",
                                  firstFew(stalled), spanText(stalledFor), hint)});
}

}  // namespace

/// Starts over if `records` is unknown, as after an outage or for a recreated topic.
std::optional<double> Analysis::rateOf(std::optional<RateMeter>& meter, std::optional<double> records,
                                       Duration shortestFirstStep, TimePoint now) const {
  if (!records || now <= previousAt_) {
    meter.reset();
    return std::nullopt;
  }
  if (!meter) meter.emplace(previousAt_, shortestFirstStep);
  return meter->add(*records, now);
}

MaybeOffset Analysis::previousCommit(const GroupStatus& group, const TopicPartition& partition,
                                     const Snapshot& snapshot) const {
  const GroupStatus* before = previous_.group(group.id);
  if (before == nullptr || !isSameTopic(snapshot.topic(partition.topic), previous_.topic(partition.topic))) return {};
  return committedIn(*before, partition);
}

/// Returns how many records a group has finished since the previous snapshot, without those that a reset has skipped.
/// A reset has neither a member nor a leader epoch. The commits of some frameworks, such as Flink, look the same, but
/// keep moving forwards. They count from their second step.
std::optional<double> Analysis::consumedRecords(const GroupStatus& group, const Snapshot& snapshot,
                                                GroupProgress& progress, TimePoint now) const {
  const GroupStatus* before = previous_.group(group.id);
  const bool hasMembers = !group.members.empty() || (before != nullptr && !before->members.empty());
  const bool isRepeated =
      !group.isShareGroup() && progress.possibleResetAt && now - *progress.possibleResetAt <= RateMeter::kLongestPause;
  std::optional<double> records;
  bool hasGoneBack = false;
  for (const GroupPartition& consumed : group.partitions) {
    const MaybeOffset committed = previousCommit(group, consumed.partition, snapshot);
    const MaybeOffset step = offsetDistance(committed, consumed.committed);
    const bool mayBeReset = step > 0 && !hasMembers && !consumed.hasLeaderEpoch;
    if (mayBeReset) progress.possibleResetAt = now;
    hasGoneBack |= step && consumed.committed < committed;
    addKnown(records, mayBeReset && !isRepeated ? MaybeOffset(0) : step);
  }
  if (hasGoneBack) progress.possibleResetAt.reset();
  return records;
}

/// Sets a group's rate, and returns since when its conditions have held.
Analysis::GroupProgress Analysis::trackProgress(GroupStatus& group, const Snapshot& snapshot, TimePoint now) {
  GroupProgress& known = groupProgress_[group.id];
  GroupProgress progress{.meter = std::move(known.meter), .possibleResetAt = known.possibleResetAt};
  if (group.isRebalancing())
    progress.rebalancing = now - previousAt_ > kLongestGap ? now : known.rebalancing.value_or(now);
  for (const GroupPartition& consumed : group.partitions) {
    if (consumed.isAssigned() && consumed.lag > 0 && !progress.rebalancing) {
      const auto earlier = known.stalled.find(consumed.partition);
      const bool isStillStalled =
          earlier != known.stalled.end() && previousCommit(group, consumed.partition, snapshot) == consumed.committed;
      progress.stalled[consumed.partition] = isStillStalled ? earlier->second : now;
    }
  }
  const auto finished = consumedRecords(group, snapshot, progress, now);
  group.rate = rateOf(progress.meter, finished, group.isShareGroup() ? Millis(0) : RateMeter::kUsualPause, now);
  return progress;
}

void Analysis::complete(Snapshot& snapshot, TimePoint now) {
  std::erase_if(topicMeters_, [&](const auto& entry) { return snapshot.topic(entry.first) == nullptr; });
  for (TopicStatus& topic : snapshot.topics) {
    const auto added = completeTopic(topic, previous_.topic(topic.name), snapshot.nodes);
    topic.rate = rateOf(topicMeters_[topic.name], added, Millis(0), now);
  }
  std::map<std::string, GroupProgress> progressByGroup;
  for (GroupStatus& group : snapshot.groups) {
    completeLag(group, snapshot);
    GroupProgress& progress = progressByGroup[group.id];
    progress = trackProgress(group, snapshot, now);
    explainMembership(group, now - progress.rebalancing.value_or(now));
    explainPartitions(group, snapshot, previous_, progress.stalled, now);
  }
  groupProgress_ = std::move(progressByGroup);
  previous_ = snapshot;
  previousAt_ = now;
}

}  // namespace klamm::tools::inspect
