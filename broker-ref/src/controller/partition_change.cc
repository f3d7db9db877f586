#include "controller/partition_change.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "controller/effective_config.h"
#include "image/features.h"
#include "protocol/records/partition_change_record.h"

namespace klamm::broker::controller {

using image::contains;

ElectionRules ElectionRules::of(const ControlContext& context, const image::TopicImage& topic) {
  const ConfigView view(context.config, context.image, context.brokerId);
  const image::ConfigMap& own = context.image.topicConfigs(topic.name);
  constexpr config::TopicKey kUnclean("unclean.leader.election.enable");
  return {.minInSync = static_cast<std::size_t>(view.topicNumber("min.insync.replicas", own)),
          .allowsUnclean = config::plainValue(kUnclean.row(), view.topicText(kUnclean, own)) == "true",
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
  offline_ = broker;
  // Without an ELR the last in-sync replica stays one: nothing else remembers who has all records.
  if (rules_.hasElr || next_.isr.size() > 1) std::erase(next_.isr, broker);
}

void PartitionChange::distrust(std::int32_t broker) {
  takeOffline(broker);
  distrusted_ = broker;
}

void PartitionChange::setIsr(std::vector<std::int32_t> isr) {
  next_.isr = std::move(isr);
  isIsrSet_ = true;
}

bool PartitionChange::isAvailable(std::int32_t id) const {
  const image::BrokerImage* broker = image_.broker(id);
  if (broker == nullptr || id == offline_ || !(broker->isActive() || id == online_)) return false;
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
  std::erase_if(elr, [this](std::int32_t replica) { return contains(next_.isr, replica); });
  std::erase(elr, distrusted_);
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
  if (std::erase(elr, next_.leader) == 0) elr.clear();  // after an unclean election the leader's log is the truth
}

/// A replica whose disk is gone is copied to another one, once there is a leader to copy from.
void PartitionChange::replaceLostDirectories() {
  for (std::size_t i = 0; i < std::min(next_.replicas.size(), next_.directories.size()); ++i) {
    const image::BrokerImage* broker = image_.broker(next_.replicas[i]);
    Uuid& directory = next_.directories[i];
    if (broker == nullptr || broker->logDirs.empty() || directory.isZero() || contains(broker->logDirs, directory))
      continue;
    if (contains(next_.isr, broker->id) || contains(next_.eligibleLeaderReplicas, broker->id)) continue;
    directory = broker->logDirs[static_cast<std::size_t>(index_) % broker->logDirs.size()];
  }
}

Status PartitionChange::finish(RecordList& records) {
  updateElr();
  elect();
  if (next_.isr.size() >= std::min(rules_.minInSync, next_.replicas.size())) next_.eligibleLeaderReplicas.clear();
  if (next_.leader != kNoLeader)
    next_.lastKnownElr.clear();
  else if (rules_.hasElr && before_.leader != kNoLeader)
    next_.lastKnownElr = {before_.leader};
  if (next_.leader != kNoLeader) replaceLostDirectories();
  if (next_ == before_ && !isIsrSet_) return {};

  protocol::PartitionChangeRecord record;
  record.partitionId = index_;
  record.topicId = topicId_;
  if (next_.leader != before_.leader) record.leader = next_.leader;
  if (next_.isr != before_.isr) record.isr = next_.isr;
  if (next_.eligibleLeaderReplicas != before_.eligibleLeaderReplicas)
    record.eligibleLeaderReplicas = next_.eligibleLeaderReplicas;
  if (next_.lastKnownElr != before_.lastKnownElr) record.lastKnownElr = next_.lastKnownElr;
  if (next_.directories != before_.directories) record.directories = next_.directories;
  if (isIsrSet_ && before_.leaderRecoveryState != 0) record.leaderRecoveryState = 0;
  next_.leaderEpoch += next_.leader != before_.leader ? 1 : 0;
  ++next_.partitionEpoch;
  return records.add(record, 2);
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
      KLAMM_TRY(records.add(record, 2));
    }
  }
  return {};
}

}  // namespace klamm::broker::controller
