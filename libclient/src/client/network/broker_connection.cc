// One connection to one broker, over a series of sockets. It corresponds to one node's share of Java's NetworkClient.
// Any thread may submit a call, and writes it itself if the connection is free. Events run on the I/O thread's loop.
//
// Each socket is Connecting (TCP and TLS), then Negotiating (ApiVersions and the SASL login), then Ready. A call waits
// in `waiting_` until it can be written, and then in `inFlight_`. An any-node call, such as Metadata, may move to
// another broker. A call has two limits. Its deadline fails only that call. Its timeout (request.timeout.ms) means that
// the connection has stalled, and closes it.
//
// Invariants:
// - Calls are written in the order of submission. Each ends exactly once: on the loop unless that has stopped, and
//   without the lock, because its callback may submit again.
// - One timer runs drive(). Whoever creates an earlier deadline calls wakeByLocked(). nextWakeLocked() returns a past
//   time only if drive() can act on it, or the loop would spin.
// - Events and callbacks can arrive after their socket was closed or replaced. They compare it with `socket_` first, so
//   that they cannot affect its successor.
// - After shutDown() sets `closed_`, no socket is opened and drive() does nothing.

#include "client/network/broker_connection.h"

#include <algorithm>
#include <limits>
#include <new>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/format.h"
#include "base/health_board.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "client/network/advertised_address.h"
#include "client/network/sasl_client_authenticator.h"
#include "client/network/tls_reloader.h"
#include "protocol/field_versions.h"
#include "protocol/frame.h"
#include "security/login/login_manager.h"

namespace klamm::client {
namespace {

/// Maximum calls queued on one connection. More than this indicates a runaway caller.
constexpr std::size_t kMaxWaiting = 10'000;
/// The frame limit until the peer has shown that it speaks the Kafka protocol.
constexpr std::size_t kMaxFrameBeforeReady = 1024 * 1024;

/// A consumer slows its commits down long before this limit.
constexpr std::size_t kMaxWaitingForCoordinator = 100'000;
/// A connection attempt that takes longer than this logs a warning, so that users get feedback within a second.
constexpr Millis kSlowConnect{900};

constexpr std::int16_t kNewestApiVersions = protocol::ApiVersionsRequest::kVersions.last;
/// librdkafka begins with this version, so every service copes with it.
constexpr std::int16_t kSafeApiVersions = 3;

Error noResponse() { return {ErrorCode::RequestTimedOut, "no response in time"}; }

Error withLoginAdvice(const Error& reason, const ClientSettings& settings) {
  return {reason.code(), formatted("{} at the first request; if the broker requires a login, set security.protocol={}",
                                   causeOf(reason), settings.tls ? "SASL_SSL" : "SASL_PLAINTEXT")};
}

/// Returns the error of the calls on a connection that was lost for this reason.
Error callErrorOf(const Error& reason) {
  // Callers retry after NetworkException, so every transient cause gets that code. A fatal one, such as a refused
  // login, keeps its own. The prefix keeps a failed name lookup recognizable.
  if (reason.fatal() || reason.code() == ErrorCode::NetworkException) return reason;
  const std::string_view prefix = reason.code() == ErrorCode::ResolveFailed ? kCannotResolve : "";
  return {ErrorCode::NetworkException, std::string(prefix) + causeOf(reason)};
}

ConnectionState::Timing timingOf(const ClientSettings& settings) {
  return {.reconnect = {settings.reconnectBackoff, settings.reconnectBackoffMax},
          .setup = {settings.connectionSetupTimeout, settings.connectionSetupTimeoutMax}};
}

Duration maxIdleOf(const ClientSettings& settings, Channel channel) {
  // A consumer rarely uses its general connections, and closes them early. A NAT may forget an idle connection
  // silently, and the next request on it would then cost a full timeout.
  return channel == Channel::General && settings.generalMaxIdle ? *settings.generalMaxIdle
                                                                : settings.connectionsMaxIdle;
}

/// Returns the version of ApiVersions to try after the broker has refused `refused`.
std::int16_t fallbackVersion(const protocol::ApiVersionsResponse& response, std::int16_t refused) noexcept {
  // Without a hint, use version 0, which every broker has. Always go below the refused version, or a broker that lists
  // it would keep us asking forever.
  std::int16_t next = 0;
  for (const auto& api : response.apiKeys) {
    if (api.apiKey == static_cast<std::int16_t>(protocol::ApiKey::ApiVersions))
      next = std::min<std::int16_t>(api.maxVersion, refused - 1);
  }
  return std::max<std::int16_t>(next, 0);
}

/// A request can be large, so a lack of memory fails only that request.
Result<BufferChain> encode(Call& call, std::int16_t version, std::int32_t correlationId, const std::string& clientId) {
  try {
    return call.encode(version, correlationId, clientId);
  } catch (const std::bad_alloc&) {
    return fail(ErrorCode::NetworkException, "out of memory");
  }
}

/// A login takes several requests. Java counts it as a part of the connection's setup.
Duration loginTimeout(const ClientSettings& settings) {
  return std::max<Duration>(settings.requestTimeout, settings.connectionSetupTimeout);
}

}  // namespace

BrokerConnection::BrokerConnection(ConnectionOwner& owner, NodeId node, Channel channel)
    : owner_(owner),
      node_(node),
      channel_(channel),
      clock_(owner.loop().clock()),
      reporter_(owner, node, channel),
      state_(timingOf(owner.settings())) {}

// ---- From any thread -----------------------------------------------------------------------------------------------

void BrokerConnection::submit(Submission submission) {
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    const TimePoint now = owner_.loop().now();
    // A call is written at once only if none waits, because it must not overtake them. The queue is bounded, so that a
    // broker that hangs cannot make it use up all memory. Bursts of asynchronous commits need the larger limit.
    if (closed_) {
      failedCalls.push_back({std::move(submission.call), *closed_});
    } else if (waiting_.empty() && canSendLocked(now)) {
      sendLocked(std::move(submission), failedCalls);
    } else if (isExtra(channel_) && state_.state() == ConnectionState::State::Disconnected && !wantsConnection_ &&
               waiting_.empty()) {
      // The call would wait for an attempt that may hang, while the usual connection works.
      failedCalls.push_back(
          {std::move(submission.call), Error(ErrorCode::NetworkException, "the connection is closed")});
    } else if (waiting_.size() >= (channel_ == Channel::Coordinator ? kMaxWaitingForCoordinator : kMaxWaiting)) {
      failedCalls.push_back({std::move(submission.call),
                             Error(ErrorCode::NetworkException, "too many requests are waiting for one broker")});
    } else {
      waiting_.push_back(std::move(submission));
      try {
        // The first call may need a connection, a login or the end of a throttle. A later one adds only its own expiry,
        // which spares us a scan of thousands of calls.
        wakeByLocked(waiting_.size() == 1 ? nextWakeLocked() : expiryLocked(waiting_.back()));
      } catch (...) {  // nothing would send or fail the call, so drop it after releasing the lock
        submission = std::move(waiting_.back());
        waiting_.pop_back();
        throw;
      }
    }
  }

