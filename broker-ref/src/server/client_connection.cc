#include "server/client_connection.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/check.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "protocol/18_api_versions.h"
#include "protocol/field_versions.h"
#include "server/api_versions.h"
#include "server/client_quota_manager.h"
#include "server/request_hook.h"
#include "server/request_metrics.h"
#include "server/server.h"

namespace klamm::broker::server {
namespace {

/// Stop reading requests once this much output is unsent. Only the current response can exceed it.
constexpr std::size_t kMaxUnsent = std::size_t{256} * 1024;
/// Limits on serving buffered requests before yielding to other connections.
constexpr int kRequestsPerTurn = 16;
constexpr auto kTimePerTurn = std::chrono::milliseconds(3);
/// Maximum size of an ApiVersions request that is parsed for the client's software name and version.
constexpr std::size_t kMaxApiVersionsBytes = std::size_t{64} * 1024;
constexpr std::size_t kMaxOverlapping = 16;
/// Time for a connection beyond the limits to send its first request.
constexpr auto kTimeToIdentify = std::chrono::seconds(2);
/// Time for a client to read why its login failed.
constexpr auto kTimeToRefuse = std::chrono::seconds(1);

[[nodiscard]] bool isRequest(const Buffer& frame, protocol::ApiKey api) {
  return frame.size() >= 2 && loadBigEndian<std::int16_t>(frame.data()) == static_cast<std::int16_t>(api);
}

}  // namespace

/// Sends one response. The responding thread encodes it, but only the loop touches the connection's state.
class ClientConnection::Target final : public FrameTarget {
 public:
  Target(const std::shared_ptr<ClientConnection>& owner, net::Loop& loop, Log requests, RequestContext context)
      : owner_(owner),
        connection_(owner->connection_),
        loop_(loop),
        requests_(std::move(requests)),
        context_(std::move(context)),
        requestThrottle_(owner->requestThrottle(context_)),
        metrics_(owner->server_->options_.metrics),
        requestBytes_(owner->receivedBytes_) {
    if (!owner->queued_.empty()) queueEntry_ = &owner->queued_.emplace_back();
  }

  [[nodiscard]] const RequestContext& context() const noexcept { return context_; }

  void respond(protocol::ConstMessage body, std::int16_t version) override {
    auto frame = protocol::encodeResponseFrame(context_.api, body, version, context_.correlationId);
    if (!frame) {
      close(frame.error());
      return;
    }
    if (metrics_ != nullptr) count(frame->size(), errorsIn(body, version));
    reportErrors(body, version);
    logRequest("");
    finish(*std::move(frame));
  }

  void sendFrame(BufferChain frame) override {
    if (metrics_ != nullptr) count(frame.size(), {});
    logRequest("");
    finish(std::move(frame));
  }

  void skipResponse() override {
    if (metrics_ != nullptr) count(0, {});
    logRequest(" no response");
    finish({});
  }

  void close(Error reason) override {
    if (metrics_ != nullptr) count(0, {{reason.code(), 1}});
    logRequest(" closed");
    if (const auto connection = connection_.lock()) connection->close(std::move(reason));
  }

  void whenClientEnds(InlineFunction<void(), 64> ended) override {
    if (const auto owner = owner_.lock()) owner->clientEnded_ = std::move(ended);
  }

  void admitNextProduce() override {
    const auto owner = owner_.lock();
    if (owner == nullptr || hasAdmitted_) return;
    hasAdmitted_ = true;
    if (queueEntry_ == nullptr) queueEntry_ = &owner->queued_.emplace_back();
    owner->onRequestDone();
  }

  void throttle(Millis time) override {
    const auto pause = [weak = owner_, time] {
      if (const auto owner = weak.lock()) owner->throttleFor(time);
    };
    if (loop_.runsHere()) {
      pause();
      return;
    }
    (void)loop_.post(pause);
  }

  Millis requestThrottle() const override { return requestThrottle_; }

 private:
  void finish(BufferChain frame) {
    if (const auto connection = connection_.lock(); connection && queueEntry_ == nullptr && !frame.empty())
      (void)connection->send(std::exchange(frame, {}));
    auto finished = [weak = owner_, queueEntry = queueEntry_, isCurrentRequest = !hasAdmitted_,
                     frame = std::move(frame)]() mutable {
      const auto owner = weak.lock();
      if (owner == nullptr) return;
      if (queueEntry != nullptr) {
        KLAMM_CHECK(!queueEntry->has_value());  // a request gets one response
        *queueEntry = std::move(frame);
        owner->sendQueuedSoon();
      }
      if (isCurrentRequest) owner->onRequestDone();
    };
    if (loop_.runsHere()) {
      finished();
      return;
    }
    (void)loop_.post(std::move(finished));
  }

