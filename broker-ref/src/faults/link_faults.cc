// Cuts, delays and drops links. The accepting side handles both directions, so this also works for clients. It
// identifies the peer by the client id of the first request.

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/mutex.h"
#include "faults/decorators.h"
#include "protocol/frame.h"

namespace klamm::broker::faults {
namespace {

/// A connection stops reading at these limits. The server limits the other direction through queuedBytes().
/// A delayed link holds more than a cut one, because its limit also caps its bandwidth.
constexpr std::size_t kMaxCutBytes = std::size_t{8} << 20;
constexpr std::size_t kMaxDelayedBytes = std::size_t{64} << 20;
constexpr std::size_t kMaxFrames = 1024;

/// The frames in transit in one direction.
template <class Frame>
class FrameQueue {
 public:
  void setFault(const LinkFault& fault) { fault_ = &fault; }
  [[nodiscard]] bool isCut() const { return fault_ != nullptr && fault_->isCut; }
  [[nodiscard]] bool isClear() const { return fault_ == nullptr || (isEmpty() && !isCut() && fault_->delayMs == 0); }
  [[nodiscard]] bool isEmpty() const { return frames_.empty(); }
  [[nodiscard]] bool isFull() const {
    return bytes_ >= (isCut() ? kMaxCutBytes : kMaxDelayedBytes) || frames_.size() >= kMaxFrames;
  }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  [[nodiscard]] bool isDue(TimePoint now) const {
    return !isEmpty() && !isCut() && now >= frames_.front().queuedAt + Millis(fault_->delayMs.load());
  }
  void push(TimePoint now, Frame frame) {
    KLAMM_CHECK(fault_ != nullptr);  // without one, frames bypass the queue
    bytes_ += frame.size();
    frames_.push_back({.queuedAt = now, .frame = std::move(frame)});
  }
  [[nodiscard]] Frame pop() {
    Frame frame = std::move(frames_.front().frame);
    frames_.pop_front();
    bytes_ -= frame.size();
    return frame;
  }

 private:
  struct QueuedFrame {
    TimePoint queuedAt;
    Frame frame;
  };

