// Fails, drops and holds requests and responses, and records requests in the journal.

#include <algorithm>
#include <functional>
#include <list>
#include <utility>

#include "faults/decorators.h"
#include "faults/error_response.h"
#include "faults/fault_request_handler.h"
#include "faults/journal.h"
#include "faults/request_summary.h"
#include "faults/share_requests.h"
#include "handlers/broker_context.h"
#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/03_metadata.h"
#include "protocol/field_versions.h"
#include "protocol/frame.h"
#include "replica/fetch_service.h"
#include "work/timer.h"

namespace klamm::broker::faults {
namespace {

using protocol::ApiKey;
using server::Dispatch;

/// A node closes the connection of a request that would exceed this limit.
constexpr std::size_t kMaxHeld = 1024;
/// In the order of Action.
constexpr const char* kActionNames[] = {"fail-request",  "fail-response", "hold-request",
                                        "hold-response", "drop-request",  "drop-response"};

/// Clients ignore a Metadata response without brokers, including its errors.
void addBrokers(const Dispatch& dispatch, protocol::MetadataResponse& response) {
  if (protocol::versions::metadata_response::kClusterId.contains(dispatch.request.apiVersion))
    response.clusterId = dispatch.broker.clusterId;
  for (const auto& [id, broker] : dispatch.broker.image->brokers()) {
    const image::BrokerEndpoint* endpoint = broker.endpoint(dispatch.request.listener);
    if (broker.fenced || endpoint == nullptr) continue;
    response.brokers.push_back(
        {id, endpoint->host.empty() ? dispatch.request.local.host : endpoint->host, endpoint->port});
  }
}

/// Fails if the only way to report the error is to close the connection.
[[nodiscard]] Result<BufferChain> errorFrame(const Dispatch& dispatch, ErrorCode error) {
  const protocol::ApiInfo& api = protocol::apiInfo(dispatch.request.api);
  std::int16_t version = dispatch.request.apiVersion;
  const std::shared_ptr<void> request(api.request->create(), api.request->destroy);
  const std::shared_ptr<void> response(api.response->create(), api.response->destroy);
  KLAMM_TRY(protocol::decodeInto({request.get(), api.request}, dispatch.body, version));
  if (api.key == ApiKey::ApiVersions && error == ErrorCode::UnsupportedVersion) version = 0;  // KIP-511
  const bool isOneWay = api.key == ApiKey::Produce && static_cast<protocol::ProduceRequest*>(request.get())->acks == 0;
  if (isOneWay || !fillErrorResponse({request.get(), api.request}, {response.get(), api.response}, version, error))
    return fail(error, "injected fault");
  if (api.key == ApiKey::Metadata) addBrokers(dispatch, *static_cast<protocol::MetadataResponse*>(response.get()));
  return protocol::encodeResponseFrame(api.key, {response.get(), api.response}, version,
                                       dispatch.request.correlationId);
}

/// An empty frame means that the request gets no response.
void respond(const Dispatch& dispatch, const Result<BufferChain>& frame) {
  if (!frame) {
    dispatch.target->close(frame.error());
    return;
  }
  if (frame->empty()) {
    dispatch.target->skipResponse();
    return;
  }
  dispatch.target->sendFrame(*frame);
}

/// Returns the session of an incremental fetch, or nullopt for any other request.
[[nodiscard]] std::optional<std::int32_t> continuedSession(const Dispatch& dispatch) {
  if (dispatch.request.api != ApiKey::Fetch) return std::nullopt;
  const auto fetch = protocol::decode<protocol::FetchRequest>(dispatch.body, dispatch.request.apiVersion);
  return fetch && fetch->sessionEpoch > 0 ? std::optional(fetch->sessionId) : std::nullopt;
}

void drop(const Dispatch& dispatch) { dispatch.target->close(Error(ErrorCode::NetworkException, "injected fault")); }

/// Returns the summary of a request, with the sorted names of all its topics.
[[nodiscard]] RequestSummary resolvedSummary(const Dispatch& dispatch) {
  const protocol::MessageInfo* type = protocol::apiInfo(dispatch.request.api).request;
  const std::shared_ptr<void> request(type->create(), type->destroy);
  if (!protocol::decodeInto({request.get(), type}, dispatch.body, dispatch.request.apiVersion)) return {};
  RequestSummary summary = summarize({request.get(), type});
  if (const auto session = continuedSession(dispatch)) {
    for (const SessionPartitionKey& key : dispatch.broker.fetches.sessions().keysOf(*session)) {
      summary.topics.push_back(key.topic);
      summary.topicIds.push_back(key.topicId);
    }
  }
  for (const share::PartitionId& id : sharePartitionsOf(dispatch)) summary.topicIds.push_back(id.topic);
  for (const Uuid& id : summary.topicIds)
    if (const image::TopicImage* topic = dispatch.broker.image->topic(id)) summary.topics.push_back(topic->name);
  std::erase(summary.topics, "");
  std::sort(summary.topics.begin(), summary.topics.end());
  summary.topics.erase(std::unique(summary.topics.begin(), summary.topics.end()), summary.topics.end());
  return summary;
}

/// Returns whether a request concerns the topic and the group of a fault.
[[nodiscard]] bool matchesTopicAndGroup(const RequestFault& fault, const Dispatch& dispatch) {
  if (fault.topic == 0 && fault.group == 0) return true;
  const RequestSummary summary = resolvedSummary(dispatch);
  const auto contains = [](const std::vector<std::string>& names, std::uint64_t hash) {
    return hash == 0 ||
           std::any_of(names.begin(), names.end(), [hash](const auto& name) { return nameHash(name) == hash; });
  };
  return contains(summary.topics, fault.topic) && contains(summary.groups, fault.group);
}

/// Passes a handler's response to a callback on the loop instead of sending it. Threading: any thread.
class ResponseCapture final : public server::ResponseTarget, public std::enable_shared_from_this<ResponseCapture> {
 public:
  using Callback = std::function<void(const Result<BufferChain>&)>;
  ResponseCapture(Dispatch dispatch, Callback callback)
      : dispatch_(std::move(dispatch)), loop_(dispatch_.broker.loop), callback_(std::move(callback)) {}

