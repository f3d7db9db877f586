// Compresses batches, and keeps the jobs for those that are still in their queues. Java compresses inside send(), and
// so has neither. Any thread runs this code.
//
// A job does not own its batch. The batch stays in its queue, where it keeps its order, and may expire or fail at any
// time. run() *borrows* the batch's builder, because compression is too slow for the queue's lock. An open batch takes
// records until then, so batches grow while the workers are busy.
//
// Invariants:
// - A batch has at most one job. If that fails, the sender compresses the batch, and reports the error.
// - The sender neither sends nor splits a batch whose builder is borrowed, and ends the job of any that it does.

#include "producer/accumulator/batch_compressor.h"

#include <algorithm>
#include <new>
#include <tuple>
#include <utility>

#include "base/platform/pages.h"
#include "base/simulation.h"

namespace klamm::producer {
namespace {

/// With more than this waiting, a send() that may block waits too. More would only cost memory and cache misses.
constexpr std::size_t kBacklogBytes = std::size_t{4} * 1024 * 1024;

/// Virtual time stands still while a simulated thread works. No load would be heavy then, and no batch would expire
/// while it is compressed.
void spendVirtualTime(Simulation& simulation, std::size_t bytes) noexcept {
  const Duration time = std::min<Duration>(std::chrono::microseconds(bytes), CompressionLoad::kMaxSample);
  simulation.wait(nullptr, simulation.clock().now() + time);
}

}  // namespace

/// Adds the time of one compression to the load, even if it throws, and lends it the spare buffers if it has none.
class BatchCompressor::Measurement {
 public:
  Measurement(BatchCompressor& compressor, std::size_t bytes, record::CompressionScratch* scratch)
      : compressor_(compressor),
        bytes_(bytes),
        scratch_(scratch != nullptr ? *scratch : lent_),
        begun_(compressor.clock_.now()) {
    const MutexLock lock(compressor_.mutex_);
    if (&scratch_ == &lent_) std::swap(lent_, compressor_.spare_);
    compressor_.load_.onBegin(begun_);
    compressor_.publishLoad();
  }
  ~Measurement() {
    if (!scratch_.isWorthKeeping()) scratch_ = {};
    const TimePoint now = compressor_.clock_.now();
    const MutexLock lock(compressor_.mutex_);
    if (&scratch_ == &lent_) std::swap(lent_, compressor_.spare_);
    compressor_.load_.onEnd(begun_, now, bytes_);
    compressor_.publishLoad();
  }
  Measurement(const Measurement&) = delete;
  Measurement& operator=(const Measurement&) = delete;

  [[nodiscard]] record::CompressionScratch& scratch() const noexcept { return scratch_; }

 private:
  BatchCompressor& compressor_;
  const std::size_t bytes_;
  record::CompressionScratch lent_;
  record::CompressionScratch& scratch_;
  const TimePoint begun_;
};

BatchCompressor::BatchCompressor(const ProducerSettings& settings, MemoryPool& pool, const Clock& clock)
    : settings_(settings), pool_(pool), clock_(clock) {}

Status BatchCompressor::compress(record::BatchBuilder& builder, record::CompressionScratch* scratch) {
  const Measurement measurement(*this, builder.sizeInBytes(), scratch);
  if (Simulation* simulation = Simulation::current()) spendVirtualTime(*simulation, builder.sizeInBytes());
  // The result may exceed buffer.memory for a moment, because it replaces the batch's chunks. Waiting for memory here
  // could deadlock.
  const auto source = [this](std::size_t bytes) { return pool_.overdraw(bytes); };
  return builder.compress(settings_.compression, source, measurement.scratch());
}

void BatchCompressor::publishLoad() noexcept {
  if (settings_.compressionThreads > 0) heavyUntil_.store(load_.heavyUntil());
}

void BatchCompressor::freeSpares() noexcept {
  const MutexLock lock(mutex_);
  discard(spare_);
}

void discard(record::CompressionScratch& scratch) noexcept {
  platform::discardPages(scratch.input.data(), scratch.input.capacity());
  platform::discardPages(scratch.output.data(), scratch.output.capacity());
  scratch = {};
}

bool BatchCompressor::addJob(BatchQueue& queue, Batch& batch) noexcept {
  if (batch.job != JobState::None) return batch.job == JobState::Waiting;
  // An append that has failed may leave an empty batch.
  if (batch.builder.empty()) return false;

  const MutexLock lock(mutex_);
  try {
    jobs_.push_back({.queue = &queue, .order = batch.order, .bytes = batch.builder.sizeInBytes()});
  } catch (const std::bad_alloc&) {  // the sender will compress the batch
    return false;
  }
  batch.job = JobState::Waiting;
  setWaitingBytes(waitingBytes() + jobs_.back().bytes);
  return true;
}

std::optional<BatchCompressor::Job> BatchCompressor::takeJob() {
  std::optional<Job> job;
  {
    const MutexLock lock(mutex_);
    if (jobs_.empty()) return std::nullopt;
    job = jobs_.front();
    jobs_.pop_front();
    setWaitingBytes(waitingBytes() - job->bytes);
  }
  backpressure_.onResponse(job->bytes);
  return job;
}

void BatchCompressor::setWaitingBytes(std::size_t bytes) noexcept {
  waitingBytes_.store(bytes);
  backpressure_.setFull(bytes > kBacklogBytes);
}

std::size_t BatchCompressor::run(const Job& job, record::CompressionScratch* scratch) noexcept {
  BatchQueue& queue = *job.queue;
  record::BatchBuilder builder;
  {
    const SpinGuard guard(queue.lock);
    Batch* const batch = queue.find(job.order);
    if (batch == nullptr || batch->job != JobState::Waiting) return 0;
    // A part has its count already, and the sender reads that without the queue's lock.
    if (batch->count == 0) batch->count = batch->builder.count();
    batch->job = JobState::Over;
    batch->moveTo(BatchState::Compressing);
    builder = std::move(batch->builder);
  }

  const std::size_t bytes = builder.sizeInBytes();
  try {  // after a failure the builder is unchanged, and the sender tries again
    std::ignore = compress(builder, scratch);
  } catch (const std::bad_alloc&) {
  }

  const SpinGuard guard(queue.lock);
  // The batch is gone if it has expired, its transaction was aborted, or the producer was closed.
  if (Batch* const batch = queue.find(job.order)) {
    batch->builder = std::move(builder);
    batch->moveTo(BatchState::Queued);
    queue.updateReady(settings_);
  }
  return bytes;
}

}  // namespace klamm::producer
