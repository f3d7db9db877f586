#pragma once
// Backpressure from one broker to the threads that fill batches for it.

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"
#include "base/mutex.h"

namespace klamm::producer {

/// A thread that outpaces a broker waits here instead of filling more memory. Recycled memory is still in the CPU
/// caches, and buffering more would not send any record sooner.
///
///     5 requests in flight, more batches queued --> awaitResponses() until 512 KiB are answered --> the next batch
///
/// An unresponsive broker causes only one wait. After that, buffer.memory fills up as usual. BatchCompressor has one
/// too, for a thread that outpaces compression.
/// Threading: any thread.
class BrokerBackpressure {
 public:
  /// Maximum time awaitResponses() blocks.
  static constexpr Millis kMaxWait{20};

  /// Returns true if max.in.flight.requests.per.connection requests are in flight.
  [[nodiscard]] bool isFull() const noexcept { return isFull_.load(); }
  void setFull(bool isFull) noexcept { isFull_.store(isFull); }

  /// Records the response to a request that carried `bytes` of batches.
  void onResponse(std::size_t bytes) KLAMM_EXCLUDES(mutex_);
  /// Blocks until the broker has acknowledged enough bytes or the broker is no longer full. Returns false on timeout.
  bool awaitResponses() KLAMM_EXCLUDES(mutex_);

 private:
  std::atomic<bool> isFull_ = false;
  Mutex mutex_;
  std::uint64_t acknowledged_ KLAMM_GUARDED_BY(mutex_) = 0;     ///< total bytes acknowledged
  std::uint64_t wakeAt_ KLAMM_GUARDED_BY(mutex_) = UINT64_MAX;  ///< wake the waiters when acknowledged_ reaches this
  bool isFlowing_ KLAMM_GUARDED_BY(mutex_) = true;              ///< false from a timed-out wait until the next response
  CondVar responded_;
};

}  // namespace klamm::producer
