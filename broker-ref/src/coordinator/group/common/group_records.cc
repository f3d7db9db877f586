#include "coordinator/group/common/group_records.h"

#include "protocol/field_versions.h"
#include "protocol/records/group_metadata_key.h"
#include "protocol/records/legacy_offset_commit_key.h"
#include "protocol/records/offset_commit_key.h"
#include "protocol/records/offset_commit_value.h"
#include "protocol/stored_record.h"

namespace klamm::broker::coordinator {
namespace {

constexpr std::int16_t kLegacyOffsetType = protocol::LegacyOffsetCommitKey::kApiKey;  // has the same fields
constexpr std::int16_t kOffsetType = protocol::OffsetCommitKey::kApiKey;
constexpr std::int16_t kGroupType = protocol::GroupMetadataKey::kApiKey;
// The versions that Kafka writes.
constexpr std::int16_t kOffsetValueVersion = 4;
constexpr std::int16_t kGroupValueVersion = 3;

Result<EncodedRecord> serializeOffset(const OffsetRecord& record) {
  protocol::OffsetCommitKey key;
  key.group = record.group.text();
  key.topic = record.topic;
  key.partition = record.partition;
  EncodedRecord stored;
  KLAMM_TRY_ASSIGN(stored.key, protocol::encodeKey(key));
  if (!record.value) return stored;
  protocol::OffsetCommitValue value;
  value.offset = record.value->offset;
  value.leaderEpoch = record.value->leaderEpoch;
  value.metadata = record.value->metadata;
  value.commitTimestamp = record.value->commitTimestamp;
  value.expireTimestamp = record.value->expireTimestamp.value_or(-1);
  value.topicId = record.value->topicId;
  const std::int16_t version = record.value->expireTimestamp
                                   ? protocol::versions::offset_commit_value::kExpireTimestamp.last
                                   : kOffsetValueVersion;
  KLAMM_TRY_ASSIGN(stored.value, protocol::encodeVersioned(value, version));
  return stored;
}

Result<EncodedRecord> serializeGroup(const GroupRecord& record) {
  protocol::GroupMetadataKey key;
  key.group = record.group;
  EncodedRecord stored;
  KLAMM_TRY_ASSIGN(stored.key, protocol::encodeKey(key));
  if (!record.value) return stored;
  KLAMM_TRY_ASSIGN(stored.value, protocol::encodeVersioned(*record.value, kGroupValueVersion));
  return stored;
}

Result<OffsetRecord> deserializeOffset(const Buffer& keyFields, const std::optional<Buffer>& value) {
  KLAMM_TRY_ASSIGN(protocol::OffsetCommitKey key,
                   protocol::decode<protocol::OffsetCommitKey>(keyFields, /*version=*/0));
  OffsetRecord record{.group = std::move(key.group), .topic = std::move(key.topic), .partition = key.partition};
  if (!value) return record;
  KLAMM_TRY_ASSIGN(protocol::OffsetCommitValue fields, protocol::decodeVersioned<protocol::OffsetCommitValue>(*value));
  record.value = OffsetAndMetadata{.offset = fields.offset,
                                   .leaderEpoch = fields.leaderEpoch,
                                   .metadata = std::move(fields.metadata),
                                   .commitTimestamp = fields.commitTimestamp,
                                   .topicId = fields.topicId};
  if (fields.expireTimestamp != -1) record.value->expireTimestamp = fields.expireTimestamp;
  return record;
}

Result<GroupRecord> deserializeGroup(const Buffer& keyFields, const std::optional<Buffer>& value) {
  KLAMM_TRY_ASSIGN(protocol::GroupMetadataKey key,
                   protocol::decode<protocol::GroupMetadataKey>(keyFields, /*version=*/0));
  GroupRecord record{.group = std::move(key.group)};
  if (!value) return record;
  KLAMM_TRY_ASSIGN(record.value, protocol::decodeVersioned<protocol::GroupMetadataValue>(*value));
  // Copy the buffers so that the group does not keep a whole chunk of the log alive.
  for (auto& member : record.value->members) {
    member.subscription = Buffer::copyOf(member.subscription.view());
    member.assignment = Buffer::copyOf(member.assignment.view());
  }
  return record;
}

}  // namespace

Result<EncodedRecord> serialize(const CoordinatorRecord& record) {
  if (const auto* offset = std::get_if<OffsetRecord>(&record)) return serializeOffset(*offset);
  if (const auto* part = std::get_if<ConsumerRecord>(&record)) return part->encode();
  if (const auto* part = std::get_if<ShareRecord>(&record)) return part->encode();
  return serializeGroup(std::get<GroupRecord>(record));
}

std::size_t minimumBytes(const CoordinatorRecord& record) noexcept {
  const auto* group = std::get_if<GroupRecord>(&record);
  if (group == nullptr || !group->value) return 0;
  std::size_t bytes = 0;
  for (const auto& member : group->value->members) bytes += member.subscription.size() + member.assignment.size();
  return bytes;
}

Result<std::optional<CoordinatorRecord>> deserialize(const Buffer& key, const std::optional<Buffer>& value) {
  KLAMM_TRY_ASSIGN(const std::int16_t type, protocol::storedPrefix(key));
  const Buffer fields = key.slice(sizeof(type));
  if (type == kOffsetType || type == kLegacyOffsetType) {
    KLAMM_TRY_ASSIGN(OffsetRecord record, deserializeOffset(fields, value));
    return CoordinatorRecord(std::move(record));
  }
  if (type == kGroupType) {
    KLAMM_TRY_ASSIGN(GroupRecord record, deserializeGroup(fields, value));
    return CoordinatorRecord(std::move(record));
  }
  KLAMM_TRY_ASSIGN(std::optional<ConsumerRecord> part, ConsumerRecord::decode(type, key, value));
  if (part) return CoordinatorRecord(*std::move(part));
  KLAMM_TRY_ASSIGN(std::optional<ShareRecord> share, ShareRecord::decode(type, key, value));
  if (share) return CoordinatorRecord(*std::move(share));
  return std::optional<CoordinatorRecord>();
}

}  // namespace klamm::broker::coordinator
