#include "faults/share_requests.h"

#include "handlers/broker_context.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/frame.h"

namespace klamm::broker::faults {
namespace {

/// Returns an empty request for another API.
template <class Request = protocol::ShareFetchRequest>
Request shareRequestIn(const server::Dispatch& dispatch) {
  if (dispatch.request.api != Request::kApiKey) return {};
  return protocol::decode<Request>(dispatch.body, dispatch.request.apiVersion).value_or(Request());
}

}  // namespace

bool isAcknowledgingFetch(const server::Dispatch& dispatch) {
  const auto request = shareRequestIn(dispatch);
  for (const auto& topic : request.topics)
    for (const auto& partition : topic.partitions)
      if (!partition.acknowledgementBatches.empty()) return true;
  return false;
}

std::vector<share::PartitionId> sharePartitionsOf(const server::Dispatch& dispatch) {
  const auto request = shareRequestIn(dispatch);
  if (request.shareSessionEpoch <= 0 || !request.groupId || !request.memberId) return {};
  const auto& groups = dispatch.broker.shares->sessions();
  const auto group = groups.find(*request.groupId);
  if (group == groups.end()) return {};
  const auto session = group->second.sessions().find(*request.memberId);
  if (session == group->second.sessions().end()) return {};
  const auto forgotten = coordinator::flattened(request.forgottenTopicsData);
  std::vector<share::PartitionId> partitions;
  for (const share::PartitionId& id : session->second->partitions)
    if (!std::binary_search(forgotten.begin(), forgotten.end(), id)) partitions.push_back(id);
  return partitions;
}

server::Dispatch withoutRecords(server::Dispatch dispatch, bool keepsAcknowledgements) {
  const auto strip = [&](auto request) {
    if constexpr (requires { request.maxRecords; }) request.maxRecords = 0;
    for (auto& topic : request.topics)
      for (auto& partition : topic.partitions)
        if (!keepsAcknowledgements) partition.acknowledgementBatches.clear();
    return protocol::encode(request, dispatch.request.apiVersion).value_or(BufferChain()).buffer();
  };
  const bool isFetch = dispatch.request.api == protocol::ApiKey::ShareFetch;
  dispatch.body =
      isFetch ? strip(shareRequestIn(dispatch)) : strip(shareRequestIn<protocol::ShareAcknowledgeRequest>(dispatch));
  return dispatch;
}

Result<BufferChain> shareFetchErrorFrame(const server::Dispatch& dispatch, ErrorCode error, bool failsFetch) {
  const auto request = shareRequestIn(dispatch);
  std::map<share::PartitionId, bool> acknowledges;
  for (const share::PartitionId& id : sharePartitionsOf(dispatch)) acknowledges[id] = false;
  for (const auto& topic : request.topics)
    for (const auto& partition : topic.partitions) {
      bool& hasAny = acknowledges[{topic.topicId, partition.partitionIndex}];  // the request may name it again
      if (!partition.acknowledgementBatches.empty()) hasAny = true;
    }
  protocol::ShareFetchResponse response;
  for (const auto& [id, hasAny] : acknowledges) {
    if (response.responses.empty() || response.responses.back().topicId != id.topic)
      response.responses.push_back({id.topic});
    response.responses.back().partitions.push_back({.partitionIndex = id.index,
                                                    .errorCode = failsFetch ? error : ErrorCode::None,
                                                    .acknowledgeErrorCode = hasAny ? error : ErrorCode::None,
                                                    .currentLeader = {-1, -1},
                                                    .records = BufferChain()});
  }
  return protocol::encodeResponse(response, dispatch.request.apiVersion, dispatch.request.correlationId);
}

}  // namespace klamm::broker::faults
