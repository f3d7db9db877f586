#pragma once
// The requests for share groups that need both the group coordinator and the share coordinators.

#include <map>

#include "coordinator/group_coordinator.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "share/persister.h"

namespace klamm::broker::share {

/// Each callback runs once, possibly before the call returns. Threading: the loop.
class ShareGroupService {
 public:
  using Change = coordinator::StateChange;
  using Offsets = protocol::DescribeShareGroupOffsetsResponse::DescribeShareGroupOffsetsResponsePartition;

  ShareGroupService(Persister& persister, coordinator::GroupCoordinator& groups)
      : persister_(persister), shards_(groups.shards()) {}

  /// Fails with a coordinator's error or with GroupIdNotFound. The group is valid until the next event.
  [[nodiscard]] Result<const coordinator::ShareGroup*> find(const std::string& groupId);
  /// Also starts to create the state of the partitions that have none. A later heartbeat assigns them.
  void heartbeat(const std::shared_ptr<coordinator::ShareHeartbeat>& call);
  /// Resets or deletes state. After an error, it may be partly done, and can be repeated.
  void change(Change change, coordinator::Respond<Status> done);
  /// Deletes an empty group with all of its state.
  void deleteGroup(const coordinator::ShareGroup& group, coordinator::Respond<Status> done);
  /// Adds all partitions of a topic to a deletion. Ignores a deleted topic, whose state is pruned.
  void addTopic(const Uuid& topicId, Change& deletion) const;
  /// Finds the start offset and the lag of a partition that exists.
  void describeOffsets(const ShareKey& key, const std::function<void(Offsets)>& done);

 private:
  using Runtime = coordinator::ShardRuntime<coordinator::GroupShard>;
  using EndOffsetCallback = std::function<void(const Result<std::int64_t>&)>;
  struct Job;

  /// Returns the shard that has the group, or a coordinator's error.
  [[nodiscard]] Result<Runtime*> findShard(const std::string& groupId);
  // A change has these three steps. Each starts the next one once it is committed.
  void storeBeginning(const std::shared_ptr<Job>& job);
  void changePartitions(const std::shared_ptr<Job>& job);
  void storeEnd(const std::shared_ptr<Job>& job);
  void finish(Job& job, const Status& status);
  void findEndOffset(const PartitionId& id, const EndOffsetCallback& done);

  Persister& persister_;
  const Environment& environment_ = persister_.environment;
  coordinator::ShardHost<coordinator::GroupShard>& shards_;
  std::map<std::string, Change::Kind> changing_;  ///< by group id
  Lifetime lifetime_;
};

}  // namespace klamm::broker::share
