#include "share/share_group_service.h"

#include "protocol/02_list_offsets.h"
#include "protocol/special_timestamps.h"

namespace klamm::broker::share {

struct ShareGroupService::Job {
  Change change;
  coordinator::Respond<Status> done;
  std::uint64_t term = 0;  ///< of the shard when the change began
  std::size_t open = 1;
  ErrorCode error = ErrorCode::None;
};

Result<const coordinator::ShareGroup*> ShareGroupService::find(const std::string& groupId) {
  Runtime* runtime = nullptr;
  if (const ErrorCode error = shards_.find(groupId, runtime); error != ErrorCode::None) return fail(error);
  return runtime->shard().shares().find(groupId);
}

void ShareGroupService::heartbeat(const std::shared_ptr<coordinator::ShareHeartbeat>& call) {
  const std::string& groupId = call->request.groupId;
  // A member that joined during a reset or a deletion would lose its progress.
  if (call->request.memberEpoch == 0 && changing_.contains(groupId) && changing_[groupId] != Change::Kind::Initialize)
    return call->respond({.errorCode = ErrorCode::CoordinatorLoadInProgress});
  Runtime* runtime = nullptr;
  if (const ErrorCode error = shards_.find(groupId, runtime); error != ErrorCode::None)
    return call->respond({.errorCode = error});
  shards_.run(*runtime, [&](coordinator::GroupShard& shard, coordinator::Moment now) {
    coordinator::Step step;
    shard.shares().heartbeat(call, now, step);
    return step;
  });
  const auto group = find(groupId);
  if (!group || changing_.contains(groupId)) return;
  Change missing{Change::Kind::Initialize, groupId, (*group)->uninitialized(*environment_.image)};
  if (!missing.partitions.empty()) change(std::move(missing), [](const Status&) {});  // the next heartbeat retries
}

void ShareGroupService::addTopic(const Uuid& topicId, Change& deletion) const {
  const image::TopicImage* topic = environment_.image->topic(topicId);
  if (topic == nullptr || deletion.partitions.contains({topicId, 0})) return;
  for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index)
    deletion.partitions[{topicId, index}] = -1;
}

void ShareGroupService::deleteGroup(const coordinator::ShareGroup& group, coordinator::Respond<Status> done) {
  Change deletion{Change::Kind::DeleteGroup, group.id().text()};
  for (const auto& [id, topic] : group.topicsWithState()) addTopic(id, deletion);
  change(std::move(deletion), std::move(done));
}

void ShareGroupService::change(Change change, coordinator::Respond<Status> done) {
  if (changing_.emplace(change.groupId, change.kind).second)
    return store(std::make_shared<Job>(Job{std::move(change), std::move(done)}), false);
  const auto group = find(change.groupId);
  done(fail(group && !(*group)->members().empty() ? ErrorCode::NonEmptyGroup : ErrorCode::CoordinatorLoadInProgress));
}

void ShareGroupService::store(const std::shared_ptr<Job>& job, bool isEnd) {
  Runtime* runtime = nullptr;
  if (const ErrorCode error = shards_.find(job->change.groupId, runtime); error != ErrorCode::None)
    return finish(*job, fail(error));
  if (std::exchange(job->term, runtime->term()) != runtime->term() && isEnd)
    return finish(*job, fail(ErrorCode::NotCoordinator));
  const auto next = [this, job = job, isEnd](const Status& stored) {
    stored && !isEnd ? carryOut(job) : finish(*job, stored);
  };
  shards_.run(*runtime, [&](coordinator::GroupShard& shard, coordinator::Moment) {
    coordinator::Step step;
    step.reply<Status>(lifetime_.guard(next),
                       isEnd ? shard.shares().finish(job->change, step) : shard.shares().begin(job->change, step));
    return step;
  });
}

void ShareGroupService::carryOut(const std::shared_ptr<Job>& job) {
  const auto take = [this, job](const auto& result) {
    if (result.errorCode != ErrorCode::None) job->error = coordinator::coordinatorError(result.errorCode);
    if (--job->open == 0) job->error == ErrorCode::None ? store(job, true) : finish(*job, fail(job->error));
  };
  const coordinator::SharedId group = job->change.groupId;
  job->open = job->change.partitions.size();
  if (job->open == 0) return store(job, true);
  for (const auto& [id, offset] : job->change.partitions) {
    if (job->change.deletes())
      persister_.deletions.send({group, id}, {}, take);
    else
      persister_.initializations.send({group, id}, {.stateEpoch = job->change.stateEpoch, .startOffset = offset}, take);
  }
}

void ShareGroupService::finish(Job& job, const Status& status) {
  changing_.erase(job.change.groupId);
  job.done(status);
}

void ShareGroupService::describeOffsets(const ShareKey& key, const std::function<void(Offsets)>& done) {
  persister_.summaries.send(key, {}, [this, id = key.partition, done](const auto& state) {
    if (state.errorCode != ErrorCode::None) return done({id.index, -1, 0, -1, state.errorCode});
    if (state.startOffset < 0 || state.deliveryCompleteCount < 0)
      return done({id.index, state.startOffset, state.leaderEpoch});
    findEndOffset(id, [id, state, done](ErrorCode error, std::int64_t end) {
      const std::int64_t lag = std::max(end, state.startOffset) - state.startOffset - state.deliveryCompleteCount;
      done({id.index, state.startOffset, state.leaderEpoch,
            error == ErrorCode::None ? std::max<std::int64_t>(lag, 0) : -1, error});
    });
  });
}

void ShareGroupService::findEndOffset(const PartitionId& id, const std::function<void(ErrorCode, std::int64_t)>& done) {
  const image::TopicImage* topic = environment_.image->topic(id.topic);
  if (topic == nullptr) return done(ErrorCode::UnknownTopicOrPartition, -1);
  const std::int32_t leader = topic->partitions[static_cast<std::size_t>(id.index)].leader;
  if (leader == environment_.brokerId) {
    const auto end = environment_.replicas.listOffset({topic->name, id.index}, protocol::kLatestTimestamp,
                                                      IsolationLevel::ReadUncommitted, {});
    return end ? done(ErrorCode::None, end->offset) : done(end.error().code(), -1);
  }
  protocol::ListOffsetsRequest request{.replicaId = -1};
  request.topics.push_back({topic->name, {{id.index, -1, protocol::kLatestTimestamp}}});
  environment_.send(leader, client::Channel::Fetch, std::move(request),
                    [done = done](const Result<protocol::ListOffsetsResponse>& response) {
                      if (!response || response->topics.empty() || response->topics[0].partitions.empty())
                        return done(ErrorCode::LeaderNotAvailable, -1);
                      done(response->topics[0].partitions[0].errorCode, response->topics[0].partitions[0].offset);
                    });
}

}  // namespace klamm::broker::share
