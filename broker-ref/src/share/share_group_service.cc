#include "share/share_group_service.h"

#include "base/check.h"
#include "protocol/02_list_offsets.h"
#include "protocol/special_timestamps.h"

namespace klamm::broker::share {

struct ShareGroupService::Job {
  Change change;
  coordinator::Respond<Status> done;
  std::uint64_t term = 0;   ///< of the shard when the change began
  std::size_t pending = 0;  ///< the partitions without a result
  ErrorCode error = ErrorCode::None;
};

Result<ShareGroupService::Runtime*> ShareGroupService::findShard(const std::string& groupId) {
  Runtime* runtime = nullptr;
  if (const ErrorCode error = shards_.find(groupId, runtime); error != ErrorCode::None) return fail(error);
  return runtime;
}

Result<const coordinator::ShareGroup*> ShareGroupService::find(const std::string& groupId) {
  KLAMM_TRY_ASSIGN(Runtime* const runtime, findShard(groupId));
  return runtime->shard().shares().find(groupId);
}

void ShareGroupService::heartbeat(const std::shared_ptr<coordinator::ShareHeartbeat>& call) {
  const std::string& groupId = call->request.groupId;
  // A member that joined during a reset or a deletion would lose its progress.
  const auto running = changing_.find(groupId);
  const bool admitsMembers = running == changing_.end() || running->second == Change::Kind::Initialize;
  if (call->request.memberEpoch == 0 && !admitsMembers) {
    call->respond({.errorCode = ErrorCode::CoordinatorLoadInProgress});
    return;
  }
  const Result<Runtime*> runtime = findShard(groupId);
  if (!runtime) {
    call->respond({.errorCode = runtime.error().code()});
    return;
  }
  shards_.run(**runtime, [&](coordinator::GroupShard& shard, coordinator::Moment now) {
    coordinator::GroupResult result;
    shard.shares().heartbeat(call, now, result);
    return result;
  });
  const auto group = find(groupId);
  if (!group || changing_.contains(groupId)) return;
  Change missing{
      .kind = Change::Kind::Initialize, .groupId = groupId, .partitions = (*group)->uninitialized(*environment_.image)};
  if (!missing.partitions.empty()) change(std::move(missing), [](const Status&) {});  // the next heartbeat retries
}

void ShareGroupService::addTopic(const Uuid& topicId, Change& deletion) const {
  const image::TopicImage* topic = environment_.image->topic(topicId);
  if (topic == nullptr || deletion.partitions.contains({topicId, 0})) return;
  for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index)
    deletion.partitions[{topicId, index}] = -1;
}

void ShareGroupService::deleteGroup(const coordinator::ShareGroup& group, coordinator::Respond<Status> done) {
  Change deletion{.kind = Change::Kind::DeleteGroup, .groupId = group.id().text()};
  for (const auto& [id, topic] : group.topicsWithState()) addTopic(id, deletion);
  change(std::move(deletion), std::move(done));
}

void ShareGroupService::change(Change change, coordinator::Respond<Status> done) {
  if (changing_.contains(change.groupId)) {
    const auto group = find(change.groupId);
    const bool hasMembers = group && !(*group)->members().empty();
    done(fail(hasMembers ? ErrorCode::NonEmptyGroup : ErrorCode::CoordinatorLoadInProgress));
    return;
  }
  changing_[change.groupId] = change.kind;
  storeBeginning(std::make_shared<Job>(Job{.change = std::move(change), .done = std::move(done)}));
}

void ShareGroupService::storeBeginning(const std::shared_ptr<Job>& job) {
  const Result<Runtime*> runtime = findShard(job->change.groupId);
  if (!runtime) {
    finish(*job, fail(runtime.error()));
    return;
  }
  job->term = (*runtime)->term();
  const auto onStored = [this, job = job](const Status& stored) {
    if (!stored) {
      finish(*job, stored);
      return;
    }
    changePartitions(job);
  };
  shards_.run(**runtime, [&](coordinator::GroupShard& shard, coordinator::Moment) {
    coordinator::GroupResult result;
    const Status begun = shard.shares().begin(job->change, result);
    result.reply<Status>(lifetime_.guard(onStored), begun);
    return result;
  });
}

