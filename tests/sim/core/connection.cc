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
/// Linux sizes a send buffer by the window, unless the client has set its size.
constexpr std::size_t kWindowsPerBuffer = 3;

}  // namespace

// ---- life -----------------------------------------------------------------------------------------------------------

void LinkConnection::connect(TimePoint deadline) {
  std::erase_if(link_.connections_, [](const auto& connection) { return connection.expired(); });
  link_.connections_.push_back(self());
  scheduler_.at(deadline, [self = self()] {
    if (!self->open_) self->refused(ErrorCode::RequestTimedOut, "no response in time");
  });
  ++link_.attempts_;
  if (link_.distance_.isLong()) makePipes();
  link_.pass(scheduler_.now() + link_.distance_.roundTrip + link_.delay() + link_.delay(),
             [self = self()] { self->accept(); });
}

void LinkConnection::makePipes() {
  const std::size_t usualBuffer = kWindowsPerBuffer * link_.distance_.window;
  const auto onFrameTaken = [this](const Buffer& frame) {
    scheduler_.trace().mix(frame);
    link_.server_.onWritten(frame);
  };
  const auto onRequest = [this](const Buffer& frame, std::size_t bytes) {
    if (bytes == frame.size() || isForgotten_) reachServer(frame);
  };
  requests_.emplace(
      link_, link_.requestsSentAt_, sendBuffer_ == Link::kUnlimited ? usualBuffer : sendBuffer_, self(),
      Pipe::Handlers{.onBytesTaken = [this] { onBytesTaken(); }, .onFrameTaken = onFrameTaken, .onArrived = onRequest});

  const auto onResponse = [this](const Buffer& frame, std::size_t bytes) {
    post([self = self(), frame, bytes] {
      if (!self->isOpen()) return;
      self->lastActive_ = self->scheduler_.now();
      if (self->link_.observer_ != nullptr) self->link_.observer_->onResponse(*self, frame, bytes == frame.size());
      if (bytes == frame.size())
        self->arrived(frame);
      else
        self->begun(frame, bytes);
    });
  };
  responses_.emplace(link_, link_.responsesSentAt_, usualBuffer, self(), Pipe::Handlers{.onArrived = onResponse});
}

void LinkConnection::accept() {
  const bool isExcess = link_.connections() >= link_.maxConnections_;
  if (link_.refuses_ || (isExcess && link_.excess_ == Link::Excess::IsRefused)) {
    refused(ErrorCode::NetworkException, "Connection refused");
    return;
  }
  if (link_.handshakeError_ != ErrorCode::None) {
    refused(link_.handshakeError_, "the handshake failed");
    return;
  }
  isAdmitted_ = !isExcess;
  post([self = self()] { self->opened(); });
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
  if (requests_) requests_->close();
  if (responses_) responses_->close();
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
  Buffer bytes = test::joined(frame).slice(kLengthBytes);
  if (requests_) {
    if (link_.observer_ != nullptr) link_.observer_->onRequest(link_, self(), bytes);
    requests_->push(std::move(bytes));
    hasBacklog_ = requests_->queuedBytes() > 0;
    return;
  }
  queued_.push_back(std::move(bytes));
  if (queued_.size() == 1) write();
}

void LinkConnection::onBytesTaken() {
  lastActive_ = lastWritten_ = scheduler_.now();
  if (requests_->queuedBytes() > 0 || !std::exchange(hasBacklog_, false)) return;
  post([self = self()] {
    if (!self->isClosed() && self->queuedBytes() == 0) self->handler->onDrained(*self);
  });
}

void LinkConnection::write() {
  const Memory::NoFailureScope noFailures;
  for (; !queued_.empty() && unreadBytes_ < sendBuffer_; queued_.pop_front()) {
    const Buffer& frame = queued_.front();
    lastActive_ = lastWritten_ = scheduler_.now();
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
  if (requests_) return;
  unreadBytes_ -= frame.size();
  if (queued_.empty()) return;
  post([self = self()] {
    if (self->isClosed() || self->queued_.empty()) return;
    self->write();
    if (self->queued_.empty()) self->handler->onDrained(*self);
  });
}

void LinkConnection::markHandled() {
  --unhandled_;
  if (requests_) requests_->setReading(unhandled_ == 0);
}

std::size_t LinkConnection::queuedBytes() const {
  if (requests_) return requests_->queuedBytes();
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
  link_.pass(arrival(lastToServer_), [self = self(), bytes = std::move(frame)] { self->reachServer(bytes); });
}

void LinkConnection::reachServer(const Buffer& frame) {
  if (isForgotten_) {
    if (!staysSilent_) reset("Connection reset by peer");  // another process listens there now
    return;
  }
  if (!isAdmitted_) {
    rejectAsExcess();
    return;
  }
  if (frame.size() > link_.maxRequest_) {
    reset("Connection reset by peer");
    return;
  }
  if (!open_ || isReset_) return;
  ++unhandled_;
  if (requests_) requests_->setReading(false);
  link_.server_.onFrame(self(), frame);  // even if the client has since closed
}

void LinkConnection::rejectAsExcess() {
  if (link_.excess_ == Link::Excess::FailsLogin)
    refused(ErrorCode::SaslAuthenticationFailed, "too many logins");
  else if (link_.excess_ != Link::Excess::Hangs)
    reset("Connection reset by peer");
}

void LinkConnection::respond(const BufferChain& frame) {
  if (!isOpen()) return;
  Buffer bytes = test::joined(frame).slice(kLengthBytes);
  scheduler_.trace().mix(bytes);
  if (responses_) {
    responses_->push(std::move(bytes));
    return;
  }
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
