#include "log/partition_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "base/check.h"
#include "base/crc32c.h"
#include "log/log_loader.h"
#include "record/validate.h"

namespace klamm::broker::log {

using record::BatchHeader;
using record::RecordBatchView;
using record::TimestampType;

namespace {

/// Checks a leader's batch that should start at `next`, or later after compaction.
[[nodiscard]] Status checkReplicated(const RecordBatchView& batch, std::int64_t next, std::string_view name) {
  const BatchHeader& header = batch.header();
  if (header.baseOffset < next)
    return fail(ErrorCode::CorruptMessage,
                fmt::format("{}: offset {} is below the expected {}", name, header.baseOffset, next));
  if (header.baseOffset > kMaxOffset || header.lastOffsetDelta < 0)
    return fail(ErrorCode::CorruptMessage,
                fmt::format("{}: a batch at offset {} with last offset delta {} cannot follow offset {}", name,
                            header.baseOffset, header.lastOffsetDelta, next));
  return batch.checkCrc();
}

}  // namespace

PartitionLog::PartitionLog(const OpenOptions& options)
    : disk_(*options.disk),
      directory_(options.directory),
      name_(options.name),
      topicId_(options.topicId),
      config_(options.config),
      log_(options.log),
      epochs_(std::make_unique<LeaderEpochs>()),
      producers_(std::make_unique<ProducerStates>(disk_, directory_)) {}

PartitionLog::~PartitionLog() = default;

Result<std::unique_ptr<PartitionLog>> PartitionLog::open(const OpenOptions& options) {
  std::unique_ptr<PartitionLog> log(new PartitionLog(options));
  KLAMM_TRY(LogLoader(*log, options).load());
  log->checkOffsets();
  return log;
}

void PartitionLog::checkOffsets() const noexcept {
  const std::int64_t lastStable = lastStableOffset();
  KLAMM_CHECK(0 <= logStartOffset_ && logStartOffset_ <= lastStable);
  KLAMM_CHECK(lastStable <= highWatermark_ && highWatermark_ <= logEndOffset_);
  KLAMM_CHECK(syncedEndOffset() <= logEndOffset_);  // or later records would count as durable
  KLAMM_CHECK(epochs_->latest().value_or(EpochEntry()).startOffset <= logEndOffset_);
  if (failure_) return;  // starting over may have failed half way
  KLAMM_CHECK(firstSegmentOffset() <= logStartOffset_ && segments_.rbegin()->first <= logEndOffset_);
}

// --- writing ---------------------------------------------------------------------------------------------------------

AppendResult PartitionLog::appendBatches(std::vector<StampedBatch>& batches, std::int64_t nowMillis) {
  AppendResult result{.logStartOffset = logStartOffset_};
  const auto reject = [&](Error error) {
    result.error = std::move(error);
    return result;
  };
  std::size_t bytes = 0;
  for (const StampedBatch& batch : batches) {
    bytes += batch.bytes.size();
    result.maxTimestamp = std::max(result.maxTimestamp, batch.header.maxTimestamp);
  }
  if (failure_) return reject(failure_);
  const std::int64_t last = batches.back().header.lastOffset();
  if (auto rolled = rollIfNeeded(bytes, result.maxTimestamp, last, nowMillis); !rolled) return reject(rolled.error());

  KLAMM_CHECK(batches.front().header.baseOffset >= logEndOffset_);
  KLAMM_CHECK(last - active().baseOffset() <= INT32_MAX);  // the limit of the indexes
  if (config_.preallocate) active().reserve(static_cast<std::uint64_t>(config_.segmentBytes));
  pieces_.clear();
  locations_.clear();
  for (const StampedBatch& batch : batches) {
    pieces_.emplace_back(batch.head);
    pieces_.emplace_back(batch.bytes.view().subspan(BatchHeader::kSize));
    locations_.push_back(BatchLocation::of(batch.header));
  }
  bool broken = false;
  if (auto written = active().append(pieces_, locations_, broken); !written) {
    if (broken)
      failure_ =
          Error(ErrorCode::KafkaStorageError, name_ + " is offline after a failed write: " + written.error().context());
    log_.error("{}: append failed: {}", name_, written.error().context());
    return reject(written.error());
  }
  for (const StampedBatch& batch : batches) noteStored(batch);
  checkOffsets();
  (void)active().aborted().save();  // a flush retries it, and holds back the recovery point until it succeeds
  result.marker = batches.back().marker;
  bytesAppended_ += bytes;
  result.baseOffset = batches.front().header.baseOffset;
  result.lastOffset = last;
  return result;
}

bool PartitionLog::noteMarker(Segment& segment, const TransactionMarker& marker, std::int64_t offset) {
  const auto aborted = producers_->endTransaction(marker, offset);
  return aborted && segment.aborted().add(*aborted);
}

SequenceVerdict PartitionLog::checkProducer(const StampedBatch& batch, const AppendOptions& options) const {
  if (batch.marker) return {.error = producers_->checkMarker(*batch.marker, options.isV2Marker)};
  SequenceVerdict verdict;
  if (options.origin == AppendOrigin::Client) verdict = producers_->check(batch.header);
  if (verdict.error || verdict.duplicate) return verdict;
  return {.error = producers_->checkTransaction(batch.header, options.guard)};
}

void PartitionLog::noteStored(const StampedBatch& batch) {
  const BatchHeader& header = batch.header;
  producers_->update(header);
  if (batch.marker) {
    producers_->voidVerification(*batch.marker, batch.isV2Marker);
    noteMarker(active(), *batch.marker, header.baseOffset);
  }
  logEndOffset_ = header.nextOffset();
  const auto latest = epochs_->latest();
  if (header.partitionLeaderEpoch >= 0 && (!latest || header.partitionLeaderEpoch > latest->epoch)) {
    (void)epochs_->assign(header.partitionLeaderEpoch, header.baseOffset);
  }
}

AppendResult PartitionLog::appendAsLeader(const Buffer& bytes, const AppendOptions& options) {
  AppendResult result{.logStartOffset = logStartOffset_};
  BatchValidation found =
      options.checked != nullptr ? std::move(*options.checked) : validateForAppend(bytes, options, config_, name_);
  if (found.error) {
    result.isUnfinished = found.isUnfinished;
    result.error = std::move(found.error);
    result.recordErrors = std::move(found.recordErrors);
    result.hasClientMessage = !result.recordErrors.empty();
    // As in Kafka, only record-level errors include the log start offset.
    const ErrorCode code = result.error.code();
    if (code == ErrorCode::MessageTooLarge || code == ErrorCode::CorruptMessage) result.logStartOffset = -1;
    return result;
  }
  if (logEndOffset_ > kMaxOffset) {
    result.error = Error(ErrorCode::OffsetOutOfRange, name_ + " has reached the largest offset");
    return result;
  }
  std::int64_t next = logEndOffset_;
  std::size_t size = 0;
  for (StampedBatch& batch : found.batches) {
    size += batch.bytes.size();
    if (batch.header.hasProducerId()) {
      SequenceVerdict verdict = checkProducer(batch, options);
      if (verdict.error) {
        result.error = Error(verdict.error.code(), name_ + ": " + verdict.error.context());
        return result;
      }
      if (verdict.duplicate) {
        result.duplicate = true;
        result.baseOffset = verdict.duplicate->firstOffset();
        result.lastOffset = verdict.duplicate->lastOffset;
        result.logAppendTime = verdict.duplicate->timestamp;
        return result;
      }
    }
    batch.isV2Marker = options.isV2Marker;
    batch.header.baseOffset = next;
    batch.header.partitionLeaderEpoch = options.leaderEpoch;
    batch.stamp();
    next = batch.header.nextOffset();
  }
  if (size > static_cast<std::size_t>(config_.segmentBytes)) {
    result.error = {ErrorCode::RecordListTooLarge, fmt::format("{}: {} bytes in one append exceed segment.bytes {}",
                                                               name_, size, config_.segmentBytes)};
    return result;
  }
  result = appendBatches(found.batches, options.nowMillis);
  if (!result.error && found.batches.front().header.timestampType() == TimestampType::LogAppendTime)
    result.logAppendTime = result.maxTimestamp;  // a worker may have stamped the batch before options.nowMillis
  return result;
}

AppendResult PartitionLog::appendAsFollower(const Buffer& bytes, std::int64_t nowMillis) {
  AppendResult result{.logStartOffset = logStartOffset_};
  std::vector<StampedBatch> batches;
  std::int64_t next = logEndOffset_;
  record::BatchReader reader(bytes);
  for (;;) {
    auto batch = reader.next();
    if (batch && *batch)
      if (auto valid = checkReplicated(**batch, next, name_); !valid) batch = fail(valid.error());
    if (!batch) {
      result.error = batch.error();
      return result;
    }
    if (!*batch) break;
    // Indexes store offsets in 31 bits, relative to the segment's base. A longer jump needs a segment of its own.
    if (const BatchHeader& header = (*batch)->header(); header.lastOffset() - logEndOffset_ > INT32_MAX) {
      if (!batches.empty()) break;  // the next fetch starts at the jump
      if (const Status rolled = rollTo(header.baseOffset, nowMillis); !rolled) return {.error = rolled.error()};
      logEndOffset_ = header.baseOffset;
    }
    batches.push_back(
        {.bytes = (*batch)->bytes(), .header = (*batch)->header(), .marker = TransactionMarker::of(**batch)});
    batches.back().stamp();
    next = batches.back().header.nextOffset();
  }
  if (batches.empty()) return result;
  return appendBatches(batches, nowMillis);
}

/// Returns segment.ms minus a per-segment share of segment.jitter.ms, so that logs do not all roll at once.
std::int64_t PartitionLog::timeToRoll() {
  const std::int64_t maximum = std::min(config_.segmentJitterMs, config_.segmentMs);
  if (maximum <= 0) return config_.segmentMs;
  const std::string which = segmentFileName(active().baseOffset(), name_);
  return config_.segmentMs - crc32c(asBytes(which)) % maximum;
}

Status PartitionLog::rollIfNeeded(std::size_t bytes, std::int64_t maxTimestamp, std::int64_t lastOffset,
                                  std::int64_t nowMillis) {
  const Segment::RollParams rules{.segmentBytes = static_cast<std::uint64_t>(config_.segmentBytes),
                                  .segmentMs = timeToRoll(),
                                  .maxIndexBytes = static_cast<std::size_t>(config_.segmentIndexBytes),
                                  .ages = config_.ages};
  if (!active().shouldRoll(rules, bytes, maxTimestamp, lastOffset, nowMillis)) return {};
  return rollTo(logEndOffset_, nowMillis);
}

void PartitionLog::setConfig(const LogConfig& config) {
  if (config_.preallocate && !config.preallocate) active().releaseReserved();
  config_ = config;
}

Status PartitionLog::roll(std::int64_t nowMillis) {
  if (failure_) return fail(failure_);
  return active().size() == 0 ? Status() : rollTo(logEndOffset_, nowMillis);
}

Status PartitionLog::rollTo(std::int64_t baseOffset, std::int64_t nowMillis) {
  Segment& old = active();
  if (baseOffset == old.baseOffset()) return {};  // the active segment is empty
  auto segment =
      std::make_unique<Segment>(disk_, directory_, baseOffset, static_cast<std::uint32_t>(config_.indexIntervalBytes));
  segment->setActive(true);
  KLAMM_TRY(segment->create(nowMillis));
  segments_.emplace(baseOffset, std::move(segment));
  old.releaseReserved();
  old.setActive(false);
  ++nameChanges_;
  producers_->setMapEndOffset(baseOffset);
  // These failures are not fatal. A flush retries the writes and holds back the recovery point until they succeed.
  if (auto saved = old.saveIndexes(); !saved) log_.warn("{}: {}", name_, saved.error().context());
  if (auto taken = producers_->takeSnapshot(); !taken) log_.warn("{}: {}", name_, taken.error().context());
  return {};
}

Status PartitionLog::dropSegment(std::int64_t baseOffset) {
  const auto place = segments_.find(baseOffset);
  if (place == segments_.end()) return {};
  KLAMM_TRY_ASSIGN(const auto renamed, place->second->markDeleted());
  ++nameChanges_;  // until synced, a power loss could restore the records, possibly with gaps
  deletedFiles_.insert(deletedFiles_.end(), renamed.begin(), renamed.end());
  segments_.erase(place);
  return producers_->removeSnapshot(baseOffset);
}

Status PartitionLog::truncateTo(std::int64_t offset) {
  if (failure_) return fail(failure_);
  if (offset >= logEndOffset_) return {};
  KLAMM_TRY(finishSwapAbove(offset));
  if (offset < segments_.begin()->first) return truncateFullyAndStartAt(offset);
  while (segments_.rbegin()->first > offset) KLAMM_TRY(dropSegment(segments_.rbegin()->first));
  ++truncations_;
  active().setActive(true);
  KLAMM_TRY(active().truncateTo(offset).map([](std::uint64_t) {}));
  KLAMM_TRY_ASSIGN(const std::int64_t end, active().readNextOffset());
  if (end < logStartOffset_) return truncateFullyAndStartAt(end);
  logEndOffset_ = end;
  recoveryPoint_ = std::min(recoveryPoint_, logEndOffset_);
  highWatermark_ = std::min(highWatermark_, logEndOffset_);
  syncedEnd_ = std::min(syncedEnd_, logEndOffset_);
  cleanedUpTo_ = std::min(cleanedUpTo_, logEndOffset_);
  (void)epochs_->truncateFromEnd(logEndOffset_);
  checkOffsets();
  return LogLoader::restoreProducers(*this);
}

Executor::Job PartitionLog::syncTruncation() const {
  Segment& last = *segments_.rbegin()->second;
  std::vector<std::string> changed{last.paths().front(), directory_};
  if (last.aborted().hasFile()) changed.insert(changed.begin(), last.aborted().path());
  return [disk = &disk_, paths = std::move(changed), epochs = epochs_->text()]() -> Status {
    KLAMM_TRY(disk->sync(paths));
    return disk->replace(paths.back() + "/leader-epoch-checkpoint", asBytes(epochs));
  };
}

Status PartitionLog::truncateFullyAndStartAt(std::int64_t offset) {
  if (failure_) return fail(failure_);
  if (offset < 0 || offset > kMaxOffset)
    return fail(ErrorCode::CorruptMessage, fmt::format("{}: a log cannot start at offset {}", name_, offset));
  KLAMM_TRY(finishSwapAbove(0));
  ++truncations_;
  cleanedUpTo_ = history_.replacedBelow = syncedEnd_ = 0;
  auto segment =
      std::make_unique<Segment>(disk_, directory_, offset, static_cast<std::uint32_t>(config_.indexIntervalBytes));
  segment->setActive(true);
  Status replaced;
  while (replaced && !segments_.empty()) replaced = dropSegment(segments_.rbegin()->first);
  if (replaced) replaced = segment->create(0);
  ++nameChanges_;
  segments_.emplace(offset, std::move(segment));
  if (!replaced) {
    takeOffline(replaced.error());
    return replaced;
  }
  logStartOffset_ = logEndOffset_ = highWatermark_ = recoveryPoint_ = offset;
  epochs_->clear();
  producers_->resetTo(offset);
  checkOffsets();
  return {};
}

Status PartitionLog::advanceLogStartOffset(std::int64_t offset) {
  if (failure_) return fail(failure_);
  if (offset <= logStartOffset_) return {};
  if (offset > highWatermark_) {
    return fail(ErrorCode::OffsetOutOfRange, fmt::format("{}: the log cannot start at {}, above the high watermark {}",
                                                         name_, offset, highWatermark_));
  }
  logStartOffset_ = offset;
  (void)epochs_->truncateFromStart(offset);
  checkOffsets();
  return {};
}

bool PartitionLog::hasSegmentsBelow(std::int64_t offset) const noexcept {
  return segments_.size() > 1 && std::next(segments_.begin())->first <= offset;
}

Status PartitionLog::dropSegmentsBelow(std::int64_t offset) {
  while (!swap_ && hasSegmentsBelow(std::min(offset, pinnedFrom_))) KLAMM_TRY(dropSegment(segments_.begin()->first));
  checkOffsets();
  return {};
}

Status PartitionLog::startLeaderEpoch(std::int32_t epoch) {
  const auto latest = epochs_->latest();
  if (latest && latest->epoch >= epoch) return {};
  // An unclean election loses the records past the log end, which may have replaced tombstones. Their offsets are
  // reused.
  if (std::max(history_.replacedBelow, history_.deletionsGoneBelow) > logEndOffset_)
    history_ = {std::min(history_.replacedBelow, logEndOffset_), logEndOffset_};
  (void)epochs_->assign(epoch, logEndOffset_);  // saved once the epoch has a record
  return {};
}

std::int64_t PartitionLog::setHighWatermark(std::int64_t offset) noexcept {
  highWatermark_ = std::clamp(offset, logStartOffset_, logEndOffset_);
  producers_->transactions().onHighWatermark(highWatermark_);
  checkOffsets();
  return highWatermark_;
}

// --- maintenance -----------------------------------------------------------------------------------------------------

std::optional<FlushJob> PartitionLog::prepareFlush(FlushScope scope) {
  if (failure_) return std::nullopt;
  const bool all = scope == FlushScope::All;
  const std::int64_t end = all ? logEndOffset_ : active().baseOffset();
  FlushJob job{.disk = &disk_,
               .log = lease_,
               .logDirectory = directory_,
               .paths = producers_->unsynced(),
               .nameChanges = nameChanges_ > nameChangesSynced_ ? nameChanges_ : 0,
               .upTo = end,
               .recordsUpTo = end,
               .truncations = truncations_};
  if (job.nameChanges != 0) job.paths.push_back(directory_ + "/partition.metadata");
  for (const auto& [base, segment] : segments_) {
    const bool isActive = segment.get() == &active();
    if (segment->isDurable() || (isActive && !(all && logEndOffset_ > recoveryPoint_))) continue;
    const auto file = segment->file();
    const auto indexes = isActive ? segment->aborted().save() : segment->saveIndexes();
    if (!file || !indexes) {
      // The recovery point cannot pass this segment until its files are written.
      if (!std::exchange(flushHeld_, true))
        log_.warn("{}: {}", name_, (file ? indexes.error() : file.error()).context());
      job.upTo = std::min(job.upTo, base);
    }
    if (!file) {
      job.recordsUpTo = std::min(job.recordsUpTo, base);
      continue;
    }
    const auto paths = segment->paths();
    job.held.push_back(*file);
    job.heldPaths.push_back(paths.front());
    if (isActive && segment->aborted().hasFile()) {
      job.paths.push_back(segment->aborted().path());
      job.paths.push_back(directory_);  // the file may be new
    }
    if (isActive || !indexes) continue;
    job.paths.insert(job.paths.end(), paths.begin() + 1, paths.end());
    job.segments.push_back(base);
  }
  const auto epoch = epochs_->latest();
  // An epoch without records need not be saved yet. Save anyway if there are unsynced records, because their epochs may
  // be missing from the file too.
  const bool isWorthSaving = !epoch || epoch->startOffset < logEndOffset_ || recoveryPoint_ < logEndOffset_;
  if (!epochs_->isSaved() && isWorthSaving) job.epochs = epochs_->text();
  if (job.paths.empty() && job.held.empty() && !job.epochs && job.upTo <= recoveryPoint_) return std::nullopt;
  return job;
}

void PartitionLog::flushed(const FlushJob& job) {
  if (job.log != lease_) return;
  producers_->noteSynced(job.paths);
  if (job.epochs) epochs_->noteSaved(*job.epochs);
  if (job.truncations != truncations_) return;  // the flushed range may hold different records now
  nameChangesSynced_ = std::max(nameChangesSynced_, job.nameChanges);
  if (job.upTo > recoveryPoint_) flushHeld_ = false;
  for (const std::int64_t base : job.segments)
    if (const auto place = segments_.find(base); place != segments_.end() && place->second.get() != &active())
      place->second->setDurable(true);
  recoveryPoint_ = std::max(recoveryPoint_, std::min(job.upTo, logEndOffset_));
  syncedEnd_ = std::max(syncedEnd_, job.recordsUpTo);
}

Status PartitionLog::flush() {
  if (failure_) return fail(failure_);
  const auto job = prepareFlush();
  if (!job) return {};
  KLAMM_TRY(job->run());
  flushed(*job);
  if (job->recordsUpTo < logEndOffset_)
    return fail(ErrorCode::KafkaStorageError, name_ + ": some files cannot be opened");
  return {};
}

Result<std::optional<FlushJob>> PartitionLog::prepareClose() {
  if (failure_) return fail(failure_);
  KLAMM_TRY(finishSwapAbove(0));
  active().releaseReserved();
  const bool changed = !active().isDurable();
  if (changed) {
    KLAMM_TRY(active().saveIndexes());
    ++nameChanges_;  // they may be new files
  }
  producers_->setMapEndOffset(logEndOffset_);
  KLAMM_TRY(producers_->takeSnapshot());
  auto job = prepareFlush();
  if (job && changed)
    for (const std::string& path : active().paths()) job->paths.push_back(path);
  if ((job ? job->upTo : recoveryPoint_) < logEndOffset_)
    return fail(ErrorCode::KafkaStorageError, name_ + ": its indexes cannot be written");
  return job;
}

void PartitionLog::closeFiles() {
  for (const auto& [base, segment] : segments_) segment->closeFiles();
}

Status PartitionLog::close() {
  KLAMM_TRY_ASSIGN(const auto job, prepareClose());
  if (job) {
    KLAMM_TRY(job->run());
    flushed(*job);
  }
  closeFiles();
  return {};
}

void PartitionLog::takeOffline(const Error& why) {
  if (!failure_) failure_ = Error(ErrorCode::KafkaStorageError, name_ + " is offline: " + why.context());
  closeFiles();
}

std::vector<std::string> PartitionLog::takeDeletedFiles() { return std::exchange(deletedFiles_, {}); }

}  // namespace klamm::broker::log
