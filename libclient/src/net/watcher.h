#pragma once
// Reports when a descriptor is readable or writable.

#include <memory>

#include "base/result.h"

namespace klamm::net {

class AsioLoop;

/// Receives a Watcher's events. Either method may destroy the watcher.
class WatchTarget {
 public:
  virtual ~WatchTarget() = default;
  virtual void onReadable() = 0;
  virtual void onWritable() = 0;
};

/// Watches a non-blocking descriptor. Each wantRead() or wantWrite() yields one callback, even on error or hangup. Does
/// not own the descriptor; destroy the watcher before closing it.
/// Threading: the loop's thread, or while the loop is not running.
class Watcher {
 public:
  /// Fails if the system cannot watch more descriptors (fs.epoll.max_user_watches, memory).
  [[nodiscard]] static Result<std::unique_ptr<Watcher>> watch(AsioLoop& loop, int descriptor, WatchTarget& target);
  ~Watcher();
  Watcher(const Watcher&) = delete;
  Watcher& operator=(const Watcher&) = delete;

  void wantRead();
  void wantWrite();

 private:
  struct State;
  struct PendingWaits;
  Watcher(std::unique_ptr<State> state, WatchTarget& target);
  std::unique_ptr<State> state_;
  std::shared_ptr<PendingWaits> waits_;
};

}  // namespace klamm::net
