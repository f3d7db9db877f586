#include "client/network/broker_connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <new>
#include <utility>

#include "base/bytes.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "client/network/advertised_address.h"
#include "protocol/field_versions.h"
#include "protocol/frame.h"

namespace klamm::client {
namespace {

/// Maximum calls queued on one connection. More than this indicates a runaway caller.
constexpr std::size_t kMaxWaiting = 10'000;
/// The frame limit until the peer has shown that it speaks the Kafka protocol.
constexpr std::size_t kMaxFrameBeforeReady = 1024 * 1024;

/// A connection attempt that takes longer than this logs a warning, so that users get feedback within a second.
constexpr Millis kSlowConnect{900};

constexpr const char* kChannelNames[] = {"general", "fetch", "coordinator"};

Error noResponse() { return {ErrorCode::RequestTimedOut, "no response in time"}; }

Error withLoginAdvice(const Error& reason, const ClientSettings& settings) {
  return {reason.code(),
          fmt::format("{} at the first request; if the broker requires a login, set security.protocol={}",
                      causeOf(reason), settings.tls ? "SASL_SSL" : "SASL_PLAINTEXT")};
}

ConnectionState::Timing timingOf(const ClientSettings& settings) {
  return {{settings.reconnectBackoff, settings.reconnectBackoffMax},
          {settings.connectionSetupTimeout, settings.connectionSetupTimeoutMax}};
}

/// A request can be large, so a lack of memory fails only that request.
Result<BufferChain> encode(Call& call, std::int16_t version, std::int32_t correlationId, const std::string& clientId) {
  try {
    return call.encode(version, correlationId, clientId);
  } catch (const std::bad_alloc&) {
    return fail(ErrorCode::NetworkException, "out of memory");
  }
}

}  // namespace

BrokerConnection::BrokerConnection(ConnectionOwner& owner, NodeId node, Channel channel)
    : owner_(owner), node_(node), channel_(channel), state_(timingOf(owner.settings())) {}

std::string BrokerConnection::address() const {
  const auto endpoint = owner_.endpointOf(node_, channel_);
  if (endpoint) return endpoint->toString();
  // The owner has forgotten the node. Bootstrap addresses have the ids -1, -2, ...
  const auto& bootstrap = owner_.settings().bootstrap;
  const auto index = static_cast<std::size_t>(-1 - node_);
  return index < bootstrap.size() ? bootstrap[index].toString() : fmt::format("node {}", node_);
}

std::string BrokerConnection::name() const {
  return fmt::format(
      "{} ({})", address(),
      node_ < 0 ? "bootstrap" : fmt::format("node {}, {}", node_, kChannelNames[static_cast<std::size_t>(channel_)]));
}

std::string BrokerConnection::whyUnreachable(const Error& reason) const {
  return causeWithoutAddress(address(), reason);
}

// ---- From any thread -----------------------------------------------------------------------------------------------

void BrokerConnection::submit(Submission submission) {
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    const TimePoint now = owner_.loop().now();
    if (closed_) {
      failedCalls.push_back({std::move(submission.call), *closed_});
    } else if (waiting_.empty() && canSendLocked(now)) {
      sendLocked(std::move(submission), failedCalls);
    } else if (waiting_.size() >= kMaxWaiting) {
      failedCalls.push_back({std::move(submission.call),
                             Error(ErrorCode::NetworkException, "too many requests are waiting for one broker")});
    } else {
      waiting_.push_back(std::move(submission));
      try {
        wakeByLocked(nextWakeLocked());
      } catch (...) {  // nothing would send or fail the call, so drop it after releasing the lock
        submission = std::move(waiting_.back());
        waiting_.pop_back();
        throw;
      }
    }
  }
  if (failedCalls.empty()) return;
  auto late = std::make_shared<FailedCalls>(std::move(failedCalls));
  if (!owner_.loop().post([self = shared_from_this(), late] { self->failCalls(std::move(*late)); }) && !late->empty()) {
    failCalls(std::move(*late));
  }
}

