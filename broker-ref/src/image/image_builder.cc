#include "image/image_builder.h"

#include <algorithm>

#include "base/check.h"
#include "base/format.h"
#include "image/acl_image.h"
#include "image/client_quotas.h"
#include "protocol/records/abort_transaction_record.h"
#include "protocol/records/begin_transaction_record.h"
#include "protocol/records/broker_registration_change_record.h"
#include "protocol/records/clear_elr_record.h"
#include "protocol/records/client_quota_record.h"
#include "protocol/records/config_record.h"
#include "protocol/records/end_transaction_record.h"
#include "protocol/records/feature_level_record.h"
#include "protocol/records/fence_broker_record.h"
#include "protocol/records/no_op_record.h"
#include "protocol/records/partition_change_record.h"
#include "protocol/records/partition_record.h"
#include "protocol/records/producer_ids_record.h"
#include "protocol/records/register_broker_record.h"
#include "protocol/records/register_controller_record.h"
#include "protocol/records/remove_access_control_entry_record.h"
#include "protocol/records/remove_topic_record.h"
#include "protocol/records/remove_user_scram_credential_record.h"
#include "protocol/records/topic_record.h"
#include "protocol/records/unfence_broker_record.h"
#include "protocol/records/unregister_broker_record.h"
#include "protocol/records/unregister_controller_record.h"
#include "protocol/records/user_scram_credential_record.h"

namespace klamm::broker::image {
namespace {

constexpr std::int32_t kNoLeaderChange = -2;

[[nodiscard]] std::unexpected<Error> damaged(std::string problem) {
  return fail(ErrorCode::MalformedResponse, "metadata log: " + std::move(problem));
}

template <class Record, class Node>
void describeNode(Record& record, Node& node) {
  node.incarnation = record.incarnationId;
  for (auto& endpoint : record.endPoints) {
    node.endpoints.push_back({.listener = std::move(endpoint.name),
                              .host = std::move(endpoint.host),
                              .port = endpoint.port,
                              .securityProtocol = endpoint.securityProtocol});
  }
  for (auto& feature : record.features) {
    node.features.emplace(std::move(feature.name),
                          FeatureRange{feature.minSupportedVersion, feature.maxSupportedVersion});
  }
}

[[nodiscard]] std::shared_ptr<const ClientQuotas> withChanges(std::shared_ptr<const ClientQuotas> base,
                                                              const std::vector<protocol::ClientQuotaRecord>& changes) {
  if (changes.empty()) return base;
  auto quotas = base == nullptr ? std::make_shared<ClientQuotas>() : std::make_shared<ClientQuotas>(*base);
  for (const auto& record : changes) {
    const auto values = quotas->entities.try_emplace(quotaEntityOf(record.entity)).first;
    if (record.remove)
      values->second.erase(record.key);
    else
      values->second[record.key] = record.value;
    if (values->second.empty()) quotas->entities.erase(values);
  }
  return quotas->entities.empty() ? nullptr : quotas;
}

}  // namespace

/// The changes relative to the base image.
struct ImageBuilder::State {
  std::unordered_map<Uuid, std::shared_ptr<TopicImage>> touched = {};
  std::set<Uuid> removed = {};
  std::map<std::int32_t, BrokerImage> brokers = {};
  std::map<std::int32_t, ControllerImage> controllers = {};
  std::vector<Buffer> foreignRecords = {};
  std::map<ConfigResource, std::shared_ptr<const ConfigMap>> configs = {};
  std::set<ConfigResource> changedConfigs = {};
  std::shared_ptr<const AclImage> acls = {};
  AclChanges aclChanges = {};
  std::shared_ptr<const ClientQuotas> clientQuotas = {};  ///< before quotaChanges
  std::vector<protocol::ClientQuotaRecord> quotaChanges = {};
  std::map<std::string, std::int16_t> features = {};
  std::optional<ScramUsers> scramUsers = {};  ///< unset while they equal those of the base
  std::int64_t nextProducerId = 0;
  std::int64_t offset = -1;
  bool brokersChanged = false;
  bool featuresChanged = false;
};

/// One function per record type.
struct Replayer {
  const ClusterImage& base;
  ImageBuilder::State& state;

