#include "replica/cleaning_pass.h"

#include <new>

#include "base/backoff.h"

namespace klamm::broker {
namespace {

constexpr Millis kSwapRetryDelay{100};
/// How long a log waits after a transient failure, such as a full disk. Each attempt may fill that disk again.
constexpr ExponentialBackoff kPassRetryDelay{std::chrono::seconds(5), std::chrono::minutes(30)};

}  // namespace

CleaningPass::CleaningPass(Options options, TopicPartition partition, log::CleaningPlan plan,
                           const log::Cleaner::Options& limits)
    : options_(std::move(options)), partition_(std::move(partition)), nextOffset_(plan.segments.front().baseOffset) {
  workerState_->cleaner.emplace(std::move(plan), limits);
}

/// A record may replace an older one only when it is on the disk, and so is its commit marker, which may lie anywhere
/// below the high watermark. The recovery point must say so too, because the swap removes the snapshots from which an
/// earlier recovery would start.
void CleaningPass::start() {
  find()->log().pinSegmentsFrom(nextOffset_);
  options_.replicas.flush(partition_, lifetime_.guard([this, end = find()->highWatermark()](const Status& flushed) {
    const Partition* partition = find();
    postponed_ = flushed;
    if (flushed && partition != nullptr && partition->log().recoveryPoint() < end)
      postponed_ = klamm::fail(ErrorCode::KafkaStorageError, "its segments cannot be synced");
    saveCheckpoints();
  }));
}

/// Saving also drops the segments below the plan's. A crash could bring them back, and their records need the
/// tombstones and markers that follow.
void CleaningPass::saveCheckpoints() {
  options_.logs.saveCheckpointsOf(options_.logs.directoryOf(partition_), lifetime_.guard([this] {
    const Partition* partition = find();
    if (partition != nullptr && partition->log().hasSegmentsBelow(workerState_->cleaner->plan().segments[0].baseOffset))
      postponed_ = klamm::fail(ErrorCode::KafkaStorageError, "its expired segments cannot be removed");
    const log::LogDirectory* directory = options_.logs.directoryOf(partition_);
    if (directory != nullptr && directory->checkpointFailure) postponed_ = klamm::fail(directory->checkpointFailure);
    timer_.setAfter({});
  }));
}

void CleaningPass::wake() {
  if (timer_.isSet()) timer_.setAfter({});
}

Partition* CleaningPass::find() const {
  Partition* partition = options_.replicas.find(partition_);
  return partition != nullptr && !partition->log().failure() ? partition : nullptr;
}

void CleaningPass::resume(const Status& outcome) {
  Partition* const partition = find();
  if (partition == nullptr) {
    end();
    return;
  }
  log::PartitionLog& log = partition->log();
  const log::Cleaner& cleaner = *workerState_->cleaner;
  if (!log.isSwapping() && !log.matches(cleaner.plan())) {
    end();
    return;
  }
  if (!log.isSwapping() && !outcome) {
    fail(*partition, outcome.error());
    return;
  }
  if (log.isSwapping() || ready_) {
    // A coordinator that has read a record must also find the tombstone or marker that follows it.
    if (outcome && partition->compaction().isHeld) {
      timer_.setAfter(kSwapRetryDelay);
      return;
    }
    if (log.isSwapping()) {
      continueSwap(log, outcome);
      return;
    }
    log::CompactionHistory& history = log.compactionHistory();
    if (history.deletionsGoneBelow < cleaner.deletionsGoneBelow()) {
      history.deletionsGoneBelow = cleaner.deletionsGoneBelow();
      saveCheckpoints();
      return;
    }
    nextOffset_ = ready_->endOffset;
    log.pinSegmentsFrom(nextOffset_);
    for (const auto& segment : ready_->segments) bytesAfter_ += segment->size();
    if (const Status begun = log.beginSwap(*std::exchange(ready_, std::nullopt)); !begun) {
      fail(*partition, begun.error());
      return;
    }
    continueSwap(log, outcome);
    return;
  }
  if (!cleaner.isFinished()) {
    step();
    return;
  }
  std::uint64_t bytesBefore = 0;
  for (const log::SegmentSummary& segment : cleaner.plan().segments)
    if (segment.baseOffset < nextOffset_) bytesBefore += segment.size;
  partition->compaction().failures = 0;
  log.setCleanedUpTo(cleaner.cleanedUpTo());
  options_.log.info("{}: compacted up to offset {}, from {} to {} bytes", log.name(), cleaner.cleanedUpTo(),
                    bytesBefore, bytesAfter_);
  end();
}

void CleaningPass::step() {
  const auto job = [state = workerState_]() -> Status {
    try {
      KLAMM_TRY_ASSIGN(state->bytes, state->cleaner->step());
      return {};
    } catch (const std::bad_alloc&) {
      return klamm::fail(ErrorCode::KafkaStorageError, "out of memory");
    }
  };
  options_.worker.run(job, lifetime_.guard([this](const Status& outcome) {
    ready_ = workerState_->cleaner->takeGroup();
    postponed_ = outcome;
    timer_.setAt(options_.throttle(std::exchange(workerState_->bytes, 0)));
  }));
}

void CleaningPass::continueSwap(log::PartitionLog& log, const Status& synced) {
  if (!synced) {
    syncDirectory();
    return;
  }
  if (const Status advanced = log.advanceSwap(); !advanced) {
    retrySwap(advanced.error());
    return;
  }
  if (log.isSwapping()) {
    syncDirectory();
    return;
  }
  resume({});
}

void CleaningPass::retrySwap(const Error& reason) {
  if (!std::exchange(hasWarned_, true))
    options_.log.warn("{}: cannot replace the compacted segments yet: {}", partition_.toString(), reason.context());
  postponed_ = klamm::fail(reason);
  timer_.setAfter(kSwapRetryDelay);
}

void CleaningPass::syncDirectory() {
  const auto job = [state = workerState_] {
    const log::CleaningPlan& plan = state->cleaner->plan();
    return plan.disk->sync({&plan.directory, 1});
  };
  options_.worker.run(job, lifetime_.guard([this](const Status& synced) {
    // Only a failure to open the directory is retried. Any other takes the log offline first.
    if (synced)
      resume(synced);
    else
      retrySwap(synced.error());
  }));
}

void CleaningPass::fail(Partition& partition, const Error& error) {
  if (error.code() == ErrorCode::KafkaStorageError) {
    ++partition.compaction().failures;
    partition.compaction().notBefore = options_.loop.now() + kPassRetryDelay.after(partition.compaction().failures);
    options_.log.warn("{}: cannot be compacted now: {}", partition_.toString(), error.context());
  } else {
    partition.compaction().notBefore = TimePoint::max();
    options_.log.error("{} is uncleanable until the broker restarts: {}", partition_.toString(), error.context());
  }
  end();
}

void CleaningPass::end() {
  ready_.reset();
  if (Partition* partition = find()) partition->log().pinSegmentsFrom(INT64_MAX);
  // A failed log may be in the middle of a swap. The next start needs all of its files.
  const auto job = [state = workerState_, removesFiles = find() != nullptr] {
    const Status removed = removesFiles ? log::removeCleanedFiles(state->cleaner->plan()) : Status();
    state->cleaner.reset();
    return removed;  // the next pass tries again
  };
  options_.worker.run(job, lifetime_.guard([this](const Status&) {
    const auto done = std::exchange(options_.done, {});
    done();
  }));
}

}  // namespace klamm::broker
