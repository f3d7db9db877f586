#include "net/socket_connection.h"

#include <klamm/detail/cancellation.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/http_peer.h"
#include "base/platform/sockets.h"
#include "net/route.h"
#include "net/tls/failure.h"

namespace klamm::net {
namespace {

/// Per-connection I/O limits for one loop iteration. The write limit fits a typical fetch response: 1 MiB of records
/// plus headers. Splitting it would cost another iteration here and another wakeup at the peer.
constexpr int kReadsPerTurn = 4;
constexpr std::uint64_t kWritePerTurn = (1024 + 64) * 1024;

std::string systemMessage(int error) { return std::strerror(error); }

/// A broker without TLS closes the connection. Plaintext in a tunnel is the proxy's, so it must not fail any record.
Error readFailure(const Error& error, const ConnectionOptions& options) {
  const Proxy* const proxy = options.route ? options.route->proxy() : nullptr;
  if (proxy == nullptr || error.code() != ErrorCode::TlsFailed) return error;
  const std::string& text = error.context();
  if (!text.ends_with(notTls("", TlsRole::Client)) && !text.ends_with(kPortSpeaksHttp)) return error;
  return {
      ErrorCode::NetworkException,
      formatted("proxy {}: it accepted the tunnel, but then sent something other than TLS", proxy->address.toString())};
}

/// Sends or receives a little. Returns false if the socket is not ready.
Result<bool> exchangeWithProxy(ProxyHandshake& handshake, int socket) {
  std::int64_t count = 0;
  if (const std::string_view request = handshake.toSend(); !request.empty()) {
    iovec slice{const_cast<char*>(request.data()), request.size()};
    msghdr message = {};
    message.msg_iov = &slice;
    message.msg_iovlen = 1;
    count = platform::sendSlices(socket, message, /*more=*/false);
    if (count > 0) handshake.onSent(static_cast<std::size_t>(count));
  } else {
    char byte = 0;
    count = ::recv(socket, &byte, 1, MSG_DONTWAIT);
    if (count > 0) KLAMM_TRY(handshake.onReceived(byte));
  }
  if (count > 0) return true;
  if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return false;
  return fail(ErrorCode::NetworkException, handshake.stoppedText("closed the connection"));
}

}  // namespace

void applyOptions(int socket, const SocketOptions& options, const SocketAddress& peer) noexcept {
  const auto set = [socket](int level, int name, int value) {
    (void)::setsockopt(socket, level, name, &value, sizeof(value));
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  if (options.sendBuffer >= 0) set(SOL_SOCKET, SO_SNDBUF, options.sendBuffer);
  if (options.receiveBuffer >= 0) set(SOL_SOCKET, SO_RCVBUF, options.receiveBuffer);
  if (options.maxUnsent >= 0) set(IPPROTO_TCP, TCP_NOTSENT_LOWAT, options.maxUnsent);
  const std::string& congestion = options.loopbackCongestion;
  if (!congestion.empty() && peer.isLoopback()) platform::setCongestionControl(socket, congestion);
}

SocketConnection::SocketConnection(AsioLoop& loop, ConnectionOptions options,
                                   std::shared_ptr<ConnectionHandler> handler, EndedCallback onEnded)
    : loop_(loop),
      options_(std::move(options)),
      onEnded_(std::move(onEnded)),
      handler_(std::move(handler)),
      reader_(options_.maxFrame, loop_.framePool()),
      lastActive_(loop.now().time_since_epoch()) {}

SocketConnection::~SocketConnection() = default;  // finish() or abandon() has closed the socket

// ---- Setup ----------------------------------------------------------------------------------------------------------

void SocketConnection::startConnecting(std::vector<SocketAddress> addresses, TimePoint deadline) {
  if (isClosed()) return;
  addresses_ = std::move(addresses);
  if (!addresses_.empty()) {
    const auto first = static_cast<std::ptrdiff_t>(options_.firstAddress % addresses_.size());
    std::rotate(addresses_.begin(), addresses_.begin() + first, addresses_.end());
  }
  connectDeadline_ = deadline;
  tryNextAddress();
}

void SocketConnection::tryNextAddress() {
  while (nextAddress_ < addresses_.size()) {
    const std::size_t left = addresses_.size() - nextAddress_;
    const SocketAddress& address = addresses_[nextAddress_];
    ++nextAddress_;
    const int socket = platform::openSocket(address.family());
    if (socket < 0) {
      onAttemptFailed(systemMessage(errno));
      continue;
    }
    applyOptions(socket, options_.socket, address);
    if (::connect(socket, address.get(), address.length) != 0 && errno != EINPROGRESS) {
      onAttemptFailed(systemMessage(errno));
      ::close(socket);
      continue;
    }
    if (const Status taken = takeSocket(socket); !taken) {
      onAttemptFailed(taken.error().context());
      continue;
    }
    const TimePoint now = loop_.now();
    const TimePoint deadline = now + (connectDeadline_ - now) / static_cast<int>(left);
    timer_ = loop_.schedule(deadline, [this] {
      abandonAttempt(tunnel_ ? tunnel_->stoppedText("did not respond in time") : "no response in time");
    });
    watcher_->wantWrite();
    return;
  }
  const bool late = loop_.now() >= connectDeadline_;
  failToConnect(late ? ErrorCode::RequestTimedOut : ErrorCode::NetworkException, attempts_);
}

void SocketConnection::failToConnect(ErrorCode code, const std::string& cause) {
  if (options_.route && !options_.route->isDirect(target_)) {
    close(options_.route->failure(target_, code, cause));
    return;
  }
  close(Error(code, code == ErrorCode::ResolveFailed ? cause : "connecting to " + cause));
}

void SocketConnection::abandonAttempt(const std::string& reason) {
  loop_.cancel(timer_);
  onAttemptFailed(reason);
  releaseSocket();
  tryNextAddress();
}

void SocketConnection::onAttemptFailed(const std::string& reason) {
  attempts_ += formatted("{}{}: {}", attempts_.empty() ? "" : ", ",
                         addresses_[nextAddress_ - 1].toEndpoint().toString(), reason);
}

/// Called when a connecting socket becomes writable or fails.
void SocketConnection::finishConnect() {
  int socket = -1;
  {
    MutexLock lock(mutex_);
    socket = socket_;
  }
  int error = 0;
  socklen_t length = sizeof(error);
  if (::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &length) != 0) error = errno;
  if (error != 0) {
    abandonAttempt(systemMessage(error));
    return;
  }
  if (const Proxy* proxy = options_.route ? options_.route->proxy() : nullptr) {
    startTunnel(*proxy);
    return;
  }
  loop_.cancel(timer_);
  open();
}

Status SocketConnection::adopt(int socket) {
  KLAMM_TRY(takeSocket(socket));
  const SocketAddress peer = SocketAddress::remoteOf(socket);
  applyOptions(socket, options_.socket, peer);
  remote_ = peer.toEndpoint();
  local_ = SocketAddress::localOf(socket).toEndpoint();
  return {};
}

void SocketConnection::open() {
  {
    MutexLock lock(mutex_);
    if (phase_ != Phase::Connecting && phase_ != Phase::Draining) return;
    connected_ = true;
    if (remote_.host.empty()) {
      remote_ = SocketAddress::remoteOf(socket_).toEndpoint();
      local_ = SocketAddress::localOf(socket_).toEndpoint();
    }
    if (!target_.host.empty()) roundTrip_.store(platform::roundTripOf(socket_), std::memory_order_relaxed);
  }
  touch();
  if (options_.tls)
    startHandshake();
  else
    onOpened();
}

/// A client's handshake gets the remainder of its connect timeout.
void SocketConnection::startHandshake() {
  const bool client = options_.tls->role() == TlsRole::Client;
  const std::string peer = formatted("TLS handshake{}", client ? " with " + target_.toString() : "");
  handshaking_ = true;
  reader_.expectNoTls();
  handshakeTimer_ = loop_.schedule(
      client ? connectDeadline_ : loop_.now() + options_.tlsHandshakeTimeout,
      [this, what = peer] { close(Error(ErrorCode::RequestTimedOut, what + ": timed out waiting for the peer")); });
  bool waits = false;
  {
    MutexLock lock(mutex_);
    auto stream = TlsStream::make(options_.tls, target_.host, peer);
    if (!stream) {
      closeLocked(stream.error());
      return;
    }
    tls_ = *std::move(stream);
    if (auto begun = client ? tls_->engine().handshake() : Status(); !begun) {
      closeLocked(begun.error());
      return;
    }
    if (auto written = flushLocked(); !written) {
      closeLocked(written.error());
      return;
    }
    waitingToWrite_ = unsentLocked();
    waits = waitingToWrite_;
  }
  if (waits) startWriting();
  watcher_->wantRead();
}

/// Called when the connection is ready for frames.
void SocketConnection::onOpened() {
  bool queued = false;
  {
    MutexLock lock(mutex_);
    if (phase_ != Phase::Connecting && phase_ != Phase::Draining) return;
    if (phase_ == Phase::Connecting) kPhases.move(phase_, Phase::Open);
    queued = unsentLocked();
    waitingToWrite_ = queued;
    if (tls_) peerSubject_ = tls_->engine().peerSubject();
    if (tls_) peerExpiry_ = tls_->engine().peerExpiry();
  }
  if (queued) startWriting();
  watcher_->wantRead();
  handler_->onOpen(*this);
}

Status SocketConnection::takeSocket(int socket) {
  auto watcher = Watcher::watch(loop_, socket, *this);
  if (!watcher) {
    ::close(socket);
    return fail(watcher.error());
  }
  watcher_ = *std::move(watcher);
  MutexLock lock(mutex_);
  socket_ = socket;
  return {};
}

void SocketConnection::releaseSocket() noexcept {
  watcher_.reset();
  tunnel_.reset();
  MutexLock lock(mutex_);
  if (socket_ < 0) return;
  // Shut down explicitly, because a forked child holds copies of our descriptors until it calls exec.
  (void)::shutdown(socket_, SHUT_RDWR);
  ::close(socket_);
  socket_ = -1;
}

// ---- The tunnel through a proxy ------------------------------------------------------------------------------------

/// `connected_` stays false until the tunnel is open, so no frame and no TLS message is written. The connect timer
/// keeps running.
void SocketConnection::startTunnel(const Proxy& proxy) {
  auto handshake = ProxyHandshake::start(proxy, options_.route->destination(target_));
  if (!handshake) {
    abandonAttempt(handshake.error().context());
    return;
  }
  tunnel_ = std::make_unique<ProxyHandshake>(*std::move(handshake));
  continueTunnel();
}

void SocketConnection::continueTunnel() {
  int socket = -1;
  {
    MutexLock lock(mutex_);
    if (phase_ == Phase::Closed) return;
    socket = socket_;
  }
  while (!tunnel_->isDone()) {
    const Result<bool> progressed = exchangeWithProxy(*tunnel_, socket);
    if (!progressed) {
      abandonAttempt(progressed.error().context());
      return;
    }
    if (!*progressed) {
      if (tunnel_->toSend().empty())
        watcher_->wantRead();
      else
        watcher_->wantWrite();
      return;
    }
  }
  tunnel_.reset();
  loop_.cancel(timer_);
  open();
}

// ---- Reading (loop thread) -----------------------------------------------------------------------------------------

void SocketConnection::onReadable() {
  const auto self = shared_from_this();  // a frame's handler may release the last reference
  if (tunnel_) {
    continueTunnel();
    return;
  }
  try {
    readSome();
  } catch (const NoMemoryForFrame&) {
    close(Error(ErrorCode::NetworkException, "out of memory for a large frame"));
  }
}

void SocketConnection::resumeReading() {
  if (!paused_) return;
  paused_ = false;
  if (reading_) return;
  // Post, to avoid recursion when a handler responds and resumes immediately.
  loop_.post([self = shared_from_this()] { self->onReadable(); });
}

void SocketConnection::readSome() {
  reading_ = true;
  deliverFrames();  // frames read before a pause
  ReadStatus read = ReadStatus::Emptied;
  for (int turn = 0; turn < kReadsPerTurn && watcher_ && (handshaking_ || !paused_); ++turn) {
    read = readOnce();
    if (read == ReadStatus::PeerEnded) onEndOfStream();
    if (read == ReadStatus::PeerEnded || read == ReadStatus::Ended) break;
    deliverFrames();
    if (read == ReadStatus::Emptied) break;
  }
  reading_ = false;
  if (!watcher_ || (paused_ && !handshaking_) || !mayRead()) return;
  // Data already buffered by TLS does not make the socket readable.
  if (read == ReadStatus::Filled && options_.tls)
    loop_.post([self = shared_from_this()] { self->onReadable(); });
  else
    watcher_->wantRead();
}

SocketConnection::ReadStatus SocketConnection::readOnce() {
  if (options_.tls) return readTls();
  int socket = -1;
  {
    MutexLock lock(mutex_);
    if (!readsLocked()) return ReadStatus::Ended;
    socket = socket_;
  }
  return readPlain(socket);
}

/// A read may complete the handshake or produce output: handshake messages, alerts or key updates.
SocketConnection::ReadStatus SocketConnection::readTls() {
  bool open = false;
  bool handOver = false;
  bool more = false;
  {
    MutexLock lock(mutex_);
    if (!readsLocked() || !tls_) return ReadStatus::Ended;
    const bool before = tls_->engine().established();
    const auto taken = tls_->read(socket_, reader_);
    if (!taken) {
      closeLocked(readFailure(taken.error(), options_));
      return ReadStatus::Ended;
    }
    if (taken->ended && !handshaking_ && reader_.pending() == 0) return ReadStatus::PeerEnded;
    if (taken->ended) {
      closeLocked(reader_.pending() != 0
                      ? Error(ErrorCode::NetworkException, "the peer closed the connection within a frame")
                      : tls_->engine().endOfStream());
      return ReadStatus::Ended;
    }
    if (taken->bytes != 0) touch();
    more = taken->more;
    open = !before && tls_->engine().established();
    if (!waitingToWrite_ && unsentLocked()) {
      if (auto written = flushLocked(); !written) {
        closeLocked(written.error());
        return ReadStatus::Ended;
      }
      // The read may have released a backlog, whose end only writeSome() reports.
      waitingToWrite_ = before || unsentLocked();
      handOver = waitingToWrite_;
    }
  }
  if (handOver) startWriting();
  if (open) {
    handshaking_ = false;
    loop_.cancel(handshakeTimer_);
    onOpened();
  }
  return more ? ReadStatus::Filled : ReadStatus::Emptied;
}

SocketConnection::ReadStatus SocketConnection::readPlain(int socket) {
  const auto room = reader_.room();
  const ssize_t count = ::recv(socket, room.data(), room.size(), MSG_DONTWAIT);
  if (count > 0) {
    reader_.onReceived(static_cast<std::size_t>(count));
    touch();
    return static_cast<std::size_t>(count) == room.size() ? ReadStatus::Filled : ReadStatus::Emptied;
  }
  if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)) return ReadStatus::Emptied;
  if (count == 0 && reader_.pending() == 0) return ReadStatus::PeerEnded;
  close(Error(ErrorCode::NetworkException,
              count < 0 ? systemMessage(errno) : "the peer closed the connection within a frame"));
  return ReadStatus::Ended;
}