  // Callbacks belong on the loop, and the caller may hold its own lock. But a loop that has stopped runs no task.
  if (failedCalls.empty()) return;
  const auto shared = std::make_shared<FailedCalls>(std::move(failedCalls));
  const bool isPosted = owner_.loop().post([shared] { failCalls(std::move(*shared)); });
  if (!isPosted) failCalls(std::move(*shared));
}

/// Asks for a connection although no call waits for one.
void BrokerConnection::connect() {
  MutexLock lock(mutex_);
  // An attempt that is under way, or has succeeded, already serves the caller.
  if (closed_ || state_.state() != ConnectionState::State::Disconnected) return;
  wantsConnection_ = true;
  wakeByLocked(std::max(owner_.loop().now(), state_.retryAt()));
}

void BrokerConnection::disconnect(Error reason) {
  MutexLock lock(mutex_);
  if (socket_) socket_->close(std::move(reason));  // onClosed does the rest
}

/// The owner calls this for a node that has left the metadata. Its calls may still succeed, so they keep it open.
void BrokerConnection::disconnectIfIdle(Error reason) {
  MutexLock lock(mutex_);
  if (discardsResponses_) return;  // with acks=0, nothing shows that the broker has read the last request
  if (socket_ && inFlight_.size() == 0 && waiting_.empty()) socket_->close(std::move(reason));
}

ConnectionStatus BrokerConnection::status() const {
  MutexLock lock(mutex_);
  return {.ready = state_.isReady(),
          .inFlight = inFlight_.size(),
          .waiting = waiting_.size(),
          .retryAt = state_.retryAt(),
          .throttledUntil = throttledUntil_,
          .lastWritten = state_.isReady() ? socket_->lastWritten() : TimePoint(),
          .roundTrip = state_.isReady() ? socket_->roundTrip() : Duration::zero(),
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
  // A throttled broker does not read until the throttle ends (KIP-219). A request without a response (acks=0) blocks
  // later ones until the kernel has it, which is the only backpressure that such requests get. A SASL session that is
  // about to end is renewed first. After its end, the broker closes the connection at any other request (KIP-368).
  return state_.isReady() && inFlight_.size() < owner_.settings().maxInFlight && throttledUntil_ <= now &&
         !inFlight_.awaitsWrite() && !session_.isRenewalDue(clock_);
}

/// Runs under the lock so that the in-flight order matches the wire order.
void BrokerConnection::sendLocked(Submission submission, FailedCalls& failedCalls) {
  KLAMM_CHECK(!inFlight_.awaitsWrite());  // a request that expects no response is always the newest
  Call& call = *submission.call;
  const TimePoint now = owner_.loop().now();
  const TimePoint stalledAt = now + call.options().timeout;
  wakeByLocked(std::min(stalledAt, call.options().deadline));

  // A call that the broker does not support, or that cannot be encoded, fails alone. The connection stays usable.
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

  advanceCorrelationIdLocked();
  // Some vendors' brokers respond despite acks=0. Such a response must not count as a protocol error.
  if (!call.options().expectsResponse) discardsResponses_ = true;
  reporter_.logRequest(call.key(), *version, id, *frame);
  inFlight_.push({.correlationId = id,
                  .version = *version,
                  .stalledAt = stalledAt,
                  .call = std::move(submission.call),
                  .anyNode = submission.isForAnyNode(),
                  .sentAt = now});
  startStallChecksLocked();

  // If this fails, the connection is closing and onClosed fails the in-flight calls.
  const Status written = writeLocked(*std::move(frame));
  if (written) completeWrittenLocked();
}

void BrokerConnection::advanceCorrelationIdLocked() noexcept {
  const bool wraps = nextCorrelationId_ == std::numeric_limits<std::int32_t>::max();
  nextCorrelationId_ = wraps ? 0 : nextCorrelationId_ + 1;
}

/// Completes a request that expects no response, once the kernel has all of it. If it succeeded while in our own
/// buffer, close() would drop its records. A closed socket has an empty queue too, but only because it has discarded
/// it. Posts under the lock, so that the calls complete in their order.
void BrokerConnection::completeWrittenLocked() {
  if (!inFlight_.awaitsWrite() || socket_->queuedBytes() != 0 || socket_->isClosed()) return;
  owner_.loop().post([call = inFlight_.takeWritten()] { call->complete(); });
}

void BrokerConnection::onDrained(net::Connection& connection) {
  const TimePoint now = owner_.loop().now();
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    // Only a request that expects no response waits for its write. Any other waits for its response.
    if (socket_.get() != &connection || !inFlight_.awaitsWrite()) return;
    completeWrittenLocked();
    flushLocked(now, failedCalls);
    // A throttle may hold back the remaining calls, and no event reports its end.
    if (!waiting_.empty()) wakeByLocked(nextWakeLocked());
  }

  // With acks=0 no response will come, so the finished write must end a stall that the log has reported. The test only
  // saves work: it is false while the log tracks no delay.
  if (ConnectionLog& stalls = owner_.connectionLog(); stalls.awaitsResponse())
    stalls.onResponse(reporter_.address(), protocol::ApiKey::Produce, Millis(0), now);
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
  for (FailedCall& failed : failedCalls) failed.call->fail(std::move(failed.error));
}

