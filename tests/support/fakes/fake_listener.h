#pragma once
// The server side of a transport without sockets. The test acts as the client and controls time.

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/transport.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::test {

/// The broker's end of a connection. Records the sent data, whether reading is paused, and how it was closed.
/// Threading: one thread.
class AcceptedConnection final : public net::Connection, public std::enable_shared_from_this<AcceptedConnection> {
 public:
  AcceptedConnection(VirtualLoop& loop, std::string ip)
      : loop_(loop), remote_{std::move(ip), 50000}, lastActive_(loop.now()) {}

  Status send(Parts frame) override {
    if (closed_) return fail(ErrorCode::NetworkException, "closed");
    sent_.push_back(std::move(frame));
    return {};
  }
  void close(Error reason) override {
    if (closed_) return;
    closed_ = true;
    reason_ = std::move(reason);
    (void)loop_.post([this, self = shared_from_this()] {  // the loop keeps the connection alive until onClosed
      if (auto handler = std::move(handler_)) handler->onClosed(*this, reason_);
    });
  }
  void closeWhenSent(Error reason, TimePoint) override { close(std::move(reason)); }
  void pauseReading() override { paused_ = true; }
  void resumeReading() override {
    paused_ = false;
    (void)loop_.post([this, self = shared_from_this()] { deliver(); });
  }
  void setMaxFrame(std::size_t bytes) override { maxFrame_ = bytes; }
  std::size_t queuedBytes() const override { return 0; }
  bool isClosed() const override { return closed_; }
  TimePoint lastActive() const override { return lastActive_; }
  bool hasPeerEnded() const override { return peerEnded_; }
  const net::Endpoint& remote() const override { return remote_; }
  const net::Endpoint& local() const override { return local_; }

  /// Delivers a frame from the client, without its length prefix.
  void receive(Buffer frame) {
    lastActive_ = loop_.now();
    inbox_.push_back(std::move(frame));
    deliver();
  }
  void deliver() {
    while (!paused_ && !closed_ && !inbox_.empty()) {
      Buffer frame = std::move(inbox_.front());
      inbox_.pop_front();
      handler_->onFrame(*this, std::move(frame));
    }
  }

  VirtualLoop& loop_;
  std::shared_ptr<net::ConnectionHandler> handler_;
  std::deque<Buffer> inbox_;
  std::vector<Parts> sent_;
  bool paused_ = false;
  bool closed_ = false;
  bool peerEnded_ = false;
  Error reason_;
  std::size_t maxFrame_ = 0;
  net::Endpoint remote_;
  net::Endpoint local_{"127.0.0.1", 9092};
  TimePoint lastActive_;
};

/// Threading: one thread.
class AcceptingTransport final : public net::Transport {
 public:
  explicit AcceptingTransport(VirtualLoop& loop) : loop_(loop) {}
  net::Loop& loop() override { return loop_; }
  std::shared_ptr<net::Connection> connect(const net::Endpoint&, const net::ConnectionOptions&, TimePoint,
                                           std::shared_ptr<net::ConnectionHandler>) override {
    return nullptr;
  }
  Result<std::unique_ptr<net::Listener>> listen(const net::Endpoint& at, const net::ListenOptions&,
                                                net::AcceptHandler accept) override {
    if (taken_.contains(at.host + ":" + std::to_string(at.port))) {
      return fail(ErrorCode::IoFailed, "cannot listen on " + at.toString() + ": Address already in use");
    }
    accept_ = std::move(accept);
    bound_.push_back(net::Endpoint{at.host, at.port == 0 ? nextPort_++ : at.port});
    return std::make_unique<FakeListener>(bound_.back());
  }
  /// Connects a client to the most recently bound listener. Returns null if it is refused.
  std::shared_ptr<AcceptedConnection> connectFrom(const std::string& ip) {
    if (!accept_) return nullptr;
    auto connection = std::make_shared<AcceptedConnection>(loop_, ip);
    connection->handler_ = accept_(connection);
    if (connection->handler_ == nullptr) return nullptr;
    connection->handler_->onOpen(*connection);
    return connection;
  }

  std::map<std::string, bool> taken_;
  std::vector<net::Endpoint> bound_;
  std::uint16_t nextPort_ = 40000;

 private:
  class FakeListener final : public net::Listener {
   public:
    explicit FakeListener(net::Endpoint at) : at_(std::move(at)) {}
    const net::Endpoint& local() const override { return at_; }

   private:
    net::Endpoint at_;
  };
  VirtualLoop& loop_;
  net::AcceptHandler accept_;
};

}  // namespace klamm::test
