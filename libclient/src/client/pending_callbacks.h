#pragma once
// The callbacks of a producer's or consumer's non-blocking calls.

#include <klamm/error.h>

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/logging.h"
#include "base/mutex.h"
#include "base/result.h"

namespace klamm::client {

/// Runs each callback exactly once, even if a client that closes or fails drops the work. Logs a callback's exception.
/// Threading: any thread. Callbacks run without the lock.
class PendingCallbacks {
 public:
  /// Keeps `callback` and calls `start(done)`. The work then calls `done` with its result. If this function returns an
  /// error or throws, the callback never runs.
  [[nodiscard]] Status track(DoneCallback callback, const Log& log, const std::function<void(DoneCallback)>& start);
  /// Runs the remaining callbacks in call order, and makes track() fail.
  void failAll(const Error& reason);

 private:
  struct Entry {
    DoneCallback callback;
    const Log& log;
    void run(const Error& result) const noexcept;
  };
  using Entries = std::map<std::uint64_t, Entry>;

  [[nodiscard]] Entries::node_type take(std::uint64_t id);

  Mutex mutex_;
  Entries entries_ KLAMM_GUARDED_BY(mutex_);
  std::uint64_t lastId_ KLAMM_GUARDED_BY(mutex_) = 0;
  Error ended_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::client
