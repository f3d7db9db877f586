#pragma once
// Requests that move partitions to other brokers (KIP-455).

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include "controller/partition_change.h"
#include "image/topic_id_partition.h"
#include "protocol/45_alter_partition_reassignments.h"
#include "protocol/46_list_partition_reassignments.h"
#include "work/topic_cursor.h"

namespace klamm::broker::controller {

/// Starts, replaces or cancels reassignments. PartitionChange completes them. Threading: one thread.
class Reassignment {
 public:
  using Request = protocol::AlterPartitionReassignmentsRequest;
  Reassignment(const ControlContext& context, const Request& request);
  bool step();
  ControllerResult<Request::Response> outcome;

 private:
  [[nodiscard]] Status change(const std::string& topicName, const Request::ReassignablePartition& requested);
  [[nodiscard]] Status checkTarget(const image::PartitionImage& partition,
                                   const std::vector<std::int32_t>& target) const;

  const ControlContext& context_;
  const Request& request_;
  DirectoryChooser directories_;
  TopicCursor cursor_;
  /// If the request names a partition twice, its last change wins.
  std::map<image::TopicIdPartition, RecordList> changes_;
};

/// Lists the reassignments in progress. Threading: one thread.
class ReassignmentListing {
 public:
  static constexpr bool kSkipsLeadershipProof = true;
  using Request = protocol::ListPartitionReassignmentsRequest;
  ReassignmentListing(const ControlContext& context, const Request& request);
  bool step();
  ControllerResult<Request::Response> outcome;

 private:
  void add(const image::TopicImage* topic, std::int32_t index);

  const ControlContext& context_;
  const Request& request_;
  TopicCursor cursor_;
  std::size_t nextTopic_ = 0;  ///< used if the request lists no topics
  std::set<image::TopicIdPartition> listed_;
};

}  // namespace klamm::broker::controller
