#include "coordinator/group_coordinator.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"
#include "image/features.h"

namespace klamm::broker::coordinator {
namespace {

/// Collects the results from several shards in request order. Threading: one loop.
template <class Part>
class ResponseCollector {
 public:
  ResponseCollector(std::size_t parts, Respond<std::vector<Part>> respond)
      : missing_(parts), respond_(std::move(respond)) {
    parts_.reserve(parts);
  }

  /// Sets one result. Sends the response after the last one.
  void set(std::size_t index, Part part) {
    if (index >= parts_.size()) parts_.resize(index + 1);  // grow gradually; constructing all at once is too slow
    parts_[index] = std::move(part);
    KLAMM_CHECK(missing_ > 0);
    --missing_;
    if (missing_ == 0) respond_(std::move(parts_));
  }

 private:
  std::vector<Part> parts_;
  std::size_t missing_;
  Respond<std::vector<Part>> respond_;
};

/// Returns the names of deleted or recreated topics. Both images list their topics in name order, and an unchanged
/// topic has the same pointer in both.
std::vector<std::string> deletedTopics(const image::ClusterImage& before, const image::ClusterImage& now) {
  std::vector<std::string> deleted;
  auto next = now.topics().begin();
  for (const auto& topic : before.topics()) {
    while (next != now.topics().end() && *next != topic && (*next)->name < topic->name) ++next;
    if (next != now.topics().end() && (*next == topic || ((*next)->name == topic->name && (*next)->id == topic->id))) {
      ++next;
      continue;
    }
    deleted.push_back(topic->name);
  }
  return deleted;
}

template <class Response>
void respondWithError(Respond<Response>& respond, Response response, ErrorCode error) {
  setFailure(response, error);
  respond(std::move(response));
}

}  // namespace

GroupCoordinator::GroupCoordinator(std::int32_t brokerId, const GroupConfig& config,
                                   std::unique_ptr<PartitionWriter> writer, net::Loop& loop, Executor& compute,
                                   Random& random, Log log)
    : config_(config),
      host_(brokerId, config_, std::move(writer), loop, random, std::move(log),
            [this](Runtime& runtime) { prepare(runtime); }),
      resolver_(loop, compute),
      loop_(loop),
      compute_(compute) {}

void GroupCoordinator::prepare(Runtime& runtime) {
  runtime.shard().onTopics(topics_, {}, runtime.moment());
  runtime.onEffect([this](GroupResult::Effect effect) {
    std::visit([this](auto& query) { this->compute(std::move(query)); }, effect);
  });
}

void GroupCoordinator::compute(PatternQuery query) {
  resolver_.resolve(std::move(query), topics_, [this](const PatternQuery& finished, const ResolvedPattern& resolved) {
    Runtime* shard = nullptr;
    if (host_.find(finished.groupId, shard) != ErrorCode::None) return;
    host_.run(*shard, [&](GroupShard& groups, Moment) { return groups.onResolved(finished, resolved); });
  });
}

void GroupCoordinator::compute(AssignmentQuery query) {
  const auto store = [this, query] {
    Runtime* shard = nullptr;
    if (host_.find(query->groupId(), shard) != ErrorCode::None) return;
    host_.run(*shard, [&](GroupShard& groups, Moment now) { return groups.onAssigned(query, now); });
  };
  compute_.run(
      [query]() -> Status {
        query->run();
        return {};
      },
      lifetime_.guard([this, store](const Status&) { (void)loop_.post(lifetime_.guard(store)); }));
}

void GroupCoordinator::setAssignmentIntervals(Millis consumer, Millis share) noexcept {
  const auto set = [](GroupSetting& setting, Millis to) { setting.value = std::clamp(to, setting.min, setting.max); };
  set(config_.assignmentInterval, consumer);
  set(config_.shareAssignmentInterval, share);
}

bool GroupCoordinator::servesConsumerGroups() const {
  return config_.isConsumerProtocolEnabled && topics_ != nullptr && topics_->featureLevel(image::kGroupVersion) > 0;
}

void GroupCoordinator::onTopics(std::shared_ptr<const image::ClusterImage> image) {
  std::vector<std::string> names = topics_ == nullptr ? std::vector<std::string>() : deletedTopics(*topics_, *image);
  const DeletedTopics deleted =
      names.empty() ? nullptr : std::make_shared<const std::vector<std::string>>(std::move(names));
  topics_ = std::move(image);
  for (const auto& hosted : host_.hostedShards())
    hosted.runtime->shard().onTopics(topics_, hosted.isLeader ? deleted : nullptr, hosted.runtime->moment());
  host_.updateTimer();
}

ErrorCode GroupCoordinator::findShard(const std::string& groupId, Runtime*& shard) {
  if (groupId.empty()) return ErrorCode::InvalidGroupId;
  return host_.find(groupId, shard);
}

void GroupCoordinator::join(const RequestInfo& info, protocol::JoinGroupRequest request,
                            Respond<protocol::JoinGroupResponse> respond) {
  Runtime* shard = nullptr;
  ErrorCode error = findShard(request.groupId, shard);
  const Millis session(request.sessionTimeoutMs);
  const bool sessionAllowed = session >= config_.minSessionTimeout && session <= config_.maxSessionTimeout;
  if (error == ErrorCode::None && !sessionAllowed) error = ErrorCode::InvalidSessionTimeout;
  if (error == ErrorCode::None && request.protocols.size() > config_.maxProtocols)
    error = ErrorCode::InconsistentGroupProtocol;
  if (error != ErrorCode::None) {
    protocol::JoinGroupResponse rejected;
    rejected.memberId = request.memberId;
    respondWithError(respond, std::move(rejected), error);
    return;
  }
  host_.run(*shard, [&](GroupShard& groups, Moment now) {
    return groups.join(info, std::move(request), std::move(respond), now);
  });
}

void GroupCoordinator::sync(protocol::SyncGroupRequest request, Respond<protocol::SyncGroupResponse> respond) {
  Runtime* shard = nullptr;
  ErrorCode error = findShard(request.groupId, shard);
  if (error == ErrorCode::None && request.assignments.size() > config_.maxNamedMembers)
    error = ErrorCode::InvalidRequest;
  if (error != ErrorCode::None) {
    respondWithError(respond, {}, error);
    return;
  }
  host_.run(*shard, [&](GroupShard& groups, Moment now) { return groups.sync(request, std::move(respond), now); });
}

void GroupCoordinator::heartbeat(const protocol::HeartbeatRequest& request,
                                 Respond<protocol::HeartbeatResponse> respond) {
  Runtime* shard = nullptr;
  const ErrorCode error = findShard(request.groupId, shard);
  // While the shard is loading, report success so that the members keep consuming.
  if (error == ErrorCode::CoordinatorLoadInProgress) {
    respond({});
    return;
  }
  if (error != ErrorCode::None) {
    respondWithError(respond, {}, error);
    return;
  }
  host_.run(*shard, [&](GroupShard& groups, Moment now) { return groups.heartbeat(request, std::move(respond), now); });
}

void GroupCoordinator::leave(const protocol::LeaveGroupRequest& request,
                             Respond<protocol::LeaveGroupResponse> respond) {
  Runtime* shard = nullptr;
  ErrorCode error = findShard(request.groupId, shard);
  if (error == ErrorCode::None && request.members.size() > config_.maxNamedMembers) error = ErrorCode::InvalidRequest;
  if (error != ErrorCode::None) {
    respondWithError(respond, {}, error);
    return;
  }
  host_.run(*shard, [&](GroupShard& groups, Moment now) { return groups.leave(request, std::move(respond), now); });
}

void GroupCoordinator::consumerHeartbeat(std::shared_ptr<ConsumerHeartbeat> call) {
  if (const Status valid = validateHeartbeat(*call, config_); !valid) {
    call->respond({.errorCode = valid.error().code(), .errorMessage = valid.error().context()});
    return;
  }
  std::string pattern = call->request.subscribedTopicRegex.value_or("");
  if (pattern.empty()) {
    route(call);
    return;
  }
  resolver_.validate(std::move(pattern), [this, call](Status compiled) {
    call->pattern = std::move(compiled);
    route(call);
  });
}

void GroupCoordinator::route(const std::shared_ptr<ConsumerHeartbeat>& call) {
  Runtime* shard = nullptr;
  if (const ErrorCode error = host_.find(call->request.groupId, shard); error != ErrorCode::None) {
    respondWithError(call->respond, {}, error);
    return;
  }
  host_.run(*shard, [&](GroupShard& groups, Moment now) { return groups.consumerHeartbeat(call, now); });
}

void GroupCoordinator::commitOffsets(const RequestInfo& info, const protocol::OffsetCommitRequest& request,
                                     Respond<protocol::OffsetCommitResponse> respond) {
  Runtime* shard = nullptr;
  // The empty group id is allowed here, for consumers that only store offsets.
  if (const ErrorCode error = host_.find(request.groupId, shard); error != ErrorCode::None) {
    protocol::OffsetCommitResponse rejected;
    for (const auto& topic : request.topics) {
      protocol::OffsetCommitResponse::OffsetCommitResponseTopic reported;
      reported.name = topic.name;
      reported.topicId = topic.topicId;
      for (const auto& partition : topic.partitions)
        reported.partitions.push_back({.partitionIndex = partition.partitionIndex});
      rejected.topics.push_back(std::move(reported));
    }
    respondWithError(respond, std::move(rejected), error);
    return;
  }
  const std::size_t maxBytes = host_.writer().maxBatchBytes(shard->partition());
  host_.run(*shard, [&](GroupShard& groups, Moment now) {
    return groups.offsetManager().commitOffsets(info, request, std::move(respond), now, maxBytes);
  });
}

namespace {
const std::string& idOf(const std::string& group) { return group; }
const std::string& idOf(const protocol::OffsetFetchRequest::OffsetFetchRequestGroup& group) { return group.groupId; }
}  // namespace

template <class Part, class Group, class Query>
void GroupCoordinator::queryEach(std::vector<Group> groups, Respond<std::vector<Part>> respond, Query query) {
  if (groups.empty()) {
    respond({});
    return;
  }
  struct Queries {
    std::vector<Group> groups;
    Query query;
    ResponseCollector<Part> collector;
    std::size_t next = 0;
  };
  const std::size_t count = groups.size();
  const auto queries =
      std::make_shared<Queries>(Queries{.groups = std::move(groups),
                                        .query = std::move(query),
                                        .collector = ResponseCollector<Part>(count, std::move(respond))});
  host_.runInSlices([this, queries] {
    const std::size_t i = queries->next++;
    const Group& group = queries->groups[i];
    Respond<Part> part = [queries, i](Part response) { queries->collector.set(i, std::move(response)); };
    Runtime* shard = nullptr;
    if (const ErrorCode error = host_.find(idOf(group), shard); error != ErrorCode::None) {
      Part rejected;
      rejected.groupId = idOf(group);
      respondWithError(part, std::move(rejected), error);
    } else {
      host_.run(*shard,
                [&](GroupShard& shardGroups, Moment) { return queries->query(shardGroups, group, std::move(part)); });
    }
    return queries->next < queries->groups.size();
  });
}

void GroupCoordinator::fetchOffsets(
    std::vector<protocol::OffsetFetchRequest::OffsetFetchRequestGroup> groups,
    Respond<std::vector<protocol::OffsetFetchResponse::OffsetFetchResponseGroup>> respond, bool requireStable) {
  using Part = protocol::OffsetFetchResponse::OffsetFetchResponseGroup;
  queryEach<Part>(std::move(groups), std::move(respond),
                  [requireStable](GroupShard& shard, const auto& group, Respond<Part> part) {
                    return shard.offsetManager().fetchOffsets(group, std::move(part), requireStable);
                  });
}

void GroupCoordinator::deleteOffsets(const protocol::OffsetDeleteRequest& request,
                                     Respond<protocol::OffsetDeleteResponse> respond) {
  Runtime* shard = nullptr;
  const ErrorCode error = findShard(request.groupId, shard);
  if (error != ErrorCode::None) {
    respondWithError(respond, {}, error);
    return;
  }
  host_.run(*shard, [&](GroupShard& groups, Moment) {
    return groups.offsetManager().deleteOffsets(request, std::move(respond));
  });
}

void GroupCoordinator::describe(const RequestInfo& info, std::vector<std::string> groups,
                                Respond<std::vector<protocol::DescribeGroupsResponse::DescribedGroup>> respond) {
  using Part = protocol::DescribeGroupsResponse::DescribedGroup;
  queryEach<Part>(std::move(groups), std::move(respond),
                  [info](GroupShard& shard, const auto& group, Respond<Part> part) {
                    return shard.describe(info, group, std::move(part));
                  });
}

void GroupCoordinator::describeConsumerGroups(
    std::vector<std::string> groups,
    Respond<std::vector<protocol::ConsumerGroupDescribeResponse::DescribedGroup>> respond) {
  using Part = protocol::ConsumerGroupDescribeResponse::DescribedGroup;
  queryEach<Part>(std::move(groups), std::move(respond), [](GroupShard& shard, const auto& group, Respond<Part> part) {
    return shard.describeConsumerGroup(group, std::move(part));
  });
}

void GroupCoordinator::describeShareGroups(
    std::vector<std::string> groups,
    Respond<std::vector<protocol::ShareGroupDescribeResponse::DescribedGroup>> respond) {
  using Part = protocol::ShareGroupDescribeResponse::DescribedGroup;
  queryEach<Part>(std::move(groups), std::move(respond), [](GroupShard& shard, const auto& group, Respond<Part> part) {
    GroupResult result;
    result.reply(std::move(part), shard.shares().describe(group));
    return result;
  });
}

/// The state of a ListGroups request, which scans the shards a few thousand groups at a time.
struct GroupCoordinator::PendingList {
  GroupFilter filter;
  Respond<protocol::ListGroupsResponse> respond;
  protocol::ListGroupsResponse combined = {};
  std::size_t missing = 1;  ///< outstanding parts, plus one while the scan is running
  std::size_t partition = 0;
  std::string from = {};  ///< cursor within the shard

