#pragma once
// How the leader of a classic group assigns partitions to members.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>
#include <klamm/metadata.h>
#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm {

/// Identifies a consumer within its group. Threading: value type.
struct ConsumerGroupMetadata {
  std::string groupId = {};
  std::int32_t generationId = -1;  ///< the member epoch with group.protocol=consumer
  std::string memberId = {};
  std::optional<std::string> groupInstanceId = {};
  /// For each topic, the metadata that a transaction stores with offsets that have none. The group recognizes a new
  /// partition or topic by it. Empty if auto.offset.reset is set.
  std::map<std::string, std::string> commitNotes = {};
};

/// A group member's subscription (org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription).
/// Threading: value type.
struct MemberSubscription {
  std::vector<std::string> topics = {};
  Bytes userData = {};                   ///< from the member's PartitionAssignor::subscriptionUserData()
  TopicPartitions ownedPartitions = {};  ///< empty for an eager member, which has given up its partitions
  std::int32_t generationId = -1;        ///< -1 if the member has none, or is too old to send it
  std::optional<std::string> groupInstanceId = {};
  std::optional<std::string> rackId = {};  ///< client.rack
};

/// What one member gets from the leader. Threading: value type.
struct MemberAssignment {
  TopicPartitions partitions = {};
  Bytes userData = {};  ///< for the member's PartitionAssignor::onAssignment()
};

/// Subscriptions by member id.
using MemberSubscriptions = std::map<std::string, MemberSubscription>;
/// Assignments by member id.
using MemberAssignments = std::map<std::string, MemberAssignment>;
/// The partitions of each existing topic, ordered by number. Their replicas tell the racks.
using PartitionsByTopic = std::map<std::string, std::vector<PartitionInfo>>;

/// A partition assignment strategy for classic groups (org.apache.kafka.clients.consumer.ConsumerPartitionAssignor).
/// Pass yours in ConsumerOptions::assignors. Each consumer needs its own object if the assignor has state.
///
/// An exception from a method propagates out of poll(), and the next poll() joins the group again.
/// Threading: runs inside poll() on the application's thread. It must not call the consumer.
class KLAMM_EXPORT PartitionAssignor {
 public:
  virtual ~PartitionAssignor() = default;

  /// Returns the name under which members negotiate this strategy, such as "range".
  [[nodiscard]] virtual std::string_view name() const = 0;

  /// Returns true if members may keep their partitions during a rebalance (KIP-429). Then assign() must not give a
  /// partition to one member while another still owns it. Leave it out instead: its owner gives it up and starts a
  /// second rebalance. A consumer is cooperative only if all of its assignors return true.
  [[nodiscard]] virtual bool supportsCooperative() const { return false; }

  /// Returns the data that this member sends to the leader. Called each time the member joins.
  [[nodiscard]] virtual Bytes subscriptionUserData(const std::vector<std::string>& /*topics*/) { return {}; }

  /// Assigns partitions to members. Called only on the leader. A member that the result omits gets no partitions. If
  /// the result has a partition twice or an unknown member, poll() throws IllegalStateException.
  [[nodiscard]] virtual MemberAssignments assign(const PartitionsByTopic& topics,
                                                 const MemberSubscriptions& members) = 0;

  /// Receives this member's assignment, before RebalanceListener::onPartitionsAssigned().
  virtual void onAssignment(const MemberAssignment& /*assignment*/, const ConsumerGroupMetadata& /*member*/) {}
};

}  // namespace klamm
