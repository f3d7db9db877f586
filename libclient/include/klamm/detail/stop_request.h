#pragma once
// Lets a stop token interrupt a producer's wait.

#include <klamm/error.h>
#include <klamm/serializer.h>

#include <stop_token>

namespace klamm::detail {

/// Returns the error of a wait that a stop request has ended.
[[nodiscard]] inline Error stoppedError() { return {ErrorCode::Wakeup, "a stop request interrupted the call"}; }

/// Must not outlive its token. Threading: as std::stop_token.
class StopRequest final : public Interruptible {
 public:
  explicit StopRequest(const std::stop_token& stop) noexcept : stop_(&stop) {}

  [[nodiscard]] bool isInterrupted() const noexcept override { return stop_->stop_requested(); }
  /// Returns null if no stop can come, so that the wait need not look for one.
  [[nodiscard]] const Interruptible* ifPossible() const noexcept { return stop_->stop_possible() ? this : nullptr; }

 private:
  const std::stop_token* stop_;
};

}  // namespace klamm::detail