  void add(protocol::ListGroupsResponse part) {
    if (part.errorCode != ErrorCode::None) combined.errorCode = part.errorCode;
    std::move(part.groups.begin(), part.groups.end(), std::back_inserter(combined.groups));
    --missing;
    if (missing > 0) return;
    if (combined.errorCode != ErrorCode::None) combined.groups.clear();
    respond(std::move(combined));
  }
};

void GroupCoordinator::list(const protocol::ListGroupsRequest& request, Respond<protocol::ListGroupsResponse> respond) {
  const auto listing =
      std::make_shared<PendingList>(PendingList{.filter = GroupFilter(request), .respond = std::move(respond)});
  host_.runInSlices([this, listing] { return listMore(listing); });
}

bool GroupCoordinator::listMore(const std::shared_ptr<PendingList>& listing) {
  if (listing->partition >= host_.hostedShards().size()) {
    listing->add({});
    return false;
  }
  const auto& hosted = host_.hostedShards()[listing->partition];
  if (hosted.isLeader) {
    ++listing->missing;
    Respond<protocol::ListGroupsResponse> part = [listing](protocol::ListGroupsResponse response) {
      listing->add(std::move(response));
    };
    if (const ErrorCode error = hosted.runtime->availability(); error != ErrorCode::None) {
      respondWithError(part, {}, error);
      listing->from.clear();
    } else {
      host_.run(*hosted.runtime, [&](GroupShard& groups, Moment) {
        return groups.list(listing->filter, listing->from, std::move(part));
      });
    }
  } else {
    listing->from.clear();  // the partition may have moved since the last page
  }
  if (listing->from.empty()) ++listing->partition;
  return true;
}

void GroupCoordinator::deleteGroups(
    std::vector<std::string> groups,
    Respond<std::vector<protocol::DeleteGroupsResponse::DeletableGroupResult>> respond) {
  using Part = protocol::DeleteGroupsResponse::DeletableGroupResult;
  queryEach<Part>(std::move(groups), std::move(respond), [](GroupShard& shard, const auto& group, Respond<Part> part) {
    return shard.deleteGroup(group, std::move(part));
  });
}

std::size_t GroupCoordinator::groupCount() const noexcept {
  std::size_t count = 0;
  for (const auto& hosted : host_.hostedShards()) count += hosted.runtime->shard().groups().size();
  return count;
}

}  // namespace klamm::broker::coordinator