  const LinkFault* fault_ = nullptr;
  std::deque<QueuedFrame> frames_;
  std::size_t bytes_ = 0;
};

class FaultyConnection;
/// A node's connections whose peer is known. Threading: the loop.
using OpenConnections = std::map<const FaultyConnection*, std::weak_ptr<FaultyConnection>>;

/// Sits between a socket and its handler. The socket owns it until it closes. Threading: as net::Connection.
class FaultyConnection final : public net::Connection,
                               public net::ConnectionHandler,
                               public std::enable_shared_from_this<FaultyConnection> {
 public:
  FaultyConnection(std::shared_ptr<net::Connection> socket, net::Loop& loop, FaultContext node,
                   std::shared_ptr<OpenConnections> connections)
      : socket_(std::move(socket)), loop_(loop), node_(node), connections_(std::move(connections)) {}

  /// Returns the handler for the socket, or null if `accept` refuses the connection.
  [[nodiscard]] std::shared_ptr<net::ConnectionHandler> offerTo(const net::AcceptHandler& accept) {
    handler_ = accept(shared_from_this());
    return handler_ ? shared_from_this() : nullptr;
  }

  void onOpen(net::Connection&) override { handler_->onOpen(*this); }
  void onDrained(net::Connection&) override { handler_->onDrained(*this); }
  void onPeerEnded(net::Connection&) override { handler_->onPeerEnded(*this); }
  void onFrame(net::Connection&, Buffer frame) override {
    if (!std::exchange(knowsPeer_, true)) identifyPeer(frame);
    if (in_.isClear()) {
      handler_->onFrame(*this, std::move(frame));
      return;
    }
    in_.push(loop_.now(), std::move(frame));
    updateReading();
    pollLater();
  }
  void onClosed(net::Connection&, const Error& reason) override {
    ended_ = reason;
    connections_->erase(this);
    finishIfEnded();
  }

  Status send(BufferChain frame) override {
    const MutexLock lock(mutex_);
    if (out_.isClear() || socket_->isClosed()) return socket_->send(std::move(frame));
    out_.push(loop_.now(), std::move(frame));
    (void)loop_.post([self = shared_from_this()] { self->pollLater(); });
    return {};
  }
  void close(Error reason) override {
    isClosed_ = true;
    socket_->close(std::move(reason));
  }
  void closeWhenSent(Error reason, TimePoint deadline) override {
    isClosed_ = true;
    const MutexLock lock(mutex_);
    while (!out_.isEmpty() && !out_.isCut()) (void)socket_->send(out_.pop());  // a delay must not lose responses
    socket_->closeWhenSent(std::move(reason), deadline);
  }
  void pauseReading() override {
    isPaused_ = true;
    updateReading();
  }
  void resumeReading() override {
    isPaused_ = false;
    updateReading();
  }
  std::size_t queuedBytes() const override {
    const MutexLock lock(mutex_);
    return socket_->isClosed() ? 0 : socket_->queuedBytes() + out_.bytes();
  }
  bool isClosed() const override { return isClosed_; }
  void setMaxFrame(std::size_t bytes) override { socket_->setMaxFrame(bytes); }
  TimePoint lastActive() const override { return socket_->lastActive(); }
  bool hasPeerEnded() const override { return socket_->hasPeerEnded(); }
  const std::string& peerSubject() const override { return socket_->peerSubject(); }
  const net::Endpoint& remote() const override { return socket_->remote(); }
  const net::Endpoint& local() const override { return socket_->local(); }

 private:
  void identifyPeer(const Buffer& frame) {
    const auto request = protocol::parseRequest(frame);
    const std::string clientId = request ? request->header.clientId.value_or("") : "";
    if (clientId == kInjectorClientId) {
      const std::uint64_t clientToDrop = node_.faultTable->drops[node_.slot].exchange(0);
      dropConnectionsOf(clientToDrop);
      return;
    }
    const Slot peer = node_.faultTable->senderOf(clientId);
    client_ = nameHash(clientId);
    isFromNode_ = peer != kClientSlot;
    connections_->emplace(this, weak_from_this());
    in_.setFault(node_.faultTable->links[peer][node_.slot]);
    const MutexLock lock(mutex_);
    out_.setFault(node_.faultTable->links[node_.slot][peer]);
  }

  void dropConnectionsOf(std::uint64_t client) {
    if (client == 0) return;
    for (const auto& entry : *connections_) {
      const std::shared_ptr<FaultyConnection> connection = entry.second.lock();
      if (connection && (client == kEveryClient ? !connection->isFromNode_ : connection->client_ == client))
        connection->close(Error(ErrorCode::NetworkException, "injected fault"));
    }
  }

  void updateReading() {
    if (ended_) return;
    if (isPaused_ || in_.isFull()) {
      socket_->pauseReading();
      return;
    }
    socket_->resumeReading();
  }

  void pollLater() {
    if (std::exchange(isPolling_, true)) return;
    (void)loop_.schedule(loop_.now() + kPollInterval, [self = shared_from_this()] { self->poll(); });
  }

  void poll() {
    isPolling_ = false;
    if (!handler_) return;
    while (!isPaused_ && !isClosed_ && in_.isDue(loop_.now())) handler_->onFrame(*this, in_.pop());
    updateReading();
    const bool hasUnsent = sendDueFrames();
    if (queuedBytes() == 0) handler_->onDrained(*this);
    if (hasUnsent || !in_.isEmpty()) pollLater();
    finishIfEnded();
  }

  /// Returns true if frames remain.
  [[nodiscard]] bool sendDueFrames() {
    const MutexLock lock(mutex_);
    while (out_.isDue(loop_.now())) (void)socket_->send(out_.pop());
    return !out_.isEmpty();
  }

  /// Frames that the peer sent before it closed still arrive over a slow link, but not over a cut one.
  void finishIfEnded() {
    if (!ended_ || !(isClosed_ || in_.isEmpty() || in_.isCut())) return;
    isClosed_ = true;
    std::exchange(handler_, nullptr)->onClosed(*this, *ended_);
  }

  const std::shared_ptr<net::Connection> socket_;
  net::Loop& loop_;
  const FaultContext node_;
  const std::shared_ptr<OpenConnections> connections_;
  std::shared_ptr<net::ConnectionHandler> handler_;
  FrameQueue<Buffer> in_;
  mutable Mutex mutex_;
  FrameQueue<BufferChain> out_ KLAMM_GUARDED_BY(mutex_);
  std::optional<Error> ended_;  ///< why the socket closed
  std::atomic<bool> isClosed_ = false;
  std::uint64_t client_ = 0;  ///< nameHash()
  bool isFromNode_ = false;
  bool knowsPeer_ = false;
  bool isPaused_ = false;
  bool isPolling_ = false;
};

class FaultyTransport final : public net::Transport {
 public:
  FaultyTransport(std::unique_ptr<net::Transport> real, FaultContext node) : real_(std::move(real)), node_(node) {}

  net::Loop& loop() override { return real_->loop(); }
  std::shared_ptr<net::Connection> connect(const net::Endpoint& to, const net::ConnectionOptions& options,
                                           TimePoint deadline,
                                           std::shared_ptr<net::ConnectionHandler> handler) override {
    return real_->connect(to, options, deadline, std::move(handler));
  }
  Result<std::unique_ptr<net::Listener>> listen(const net::Endpoint& at, const net::ListenOptions& options,
                                                net::AcceptHandler accept) override {
    if (!accept) return real_->listen(at, options, {});
    return real_->listen(at, options, [this, accept](const std::shared_ptr<net::Connection>& socket) {
      return std::make_shared<FaultyConnection>(socket, loop(), node_, connections_)->offerTo(accept);
    });
  }

 private:
  std::unique_ptr<net::Transport> real_;
  FaultContext node_;
  std::shared_ptr<OpenConnections> connections_ = std::make_shared<OpenConnections>();
};

}  // namespace

std::unique_ptr<net::Transport> withLinkFaults(std::unique_ptr<net::Transport> transport, FaultContext node) {
  return std::make_unique<FaultyTransport>(std::move(transport), node);
}

}  // namespace klamm::broker::faults
