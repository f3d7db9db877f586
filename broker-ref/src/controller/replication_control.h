#pragma once
// Requests that change a partition's in-sync replicas or its leader.

#include <cstdint>
#include <set>
#include <vector>

#include "controller/partition_change.h"
#include "image/topic_id_partition.h"
#include "protocol/43_elect_leaders.h"
#include "protocol/56_alter_partition.h"
#include "protocol/73_assign_replicas_to_dirs.h"
#include "work/topic_cursor.h"

namespace klamm::broker::controller {

/// Handles a leader's proposal of in-sync replicas. The proposal's broker, leader and partition epochs must be current,
/// and so must the broker epoch with which each replica has fetched (KIP-903). Unlike in Apache Kafka, any member may
/// also remove itself. Threading: one thread.
class IsrChange {
 public:
  static constexpr bool kSkipsLeadershipProof = true;
  using Request = protocol::AlterPartitionRequest;
  IsrChange(const ControlContext& context, const Request& request) : context_(context), request_(request) {}
  bool step();
  ControllerResult<Request::Response> outcome;

 private:
  void change(const image::TopicImage* topic, const Request::PartitionData& proposal);

  const ControlContext& context_;
  const Request& request_;
  TopicCursor cursor_;
  std::set<image::TopicIdPartition> seen_;
};

/// Records in which log directories a broker has found its replicas (KIP-858). A replica that was offline because of
/// its old directory may then lead again. Threading: one thread.
class DirectoryAssignment {
 public:
  static constexpr bool kSkipsLeadershipProof = true;
  using Request = protocol::AssignReplicasToDirsRequest;
  /// Apache Kafka's limit. It also bounds the time that the change takes.
  static constexpr std::size_t kMaxReplicas = 2250;

  DirectoryAssignment(const ControlContext& context, const Request& request);
  static bool step() { return false; }

  ControllerResult<Request::Response> outcome;

 private:
  [[nodiscard]] ErrorCode assign(const ControlContext& context, std::int32_t broker, const Uuid& directory,
                                 const Uuid& topicId, std::int32_t index);

  std::set<image::TopicIdPartition> seen_;
};

/// Runs preferred leader elections, or unclean elections for leaderless partitions (KIP-183, KIP-460).
/// Threading: one thread.
class LeaderElection {
 public:
  using Request = protocol::ElectLeadersRequest;
  LeaderElection(const ControlContext& context, const Request& request);
  bool step();
  ControllerResult<Request::Response> outcome;

 private:
  [[nodiscard]] Status elect(const image::TopicImage* topic, std::int32_t index);

  const ControlContext& context_;
  const Request& request_;
  std::vector<Request::TopicPartitions> all_;  ///< used if the request lists no partitions
  TopicCursor cursor_;
  std::set<image::TopicIdPartition> elected_;
};

/// Runs every leader.imbalance.check.interval.seconds. Restores preferred leaders, and holds unclean elections for
/// topics that now allow them. Threading: one thread.
struct PeriodicElection {
  static constexpr bool kSkipsLeadershipProof = true;
  struct Request {};
  PeriodicElection(const ControlContext& context, const Request& request);
  static bool step() { return false; }
  ControllerResult<InternalResponse> outcome;
};

}  // namespace klamm::broker::controller
