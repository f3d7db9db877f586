#include "image/image_writer.h"

#include <utility>

#include "image/acl_image.h"
#include "image/client_quotas.h"
#include "image/features.h"
#include "protocol/records/client_quota_record.h"
#include "protocol/records/config_record.h"
#include "protocol/records/feature_level_record.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/producer_ids_record.h"
#include "protocol/records/register_broker_record.h"
#include "protocol/records/register_controller_record.h"
#include "protocol/records/topic_record.h"
#include "protocol/records/user_scram_credential_record.h"
#include "protocol/stored_record.h"

namespace klamm::broker::image {
namespace {

using Records = std::vector<Buffer>;

/// Writes the record's newest version, which every metadata.version that this broker supports allows.
template <class Record>
[[nodiscard]] Status add(Records& records, const Record& record) {
  KLAMM_TRY_ASSIGN(Buffer value, protocol::encodeMetadata(record, Record::kVersions.last));
  records.push_back(std::move(value));
  return {};
}

/// Apache Kafka expects metadata.version first.
[[nodiscard]] Status addFeatures(const ClusterImage& image, Records& records) {
  for (const auto& [name, level] : image.features()) {
    protocol::FeatureLevelRecord record;
    record.name = name;
    record.featureLevel = level;
    KLAMM_TRY(add(records, record));
    if (name == kMetadataVersion) std::swap(records.front(), records.back());
  }
  return {};
}

template <class Record, class Node>
[[nodiscard]] Record registrationOf(const Node& node) {
  Record record;
  record.incarnationId = node.incarnation;
  addEndpoints(node.endpoints, record.endPoints);
  for (const auto& [name, range] : node.features)
    record.features.push_back({.name = name, .minSupportedVersion = range.min, .maxSupportedVersion = range.max});
  return record;
}

[[nodiscard]] Status addNodes(const ClusterImage& image, Records& records) {
  for (const auto& [id, broker] : image.brokers()) {
    auto record = registrationOf<protocol::RegisterBrokerRecord>(broker);
    record.brokerId = id;
    record.brokerEpoch = broker.epoch;
    record.rack = broker.rack;
    record.fenced = broker.fenced;
    record.inControlledShutdown = broker.inControlledShutdown;
    record.logDirs = broker.logDirs;
    record.cordonedLogDirs = broker.cordonedLogDirs;
    KLAMM_TRY(add(records, record));
  }
  for (const auto& [id, controller] : image.controllers()) {
    auto record = registrationOf<protocol::RegisterControllerRecord>(controller);
    record.controllerId = id;
    KLAMM_TRY(add(records, record));
  }
  return {};
}

[[nodiscard]] Status addTopic(const TopicImage& topic, Records& records) {
  protocol::TopicRecord named;
  named.name = topic.name;
  named.topicId = topic.id;
  KLAMM_TRY(add(records, named));
  for (std::int32_t index = 0; const PartitionImage& partition : topic.partitions) {
    protocol::PartitionRecord record;
    record.partitionId = index++;
    record.topicId = topic.id;
    record.replicas = partition.replicas;
    record.isr = partition.isr;
    record.removingReplicas = partition.removingReplicas;
    record.addingReplicas = partition.addingReplicas;
    record.leader = partition.leader;
    record.leaderRecoveryState = partition.leaderRecoveryState;
    record.leaderEpoch = partition.leaderEpoch;
    record.partitionEpoch = partition.partitionEpoch;
    record.directories = partition.directories;
    if (!partition.eligibleLeaderReplicas.empty()) record.eligibleLeaderReplicas = partition.eligibleLeaderReplicas;
    if (!partition.lastKnownElr.empty()) record.lastKnownElr = partition.lastKnownElr;
    KLAMM_TRY(add(records, record));
  }
  return {};
}

[[nodiscard]] Status addClientQuotas(const ClientQuotas& quotas, Records& records) {
  for (const auto& [entity, values] : quotas.entities) {
    protocol::ClientQuotaRecord record;
    addQuotaEntity(entity, record.entity);
    for (const auto& [key, value] : values) {
      record.key = key;
      record.value = value;
      KLAMM_TRY(add(records, record));
    }
  }
  return {};
}

[[nodiscard]] Status addScramUsers(const ClusterImage& image, Records& records) {
  for (const auto& [user, credentials] : image.scramUsers()) {
    for (const auto& [mechanism, credential] : credentials) {
      protocol::UserScramCredentialRecord record;
      record.name = user;
      record.mechanism = mechanism;
      record.salt = Buffer::copyOf(asBytes(credential.salt));
      record.storedKey = Buffer::copyOf(asBytes(credential.storedKey));
      record.serverKey = Buffer::copyOf(asBytes(credential.serverKey));
      record.iterations = credential.iterations;
      KLAMM_TRY(add(records, record));
    }
  }
  return {};
}

[[nodiscard]] Status addConfigs(const ClusterImage& image, Records& records) {
  for (const auto& [resource, values] : image.allConfigs()) {
    for (const auto& [name, value] : *values) {
      protocol::ConfigRecord record;
      record.resourceType = static_cast<std::int8_t>(resource.type);
      record.resourceName = resource.name;
      record.name = name;
      record.value = value;
      KLAMM_TRY(add(records, record));
    }
  }
  return {};
}

}  // namespace

Result<std::vector<Buffer>> recordsOf(const ClusterImage& image) {
  Records records;
  KLAMM_TRY(addFeatures(image, records));
  KLAMM_TRY(addNodes(image, records));
  for (const auto& topic : image.topics()) KLAMM_TRY(addTopic(*topic, records));
  KLAMM_TRY(addScramUsers(image, records));
  KLAMM_TRY(addConfigs(image, records));
  if (image.clientQuotas() != nullptr) KLAMM_TRY(addClientQuotas(*image.clientQuotas(), records));
  if (image.nextProducerId() > 0) {
    protocol::ProducerIdsRecord record;
    record.brokerId = -1;
    record.nextProducerId = image.nextProducerId();
    KLAMM_TRY(add(records, record));
  }
  for (const auto& acl : image.acls().all()) KLAMM_TRY(add(records, acl->toRecord()));
  records.insert(records.end(), image.foreignRecords().begin(), image.foreignRecords().end());
  return records;
}

}  // namespace klamm::broker::image
