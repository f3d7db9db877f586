#pragma once
// A broker's group coordinator. Routes requests to shards.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/logging.h"
#include "coordinator/group/consumer/regex_resolver.h"
#include "coordinator/group/group_shard.h"
#include "coordinator/shard_host.h"
#include "image/cluster_image.h"
#include "net/loop.h"
#include "protocol/09_offset_fetch.h"
#include "protocol/42_delete_groups.h"

namespace klamm::broker::coordinator {

inline constexpr std::string_view kOffsetsTopic = GroupShard::kTopic;

/// Serves the groups in the __consumer_offsets partitions that this broker leads. The handlers have already validated
/// the topics. Each request gets one response, immediately or after a rebalance or commit.
///
///     JoinGroup(group "orders") -> hash -> shard 17 -> ShardRuntime 17 -> GroupShard
///
/// Returns NOT_COORDINATOR if this broker does not lead the group's partition, and COORDINATOR_LOAD_IN_PROGRESS while
/// it is loading.
///
/// Threading: the loop.
class GroupCoordinator {
 public:
  GroupCoordinator(std::int32_t brokerId, const GroupConfig& config, std::unique_ptr<PartitionWriter> writer,
                   net::Loop& loop, Executor& compute, Random& random, Log log);

  /// Applies new topic metadata. Call it before serving any request with that metadata, because a topic missing from
  /// the image counts as deleted and its offsets are ignored.
  void onTopics(std::shared_ptr<const image::ClusterImage> image);
  /// Loads and unloads shards to match leadership. Call it after the ReplicaManager has applied the same image.
  void onImage(const image::ClusterImage& image) { host_.onImage(image); }
  /// Applies the current values of group.consumer.assignment.interval.ms and group.share.assignment.interval.ms.
  void setAssignmentIntervals(Millis consumer, Millis share) noexcept;
  /// Returns whether the configuration and group.version allow consumer groups.
  [[nodiscard]] bool servesConsumerGroups() const;
  /// Fails all parked requests at shutdown.
  void close() { host_.close(); }

  void join(const RequestInfo& info, protocol::JoinGroupRequest request, Respond<protocol::JoinGroupResponse> respond);
  void sync(protocol::SyncGroupRequest request, Respond<protocol::SyncGroupResponse> respond);
  void heartbeat(const protocol::HeartbeatRequest& request, Respond<protocol::HeartbeatResponse> respond);
  void leave(const protocol::LeaveGroupRequest& request, Respond<protocol::LeaveGroupResponse> respond);
  void consumerHeartbeat(std::shared_ptr<ConsumerHeartbeat> call);
  /// Every topic must exist and have its name and id set.
  void commitOffsets(const RequestInfo& info, const protocol::OffsetCommitRequest& request,
                     Respond<protocol::OffsetCommitResponse> respond);
  /// Takes a list of groups, as in v8 and later. Topics are identified by name.
  void fetchOffsets(std::vector<protocol::OffsetFetchRequest::OffsetFetchRequestGroup> groups,
                    Respond<std::vector<protocol::OffsetFetchResponse::OffsetFetchResponseGroup>> respond,
                    bool requireStable = false);
  void deleteOffsets(const protocol::OffsetDeleteRequest& request, Respond<protocol::OffsetDeleteResponse> respond);
  void describe(const RequestInfo& info, std::vector<std::string> groups,
                Respond<std::vector<protocol::DescribeGroupsResponse::DescribedGroup>> respond);
  void describeConsumerGroups(std::vector<std::string> groups,
                              Respond<std::vector<protocol::ConsumerGroupDescribeResponse::DescribedGroup>> respond);
  void describeShareGroups(std::vector<std::string> groups,
                           Respond<std::vector<protocol::ShareGroupDescribeResponse::DescribedGroup>> respond);
  void list(const protocol::ListGroupsRequest& request, Respond<protocol::ListGroupsResponse> respond);
  void deleteGroups(std::vector<std::string> groups,
                    Respond<std::vector<protocol::DeleteGroupsResponse::DeletableGroupResult>> respond);

  /// Returns the current number of groups on this broker.
  [[nodiscard]] std::size_t groupCount() const noexcept;
  /// Gives the ShareGroupService and fault commands access to the shards.
  [[nodiscard]] ShardHost<GroupShard>& shards() noexcept { return host_; }

 private:
  using Runtime = ShardRuntime<GroupShard>;

  /// Queries each group's shard. `respond` receives the results in the order of `groups`.
  template <class Part, class Group, class Query>
  void queryEach(std::vector<Group> groups, Respond<std::vector<Part>> respond, Query query);
  /// Like ShardHost::find(), but rejects an empty group id.
  [[nodiscard]] ErrorCode findShard(const std::string& groupId, Runtime*& shard);
  void prepare(Runtime& runtime);
  void compute(PatternQuery query);
  void compute(AssignmentQuery query);
  void route(const std::shared_ptr<ConsumerHeartbeat>& call);
  struct PendingList;
  [[nodiscard]] bool listMore(const std::shared_ptr<PendingList>& listing);

  GroupConfig config_;
  std::shared_ptr<const image::ClusterImage> topics_;  ///< the previous image, to detect deletions
  ShardHost<GroupShard> host_;
  RegexResolver resolver_;
  net::Loop& loop_;
  Executor& compute_;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::coordinator