void SocketConnection::onEndOfStream() {
  handler_->onPeerEnded(*this);
  if (paused_) return;
  MutexLock lock(mutex_);
  if (!readsLocked()) return;
  closeLocked(tls_ ? tls_->engine().endOfStream()
                   : Error(ErrorCode::NetworkException, "the peer closed the connection"));
}

void SocketConnection::deliverFrames() {
  while (!paused_ && isOpen()) {
    auto frame = reader_.next();
    if (!frame) {
      close(frame.error());
      return;
    }
    if (!*frame) break;
    handler_->onFrame(*this, **std::move(frame));
  }
  if (const BytesView front = reader_.begun(); !front.empty() && !paused_ && isOpen())
    handler_->onFrameBegun(*this, front);
}

// ---- Writing (any thread) ------------------------------------------------------------------------------------------

Status SocketConnection::send(BufferChain frame) {
  bool handOver = false;
  {
    MutexLock lock(mutex_);
    if (phase_ == Phase::Draining || phase_ == Phase::Closed)
      return fail(ErrorCode::NetworkException, "the connection is closed");
    if (output_.bytes() > options_.maxQueued) {
      closeLocked(Error(ErrorCode::NetworkException, "the peer is not reading from the connection"));
      return fail(reason_);
    }
    try {
      output_.push(std::move(frame));
    } catch (const std::bad_alloc&) {  // a part of the frame may be queued
      closeLocked(ErrorCode::NetworkException);
      return fail(ErrorCode::NetworkException);
    }
    if (phase_ != Phase::Open || waitingToWrite_) return {};
    if (auto written = flushLocked(); !written) {
      closeLocked(written.error());
      return fail(written.error());
    }
    waitingToWrite_ = unsentLocked();
    handOver = waitingToWrite_;
  }
  if (!handOver) return {};
  try {
    if (loop_.runsHere())
      startWriting();
    else
      loop_.post([self = shared_from_this()] { self->startWriting(); });
  } catch (const std::bad_alloc&) {  // nothing would ever write the rest
    close(ErrorCode::NetworkException);
    return fail(ErrorCode::NetworkException);
  }
  return {};
}