  void respond(protocol::ConstMessage body, std::int16_t version) override {
    dispatch_.target->reportErrors(body, version);
    frame_ = protocol::encodeResponseFrame(dispatch_.request.api, body, version, dispatch_.request.correlationId);
    deliver();
  }
  void skipResponse() override { deliver(); }
  void close(Error reason) override { dispatch_.target->close(std::move(reason)); }
  void whenClientEnds(InlineFunction<void(), 64> ended) override { dispatch_.target->whenClientEnds(std::move(ended)); }
  void throttle(Millis time) override { dispatch_.target->throttle(time); }
  Millis requestThrottle() const override { return dispatch_.target->requestThrottle(); }

 private:
  void deliver() {
    (void)loop_.post([self = shared_from_this()] {
      self->whenClientEnds({});  // the handler has finished
      self->callback_(self->frame_);
    });
  }

  Dispatch dispatch_;
  net::Loop& loop_;
  Callback callback_;
  Result<BufferChain> frame_ = BufferChain();
};

/// Returns false on a controller listener, and after the node has closed.
[[nodiscard]] bool isOpenBroker(const BrokerContext& context) { return context.retention != nullptr; }

class RequestFaultHook final : public server::RequestHook {
 public:
  RequestFaultHook(net::Loop& loop, FaultContext node)
      : faultTable_(*node.faultTable), slot_(node.slot), journal_(node.journal), timer_(loop, [this] { poll(); }) {}
  ~RequestFaultHook() override { dropHeld(); }

