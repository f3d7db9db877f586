#pragma once
// The group coordinator's records in __consumer_offsets. They use Kafka's format, so Kafka's tools can decode them.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/buffer.h"
#include "base/result.h"
#include "base/uuid.h"
#include "coordinator/common/coordinator_result.h"
#include "coordinator/group/common/consumer_records.h"
#include "protocol/records/group_metadata_value.h"

namespace klamm::broker::coordinator {

/// A committed offset. Threading: value type.
struct OffsetAndMetadata {
  std::int64_t offset = -1;
  std::int32_t leaderEpoch = -1;
  std::string metadata = {};
  std::int64_t commitTimestamp = -1;
  std::optional<std::int64_t> expireTimestamp = {};  ///< only with an explicit retention time (OffsetCommit v2-v4)
  Uuid topicId = {};                                 ///< the topic's id at commit time; zero if unknown
  friend bool operator==(const OffsetAndMetadata&, const OffsetAndMetadata&) = default;
};

/// A group's offset in one partition. An absent value is a tombstone.
struct OffsetRecord {
  SharedId group = {};
  std::string topic = {};
  std::int32_t partition = 0;
  std::optional<OffsetAndMetadata> value = {};
  friend bool operator==(const OffsetRecord&, const OffsetRecord&) = default;
};

/// A group's state after its last completed rebalance. An absent value is a tombstone.
struct GroupRecord {
  std::string group = {};
  std::optional<protocol::GroupMetadataValue> value = {};
  friend bool operator==(const GroupRecord&, const GroupRecord&) = default;
};

/// Returns whether a client may describe a topic. Null allows all.
using TopicPermission = std::function<bool(std::string_view topic)>;

/// Asks the shard's driver to find the topics that match a pattern.
struct PatternQuery {
  std::string groupId = {};
  std::string pattern = {};
  TopicPermission mayDescribe = {};
};

class TargetAssignmentBuilder;
/// Asks the shard's driver to run a large group's assignor on the compute thread.
using AssignmentQuery = std::shared_ptr<TargetAssignmentBuilder>;

using CoordinatorRecord = std::variant<OffsetRecord, GroupRecord, ConsumerRecord, ShareRecord>;
using GroupResult = CoordinatorResult<CoordinatorRecord, std::variant<PatternQuery, AssignmentQuery>>;

/// key:    | int16 type: 1 offset, 2 group | fields of OffsetCommitKey or GroupMetadataKey |
/// value:  | int16 version                 | fields of OffsetCommitValue or GroupMetadataValue |
///
/// Writes the same versions as Apache Kafka 4.4: v3 for groups and v4 for offsets. An offset with an expiry time uses
/// v1, because later versions lack that field. consumer_records.h lists the other types.
[[nodiscard]] Result<EncodedRecord> serialize(const CoordinatorRecord& record);
/// Returns a lower bound on the record's size without copying member data.
[[nodiscard]] std::size_t minimumBytes(const CoordinatorRecord& record) noexcept;

/// Decodes a stored record. Returns nullopt for unsupported types (streams groups).
[[nodiscard]] Result<std::optional<CoordinatorRecord>> deserialize(const Buffer& key,
                                                                   const std::optional<Buffer>& value);

}  // namespace klamm::broker::coordinator
