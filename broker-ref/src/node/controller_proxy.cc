#include "node/controller_proxy.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include "image/acl_image.h"
#include "protocol/55_describe_quorum.h"
#include "protocol/field_versions.h"
#include "raft/quorum_wire.h"

namespace klamm::broker {
namespace {

/// Minimum time allowed for reaching the controller, even for a request that does not want to wait for its change.
constexpr std::int32_t kMinTimeoutMs = 1000;
/// A request is kept for retries even after its client has left, and before anyone has authorized it.
constexpr std::int32_t kMaxTimeoutMs = 60'000;
/// Room for the header and the other fields of an envelope.
constexpr std::size_t kEnvelopeBytes = 256;
constexpr auto kRetryAfter = std::chrono::milliseconds(20);
/// A healthy broker reads a metadata record within milliseconds of its commit.
constexpr auto kMaxImageWait = std::chrono::seconds(2);
/// A new controller refuses the envelopes of brokers that are not super users until it has loaded the ACLs.
constexpr auto kMaxRefusalTime = std::chrono::seconds(2);

/// An upgradeType of UpdateFeatures.
constexpr std::int8_t kSafeDowngrade = 2;

using controller::entriesOf;

template <class Response>
bool isNotController(Response& response) {
  auto&& entries = entriesOf(response);
  return std::any_of(entries.begin(), entries.end(), [](const auto& entry) {
    return entry.errorCode == ErrorCode::NotController || entry.errorCode == ErrorCode::NotLeaderOrFollower;
  });
}
/// Replaces NotController, because clients do not know that their broker forwards the request.
template <class Response>
void setFailure(Response& response, ErrorCode error) {
  for (auto& entry : entriesOf(response)) {
    entry.errorCode = error;
    if constexpr (requires { entry.errorMessage; }) entry.errorMessage = std::string(errorSentence(error));
  }
  // This handler has repeated the error for each partition.
  if constexpr (std::is_same_v<Response, protocol::AlterPartitionReassignmentsResponse>) {
    for (auto& topic : response.responses)
      for (auto& partition : topic.partitions) partition.errorCode = error;
  }
}

// Version 0 of ElectLeaders has no error for the whole request, so its handler repeats that for each partition.
bool isNotController(protocol::ElectLeadersResponse& response) {
  for (const auto& topic : response.replicaElectionResults)
    for (const auto& partition : topic.partitionResult)
      if (partition.errorCode == ErrorCode::NotController) return true;
  return isNotController<>(response);
}
void setFailure(protocol::ElectLeadersResponse& response, ErrorCode error) {
  if (response.errorCode != ErrorCode::None) response.errorCode = error;
  for (auto& topic : response.replicaElectionResults)
    for (auto& partition : topic.partitionResult)
      if (partition.errorCode == ErrorCode::NotController) partition.errorCode = error;
}

// These return whether an image reflects a response. Older versions of a response have no topic ids.
template <class Request>
bool isVisible(const Request&, const typename Request::Response&, const image::ClusterImage&) {
  return true;
}
bool isVisible(const protocol::CreateTopicsRequest& request, const protocol::CreateTopicsResponse& response,
               const image::ClusterImage& image) {
  return request.validateOnly || std::all_of(response.topics.begin(), response.topics.end(), [&](const auto& topic) {
           return topic.errorCode != ErrorCode::None ||
                  (topic.topicId.isZero() ? image.topic(topic.name) : image.topic(topic.topicId)) != nullptr;
         });
}
bool isVisible(const protocol::DeleteTopicsRequest&, const protocol::DeleteTopicsResponse& response,
               const image::ClusterImage& image) {
  return std::all_of(response.responses.begin(), response.responses.end(), [&](const auto& topic) {
    return topic.errorCode != ErrorCode::None ||
           (topic.topicId.isZero() ? image.topic(topic.name.value_or("")) : image.topic(topic.topicId)) == nullptr;
  });
}
bool isVisible(const protocol::CreateAclsRequest& request, const protocol::CreateAclsResponse& response,
               const image::ClusterImage& image) {
  for (std::size_t i = 0; i < std::min(request.creations.size(), response.results.size()); ++i) {
    const auto& creation = request.creations[i];
    if (response.results[i].errorCode == ErrorCode::None &&
        !image.acls().contains(image::Acl::from(creation, creation.resourcePatternType)))
      return false;
  }
  return true;
}
bool isVisible(const protocol::DeleteAclsRequest&, const protocol::DeleteAclsResponse& response,
               const image::ClusterImage& image) {
  for (const auto& filter : response.filterResults)
    for (const auto& acl : filter.matchingAcls)
      if (filter.errorCode == ErrorCode::None && image.acls().contains(image::Acl::from(acl, acl.patternType)))
        return false;
  return true;
}

template <class Request>
client::CallOptions optionsFor(Duration timeout) {
  client::CallOptions options{.timeout = timeout};
  if (Request::kApiKey == protocol::ApiKey::UpdateFeatures)
    options.maxVersion =
        protocol::versions::update_features_response::kResults.last;  // the client may need per-feature results
  return options;
}

[[nodiscard]] controller::QuorumDescription::Replica quorumReplicaOf(
    const protocol::DescribeQuorumResponse::ReplicaState& state) {
  return {.id = state.replicaId,
          .directory = state.replicaDirectoryId,
          .logEndOffset = state.logEndOffset,
          .lastFetch = state.lastFetchTimestamp,
          .lastCaughtUp = state.lastCaughtUpTimestamp};
}

[[nodiscard]] controller::QuorumDescription quorumOf(const Result<protocol::DescribeQuorumResponse>& response) {
  if (!response || response->topics.size() != 1 || response->topics[0].partitions.size() != 1)
    return {.error = ErrorCode::NotLeaderOrFollower};
  const auto& described = response->topics[0].partitions[0];
  controller::QuorumDescription quorum{.error = described.errorCode};
  quorum.leaderId = described.leaderId;
  quorum.epoch = described.leaderEpoch;
  quorum.highWatermark = described.highWatermark;
  for (const auto& voter : described.currentVoters) quorum.voters.push_back(quorumReplicaOf(voter));
  for (const auto& observer : described.observers) quorum.observers.push_back(quorumReplicaOf(observer));
  quorum.nodes = response->nodes;
  return quorum;
}

}  // namespace

template <class Request>
struct ControllerProxy::Call {
  using Done = controller::Done<typename Request::Response>;