// ---- Time (loop thread) --------------------------------------------------------------------------------------------

/// Ensures that drive() runs by `deadline`. Deadlines usually increase, so the existing timer is usually enough.
void BrokerConnection::wakeByLocked(TimePoint deadline) {
  if (deadline >= armedFor_) return;
  owner_.loop().post([self = shared_from_this()] { self->arm(); });  // arm() blocks on the lock that we hold
  armedFor_ = deadline;
}

void BrokerConnection::arm() {
  TimePoint deadline;
  {
    MutexLock lock(mutex_);
    if (closed_) return;
    deadline = armedFor_;
  }

  owner_.loop().cancel(timer_);
  if (deadline <= owner_.loop().now()) {
    drive();
    return;
  }
  // drive() has run since this task was posted, and has found nothing to wait for.
  if (deadline == TimePoint::max()) return;
  // The timer keeps the connection alive, so its calls still finish if the owner drops a broker that left the cluster.
  timer_ = owner_.loop().schedule(deadline, [self = shared_from_this()] { self->drive(); });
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

    // A call whose deadline has passed fails alone. Its request stays in flight, and the response will be discarded.
    expireWaitingLocked(now, failedCalls);
    for (auto& call : inFlight_.abandonExpired(now)) failedCalls.push_back({std::move(call), noResponse()});

    // A broker responds in order, so one overdue response blocks all later ones. Only a new connection helps then, and
    // nothing more is sent on this one. The same holds if ApiVersions or a login takes too long.
    late = inFlight_.isStalled(now) || negotiationDeadline_ <= now;
    if (!late) {
      flushLocked(now, failedCalls);
      // Connect only on demand, and after the backoff. A new login is a request too, so it waits for a throttle to end.
      connectNow = (wantsConnection_ || !waiting_.empty()) && state_.mayConnect(now);
      logInNow = mustLogInAgainLocked() && throttledUntil_ <= now;
    }
  }

  // These steps call the owner or other services, so they run without the lock.
  if (late) handleLoss(noResponse());
  if (logInNow) logIn();
  if (connectNow && hasFreshCertificates()) startConnecting(failedCalls);

  {
    MutexLock lock(mutex_);
    // A connection that was closed as idle has no calls, and needs no timer.
    const bool hasClosed = closeIdleLocked(owner_.loop().now());
    if (!hasClosed) wakeByLocked(nextWakeLocked());
  }
  failCalls(std::move(failedCalls));
}

/// Returns when an unsent call fails. While there is no connection, it waits only for its timeout, so that its caller
/// can choose a broker again. On a ready connection it keeps its place until its deadline, unless another broker can
/// serve it.
TimePoint BrokerConnection::expiryLocked(const Submission& waiting) const {
  const TimePoint deadline = waiting.call->options().deadline;
  return state_.isReady() && !waiting.isForAnyNode() ? deadline : std::min(deadline, waiting.waitsUntil);
}

void BrokerConnection::expireWaitingLocked(TimePoint now, FailedCalls& failedCalls) {
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    if (expiryLocked(*at) > now) {
      ++at;
      continue;
    }
    // A call that was rerouted carries the failure of the brokers that it tried before.
    const Error& cause = at->lastFailure ? at->lastFailure : lastFailure_;
    failedCalls.push_back({std::move(at->call), timeoutAfter(cause, "no connection in time")});
    at = waiting_.erase(at);
  }
}

/// Closes the connection if it was idle for too long. Returns true if it did.
bool BrokerConnection::closeIdleLocked(TimePoint now) {
  const Duration idle = maxIdleOf(owner_.settings(), channel_);
  // A limit of zero or less means never. A connection is not idle while it is being set up, has calls or logs in again,
  // however long the socket has been silent. A JoinGroup, for example, can take minutes.
  if (idle <= Duration::zero() || !state_.isReady() || inFlight_.size() != 0 || !waiting_.empty()) return false;
  if (session_.isLoggingIn() || now - socket_->lastActive() < idle) return false;
  owner_.log().debug("connection to broker closed: idle");
  state_.onRetired();
  std::exchange(socket_, nullptr)->close(Error(ErrorCode::Cancelled, "idle"));
  return true;
}

TimePoint BrokerConnection::earliestWaitingLocked() const {
  TimePoint earliest = TimePoint::max();
  for (const Submission& submission : waiting_) earliest = std::min(earliest, expiryLocked(submission));
  return earliest;
}

