#pragma once
// Argument and result types of the admin client. Names follow org.apache.kafka.clients.admin.

#include <klamm/detail/cxx23.h>

#include <klamm/admin_options.h>
#include <klamm/admin_security.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/error.h>
#include <klamm/metadata.h>
#include <klamm/record.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace klamm {

/// A topic to create. -1 selects the broker's default. Threading: value type.
struct NewTopic {
  std::string name = {};
  std::int32_t partitions = -1;
  std::int16_t replicationFactor = -1;
  std::map<std::string, std::string> configs = {};
  /// Maps each partition to its brokers, leader first. Use instead of `partitions` and `replicationFactor`.
  std::map<std::int32_t, std::vector<std::int32_t>> assignments = {};
};

/// Kafka's ConfigEntry.ConfigSource.
enum class ConfigSource : std::int8_t {
  Unknown = 0,
  DynamicTopicConfig = 1,
  DynamicBrokerConfig = 2,
  DynamicDefaultBrokerConfig = 3,
  StaticBrokerConfig = 4,
  DefaultConfig = 5,
  DynamicBrokerLoggerConfig = 6,
  DynamicClientMetricsConfig = 7,
  DynamicGroupConfig = 8,
};
/// Returns the name that Kafka's tools print, such as "DYNAMIC_TOPIC_CONFIG".
[[nodiscard]] KLAMM_EXPORT std::string_view toString(ConfigSource source) noexcept;

struct ConfigSynonym {
  std::string name = {};
  std::optional<std::string> value = {};
  ConfigSource source = ConfigSource::Unknown;
};

/// One setting of a topic, broker or group. Threading: value type.
struct ConfigEntry {
  std::string name = {};
  std::optional<std::string> value = {};  ///< null if unset or sensitive
  ConfigSource source = ConfigSource::Unknown;
  bool isReadOnly = false;
  bool isSensitive = false;
  std::vector<ConfigSynonym> synonyms = {};
  std::optional<std::string> documentation = {};
  [[nodiscard]] bool isDefault() const noexcept { return source == ConfigSource::DefaultConfig; }
};

/// A topic created by createTopics. The numbers are -1 if the broker is too old to report them, or if you
/// may not describe the topic's configuration.
struct CreatedTopic {
  std::string topicId = {};
  std::int32_t partitions = -1;
  std::int16_t replicationFactor = -1;
  std::vector<ConfigEntry> configs = {};
};

struct TopicListing {
  std::string name = {};
  std::string topicId = {};
  bool isInternal = false;
};

/// A request to add partitions to a topic. Threading: value type.
struct NewPartitions {
  std::int32_t totalCount = 0;
  /// Brokers of each new partition; empty: the broker chooses.
  std::vector<std::vector<std::int32_t>> assignments = {};
};

/// Kafka's ConfigResource.
struct ConfigResource {
  enum class Type : std::int8_t { Topic = 2, Broker = 4, BrokerLogger = 8, ClientMetrics = 16, Group = 32 };
  Type type = Type::Topic;
  std::string name = {};  ///< for a broker: its id in decimal, or empty for the cluster-wide defaults
  friend auto operator<=>(const ConfigResource&, const ConfigResource&) = default;
};

/// A change to one configuration key. Threading: value type.
struct AlterConfigOp {
  enum class Type : std::int8_t {
    Set = 0,
    Delete = 1,    ///< restores the default
    Append = 2,    ///< adds entries to a list
    Subtract = 3,  ///< removes entries from a list
  };
  std::string name = {};
  std::optional<std::string> value = {};  ///< not needed for Delete
  Type type = Type::Set;
};

struct ClusterDescription {
  std::string clusterId = {};
  std::optional<Node> controller = {};
  std::vector<Node> nodes = {};
};