  Request request;
  Done done;
  void (controller::QuorumController::*change)(Request, Done);
  std::optional<RequestOrigin<Request>> origin = {};  ///< empty if this node itself makes the request
  TimePoint until = {};
  TimePoint firstRefusal = TimePoint::max();
  ErrorCode failure = ErrorCode::RequestTimedOut;  ///< the outcome if no controller has accepted it by then

  void applyHere(controller::QuorumController& local, Request sent, Done respond) const {
    if (!origin) {
      (local.*change)(std::move(sent), std::move(respond));
      return;
    }
    origin->serveAsController(origin->client, std::move(sent), std::move(respond));
  }
};

template <class Request>
void ControllerProxy::submit(Call<Request> call) {
  // No other node could take over, so there is no need to keep the request for a retry.
  if (local_.isActive() && raft_.core().isSoleVoter()) {
    call.applyHere(local_, std::move(call.request), std::move(call.done));
    return;
  }
  call.until = loop_.now() +
               std::chrono::milliseconds(std::clamp(controller::timeoutOf(call.request), kMinTimeoutMs, kMaxTimeoutMs));
  attempt(std::make_shared<Call<Request>>(std::move(call)));
}

template <class Request>
void ControllerProxy::attempt(std::shared_ptr<Call<Request>> call) {
  const std::int32_t leader = raft_.core().leaderId();
  const bool isLate = loop_.now() >= call->until;
  if (!isLate && local_.isActive() && call->origin && !isReadyFor(call->origin->client, local_)) {
    retryLater(std::move(call));
    return;
  }
  if (local_.isActive() || isLate) {  // a node that does not lead rejects each entry
    call->applyHere(local_, call->request, lifetime_.guard([this, call, isLate](typename Request::Response response) {
      // The handler of DeleteTopics looks topics up in an image that may be out of date.
      const bool isStale = Request::kApiKey == protocol::ApiKey::DeleteTopics && isLate && !local_.isActive();
      if (isStale || isNotController(response)) {
        if (!isLate) {
          retryLater(call);
          return;
        }
        setFailure(response, call->failure);
      }
      call->done(std::move(response));
    }));
    return;
  }
  if (leader < 0) {
    retryLater(std::move(call));
    return;
  }
  if constexpr (server::isForwardable(Request::kApiKey)) {
    if (call->origin) {
      sendEnvelope(leader, std::move(call));
      return;
    }
  }
  sendPlain(leader, std::move(call));
}

template <class Request>
void ControllerProxy::sendPlain(std::int32_t leader, std::shared_ptr<Call<Request>> call) {
  // Only version 0 has allowDowngrade.
  if constexpr (std::is_same_v<Request, protocol::UpdateFeaturesRequest>) {
    for (auto& update : call->request.featureUpdates)
      if (std::exchange(update.allowDowngrade, false)) update.upgradeType = kSafeDowngrade;
  }
  channel_.send(leader, client::Channel::General, call->request, optionsFor<Request>(call->until - loop_.now()),
                lifetime_.guard([this, call](Result<typename Request::Response> response) {
                  if (!response) {
                    retryLater(call);
                    return;
                  }
                  deliver(call, *std::move(response));
                }));
}

template <class Request>
void ControllerProxy::sendEnvelope(std::int32_t leader, std::shared_ptr<Call<Request>> call) {
  auto envelope = server::wrapRequest(call->origin->client, protocol::asMessage(call->request));
  // The controller would close the connection, which other requests share.
  if (!envelope ||
      envelope->requestData.size() + envelope->requestPrincipal.value_or(Buffer()).size() + kEnvelopeBytes >
          maxFrame_) {
    giveUp(std::move(call), ErrorCode::InvalidRequest);
    return;
  }
  const auto onResponse = [this, call](const Result<protocol::EnvelopeResponse>& wrapped) {
    const RequestOrigin<Request>& origin = *call->origin;
    if (!wrapped && wrapped.error().code() == ErrorCode::UnsupportedVersion) {  // the controller has no Envelope
      origin.serveAsBroker(origin.client, std::move(call->request), std::move(call->done));
      return;
    }
    if (!wrapped || wrapped->errorCode == ErrorCode::NotController) {
      retryLater(call);
      return;
    }
    typename Request::Response response;
    const Status read = server::unwrapResponse(origin.client, *wrapped, {&response, &Request::Response::kInfo});
    if (read) {
      deliver(call, std::move(response));
      return;
    }
    const bool isUnsupported = wrapped->errorCode == ErrorCode::UnsupportedVersion;
    call->firstRefusal = std::min(call->firstRefusal, loop_.now());
    if (!isUnsupported && loop_.now() < call->firstRefusal + kMaxRefusalTime) {
      retryLater(call);
      return;
    }
    log_.warn("the controller did not accept a forwarded {} request: {}", protocol::apiInfo(Request::kApiKey).name,
              read.error().message());
    // An authorization error concerns this broker, not its client.
    giveUp(call, isUnsupported ? ErrorCode::UnsupportedVersion : ErrorCode::UnknownServerError);
  };
  channel_.send(leader, client::Channel::General, *std::move(envelope),
                {.timeout = call->until - loop_.now(), .deadline = call->until}, lifetime_.guard(onResponse));
}

template <class Request>
void ControllerProxy::giveUp(std::shared_ptr<Call<Request>> call, ErrorCode error) {
  call->failure = error;
  call->until = loop_.now();
  attempt(std::move(call));
}

template <class Request>
void ControllerProxy::retryLater(std::shared_ptr<Call<Request>> call) {
  (void)loop_.schedule(loop_.now() + kRetryAfter,
                       lifetime_.guard([this, call = std::move(call)]() mutable { attempt(std::move(call)); }));
}

template <class Request>
void ControllerProxy::deliver(std::shared_ptr<Call<Request>> call, typename Request::Response response) {
  if (isNotController(response)) {
    retryLater(std::move(call));
    return;
  }
  if (isVisible(call->request, response, image_())) {
    call->done(std::move(response));
    return;
  }
  const auto held = std::make_shared<typename Request::Response>(std::move(response));
  holdUntilVisible(
      {.isVisible = [call, held](const image::ClusterImage& image) { return isVisible(call->request, *held, image); },
       .respond = [call, held] { call->done(std::move(*held)); },
       .until = loop_.now() + kMaxImageWait});
}

void ControllerProxy::holdUntilVisible(HeldResponse response) {
  const TimePoint until = response.until;
  held_.push_back(std::move(response));
  (void)loop_.schedule(until, lifetime_.guard([this] { onImageChanged(); }));
}

void ControllerProxy::onImageChanged() {
  for (std::size_t count = held_.size(); count > 0; --count) {
    HeldResponse first = std::move(held_.front());
    held_.pop_front();
    if (loop_.now() >= first.until || first.isVisible(image_()))
      first.respond();
    else
      held_.push_back(std::move(first));
  }
}

#define KLAMM_CHANGE(method, Api, Change)                                                                             \
  void ControllerProxy::method(protocol::Api##Request request, controller::Done<protocol::Api##Response> done) {      \
    submit(Call<protocol::Api##Request>{std::move(request), std::move(done), &controller::QuorumController::method}); \
  }                                                                                                                   \
  void ControllerProxy::forward(RequestOrigin<protocol::Api##Request> origin, protocol::Api##Request request,         \
                                controller::Done<protocol::Api##Response> done) {                                     \
    submit(Call<protocol::Api##Request>{std::move(request), std::move(done), nullptr, std::move(origin)});            \
  }
#include "controller/changes.def"

void ControllerProxy::describeQuorum(controller::Done<controller::QuorumDescription> done) {
  const std::int32_t leader = raft_.core().leaderId();
  if (local_.isActive() || leader < 0) {
    local_.describeQuorum(std::move(done));
    return;
  }
  protocol::DescribeQuorumRequest request;
  request.topics.emplace_back().topicName = raft::kMetadataTopic;
  request.topics.back().partitions.emplace_back();
  auto respond = std::make_unique<controller::Done<controller::QuorumDescription>>(std::move(done));
  auto onResponse = [respond = std::move(respond)](const Result<protocol::DescribeQuorumResponse>& response) {
    (*respond)(quorumOf(response));
  };
  channel_.send(leader, client::Channel::General, std::move(request), {.timeout = channel_.requestTimeout()},
                lifetime_.guard(std::move(onResponse)));
}

}  // namespace klamm::broker