TimePoint BrokerConnection::nextWakeLocked() const {
  TimePoint deadline = std::min(inFlight_.nextExpiry(), negotiationDeadline_);
  if (!waiting_.empty()) deadline = std::min(deadline, earliestWaitingLocked());
  const Duration idle = maxIdleOf(owner_.settings(), channel_);

  // The end of the login, or of reading the TLS files, wakes us. Until then drive() could not send or connect, and the
  // past times below would cause a busy loop.
  if (session_.isLoggingIn() || awaitsCertificates_) return deadline;

  if (state_.isReady()) {
    // If a waiting call has a free slot, only a throttle holds it back. Otherwise a response or a finished write sends
    // it. No slot counts as free while a new login waits for the requests in flight, or while a request that expects no
    // response is being written. drive() could send nothing then, and would run in a busy loop.
    const std::size_t limit =
        session_.isRenewalDue(clock_) || inFlight_.awaitsWrite() ? 1 : owner_.settings().maxInFlight;
    if (!waiting_.empty() && inFlight_.size() < limit) deadline = std::min(deadline, throttledUntil_);

    // A request can outlast the idle time. The socket's last activity would then give a past time, and a busy loop.
    if (idle > Duration::zero()) {
      const TimePoint now = owner_.loop().now();
      const bool isBusy = inFlight_.size() != 0 || !waiting_.empty();
      deadline = std::min(deadline, isBusy ? now + idle : std::max(socket_->lastActive() + idle, now + Millis(1)));
    }
  } else if (state_.state() == ConnectionState::State::Disconnected && (wantsConnection_ || !waiting_.empty())) {
    // Somebody needs a connection, so connect when the backoff ends.
    deadline = std::min(deadline, state_.retryAt());
  }
  return deadline;
}

// ---- Setting up ----------------------------------------------------------------------------------------------------

void BrokerConnection::startConnecting(FailedCalls& failedCalls) {
  const auto endpoint = owner_.endpointOf(node_, channel_);
  // The broker has left the metadata while these calls waited, so there is no address to try.
  if (!endpoint) {
    giveUpWaiting(Error(ErrorCode::NetworkException, formatted("node {} is not known", node_)), failedCalls);
    return;
  }

  const ClientSettings& settings = owner_.settings();
  MutexLock lock(mutex_);
  // Only a safeguard: drive() has just tested both, and only this thread changes them.
  if (closed_ || state_.state() != ConnectionState::State::Disconnected) return;
  KLAMM_CHECK(socket_ == nullptr && inFlight_.size() == 0);
  wantsConnection_ = false;
  discardsResponses_ = false;
  session_ = {};
  host_ = endpoint->host;

  net::ConnectionOptions options;
  options.socket = {.sendBuffer = settings.sendBuffer,
                    .receiveBuffer = settings.receiveBuffer,
                    .loopbackCongestion = settings.loopbackCongestion,
                    .maxUnsent = settings.maxUnsent};
  options.maxFrame = kMaxFrameBeforeReady;
  options.tls = settings.tls;
  options.route = settings.route;
  // A host may have several addresses. Each attempt starts at the next, so that a dead one cannot fail them all.
  options.firstAddress = attempts_++;

  setupTimeout_ = state_.startConnecting(owner_.random());
  socket_ = owner_.transport().connect(*endpoint, options, owner_.loop().now() + setupTimeout_, shared_from_this());
  if (!isExtra(channel_)) scheduleSlowConnectWarning(socket_.get(), owner_.loop().now() + kSlowConnect);
}

void BrokerConnection::onOpen(net::Connection& connection) {
  {
    MutexLock lock(mutex_);
    if (socket_.get() != &connection) return;
    state_.onOpened();
    ++owner_.counters().created;
    // As in Java, a connection that needs a login is still being set up.
    negotiationDeadline_ =
        owner_.loop().now() + (owner_.settings().sasl ? setupTimeout_ : owner_.settings().requestTimeout);
    wakeByLocked(negotiationDeadline_);
  }

  // Azure Event Hubs has reset connections at a version that it did not know, instead of refusing it. A restarting
  // broker resets them too, so the attempts alternate, and a success is not remembered.
  const bool fallsBack = isNewestUnanswered_;
  isNewestUnanswered_ = !fallsBack;
  // In two cases, a second request must check the cluster and node ids (KIP-1242). The older version cannot carry them,
  // and Apache Kafka checks them only after a login. There are no ids to check for a bootstrap address, before the
  // first metadata, or if the check is turned off.
  mustConfirmCluster_ = (fallsBack || owner_.logins() != nullptr) && owner_.clusterToConfirm(node_);
  negotiate(fallsBack ? kSafeApiVersions : kNewestApiVersions);
}

void BrokerConnection::negotiate(std::int16_t version) {
  protocol::ApiVersionsRequest request = apiVersionsRequest();
  // Name the broker that we expect, if the version allows it. Another broker may have taken over its address, and then
  // returns REBOOTSTRAP_REQUIRED (KIP-1242).
  if (auto cluster = owner_.clusterToConfirm(node_);
      cluster && protocol::versions::api_versions_request::kClusterId.contains(version)) {
    request.clusterId = *std::move(cluster);
    request.nodeId = node_;
  }

  MutexLock lock(mutex_);
  // Only a safeguard: the event that led here has tested the socket, and only this thread replaces it.
  if (!socket_) return;
  negotiationVersion_ = version;
  negotiationId_ = nextCorrelationId_;
  advanceCorrelationIdLocked();
  auto frame = protocol::encodeRequest(request, version, negotiationId_, owner_.settings().clientId);
  if (!frame) {
    socket_->close(frame.error());
    return;
  }
  reporter_.logRequest(protocol::ApiKey::ApiVersions, version, negotiationId_, *frame);
  (void)writeLocked(*std::move(frame));  // onClosed reports any failure
}