Status SocketConnection::flushLocked() {
  const detail::CancellationGuard noCancel;
  auto written = tls_ ? tls_->write(socket_, output_, kWritePerTurn, loop_.runsHere())
                      : output_.writeTo(socket_, kWritePerTurn, loop_.runsHere());
  if (!written) return fail(written.error());
  if (*written == 0) return {};
  touch();
  lastWritten_.store(lastActive_.load(std::memory_order_relaxed), std::memory_order_relaxed);
  return {};
}

void SocketConnection::startWriting() {
  if (watcher_) watcher_->wantWrite();
}

void SocketConnection::onWritable() {
  const auto self = shared_from_this();
  writeSome();
}

void SocketConnection::writeSome() {
  bool drained = false;
  {
    MutexLock lock(mutex_);
    if (phase_ == Phase::Closed) return;
    if (connected_) {
      if (auto written = flushLocked(); !written) {
        closeLocked(written.error());
        return;
      }
      drained = !unsentLocked();
      waitingToWrite_ = !drained;
      if (sentLocked() && phase_ == Phase::Draining) {
        closeLocked(reason_);
        return;
      }
    }
  }
  if (!connected_) {
    if (tunnel_)
      continueTunnel();
    else
      finishConnect();
    return;
  }
  if (handshaking_ && drained) return;
  if (drained)
    handler_->onDrained(*this);
  else
    startWriting();
}