void BrokerConnection::connect() {
  MutexLock lock(mutex_);
  if (closed_ || state_.state() != ConnectionState::State::Disconnected) return;
  wantsConnection_ = true;
  wakeByLocked(std::max(owner_.loop().now(), state_.retryAt()));
}

void BrokerConnection::disconnect(Error reason) {
  MutexLock lock(mutex_);
  if (socket_) socket_->close(std::move(reason));  // onClosed does the rest
}

void BrokerConnection::disconnectIfIdle(Error reason) {
  MutexLock lock(mutex_);
  if (socket_ && inFlight_.size() == 0 && waiting_.empty()) socket_->close(std::move(reason));
}

ConnectionStatus BrokerConnection::status() const {
  MutexLock lock(mutex_);
  return {.ready = state_.isReady(),
          .inFlight = inFlight_.size(),
          .waiting = waiting_.size(),
          .retryAt = state_.retryAt(),
          .throttledUntil = throttledUntil_,
          .lastFailure = lastFailure_};
}

ConnectionState::State BrokerConnection::state() const {
  MutexLock lock(mutex_);
  return state_.state();
}

bool BrokerConnection::failing() const {
  MutexLock lock(mutex_);
  return state_.failures() > 0;
}

// ---- Sending -------------------------------------------------------------------------------------------------------

bool BrokerConnection::canSendLocked(TimePoint now) const {
  return state_.isReady() && inFlight_.size() < owner_.settings().maxInFlight && throttledUntil_ <= now &&
         !inFlight_.awaitsWrite() && !isSessionEndingLocked();
}

/// Runs under the lock so that the in-flight order matches the wire order.
void BrokerConnection::sendLocked(Submission submission, FailedCalls& failedCalls) {
  Call& call = *submission.call;
  const TimePoint now = owner_.loop().now();
  const TimePoint stalledAt = now + call.options().timeout;
  wakeByLocked(std::min(stalledAt, call.options().deadline));
  const auto version = versions_->choose(call.key(), call.minVersion(), call.maxVersion());
  if (!version) {
    failedCalls.push_back({std::move(submission.call), version.error()});
    return;
  }
  const std::int32_t id = nextCorrelationId_;
  auto frame = encode(call, *version, id, owner_.settings().clientId);
  if (!frame) {
    failedCalls.push_back({std::move(submission.call), withNeededRelease(frame.error(), call, *version)});
    return;
  }
  nextCorrelationId_ = id == std::numeric_limits<std::int32_t>::max() ? 0 : id + 1;
  if (!call.options().expectsResponse) discardsResponses_ = true;
  logRequest(call.key(), *version, id, *frame);
  inFlight_.push({.correlationId = id,
                  .version = *version,
                  .stalledAt = stalledAt,
                  .call = std::move(submission.call),
                  .anyNode = submission.anyNode,
                  .sentAt = now});
  startStallChecksLocked();
  // If this fails, the connection is closing and onClosed fails the in-flight calls.
  if (writeLocked(*std::move(frame))) completeWrittenLocked();
}

/// Posts under the lock, so that the calls complete in their order. A closed socket has discarded its queue.
void BrokerConnection::completeWrittenLocked() {
  if (!inFlight_.awaitsWrite() || socket_->queuedBytes() != 0 || socket_->isClosed()) return;
  owner_.loop().post([call = inFlight_.takeWritten()] { call->complete(); });
}

void BrokerConnection::onDrained(net::Connection& connection) {
  const TimePoint now = owner_.loop().now();
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    if (socket_.get() != &connection || !inFlight_.awaitsWrite()) return;
    completeWrittenLocked();
    flushLocked(now, failedCalls);
    if (!waiting_.empty()) wakeByLocked(nextWakeLocked());
  }
  if (ConnectionLog& stalls = owner_.connectionLog(); stalls.awaitsResponse())
    stalls.responded(address(), protocol::ApiKey::Produce, Millis(0), now);
  failCalls(std::move(failedCalls));
}