/// A broker that does not support our version returns error 35 in the v0 format. Since Kafka 2.4, it also lists the
/// ApiVersions versions that it supports (KIP-511).
void BrokerConnection::onVersions(const Buffer& frame) {
  isNewestUnanswered_ = false;
  std::int16_t version = 0;
  std::int32_t expectedId = 0;
  std::shared_ptr<net::Connection> socket;
  {
    MutexLock lock(mutex_);
    version = negotiationVersion_;
    expectedId = negotiationId_;
    socket = socket_;
  }

  // Read the error code first, because it decides the format of the rest. A peer that is not a Kafka broker usually
  // fails here.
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
  // There is no version below 0, so a refusal of that one ends the connection like any other error. If the refusal
  // cannot be decoded, it has no usable hint.
  if (unsupported && version > 0) {
    negotiate(response ? fallbackVersion(*response, version) : std::int16_t{0});
    return;
  }
  if (!response) {
    socket->close(response.error());
    return;
  }

  if (response->errorCode != ErrorCode::None) {
    socket->close(errorAbout(response->errorCode, "negotiating versions"));
    // The address now belongs to another broker, so our metadata is stale. metadata.recovery.strategy decides whether
    // we return to the bootstrap servers.
    if (response->errorCode == ErrorCode::RebootstrapRequired && owner_.settings().rebootstrap) owner_.rebootstrap();
    return;
  }

  auto versions = std::make_shared<const NodeVersions>(*response);
  owner_.onVersionsLearned(node_, versions);
  owner_.connectionLog().onReached(node_, reporter_.address(), owner_.loop().now());
  bool hasLoggedIn = false;
  {
    MutexLock lock(mutex_);
    // Only a safeguard: no other thread replaces the socket.
    if (socket_ != socket) return;
    hasLoggedIn = session_.hasLoggedIn();
    versions_ = std::move(versions);
    if (response->throttleTimeMs > 0)
      throttledUntil_ = std::max(throttledUntil_, owner_.loop().now() + Millis(response->throttleTimeMs));
  }

  // If we have logged in already, this was the second request, which only confirms the cluster.
  if (owner_.logins() != nullptr && !hasLoggedIn)
    logIn();
  else
    confirmClusterOrBecomeReady(socket);
}

void BrokerConnection::confirmClusterOrBecomeReady(const std::shared_ptr<net::Connection>& socket) {
  bool canConfirm = false;
  {
    MutexLock lock(mutex_);
    const std::int16_t version = versions_->choose(protocol::ApiKey::ApiVersions).value_or(0);
    canConfirm = protocol::versions::api_versions_request::kClusterId.contains(version);
  }

  // The flag is cleared, so that the response to this request makes the connection ready. A broker without the newest
  // version cannot check the ids, and we trust it.
  if (std::exchange(mustConfirmCluster_, false) && canConfirm)
    negotiate(kNewestApiVersions);
  else
    becomeReady(socket);
}

void BrokerConnection::becomeReady(const std::shared_ptr<net::Connection>& socket) {
  FailedCalls failedCalls;
  bool isNew = false;
  {
    MutexLock lock(mutex_);
    // Only a safeguard: the event that led here has tested the socket, and only this thread replaces it.
    if (socket_ != socket) return;
    KLAMM_CHECK(!session_.isLoggingIn());
    // This also runs after each renewal of the login, when the connection is Ready already.
    isNew = !state_.isReady();
    if (isNew) state_.onReady();
    lastFailure_ = Error();
    negotiationDeadline_ = TimePoint::max();
    socket_->setMaxFrame(owner_.settings().maxResponse);

    // A very short session may be due for renewal at once. Send the waiting calls first, or we would only ever log in.
    session_.suspendRenewal();
    flushLocked(owner_.loop().now(), failedCalls);
    wakeByLocked(nextWakeLocked());
    session_.scheduleRenewal();
  }

  failCalls(std::move(failedCalls));
  // The owner may then move any-node calls here that wait for another broker's handshake.
  if (isNew) owner_.onConnectionReady(channel_);
}

// ---- Renewed certificates ------------------------------------------------------------------------------------------

/// Returns false if the TLS files must be read first. drive() then runs again.
bool BrokerConnection::hasFreshCertificates() {
  TlsReloader* const reloader = owner_.tlsReloader();
  if (reloader == nullptr) return true;
  // Certificates are renewed on disk, so the files are read before connecting, unless that has just been done. The
  // generation tells handleLossUnlessRenewed() which certificates this attempt has used. The files also count as fresh
  // while a read hangs, so that it cannot block all connections.
  if (reloader->isFresh()) {
    tlsGeneration_ = reloader->generation();
    return true;
  }

  {
    MutexLock lock(mutex_);
    // drive() may run again during the read, and must not add a second waiter.
    if (std::exchange(awaitsCertificates_, true)) return false;
  }
  reloader->awaitRead([self = shared_from_this()] {
    MutexLock lock(self->mutex_);
    self->awaitsCertificates_ = false;
    self->wakeByLocked(self->owner_.loop().now());
  });
  return false;
}

