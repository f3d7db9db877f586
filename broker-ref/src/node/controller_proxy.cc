#include "node/controller_proxy.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "protocol/55_describe_quorum.h"
#include "protocol/field_versions.h"
#include "raft/quorum_wire.h"

namespace klamm::broker {
namespace {

/// Minimum time allowed for reaching the controller, even for a request that does not want to wait for its change.
constexpr std::int32_t kMinTimeoutMs = 1000;
constexpr auto kRetryAfter = std::chrono::milliseconds(20);
/// A healthy broker reads a metadata record within milliseconds of its commit.
constexpr auto kMaxImageWait = std::chrono::seconds(2);

using controller::entriesOf;

template <class Response>
bool isNotController(Response& response) {
  auto&& entries = entriesOf(response);
  return std::any_of(entries.begin(), entries.end(), [](const auto& entry) {
    return entry.errorCode == ErrorCode::NotController || entry.errorCode == ErrorCode::NotLeaderOrFollower;
  });
}
/// Reports a timeout instead of NotController, because clients do not know that their broker forwards the request.
template <class Response>
void setTimedOut(Response& response) {
  for (auto& entry : entriesOf(response)) {
    entry.errorCode = ErrorCode::RequestTimedOut;
    if constexpr (requires { entry.errorMessage; })
      entry.errorMessage = std::string(errorSentence(ErrorCode::RequestTimedOut));
  }
}

// Returns whether an image reflects a response. Always true if clients could not tell the difference.
template <class Response>
bool isSeen(const Response&, const image::ClusterImage&) {
  return true;
}
template <class Request>
bool isValidateOnly(const Request& request) {
  if constexpr (requires { request.validateOnly; })
    return request.validateOnly;
  else
    return false;
}
bool isSeen(const protocol::CreateTopicsResponse& response, const image::ClusterImage& image) {
  return std::all_of(response.topics.begin(), response.topics.end(), [&](const auto& topic) {
    return topic.errorCode != ErrorCode::None || topic.topicId.isZero() || image.topic(topic.topicId) != nullptr;
  });
}
bool isSeen(const protocol::DeleteTopicsResponse& response, const image::ClusterImage& image) {
  return std::all_of(response.responses.begin(), response.responses.end(), [&](const auto& topic) {
    return topic.errorCode != ErrorCode::None || image.topic(topic.topicId) == nullptr;
  });
}

template <class Request>
client::CallOptions optionsFor(Duration timeout) {
  client::CallOptions options{.timeout = timeout};
  if (Request::kApiKey == protocol::ApiKey::UpdateFeatures)
    options.maxVersion =
        protocol::versions::update_features_response::kResults.last;  // the client may need per-feature results
  return options;
}

}  // namespace

template <class Request>
struct ControllerProxy::Call {
  Request request = {};
  controller::Done<typename Request::Response> done = {};
  void (controller::QuorumController::*change)(Request, controller::Done<typename Request::Response>) = nullptr;
  TimePoint until = {};
};

template <class Request>
void ControllerProxy::submit(
    Request request, controller::Done<typename Request::Response> done,
    void (controller::QuorumController::*change)(Request, controller::Done<typename Request::Response>)) {
  // No other node could take over, so there is no need to keep the request for a retry.
  if (local_.isActive() && raft_.core().isSoleVoter()) return (local_.*change)(std::move(request), std::move(done));
  auto call = std::make_shared<Call<Request>>();
  call->request = std::move(request);
  call->done = std::move(done);
  call->change = change;
  call->until = loop_.now() + std::chrono::milliseconds(std::max(controller::timeoutOf(call->request), kMinTimeoutMs));
  attempt(std::move(call));
}

template <class Request>
void ControllerProxy::attempt(std::shared_ptr<Call<Request>> call) {
  const std::int32_t leader = raft_.core().leaderId();
  const TimePoint now = loop_.now();
  const bool isLate = now >= call->until;
  if (local_.isActive() || isLate) {  // a node that does not lead rejects each entry
    return (local_.*call->change)(call->request,
                                  lifetime_.guard([this, call, isLate](typename Request::Response response) {
                                    if (isNotController(response)) {
                                      if (!isLate) return again(call);
                                      setTimedOut(response);
                                    }
                                    call->done(std::move(response));
                                  }));
  }
  if (leader < 0) return again(std::move(call));
  // Only version 0 has allowDowngrade.
  if constexpr (std::is_same_v<Request, protocol::UpdateFeaturesRequest>) {
    for (auto& update : call->request.featureUpdates)
      if (std::exchange(update.allowDowngrade, false)) update.upgradeType = 2;
  }
  channel_.send(leader, client::Channel::General, call->request, optionsFor<Request>(call->until - now),
                lifetime_.guard([this, call](Result<typename Request::Response> response) {
                  if (!response || isNotController(*response)) return again(call);
                  deliver(call, *std::move(response));
                }));
}

template <class Request>
void ControllerProxy::again(std::shared_ptr<Call<Request>> call) {
  (void)loop_.schedule(loop_.now() + kRetryAfter,
                       lifetime_.guard([this, call = std::move(call)]() mutable { attempt(std::move(call)); }));
}

template <class Request>
void ControllerProxy::deliver(std::shared_ptr<Call<Request>> call, typename Request::Response response) {
  if (isValidateOnly(call->request) || isSeen(response, image_())) return call->done(std::move(response));
  const auto held = std::make_shared<typename Request::Response>(std::move(response));
  wait({.isSeen = [held](const image::ClusterImage& image) { return isSeen(*held, image); },
        .respond = [call, held] { call->done(std::move(*held)); },
        .until = loop_.now() + kMaxImageWait});
}

void ControllerProxy::wait(Waiting waiting) {
  const TimePoint until = waiting.until;
  waiting_.push_back(std::move(waiting));
  (void)loop_.schedule(until, lifetime_.guard([this] { imageChanged(); }));
}

void ControllerProxy::imageChanged() {
  for (std::size_t count = waiting_.size(); count > 0; --count) {
    Waiting first = std::move(waiting_.front());
    waiting_.pop_front();
    if (loop_.now() >= first.until || first.isSeen(image_()))
      first.respond();
    else
      waiting_.push_back(std::move(first));
  }
}

#define KLAMM_CHANGE(method, Api, Change)                                                                        \
  void ControllerProxy::method(protocol::Api##Request request, controller::Done<protocol::Api##Response> done) { \
    submit(std::move(request), std::move(done), &controller::QuorumController::method);                          \
  }
#include "controller/changes.def"

void ControllerProxy::describeQuorum(controller::Done<controller::QuorumDescription> done) {
  const std::int32_t leader = raft_.core().leaderId();
  if (local_.isActive() || leader < 0) return local_.describeQuorum(std::move(done));
  protocol::DescribeQuorumRequest request;
  request.topics.emplace_back().topicName = raft::kMetadataTopic;
  request.topics.back().partitions.emplace_back();
  channel_.send(leader, client::Channel::General, std::move(request), {.timeout = std::chrono::seconds(2)},
                lifetime_.guard([done = std::make_unique<controller::Done<controller::QuorumDescription>>(
                                     std::move(done))](const Result<protocol::DescribeQuorumResponse>& response) {
                  controller::QuorumDescription quorum{.error = ErrorCode::NotLeaderOrFollower};
                  if (!response || response->topics.size() != 1 || response->topics[0].partitions.size() != 1)
                    return (*done)(std::move(quorum));
                  const auto& described = response->topics[0].partitions[0];
                  quorum.error = described.errorCode;
                  quorum.leaderId = described.leaderId;
                  quorum.epoch = described.leaderEpoch;
                  quorum.highWatermark = described.highWatermark;
                  const auto take = [](const auto& from, auto& to) {
                    for (const auto& state : from)
                      to.push_back({state.replicaId, state.replicaDirectoryId, state.logEndOffset,
                                    state.lastFetchTimestamp, state.lastCaughtUpTimestamp});
                  };
                  take(described.currentVoters, quorum.voters);
                  take(described.observers, quorum.observers);
                  quorum.nodes = response->nodes;
                  (*done)(std::move(quorum));
                }));
}

}  // namespace klamm::broker