// ---- The end -------------------------------------------------------------------------------------------------------

void SocketConnection::close(Error reason) {
  MutexLock lock(mutex_);
  closeLocked(phase_ == Phase::Draining ? std::move(reason_) : std::move(reason));
}

void SocketConnection::closeLocked(Error reason) {
  if (phase_ == Phase::Closed) return;
  kPhases.move(phase_, Phase::Closed);
  reason_ = std::move(reason);
  loop_.post([self = shared_from_this()] { self->finish(); });
}

void SocketConnection::closeWhenSent(Error reason, TimePoint deadline) {
  {
    MutexLock lock(mutex_);
    if (phase_ == Phase::Draining || phase_ == Phase::Closed) return;
    if (sentLocked()) {
      closeLocked(std::move(reason));
      return;
    }
    kPhases.move(phase_, Phase::Draining);
    reason_ = std::move(reason);
  }
  loop_.post([self = shared_from_this(), deadline] {
    if (self->isClosed()) return;
    self->loop_.cancel(self->timer_);
    self->timer_ = self->loop_.schedule(deadline, [raw = self.get()] { raw->close(Error()); });
  });
}

/// Runs once, on the loop's thread.
void SocketConnection::finish() {
  loop_.cancel(timer_);
  loop_.cancel(handshakeTimer_);
  {
    MutexLock lock(mutex_);
    KLAMM_CHECK(phase_ == Phase::Closed);  // so no other thread writes to the descriptor
    if (tls_ && socket_ >= 0) tls_->shutDown(socket_);
  }
  releaseSocket();
  Error reason;
  OutputQueue unsent;  // destroyed outside the lock
  {
    MutexLock lock(mutex_);
    reason = std::move(reason_);
    std::swap(unsent, output_);
  }
  const auto handler = std::move(handler_);
  if (handler) handler->onClosed(*this, reason);
  if (onEnded_) onEnded_(*this);
}

