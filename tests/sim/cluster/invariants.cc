#include "sim/cluster/invariants.h"

#include "controller/quorum_controller.h"
#include "image/image_writer.h"
#include "protocol/records/broker_registration_change_record.h"
#include "protocol/records/register_broker_record.h"

namespace klamm::cluster_sim {
namespace {

using broker::image::ClusterImage;

[[nodiscard]] std::string bytesOf(const ClusterImage& image) {
  const auto records = broker::image::recordsOf(image);
  std::string bytes;
  for (const Buffer& record : records.value()) bytes += record.text();
  return bytes;
}

/// `live` holds the brokers that the earlier records have left unfenced.
[[nodiscard]] bool evictsLiveBroker(const Buffer& value, std::set<std::int32_t>& live) {
  const auto frame = protocol::parseMetadataFrame(value).value();
  if (frame.type == protocol::BrokerRegistrationChangeRecord::kApiKey) {
    const auto change = protocol::decodeMetadata<protocol::BrokerRegistrationChangeRecord>(frame).value();
    if (change.fenced > 0) live.erase(change.brokerId);
    if (change.fenced < 0) live.insert(change.brokerId);
  }
  if (frame.type != protocol::RegisterBrokerRecord::kApiKey) return false;
  const auto registration = protocol::decodeMetadata<protocol::RegisterBrokerRecord>(frame).value();
  return registration.fenced ? live.contains(registration.brokerId) : !live.insert(registration.brokerId).second;
}

}  // namespace

Invariants::Invariants(Cluster& cluster) : cluster_(cluster) {
  cluster_.afterEvent = [this](std::int32_t id) { checkReplicas(id); };
}

Invariants::~Invariants() { cluster_.afterEvent = nullptr; }

PartitionHistory& Invariants::history(const Uuid& topic, std::int32_t partition) {
  return histories_.try_emplace({topic, partition}, cluster_, topic, partition).first->second;
}

PartitionHistory& Invariants::history(const TopicPartition& partition) {
  return history(cluster_.image()->topic(partition.topic)->id, partition.partition);
}

void Invariants::producerIdsGiven(std::int64_t first) {
  const bool isNew = producerIds_.insert(first).second;
  if (!isNew) cluster_.trace.reportViolation("a block of producer ids was given twice");
}

void Invariants::checkImages() {
  for (std::int32_t id = 1; id <= cluster_.size(); ++id)
    if (cluster_.node(id) != nullptr) checkImage(id);
}

void Invariants::checkImage(std::int32_t id) {
  const broker::BrokerContext& context = cluster_.node(id)->controllerContext();
  const auto image = context.quorum->image();
  const std::int64_t end = context.quorum->images().committedEnd();
  auto& log = context.raft.metadataLog();
  if (end < log.snapshot().offset || std::exchange(checkedImages_[id], image) == image) return;
  broker::image::ImageBuilder builder(std::make_shared<ClusterImage>());
  std::set<std::int32_t> live;
  const Status replayed = log.replayUpTo(end, [&](const Buffer& value, std::int64_t offset, std::int32_t) {
    if (evictsLiveBroker(value, live)) cluster_.trace.reportViolation("a registration evicts a live broker");
    return builder.replay(value, offset);
  });
  const std::string bytes = bytesOf(*image);
  if (!replayed || bytesOf(*builder.finish(0).image) != bytes)
    cluster_.trace.reportViolation("an image differs from a replay of the log");
  images_.try_emplace(end, bytes);
  if (images_.at(end) != bytes) cluster_.trace.reportViolation("the images of two nodes differ");
}

void Invariants::checkReplicas(std::int32_t id) {
  auto& replicas = cluster_.node(id)->context().replicas;
  for (auto* replica = replicas.after({}); replica != nullptr; replica = replicas.after(replica->topicPartition()))
    history(replica->topicId(), replica->topicPartition().partition).observe(id, *replica);
  if (std::exchange(imageOffset_, cluster_.image()->offset()) == cluster_.image()->offset()) return;
  for (auto& [name, history] : histories_) history.checkEligibleLeaders();
}

bool Invariants::isStable() {
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id)
    if (!cluster_.serves(id)) return false;
  if (cluster_.node(cluster_.twin()) != nullptr) return false;  // a replaced process must stop by itself
  const auto image = cluster_.node(1)->context().image;
  for (std::int32_t id = 1; id <= cluster_.brokers(); ++id)
    if (cluster_.node(id)->context().image->offset() != image->offset() || image->broker(id)->fenced) return false;
  for (const auto& topic : image->topics()) {
    for (std::int32_t index = 0; const auto& partition : topic->partitions) {
      const TopicPartition name{topic->name, index};
      ++index;
      if (partition.leader < 0 || partition.isr.size() != partition.replicas.size()) return false;
      if (!partition.addingReplicas.empty() || !partition.removingReplicas.empty()) return false;
      for (const std::int32_t id : partition.replicas) {
        const broker::Partition* replica = cluster_.replica(id, name);
        const broker::Partition* leader = cluster_.replica(partition.leader, name);
        if (replica == nullptr || leader == nullptr || replica->highWatermark() != leader->logEndOffset()) return false;
        if (partition.directoryOf(id) != cluster_.node(id)->context().logs.directoryOf(name)->id) return false;
      }
    }
  }
  return true;
}

}  // namespace klamm::cluster_sim
