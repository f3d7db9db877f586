#pragma once
// The platform layer's eventfd (see system.h).

#include <chrono>

namespace klamm::platform {

/// A descriptor that is readable from signal() until consume(). It is an eventfd or a pipe.
/// Threading: any thread, or a signal handler.
class Event {
 public:
  /// Throws KafkaException when the process has no descriptor left.
  Event();
  ~Event();
  Event(const Event&) = delete;
  Event& operator=(const Event&) = delete;

  [[nodiscard]] int descriptor() const noexcept { return ends_[0]; }
  /// Never blocks, and preserves errno.
  void signal() noexcept;
  /// Consumes all signals. Returns true if there were any.
  bool consume() noexcept;
  /// Waits until the descriptor is readable or the timeout ends. May return early.
  void wait(std::chrono::nanoseconds timeout) const noexcept;

 private:
  int ends_[2] = {-1, -1};  ///< for reading and for writing; an eventfd is both
};

}  // namespace klamm::platform