/// Handles a closed socket. If the TLS handshake may have been refused, reads the files again first. If they have
/// changed, the calls wait for another attempt instead of failing. A connection that was Ready had valid certificates.
void BrokerConnection::handleLossUnlessRenewed(const Error& reason) {
  TlsReloader* const reloader = owner_.tlsReloader();
  std::shared_ptr<net::Connection> socket;
  if (reloader != nullptr) {
    MutexLock lock(mutex_);
    // With TLS 1.3, the broker checks our certificate after our handshake has ended, and may just close the connection.
    // Once the login has begun, the broker has responded to ApiVersions, so it has accepted the certificate.
    const bool mayBeRefused = state_.state() == ConnectionState::State::Negotiating && !session_.isLoggingIn() &&
                              reason.code() == ErrorCode::NetworkException;
    if (!state_.isReady() && (mayBeRefused || reason.code() == ErrorCode::TlsFailed)) socket = socket_;
  }
  // `socket` is set only if the certificates may be the cause. That implies a reloader, so the first test is redundant.
  if (reloader == nullptr || socket == nullptr) {
    handleLoss(reason);
    return;
  }

  reloader->awaitNewRead([self = shared_from_this(), reloader, socket, reason] {
    {
      MutexLock lock(self->mutex_);
      if (self->socket_ != socket) return;
    }
    if (reloader->generation() == self->tlsGeneration_) {
      self->handleLoss(reason);
      return;
    }
    self->handleLoss(Error(ErrorCode::Cancelled, "connecting again with new certificates"), /*keepsWaiting=*/true);
  });
}

// ---- Logging in ----------------------------------------------------------------------------------------------------

/// Returns true if the SASL session must be renewed now (KIP-368). That waits for the requests in flight, so that the
/// login has the connection to itself. An idle connection waits for its next call, because brokers accept a handshake
/// even after the session has ended.
bool BrokerConnection::mustLogInAgainLocked() const {
  // The session stays due during its renewal, and also after an idle close, when there is no socket to log in on.
  return state_.isReady() && !session_.isLoggingIn() && session_.isRenewalDue(clock_) && !waiting_.empty() &&
         inFlight_.size() == 0;
}

void BrokerConnection::logIn() {
  std::weak_ptr<net::Connection> socket;
  {
    MutexLock lock(mutex_);
    // Only a safeguard: both callers have just seen an open connection, on this thread.
    if (!socket_) return;
    KLAMM_CHECK(inFlight_.size() == 0);
    socket = socket_;
    session_.beginLogin();
    negotiationDeadline_ = owner_.loop().now() + loginTimeout(owner_.settings());
    wakeByLocked(negotiationDeadline_);
  }

  // The credential may take long to arrive. The callbacks remember this socket, so that they leave a later one alone.
  auto send = [weak = weak_from_this(), socket](std::unique_ptr<Call> call) {
    if (const auto self = weak.lock()) self->sendLoginRequest(socket.lock(), std::move(call));
  };
  auto done = [weak = weak_from_this(), socket](const Result<Millis>& lifetime) {
    if (const auto self = weak.lock()) self->onLoginEnded(socket.lock(), lifetime);
  };
  const auto authenticator = std::make_shared<SaslClientAuthenticator>(SaslClientAuthenticator::Options{
      .mechanism = owner_.logins()->mechanism(),
      .timeout = loginTimeout(owner_.settings()),
      .send = std::move(send),
      .done = std::move(done),
  });
  owner_.logins()->begin(this, host_, [authenticator](Result<std::unique_ptr<security::SaslClient>> client) {
    authenticator->start(std::move(client));
  });
}

void BrokerConnection::sendLoginRequest(const std::shared_ptr<net::Connection>& socket, std::unique_ptr<Call> call) {
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    // A destroyed socket is null, and would equal `socket_` while we are disconnected.
    if (!socket || socket != socket_) return;
    sendLocked({std::move(call)}, failedCalls);
  }
  failCalls(std::move(failedCalls));
}

void BrokerConnection::onLoginEnded(const std::shared_ptr<net::Connection>& socket, const Result<Millis>& lifetime) {
  bool isRenewal = false;
  {
    MutexLock lock(mutex_);
    // The connection was lost during the login. A destroyed socket is null, as `socket_` may be.
    if (!socket || socket != socket_) return;
    isRenewal = state_.isReady();
    if (lifetime) session_.completeLogin(*lifetime, clock_.bootTime(), owner_.random());
  }

  if (lifetime) {
    confirmClusterOrBecomeReady(socket);
    return;
  }

  // The broker has refused the credential, so ask its provider early for a better one. It may refuse an extra
  // connection only because it limits logins.
  if (isLoginFailure(lifetime.error().code()) && !isExtra(channel_)) owner_.logins()->onRefused();
  // A new connection may succeed where a renewal fails, for example with a token for another principal. So a failed
  // renewal counts as a lost connection, and the waiting calls get one more attempt.
  const ErrorCode code = isRenewal ? ErrorCode::NetworkException : lifetime.error().code();
  handleLoss(reporter_.loginError(code, lifetime.error()), /*keepsWaiting=*/isRenewal);
}

// ---- Responses and losses (loop thread) ----------------------------------------------------------------------------

void BrokerConnection::onFrame(net::Connection& connection, Buffer frame) {
  owner_.counters().incomingBytes += sizeof(std::int32_t) + frame.size();
  std::optional<InFlightRequests::Request> request;  // ApiVersions has none
  {
    MutexLock lock(mutex_);
    if (socket_.get() != &connection) return;
    // At any other time, only ApiVersions is outstanding, and it is not in `inFlight_`.
    if (state_.isReady() || session_.isLoggingIn()) {
      const auto id = protocol::correlationIdOf(frame);
      if (!id) {
        socket_->close(id.error());
        return;
      }

      // Some vendors' brokers respond despite acks=0. Any other response must match the oldest request, or we can no
      // longer tell which response belongs to which call.
      if (discardsResponses_ && !inFlight_.contains(*id)) return;
      auto matching = inFlight_.takeMatching(*id);
      if (!matching) {
        socket_->close(matching.error());
        return;
      }
      request = *std::move(matching);
    }
  }

  if (request)
    onResponse(*std::move(request), frame);
  else
    onVersions(frame);
}

