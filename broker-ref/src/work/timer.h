#pragma once
// A timer that is cancelled on destruction.

#include <functional>
#include <utility>

#include "net/loop.h"

namespace klamm::broker {

/// Calls a function on the loop when the timer expires. Each time it is set, it fires once. Threading: the loop.
class Timer {
 public:
  Timer(net::Loop& loop, std::function<void()> due) : loop_(loop), due_(std::move(due)) {}
  ~Timer() { cancel(); }
  Timer(const Timer&) = delete;
  Timer& operator=(const Timer&) = delete;

  /// Replaces any earlier deadline.
  void setAt(TimePoint deadline) {
    cancel();
    id_ = loop_.schedule(deadline, [this] {
      id_ = 0;
      due_();
    });
  }
  void setAfter(Duration delay) { setAt(loop_.now() + delay); }
  void cancel() {
    if (id_ != 0) loop_.cancel(std::exchange(id_, 0));
  }
  [[nodiscard]] bool isSet() const noexcept { return id_ != 0; }

 private:
  net::Loop& loop_;
  std::function<void()> due_;
  net::TimerId id_ = 0;
};

}  // namespace klamm::broker