void BrokerConnection::flushLocked(TimePoint now, FailedCalls& failedCalls) {
  while (!waiting_.empty() && canSendLocked(now)) {
    Submission first = std::move(waiting_.front());
    waiting_.pop_front();
    sendLocked(std::move(first), failedCalls);
  }
}

void BrokerConnection::failCalls(FailedCalls failedCalls) {
  for (FailedCall& ended : failedCalls) {
    if (ended.error)
      ended.call->fail(std::move(ended.error));
    else
      ended.call->complete();
  }
}

// ---- Time (loop thread) --------------------------------------------------------------------------------------------

/// Ensures that drive() runs by `when`. Deadlines usually increase, so the existing timer is usually enough.
void BrokerConnection::wakeByLocked(TimePoint when) {
  if (when >= armedFor_) return;
  owner_.loop().post([self = shared_from_this()] { self->arm(); });  // arm() blocks on the lock that we hold
  armedFor_ = when;
}

void BrokerConnection::arm() {
  TimePoint when;
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    when = armedFor_;
  }
  owner_.loop().cancel(timer_);
  if (when <= owner_.loop().now()) {
    drive();
    return;
  }
  if (when == TimePoint::max()) return;
  // The timer keeps the connection alive, so its calls still finish if the owner drops a broker that left the cluster.
  timer_ = owner_.loop().schedule(when, [self = shared_from_this()] { self->drive(); });
}

void BrokerConnection::drive() {
  FailedCalls failedCalls;
  bool connectNow = false;
  bool late = false;
  bool logInNow = false;
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    const TimePoint now = owner_.loop().now();
    armedFor_ = TimePoint::max();
    expireWaitingLocked(now, failedCalls);
    for (auto& call : inFlight_.abandonExpired(now)) failedCalls.push_back({std::move(call), noResponse()});
    late = inFlight_.isStalled(now) || negotiationDeadline_ <= now;
    if (!late) {
      flushLocked(now, failedCalls);
      connectNow = (wantsConnection_ || !waiting_.empty()) && state_.mayConnect(now);
      logInNow = mustLogInAgainLocked() && throttledUntil_ <= now;
    }
  }
  if (late) handleLoss(noResponse());
  if (logInNow) logIn();
  if (connectNow && hasFreshCertificates()) startConnecting(failedCalls);
  {
    MutexLock lock(mutex_);
    if (!closeIdleLocked(owner_.loop().now())) wakeByLocked(nextWakeLocked());
  }
  failCalls(std::move(failedCalls));
}

/// On a ready connection, a call keeps its place in the line, unless another broker can serve it.
TimePoint BrokerConnection::expiryLocked(const Submission& waiting) const {
  const TimePoint deadline = waiting.call->options().deadline;
  return state_.isReady() && !waiting.anyNode ? deadline : std::min(deadline, waiting.waitsUntil);
}

void BrokerConnection::expireWaitingLocked(TimePoint now, FailedCalls& failedCalls) {
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    if (expiryLocked(*at) > now) {
      ++at;
      continue;
    }
    const Error& cause = at->lastFailure ? at->lastFailure : lastFailure_;
    failedCalls.push_back(
        {std::move(at->call), Error(ErrorCode::RequestTimedOut, cause ? causeOf(cause) : "connection timed out")});
    at = waiting_.erase(at);
  }
}

/// Closes the connection if it was idle for connections.max.idle.ms. Returns true if it did.
bool BrokerConnection::closeIdleLocked(TimePoint now) {
  const Duration idle = owner_.settings().connectionsMaxIdle;
  if (idle <= Duration::zero() || !state_.isReady() || inFlight_.size() != 0 || !waiting_.empty()) return false;
  if (isLoggingIn_ || now - socket_->lastActive() < idle) return false;
  owner_.log().debug("connection to broker closed: idle");
  state_.retired();
  std::exchange(socket_, nullptr)->close(Error(ErrorCode::Cancelled, "idle"));
  return true;
}

TimePoint BrokerConnection::earliestWaitingLocked() const {
  TimePoint earliest = TimePoint::max();
  for (const Submission& submission : waiting_) earliest = std::min(earliest, expiryLocked(submission));
  return earliest;
}