void SocketConnection::abandon() {
  OutputQueue unsent;
  {
    MutexLock lock(mutex_);
    kPhases.move(phase_, Phase::Closed);
    std::swap(unsent, output_);
  }
  loop_.cancel(timer_);
  loop_.cancel(handshakeTimer_);
  releaseSocket();
  handler_.reset();
}

std::size_t SocketConnection::queuedBytes() const {
  MutexLock lock(mutex_);
  return static_cast<std::size_t>(output_.bytes()) + (tls_ ? tls_->unsentBytes() : 0);
}

bool SocketConnection::unsentLocked() const { return tls_ ? tls_->unsent(output_) : !output_.empty(); }

bool SocketConnection::sentLocked() const { return output_.empty() && (!tls_ || tls_->isEmpty()); }

bool SocketConnection::readsLocked() const {
  return phase_ == Phase::Open || (handshaking_ && phase_ != Phase::Closed);
}

bool SocketConnection::mayRead() const {
  MutexLock lock(mutex_);
  return readsLocked();
}

bool SocketConnection::isOpen() const {
  MutexLock lock(mutex_);
  return phase_ == Phase::Open;
}

bool SocketConnection::isClosed() const {
  MutexLock lock(mutex_);
  return phase_ == Phase::Closed;
}

TimePoint SocketConnection::lastActive() const { return TimePoint(lastActive_.load(std::memory_order_relaxed)); }

bool SocketConnection::hasPeerEnded() const {
  const MutexLock lock(mutex_);
  return socket_ < 0 || platform::hasPeerEnded(socket_);
}

}  // namespace klamm::net
