#pragma once
// What all connections without a socket have in common.

#include <cstring>
#include <memory>
#include <utility>
#include <variant>

#include "net/transport.h"

namespace klamm::test {

/// Copies the slices into one buffer, as a connection would deliver them. File ranges are not supported.
inline Buffer joined(const BufferChain& chain) {
  auto memory = allocateShared(chain.size());
  std::size_t size = 0;
  for (const ChainPart& part : chain.parts()) {
    const BytesView view = std::get<Buffer>(part).view();
    std::memcpy(memory.get() + size, view.data(), view.size());
    size += view.size();
  }
  const BytesView all(memory.get(), size);
  return Buffer(std::move(memory), all);
}

/// Keeps the state of one end, and closes it. A subclass carries the frames. Threading: one thread.
class MemoryConnection : public net::Connection, public std::enable_shared_from_this<MemoryConnection> {
 public:
  MemoryConnection(net::Loop& loop, net::Endpoint remote, TimePoint now)
      : loop_(loop), remote_(std::move(remote)), lastActive_(now) {}

  Status send(BufferChain frame) final {
    if (isClosed_) return fail(ErrorCode::NetworkException, "the connection is closed");
    carry(std::move(frame));
    return {};
  }
  void close(Error reason) override {
    if (std::exchange(isClosed_, true)) return;
    closeReason_ = std::move(reason);
    post([self = shared_from_this()] { self->finish(); });
  }
  void closeWhenSent(Error reason, TimePoint) final { close(std::move(reason)); }
  void pauseReading() final { isPaused_ = true; }
  void resumeReading() override { isPaused_ = false; }
  void setMaxFrame(std::size_t bytes) final { maxFrame_ = bytes; }
  [[nodiscard]] std::size_t queuedBytes() const override { return 0; }
  [[nodiscard]] bool isClosed() const final { return isClosed_; }
  [[nodiscard]] TimePoint lastActive() const final { return lastActive_; }
  [[nodiscard]] const net::Endpoint& remote() const final { return remote_; }
  [[nodiscard]] const net::Endpoint& local() const override { return remote_; }

  [[nodiscard]] bool isPaused() const noexcept { return isPaused_; }
  [[nodiscard]] const Error& closeReason() const noexcept { return closeReason_; }
  [[nodiscard]] std::size_t maxFrame() const noexcept { return maxFrame_; }

  std::shared_ptr<net::ConnectionHandler> handler;  ///< null once onClosed has been called

 protected:
  virtual void carry(BufferChain frame) = 0;
  virtual void post(net::Task task) { loop_.post(std::move(task)); }

  net::Loop& loop_;
  const net::Endpoint remote_;
  TimePoint lastActive_;

 private:
  void finish() {
    if (const auto last = std::move(handler)) last->onClosed(*this, closeReason_);
  }

  Error closeReason_;
  std::size_t maxFrame_ = 0;
  bool isPaused_ = false;
  bool isClosed_ = false;
};

}  // namespace klamm::test