  bool intercept(const Dispatch& dispatch) override {
    if (isOpenBroker(dispatch.broker)) expiration_.catchUp(dispatch.broker);
    if (dispatch.request.clientId == kInjectorClientId) return false;
    std::uint32_t skipped = 0;  // the serial of the last fault that skipped this request
    while (faultTable_.hasRequestFaults) {
      const std::optional<MatchedFault> match = oldestMatch(dispatch, skipped);
      if (!match) break;
      if (match->skips()) {
        if (claim(*match)) skipped = match->countdown.serial;
        continue;
      }
      // An incremental fetch omits unchanged partitions, so the error could not be reported for them. End the session,
      // which makes the client send a full fetch.
      if (match->error != ErrorCode::None && !concernsWholeRequest(match->error) && continuedSession(dispatch)) {
        record(dispatch, "", ErrorCode::FetchSessionIdNotFound);
        respond(dispatch, errorFrame(dispatch, ErrorCode::FetchSessionIdNotFound));
        return true;
      }
      if (!claim(*match)) continue;
      record(dispatch, kActionNames[static_cast<std::size_t>(match->action)], match->error);
      apply(*match, dispatch);
      return true;
    }
    record(dispatch, "", ErrorCode::None);
    return false;
  }

  bool servePrivate(BrokerContext& broker, const protocol::RequestFrame& request, server::SendResponse send) override {
    if (!isOpenBroker(broker) || request.header.clientId != kInjectorClientId) return false;
    faultRequests_.serve(broker, request, std::move(send));
    return true;
  }
  void close() override { dropHeld(); }

 private:
  /// A copy of a fault. It is guaranteed to be consistent only if claim() succeeds.
  struct MatchedFault {
    RequestFault* fault;
    RequestFault::Countdown countdown;
    Action action;
    ErrorCode error;
    std::uint32_t count;
    ApiKey api;
    [[nodiscard]] bool skips() const { return countdown.remaining > count; }
    [[nodiscard]] bool isReleased() const { return fault->countdown.load().serial != countdown.serial; }
  };
  struct HeldRequest {
    MatchedFault match;
    Dispatch dispatch;
    std::function<void()> resume;
  };

  void record(const Dispatch& dispatch, const char* fault, ErrorCode injected) {
    if (journal_ == nullptr || faultTable_.senderOf(dispatch.request.clientId) != kClientSlot) return;
    RequestSummary summary = resolvedSummary(dispatch);
    const bool hasGroup = namesGroups(dispatch.request.api) && !summary.groups.empty();
    const std::uint64_t number = journal_->add({.api = dispatch.request.api,
                                                .node = faultTable_.ids[slot_],
                                                .clientId = dispatch.request.clientId,
                                                .group = hasGroup ? summary.groups.front() : "",
                                                .detail = std::move(summary.detail),
                                                .fault = fault,
                                                .topics = std::move(summary.topics)});
    journal_->setError(number, injected);
    if (injected != ErrorCode::None) return;
    dispatch.target->onError = [journal = journal_, number](ErrorCode error) { journal->setError(number, error); };
  }

  [[nodiscard]] bool selects(const RequestFault& fault, const Dispatch& dispatch) const {
    const server::RequestContext& request = dispatch.request;
    const bool isApi =
        fault.api == request.api || (fault.api == ApiKey::ShareAcknowledge && isAcknowledgingFetch(dispatch));
    if (!isApi || (fault.node != kAnySlot && fault.node != slot_)) return false;
    if (fault.client != 0) return fault.client == nameHash(request.clientId);
    const bool isForControllers = (protocol::apiInfo(request.api).listeners & protocol::kBrokerListener) == 0;
    return isForControllers || faultTable_.senderOf(request.clientId) == kClientSlot;
  }

  [[nodiscard]] std::optional<MatchedFault> oldestMatch(const Dispatch& dispatch, std::uint32_t after) const {
    std::optional<MatchedFault> oldest;
    for (RequestFault& fault : faultTable_.requests) {
      const RequestFault::Countdown countdown = fault.countdown;
      if (countdown.remaining == 0 || countdown.serial <= after ||
          (oldest && oldest->countdown.serial < countdown.serial))
        continue;
      if (selects(fault, dispatch) && matchesTopicAndGroup(fault, dispatch))
        oldest = MatchedFault{.fault = &fault,
                              .countdown = countdown,
                              .action = fault.action,
                              .error = fault.error,
                              .count = fault.count,
                              .api = fault.api};
    }
    return oldest;
  }