TimePoint BrokerConnection::nextWakeLocked() const {
  TimePoint when = std::min(inFlight_.nextExpiry(), negotiationDeadline_);
  if (!waiting_.empty()) when = std::min(when, earliestWaitingLocked());
  const Duration idle = owner_.settings().connectionsMaxIdle;
  if (isLoggingIn_ || awaitsCertificates_) return when;
  if (state_.isReady()) {
    const std::size_t limit = isSessionEndingLocked() || inFlight_.awaitsWrite() ? 1 : owner_.settings().maxInFlight;
    if (!waiting_.empty() && inFlight_.size() < limit) when = std::min(when, throttledUntil_);
    if (idle > Duration::zero()) {
      const TimePoint now = owner_.loop().now();
      const bool isBusy = inFlight_.size() != 0 || !waiting_.empty();
      when = std::min(when, isBusy ? now + idle : std::max(socket_->lastActive() + idle, now + Millis(1)));
    }
  } else if (state_.state() == ConnectionState::State::Disconnected && (wantsConnection_ || !waiting_.empty())) {
    when = std::min(when, state_.retryAt());
  }
  return when;
}

// ---- Setting up ----------------------------------------------------------------------------------------------------

void BrokerConnection::startConnecting(FailedCalls& failedCalls) {
  const auto endpoint = owner_.endpointOf(node_, channel_);
  if (!endpoint) {
    giveUpWaiting(Error(ErrorCode::NetworkException, fmt::format("node {} is not known", node_)), failedCalls);
    return;
  }
  const ClientSettings& settings = owner_.settings();
  MutexLock lock(mutex_);
  if (closed_ || state_.state() != ConnectionState::State::Disconnected) return;
  wantsConnection_ = false;
  discardsResponses_ = false;
  session_.reset();
  host_ = endpoint->host;
  net::ConnectionOptions options;
  options.socket = {.sendBuffer = settings.sendBuffer,
                    .receiveBuffer = settings.receiveBuffer,
                    .loopbackCongestion = settings.loopbackCongestion,
                    .maxUnsent = settings.maxUnsent};
  options.maxFrame = kMaxFrameBeforeReady;
  options.tls = settings.tls;
  options.route = settings.route;
  options.firstAddress = attempts_++;
  setupTimeout_ = state_.connecting(owner_.random());
  socket_ = owner_.transport().connect(*endpoint, options, owner_.loop().now() + setupTimeout_, shared_from_this());
  scheduleSlowConnectWarning(socket_.get(), owner_.loop().now() + kSlowConnect);
}

void BrokerConnection::onOpen(net::Connection& connection) {
  {
    MutexLock lock(mutex_);
    if (socket_.get() != &connection) return;
    state_.opened();
    ++owner_.counters().created;
    // As in Java, a connection that needs a login is still being set up.
    negotiationDeadline_ =
        owner_.loop().now() + (owner_.settings().sasl ? setupTimeout_ : owner_.settings().requestTimeout);
    wakeByLocked(negotiationDeadline_);
  }
  negotiate(protocol::ApiVersionsRequest::kVersions.last);
}

void BrokerConnection::negotiate(std::int16_t version) {
  protocol::ApiVersionsRequest request = apiVersionsRequest();
  if (auto cluster = owner_.clusterToConfirm(node_);
      cluster && protocol::versions::api_versions_request::kClusterId.contains(version)) {
    request.clusterId = *std::move(cluster);
    request.nodeId = node_;
  }
  confirmsCluster_ = request.clusterId.has_value();
  MutexLock lock(mutex_);
  if (!socket_) return;
  negotiationVersion_ = version;
  negotiationId_ = nextCorrelationId_++;
  auto frame = protocol::encodeRequest(request, version, negotiationId_, owner_.settings().clientId);
  if (!frame) {
    socket_->close(frame.error());
    return;
  }
  logRequest(protocol::ApiKey::ApiVersions, version, negotiationId_, *frame);
  (void)writeLocked(*std::move(frame));  // onClosed reports any failure
}

