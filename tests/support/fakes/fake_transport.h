#pragma once
// A transport without sockets: the test is the broker or the client at the other end.

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/frame.h"
#include "support/fakes/memory_connection.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::test {

/// A client's connection whose other end is the test. Threading: the test's thread.
class FakeConnection final : public MemoryConnection {
 public:
  FakeConnection(VirtualLoop& loop, const net::Endpoint& to, TimePoint deadline)
      : MemoryConnection(loop, to, loop.now()), to(to), deadline(deadline), virtualLoop_(loop) {}

  // Actions for the test.
  void open() {
    handler->onOpen(*this);
    virtualLoop_.runPosted();
  }
  void drop(Error reason) {
    close(std::move(reason));
    virtualLoop_.runPosted();
  }
  void begin(BytesView front) {
    handler->onFrameBegun(*this, front);
    virtualLoop_.runPosted();
  }
  void receive(const Buffer& frame) {
    lastActive_ = loop_.now();
    if (!isClosed()) handler->onFrame(*this, frame);
    virtualLoop_.runPosted();
  }
  /// Removes and returns the oldest sent request.
  [[nodiscard]] protocol::RequestFrame takeRequest() {
    if (sent_.empty()) {
      ADD_FAILURE() << "nothing was sent";
      return {};
    }
    const Buffer frame = sent_.front();
    sent_.erase(sent_.begin());
    auto request = protocol::parseRequest(frame);
    EXPECT_TRUE(request) << request.error().message();
    return *request;
  }
  template <class Response>
  void respond(const protocol::RequestFrame& request, const Response& response) {
    respond(request.header.correlationId, request.version(), response);
  }
  template <class Response>
  void respond(std::int32_t correlationId, std::int16_t version, const Response& response) {
    const auto parts = protocol::encodeResponse(response, version, correlationId);
    ASSERT_TRUE(parts) << parts.error().message();
    receive(joined(*parts).slice(4));
  }
  [[nodiscard]] std::size_t unread() const { return sent_.size(); }
  /// Until drain(), the kernel accepts no further frame.
  void fill() { isFull_ = true; }
  void drain() {
    isFull_ = false;
    queuedBytes_ = 0;
    handler->onDrained(*this);
    virtualLoop_.runPosted();
  }
  [[nodiscard]] std::size_t queuedBytes() const override { return queuedBytes_; }

  const net::Endpoint to;
  const TimePoint deadline;

 private:
  void carry(BufferChain frame) override {
    lastActive_ = loop_.now();
    if (isFull_) queuedBytes_ += frame.size();
    sent_.push_back(joined(frame).slice(4));
  }

  VirtualLoop& virtualLoop_;
  std::vector<Buffer> sent_;
  bool isFull_ = false;
  std::size_t queuedBytes_ = 0;
};

/// A broker's connection whose other end is the test. Threading: the test's thread.
class AcceptedConnection final : public MemoryConnection {
 public:
  AcceptedConnection(VirtualLoop& loop, std::string ip) : MemoryConnection(loop, {std::move(ip), 50000}, loop.now()) {}

  void resumeReading() override {
    MemoryConnection::resumeReading();
    post([this, self = shared_from_this()] { deliver(); });
  }
  [[nodiscard]] bool hasPeerEnded() const override { return peerEnded; }
  [[nodiscard]] const net::Endpoint& local() const override { return local_; }

  /// Delivers a frame from the client, without its length prefix.
  void receive(Buffer frame) {
    lastActive_ = loop_.now();
    inbox_.push_back(std::move(frame));
    deliver();
  }

  std::vector<BufferChain> sent;
  bool peerEnded = false;

 private:
  void carry(BufferChain frame) override { sent.push_back(std::move(frame)); }
  void deliver() {
    while (!isPaused() && !isClosed() && !inbox_.empty()) {
      Buffer frame = std::move(inbox_.front());
      inbox_.pop_front();
      handler->onFrame(*this, std::move(frame));
    }
  }

  std::deque<Buffer> inbox_;
  const net::Endpoint local_{"127.0.0.1", 9092};
};

/// Threading: the test's thread.
class FakeTransport final : public net::Transport {
 public:
  explicit FakeTransport(VirtualLoop& loop) : loop_(loop) {}
  [[nodiscard]] net::Loop& loop() override { return loop_; }
  std::shared_ptr<net::Connection> connect(const net::Endpoint& to, const net::ConnectionOptions& options,
                                           TimePoint deadline,
                                           std::shared_ptr<net::ConnectionHandler> handler) override {
    lastOptions = options;
    connections.push_back(std::make_shared<FakeConnection>(loop_, to, deadline));
    last().handler = std::move(handler);
    return connections.back();
  }
  Result<std::unique_ptr<net::Listener>> listen(const net::Endpoint& at, const net::ListenOptions&,
                                                net::AcceptHandler accept) override {
    if (taken.contains(at.host + ":" + std::to_string(at.port)))
      return fail(ErrorCode::IoFailed, "cannot listen on " + at.toString() + ": Address already in use");
    accept_ = std::move(accept);
    bound.push_back(net::Endpoint{at.host, at.port == 0 ? nextPort_++ : at.port});
    return std::make_unique<FakeListener>(bound.back());
  }
  /// Returns the newest connection attempt.
  [[nodiscard]] FakeConnection& last() { return *connections.back(); }
  /// Connects a client to the most recently bound listener. Returns null if it is refused.
  std::shared_ptr<AcceptedConnection> connectFrom(const std::string& ip) {
    if (!accept_) return nullptr;
    auto connection = std::make_shared<AcceptedConnection>(loop_, ip);
    connection->handler = accept_(connection);
    if (connection->handler == nullptr) return nullptr;
    connection->handler->onOpen(*connection);
    return connection;
  }

  std::vector<std::shared_ptr<FakeConnection>> connections;  ///< every attempt, in order
  net::ConnectionOptions lastOptions;                        ///< options of the newest attempt
  std::set<std::string> taken;                               ///< addresses that are in use, as HOST:PORT
  std::vector<net::Endpoint> bound;

 private:
  struct FakeListener final : net::Listener {
    explicit FakeListener(net::Endpoint at) : address(std::move(at)) {}
    [[nodiscard]] const net::Endpoint& local() const override { return address; }
    net::Endpoint address;
  };
  VirtualLoop& loop_;
  net::AcceptHandler accept_;
  std::uint16_t nextPort_ = 40000;
};

}  // namespace klamm::test
