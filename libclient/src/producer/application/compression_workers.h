#pragma once
// The threads that compress batches under heavy load.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>

#include "base/logging.h"
#include "base/mutex.h"
#include "base/process.h"
#include "producer/accumulator/batch_compressor.h"

namespace klamm::producer {

/// Runs the jobs of a BatchCompressor: on up to klamm.compression.threads workers while the load is heavy, and
/// otherwise on the I/O thread. A worker ends after kIdleTime without a job.
///
/// Threading: any thread may call notify(). Only the I/O thread calls serve(). Stop that thread before stop().
class CompressionWorkers {
 public:
  static constexpr Duration kIdleTime = std::chrono::seconds(2);
  /// The time from a failure to start a thread until the next attempt.
  static constexpr Duration kStartBackoff = std::chrono::seconds(10);
  static constexpr const char* kThreadName = "klamm-compress";

  /// Makes the I/O thread drive the sender, and then call serve(). It may throw std::bad_alloc.
  using WakeLoop = std::function<void()>;
  using StartThread = std::function<Thread(std::function<void()>)>;

  CompressionWorkers(BatchCompressor& compressor, const ProducerSettings& settings, const Clock& clock, Log log,
                     WakeLoop wakeLoop, StartThread start = startThread<std::function<void()>>);
  ~CompressionWorkers() { stop(); }
  CompressionWorkers(const CompressionWorkers&) = delete;
  CompressionWorkers& operator=(const CompressionWorkers&) = delete;

  /// Makes sure that a thread will run the waiting jobs. It neither compresses nor starts a thread.
  void notify() KLAMM_EXCLUDES(mutex_);
  /// Like notify(), but starts a worker or runs a few jobs if necessary.
  void serve() KLAMM_EXCLUDES(mutex_);
  /// Ends the workers. Each finishes its current batch first.
  void stop() KLAMM_EXCLUDES(mutex_);

 private:
  enum class State : std::uint8_t { Ended, Idle, Woken, Busy };
  struct Worker {
    State state = State::Ended;  ///< guarded by mutex_
    CondVar wake = {};
    Thread thread = {};  ///< owned by the I/O thread
  };
  enum class LoopTask : std::uint8_t { None, StartWorker, RunJobs };

  /// Wakes an idle worker if the jobs need one. Returns what the I/O thread must do for them.
  [[nodiscard]] LoopTask assignJobs() KLAMM_EXCLUDES(mutex_);
  /// Returns the first worker in that state, or null.
  [[nodiscard]] Worker* find(State state) KLAMM_REQUIRES(mutex_);
  void startWorker() KLAMM_EXCLUDES(mutex_);
  /// Runs jobs until they add up to `share_`. Returns false if none of them still had a batch.
  [[nodiscard]] bool runShare(record::CompressionScratch* scratch);
  void work(Worker& self) noexcept;
  /// Returns false if the worker must end.
  [[nodiscard]] bool awaitJobs(Worker& self) KLAMM_EXCLUDES(mutex_);
  void wakeLoopFrom(Worker& self) KLAMM_EXCLUDES(mutex_);

  BatchCompressor& compressor_;
  const std::size_t maxWorkers_;
  const std::size_t share_;  ///< the bytes of work that are worth waking a thread for
  const Clock& clock_;
  const Log log_;
  const WakeLoop wakeLoop_;
  const StartThread start_;
  bool hasWarned_ = false;  ///< I/O thread only

  Mutex mutex_;
  std::list<Worker> workers_ KLAMM_GUARDED_BY(mutex_);
  TimePoint mayStartAt_ KLAMM_GUARDED_BY(mutex_) = TimePoint::min();
  bool isStopped_ KLAMM_GUARDED_BY(mutex_) = false;
};

}  // namespace klamm::producer