/// One result of listGroups. Threading: value type.
struct GroupListing {
  std::string groupId = {};
  std::string protocol = {};  ///< "consumer"; empty for a group that only stores offsets
  std::string state = {};     ///< "Stable", "Empty", ...; empty if the broker is too old to report it
  std::string type = {};      ///< "Classic", "Consumer", ...; empty if the broker is too old to report it
  [[nodiscard]] bool isSimpleConsumerGroup() const noexcept { return protocol.empty(); }
};

/// A member of a group. Threading: value type.
struct MemberDescription {
  std::string memberId = {};
  std::optional<std::string> groupInstanceId = {};
  std::string clientId = {};
  std::string host = {};
  TopicPartitions assignment = {};
  TopicPartitions targetAssignment = {};         ///< only for group type Consumer
  std::optional<std::int32_t> memberEpoch = {};  ///< only for group types Consumer and Share
  std::optional<std::string> rackId = {};        ///< only for group types Consumer and Share
  /// Only for group type Consumer: false while the member still uses group.protocol=classic.
  std::optional<bool> upgraded = {};
};

/// A consumer group as its coordinator sees it. Threading: value type.
struct ConsumerGroupDescription {
  std::string groupId = {};
  bool isSimpleConsumerGroup = false;
  std::string partitionAssignor = {};
  std::string type = {};   ///< "Classic" or "Consumer"
  std::string state = {};  ///< "Stable", "Empty", "PreparingRebalance", "Assigning", "Reconciling", ...
  Node coordinator = {};
  std::vector<MemberDescription> members = {};
  std::optional<std::int32_t> groupEpoch = {};             ///< only for group type Consumer
  std::optional<std::int32_t> targetAssignmentEpoch = {};  ///< only for group type Consumer
};

/// A classic group of any protocol, as its coordinator sees it. Threading: value type.
struct ClassicGroupDescription {
  std::string groupId = {};
  std::string protocol = {};      ///< "consumer", "connect", ...; empty for a group that only stores offsets
  std::string protocolData = {};  ///< for consumers: the assignor
  std::string state = {};         ///< "Stable", "Empty", "PreparingRebalance", "CompletingRebalance" or "Dead"
  Node coordinator = {};
  std::vector<MemberDescription> members = {};  ///< only consumers have an assignment
  [[nodiscard]] bool isSimpleConsumerGroup() const noexcept { return protocol.empty(); }
};

/// A share group as its coordinator sees it. Threading: value type.
struct ShareGroupDescription {
  std::string groupId = {};
  std::string state = {};  ///< "Stable", "Empty" or "Dead"
  Node coordinator = {};
  std::vector<MemberDescription> members = {};  ///< several members may have the same partition
  std::int32_t groupEpoch = 0;
  std::int32_t targetAssignmentEpoch = 0;
};

/// A share group's progress in one partition. Threading: value type.
struct SharePartitionOffsetInfo {
  /// The group has finished all records before this offset. Absent until the broker has stored a start offset.
  std::optional<std::int64_t> startOffset = {};
  std::optional<std::int32_t> leaderEpoch = {};
  /// Offsets from `startOffset` to the high watermark that are neither accepted nor archived. Requires Kafka 4.2.
  std::optional<std::int64_t> lag = {};
  Error error = {};  ///< set if the broker could not read this partition's state; the other fields are then absent
};
/// The result of listShareGroupOffsets for one group.
using ShareGroupOffsets = std::map<TopicPartition, SharePartitionOffsetInfo>;

/// Selects an offset for listOffsets: a time in milliseconds since the Unix epoch, or one of Kafka's special values.
struct OffsetSpec {
  std::int64_t timestamp = -1;
  [[nodiscard]] static constexpr OffsetSpec latest() noexcept { return {-1}; }
  [[nodiscard]] static constexpr OffsetSpec earliest() noexcept { return {-2}; }
  [[nodiscard]] static constexpr OffsetSpec maxTimestamp() noexcept { return {-3}; }
  [[nodiscard]] static constexpr OffsetSpec earliestLocal() noexcept { return {-4}; }
  [[nodiscard]] static constexpr OffsetSpec latestTiered() noexcept { return {-5}; }
  [[nodiscard]] static constexpr OffsetSpec earliestPendingUpload() noexcept { return {-6}; }
  /// Selects the first record at or after this time.
  [[nodiscard]] static constexpr OffsetSpec forTimestamp(std::int64_t milliseconds) noexcept { return {milliseconds}; }
};

