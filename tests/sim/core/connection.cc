#include "sim/core/connection.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {
namespace {

/// A frame larger than this arrives in several reads, and the client previews its start.
constexpr std::size_t kLarge = 1024;
constexpr std::size_t kLengthBytes = 4;
/// A link with limited bandwidth moves data this many times a second.
constexpr int kStepsPerSecond = 100;
constexpr Millis kStep{1000 / kStepsPerSecond};

}  // namespace

// ---- life -----------------------------------------------------------------------------------------------------------

void LinkConnection::connect(TimePoint deadline) {
  std::erase_if(link_.connections_, [](const auto& connection) { return connection.expired(); });
  link_.connections_.push_back(self());
  scheduler_.at(deadline, [self = self()] {
    if (!self->open_) self->refused(ErrorCode::RequestTimedOut, "no response in time");
  });
  link_.pass(scheduler_.now() + link_.delay() + link_.delay(), [self = self()] {
    if (self->link_.refuses_) {
      self->refused(ErrorCode::NetworkException, "Connection refused");
      return;
    }
    if (const ErrorCode code = self->link_.handshakeError_; code != ErrorCode::None) {
      self->refused(code, "the handshake failed");
      return;
    }
    self->post([self] { self->opened(); });
  });
}

/// The loop is destroyed once the client has released its transport.
void LinkConnection::post(net::Task task) {
  if (handler != nullptr) loop_.post(std::move(task));
}

void LinkConnection::opened() {
  if (isClosed() || open_) return;
  open_ = true;
  handler->onOpen(*this);
}

void LinkConnection::refused(ErrorCode code, const std::string& why) {
  close(Error(code, "connecting to " + remote_.toString() + ": " + why));
}

void LinkConnection::close(Error reason) {
  const Memory::NoFailureScope noFailures;
  MemoryConnection::close(std::move(reason));
}

void LinkConnection::reset(const std::string& why) {
  isReset_ = true;
  close(Error(ErrorCode::NetworkException, why));
}

// ---- frames ---------------------------------------------------------------------------------------------------------

TimePoint LinkConnection::arrival(TimePoint& last) {
  last = std::max(last, scheduler_.now() + link_.delay());
  return last;
}

void LinkConnection::carry(BufferChain frame) {
  const Memory::NoFailureScope noFailures;
  queued_.push_back(test::joined(frame).slice(kLengthBytes));
  if (queued_.size() == 1) write();
}

void LinkConnection::write() {
  const Memory::NoFailureScope noFailures;
  for (; !queued_.empty() && unreadBytes_ < sendBuffer_; queued_.pop_front()) {
    const Buffer& frame = queued_.front();
    lastActive_ = scheduler_.now();
    unreadBytes_ += frame.size();
    scheduler_.trace().mix(frame);
    link_.server_.onWritten(frame);
    if (link_.bandwidth_ == Link::kUnlimited && unsent_.empty()) {
      deliver(frame);
      continue;
    }
    if (unsent_.empty()) scheduler_.in(kStep, [self = self()] { self->transmit(); });
    unsent_.push_back(frame);
  }
}

void LinkConnection::markRead(const Buffer& frame) {
  unreadBytes_ -= frame.size();
  if (queued_.empty()) return;
  post([self = self()] {
    if (self->isClosed() || self->queued_.empty()) return;
    self->write();
    if (self->queued_.empty()) self->handler->onDrained(*self);
  });
}

std::size_t LinkConnection::queuedBytes() const {
  std::size_t bytes = 0;
  for (const Buffer& frame : queued_) bytes += frame.size();
  return bytes;
}

void LinkConnection::transmit() {
  transmitted_ += link_.bandwidth_ / kStepsPerSecond;
  for (; !unsent_.empty() && unsent_.front().size() <= transmitted_; unsent_.pop_front()) {
    transmitted_ -= unsent_.front().size();
    deliver(std::move(unsent_.front()));
  }
  if (unsent_.empty())
    transmitted_ = 0;
  else
    scheduler_.in(kStep, [self = self()] { self->transmit(); });
}

void LinkConnection::deliver(Buffer frame) {
  link_.pass(arrival(lastToServer_), [self = self(), bytes = std::move(frame)] {
    if (self->isForgotten_) {
      if (!self->staysSilent_) self->reset("Connection reset by peer");  // another process listens there now
      return;
    }
    if (bytes.size() > self->link_.maxRequest_) {
      self->reset("Connection reset by peer");
      return;
    }
    if (self->open_ && !self->isReset_)
      self->link_.server_.onFrame(self, bytes);  // even if the client has since closed
  });
}

void LinkConnection::respond(const BufferChain& frame) {
  if (!isOpen()) return;
  Buffer bytes = test::joined(frame).slice(kLengthBytes);
  scheduler_.trace().mix(bytes);
  if (bytes.size() > kLarge) {
    const std::size_t front = 1 + link_.random_.below(bytes.size() - 1);
    link_.pass(arrival(lastToClient_),
               [self = self(), bytes, front] { self->post([self, bytes, front] { self->begun(bytes, front); }); });
  }
  link_.pass(arrival(lastToClient_),
             [self = self(), bytes = std::move(bytes)] { self->post([self, bytes] { self->arrived(bytes); }); });
}

void LinkConnection::begun(const Buffer& frame, std::size_t bytes) {
  if (isOpen()) handler->onFrameBegun(*this, frame.slice(0, bytes));
}

void LinkConnection::arrived(const Buffer& frame) {
  if (!isOpen()) return;
  lastActive_ = scheduler_.now();
  handler->onFrame(*this, frame);
}

}  // namespace klamm::sim
