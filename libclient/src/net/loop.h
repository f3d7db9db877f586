#pragma once
// One thread's event loop: posted tasks and timers. Sockets attach to it through net/transport.h.

#include <cstdint>
#include <memory>

#include "base/clock.h"
#include "base/inline_function.h"

namespace klamm::net {

/// A task for a loop. Holds up to 64 bytes of captures and never allocates.
using Task = InlineFunction<void(), 64>;

/// Identifies a timer. 0 means none. Ids are never reused.
using TimerId = std::uint64_t;

/// Runs tasks, timers and socket events one after another on the thread that called run().
///
/// Threading: post(), stop(), now() and runsHere() from any thread; everything else on the loop's thread, or before
/// run(). Tasks from the same thread run in the order they were posted.
class Loop {
 public:
  virtual ~Loop() = default;

  /// Runs the loop on the calling thread until stop(). Tasks still queued after that are destroyed with the loop. An
  /// exception from a task propagates; calling run() again continues with the next task.
  virtual void run() = 0;
  virtual void stop() = 0;
  /// Queues a task. A burst of posts wakes the loop once. If the loop has stopped, drops the task and returns false.
  virtual bool post(Task task) = 0;
  /// Runs the task once, at or after `deadline`. Timers with the same time run in the order they were scheduled.
  virtual TimerId schedule(TimePoint deadline, Task task) = 0;
  /// Prevents a timer from running. Ignores unknown and expired ids.
  virtual void cancel(TimerId timer) = 0;
  [[nodiscard]] virtual bool runsHere() const noexcept = 0;
  [[nodiscard]] virtual const Clock& clock() const noexcept = 0;
  [[nodiscard]] TimePoint now() const noexcept { return clock().now(); }
};

}  // namespace klamm::net
