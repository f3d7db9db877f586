#include "coordinator/group/common/consumer_records.h"

#include "protocol/records/consumer_group_current_member_assignment_key.h"
#include "protocol/records/consumer_group_current_member_assignment_value.h"
#include "protocol/records/consumer_group_member_metadata_key.h"
#include "protocol/records/consumer_group_member_metadata_value.h"
#include "protocol/records/consumer_group_metadata_key.h"
#include "protocol/records/consumer_group_metadata_value.h"
#include "protocol/records/consumer_group_partition_metadata_key.h"
#include "protocol/records/consumer_group_partition_metadata_value.h"
#include "protocol/records/consumer_group_regular_expression_key.h"
#include "protocol/records/consumer_group_regular_expression_value.h"
#include "protocol/records/consumer_group_target_assignment_member_key.h"
#include "protocol/records/consumer_group_target_assignment_member_value.h"
#include "protocol/records/consumer_group_target_assignment_metadata_key.h"
#include "protocol/records/consumer_group_target_assignment_metadata_value.h"
#include "protocol/records/share_group_current_member_assignment_key.h"
#include "protocol/records/share_group_member_metadata_key.h"
#include "protocol/records/share_group_metadata_key.h"
#include "protocol/records/share_group_state_partition_metadata_key.h"
#include "protocol/records/share_group_state_partition_metadata_value.h"
#include "protocol/records/share_group_target_assignment_member_key.h"
#include "protocol/records/share_group_target_assignment_metadata_key.h"
#include "protocol/stored_record.h"

namespace klamm::broker::coordinator {
namespace {

/// Converts a part of a group to and from Kafka's messages.
template <class Part>
struct Schema;

template <>
struct Schema<GroupEpoch> {
  using Key = protocol::ConsumerGroupMetadataKey;
  using Value = protocol::ConsumerGroupMetadataValue;
  static Value write(const GroupEpoch& part) { return {.epoch = part.epoch, .metadataHash = part.metadataHash}; }
  static GroupEpoch read(const Value& value) { return {value.epoch, value.metadataHash}; }
};

template <>
struct Schema<PartitionMetadata> {
  using Key = protocol::ConsumerGroupPartitionMetadataKey;
  using Value = protocol::ConsumerGroupPartitionMetadataValue;
  static Value write(const PartitionMetadata&) { return {}; }
  static PartitionMetadata read(const Value&) { return {}; }
};

template <>
struct Schema<MemberMetadata> {
  using Key = protocol::ConsumerGroupMemberMetadataKey;
  using Value = protocol::ConsumerGroupMemberMetadataValue;
  static Value write(const MemberMetadata& part) {
    Value value{.instanceId = part.instanceId,
                .rackId = part.rackId,
                .clientId = part.clientId,
                .clientHost = part.clientHost,
                .subscribedTopicNames = part.topics.toVector(),
                .subscribedTopicRegex = part.pattern,
                .rebalanceTimeoutMs = static_cast<std::int32_t>(part.rebalanceTimeout.count()),
                .serverAssignor = part.assignor,
                .classicMemberMetadata = std::nullopt};
    if (!part.classic) return value;
    auto& classic = value.classicMemberMetadata.emplace(Value::ClassicMemberMetadata());
    classic.sessionTimeoutMs = static_cast<std::int32_t>(part.classic->sessionTimeout.count());
    for (const MemberProtocol& supported : part.classic->protocols)
      classic.supportedProtocols.push_back({.name = supported.name, .metadata = supported.metadata});
    return value;
  }
  static MemberMetadata read(const Value& value) {
    MemberMetadata part{.instanceId = value.instanceId,
                        .rackId = value.rackId,
                        .clientId = value.clientId,
                        .clientHost = value.clientHost,
                        .topics = TopicNames(value.subscribedTopicNames),
                        .pattern = value.subscribedTopicRegex.value_or(""),
                        .rebalanceTimeout = Millis(value.rebalanceTimeoutMs),
                        .assignor = value.serverAssignor};
    // A missing tag decodes as an empty struct, not as null.
    if (!value.classicMemberMetadata || value.classicMemberMetadata->supportedProtocols.empty()) return part;
    part.classic = ClassicMemberMetadata{.sessionTimeout = Millis(value.classicMemberMetadata->sessionTimeoutMs)};
    for (const auto& supported : value.classicMemberMetadata->supportedProtocols)
      part.classic->protocols.push_back({supported.name, Buffer::copyOf(supported.metadata.view())});
    return part;
  }
};

template <>
struct Schema<TargetEpoch> {
  using Key = protocol::ConsumerGroupTargetAssignmentMetadataKey;
  using Value = protocol::ConsumerGroupTargetAssignmentMetadataValue;
  static Value write(const TargetEpoch& part) {
    return {.assignmentEpoch = part.epoch, .assignmentTimestamp = part.timestamp};
  }
  static TargetEpoch read(const Value& value) { return {value.assignmentEpoch, value.assignmentTimestamp}; }
};

template <>
struct Schema<Assignment> {
  using Key = protocol::ConsumerGroupTargetAssignmentMemberKey;
  using Value = protocol::ConsumerGroupTargetAssignmentMemberValue;
  static Value write(const Assignment& part) {
    Value value;
    groupByTopic(part, value.topicPartitions);
    return value;
  }
  static Assignment read(const Value& value) { return flattened(value.topicPartitions); }
};

template <>
struct Schema<CurrentAssignment> {
  using Key = protocol::ConsumerGroupCurrentMemberAssignmentKey;
  using Value = protocol::ConsumerGroupCurrentMemberAssignmentValue;
  using Topics = std::vector<Value::TopicPartitions>;

