#include "sim/core/connection.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/buffer.h"

namespace klamm::sim {
namespace {

/// A frame larger than this arrives in several reads, and the client previews its start.
constexpr std::size_t kLarge = 1024;
constexpr std::size_t kLengthBytes = 4;
/// A link with limited bandwidth moves data this many times a second.
constexpr int kStepsPerSecond = 100;
constexpr Millis kStep{1000 / kStepsPerSecond};

/// Joins all bytes after the length prefix.
Buffer joined(const Parts& parts) {
  auto memory = allocateShared(parts.size());
  std::size_t at = 0;
  for (const Part& part : parts.list()) {
    const BytesView view = std::get<Buffer>(part).view();
    std::memcpy(memory.get() + at, view.data(), view.size());
    at += view.size();
  }
  const BytesView all(memory.get(), at);
  return Buffer(std::move(memory), all).slice(kLengthBytes);
}

}  // namespace

SimConnection::SimConnection(World& world, net::Loop& loop, Link& link, net::Endpoint to,
                             std::shared_ptr<net::ConnectionHandler> handler)
    : world_(world),
      loop_(loop),
      link_(link),
      to_(std::move(to)),
      handler_(std::move(handler)),
      lastActive_(world.now()) {}

// ---- life -----------------------------------------------------------------------------------------------------------

void SimConnection::connect(TimePoint deadline) {
  const auto self = shared_from_this();
  world_.at(deadline, [self] {
    if (!self->open_) self->refused(ErrorCode::RequestTimedOut, "no response in time");
  });
  link_.pass(world_.now() + link_.delay() + link_.delay(), [self] {
    if (self->link_.refuses_) return self->refused(ErrorCode::NetworkException, "Connection refused");
    if (const ErrorCode code = self->link_.handshakeError_; code != ErrorCode::None)
      return self->refused(code, "the handshake failed");
    self->post([self] { self->opened(); });
  });
}

/// The loop is destroyed once the client has released its transport.
void SimConnection::post(net::Task task) {
  if (handler_ != nullptr) loop_.post(std::move(task));
}

void SimConnection::opened() {
  if (closed_ || open_) return;
  open_ = true;
  handler_->onOpen(*this);
}

void SimConnection::refused(ErrorCode code, const std::string& why) {
  close(Error(code, "connecting to " + to_.toString() + ": " + why));
}

void SimConnection::close(Error reason) {
  const Memory::Safe safe;
  if (std::exchange(closed_, true)) return;
  post([self = shared_from_this(), reason = std::make_shared<Error>(std::move(reason))] { self->finish(*reason); });
}

void SimConnection::finish(const Error& reason) {
  if (const auto handler = std::move(handler_)) handler->onClosed(*this, reason);
}

void SimConnection::reset(const std::string& why) {
  isReset_ = true;
  close(Error(ErrorCode::NetworkException, why));
}

// ---- frames ---------------------------------------------------------------------------------------------------------

TimePoint SimConnection::arrival(TimePoint& last) { return last = std::max(last, world_.now() + link_.delay()); }

Status SimConnection::send(Parts frame) {
  const Memory::Safe safe;
  if (closed_) return fail(ErrorCode::NetworkException, "the connection is closed");
  lastActive_ = world_.now();
  Buffer bytes = joined(frame);
  world_.trace().mix(bytes);
  link_.server_.onWritten(bytes);
  if (link_.bandwidth_ == Link::kUnlimited && unsent_.empty()) {
    deliver(std::move(bytes));
    return {};
  }
  if (unsent_.empty()) world_.in(kStep, [self = shared_from_this()] { self->transmit(); });
  unsent_.push_back(std::move(bytes));
  return {};
}

void SimConnection::transmit() {
  transmitted_ += link_.bandwidth_ / kStepsPerSecond;
  for (; !unsent_.empty() && unsent_.front().size() <= transmitted_; unsent_.pop_front()) {
    transmitted_ -= unsent_.front().size();
    deliver(std::move(unsent_.front()));
  }
  if (unsent_.empty())
    transmitted_ = 0;
  else
    world_.in(kStep, [self = shared_from_this()] { self->transmit(); });
}

void SimConnection::deliver(Buffer frame) {
  link_.pass(arrival(lastToServer_), [self = shared_from_this(), bytes = std::move(frame)] {
    if (self->isForgotten_) return self->reset("Connection reset by peer");  // another process listens there now
    if (bytes.size() > self->link_.maxRequest_) return self->reset("Connection reset by peer");
    if (self->open_ && !self->isReset_)
      self->link_.server_.onFrame(self, bytes);  // even if the client has since closed
  });
}

void SimConnection::respond(const Parts& frame) {
  if (!isOpen()) return;
  Buffer bytes = joined(frame);
  world_.trace().mix(bytes);
  if (bytes.size() > kLarge) {
    const std::size_t front = 1 + world_.scenarioRandom().below(bytes.size() - 1);
    link_.pass(arrival(lastToClient_), [self = shared_from_this(), bytes, front] {
      self->post([self, bytes, front] { self->begun(bytes, front); });
    });
  }
  link_.pass(arrival(lastToClient_), [self = shared_from_this(), bytes = std::move(bytes)] {
    self->post([self, bytes] { self->arrived(bytes); });
  });
}

void SimConnection::begun(const Buffer& frame, std::size_t bytes) {
  if (isOpen()) handler_->onFrameBegun(*this, frame.slice(0, bytes));
}

void SimConnection::arrived(const Buffer& frame) {
  if (!isOpen()) return;
  lastActive_ = world_.now();
  handler_->onFrame(*this, frame);
}

}  // namespace klamm::sim
