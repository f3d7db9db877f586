#pragma once
// Detects the use of a consumer by a second thread, in a forked child, or after close().

#include <klamm/detail/cancellation.h>

#include <optional>
#include <utility>

#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

/// Reentrant, because listeners and callbacks call the consumer. Threading: create and destroy it on one thread.
class NetworkConsumer::Guard {
 public:
  /// Also keeps a cancellation of the thread pending, unless the call `isCancellable`.
  explicit Guard(NetworkConsumer& backend, bool isCancellable = false) : backend_(backend) {
    if (!isCancellable) noCancel_.emplace();
    if (!backend.owningProcess_.isCurrent()) [[unlikely]] {
      error_ = forkedChildError();
      return;
    }
    const std::thread::id self = std::this_thread::get_id();
    std::thread::id noOwner{};
    if (backend.user_.load(std::memory_order_relaxed) != self &&
        !backend.user_.compare_exchange_strong(noOwner, self, std::memory_order_acquire)) {
      error_ = Error(ErrorCode::ConcurrentModification, "the consumer is not safe for use by several threads");
      return;
    }
    ++backend.depth_;
    entered_ = true;
    if (backend.closing_.isClosed())
      error_ = Error(ErrorCode::Closed, "this consumer has already been closed");
    else if (backend.shared_->failed.load(std::memory_order_acquire))
      error_ = backend.shared_->failure;
  }
  ~Guard() {
    if (!entered_ || --backend_.depth_ != 0) return;
    // Any call may have made work for poll(), or left some.
    if (!std::exchange(backend_.skipsRearm_, false) && backend_.ready_) backend_.rearm();
    backend_.user_.store({}, std::memory_order_release);
  }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;
  /// Returns true if this thread may use the consumer's state, even if the consumer is closed or has failed.
  [[nodiscard]] bool entered() const noexcept { return entered_; }
  /// Returns the error that the call must fail with, if any.
  [[nodiscard]] const Error& error() const noexcept { return error_; }
  [[nodiscard]] static Error forkedChildError() {
    return {ErrorCode::IllegalState, "cannot use the consumer in a forked child: create a new one there"};
  }

 private:
  std::optional<detail::CancellationGuard> noCancel_;
  NetworkConsumer& backend_;
  bool entered_ = false;
  Error error_;
};

}  // namespace klamm::consumer
