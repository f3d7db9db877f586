#pragma once
// The client's view of the cluster: an immutable snapshot that each update replaces.

#include <klamm/metadata.h>
#include <klamm/record.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "base/uuid.h"
#include "client/metadata/shared_map.h"
#include "client/network/network_client.h"

namespace klamm::detail {
class Interruptible;
}  // namespace klamm::detail

namespace klamm::client {

struct PartitionMetadata {
  std::int32_t partition = 0;
  ErrorCode error = ErrorCode::None;  ///< LeaderNotAvailable and the like
  NodeId leader = -1;                 ///< -1: none
  std::int32_t leaderEpoch = -1;      ///< -1: unknown
  std::vector<NodeId> replicas = {};
  std::vector<NodeId> isr = {};
  std::vector<NodeId> offlineReplicas = {};
  friend bool operator==(const PartitionMetadata&, const PartitionMetadata&) = default;
};

struct TopicMetadata {
  std::string name = {};
  Uuid id = {};  ///< zero when the broker does not give ids
  bool isInternal = false;
  ErrorCode error = ErrorCode::None;  ///< UnknownTopicOrPartition, TopicAuthorizationFailed, InvalidTopicException, ...
  std::vector<PartitionMetadata> partitions = {};  ///< partitions[i].partition == i
  TimePoint receivedAt = {};
};

/// One state of the cluster. Threading: immutable; share it by shared_ptr.
class ClusterSnapshot {
 public:
  using TopicMap = SharedMap<std::string, std::shared_ptr<const TopicMetadata>, std::string_view>;

  std::uint64_t version = 0;  ///< incremented by each update; 0 before the first
  TimePoint updatedAt = {};   ///< time of the last full response
  std::string clusterId = {};
  NodeId controllerId = -1;
  std::map<NodeId, Node> nodes = {};
  TopicMap topics = {};
  bool hasAllTopics = false;  ///< otherwise it has only the topics that were in use
  /// The update concerned only some topics. The others share their entries with the snapshot before it.
  bool isPartial = false;
  SharedMap<Uuid, std::string> namesById = {};

  /// Returns null if the snapshot lacks the topic. A topic that the broker rejected is present, with an error.
  [[nodiscard]] const TopicMetadata* topic(std::string_view name) const noexcept;
  [[nodiscard]] const TopicMetadata* topic(const Uuid& id) const noexcept;
  [[nodiscard]] const PartitionMetadata* partition(std::string_view topic, std::int32_t partition) const noexcept;
  [[nodiscard]] const Node* node(NodeId id) const noexcept;
  /// Returns the topic's partitions in the public API's format, with nodes instead of ids.
  [[nodiscard]] std::vector<PartitionInfo> partitionInfos(std::string_view topic) const;
};
using Snapshot = std::shared_ptr<const ClusterSnapshot>;

/// DescribeCluster: endpointType.
inline constexpr std::int8_t kControllerEndpoints = 2;

/// A newer leader, reported in a Produce or Fetch response (KIP-951).
struct LeaderHint {
  std::string topic = {};
  std::int32_t partition = 0;
  NodeId leader = -1;
  std::int32_t leaderEpoch = -1;
  Uuid topicId = {};  ///< zero if the response has none
};

/// Refreshes the snapshot on demand, after errors and every metadata.max.age.ms. Requests only the topics in use.
///
/// Threading: every method from any thread. Listeners and waiters are called on the I/O thread.
class Metadata {
 public:
  virtual ~Metadata() = default;

  [[nodiscard]] virtual Snapshot snapshot() const = 0;
  /// Returns the snapshot's version. Cheap enough to call per record.
  [[nodiscard]] virtual std::uint64_t version() const noexcept = 0;

  /// Marks a topic as used by a producer for the next metadata.max.idle.ms. A new topic triggers an immediate update.
  virtual void touch(std::string_view topic) = 0;
  /// Replaces the set of topics that a consumer uses. A new topic triggers an immediate update.
  virtual void setTopics(std::vector<std::string> topics) = 0;
  /// Replaces the topics that a consumer knows only by id. A request cannot mix ids and names, so these are requested
  /// only while no topic is used by name. Unlike a name, an id never creates a topic.
  virtual void setTopicIds(std::vector<Uuid> ids) = 0;
  /// Requests all topics in the cluster, for pattern subscriptions.
  virtual void setAllTopics(bool all) = 0;

  /// Requests an update after an error such as NotLeaderOrFollower, an unknown topic or a lost leader. Waits at least
  /// retry.backoff.ms after the previous update.
  virtual void requestUpdate(std::string_view reason) = 0;
  /// Immediately applies the hints that have a newer epoch. `nodes` holds the new leaders' addresses.
  virtual void applyHints(const std::vector<LeaderHint>& hints, const std::vector<Node>& nodes) = 0;

  /// Called after every new snapshot, until the returned id is removed.
  using Listener = std::function<void(const Snapshot&)>;
  virtual std::uint64_t addListener(Listener listener) = 0;
  virtual void removeListener(std::uint64_t id) = 0;

  /// Calls back once with the first snapshot newer than `after`. The callback runs on the I/O thread, even if that
  /// snapshot already exists. Fails with RequestTimedOut, Closed, or a permanent authentication or configuration error.
  using Waiter = std::function<void(Result<Snapshot>)>;
  virtual void await(std::uint64_t after, TimePoint deadline, Waiter waiter) = 0;
  /// Stops updating, and fails current and later waiters with `reason`. I/O thread only. It is safe to call it twice.
  virtual void shutDown(const Error& reason) = 0;
};

/// One such topic name would keep a whole request from being encoded.
[[nodiscard]] inline bool isTooLong(std::string_view name) noexcept { return name.size() > INT16_MAX; }

/// Explains why a partition is unavailable, e.g. "topic 'x' does not exist". Empty if the metadata shows no reason.
[[nodiscard]] std::string whyMissing(const ClusterSnapshot& cluster, const TopicPartition& partition);

/// Blocks until the snapshot is newer than `after`. Times out even if the I/O thread is blocked. Do not call it there.
[[nodiscard]] Result<Snapshot> awaitUpdate(Metadata& metadata, std::uint64_t after, TimePoint deadline,
                                           const detail::Interruptible* caller = nullptr);

}  // namespace klamm::client