  void count(std::uint64_t responseBytes, ErrorCounts errors) const {
    const Duration time = systemClock().now() - context_.received;  // a request may end while its loop is destroyed
    metrics_->add(
        context_.listener, context_.api,
        {.time = time, .requestBytes = requestBytes_, .responseBytes = responseBytes, .errors = std::move(errors)});
  }

  void logRequest(const char* outcome) const {
    if (!requests_.enabled(LogLevel::Info)) return;
    const double took = std::chrono::duration<double, std::milli>(loop_.now() - context_.received).count();
    requests_.info("request {}({}) v{} client={} from={}{} took={:.3f}ms{}", protocol::apiInfo(context_.api).name,
                   static_cast<int>(context_.api), context_.apiVersion,
                   context_.clientId.empty() ? "-" : shortened(context_.clientId), context_.remote.toString(),
                   context_.principal == Principal()
                       ? ""
                       : formatted(" principal={}:{}", context_.principal.type, context_.principal.name),
                   took, outcome);
  }

  std::weak_ptr<ClientConnection> owner_;
  std::weak_ptr<net::Connection> connection_;
  net::Loop& loop_;
  Log requests_;  // disabled unless --log-requests
  RequestContext context_;
  Millis requestThrottle_;
  RequestMetrics* metrics_;
  std::size_t requestBytes_;
  std::optional<BufferChain>* queueEntry_ =
      nullptr;  // slot in the owner's queue, or null to send the response directly
  bool hasAdmitted_ = false;
};

ClientConnection::ClientConnection(Server& server, const ListenerConfig& listener,
                                   const std::shared_ptr<net::Connection>& connection)
    : server_(&server),
      connection_(connection),
      listener_(listener.name),
      ip_(connection->remote().host),
      protocol_(listener.protocol),
      opened_(server.transport_.loop().now()),
      principals_(listener.principals),
      throttle_(server.transport_.loop(), [this] { endThrottle(); }) {
  if (authenticates(protocol_)) sasl_.emplace(listener.mechanisms);
}

void ClientConnection::onFrame(net::Connection& connection, Buffer frame) {
  if (server_ == nullptr) return;
  const ClientLogScope logScope(ip_);
  const net::Loop& loop = server_->transport_.loop();
  received_ = loop.now();
  receivedBytes_ = sizeof(std::int32_t) + frame.size();
  busy_ = true;
  serving_ = true;
  if (queued_.empty() || (isRequest(frame, protocol::ApiKey::Produce) && !(sasl_ && sasl_->hasExpired(received_))))
    serveFrame(connection, frame);
  else
    deferred_ = std::move(frame);
  serving_ = false;
  if (connection.isClosed() || server_ == nullptr) return;
  spentInTurn_ += loop.now() - received_;
  ++servedInTurn_;
  if (servedInTurn_ >= kRequestsPerTurn || spentInTurn_ >= kTimePerTurn) endTurn();
  if (!mayKeepReading(connection)) {
    paused_ = true;
    connection.pauseReading();
  }
}

/// Yields to other connections before serving more of this client's requests.
void ClientConnection::endTurn() {
  turnEnded_ = true;
  (void)server_->transport_.loop().post([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self == nullptr) return;
    self->turnEnded_ = false;
    self->servedInTurn_ = 0;
    self->spentInTurn_ = {};
    self->continueReading();
  });
}

bool ClientConnection::mayKeepReading(const net::Connection& connection) const {
  return !busy_ && !turnEnded_ && !throttle_.isSet() && queued_.size() < kMaxOverlapping &&
         connection.queuedBytes() <= kMaxUnsent;
}

void ClientConnection::continueReading() {
  if (serving_ || !paused_ || server_ == nullptr) return;
  const auto connection = connection_.lock();
  if (connection == nullptr || !mayKeepReading(*connection)) return;
  paused_ = false;
  connection->resumeReading();
}

void ClientConnection::onDrained(net::Connection&) { continueReading(); }

/// A client that has only closed its sending side still gets the responses to its Produce requests.
void ClientConnection::onPeerEnded(net::Connection& connection) {
  if (queued_.empty()) return;
  paused_ = true;
  connection.pauseReading();
}