  [[nodiscard]] TopicImage* topic(const Uuid& id) {
    if (state.removed.contains(id)) return nullptr;
    auto& slot = state.touched[id];
    if (slot == nullptr) {
      const TopicImage* known = base.topic(id);
      if (known == nullptr) {
        state.touched.erase(id);
        return nullptr;
      }
      slot = std::make_shared<TopicImage>(*known);
    }
    return slot.get();
  }

  [[nodiscard]] Result<PartitionImage*> partition(const Uuid& id, std::int32_t number) {
    TopicImage* found = topic(id);
    if (found == nullptr || number < 0 || static_cast<std::size_t>(number) >= found->partitions.size()) {
      return damaged(formatted("a change to partition {} of topic {}, which does not exist", number, id.toString()));
    }
    return &found->partitions[static_cast<std::size_t>(number)];
  }

  Status operator()(const protocol::TopicRecord& record) {
    auto created = std::make_shared<TopicImage>();
    created->name = record.name;
    created->id = record.topicId;
    state.removed.erase(record.topicId);  // see startOver()
    state.touched[record.topicId] = std::move(created);
    return {};
  }

  Status operator()(protocol::ClientQuotaRecord& record) {
    state.quotaChanges.push_back(std::move(record));
    return {};
  }

  Status operator()(protocol::PartitionRecord& record) {
    TopicImage* found = topic(record.topicId);
    if (found == nullptr || record.partitionId < 0 ||
        static_cast<std::size_t>(record.partitionId) > found->partitions.size()) {
      return damaged(
          formatted("partition {} of topic {} is out of order", record.partitionId, record.topicId.toString()));
    }
    const auto at = static_cast<std::size_t>(record.partitionId);
    const bool isNew = at == found->partitions.size();
    if (record.leaderEpoch < (isNew ? -1 : found->partitions[at].leaderEpoch) ||
        record.partitionEpoch < (isNew ? -1 : found->partitions[at].partitionEpoch)) {
      return damaged(
          formatted("an epoch of partition {} of topic {} decreases", record.partitionId, record.topicId.toString()));
    }
    if (isNew) found->partitions.emplace_back();
    PartitionImage& partition = found->partitions[at];
    partition.leader = record.leader;
    partition.leaderEpoch = record.leaderEpoch;
    partition.partitionEpoch = record.partitionEpoch;
    partition.leaderRecoveryState = record.leaderRecoveryState;
    partition.replicas = std::move(record.replicas);
    partition.isr = std::move(record.isr);
    partition.addingReplicas = std::move(record.addingReplicas);
    partition.removingReplicas = std::move(record.removingReplicas);
    partition.directories = std::move(record.directories);
    partition.eligibleLeaderReplicas = record.eligibleLeaderReplicas.value_or(std::vector<std::int32_t>());
    partition.lastKnownElr = record.lastKnownElr.value_or(std::vector<std::int32_t>());
    return {};
  }

  Status operator()(protocol::PartitionChangeRecord& record) {
    KLAMM_TRY_ASSIGN(PartitionImage* const partition, this->partition(record.topicId, record.partitionId));
    if (partition->partitionEpoch == INT32_MAX ||
        (partition->leaderEpoch == INT32_MAX && record.leader != kNoLeaderChange)) {
      return damaged(formatted("a change to partition {} of topic {}, which has reached the largest epoch",
                               record.partitionId, record.topicId.toString()));
    }
    const auto take = [](auto& changed, auto& target) {
      if (changed) target = *std::move(changed);
    };
    take(record.isr, partition->isr);
    take(record.replicas, partition->replicas);
    take(record.addingReplicas, partition->addingReplicas);
    take(record.removingReplicas, partition->removingReplicas);
    take(record.directories, partition->directories);
    take(record.eligibleLeaderReplicas, partition->eligibleLeaderReplicas);
    take(record.lastKnownElr, partition->lastKnownElr);
    if (record.leader != kNoLeaderChange) {  // naming a leader, even the same one, begins a new epoch
      partition->leader = record.leader;
      ++partition->leaderEpoch;
    }
    if (record.leaderRecoveryState >= 0) partition->leaderRecoveryState = record.leaderRecoveryState;
    ++partition->partitionEpoch;
    return {};
  }

