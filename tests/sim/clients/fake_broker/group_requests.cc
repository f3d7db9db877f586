// Requests from group members to their coordinator.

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

}  // namespace

ErrorCode Broker::coordinatorError(ApiKey api) {
  if (image_->coordinator != id_ || cluster_.image().coordinator != id_) return ErrorCode::NotCoordinator;
  return injectedError(api);
}

void Broker::onGroupRequest(const RequestPtr& request) {
  switch (request->api()) {
    case ApiKey::JoinGroup:
      onMember<protocol::JoinGroupRequest>(request, [this, request](const auto& body, Group& group) {
        group.join(body, request->client(),
                   [this, request](auto response) { this->respond(request, std::move(response)); });
      });
      return;
    case ApiKey::SyncGroup:
      onMember<protocol::SyncGroupRequest>(request, [this, request](const auto& body, Group& group) {
        group.sync(body, [this, request](auto response) { this->respond(request, std::move(response)); });
      });
      return;
    case ApiKey::Heartbeat:
      onMember<protocol::HeartbeatRequest>(request, [this, request](const auto& body, Group& group) {
        respond(request, failed<protocol::HeartbeatResponse>(group.heartbeat(body.memberId, body.generationId)));
      });
      return;
    case ApiKey::LeaveGroup:
      onMember<protocol::LeaveGroupRequest>(request, [this, request](const auto& body, Group& group) {
        protocol::LeaveGroupResponse response;
        for (const auto& member : body.members)
          response.members.push_back({.memberId = member.memberId, .errorCode = group.leave(member.memberId)});
        respond(request, std::move(response));
      });
      return;
    case ApiKey::OffsetCommit:
      onOffsetCommit(request);
      return;
    case ApiKey::OffsetFetch:
      onOffsetFetch(request);
      return;
    default:
      request->from()->reset("a request that this broker does not serve");
  }
}

template <class Body, class Serve>
void Broker::onMember(const RequestPtr& request, Serve serve) {
  const auto body = request->body<Body>();
  if (!body) return request->from()->reset(body.error().message());
  const ErrorCode error = coordinatorError(request->api());
  if (error == ErrorCode::NotCoordinator) cluster_.onSeeksCoordinator(*request);
  if (error != ErrorCode::None) return respond(request, failed<typename Body::Response>(error));
  serve(*body, cluster_.groups().at(body->groupId));
}

void Broker::onOffsetCommit(const RequestPtr& request) {
  const auto body = request->body<protocol::OffsetCommitRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  Group& group = cluster_.groups().at(body->groupId);
  ErrorCode error = coordinatorError(request->api());
  if (error == ErrorCode::None) error = group.mayCommit(body->memberId, body->generationIdOrMemberEpoch);
  const bool byId = request->version() >= 10;
  protocol::OffsetCommitResponse response;
  for (const auto& topic : body->topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    out.topicId = topic.topicId;
    const Topic* known = byId ? image_->topic(topic.topicId) : image_->topic(topic.name);
    for (const auto& partition : topic.partitions) {
      ErrorCode result = error;
      if (result == ErrorCode::None && known == nullptr)
        result = byId ? ErrorCode::UnknownTopicId : ErrorCode::UnknownTopicOrPartition;
      out.partitions.push_back({.partitionIndex = partition.partitionIndex, .errorCode = result});
      if (result != ErrorCode::None) continue;
      group.offsets[{known->id, partition.partitionIndex}] = {partition.committedOffset, partition.committedLeaderEpoch,
                                                              partition.committedMetadata.value_or("")};
      cluster_.onCommit({.connection = request->from(),
                         .member = body->memberId,
                         .generation = body->generationIdOrMemberEpoch,
                         .topic = known->id,
                         .partition = partition.partitionIndex,
                         .offset = partition.committedOffset,
                         .metadata = partition.committedMetadata.value_or("")});
      cluster_.world().trace().logEvent("{} commits {} for {}-{}", request->client(), partition.committedOffset,
                                        known->name, partition.partitionIndex);
    }
  }
  respond(request, std::move(response));
}

void Broker::onOffsetFetch(const RequestPtr& request) {
  const auto body = request->body<protocol::OffsetFetchRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  const bool byId = request->version() >= 10;
  const ErrorCode error = coordinatorError(request->api());
  protocol::OffsetFetchResponse response;
  for (const auto& requested : body->groups) {
    auto& out = response.groups.emplace_back();
    out.groupId = requested.groupId;
    out.errorCode = error;
    if (error != ErrorCode::None || !requested.topics) continue;
    const Group& group = cluster_.groups().at(requested.groupId);
    for (const auto& topic : *requested.topics) {
      auto& offsets = out.topics.emplace_back();
      offsets.name = topic.name;
      offsets.topicId = topic.topicId;
      const Topic* known = byId ? image_->topic(topic.topicId) : image_->topic(topic.name);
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
  respond(request, std::move(response));
}

}  // namespace klamm::sim