/// A broker that does not support our version returns error 35 in the v0 format. Since Kafka 2.4, it also lists the
/// ApiVersions versions that it supports (KIP-511).
void BrokerConnection::onVersions(const Buffer& frame) {
  std::int16_t version = 0;
  std::int32_t expectedId = 0;
  std::shared_ptr<net::Connection> socket;
  {
    MutexLock lock(mutex_);
    version = negotiationVersion_;
    expectedId = negotiationId_;
    socket = socket_;
  }
  constexpr std::size_t kHeader = sizeof(std::int32_t);
  ByteReader reader(frame);
  const auto id = reader.read<std::int32_t>();
  const auto code = reader.read<std::int16_t>();
  if (!id || *id != expectedId) {
    socket->close(Error(ErrorCode::MalformedResponse, "the first response does not match any request"));
    return;
  }
  const bool unsupported = code && errorFromWire(*code) == ErrorCode::UnsupportedVersion;
  const auto response =
      protocol::decode<protocol::ApiVersionsResponse>(frame.slice(kHeader), unsupported ? 0 : version);
  if (unsupported && version > 0) {
    std::int16_t next = 0;
    if (response) {
      for (const auto& api : response->apiKeys) {
        if (api.apiKey == static_cast<std::int16_t>(protocol::ApiKey::ApiVersions))
          next = std::min<std::int16_t>(api.maxVersion, version - 1);
      }
    }
    negotiate(std::max<std::int16_t>(next, 0));
    return;
  }
  if (!response) {
    socket->close(response.error());
    return;
  }
  if (response->errorCode != ErrorCode::None) {
    socket->close(errorAbout(response->errorCode, "negotiating versions"));
    if (response->errorCode == ErrorCode::RebootstrapRequired && owner_.settings().rebootstrap) owner_.rebootstrap();
    return;
  }
  auto versions = std::make_shared<const NodeVersions>(*response);
  owner_.versionsLearned(node_, versions);
  owner_.connectionLog().reached(node_, address(), owner_.loop().now());
  {
    MutexLock lock(mutex_);
    if (socket_ != socket) return;
    versions_ = std::move(versions);
    if (response->throttleTimeMs > 0)
      throttledUntil_ = std::max(throttledUntil_, owner_.loop().now() + Millis(response->throttleTimeMs));
  }
  if (owner_.logins() != nullptr && !session_) {
    logIn();
    return;
  }
  becomeReady(socket);
}

void BrokerConnection::becomeReady(const std::shared_ptr<net::Connection>& socket) {
  FailedCalls failedCalls;
  bool isNew = false;
  {
    MutexLock lock(mutex_);
    if (socket_ != socket) return;
    isNew = !state_.isReady();
    if (isNew) state_.ready();
    lastFailure_ = Error();
    negotiationDeadline_ = TimePoint::max();
    socket_->setMaxFrame(owner_.settings().maxResponse);
    logInAgainAt_ = BootTime::max();  // even the shortest session carries the waiting calls
    flushLocked(owner_.loop().now(), failedCalls);
    wakeByLocked(nextWakeLocked());
    logInAgainAt_ = session_.value_or(BootTime::max());
  }
  failCalls(std::move(failedCalls));
  if (isNew) owner_.connectionReady(channel_);
}

// ---- Responses and losses (loop thread) ----------------------------------------------------------------------------

void BrokerConnection::onFrame(net::Connection& connection, Buffer frame) {
  owner_.counters().incomingBytes += sizeof(std::int32_t) + frame.size();
  Result<InFlightRequests::Request> request = fail(ErrorCode::None);
  {
    MutexLock lock(mutex_);
    if (socket_.get() != &connection) return;
    if (state_.isReady() || isLoggingIn_) {
      const auto id = protocol::correlationIdOf(frame);
      if (id && discardsResponses_ && !inFlight_.contains(*id)) return;
      request = id ? inFlight_.takeMatching(*id) : Result<InFlightRequests::Request>(fail(id.error()));
      if (!request) {
        socket_->close(request.error());
        return;
      }
    }
  }
  if (!request) {
    onVersions(frame);
    return;
  }
  onResponse(*std::move(request), frame);
}

