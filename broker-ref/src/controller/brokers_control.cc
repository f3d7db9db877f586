#include "controller/brokers_control.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "controller/placement.h"
#include "image/features.h"
#include "protocol/records/broker_registration_change_record.h"
#include "protocol/records/partition_change_record.h"
#include "protocol/records/producer_ids_record.h"
#include "protocol/records/register_broker_record.h"

namespace klamm::broker::controller {

Result<RecordList> registrationRecords(const BrokerRegistration& broker, std::int64_t offset) {
  RecordList records;
  protocol::RegisterBrokerRecord registration;
  registration.brokerId = broker.id;
  registration.incarnationId = broker.incarnation;
  registration.brokerEpoch = offset;
  image::addEndpoints(broker.endpoints, registration.endPoints);
  image::addSupportedFeatures(registration.features);
  registration.rack = broker.rack;
  registration.fenced = true;
  registration.logDirs = broker.logDirs;
  KLAMM_TRY(records.add(registration, /*version=*/4));
  protocol::BrokerRegistrationChangeRecord live;
  live.brokerId = broker.id;
  live.brokerEpoch = offset;
  live.fenced = -1;
  KLAMM_TRY(records.add(live, /*version=*/0));
  return records;
}

namespace {

using image::contains;

/// Assigns the replicas of a starting broker to its log directories.
class DirectoryAssigner {
 public:
  DirectoryAssigner(const image::ClusterImage& image, const BrokerRegistration& broker,
                    const std::vector<Uuid>& missing)
      : broker_(broker), missing_(missing), chooser_(image, {}) {}

  [[nodiscard]] Uuid directoryOf(const TopicPartition& partition, const Uuid& topicId, const Uuid& assigned) {
    if (!broker_.findDirectory) return assigned;
    if (const auto found = broker_.findDirectory(partition, topicId, assigned))
      return contains(broker_.logDirs, *found) ? *found : Uuid();  // it may be in metadata.log.dir
    if (!assigned.isZero()) return assigned;
    // Apache Kafka assigns a directory only after it has created the partition. An unassigned replica may therefore
    // have been in a directory that is now missing.
    if (missing_.empty()) return chooser_.choose(broker_.id);
    return missing_.size() == 1 ? missing_.front() : image::kLostDirectory;
  }

 private:
  const BrokerRegistration& broker_;
  const std::vector<Uuid>& missing_;
  DirectoryChooser chooser_;
};

/// Producers can outlive a temporary cluster. If its successor gave their ids to other producers, it would drop records
/// as duplicates. So such a cluster starts at a random block.
std::int64_t nextProducerId(const ControlContext& context) {
  constexpr std::uint64_t kFirstBlocks = 1'000'000;
  const std::int64_t next = context.image.nextProducerId();
  if (next > 0 || !context.isTemporary) return next;
  return static_cast<std::int64_t>(1 + context.random.below(kFirstBlocks)) * kProducerIdBlock;
}

}  // namespace

std::vector<Uuid> missingDirectories(const image::ClusterImage& image, const BrokerRegistration& broker) {
  std::vector<Uuid> missing;
  const image::BrokerImage* const before = image.broker(broker.id);
  if (before == nullptr) return missing;
  std::copy_if(before->logDirs.begin(), before->logDirs.end(), std::back_inserter(missing),
               [&](const Uuid& id) { return !contains(broker.logDirs, id); });
  return missing;
}

Result<RecordList> leadershipRecords(const image::ClusterImage& image, const BrokerRegistration& registration,
                                     const std::vector<Uuid>& missing) {
  const std::int32_t broker = registration.id;
  RecordList records;
  DirectoryAssigner assigner(image, registration, missing);
  for (const auto& topic : image.topics()) {
    for (std::size_t p = 0; p < topic->partitions.size(); ++p) {
      const image::PartitionImage& partition = topic->partitions[p];
      const auto replica = std::find(partition.replicas.begin(), partition.replicas.end(), broker);
      if (replica == partition.replicas.end()) continue;
      protocol::PartitionChangeRecord change;
      change.partitionId = static_cast<std::int32_t>(p);
      change.topicId = topic->id;
      change.leader = broker;
      if (partition.isr != std::vector<std::int32_t>{broker}) change.isr = std::vector<std::int32_t>{broker};
      if (!partition.eligibleLeaderReplicas.empty()) change.eligibleLeaderReplicas = std::vector<std::int32_t>();
      if (!partition.lastKnownElr.empty()) change.lastKnownElr = std::vector<std::int32_t>();
      std::vector<Uuid> directories = partition.directories;
      directories.resize(partition.replicas.size());
      Uuid& directory = directories[static_cast<std::size_t>(replica - partition.replicas.begin())];
      const Uuid assigned = partition.directoryOf(broker);
      if (const Uuid actual = assigner.directoryOf({topic->name, change.partitionId}, topic->id, assigned);
          actual != assigned) {
        directory = actual;
        change.directories = std::move(directories);
      }
      KLAMM_TRY(records.add(change, /*version=*/2));
    }
  }
  return records;
}

ControllerResult<protocol::AllocateProducerIdsResponse> allocateProducerIds(
    const ControlContext& context, const protocol::AllocateProducerIdsRequest& request) {
  ControllerResult<protocol::AllocateProducerIdsResponse> outcome;
  const image::BrokerImage* broker = context.image.broker(request.brokerId);
  const std::int64_t first = nextProducerId(context);
  if (broker == nullptr || broker->epoch != request.brokerEpoch) {
    outcome.response.errorCode = broker == nullptr ? ErrorCode::BrokerIdNotRegistered : ErrorCode::StaleBrokerEpoch;
    return outcome;
  }
  if (first > std::numeric_limits<std::int64_t>::max() - kProducerIdBlock) {
    outcome.response.errorCode = ErrorCode::UnknownServerError;
    return outcome;
  }
  protocol::ProducerIdsRecord block;
  block.brokerId = request.brokerId;
  block.brokerEpoch = request.brokerEpoch;
  block.nextProducerId = first + kProducerIdBlock;
  if (!outcome.records.add(block, /*version=*/0)) {
    outcome.response.errorCode = ErrorCode::UnknownServerError;
    return outcome;
  }
  outcome.response.producerIdStart = first;
  outcome.response.producerIdLen = kProducerIdBlock;
  return outcome;
}

}  // namespace klamm::broker::controller