void ClientConnection::serveFrame(net::Connection& connection, const Buffer& frame) {
  if (awaitsBroker_) {
    const auto first = protocol::parseRequest(frame);
    if (!first || !server_->admitPeer(*this, first->header.clientId.value_or(""))) {
      refuse();
      return;
    }
    awaitsBroker_ = false;
  }
  if (!sasl_ && !certificateUser_ && !connection.peerSubject().empty()) {
    auto user =
        principals_.nameOfSubject(connection.peerSubject() == net::kEmptySubject ? "" : connection.peerSubject());
    if (!user) {
      connection.close(user.error());
      return;
    }
    certificateUser_ = *std::move(user);
  }
  if (stage_ == Stage::Negotiating) enter(connection, sasl_ ? Stage::Authenticating : Stage::Ready);
  if (sasl_ && authenticate(connection, frame)) return;
  auto request = protocol::parseRequest(frame);
  if (!request) {
    connection.close(request.error());
    return;
  }
  serveRequest(connection, *request);
}

void ClientConnection::enter(net::Connection& connection, Stage stage) {
  if (stage == stage_) return;
  if (stage_ == Stage::Ready) stageBegan_ = received_;
  kStages.move(stage_, stage);
  connection.setMaxFrame(limitsOf(stage_, protocol_, server_->options_.limits).maxFrame);
}

bool ClientConnection::authenticate(net::Connection& connection, const Buffer& frame) {
  auto verdict = sasl_->onFrame(frame, received_, server_->transport_.loop().clock());
  if (!verdict.isHandled) return false;
  for (const auto api : {protocol::ApiKey::SaslHandshake, protocol::ApiKey::SaslAuthenticate}) {
    if (isRequest(frame, api)) countUnhandled(api, verdict.failure.code(), verdict.response.size());
  }
  if (verdict.failure) {
    refuseLater(std::move(verdict.response), std::move(verdict.failure));
    return true;
  }
  enter(connection, sasl_->isLoggedIn() ? Stage::Ready : Stage::Authenticating);
  if (!verdict.response.empty()) (void)connection.send(std::move(verdict.response));
  onRequestDone();
  return true;
}

/// The delay slows down guessing. The request stays pending, so nothing more is read.
void ClientConnection::refuseLater(BufferChain response, Error failure) {
  net::Loop& loop = server_->transport_.loop();
  struct Refusal {
    BufferChain response;
    Error failure;
  };
  const auto refusal = std::make_shared<Refusal>(Refusal{std::move(response), std::move(failure)});
  loop.schedule(loop.now() + server_->options_.limits.failureDelay, [weak = connection_, refusal, &loop] {
    const auto connection = weak.lock();
    if (connection == nullptr) return;
    if (!refusal->response.empty()) (void)connection->send(std::move(refusal->response));
    connection->closeWhenSent(std::move(refusal->failure), loop.now() + kTimeToRefuse);
  });
}

void ClientConnection::serveRequest(net::Connection& connection, const protocol::RequestFrame& request) {
  // Only ApiVersions is served without a login.
  KLAMM_CHECK(stage_ == Stage::Ready ||
              protocol::ApiKey{request.header.requestApiKey} == protocol::ApiKey::ApiVersions);
  const HandlerEntry* handler = request.api == nullptr ? nullptr : server_->handlers_.find(request.api->key);
  if (handler == nullptr) {
    serveWithoutHandler(connection, request);
    return;
  }
  if (!request.api->stableVersions.contains(request.version())) {
    if (request.api->key == protocol::ApiKey::ApiVersions) {
      rejectApiVersions(connection, request);
      return;
    }
    countUnhandled(request.api->key, ErrorCode::UnsupportedVersion, 0);
    connection.close(Error(ErrorCode::UnsupportedVersion,
                           formatted("{} request with unsupported version {}", request.api->name, request.version())));
    return;
  }
  if (request.api->key == protocol::ApiKey::ApiVersions) noteSoftware(request);
  auto target = std::make_shared<Target>(shared_from_this(), server_->transport_.loop(), server_->options_.requests,
                                         contextOf(connection, request));
  const RequestContext& context = target->context();
  const std::shared_ptr<FrameTarget> frameTarget = std::move(target);  // keeps `context` alive after the response
  server_->runHandler_(*handler, context, request.body, frameTarget);
  chargeRequestTime(context);
}