  static Topics write(const OwnedPartitions& owned) {
    Topics topics;
    groupByTopic(partitionsOf(owned), topics);
    auto next = owned.begin();
    for (auto& topic : topics) {
      auto& epochs = topic.assignmentEpochs.emplace();
      while (epochs.size() < topic.partitions.size()) {
        epochs.push_back(next->second);
        ++next;
      }
    }
    return topics;
  }
  /// Records from before Kafka 4.3 have no epoch for each partition.
  static OwnedPartitions read(const Topics& topics, std::int32_t memberEpoch) {
    OwnedPartitions owned;
    for (const auto& topic : topics) {
      const bool hasEpochs = topic.assignmentEpochs && topic.assignmentEpochs->size() == topic.partitions.size();
      for (std::size_t i = 0; i < topic.partitions.size(); ++i)
        owned[{topic.topicId, topic.partitions[i]}] =
            hasEpochs ? (*topic.assignmentEpochs)[i] : std::max(memberEpoch, 0);
    }
    return owned;
  }
  static Value write(const CurrentAssignment& part) {
    return {.memberEpoch = part.epoch,
            .previousMemberEpoch = part.previousEpoch,
            .state = static_cast<std::int8_t>(part.state),
            .assignedPartitions = write(part.assigned),
            .partitionsPendingRevocation = write(part.revoking)};
  }
  static CurrentAssignment read(const Value& value) {
    return {.epoch = value.memberEpoch,
            .previousEpoch = value.previousMemberEpoch,
            .state = MemberState{value.state},
            .assigned = read(value.assignedPartitions, value.memberEpoch),
            .revoking = read(value.partitionsPendingRevocation, value.memberEpoch)};
  }
};

template <>
struct Schema<ResolvedPattern> {
  using Key = protocol::ConsumerGroupRegularExpressionKey;
  using Value = protocol::ConsumerGroupRegularExpressionValue;
  static Value write(const ResolvedPattern& part) {
    return {.topics = part.topics.toVector(), .version = part.version, .timestamp = part.timestamp};
  }
  static ResolvedPattern read(const Value& value) {
    return {.topics = TopicNames(value.topics), .version = value.version, .timestamp = value.timestamp};
  }
};

/// For a part that is Kafka's message itself.
template <class KeyType, class ValueType>
struct IdentitySchema {
  using Key = KeyType;
  using Value = ValueType;
  static Value write(const Value& part) { return part; }
  static Value read(const Value& value) { return value; }
};
template <>
struct Schema<ShareSubscription> : IdentitySchema<protocol::ShareGroupMemberMetadataKey, ShareSubscription> {};
template <>
struct Schema<ShareEpoch> : IdentitySchema<protocol::ShareGroupMetadataKey, ShareEpoch> {};
template <>
struct Schema<ShareTargetEpoch> : IdentitySchema<protocol::ShareGroupTargetAssignmentMetadataKey, ShareTargetEpoch> {};
template <>
struct Schema<ShareTarget> : IdentitySchema<protocol::ShareGroupTargetAssignmentMemberKey, ShareTarget> {};
template <>
struct Schema<ShareAssignment> : IdentitySchema<protocol::ShareGroupCurrentMemberAssignmentKey, ShareAssignment> {};

template <>
struct Schema<ShareTopics> {
  using Key = protocol::ShareGroupStatePartitionMetadataKey;
  using Value = protocol::ShareGroupStatePartitionMetadataValue;
  static Value write(const ShareTopics& part) {
    Value value;
    for (const auto& [id, topic] : part) {
      const auto& [name, initializing, initialized] = topic;
      if (!initializing.empty())
        value.initializingTopics.push_back({id, name, {initializing.begin(), initializing.end()}});
      if (!initialized.empty()) value.initializedTopics.push_back({id, name, {initialized.begin(), initialized.end()}});
      if (initializing.empty() && initialized.empty()) value.deletingTopics.push_back({id, name});
    }
    return value;
  }
  static ShareTopics read(const Value& value) {
    ShareTopics part;
    for (const auto& topic : value.deletingTopics) part[topic.topicId] = {.name = topic.topicName};
    for (const auto& topic : value.initializingTopics)
      part[topic.topicId] = {.name = topic.topicName,
                             .initializing = {topic.partitions.begin(), topic.partitions.end()}};
    for (const auto& topic : value.initializedTopics) {
      part[topic.topicId].name = topic.topicName;
      part[topic.topicId].initialized.insert(topic.partitions.begin(), topic.partitions.end());
    }
    return part;
  }
};

/// Returns the key's field for GroupPartRecord::name, or null if it has none.
template <class Key>
std::string* nameIn(Key& key) {
  if constexpr (requires { key.memberId; }) return &key.memberId;
  if constexpr (requires { key.regularExpression; }) return &key.regularExpression;
  return nullptr;
}

template <class Record, class Part>
Result<EncodedRecord> writePart(const Record& record, const std::optional<Part>& part) {
  typename Schema<Part>::Key key;
  key.groupId = record.group.text();
  if (std::string* name = nameIn(key)) *name = record.name;
  EncodedRecord stored;
  KLAMM_TRY_ASSIGN(stored.key, protocol::encodeKey(key));
  if (!part) return stored;
  KLAMM_TRY_ASSIGN(stored.value, protocol::encodeVersioned(Schema<Part>::write(*part), 0));
  return stored;
}

/// Tries each of the parts in turn.
template <class Record, class Part, class... Others>
Result<std::optional<Record>> readPart(std::int16_t type, const Buffer& keyBytes,
                                       const std::optional<Buffer>& valueBytes) {
  using Key = typename Schema<Part>::Key;
  if (type != Key::kApiKey) {
    if constexpr (sizeof...(Others) > 0) return readPart<Record, Others...>(type, keyBytes, valueBytes);
    return std::optional<Record>();
  }
  KLAMM_TRY_ASSIGN(Key key, protocol::decodeKey<Key>(keyBytes));
  const std::string* field = nameIn(key);
  const std::string name = field == nullptr ? std::string() : *field;
  if (!valueBytes) return Record::template tombstone<Part>(key.groupId, name);
  KLAMM_TRY_ASSIGN(const auto value, protocol::decodeVersioned<typename Schema<Part>::Value>(*valueBytes));
  return Record::of(key.groupId, name, Schema<Part>::read(value));
}

}  // namespace

Assignment partitionsOf(const OwnedPartitions& owned) {
  Assignment partitions;
  partitions.reserve(owned.size());
  for (const auto& [partition, epoch] : owned) partitions.push_back(partition);
  return partitions;
}

TopicNames::TopicNames(std::vector<std::string> names) {
  sortDistinct(names);
  if (!names.empty()) names_ = std::make_shared<const std::vector<std::string>>(std::move(names));
}

template <class... Fields>
Result<EncodedRecord> GroupPartRecord<Fields...>::encode() const {
  return std::visit([this](const auto& part) { return writePart(*this, part); }, value);
}

template <class... Fields>
Result<std::optional<GroupPartRecord<Fields...>>> GroupPartRecord<Fields...>::decode(
    std::int16_t type, const Buffer& key, const std::optional<Buffer>& bytes) {
  return readPart<GroupPartRecord, Fields...>(type, key, bytes);
}

template struct GroupPartRecord<GroupEpoch, PartitionMetadata, MemberMetadata, TargetEpoch, Assignment,
                                CurrentAssignment, ResolvedPattern>;
template struct GroupPartRecord<ShareSubscription, ShareEpoch, ShareTargetEpoch, ShareTarget, ShareAssignment,
                                ShareTopics>;

}  // namespace klamm::broker::coordinator