/// Shows a call the start of its large response, so that a consumer can send its next Fetch before the rest arrives.
/// This is only an optimization: anything unexpected is left to onFrame().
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
  call->onResponseBegun(front, version);
}

void BrokerConnection::onResponse(InFlightRequests::Request request, const Buffer& frame) {
  const Call::Outcome outcome = request.call->decode(frame, request.version);
  hasResponded_ = true;
  reporter_.logResponse(request, outcome, frame.size());

  // Steer any-node calls away from a broker that may be cut off from its cluster, or their retries would all return to
  // it. For a call that had to go to this broker, most errors, such as a moved leader, say nothing about its health.
  // `refusal` is the response's first retriable error. Those that suggest isolation include a timeout, too few replicas
  // and an unavailable coordinator.
  const bool countsAgainstNode =
      request.anyNode ? outcome.refusal != ErrorCode::None : suggestsIsolation(outcome.refusal);
  if (countsAgainstNode) owner_.onRequestRefused(node_);

  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    const TimePoint now = owner_.loop().now();
    // The host serves requests, so the next attempt starts at its first address again. A response to a login does not
    // count, or a server that only accepts logins could be chosen every time.
    if (state_.isReady()) attempts_ = 0;

    // The broker reads nothing during a throttle (KIP-219), so that time must not count towards any timeout.
    if (outcome.throttleMs > 0) throttledUntil_ = std::max(throttledUntil_, now + Millis(outcome.throttleMs));
    inFlight_.restartTimeouts(now);  // they have waited for this request, on the link and in the broker
    if (outcome.throttleMs > 0) inFlight_.extendTimeouts(Millis(outcome.throttleMs));

    // After a response that cannot be decoded, we cannot trust the rest of the stream. The test of `socket_` is only a
    // safeguard: onFrame() has just checked it.
    if (outcome.broken && socket_)
      socket_->close(outcome.broken);
    else
      flushLocked(now, failedCalls);
    // No further response may come to send the calls that a throttle holds back, or to start a login that has waited
    // for this last request.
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

void BrokerConnection::handleLoss(Error reason, bool keepsWaiting) {
  // An extra connection that is refused must not stop the client, whose usual connection reports any real problem.
  if (isExtra(channel_) && reason.fatal()) reason = Error(ErrorCode::NetworkException, causeOf(reason));
  if (!isExtra(channel_)) reason = owner_.explainFailure(node_, std::move(reason));
  FailedCalls failedCalls;
  std::vector<Submission> rerouted;
  bool wasReady = false;
  bool wasLoggingIn = false;
  bool mayNeedLogin = false;
  {
    MutexLock lock(mutex_);
    // Only a safeguard against handling a loss twice: each caller has just seen a socket, and shutDown() leaves none.
    if (!socket_ || closed_) return;
    wasReady = state_.isReady();
    wasLoggingIn = session_.isLoggingIn();

    // A SASL listener responds to ApiVersions, and then just closes the connection at the first request of a client
    // that has not logged in. Suggest that cause only for a bootstrap address (a negative id) that has never responded
    // to such a request. Any other broker came from a Metadata response, which needed no login.
    mayNeedLogin = wasReady && node_ < 0 && !hasResponded_ && inFlight_.size() > 0 &&
                   owner_.settings().sasl == nullptr && reason.code() == ErrorCode::NetworkException;
    if (mayNeedLogin) reason = withLoginAdvice(reason, owner_.settings());

    // After a failed renewal of the login, or with new certificates, the next attempt may succeed. The unsent calls
    // then wait for it.
    std::optional<std::deque<Submission>> kept;
    if (keepsWaiting) kept = std::exchange(waiting_, {});
    handleLossLocked(reason, owner_.loop().now(), failedCalls, rerouted);
    if (kept) {
      waiting_.swap(*kept);
      wakeByLocked(nextWakeLocked());
    }
    // Only a failed attempt explains why later calls get no connection.
    lastFailure_ = wasReady ? Error() : reason;
  }

  // The owner learns of the loss first, so that it does not choose this broker again for the rerouted calls. A
  // connection that may lack a login is logged as a failed attempt, not as an ordinary disconnect.
  reporter_.logLoss(reason, {.wasReady = wasReady && !mayNeedLogin, .wasLoggingIn = wasLoggingIn});
  if (wasReady || !isExtra(channel_)) owner_.onConnectionLost(node_, reason);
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
  state_.onDisconnected(now, owner_.random());
  // A login is expensive for the broker, so it has a minimum backoff even if reconnect.backoff.ms is small.
  if (session_.isLoggingIn()) state_.onLoginFailed(now);
  session_ = {};
  negotiationDeadline_ = TimePoint::max();
  throttledUntil_ = {};

  // Only a request whose own time has run out reports a timeout. The others have merely lost their connection.
  const Error callError = callErrorOf(reason);
  for (auto& request : sent) {
    const bool late = request.stalledAt <= now;
    failedCalls.push_back({std::move(request.call), late ? noResponse() : callError});
  }
  rerouteOrFail(std::move(unsent), callError, failedCalls, rerouted);
}

void BrokerConnection::rerouteOrFail(std::deque<Submission> waiting, const Error& callError, FailedCalls& failedCalls,
                                     std::vector<Submission>& rerouted) {
  // A consumer closes its general connections early (generalMaxIdle), so after a change of password or certificate it
  // cannot open them again. Its other connections are still logged in, and can carry these calls.
  const bool hasOtherLogins =
      channel_ == Channel::General && owner_.settings().generalMaxIdle && isAuthenticationFailure(callError);
  for (Submission& submission : waiting) {
    // A fatal error, such as a refused login, usually comes from our own settings, so another broker would not help.
    if ((submission.isForAnyNode() && !callError.fatal()) || hasOtherLogins) {
      submission.lastFailure = callError;
      rerouted.push_back(std::move(submission));
    } else {
      failedCalls.push_back({std::move(submission.call), callError});
    }
  }
}

void BrokerConnection::giveUpWaiting(const Error& callError, FailedCalls& failedCalls) {
  std::vector<Submission> rerouted;
  std::deque<Submission> unsent;
  {
    MutexLock lock(mutex_);
    wantsConnection_ = false;
    unsent = std::exchange(waiting_, {});
  }
  rerouteOrFail(std::move(unsent), callError, failedCalls, rerouted);
  for (Submission& submission : rerouted) owner_.submitElsewhere(std::move(submission));
}

void BrokerConnection::releaseAnyNodeCalls(const Error& callError) {
  FailedCalls failedCalls;
  {
    MutexLock lock(mutex_);
    for (auto& call : inFlight_.abandonAnyNodeCalls()) failedCalls.push_back({std::move(call), callError});
  }
  failCalls(std::move(failedCalls));
  rerouteAnyNodeCalls(callError);
}

void BrokerConnection::rerouteAnyNodeCalls(const Error& callError) {
  std::deque<Submission> unsent;
  {
    MutexLock lock(mutex_);
    for (Submission& submission : std::exchange(waiting_, {})) {
      if (submission.isForAnyNode())
        unsent.push_back(std::move(submission));
      else
        waiting_.push_back(std::move(submission));
    }
  }
  for (Submission& submission : unsent) {
    submission.lastFailure = callError;
    owner_.submitElsewhere(std::move(submission));
  }
}

std::unique_ptr<Call> BrokerConnection::takeOldestCall() {
  const MutexLock lock(mutex_);
  std::unique_ptr<Call> call = inFlight_.takeOldest();
  // The calls in flight are older than the waiting ones.
  if (call != nullptr || waiting_.empty()) return call;
  call = std::move(waiting_.front().call);
  waiting_.pop_front();
  return call;
}

/// It also ends a client that has run out of memory, so a call that fails to allocate does not stop the others.
void BrokerConnection::shutDown(const Error& reason) {
  {
    MutexLock lock(mutex_);
    // Only a safeguard: the owner forgets a connection when it shuts it down.
    if (closed_) return;
    closed_ = reason;
    if (socket_) std::exchange(socket_, nullptr)->close(reason);
    if (state_.state() != ConnectionState::State::Disconnected) state_.onRetired();
  }

  owner_.loop().cancel(timer_);
  while (const std::unique_ptr<Call> call = takeOldestCall()) {
    try {
      call->fail(reason);
    } catch (const std::bad_alloc&) {  // the other calls must still end
    }
  }
}

// ---- Warnings about delays -----------------------------------------------------------------------------------------

void BrokerConnection::scheduleSlowConnectWarning(const net::Connection* attempt, TimePoint deadline) {
  owner_.loop().schedule(deadline, [this, weak = weak_from_this(), attempt] {
    const auto self = weak.lock();
    if (!self || !watchesStalls(owner_.log())) return;
    bool awaitsCredential = false;
    {
      const MutexLock lock(mutex_);
      // The attempt has failed or succeeded since.
      if (socket_.get() != attempt || state_.isReady()) return;
      // A login with no request in flight waits for our own credential provider, so the broker is not to blame.
      awaitsCredential = session_.isLoggingIn() && inFlight_.size() == 0;
    }

    const TimePoint now = owner_.loop().now();
    if (awaitsCredential) {
      reporter_.logSlowCredential();
      return;
    }
    owner_.connectionLog().onUnreachable(reporter_.address(), "no response", now, /*isStillTrying=*/true);
    scheduleSlowConnectWarning(attempt, now + ConnectionLog::kCheckInterval);
  });
}

void BrokerConnection::startStallChecksLocked() noexcept {
  // One series of checks covers all requests. They only report, so they are useless if nothing listens.
  if (checksForStalls_ || !watchesStalls(owner_.log())) return;
  try {
    checksForStalls_ = owner_.loop().post([self = shared_from_this()] { self->scheduleStallCheck(); });
  } catch (const std::bad_alloc&) {  // the next request tries again
  }
}

void BrokerConnection::scheduleStallCheck() {
  owner_.loop().schedule(owner_.loop().now() + ConnectionLog::kCheckInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->checkForStall();
  });
}

void BrokerConnection::checkForStall() {
  protocol::ApiKey api = {};
  TimePoint dueAt;
  {
    const MutexLock lock(mutex_);
    const InFlightRequests::Request* oldest = inFlight_.oldest();
    checksForStalls_ = oldest != nullptr;
    if (oldest == nullptr) return;
    api = oldest->call->key();
    // Find when the response became due. A broker may hold a Fetch for fetch.max.wait.ms, which is the amount by which
    // its timeout exceeds the usual one. A throttle or an earlier response postpones stalledAt, and with it `dueAt`.
    const Duration timeout = oldest->call->options().timeout;
    const Duration usual = api == protocol::ApiKey::Fetch ? owner_.settings().requestTimeout : timeout;
    dueAt = std::max(oldest->sentAt, oldest->stalledAt - std::min(timeout, usual));
  }

  scheduleStallCheck();
  const TimePoint now = owner_.loop().now();
  if (now - dueAt >= ConnectionLog::kCheckInterval)
    owner_.connectionLog().onWaiting(reporter_.address(), api, dueAt, now);
}

}  // namespace klamm::client
