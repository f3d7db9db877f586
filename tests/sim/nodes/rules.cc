#include "sim/nodes/rules.h"

#include "controller/quorum_controller.h"
#include "image/image_writer.h"

namespace klamm::nodes {
namespace {

using broker::image::ClusterImage;

[[nodiscard]] std::string bytesOf(const ClusterImage& image) {
  const auto records = broker::image::recordsOf(image);
  std::string bytes;
  for (const Buffer& record : records.value()) bytes += record.text();
  return bytes;
}

}  // namespace

void Rules::commit(Records& records, std::int64_t offset, const Committed& record) {
  const auto [known, isNew] = records.try_emplace(offset, record);
  cluster_.journal.report.committed += isNew ? 1 : 0;
  if (known->second.value == record.value) return;
  cluster_.journal.say(fmt::format("offset {} holds {} and {}", offset, known->second.value, record.value));
  cluster_.journal.wrong("logs differ below the high watermark");
}

void Rules::acknowledged(const Uuid& topic, std::int32_t partition, std::int32_t leaderEpoch, std::int64_t offset,
                         const std::string& value) {
  commit(committed_[{topic, partition}], offset, {value, leaderEpoch});
}

void Rules::producerIdsGiven(std::int64_t first) {
  if (!producerIds_.insert(first).second) cluster_.journal.wrong("a block of producer ids was given twice");
}

void Rules::look() {
  for (std::int32_t id = 1; id <= cluster_.size(); ++id) {
    if (cluster_.node(id) == nullptr) continue;
    checkImage(id);
    auto& replicas = cluster_.node(id)->context().replicas;
    for (auto* one = replicas.after({}); one != nullptr; one = replicas.after(one->topicPartition()))
      checkReplica(id, *one);
  }
}

void Rules::checkImage(std::int32_t id) {
  const broker::BrokerContext& context = cluster_.node(id)->controllerContext();
  const auto image = context.quorum->image();
  const std::int64_t end = context.quorum->imageEnd();
  auto& log = context.raft.metadataLog();
  if (end < log.snapshot().offset || std::exchange(checkedImages_[id], image) == image) return;
  broker::image::ImageBuilder builder(std::make_shared<ClusterImage>());
  const Status replayed = log.replayUpTo(
      end, [&](const Buffer& value, std::int64_t offset, std::int32_t) { return builder.replay(value, offset); });
  const std::string bytes = bytesOf(*image);
  if (!replayed || bytesOf(*builder.finish(0).first) != bytes)
    cluster_.journal.wrong("an image differs from a replay of the log");
  if (images_.try_emplace(end, bytes).first->second != bytes) cluster_.journal.wrong("the images of two nodes differ");
}

void Rules::checkReplica(std::int32_t id, broker::Partition& replica) {
  Records& committed = committed_[{replica.topicId(), replica.topicPartition().partition}];
  const auto values = Cluster::read(replica, replica.logStartOffset(), replica.logEndOffset());
  for (auto one = values.begin(); one != values.end() && one->first < replica.highWatermark(); ++one)
    commit(committed, one->first, {one->second, replica.leaderEpoch()});
  if (!replica.isLeader()) return;
  for (auto one = committed.lower_bound(replica.logStartOffset()); one != committed.end(); ++one) {
    const auto found = values.find(one->first);
    const bool hasIt = found != values.end() && found->second == one->second.value;
    if (hasIt || one->second.leaderEpoch > replica.leaderEpoch()) continue;
    cluster_.journal.say(fmt::format("node {} leads {} in epoch {} without {} at offset {}", id, replica.log().name(),
                                     replica.leaderEpoch(), one->second.value, one->first));
    return cluster_.journal.wrong("a leader lacks a committed record");
  }
}

bool Rules::isSettled() {
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id)
    if (!cluster_.serves(id)) return false;
  const auto image = cluster_.node(1)->context().image;
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id)
    if (cluster_.node(id)->context().image->offset() != image->offset() || image->broker(id)->fenced) return false;
  for (const auto& topic : image->topics()) {
    for (std::int32_t index = 0; const auto& partition : topic->partitions) {
      const TopicPartition name{topic->name, index++};
      if (partition.leader < 0 || partition.isr.size() != partition.replicas.size()) return false;
      for (const std::int32_t id : partition.replicas) {
        const broker::Partition* replica = cluster_.replica(id, name);
        const broker::Partition* leader = cluster_.replica(partition.leader, name);
        if (replica == nullptr || leader == nullptr || replica->highWatermark() != leader->logEndOffset()) return false;
      }
    }
  }
  return true;
}

}  // namespace klamm::nodes