void BrokerConnection::onFrameBegun(net::Connection& connection, BytesView front) {
  Call* call = nullptr;
  std::int16_t version = 0;
  {
    MutexLock lock(mutex_);
    const auto id = protocol::correlationIdOf(front);
    if (socket_.get() != &connection || !state_.isReady() || !id) return;
    const InFlightRequests::Request* request = inFlight_.awaiting(*id);
    if (request == nullptr) return;
    call = request->call.get();  // safe: only this thread removes calls
    version = request->version;
  }
  call->begun(front, version);
}

void BrokerConnection::onResponse(InFlightRequests::Request request, const Buffer& frame) {
  const Call::Outcome outcome = request.call->decode(frame, request.version);
  hasResponded_ = true;
  logResponse(request, outcome, frame.size());
  if (request.anyNode ? outcome.refusal != ErrorCode::None : suggestsIsolation(outcome.refusal))
    owner_.requestRefused(node_);
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    const TimePoint now = owner_.loop().now();
    if (state_.isReady()) attempts_ = 0;
    if (outcome.throttleMs > 0) throttledUntil_ = std::max(throttledUntil_, now + Millis(outcome.throttleMs));
    if (request.call->options().mayBeHeld) inFlight_.restartTimeouts(now);
    if (outcome.throttleMs > 0) inFlight_.extendTimeouts(Millis(outcome.throttleMs));
    if (outcome.broken && socket_)
      socket_->close(outcome.broken);
    else
      flushLocked(now, failedCalls);
    if ((!waiting_.empty() && throttledUntil_ > now) || mustLogInAgainLocked()) wakeByLocked(throttledUntil_);
  }
  request.call->complete();
  failCalls(std::move(failedCalls));
}

void BrokerConnection::onClosed(net::Connection& connection, const Error& reason) {
  {
    MutexLock lock(mutex_);
    if (socket_.get() != &connection) return;
  }
  handleLossUnlessRenewed(reason);
}

void BrokerConnection::logLoss(const Error& reason, bool wasReady, bool wasLoggingIn) const {
  if (reason.context().starts_with(kCannotLogIn))
    owner_.log().warn("{}", reason.context());
  else if (wasLoggingIn && reason.code() != ErrorCode::Cancelled)
    owner_.log().warn("{}{}: {}", kCannotLogIn, address(), whyUnreachable(reason));
  else if (wasReady && node_ < 0 && reason.code() == ErrorCode::Cancelled)
    owner_.log().debug("closed the bootstrap connection to {}", address());
  else if (wasReady)
    owner_.log().info("broker {}: disconnected: {}", name(), reason.message());
  else if (reason.code() != ErrorCode::Cancelled)
    owner_.connectionLog().unreachable(address(), whyUnreachable(reason), owner_.loop().now());
}

void BrokerConnection::handleLoss(Error reason, bool keepsWaiting) {
  reason = owner_.explainFailure(node_, std::move(reason));
  FailedCalls failedCalls;
  std::vector<Submission> rerouted;
  bool wasReady = false;
  bool wasLoggingIn = false;
  bool mayNeedLogin = false;
  {
    MutexLock lock(mutex_);
    if (!socket_ || closed_) return;
    wasReady = state_.isReady();
    wasLoggingIn = isLoggingIn_;
    // This is all that a SASL listener does to a client that does not log in.
    mayNeedLogin = wasReady && node_ < 0 && !hasResponded_ && inFlight_.size() > 0 &&
                   owner_.settings().sasl == nullptr && reason.code() == ErrorCode::NetworkException;
    if (mayNeedLogin) reason = withLoginAdvice(reason, owner_.settings());
    auto kept = keepsWaiting ? std::optional(std::exchange(waiting_, {})) : std::nullopt;
    handleLossLocked(reason, owner_.loop().now(), failedCalls, rerouted);
    if (kept) {
      waiting_.swap(*kept);
      wakeByLocked(nextWakeLocked());
    }
    lastFailure_ = wasReady ? Error() : reason;
  }
  logLoss(reason, wasReady && !mayNeedLogin, wasLoggingIn);
  owner_.connectionLost(node_, reason);
  failCalls(std::move(failedCalls));
  for (Submission& submission : rerouted) owner_.submitElsewhere(std::move(submission));
}