void ShareGroupService::changePartitions(const std::shared_ptr<Job>& job) {
  job->pending = job->change.partitions.size();
  if (job->pending == 0) {
    storeEnd(job);
    return;
  }
  const auto onResult = [this, job](const auto& result) {
    KLAMM_CHECK(job->pending > 0);
    if (result.errorCode != ErrorCode::None) job->error = coordinator::coordinatorError(result.errorCode);
    --job->pending;
    if (job->pending > 0) return;
    if (job->error != ErrorCode::None) {
      finish(*job, fail(job->error));
      return;
    }
    storeEnd(job);
  };
  const coordinator::SharedId group = job->change.groupId;
  for (const auto& [id, offset] : job->change.partitions) {
    const ShareKey key{.group = group, .partition = id};
    if (job->change.deletes())
      persister_.deletions.send(key, {}, onResult);
    else
      persister_.initializations.send(key, {.stateEpoch = job->change.stateEpoch, .startOffset = offset}, onResult);
  }
}

void ShareGroupService::storeEnd(const std::shared_ptr<Job>& job) {
  const Result<Runtime*> runtime = findShard(job->change.groupId);
  if (!runtime) {
    finish(*job, fail(runtime.error()));
    return;
  }
  if ((*runtime)->term() != job->term) {
    finish(*job, fail(ErrorCode::NotCoordinator));
    return;
  }
  const auto onStored = [this, job = job](const Status& stored) { finish(*job, stored); };
  shards_.run(**runtime, [&](coordinator::GroupShard& shard, coordinator::Moment) {
    coordinator::GroupResult result;
    const Status finished = shard.shares().finish(job->change, result);
    result.reply<Status>(lifetime_.guard(onStored), finished);
    return result;
  });
}

void ShareGroupService::finish(Job& job, const Status& status) {
  KLAMM_CHECK(changing_.contains(job.change.groupId));
  changing_.erase(job.change.groupId);
  job.done(status);
}

void ShareGroupService::describeOffsets(const ShareKey& key, const std::function<void(Offsets)>& done) {
  persister_.summaries.send(key, {}, [this, id = key.partition, done](const auto& state) {
    if (state.errorCode != ErrorCode::None) {
      done({.partitionIndex = id.index, .startOffset = -1, .lag = -1, .errorCode = state.errorCode});
      return;
    }
    const Offsets stored{
        .partitionIndex = id.index, .startOffset = state.startOffset, .leaderEpoch = state.leaderEpoch, .lag = -1};
    if (state.startOffset < 0 || state.deliveryCompleteCount < 0) {
      done(stored);
      return;
    }
    findEndOffset(id, [stored, finished = state.deliveryCompleteCount, done](const Result<std::int64_t>& end) {
      Offsets offsets = stored;
      if (end) {
        const std::int64_t afterStart = std::max(*end, stored.startOffset) - stored.startOffset;
        offsets.lag = std::max<std::int64_t>(afterStart - finished, 0);
      } else {
        offsets.errorCode = end.error().code();
      }
      done(offsets);
    });
  });
}

void ShareGroupService::findEndOffset(const PartitionId& id, const EndOffsetCallback& done) {
  const image::TopicImage* topic = environment_.image->topic(id.topic);
  if (topic == nullptr) {
    done(fail(ErrorCode::UnknownTopicOrPartition));
    return;
  }
  const std::int32_t leader = topic->partitions[static_cast<std::size_t>(id.index)].leader;
  if (leader == environment_.brokerId) {
    const auto end = environment_.replicas.listOffset({topic->name, id.index}, protocol::kLatestTimestamp,
                                                      IsolationLevel::ReadUncommitted, {});
    if (!end) {
      done(fail(end.error()));
      return;
    }
    done(end->offset);
    return;
  }
  protocol::ListOffsetsRequest request{.replicaId = -1};
  request.topics.push_back({.name = topic->name});
  request.topics.back().partitions.push_back(
      {.partitionIndex = id.index, .currentLeaderEpoch = -1, .timestamp = protocol::kLatestTimestamp});
  const auto onResponse = [done = done](const Result<protocol::ListOffsetsResponse>& response) {
    if (!response || response->topics.empty() || response->topics[0].partitions.empty()) {
      done(fail(ErrorCode::LeaderNotAvailable));
      return;
    }
    const auto& partition = response->topics[0].partitions[0];
    if (partition.errorCode != ErrorCode::None) {
      done(fail(partition.errorCode));
      return;
    }
    done(partition.offset);
  };
  environment_.send(leader, client::Channel::Fetch, std::move(request), onResponse);
}

}  // namespace klamm::broker::share
