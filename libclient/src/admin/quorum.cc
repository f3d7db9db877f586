#include "admin/quorum.h"

#include "admin/call_helpers.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/64_unregister_broker.h"
#include "protocol/80_add_raft_voter.h"
#include "protocol/81_remove_raft_voter.h"
#include "protocol/94_unregister_controller.h"

namespace klamm::admin {
namespace {

using protocol::ApiKey;
using protocol::DescribeQuorumRequest;
using protocol::DescribeQuorumResponse;

constexpr const char* kMetadataTopic = "__cluster_metadata";

std::optional<std::int64_t> timestampOf(std::int64_t value) { return value < 0 ? std::nullopt : std::optional(value); }

std::vector<QuorumInfo::ReplicaState> statesOf(const std::vector<DescribeQuorumResponse::ReplicaState>& from) {
  std::vector<QuorumInfo::ReplicaState> states;
  for (const auto& replica : from) {
    states.push_back({.replicaId = replica.replicaId,
                      .directoryId = idText(replica.replicaDirectoryId),
                      .logEndOffset = replica.logEndOffset,
                      .lastFetchTimestamp = timestampOf(replica.lastFetchTimestamp),
                      .lastCaughtUpTimestamp = timestampOf(replica.lastCaughtUpTimestamp)});
  }
  return states;
}

/// Returns the response's top-level error, or else the error of its only partition.
Error errorIn(const DescribeQuorumResponse& response) {
  if (Error error = errorOf(response.errorCode, response.errorMessage)) return error;
  const bool isComplete = response.topics.size() == 1 && response.topics[0].topicName == kMetadataTopic &&
                          response.topics[0].partitions.size() == 1 &&
                          response.topics[0].partitions[0].partitionIndex == 0;
  if (!isComplete) return {ErrorCode::UnknownServerError, "the broker did not describe the metadata quorum"};
  const auto& partition = response.topics[0].partitions[0];
  return errorOf(partition.errorCode, partition.errorMessage);
}

QuorumInfo quorumOf(const DescribeQuorumResponse& response) {
  const auto& partition = response.topics[0].partitions[0];
  QuorumInfo quorum;
  quorum.leaderId = partition.leaderId;
  quorum.leaderEpoch = partition.leaderEpoch;
  quorum.highWatermark = partition.highWatermark;
  quorum.voters = statesOf(partition.currentVoters);
  quorum.observers = statesOf(partition.observers);
  for (const auto& node : response.nodes) {
    auto& endpoints = quorum.nodes[node.nodeId];
    for (const auto& listener : node.listeners) endpoints.push_back({listener.name, listener.host, listener.port});
  }
  return quorum;
}

/// Handles responses that contain only an error.
template <class Response>
auto takeError(OutcomeCallback<Nothing> done) {
  return [done = std::move(done)](Result<Response> response) {
    done({response ? errorOf(response->errorCode, response->errorMessage) : response.error(), {}});
  };
}

/// As in Kafka, only timeouts are retried.
template <class Response>
Error onlyTimeout(const Response& response) {
  return response.errorCode == ErrorCode::RequestTimedOut ? errorOf(response.errorCode, response.errorMessage)
                                                          : Error();
}

/// Returns an error if a change of the voters has not reached the active controller.
Error missedLeader(ErrorCode code, const client::ClientSettings& settings) {
  const bool isMissed =
      code == ErrorCode::NotController || (settings.toControllers && code == ErrorCode::NotLeaderOrFollower);
  return isMissed ? Error(code) : Error();
}

}  // namespace

void unregisterBroker(Router& router, std::int32_t brokerId, const AdminOptions& options,
                      OutcomeCallback<Nothing> done) {
  using Request = protocol::UnregisterBrokerRequest;
  auto spec = specOf<Request>(router, "unregistering a broker", Route::anyNode().orActiveController(), options);
  spec.build = [brokerId](std::int16_t) -> Result<Request> { return Request{brokerId}; };
  spec.retriableError = onlyTimeout<Request::Response>;
  spec.done = takeError<Request::Response>(std::move(done));
  RoutedCall<Request>::start(router, std::move(spec));
}

void unregisterController(Router& router, std::int32_t controllerId, const AdminOptions& options,
                          OutcomeCallback<Nothing> done) {
  using Request = protocol::UnregisterControllerRequest;
  auto spec = specOf<Request>(router, "unregistering a controller", Route::anyNode().orActiveController(), options);
  spec.build = [controllerId](std::int16_t) -> Result<Request> { return Request{controllerId}; };
  spec.retriableError = onlyTimeout<Request::Response>;
  spec.done = takeError<Request::Response>(std::move(done));
  RoutedCall<Request>::start(router, std::move(spec));
}

void describeMetadataQuorum(Router& router, const DescribeOptions& options, OutcomeCallback<QuorumInfo> done) {
  auto spec = specOf<DescribeQuorumRequest>(router, "describing the metadata quorum",
                                            Route::anyNode().orAddress(options.address).orActiveController(), options);
  // A broker holds this request while it has no controller, which must not delay the other calls to it.
  if (!options.address.empty()) spec.channel = client::Channel::Coordinator;
  spec.build = [](std::int16_t) -> Result<DescribeQuorumRequest> {
    DescribeQuorumRequest request;
    auto& topic = request.topics.emplace_back();
    topic.topicName = kMetadataTopic;
    topic.partitions.emplace_back().partitionIndex = 0;
    return request;
  };
  spec.retriableError = [](const DescribeQuorumResponse& response) {
    Error error = errorIn(response);
    return client::isRetriableFailure(ApiKey::DescribeQuorum, error.code()) ? error : Error();
  };
  spec.done = [done = std::move(done)](Result<DescribeQuorumResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (Error error = errorIn(*response)) {
      done({std::move(error), {}});
      return;
    }
    done({Error(), quorumOf(*response)});
  };
  RoutedCall<DescribeQuorumRequest>::start(router, std::move(spec));
}

void addRaftVoter(Router& router, std::int32_t voterId, std::string voterDirectoryId,
                  std::vector<RaftVoterEndpoint> endpoints, const RaftVoterOptions& options,
                  OutcomeCallback<Nothing> done) {
  using Request = protocol::AddRaftVoterRequest;
  const auto directory = Uuid::parse(voterDirectoryId);
  if (!directory) {
    done({Error(ErrorCode::IllegalArgument, directory.error().context()), {}});
    return;
  }
  Request request;
  request.clusterId = options.clusterId;
  request.voterId = voterId;
  request.voterDirectoryId = *directory;
  for (auto& endpoint : endpoints)
    request.listeners.push_back({std::move(endpoint.listener), std::move(endpoint.host), endpoint.port});
  auto spec = specOf<Request>(router, "adding a voter", Route::anyNode().orActiveController(), options);
  spec.build = [request = std::move(request)](std::int16_t) -> Result<Request> { return request; };
  spec.retriableError = [&router](const auto& response) {
    return missedLeader(response.errorCode, router.client().settings());
  };
  spec.done = takeError<Request::Response>(std::move(done));
  RoutedCall<Request>::start(router, std::move(spec));
}

void removeRaftVoter(Router& router, std::int32_t voterId, std::string voterDirectoryId,
                     const RaftVoterOptions& options, OutcomeCallback<Nothing> done) {
  using Request = protocol::RemoveRaftVoterRequest;
  const auto directory = Uuid::parse(voterDirectoryId);
  if (!directory) {
    done({Error(ErrorCode::IllegalArgument, directory.error().context()), {}});
    return;
  }
  auto spec = specOf<Request>(router, "removing a voter", Route::anyNode().orActiveController(), options);
  spec.build = [request = Request{options.clusterId, voterId, *directory}](std::int16_t) -> Result<Request> {
    return request;
  };
  spec.retriableError = [&router](const auto& response) {
    return missedLeader(response.errorCode, router.client().settings());
  };
  spec.done = takeError<Request::Response>(std::move(done));
  RoutedCall<Request>::start(router, std::move(spec));
}

}  // namespace klamm::admin
