#include "controller/partition_change.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "controller/effective_config.h"
#include "image/features.h"
#include "protocol/records/partition_change_record.h"

namespace klamm::broker::controller {

using image::contains;

const image::PartitionImage* partitionOf(const image::TopicImage* topic, std::int32_t index) {
  const auto at = static_cast<std::size_t>(index);
  return topic != nullptr && at < topic->partitions.size() ? &topic->partitions[at] : nullptr;
}

bool isReassigning(const image::PartitionImage& partition) {
  return !partition.addingReplicas.empty() || !partition.removingReplicas.empty();
}

std::vector<std::int32_t> without(std::vector<std::int32_t> from, const std::vector<std::int32_t>& excluded) {
  std::erase_if(from, [&](std::int32_t broker) { return contains(excluded, broker); });
  return from;
}

ElectionRules ElectionRules::of(const ControlContext& context, const image::TopicImage& topic) {
  const ConfigView view(context.config, context.image, context.brokerId);
  const image::ConfigMap& own = context.image.topicConfigs(topic.name);
  return {.minInSync = static_cast<std::size_t>(view.topicNumber("min.insync.replicas", own)),
          .allowsUnclean = view.topicText("unclean.leader.election.enable", own) == "true",
          .hasElr = context.image.featureLevel(image::kElrVersion) > 0};
}

PartitionChange::PartitionChange(const image::ClusterImage& image, const image::TopicImage& topic, std::int32_t index,
                                 const ElectionRules& rules)
    : image_(image),
      topicId_(topic.id),
      index_(index),
      rules_(rules),
      before_(topic.partitions[static_cast<std::size_t>(index)]),
      next_(before_) {}

void PartitionChange::takeOffline(std::int32_t broker) {
  offline_.push_back(broker);
  // Without an ELR, keep the last replica in the ISR. Nothing else records which replica has all the data.
  if (rules_.hasElr || next_.isr.size() > 1) std::erase(next_.isr, broker);
}

void PartitionChange::takeOfflineUncleanly(std::int32_t broker) {
  takeOffline(broker);
  uncleanBroker_ = broker;
}

void PartitionChange::setDirectory(std::int32_t id, const Uuid& directory) {
  next_.directories.resize(next_.replicas.size());
  for (std::size_t i = 0; i < next_.replicas.size(); ++i)
    if (next_.replicas[i] == id) next_.directories[i] = directory;
  if (!contains(image_.broker(id)->logDirs, directory)) takeOfflineUncleanly(id);
}

void PartitionChange::setIsr(std::vector<std::int32_t> isr) {
  next_.isr = std::move(isr);
  isIsrSet_ = true;
}

void PartitionChange::reassign(const std::vector<std::int32_t>& target, DirectoryChooser& directories) {
  next_.addingReplicas = without(target, without(before_.replicas, before_.addingReplicas));
  next_.removingReplicas = without(before_.replicas, target);
  std::sort(next_.addingReplicas.begin(), next_.addingReplicas.end());
  std::sort(next_.removingReplicas.begin(), next_.removingReplicas.end());
  next_.replicas = target;
  next_.replicas.insert(next_.replicas.end(), next_.removingReplicas.begin(), next_.removingReplicas.end());
  next_.directories.clear();
  for (const std::int32_t id : next_.replicas)
    next_.directories.push_back(contains(before_.replicas, id) ? before_.directoryOf(id) : directories.choose(id));
}

void PartitionChange::cancelReassignment() { endReassignment(std::exchange(next_.addingReplicas, {})); }

/// Keep the old replicas as long as dropping them would leave fewer in-sync copies than before, or fewer than
/// min.insync.replicas. An old replica that is down may be the only eligible leader that still has the records.
bool PartitionChange::isReassignmentComplete() const {
  if (!isReassigning(next_) || !without(next_.addingReplicas, next_.isr).empty()) return false;
  const std::vector<std::int32_t> remaining = without(next_.isr, next_.removingReplicas);
  const std::size_t targetSize = next_.replicas.size() - next_.removingReplicas.size();
  const std::size_t oldInSync = next_.isr.size() - next_.addingReplicas.size();
  const std::size_t required = std::min(targetSize, std::max(rules_.minInSync, oldInSync));
  return firstAvailable(remaining) != kNoLeader && remaining.size() >= required;
}

void PartitionChange::endReassignment(const std::vector<std::int32_t>& dropped) {
  std::vector<Uuid> directories;
  for (const std::int32_t id : without(next_.replicas, dropped)) directories.push_back(next_.directoryOf(id));
  next_.directories = std::move(directories);
  for (auto* brokers : {&next_.replicas, &next_.isr, &next_.lastKnownElr}) *brokers = without(*brokers, dropped);
  next_.addingReplicas.clear();
  next_.removingReplicas.clear();
}

bool PartitionChange::isAvailable(std::int32_t id) const {
  const image::BrokerImage* broker = image_.broker(id);
  if (broker == nullptr || contains(offline_, id) || !(broker->isActive() || id == online_)) return false;
  const Uuid directory = next_.directoryOf(id);
  return directory.isZero() || contains(broker->logDirs, directory);
}

std::int32_t PartitionChange::firstAvailable(const std::vector<std::int32_t>& among) const {
  for (const std::int32_t replica : next_.replicas)
    if (contains(among, replica) && isAvailable(replica)) return replica;
  return kNoLeader;
}

void PartitionChange::updateElr() {
  auto& elr = next_.eligibleLeaderReplicas;
  if (rules_.hasElr) elr.insert(elr.end(), before_.isr.begin(), before_.isr.end());
  std::erase_if(
      elr, [this](std::int32_t replica) { return contains(next_.isr, replica) || !contains(next_.replicas, replica); });
  std::erase(elr, uncleanBroker_);
}

void PartitionChange::elect() {
  auto& elr = next_.eligibleLeaderReplicas;
  const std::int32_t inSync = firstAvailable(next_.isr);
  const bool stays = contains(next_.isr, before_.leader) && isAvailable(before_.leader);
  if (stays && !(prefersFirst_ && inSync == next_.replicas.front())) return;
  next_.leader = inSync;
  if (next_.leader != kNoLeader) return;
  if (next_.isr.empty()) next_.leader = firstAvailable(elr.empty() ? next_.lastKnownElr : elr);
  if (next_.leader == kNoLeader && rules_.allowsUnclean) next_.leader = firstAvailable(next_.replicas);
  if (next_.leader == kNoLeader) return;
  next_.isr = {next_.leader};
  const bool wasEligible = std::erase(elr, next_.leader) > 0;
  if (!wasEligible) elr.clear();  // after an unclean election the leader's log is authoritative
}

/// A replica whose disk is gone is copied to another disk, once there is a leader to copy from. The empty copy
/// is not eligible to lead.
void PartitionChange::replaceLostDirectories() {
  for (std::size_t i = 0; i < std::min(next_.replicas.size(), next_.directories.size()); ++i) {
    const image::BrokerImage* broker = image_.broker(next_.replicas[i]);
    const Uuid directory = next_.directoryOf(next_.replicas[i]);
    if (broker == nullptr || broker->logDirs.empty() || directory.isZero() || contains(broker->logDirs, directory))
      continue;
    if (contains(next_.isr, broker->id)) continue;
    std::erase(next_.eligibleLeaderReplicas, broker->id);
    next_.directories[i] = broker->logDirs[static_cast<std::size_t>(index_) % broker->logDirs.size()];
  }
}

Status PartitionChange::finish(RecordList& records) {
  if (isReassignmentComplete()) endReassignment(std::exchange(next_.removingReplicas, {}));
  updateElr();
  elect();
  KLAMM_CHECK(next_.leader == kNoLeader || contains(next_.isr, next_.leader));
  if (next_.isr.size() >= std::min(rules_.minInSync, next_.replicas.size())) next_.eligibleLeaderReplicas.clear();
  if (next_.leader != kNoLeader)
    next_.lastKnownElr.clear();
  else if (rules_.hasElr && before_.leader != kNoLeader)
    next_.lastKnownElr = {before_.leader};
  else if (next_.isr.empty() && next_.lastKnownElr.empty())
    next_.lastKnownElr = before_.isr;  // it lost its leader before eligible leader replicas were turned on
  if (next_.leader != kNoLeader) replaceLostDirectories();
  return next_ == before_ && !isIsrSet_ ? Status() : addRecord(records);
}

Status PartitionChange::addRecord(RecordList& records) {
  using image::PartitionImage;
  if (before_.leaderEpoch == INT32_MAX || before_.partitionEpoch == INT32_MAX)
    return fail(ErrorCode::InvalidUpdateVersion, "the partition has reached the largest epoch");
  const auto changed = [this](auto list) {
    return next_.*list == before_.*list ? std::nullopt : std::optional(next_.*list);
  };
  protocol::PartitionChangeRecord record;
  record.partitionId = index_;
  record.topicId = topicId_;
  record.isr = changed(&PartitionImage::isr);
  record.replicas = changed(&PartitionImage::replicas);
  record.addingReplicas = changed(&PartitionImage::addingReplicas);
  record.removingReplicas = changed(&PartitionImage::removingReplicas);
  record.eligibleLeaderReplicas = changed(&PartitionImage::eligibleLeaderReplicas);
  record.lastKnownElr = changed(&PartitionImage::lastKnownElr);
  record.directories = changed(&PartitionImage::directories);
  if (isIsrSet_ && before_.leaderRecoveryState != 0) record.leaderRecoveryState = 0;
  // A removed replica deletes its log. The new epoch fences its earlier fetches, in case it is added again.
  const bool losesReplica = !without(before_.replicas, next_.replicas).empty();
  if (next_.leader != before_.leader || losesReplica) {
    record.leader = next_.leader;
    ++next_.leaderEpoch;
  }
  ++next_.partitionEpoch;
  return records.add(record, /*version=*/2);
}

Status changePartitions(const ControlContext& context, RecordList& records,
                        const std::function<bool(const image::PartitionImage&)>& selects,
                        const std::function<void(PartitionChange&)>& edit) {
  for (const auto& topic : context.image.topics()) {
    std::optional<ElectionRules> rules;
    for (std::size_t index = 0; index < topic->partitions.size(); ++index) {
      if (!selects(topic->partitions[index])) continue;
      if (!rules) rules = ElectionRules::of(context, *topic);
      PartitionChange change(context.image, *topic, static_cast<std::int32_t>(index), *rules);
      edit(change);
      KLAMM_TRY(change.finish(records));
    }
  }
  return {};
}

Status clearElr(const image::ClusterImage& image, std::string_view name, RecordList& records) {
  for (const auto& topic : image.topics()) {
    for (std::size_t index = 0; (name.empty() || name == topic->name) && index < topic->partitions.size(); ++index) {
      const image::PartitionImage& partition = topic->partitions[index];
      if (partition.leader == kNoLeader || partition.eligibleLeaderReplicas.empty()) continue;
      protocol::PartitionChangeRecord record;
      record.partitionId = static_cast<std::int32_t>(index);
      record.topicId = topic->id;
      record.eligibleLeaderReplicas.emplace();
      KLAMM_TRY(records.add(record, /*version=*/2));
    }
  }
  return {};
}

}  // namespace klamm::broker::controller