/// One result of listOffsets. The offset is -1 if no record matches. Threading: value type.
struct ListedOffset {
  std::int64_t offset = -1;
  std::int64_t timestamp = -1;
  std::optional<std::int32_t> leaderEpoch = {};
};

/// Selects the records of a partition for deleteRecords. Threading: value type.
struct RecordsToDelete {
  std::int64_t offset = 0;  ///< the first offset to keep; -1 stands for the high watermark
  [[nodiscard]] static constexpr RecordsToDelete beforeOffset(std::int64_t offset) noexcept { return {offset}; }
};

/// One result of deleteRecords. Threading: value type.
struct DeletedRecords {
  std::int64_t lowWatermark = -1;  ///< the partition's new log start offset
};

/// The address at which a controller listens for other controllers and for brokers. Threading: value type.
struct RaftVoterEndpoint {
  std::string listener = {};  ///< the listener's name, e.g. "CONTROLLER"
  std::string host = {};
  std::uint16_t port = 0;
  friend bool operator==(const RaftVoterEndpoint&, const RaftVoterEndpoint&) = default;
};

/// The state of the quorum that stores the cluster's metadata. Threading: value type.
struct QuorumInfo {
  struct ReplicaState {
    std::int32_t replicaId = -1;
    std::string directoryId = {};  ///< empty if unknown, as with kraft.version 0
    std::int64_t logEndOffset = -1;
    std::optional<std::int64_t> lastFetchTimestamp = {};     ///< milliseconds since 1970, by the leader's clock
    std::optional<std::int64_t> lastCaughtUpTimestamp = {};  ///< same unit and clock
  };
  std::int32_t leaderId = -1;
  std::int32_t leaderEpoch = -1;
  std::int64_t highWatermark = -1;
  std::vector<ReplicaState> voters = {};
  std::vector<ReplicaState> observers = {};  ///< brokers, and controllers that do not vote
  /// Endpoints by node id; empty when the broker is older than Kafka 3.9.
  std::map<std::int32_t, std::vector<RaftVoterEndpoint>> nodes = {};
};

/// An inclusive range of feature levels or API versions. Threading: value type.
struct VersionRange {
  std::int16_t min = 0;
  std::int16_t max = 0;
  friend bool operator==(const VersionRange&, const VersionRange&) = default;
};

/// The features of a cluster (KIP-584). Threading: value type.
struct FeatureMetadata {
  std::map<std::string, VersionRange> finalizedFeatures = {};  ///< levels in use; omits features at level 0
  std::optional<std::int64_t> finalizedFeaturesEpoch = {};     ///< increases as the metadata log grows
  std::map<std::string, VersionRange> supportedFeatures = {};  ///< supported by the responding broker
  std::map<std::int16_t, VersionRange> apiVersions = {};       ///< that broker's request versions, by API key
};

/// A new level for a feature. Threading: value type.
struct FeatureUpdate {
  enum class UpgradeType : std::int8_t {
    Upgrade = 1,
    SafeDowngrade = 2,    ///< fails if metadata would be lost
    UnsafeDowngrade = 3,  ///< may lose metadata
  };
  std::int16_t maxVersionLevel = 0;  ///< 0 disables the feature, which is a downgrade
  UpgradeType upgradeType = UpgradeType::Upgrade;
};

struct PartitionReassignment {
  std::vector<std::int32_t> replicas = {};
  std::vector<std::int32_t> addingReplicas = {};
  std::vector<std::int32_t> removingReplicas = {};
};

/// The brokers that a partition should move to, the preferred leader first. Threading: value type.
struct NewPartitionReassignment {
  std::vector<std::int32_t> targetReplicas = {};
};