  Status operator()(const protocol::RemoveTopicRecord& record) {
    const TopicImage* found = topic(record.topicId);
    if (found == nullptr)
      return damaged(formatted("removal of topic {}, which does not exist", record.topicId.toString()));
    const ConfigResource resource{ConfigResourceType::Topic, found->name};
    if (state.configs.erase(resource) != 0) state.changedConfigs.insert(resource);
    state.touched.erase(record.topicId);
    if (base.topic(record.topicId) != nullptr) state.removed.insert(record.topicId);
    return {};
  }

  Status operator()(protocol::ConfigRecord& record) {
    ConfigResource resource{static_cast<ConfigResourceType>(record.resourceType), std::move(record.resourceName)};
    auto& slot = state.configs[resource];
    auto changed = slot == nullptr ? std::make_shared<ConfigMap>() : std::make_shared<ConfigMap>(*slot);
    if (record.value)
      changed->insert_or_assign(std::move(record.name), *std::move(record.value));
    else if (const auto at = changed->find(record.name); at != changed->end())
      changed->erase(at);
    if (changed->empty())
      state.configs.erase(resource);
    else
      slot = std::move(changed);
    state.changedConfigs.insert(std::move(resource));
    return {};
  }

  Status operator()(protocol::RegisterBrokerRecord& record) {
    if (record.brokerId < 0) return damaged(formatted("a broker registers with id {}", record.brokerId));
    BrokerImage broker;
    broker.id = record.brokerId;
    broker.epoch = record.brokerEpoch;
    describeNode(record, broker);
    broker.rack = std::move(record.rack);
    broker.logDirs = std::move(record.logDirs);
    broker.cordonedLogDirs = std::move(record.cordonedLogDirs);
    broker.fenced = record.fenced;
    broker.inControlledShutdown = record.inControlledShutdown;
    state.brokers.insert_or_assign(record.brokerId, std::move(broker));
    state.brokersChanged = true;
    return {};
  }

  [[nodiscard]] Result<BrokerImage*> broker(std::int32_t id) {
    const auto found = state.brokers.find(id);
    if (found == state.brokers.end()) return damaged(formatted("a change to broker {}, which is not registered", id));
    state.brokersChanged = true;
    return &found->second;
  }

  Status operator()(protocol::BrokerRegistrationChangeRecord& record) {
    KLAMM_TRY_ASSIGN(BrokerImage* const changed, broker(record.brokerId));
    if (record.fenced != 0) changed->fenced = record.fenced > 0;
    if (record.inControlledShutdown != 0) changed->inControlledShutdown = record.inControlledShutdown > 0;
    if (!record.logDirs.empty()) changed->logDirs = std::move(record.logDirs);
    if (record.cordonedLogDirs) changed->cordonedLogDirs = std::move(record.cordonedLogDirs);
    return {};
  }

  Status operator()(const protocol::FenceBrokerRecord& record) {
    KLAMM_TRY_ASSIGN(BrokerImage* const changed, broker(record.id));
    changed->fenced = true;
    return {};
  }

  Status operator()(const protocol::UnfenceBrokerRecord& record) {
    KLAMM_TRY_ASSIGN(BrokerImage* const changed, broker(record.id));
    changed->fenced = false;
    return {};
  }

  Status operator()(const protocol::UnregisterBrokerRecord& record) {
    KLAMM_TRY(broker(record.brokerId));
    state.brokers.erase(record.brokerId);
    return {};
  }

  Status operator()(protocol::RegisterControllerRecord& record) {
    ControllerImage controller;
    describeNode(record, controller);
    state.controllers.insert_or_assign(record.controllerId, std::move(controller));
    return {};
  }

  Status operator()(const protocol::UnregisterControllerRecord& record) {
    state.controllers.erase(record.controllerId);
    return {};
  }

  [[nodiscard]] ScramUsers& scramUsers() {
    if (!state.scramUsers) state.scramUsers.emplace(base.scramUsers());
    return *state.scramUsers;
  }

