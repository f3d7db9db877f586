#pragma once
// Compresses batches, and lists those that can be compressed before the sender takes them.

#include <atomic>
#include <cstddef>
#include <deque>
#include <optional>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/result.h"
#include "producer/accumulator/broker_backpressure.h"
#include "producer/accumulator/compression_load.h"
#include "producer/accumulator/memory_pool.h"
#include "producer/accumulator/partition.h"
#include "producer/settings.h"

namespace klamm::producer {

/// A *job* names a queued batch that is to be compressed. This class has no thread; CompressionWorkers runs the jobs.
///
///     send() closes a batch -------------------------+--> jobs --> run() --> the batch is ready in its queue
///     the sender wants a batch, under heavy load ----+
///     the sender wants a batch, under light load -------> it takes the batch, and calls compress()
///
/// Threading: any thread.
class BatchCompressor {
 public:
  struct Job {
    BatchQueue* queue;
    BatchOrder order;
    std::size_t bytes;  ///< the batch's size when the job was added
  };

  BatchCompressor(const ProducerSettings& settings, MemoryPool& pool, const Clock& clock);

  /// Compresses a builder's records into pool memory. Only one thread at a time may use a builder. Without `scratch`,
  /// it uses buffers that are kept until freeSpares().
  [[nodiscard]] Status compress(record::BatchBuilder& builder, record::CompressionScratch* scratch = nullptr)
      KLAMM_EXCLUDES(mutex_);
  void freeSpares() noexcept KLAMM_EXCLUDES(mutex_);

  /// Adds a job for a batch of the queue, unless it has had one. Returns true if the batch now has a waiting job. The
  /// caller must then let CompressionWorkers know, once it holds no lock.
  bool addJob(BatchQueue& queue, Batch& batch) noexcept KLAMM_REQUIRES(queue.lock) KLAMM_EXCLUDES(mutex_);
  /// Returns true if the sender must not take the batch yet, because a job will compress it.
  [[nodiscard]] bool leavesToWorkers(BatchQueue& queue, Batch& batch, TimePoint now) noexcept
      KLAMM_REQUIRES(queue.lock) {
    return isHeavy(now) && addJob(queue, batch);
  }
  /// Removes the oldest job. The caller must run() it.
  [[nodiscard]] std::optional<Job> takeJob() KLAMM_EXCLUDES(mutex_);
  /// Compresses the job's batch, and returns its former size. The sender must then be driven. Returns 0 if the sender
  /// has taken the batch, or it has failed.
  [[nodiscard]] std::size_t run(const Job& job, record::CompressionScratch* scratch = nullptr) noexcept;

  /// Returns the total size of the jobs, which is 0 only if there are none.
  [[nodiscard]] std::size_t waitingBytes() const noexcept { return waitingBytes_.load(); }
  /// Returns true if workers should compress; see CompressionLoad. Always false if the settings allow none.
  [[nodiscard]] bool isHeavy(TimePoint now) const noexcept { return now < heavyUntil_.load(); }
  /// Is full while enough jobs wait to keep all workers busy.
  [[nodiscard]] BrokerBackpressure& backpressure() noexcept { return backpressure_; }

 private:
  class Measurement;

  void setWaitingBytes(std::size_t bytes) noexcept KLAMM_REQUIRES(mutex_);
  void publishLoad() noexcept KLAMM_REQUIRES(mutex_);

  const ProducerSettings& settings_;
  MemoryPool& pool_;
  const Clock& clock_;
  std::atomic<std::size_t> waitingBytes_ = 0;
  std::atomic<TimePoint> heavyUntil_ = TimePoint::min();
  BrokerBackpressure backpressure_;
  Mutex mutex_;
  std::deque<Job> jobs_ KLAMM_GUARDED_BY(mutex_);
  CompressionLoad load_ KLAMM_GUARDED_BY(mutex_);
  record::CompressionScratch spare_ KLAMM_GUARDED_BY(mutex_);
};

/// Frees the buffers, and returns their pages to the system.
void discard(record::CompressionScratch& scratch) noexcept;

}  // namespace klamm::producer