enum class ElectionType : std::int8_t {
  Preferred = 0,  ///< elects the first replica if it is in sync
  Unclean = 1,    ///< elects any live replica if there is no leader; may lose acknowledged records
};

/// The replica of a partition on one broker. Threading: value type.
struct TopicPartitionReplica {
  std::string topic = {};
  std::int32_t partition = 0;
  std::int32_t brokerId = 0;
  friend auto operator<=>(const TopicPartitionReplica&, const TopicPartitionReplica&) = default;
};

/// A replica in a log directory. Threading: value type.
struct ReplicaInfo {
  std::int64_t size = 0;       ///< bytes in its segments
  std::int64_t offsetLag = 0;  ///< lag behind the high watermark, or behind the current replica if isFuture
  bool isFuture = false;       ///< true while the replica is being moved into this directory
};

/// A log directory of a broker. Threading: value type.
struct LogDirDescription {
  Error error = {};  ///< KafkaStorageError if the directory is offline
  std::map<TopicPartition, ReplicaInfo> replicaInfos = {};
  std::optional<std::int64_t> totalBytes = {};   ///< volume size; absent if offline or before Kafka 3.3
  std::optional<std::int64_t> usableBytes = {};  ///< free space on the volume; absent in the same cases
  bool isCordoned = false;                       ///< takes no new replicas (KIP-1066)
};

/// Where a broker stores a replica. Threading: value type.
struct ReplicaLogDirInfo {
  std::optional<std::string> currentLogDir = {};  ///< absent if no online directory has the replica
  std::int64_t currentOffsetLag = -1;
  std::optional<std::string> futureLogDir = {};  ///< present while the replica moves to this directory
  std::int64_t futureOffsetLag = -1;
};

/// Selects the results of listTransactions. An empty field matches everything. Threading: value type.
struct TransactionFilter {
  std::vector<std::string> states = {};  ///< see TransactionListing::state
  std::vector<std::int64_t> producerIds = {};
  std::optional<Millis> longerThan = {};    ///< time since the transaction began; requires Kafka 3.8
  std::string transactionalIdPattern = {};  ///< an RE2 pattern for the whole id; requires Kafka 4.1
};

/// One result of listTransactions. Threading: value type.
struct TransactionListing {
  std::string transactionalId = {};
  std::int64_t producerId = -1;
  /// "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort" or "PrepareEpochFence".
  std::string state = {};
  std::int32_t coordinatorId = -1;
};

/// A transactional id as its coordinator sees it. Threading: value type.
struct TransactionDescription {
  std::int32_t coordinatorId = -1;
  std::string state = {};  ///< see TransactionListing::state
  std::int64_t producerId = -1;
  std::int16_t producerEpoch = -1;
  Millis timeout = {};
  std::optional<std::int64_t> startTimestamp = {};  ///< start of the latest transaction, in ms since 1970
  TopicPartitions partitions = {};                  ///< partitions that still need a commit or abort marker
};

/// An idempotent or transactional producer as one partition sees it. Threading: value type.
struct ProducerState {
  std::int64_t producerId = -1;
  std::int16_t producerEpoch = -1;
  std::int32_t lastSequence = -1;
  std::int64_t lastTimestamp = -1;
  std::optional<std::int32_t> coordinatorEpoch = {};               ///< from the producer's latest marker
  std::optional<std::int64_t> currentTransactionStartOffset = {};  ///< present while a transaction is open
};

/// An open transaction on one partition. describeProducers supplies the values. Threading: value type.
struct AbortTransactionSpec {
  TopicPartition partition = {};
  std::int64_t producerId = -1;
  std::int16_t producerEpoch = -1;
  std::int32_t coordinatorEpoch = 0;
};

/// The producer id and epoch that a transactional id has after fenceProducers. Threading: value type.
struct FencedProducer {
  std::int64_t producerId = -1;
  std::int16_t producerEpoch = -1;
};

}  // namespace klamm