  Status operator()(const protocol::UserScramCredentialRecord& record) {
    scramUsers()[record.name][record.mechanism] = {.salt = std::string(record.salt.text()),
                                                   .storedKey = std::string(record.storedKey.text()),
                                                   .serverKey = std::string(record.serverKey.text()),
                                                   .iterations = record.iterations};
    return {};
  }

  Status operator()(const protocol::RemoveUserScramCredentialRecord& record) {
    auto& credentials = scramUsers()[record.name];
    credentials.erase(record.mechanism);
    if (credentials.empty()) scramUsers().erase(record.name);
    return {};
  }

  Status operator()(const protocol::FeatureLevelRecord& record) {
    if (record.featureLevel == 0)
      state.features.erase(record.name);
    else
      state.features.insert_or_assign(record.name, record.featureLevel);
    state.featuresChanged = true;
    return {};
  }

  Status operator()(const protocol::ProducerIdsRecord& record) {
    if (record.nextProducerId < state.nextProducerId) return damaged("the next producer id decreases");
    state.nextProducerId = record.nextProducerId;
    return {};
  }

  Status operator()(const protocol::AccessControlEntryRecord& record) {
    state.aclChanges.add(record);
    return {};
  }

  Status operator()(const protocol::RemoveAccessControlEntryRecord& record) {
    state.aclChanges.remove(record.id);
    return {};
  }

  Status operator()(const protocol::ClearElrRecord& record) {
    const auto clear = [](TopicImage& topic) {
      for (PartitionImage& partition : topic.partitions) {
        partition.eligibleLeaderReplicas.clear();
        partition.lastKnownElr.clear();
      }
    };
    for (const auto& known : base.topics()) {
      if (!record.topicName.empty() && known->name != record.topicName) continue;
      if (TopicImage* found = topic(known->id)) clear(*found);
    }
    for (auto& [id, touched] : state.touched) {
      if (record.topicName.empty() || touched->name == record.topicName) clear(*touched);
    }
    return {};
  }