void ClientConnection::serveWithoutHandler(net::Connection& connection, const protocol::RequestFrame& request) {
  if (request.isPrivate() && server_->options_.servePrivate) {
    const auto send = [weak = weak_from_this()](const Result<BufferChain>& frame) {
      if (const auto self = weak.lock()) self->sendPrivateResponse(frame);
    };
    const bool isServed = server_->options_.servePrivate(request, send);
    if (isServed) return;
  }
  connection.close(Error(ErrorCode::UnsupportedVersion,
                         formatted("request with unsupported API key {}", request.header.requestApiKey)));
}

void ClientConnection::sendPrivateResponse(const Result<BufferChain>& frame) {
  const auto connection = connection_.lock();
  if (connection == nullptr) return;
  if (!frame) {
    connection->close(frame.error());
    return;
  }
  (void)connection->send(*frame);
  onRequestDone();
}

/// KIP-511: tells a newer client which versions it may use.
void ClientConnection::rejectApiVersions(net::Connection& connection, const protocol::RequestFrame& request) {
  const auto frame =
      protocol::encodeResponse(unsupportedApiVersions(server_->handlers_), /*version=*/0, request.header.correlationId);
  if (!frame) {
    connection.close(frame.error());
    return;
  }
  countUnhandled(request.api->key, ErrorCode::UnsupportedVersion, frame->size());
  (void)connection.send(*frame);
  onRequestDone();
}

void ClientConnection::countUnhandled(protocol::ApiKey api, ErrorCode error, std::uint64_t responseBytes) const {
  if (server_->options_.metrics == nullptr) return;
  RequestMetrics::Sample sample{server_->transport_.loop().now() - received_, receivedBytes_, responseBytes};
  if (error != ErrorCode::None) sample.errors[error] = 1;
  server_->options_.metrics->add(listener_, api, sample);
}

void ClientConnection::noteSoftware(const protocol::RequestFrame& request) {
  if (!protocol::versions::api_versions_request::kClientSoftwareName.contains(request.version())) return;
  if (request.body.size() > kMaxApiVersionsBytes) return;
  auto body = protocol::decode<protocol::ApiVersionsRequest>(request.body, request.version());
  if (!body || !isSoftwareName(body->clientSoftwareName) || !isSoftwareName(body->clientSoftwareVersion)) return;
  softwareName_ = std::move(body->clientSoftwareName);
  softwareVersion_ = std::move(body->clientSoftwareVersion);
}

RequestContext ClientConnection::contextOf(const net::Connection& connection,
                                           const protocol::RequestFrame& request) const {
  RequestContext context;
  context.listener = listener_;
  if (const auto& user = sasl_ ? sasl_->user() : certificateUser_) context.principal.name = *user;
  context.remote = connection.remote();
  context.local = connection.local();
  context.clientId = request.header.clientId.value_or("");
  context.softwareName = softwareName_;
  context.softwareVersion = softwareVersion_;
  context.api = request.api->key;
  context.apiVersion = request.version();
  context.correlationId = request.header.correlationId;
  context.received = received_;
  context.authorizer = server_->authorizer_;
  context.whenClosed = whenClosed_;
  context.connection = connection_;
  context.size = request.body.size();
  return context;
}

void ClientConnection::onRequestDone() {
  busy_ = false;
  clientEnded_ = {};
  continueReading();
}

/// One advance of the high watermark can complete several requests. This sends their responses in one write.
void ClientConnection::sendQueuedSoon() {
  if (server_ == nullptr || isSendPosted_) return;
  isSendPosted_ = true;
  (void)server_->transport_.loop().post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->sendQueued();
  });
}

void ClientConnection::sendQueued() {
  isSendPosted_ = false;
  const auto connection = connection_.lock();
  if (connection == nullptr || connection->isClosed()) return;
  BufferChain ready;
  while (!queued_.empty() && queued_.front()) {
    ready.add(*queued_.front());
    queued_.pop_front();
  }
  if (!ready.empty()) (void)connection->send(std::move(ready));
  if (queued_.empty() && !deferred_.empty()) onFrame(*connection, std::exchange(deferred_, {}));
  continueReading();
}

