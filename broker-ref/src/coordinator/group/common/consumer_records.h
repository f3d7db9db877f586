#pragma once
// The records of consumer groups (KIP-848) and share groups (KIP-932) in __consumer_offsets.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/result.h"
#include "base/uuid.h"
#include "coordinator/common/coordinator_result.h"
#include "coordinator/common/partition_id.h"
#include "coordinator/common/shared_id.h"
#include "coordinator/group/common/member_protocol.h"
#include "protocol/records/share_group_current_member_assignment_value.h"
#include "protocol/records/share_group_member_metadata_value.h"
#include "protocol/records/share_group_metadata_value.h"
#include "protocol/records/share_group_target_assignment_member_value.h"
#include "protocol/records/share_group_target_assignment_metadata_value.h"

namespace klamm::broker::coordinator {

// Threading: all types in this file are value types.

/// Maps each partition to the member epoch in which the member got it.
using OwnedPartitions = std::map<PartitionId, std::int32_t>;

[[nodiscard]] Assignment partitionsOf(const OwnedPartitions& owned);

/// A sorted set of names. Copies share their storage, because most members of a group subscribe to the same topics.
class TopicNames {
 public:
  TopicNames() = default;
  explicit TopicNames(std::vector<std::string> names);

  [[nodiscard]] std::span<const std::string> list() const noexcept {
    return names_ ? std::span<const std::string>(*names_) : std::span<const std::string>();
  }
  [[nodiscard]] std::vector<std::string> toVector() const { return names_ ? *names_ : std::vector<std::string>(); }
  [[nodiscard]] bool contains(const std::string& name) const {
    return names_ && std::binary_search(names_->begin(), names_->end(), name);
  }
  friend bool operator==(const TopicNames& a, const TopicNames& b) {
    return a.names_ == b.names_ || (a.names_ && b.names_ && *a.names_ == *b.names_);
  }
  friend bool operator<(const TopicNames& a, const TopicNames& b) {
    return a.names_ != b.names_ && b.names_ && (!a.names_ || *a.names_ < *b.names_);
  }

 private:
  std::shared_ptr<const std::vector<std::string>> names_;  ///< null if there are none
};

/// The epoch of a static member that has left and whose partitions wait for its return.
inline constexpr std::int32_t kStaticLeaveEpoch = -2;
inline constexpr std::int32_t kLeaveEpoch = -1;

/// Record type 3.
struct GroupEpoch {
  std::int32_t epoch = 1;
  std::int64_t metadataHash = 0;  ///< of the subscribed topics' ids and partition counts
  friend bool operator==(const GroupEpoch&, const GroupEpoch&) = default;
};

/// Record type 4, which Kafka 4.0 wrote instead of the hash. Only its tombstone is still written.
struct PartitionMetadata {
  friend bool operator==(const PartitionMetadata&, const PartitionMetadata&) = default;
};

/// The JoinGroup details of a member that still uses the classic protocol.
struct ClassicMemberMetadata {
  Millis sessionTimeout{0};
  std::vector<MemberProtocol> protocols = {};
  friend bool operator==(const ClassicMemberMetadata&, const ClassicMemberMetadata&) = default;
};

/// Record type 5.
struct MemberMetadata {
  std::optional<std::string> instanceId = {};
  std::optional<std::string> rackId = {};
  std::string clientId = {};
  std::string clientHost = {};
  TopicNames topics = {};
  std::string pattern = {};  ///< empty if there is none
  Millis rebalanceTimeout{-1};
  std::optional<std::string> assignor = {};
  std::optional<ClassicMemberMetadata> classic = {};
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;
};

/// Record type 6: the group epoch for which the target assignment was computed. Type 7 is a member's Assignment.
struct TargetEpoch {
  std::int32_t epoch = 1;
  std::int64_t timestamp = 0;
  friend bool operator==(const TargetEpoch&, const TargetEpoch&) = default;
};

/// The numbers are stored.
enum class MemberState : std::int8_t { Stable = 0, UnrevokedPartitions = 1, UnreleasedPartitions = 2 };

/// Record type 8.
struct CurrentAssignment {
  std::int32_t epoch = 0;
  std::int32_t previousEpoch = -1;
  MemberState state = MemberState::Stable;
  OwnedPartitions assigned = {};
  OwnedPartitions revoking = {};
  friend bool operator==(const CurrentAssignment&, const CurrentAssignment&) = default;
};

/// Record type 16: the topics that match a pattern.
struct ResolvedPattern {
  TopicNames topics = {};
  std::int64_t version = 0;  ///< the offset of the metadata that was searched
  std::int64_t timestamp = 0;
  friend bool operator==(const ResolvedPattern&, const ResolvedPattern&) = default;
};

/// One part of a group. An absent value is a tombstone.
template <class... Fields>
struct GroupPartRecord {
  SharedId group = {};
  std::string name = {};  ///< the member id or the pattern; empty for a part of the whole group
  std::variant<std::optional<Fields>...> value = {};

  template <class Part>
  [[nodiscard]] static GroupPartRecord of(const SharedId& groupId, const std::string& key, Part part) {
    return {groupId, key, std::optional<Part>(std::move(part))};
  }
  template <class Part>
  [[nodiscard]] static GroupPartRecord tombstone(const SharedId& groupId, const std::string& key = {}) {
    return {groupId, key, std::optional<Part>()};
  }
  template <class Part>
  [[nodiscard]] bool is() const noexcept {
    return std::holds_alternative<std::optional<Part>>(value);
  }
  template <class Part>
  [[nodiscard]] Part valueOr(const Part& ifTombstone) const {
    return std::get<std::optional<Part>>(value).value_or(ifTombstone);
  }
  [[nodiscard]] bool isTombstone() const {
    return std::visit([](const auto& part) { return !part; }, value);
  }

  [[nodiscard]] Result<EncodedRecord> encode() const;
  /// Returns nullopt if `type` is not the record type of one of the parts.
  [[nodiscard]] static Result<std::optional<GroupPartRecord>> decode(std::int16_t type, const Buffer& key,
                                                                     const std::optional<Buffer>& bytes);
  friend bool operator==(const GroupPartRecord&, const GroupPartRecord&) = default;
};

using ConsumerRecord = GroupPartRecord<GroupEpoch, PartitionMetadata, MemberMetadata, TargetEpoch, Assignment,
                                       CurrentAssignment, ResolvedPattern>;

// Record types 10 to 14.
using ShareSubscription = protocol::ShareGroupMemberMetadataValue;
using ShareEpoch = protocol::ShareGroupMetadataValue;
using ShareTargetEpoch = protocol::ShareGroupTargetAssignmentMetadataValue;
using ShareTarget = protocol::ShareGroupTargetAssignmentMemberValue;
using ShareAssignment = protocol::ShareGroupCurrentMemberAssignmentValue;

/// The partitions of a topic that have state in the share coordinators. Without any, that state is being deleted.
struct ShareTopic {
  std::string name = {};
  std::set<std::int32_t> initializing = {};
  std::set<std::int32_t> initialized = {};
  friend bool operator==(const ShareTopic&, const ShareTopic&) = default;
};
/// Record type 15.
using ShareTopics = std::map<Uuid, ShareTopic>;

using ShareRecord =
    GroupPartRecord<ShareSubscription, ShareEpoch, ShareTargetEpoch, ShareTarget, ShareAssignment, ShareTopics>;

}  // namespace klamm::broker::coordinator