/// Fails the in-flight calls in order, then the waiting ones. Reroutes unsent calls that any node can serve.
void BrokerConnection::handleLossLocked(const Error& reason, TimePoint now, FailedCalls& failedCalls,
                                        std::vector<Submission>& rerouted) {
  auto sent = inFlight_.takeAll();
  auto unsent = std::exchange(waiting_, {});
  socket_->close(reason);
  socket_.reset();
  state_.disconnected(now, owner_.random());
  if (std::exchange(isLoggingIn_, false)) state_.loginFailed(now);
  logInAgainAt_ = BootTime::max();
  negotiationDeadline_ = TimePoint::max();
  throttledUntil_ = {};
  const bool keepsReason = reason.fatal() || reason.code() == ErrorCode::NetworkException;
  const Error why = keepsReason ? reason : Error(ErrorCode::NetworkException, reason.message());
  for (auto& request : sent) {
    const bool late = request.stalledAt <= now;
    failedCalls.push_back({std::move(request.call), late ? noResponse() : why});
  }
  rerouteOrFail(std::move(unsent), why, failedCalls, rerouted);
}

void BrokerConnection::rerouteOrFail(std::deque<Submission> waiting, const Error& why, FailedCalls& failedCalls,
                                     std::vector<Submission>& rerouted) {
  for (Submission& submission : waiting) {
    if (submission.anyNode && !why.fatal()) {
      submission.lastFailure = why;
      rerouted.push_back(std::move(submission));
    } else {
      failedCalls.push_back({std::move(submission.call), why});
    }
  }
}

void BrokerConnection::giveUpWaiting(const Error& why, FailedCalls& failedCalls) {
  std::vector<Submission> rerouted;
  std::deque<Submission> unsent;
  {
    MutexLock lock(mutex_);
    wantsConnection_ = false;
    unsent = std::exchange(waiting_, {});
  }
  rerouteOrFail(std::move(unsent), why, failedCalls, rerouted);
  for (Submission& submission : rerouted) owner_.submitElsewhere(std::move(submission));
}

void BrokerConnection::releaseAnyNodeCalls(const Error& why) {
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    for (auto& call : inFlight_.abandonAnyNodeCalls()) failedCalls.push_back({std::move(call), why});
  }
  failCalls(std::move(failedCalls));
  rerouteAnyNodeCalls(why);
}

void BrokerConnection::rerouteAnyNodeCalls(const Error& why) {
  std::deque<Submission> unsent;
  {
    MutexLock lock(mutex_);
    for (Submission& submission : std::exchange(waiting_, {}))
      (submission.anyNode ? unsent : waiting_).push_back(std::move(submission));
  }
  for (Submission& submission : unsent) {
    submission.lastFailure = why;
    owner_.submitElsewhere(std::move(submission));
  }
}

std::unique_ptr<Call> BrokerConnection::takeOldestCall() {
  const MutexLock lock(mutex_);
  std::unique_ptr<Call> call = inFlight_.takeOldest();
  if (call != nullptr || waiting_.empty()) return call;
  call = std::move(waiting_.front().call);
  waiting_.pop_front();
  return call;
}

/// Allocates nothing, because it also ends a client that has run out of memory.
void BrokerConnection::shutDown(const Error& reason) {
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    closed_ = reason;
    if (socket_) std::exchange(socket_, nullptr)->close(reason);
    if (state_.state() != ConnectionState::State::Disconnected) state_.retired();
  }
  owner_.loop().cancel(timer_);
  while (const std::unique_ptr<Call> call = takeOldestCall()) {
    try {
      call->fail(reason);
    } catch (const std::bad_alloc&) {  // the other calls must still end
    }
  }
}

}  // namespace klamm::client
