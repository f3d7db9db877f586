#pragma once
// Runs calls that may block on threads of their own, and reports their end on a loop.

#include <atomic>
#include <functional>
#include <list>
#include <memory>

#include "base/mutex.h"
#include "base/thread.h"
#include "net/loop.h"
#include "security/sasl.h"

namespace klamm::security {

/// Threading: the loop.
class BlockingCalls {
 public:
  /// It must own everything that it uses, because it may outlive this object. It may throw.
  using Work = std::function<Status(const std::atomic<bool>& cancelled)>;
  using Done = std::function<void(const Status&)>;

  explicit BlockingCalls(net::Loop& loop) : loop_(loop) {}
  ~BlockingCalls() { cancel(); }
  BlockingCalls(const BlockingCalls&) = delete;
  BlockingCalls& operator=(const BlockingCalls&) = delete;

  /// Calls `done` on the loop: before returning if the work does not block, or if no thread can be started.
  void run(Blocking blocking, Work work, Done done);
  /// Cancels all work, and waits for the part that is Blocking::Awaited. No `done` is called after this.
  void cancel() noexcept;

 private:
  struct SharedState;
  struct RunningCall {
    std::shared_ptr<SharedState> shared = {};
    Done done = {};
    Thread thread = {};
  };

  void finish(const SharedState& shared);

  net::Loop& loop_;
  std::list<RunningCall> running_;
};

}  // namespace klamm::security
