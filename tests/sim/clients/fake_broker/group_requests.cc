#include "sim/clients/fake_broker/group_requests.h"

#include <utility>

#include "protocol/08_offset_commit.h"
#include "protocol/09_offset_fetch.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

using protocol::ApiKey;

namespace {

/// Handles an error that applies to the whole response.
template <class Response>
Response failed(ErrorCode error) {
  Response response;
  response.errorCode = error;
  return response;
}

template <class Body, class Serve>
void handleMemberRequest(Broker& broker, const RequestPtr& request, Serve serve) {
  const auto body = request->body<Body>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  const ErrorCode error = broker.coordinatorError(request->api());
  if (error == ErrorCode::NotCoordinator) broker.cluster().onSeeksCoordinator(*request);
  if (error != ErrorCode::None) {
    broker.respond(request, failed<typename Body::Response>(error));
    return;
  }
  serve(*body, broker.cluster().groups().at(body->groupId));
}

void handleOffsetCommit(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::OffsetCommitRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  Group& group = broker.cluster().groups().at(body->groupId);
  ErrorCode error = broker.coordinatorError(request->api());
  if (error == ErrorCode::None) error = group.mayCommit(body->memberId, body->generationIdOrMemberEpoch);
  const bool byId = request->version() >= 10;
  protocol::OffsetCommitResponse response;
  for (const auto& topic : body->topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    out.topicId = topic.topicId;
    const Topic* known = byId ? broker.image().topic(topic.topicId) : broker.image().topic(topic.name);
    for (const auto& partition : topic.partitions) {
      ErrorCode result = error;
      if (result == ErrorCode::None && known == nullptr)
        result = byId ? ErrorCode::UnknownTopicId : ErrorCode::UnknownTopicOrPartition;
      out.partitions.push_back({.partitionIndex = partition.partitionIndex, .errorCode = result});
      if (result != ErrorCode::None) continue;
      group.offsets[{known->id, partition.partitionIndex}] = {partition.committedOffset, partition.committedLeaderEpoch,
                                                              partition.committedMetadata.value_or("")};
      broker.cluster().onCommit({.connection = request->from(),
                                 .member = body->memberId,
                                 .generation = body->generationIdOrMemberEpoch,
                                 .topic = known->id,
                                 .partition = partition.partitionIndex,
                                 .offset = partition.committedOffset,
                                 .metadata = partition.committedMetadata.value_or("")});
      broker.cluster().world().trace().logEvent("{} commits {} for {}-{}", request->client(), partition.committedOffset,
                                                known->name, partition.partitionIndex);
    }
  }
  broker.respond(request, std::move(response));
}

using RequestedTopics = decltype(protocol::OffsetFetchRequest::OffsetFetchRequestGroup::topics)::value_type;

/// Returns what a request without a list of topics asks for.
RequestedTopics committedPartitions(const Group& group, const Image& image) {
  RequestedTopics topics;
  for (const auto& [partition, offset] : group.offsets) {
    const Topic* topic = image.topic(partition.first);
    if (topic == nullptr) continue;
    if (topics.empty() || topics.back().topicId != topic->id)
      topics.push_back({.name = topic->name, .topicId = topic->id});
    topics.back().partitionIndexes.push_back(partition.second);
  }
  return topics;
}

void handleOffsetFetch(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::OffsetFetchRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  const bool byId = request->version() >= 10;
  const ErrorCode error = broker.coordinatorError(request->api());
  protocol::OffsetFetchResponse response;
  for (const auto& requested : body->groups) {
    auto& out = response.groups.emplace_back();
    out.groupId = requested.groupId;
    out.errorCode = error;
    if (error != ErrorCode::None) continue;
    const Group& group = broker.cluster().groups().at(requested.groupId);
    for (const auto& topic : requested.topics ? *requested.topics : committedPartitions(group, broker.image())) {
      auto& offsets = out.topics.emplace_back();
      offsets.name = topic.name;
      offsets.topicId = topic.topicId;
      const Topic* known = byId ? broker.image().topic(topic.topicId) : broker.image().topic(topic.name);
      for (const std::int32_t index : topic.partitionIndexes) {
        auto& offset = offsets.partitions.emplace_back();
        offset.partitionIndex = index;
        offset.committedOffset = -1;
        if (known == nullptr && byId) offset.errorCode = ErrorCode::UnknownTopicId;
        const auto at = known == nullptr ? group.offsets.end() : group.offsets.find({known->id, index});
        if (at == group.offsets.end()) continue;
        offset.committedOffset = at->second.offset;
        offset.committedLeaderEpoch = at->second.leaderEpoch;
        offset.metadata = at->second.metadata;
      }
    }
  }
  broker.respond(request, std::move(response));
}

}  // namespace

void handleGroupRequest(Broker& broker, const RequestPtr& request) {
  switch (request->api()) {
    case ApiKey::JoinGroup:
      handleMemberRequest<protocol::JoinGroupRequest>(
          broker, request, [&broker, request](const auto& body, Group& group) {
            group.join(body, request->client(),
                       [&broker, request](auto response) { broker.respond(request, std::move(response)); });
          });
      return;
    case ApiKey::SyncGroup:
      handleMemberRequest<protocol::SyncGroupRequest>(
          broker, request, [&broker, request](const auto& body, Group& group) {
            group.sync(body, [&broker, request](auto response) { broker.respond(request, std::move(response)); });
          });
      return;
    case ApiKey::Heartbeat:
      handleMemberRequest<protocol::HeartbeatRequest>(
          broker, request, [&broker, request](const auto& body, Group& group) {
            broker.respond(request,
                           failed<protocol::HeartbeatResponse>(group.heartbeat(body.memberId, body.generationId)));
          });
      return;
    case ApiKey::LeaveGroup:
      handleMemberRequest<protocol::LeaveGroupRequest>(
          broker, request, [&broker, request](const auto& body, Group& group) {
            protocol::LeaveGroupResponse response;
            for (const auto& member : body.members)
              response.members.push_back({.memberId = member.memberId, .errorCode = group.leave(member.memberId)});
            broker.respond(request, std::move(response));
          });
      return;
    case ApiKey::OffsetCommit:
      handleOffsetCommit(broker, request);
      return;
    case ApiKey::OffsetFetch:
      handleOffsetFetch(broker, request);
      return;
    default:
      request->from()->reset("a request that this broker does not serve");
  }
}

}  // namespace klamm::sim
