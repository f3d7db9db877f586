#pragma once
// The state of a cluster at one moment, as plain data. A value that could not be read is absent, never 0.

#include <klamm/admin_types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::tools::inspect {

using MaybeOffset = std::optional<std::int64_t>;

struct NodeStatus {
  enum class State {
    Up,
    Unreachable,  ///< the cluster lists it, but it did not respond
    Down,         ///< fenced, or missing from the cluster's list
    Unknown,      ///< a controller without the broker role, which clients cannot ask
  };
  std::int32_t id = -1;
  std::string address = {};  ///< "HOST:PORT"; empty if unknown
  std::optional<std::string> rack = {};
  State state = State::Unknown;
  std::string error = {};  ///< why it is unreachable
  bool isBroker = true;
  bool isVoter = false;
  std::int32_t leaders = 0;  ///< partitions that it leads
  std::int32_t replicas = 0;
};
/// Returns "up", "unreachable", "down" or "unknown".
[[nodiscard]] std::string_view toString(NodeStatus::State state) noexcept;

struct ReplicaStatus {
  std::int32_t node = -1;
  bool isInSync = false;
  MaybeOffset logEndOffset = {};  ///< only for the topics in Scope::replicasOf
};

enum class Health { Healthy, UnderReplicated, UnderMinIsr, LeaderUnreachable, Offline };
/// Returns "healthy", "under-replicated", "under-min-isr", "leader-unreachable" or "offline".
[[nodiscard]] std::string_view toString(Health health) noexcept;

/// The oldest open transaction of a partition.
struct OpenTransaction {
  std::int64_t producerId = -1;
  std::string transactionalId = {};  ///< empty if unknown
  std::optional<Millis> age = {};
};

struct PartitionStatus {
  std::int32_t partition = 0;
  std::optional<std::int32_t> leader = {};
  std::optional<std::int32_t> leaderEpoch = {};
  std::vector<ReplicaStatus> replicas = {};  ///< the preferred leader first
  Health health = Health::Healthy;
  MaybeOffset logStartOffset = {};
  MaybeOffset highWatermark = {};
  MaybeOffset lastStableOffset = {};  ///< only for the topics in Scope::replicasOf, and where a group lags
  std::optional<OpenTransaction> transaction = {};  ///< only with lastStableOffset, and if the user may see it
};

/// The latest version of the subject TOPIC-key or TOPIC-value.
struct TopicSchema {
  std::string format = {};  ///< "Avro", "Protobuf" or "JSON"; empty if the registry has only listed the subject
  std::optional<std::int32_t> version = {};
};

struct TopicStatus {
  std::string name = {};
  std::string id = {};
  bool isInternal = false;
  std::vector<PartitionStatus> partitions = {};  ///< ordered by number
  Health health = Health::Healthy;               ///< of the worst partition
  MaybeOffset records = {};                      ///< the sum of high watermark minus log start offset
  std::optional<double> rate = {};               ///< records per second; see RateMeter
  std::vector<ConfigEntry> configs = {};         ///< only for the topics in Scope::replicasOf
  std::optional<std::int32_t> minIsr = {};       ///< only for those, and where a replica is out of sync
  // TopicDetails adds these.
  std::optional<std::uint64_t> size = {};  ///< bytes in the segments of all replicas
  bool isSizePartial = false;              ///< some replicas were not reported
  std::optional<TopicSchema> keySchema = {};
  std::optional<TopicSchema> valueSchema = {};

  /// Returns "Avro v3", "key: Avro v1" if only the keys have a schema, or an empty string.
  [[nodiscard]] std::string schemaText() const;
};

/// A partition that a group has committed or is assigned.
struct GroupPartition {
  TopicPartition partition = {};
  MaybeOffset committed = {};   ///< in a share group: the start offset
  bool hasLeaderEpoch = false;  ///< most consumers commit one, and a reset does not
  MaybeOffset highWatermark = {};
  MaybeOffset lag = {};                   ///< in a share group, it excludes the finished records after the start offset
  std::vector<std::size_t> members = {};  ///< indexes into GroupStatus::members; several in a share group
  std::string error = {};                 ///< why a share group's state could not be read

  [[nodiscard]] bool isAssigned() const noexcept { return !members.empty(); }
  /// Returns true if a sum of lags must include this one, even if it is unknown.
  [[nodiscard]] bool countsForLag() const noexcept { return committed || !error.empty(); }
};

/// Returns the member id, after the instance id or the client id unless it starts with that. Client ids alone are often
/// equal, and a member id alone may be only a UUID.
[[nodiscard]] std::string memberName(const MemberDescription& member);

/// One reason why a group makes no progress.
struct Finding {
  std::string kind = {};  ///< for programs: "no-members", "rebalancing", "no-leader", "open-transaction", ...
  std::string text = {};  ///< a sentence for people
};

struct GroupStatus {
  std::string id = {};
  std::string type = {};   ///< "Classic", "Consumer" or "Share"
  std::string state = {};  ///< "Stable", "Empty", ...; empty if unknown
  std::string error = {};  ///< why it could not be described
  std::optional<std::int32_t> coordinator = {};
  std::vector<MemberDescription> members = {};
  std::vector<GroupPartition> partitions = {};  ///< ordered
  MaybeOffset lag = {};                         ///< the sum; absent if a committed partition's end is unknown
  std::optional<double> rate = {};              ///< records committed per second
  std::vector<Finding> findings = {};

  [[nodiscard]] bool isShareGroup() const noexcept { return type == "Share"; }
  [[nodiscard]] bool isRebalancing() const noexcept;
};

/// Starts the warning for a login that may not describe the quorum.
inline constexpr const char* kNoControllerWarning = "cannot identify the controller: ";

struct Snapshot {
  std::chrono::system_clock::time_point takenAt = {};
  std::string error = {};                  ///< why no node responded; the other fields are then empty
  std::vector<std::string> warnings = {};  ///< what is missing, and why
  std::string clusterId = {};
  std::optional<std::int32_t> controller = {};  ///< the leader of the metadata quorum
  std::vector<NodeStatus> nodes = {};           ///< ordered by id
  std::vector<TopicStatus> topics = {};         ///< ordered by name, with the internal ones
  std::vector<GroupStatus> groups = {};         ///< ordered by id
  bool lacksGroups = false;                     ///< a coordinator did not list its groups

  /// Return nullptr if there is none.
  [[nodiscard]] const TopicStatus* topic(std::string_view name) const noexcept;
  [[nodiscard]] const GroupStatus* group(std::string_view id) const noexcept;
  [[nodiscard]] const PartitionStatus* partition(const TopicPartition& name) const noexcept;
  [[nodiscard]] PartitionStatus* partition(const TopicPartition& name) noexcept;
};

}  // namespace klamm::tools::inspect