  /// Decodes and replays the frame as whichever of these types it holds. Keeps any other as a foreign record.
  template <class Record, class... Others>
  [[nodiscard]] Status dispatch(const protocol::MetadataFrame& frame, const Buffer& encoded) {
    if (frame.type == Record::kApiKey) {
      auto record = protocol::decodeMetadata<Record>(frame);
      if (!record) return fail(record.error());
      return (*this)(*record);
    }
    if constexpr (sizeof...(Others) > 0) {
      return dispatch<Others...>(frame, encoded);
    } else {
      state.foreignRecords.push_back(encoded);
      return {};
    }
  }
};

ImageBuilder::ImageBuilder(std::shared_ptr<const ClusterImage> base)
    : base_(std::move(base)), state_(std::make_unique<State>()) {
  state_->brokers = base_->brokers_;
  state_->controllers = base_->controllers_;
  state_->foreignRecords = base_->foreignRecords_;
  state_->configs = base_->configs_;
  state_->acls = base_->acls_;
  state_->clientQuotas = base_->clientQuotas_;
  state_->features = base_->features_;
  state_->nextProducerId = base_->nextProducerId_;
  state_->offset = base_->offset_;
}

ImageBuilder::~ImageBuilder() = default;

Status ImageBuilder::replay(const Buffer& record, std::int64_t offset) {
  KLAMM_TRY_ASSIGN(const protocol::MetadataFrame frame, protocol::parseMetadataFrame(record));
  using namespace protocol;
  if (frame.type == BeginTransactionRecord::kApiKey) {
    beforeTransaction_ = std::make_unique<State>(*state_);
    for (auto& [id, topic] : beforeTransaction_->touched) topic = std::make_shared<TopicImage>(*topic);
  } else if (frame.type == EndTransactionRecord::kApiKey) {
    beforeTransaction_.reset();
  } else if (frame.type == AbortTransactionRecord::kApiKey) {
    if (beforeTransaction_ != nullptr) state_ = std::move(beforeTransaction_);
  } else if (frame.type != NoOpRecord::kApiKey) {
    Replayer replayer{*base_, *state_};
    const Status replayed =
        replayer.dispatch<TopicRecord, PartitionRecord, PartitionChangeRecord, RemoveTopicRecord, ConfigRecord,
                          RegisterBrokerRecord, BrokerRegistrationChangeRecord, FeatureLevelRecord, ProducerIdsRecord,
                          FenceBrokerRecord, UnfenceBrokerRecord, UnregisterBrokerRecord, ClearElrRecord,
                          RegisterControllerRecord, UnregisterControllerRecord, UserScramCredentialRecord,
                          RemoveUserScramCredentialRecord, AccessControlEntryRecord, RemoveAccessControlEntryRecord,
                          ClientQuotaRecord>(frame, record);
    if (!replayed) return fail(replayed.error().code(), formatted("offset {}: {}", offset, replayed.error().context()));
  }
  state_->offset = offset;
  return {};
}

ImageAndDelta ImageBuilder::finish(std::int32_t epoch) {
  auto image = std::make_shared<ClusterImage>();
  ImageDelta delta;
  std::vector<ClusterImage::TopicPtr> added;
  for (auto& [id, topic] : state_->touched) {
    delta.changedTopics.push_back(topic);
    if (base_->topic(id) == nullptr) added.push_back(topic);
  }
  const auto byName = [](const auto& a, const auto& b) { return a->name < b->name; };
  const auto byId = [](const auto& a, const auto& b) { return a->id < b->id; };
  const auto byMetric = [](const auto& a, const auto& b) { return isMetricBefore(a->name, b->name); };
  std::vector<ClusterImage::TopicPtr> kept;
  const auto merge = [&](const std::vector<ClusterImage::TopicPtr>& before, std::vector<ClusterImage::TopicPtr>& into,
                         const auto& order) {
    kept.clear();
    kept.reserve(before.size());
    for (const auto& topic : before) {
      if (state_->removed.contains(topic->id)) continue;
      const auto touched = state_->touched.find(topic->id);
      kept.push_back(touched == state_->touched.end() ? topic : touched->second);
    }
    std::sort(added.begin(), added.end(), order);
    into.reserve(kept.size() + added.size());
    std::merge(kept.begin(), kept.end(), added.begin(), added.end(), std::back_inserter(into), order);
  };
  merge(base_->topicsByName_, image->topicsByName_, byName);
  merge(base_->topicsById_, image->topicsById_, byId);
  merge(base_->topicsByMetric_, image->topicsByMetric_, byMetric);
  KLAMM_CHECK(image->topicsByName_.size() == image->topicsById_.size());
  KLAMM_CHECK(image->topicsByMetric_.size() == image->topicsById_.size());
  std::sort(delta.changedTopics.begin(), delta.changedTopics.end(), byName);
  for (const auto& topic : base_->topicsById_) {
    if (state_->removed.contains(topic->id)) delta.removedTopics.push_back(topic);
  }
  delta.changedConfigs = std::move(state_->changedConfigs);
  delta.brokersChanged = state_->brokersChanged;
  delta.featuresChanged = state_->featuresChanged;
  image->brokers_ = std::move(state_->brokers);
  image->controllers_ = std::move(state_->controllers);
  image->foreignRecords_ = std::move(state_->foreignRecords);
  image->configs_ = std::move(state_->configs);
  image->acls_ = std::move(state_->acls);
  if (!state_->aclChanges.empty()) image->acls_ = std::make_shared<AclImage>(image->acls(), state_->aclChanges);
  image->clientQuotas_ = withChanges(std::move(state_->clientQuotas), state_->quotaChanges);
  image->features_ = std::move(state_->features);
  image->scramUsers_ =
      state_->scramUsers ? std::make_shared<const ScramUsers>(*std::move(state_->scramUsers)) : base_->scramUsers_;
  image->nextProducerId_ = state_->nextProducerId;
  image->offset_ = state_->offset;
  image->epoch_ = epoch;
  return {std::move(image), std::move(delta)};
}

void ImageBuilder::startOver() {
  auto empty = std::make_unique<State>();
  for (const auto& topic : base_->topics()) empty->removed.insert(topic->id);
  for (const auto& [resource, values] : base_->configs_) empty->changedConfigs.insert(resource);
  empty->scramUsers.emplace();
  empty->brokersChanged = true;
  empty->featuresChanged = true;
  state_ = std::move(empty);
  beforeTransaction_.reset();
}

}  // namespace klamm::broker::image