void ClientConnection::onClosed(net::Connection&, const Error& reason) {
  if (server_ == nullptr) return;
  // Do not log a disconnect between requests, or our own shutdown.
  const bool quiet = reason.code() == ErrorCode::Cancelled || (reason.code() == ErrorCode::NetworkException && !busy_);
  const ClientLogScope logScope(ip_);
  if (!quiet) server_->log_.warn("closed connection from {} on listener {}: {}", ip_, listener_, reason.message());
  throttle_.cancel();
  Server* server = server_;
  server_ = nullptr;
  sasl_.reset();  // the server owns its mechanisms
  server->forget(*this, ip_);
  if (auto ended = std::exchange(clientEnded_, {})) ended();
  const std::function<void()> closed = std::move(*whenClosed_);
  whenClosed_.reset();  // the callback must find the requests' weak pointers expired
  if (closed) closed();
}

void ClientConnection::checkIdle(TimePoint now) {
  const auto connection = connection_.lock();
  if (connection == nullptr || server_ == nullptr) return;
  if (awaitsBroker_ && now - opened_ >= kTimeToIdentify) {
    closeAsExcess();
    return;
  }
  if ((busy_ || !queued_.empty()) && !connection->hasPeerEnded()) return;
  if (auto ended = std::exchange(clientEnded_, {})) {
    ended();
    return;
  }
  const ConnectionLimits& limits = server_->options_.limits;
  if (now - connection->lastActive() >= limits.idle) {
    connection->close(Error(ErrorCode::RequestTimedOut, "idle for longer than connections.max.idle.ms"));
    return;
  }
  if (stage_ != Stage::Ready && now - stageBegan_ >= limitsOf(stage_, protocol_, limits).deadline) {
    // Cancelled is not logged. Controllers watch a broker's port without logging in.
    const ErrorCode code = sasl_ && !sasl_->hasBegun() ? ErrorCode::Cancelled : ErrorCode::RequestTimedOut;
    connection->close(Error(code, sasl_ ? "the login took too long" : "timed out waiting for a request"));
  }
}

void ClientConnection::shutDown(TimePoint deadline) {
  server_ = nullptr;
  throttle_.cancel();
  sasl_.reset();
  sendQueued();
  if (const auto connection = connection_.lock())
    connection->closeWhenSent(Error(ErrorCode::Cancelled, "the broker is shutting down"), deadline);
}

void ClientConnection::requireBroker(std::string excess, Millis delay) {
  throttledUntil_ = opened_ + delay;
  excess_ = std::move(excess);
  awaitsBroker_ = true;
  if (const auto connection = connection_.lock()) connection->setMaxFrame(kMaxApiVersionsBytes);
}

void ClientConnection::closeAsExcess() {
  if (const auto connection = connection_.lock()) connection->close(Error(ErrorCode::PolicyViolation, excess_));
}

/// Logins and the traffic between brokers are exempt from the request quota.
bool ClientConnection::hasRequestQuota(const RequestContext& request) const {
  const ClientQuotaManager* quotas = server_ == nullptr ? nullptr : server_->quotas_;
  if (quotas == nullptr || !quotas->isEnabled(QuotaType::Request) || stage_ != Stage::Ready) return false;
  return !server_->isPeer(listener_, request.clientId) ||
         !request.holds(Operation::ClusterAction, ResourceType::Cluster, image::kClusterName);
}

Millis ClientConnection::requestThrottle(const RequestContext& request) const {
  return hasRequestQuota(request) ? server_->quotas_->throttleTime(QuotaType::Request, request, received_) : Millis(0);
}

void ClientConnection::chargeRequestTime(const RequestContext& request) const {
  if (!hasRequestQuota(request)) return;
  const TimePoint now = server_->transport_.loop().now();
  const std::chrono::duration<double, std::centi> percent = now - request.received;
  server_->quotas_->record(QuotaType::Request, request, percent.count(), now);
}

void ClientConnection::throttleFor(Millis time) {
  const auto connection = connection_.lock();
  if (server_ == nullptr || connection == nullptr) return;
  throttledUntil_ = std::max(throttledUntil_, server_->transport_.loop().now() + time);
  throttle_.setAt(throttledUntil_);
  paused_ = true;
  connection->pauseReading();
}

void ClientConnection::endThrottle() {
  if (awaitsBroker_) {
    closeAsExcess();
    return;
  }
  continueReading();
}

/// A client that is refused at once would reconnect at once.
void ClientConnection::refuse() {
  if (throttledUntil_ <= received_) {
    closeAsExcess();
    return;
  }
  throttle_.setAt(throttledUntil_);
}

}  // namespace klamm::broker::server
