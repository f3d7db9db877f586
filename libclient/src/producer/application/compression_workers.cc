// Decides which thread runs the compressor's jobs, and starts and ends the workers.
//
// Workers are woken one at a time: each takes a job, and wakes the next if a *share* of work is still waiting. The
// first idle one in the list is always chosen, so those that the load does not need stay idle, and end.
//
// Only the I/O thread starts workers. A thread inherits the affinity and the priority of its creator, and the
// application may have pinned the one that calls send().
//
// Invariants:
// - While a job waits, a worker is woken or busy, or the I/O thread will call serve(). So a producer that cannot start
//   a thread is only slower.
// - The sender is driven after each compressed batch, at the latest when its thread has finished its share.
// - A worker takes no process-wide lock, so it needs no ForkGuard. It runs no callback, and writes to no socket.

#include "producer/application/compression_workers.h"

#include <algorithm>
#include <exception>
#include <new>
#include <utility>

namespace klamm::producer {
namespace {

/// About a millisecond of work for zstd, which is a hundred times the cost of a wakeup.
constexpr std::size_t kShareBytes = std::size_t{256} * 1024;
/// A small buffer.memory still has room for this many shares.
constexpr std::size_t kSharesInBuffer = 16;
constexpr Millis kOutOfMemoryPause{10};

}  // namespace

CompressionWorkers::CompressionWorkers(BatchCompressor& compressor, const ProducerSettings& settings,
                                       const Clock& clock, Log log, WakeLoop wakeLoop, StartThread start)
    : compressor_(compressor),
      maxWorkers_(settings.compressionThreads),
      share_(std::clamp<std::size_t>(settings.bufferMemory / kSharesInBuffer, 1, kShareBytes)),
      clock_(clock),
      log_(std::move(log)),
      wakeLoop_(std::move(wakeLoop)),
      start_(std::move(start)) {}

void CompressionWorkers::notify() {
  if (assignJobs() != LoopTask::None) wakeLoop_();
}

void CompressionWorkers::serve() {
  LoopTask task = assignJobs();
  if (task == LoopTask::StartWorker) {
    startWorker();
    task = assignJobs();  // the start may have failed
  }
  // The I/O thread runs only one share at a time, so that it also reads responses.
  if (task == LoopTask::StartWorker || (task == LoopTask::RunJobs && runShare(nullptr))) wakeLoop_();
}

CompressionWorkers::LoopTask CompressionWorkers::assignJobs() {
  if (compressor_.waitingBytes() == 0) return LoopTask::None;

  const TimePoint now = clock_.now();
  const MutexLock lock(mutex_);
  if (isStopped_ || find(State::Woken) != nullptr) return LoopTask::None;
  // A busy worker goes on until no job is left.
  const bool isAnyBusy = find(State::Busy) != nullptr;
  if (isAnyBusy && compressor_.waitingBytes() < share_) return LoopTask::None;

  if (compressor_.isHeavy(now)) {
    if (Worker* idle = find(State::Idle)) {
      idle->state = State::Woken;
      idle->wake.notifyOne();
      return LoopTask::None;
    }
    const bool hasRoom = workers_.size() < maxWorkers_ || find(State::Ended) != nullptr;
    if (hasRoom && now >= mayStartAt_) return LoopTask::StartWorker;
  }
  return isAnyBusy ? LoopTask::None : LoopTask::RunJobs;
}

CompressionWorkers::Worker* CompressionWorkers::find(State state) {
  const auto found = std::ranges::find(workers_, state, &Worker::state);
  return found != workers_.end() ? &*found : nullptr;
}

void CompressionWorkers::startWorker() {
  Worker* worker = nullptr;
  try {
    {
      const MutexLock lock(mutex_);
      worker = find(State::Ended);
      if (worker == nullptr) worker = &workers_.emplace_back();
      worker->state = State::Woken;
    }
    if (worker->thread.joinable()) worker->thread.join();
    worker->thread = start_([this, worker] { work(*worker); });
  } catch (const std::exception& error) {  // std::system_error or std::bad_alloc
    {
      const MutexLock lock(mutex_);
      if (worker != nullptr) worker->state = State::Ended;
      mayStartAt_ = clock_.now() + kStartBackoff;
    }
    if (!std::exchange(hasWarned_, true))
      log_.warn("cannot start a thread for compression: {}; sending may be slower", error.what());
  }
}

bool CompressionWorkers::runShare(record::CompressionScratch* scratch) {
  std::size_t bytes = 0;
  while (bytes < share_) {
    const std::optional<BatchCompressor::Job> job = compressor_.takeJob();
    if (!job) break;
    try {
      notify();
    } catch (const std::bad_alloc&) {  // this thread goes on with the other jobs
    }
    bytes += compressor_.run(*job, scratch);
  }
  return bytes > 0;
}

/// The codec's context belongs to the thread, and is freed when that ends.
void CompressionWorkers::work(Worker& self) noexcept {
  platform::nameThread(kThreadName);
  record::CompressionScratch scratch;
  while (awaitJobs(self)) {
    if (runShare(&scratch)) wakeLoopFrom(self);
  }
  discard(scratch);
}

bool CompressionWorkers::awaitJobs(Worker& self) {
  const MutexLock lock(mutex_);
  // A job that is added after this test finds the worker idle, because assignJobs() takes the lock.
  if (compressor_.waitingBytes() == 0) {
    self.state = State::Idle;
    self.wake.waitUntil(mutex_, clock_.now() + kIdleTime,
                        [&]() KLAMM_REQUIRES(mutex_) { return isStopped_ || self.state == State::Woken; });
  }
  const bool ends = isStopped_ || self.state == State::Idle;
  self.state = ends ? State::Ended : State::Busy;
  return !ends;
}

/// Nothing else may drive the sender, and the batch would then wait until it expires. So this repeats after a failure.
void CompressionWorkers::wakeLoopFrom(Worker& self) {
  for (;;) {
    try {
      wakeLoop_();
      return;
    } catch (const std::bad_alloc&) {
      const MutexLock lock(mutex_);
      const auto isStopped = [this]() KLAMM_REQUIRES(mutex_) { return isStopped_; };
      if (self.wake.waitUntil(mutex_, clock_.now() + kOutOfMemoryPause, isStopped)) return;
    }
  }
}

void CompressionWorkers::stop() {
  std::list<Worker> workers;
  {
    const MutexLock lock(mutex_);
    isStopped_ = true;
    for (Worker& worker : workers_) worker.wake.notifyOne();
    workers.swap(workers_);
  }
  for (Worker& worker : workers) {
    if (worker.thread.joinable()) worker.thread.join();
  }
}

}  // namespace klamm::producer
