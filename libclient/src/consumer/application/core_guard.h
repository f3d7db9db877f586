#pragma once
// Detects the use of a consumer by a second thread, in a forked child, or after close().

#include "consumer/application/core.h"

namespace klamm::consumer {

/// Reentrant, because listeners and callbacks call the consumer. Threading: create and destroy it on one thread.
class Core::Guard {
 public:
  explicit Guard(Core& core) : core_(core) {
    if (!core.home_.isHere()) [[unlikely]] {
      error_ = Error(ErrorCode::IllegalState, "cannot use the consumer in a forked child: create a new one there");
      return;
    }
    const std::thread::id self = std::this_thread::get_id();
    std::thread::id noOwner{};
    if (core.user_.load(std::memory_order_relaxed) != self &&
        !core.user_.compare_exchange_strong(noOwner, self, std::memory_order_acquire)) {
      error_ = Error(ErrorCode::ConcurrentModification, "the consumer is not safe for use by several threads");
      return;
    }
    ++core.depth_;
    entered_ = true;
    if (core.closed_)
      error_ = Error(ErrorCode::Closed, "this consumer has already been closed");
    else if (core.shared_->failed.load(std::memory_order_acquire))
      error_ = core.shared_->failure;
  }
  ~Guard() {
    if (entered_ && --core_.depth_ == 0) core_.user_.store({}, std::memory_order_release);
  }
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;
  /// Returns the error that the call must fail with, if any.
  [[nodiscard]] const Error& error() const noexcept { return error_; }

 private:
  Core& core_;
  bool entered_ = false;
  Error error_;
};

}  // namespace klamm::consumer