  [[nodiscard]] static bool claim(MatchedFault match) {
    RequestFault::Countdown next = match.countdown;
    if (match.skips() || match.count != kUnlimited) --next.remaining;
    return match.fault->countdown.compare_exchange_strong(match.countdown, next);
  }

  /// After an error in a partition, the client uses the session's next epoch. So the broker must see the request.
  static void failSharePartitions(const MatchedFault& match, const Dispatch& dispatch) {
    const Result<BufferChain> frame = dispatch.request.api == ApiKey::ShareFetch
                                          ? shareFetchErrorFrame(dispatch, match.error, match.api == ApiKey::ShareFetch)
                                          : errorFrame(dispatch, match.error);
    const Dispatch stripped = withoutRecords(dispatch, /*keepsAcknowledgements=*/match.action == Action::FailResponse);
    stripped.serve(std::make_shared<ResponseCapture>(
        dispatch, [dispatch, frame](const Result<BufferChain>&) { respond(dispatch, frame); }));
  }

  void apply(const MatchedFault& match, const Dispatch& dispatch) {
    const bool hasShareSession = match.api == ApiKey::ShareFetch || match.api == ApiKey::ShareAcknowledge;
    if (hasShareSession && match.error != ErrorCode::None && !concernsWholeRequest(match.error)) {
      failSharePartitions(match, dispatch);
      return;
    }
    switch (match.action) {
      case Action::FailRequest:
        respond(dispatch, errorFrame(dispatch, match.error));
        return;
      case Action::FailResponse:
        dispatch.serve(std::make_shared<ResponseCapture>(
            dispatch, [dispatch, frame = errorFrame(dispatch, match.error)](const Result<BufferChain>&) {
              respond(dispatch, frame);
            }));
        return;
      case Action::DropRequest:
        drop(dispatch);
        return;
      case Action::DropResponse:
        dispatch.serve(std::make_shared<ResponseCapture>(dispatch, [dispatch](const auto&) { drop(dispatch); }));
        return;
      case Action::HoldRequest:
        hold(match, dispatch, [dispatch] { dispatch.serve(dispatch.target); });
        return;
      case Action::HoldResponse:
        dispatch.serve(
            std::make_shared<ResponseCapture>(dispatch, [this, match, dispatch](const Result<BufferChain>& frame) {
              hold(match, dispatch, [dispatch, frame] { respond(dispatch, frame); });
            }));
        return;
    }
  }

  void hold(const MatchedFault& match, const Dispatch& dispatch, std::function<void()> resume) {
    if (match.isReleased()) {
      resume();
      return;
    }
    if (held_.size() >= kMaxHeld) {
      dispatch.target->close(Error(ErrorCode::IllegalState, "too many requests are being held"));
      return;
    }
    held_.push_back({match, dispatch, std::move(resume)});
    ++match.fault->held[slot_];
    if (!timer_.isSet()) timer_.setAfter(kPollInterval);
  }

  void poll() {
    held_.remove_if([this](const HeldRequest& held) {
      if (!held.match.isReleased()) return false;
      if (held.match.fault->dropsHeld)
        drop(held.dispatch);
      else
        held.resume();
      --held.match.fault->held[slot_];
      return true;
    });
    if (!held_.empty()) timer_.setAfter(kPollInterval);
  }

  void dropHeld() {
    for (const HeldRequest& held : held_) --held.match.fault->held[slot_];
    held_.clear();
  }

  FaultTable& faultTable_;
  Slot slot_;
  Journal* journal_;
  ExpirationRunner expiration_{faultTable_};
  FaultRequestHandler faultRequests_{{.faultTable = &faultTable_, .slot = slot_}, expiration_};
  std::list<HeldRequest> held_;
  Timer timer_;
};

}  // namespace

std::unique_ptr<server::RequestHook> makeRequestFaults(net::Loop& loop, FaultContext node) {
  return std::make_unique<RequestFaultHook>(loop, node);
}

}  // namespace klamm::broker::faults
