// Appends to, reads, truncates and flushes the segments of one partition, and swaps in compacted ones. It corresponds
// to Kafka's UnifiedLog and LocalLog. It runs on the broker's loop. Syncs are described in a FlushJob, which a worker
// runs while the log keeps changing.
//
// Everything below the recovery point is on disk, with its leader epochs and transaction index, so recovery trusts it.
// A swap replaces old segments with the cleaner's copies, in several steps of renames. A name change is the creation,
// renaming or removal of a file, which is durable only after a sync of the directory. Once failure_ is set, the log is
// offline: its files may not match its state, so calls fail until a restart recovers it.
//
// Invariants:
// - log start offset <= last stable offset <= high watermark <= log end offset.
// - There is always a segment. The last one is the active segment, and only it gets appends.
// - Offsets increase, but compaction leaves gaps, so a segment may have no batch at or after a given offset.
// - An append changes the producer state and the leader epochs only after its write has succeeded.
// - truncations_ changes whenever offsets may get different records. A flush or cleaning pass from before is then void.

#include "log/partition_log.h"

#include <algorithm>
#include <limits>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/format.h"
#include "log/log_loader.h"
#include "log/retention.h"
#include "record/validate.h"

namespace klamm::broker::log {

using record::BatchHeader;
using record::RecordBatchView;
using record::TimestampType;

namespace {

/// Checks a leader's batch that should start at `next`, or later after compaction.
[[nodiscard]] Status checkReplicated(const RecordBatchView& batch, std::int64_t next, std::string_view name) {
  const BatchHeader& header = batch.header();
  // A batch below the log end would give one offset two records.
  if (header.baseOffset < next)
    return fail(ErrorCode::CorruptMessage,
                formatted("{}: offset {} is below the expected {}", name, header.baseOffset, next));
  // A huge offset could overflow later sums, and a negative delta would move the log end backwards.
  if (header.baseOffset > kMaxOffset || header.lastOffsetDelta < 0)
    return fail(ErrorCode::CorruptMessage,
                formatted("{}: a batch at offset {} with last offset delta {} cannot follow offset {}", name,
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
  // truncateFullyAndStartAt() may have failed after it replaced the segments, and before it set the offsets.
  if (failure_) return;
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

  // Write each batch's new header and its received records in one call, without copying them.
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
    // A failed write is normally undone, so that the log survives a full disk. If that failed too, the file ends with
    // part of a batch. If the log went on and rolled, the next start would take those bytes for damage.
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

/// Returns true if the transaction index lacked this abort. That tells a replay that it has repaired the index.
bool PartitionLog::noteMarker(Segment& segment, const TransactionMarker& marker, std::int64_t offset) {
  const auto aborted = producers_->endTransaction(marker, offset);
  // Only an abort that ends an open transaction needs an index entry. Consumers use it to skip the records.
  if (!aborted) return false;
  return segment.aborted().add(*aborted);
}

SequenceVerdict PartitionLog::checkProducer(const StampedBatch& batch, const AppendOptions& options) const {
  // Only clients number their batches. Markers and the coordinators' batches have no sequence to check.
  if (batch.marker) return {.error = producers_->checkMarker(*batch.marker, options.isV2Marker).error_or({})};
  SequenceVerdict verdict;
  if (options.origin == AppendOrigin::Client) verdict = producers_->check(batch.header);
  // A retry of a stored batch succeeds even if its transaction has ended since, as in UnifiedLog.
  if (verdict.error || verdict.duplicate) return verdict;
  return {.error = producers_->checkTransaction(batch.header, options.guard).error_or({})};
}

void PartitionLog::noteStored(const StampedBatch& batch) {
  const BatchHeader& header = batch.header;
  producers_->update(header);
  if (batch.marker) {
    // A batch that was verified before this marker must not reopen the transaction after it (KIP-890).
    producers_->voidVerification(*batch.marker, batch.isV2Marker);
    noteMarker(active(), *batch.marker, header.baseOffset);
  }
  logEndOffset_ = header.nextOffset();

  // A follower learns from the batches where each epoch starts (KIP-101). A negative epoch means that the batch has
  // none. Assigning an earlier epoch would erase the later ones.
  const auto latest = epochs_->latest();
  if (header.partitionLeaderEpoch >= 0 && (!latest || header.partitionLeaderEpoch > latest->epoch)) {
    (void)epochs_->assign(header.partitionLeaderEpoch, header.baseOffset);
  }
}

AppendResult PartitionLog::appendAsLeader(const Buffer& bytes, const AppendOptions& options) {
  AppendResult result{.logStartOffset = logStartOffset_};
  // A batch that was too slow to validate on the loop comes back with the result from the compute thread.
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

  // This replica may have copied a log that ends near kMaxOffset. Followers would reject a batch that starts past it.
  if (logEndOffset_ > kMaxOffset) {
    result.error = Error(ErrorCode::OffsetOutOfRange, name_ + " has reached the largest offset");
    return result;
  }

  // Check each batch against its producer's state, and give it its offsets and the leader epoch.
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
      // The producer is retrying because it missed the response. It gets the original offsets, and nothing is stored.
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

  // An append goes into one segment, so even a new segment could not hold this one.
  if (size > static_cast<std::size_t>(config_.segmentBytes)) {
    result.error = {ErrorCode::RecordListTooLarge,
                    formatted("{}: {} bytes in one append exceed segment.bytes {}", name_, size, config_.segmentBytes)};
    return result;
  }

  result = appendBatches(found.batches, options.nowMillis);
  // With LogAppendTime, the response carries the stored timestamp. That may be earlier than options.nowMillis, if a
  // worker has stamped the batch.
  if (!result.error && found.batches.front().header.timestampType() == TimestampType::LogAppendTime)
    result.logAppendTime = result.maxTimestamp;
  return result;
}

AppendResult PartitionLog::appendAsFollower(const Buffer& bytes, std::int64_t nowMillis) {
  AppendResult result{.logStartOffset = logStartOffset_};
  std::vector<StampedBatch> batches;
  std::int64_t next = logEndOffset_;

  // Check all batches before any is written. The reader returns an error for damage, and no batch at the end.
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

    // Compaction can leave a gap of any length, but indexes store offsets in 31 bits, relative to the segment's base.
    // So a longer jump needs a segment that starts at the batch.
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
  // The jitter stays below segment.ms, or the log could roll on every batch.
  const std::int64_t maximum = std::min(config_.segmentJitterMs, config_.segmentMs);
  // Without jitter, the remainder below would divide by zero.
  if (maximum <= 0) return config_.segmentMs;
  // A hash of the name gives each segment the same jitter on every call, without storing it.
  const std::string fileName = segmentFileName(active().baseOffset(), name_);
  return config_.segmentMs - crc32c(asBytes(fileName)) % maximum;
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
  // Free the reserved space at once, instead of holding it until the segment rolls.
  if (config_.preallocate && !config.preallocate) active().releaseReserved();
  config_ = config;
}

Status PartitionLog::roll(std::int64_t nowMillis) {
  // Housekeeping rolls every log whose records have all expired, even an offline one, which must not get new files.
  if (failure_) return fail(failure_);
  // The successor of an empty segment would have the same base offset, and so the same file name.
  return active().size() == 0 ? Status() : rollTo(logEndOffset_, nowMillis);
}

Status PartitionLog::rollTo(std::int64_t baseOffset, std::int64_t nowMillis) {
  Segment& old = active();
  // Even an empty segment can be due to roll, as when a follower's append exceeds segment.bytes. Its successor would
  // have the same file name.
  if (baseOffset == old.baseOffset()) return {};
  auto segment =
      std::make_unique<Segment>(disk_, directory_, baseOffset, static_cast<std::uint32_t>(config_.indexIntervalBytes));
  segment->setActive(true);
  KLAMM_TRY(segment->create(nowMillis));
  segments_.emplace(baseOffset, std::move(segment));

  old.releaseReserved();
  old.setActive(false);
  ++nameChanges_;

  // With a producer snapshot at each segment's start, recovery and truncation need not replay the earlier segments.
  producers_->setMapEndOffset(baseOffset);
  // These failures are not fatal. A flush retries the writes and holds back the recovery point until they succeed.
  if (auto saved = old.saveIndexes(); !saved) log_.warn("{}: {}", name_, saved.error().context());
  if (auto taken = producers_->takeSnapshot(); !taken) log_.warn("{}: {}", name_, taken.error().context());
  return {};
}

Status PartitionLog::dropSegment(std::int64_t baseOffset) {
  const auto place = segments_.find(baseOffset);
  // This is only a safeguard: every caller passes the base offset of an existing segment.
  if (place == segments_.end()) return {};
  KLAMM_TRY_ASSIGN(const auto renamed, place->second->markDeleted());
  ++nameChanges_;  // until synced, a power loss could restore the records, possibly with gaps
  deletedFiles_.insert(deletedFiles_.end(), renamed.begin(), renamed.end());
  segments_.erase(place);
  return producers_->removeSnapshot(baseOffset);
}

Status PartitionLog::truncateTo(std::int64_t offset) {
  if (failure_) return fail(failure_);
  // This is only a safeguard: the partition's follower and the metadata quorum both reject such an offset first.
  if (offset >= logEndOffset_) return {};

  // A swap cannot be undone, and its remaining renames would bring back records that are truncated here.
  KLAMM_TRY(finishSwapAbove(offset));
  // No segment would remain.
  if (offset < segments_.begin()->first) return truncateFullyAndStartAt(offset);

  while (segments_.rbegin()->first > offset) KLAMM_TRY(dropSegment(segments_.rbegin()->first));
  ++truncations_;
  active().setActive(true);
  KLAMM_TRY(active().truncateTo(offset));
  // The log may end below `offset`, because a batch is removed whole and compaction leaves gaps. If it even ends below
  // its start offset, no visible record remains, and the offsets would be out of order.
  KLAMM_TRY_ASSIGN(const std::int64_t end, active().readNextOffset());
  if (end < logStartOffset_) return truncateFullyAndStartAt(end);

  // New records will reuse the removed offsets. They must not count as synced, committed or compacted.
  logEndOffset_ = end;
  recoveryPoint_ = std::min(recoveryPoint_, logEndOffset_);
  highWatermark_ = std::min(highWatermark_, logEndOffset_);
  syncedEnd_ = std::min(syncedEnd_, logEndOffset_);
  cleanedUpTo_ = std::min(cleanedUpTo_, logEndOffset_);
  (void)epochs_->truncateFromEnd(logEndOffset_);
  checkOffsets();

  // The producer state still includes the removed batches. A retry of one would be taken for a duplicate, and lost.
  return LogLoader::restoreProducers(*this);
}

Executor::Job PartitionLog::syncTruncation() const {
  Segment& last = *segments_.rbegin()->second;
  std::vector<std::string> changed{last.paths().front(), directory_};
  // The truncation may also have shortened the transaction index, which exists only if the segment has an abort.
  if (last.aborted().hasFile()) changed.insert(changed.begin(), last.aborted().path());
  return [disk = &disk_, paths = std::move(changed), epochs = epochs_->text()]() -> Status {
    KLAMM_TRY(disk->sync(paths));
    // The old file may list epochs of the removed records, and would assign the new records to them.
    return disk->replace(paths.back() + "/leader-epoch-checkpoint", asBytes(epochs));
  };
}

Status PartitionLog::truncateFullyAndStartAt(std::int64_t offset) {
  if (failure_) return fail(failure_);
  // The offset comes from the leader, so it is checked before anything is deleted.
  if (offset < 0 || offset > kMaxOffset)
    return fail(ErrorCode::CorruptMessage, formatted("{}: a log cannot start at offset {}", name_, offset));

  // Finish any swap first, or its remaining renames would bring old segments back.
  KLAMM_TRY(finishSwapAbove(0));
  ++truncations_;
  cleanedUpTo_ = 0;
  history_.replacedBelow = 0;
  syncedEnd_ = 0;

  // Replace all segments with an empty one. It is added even after a failure, because segments_ must never be empty.
  // The log then goes offline, since some of its records are already gone.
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

  logStartOffset_ = offset;
  logEndOffset_ = offset;
  highWatermark_ = offset;
  recoveryPoint_ = offset;
  epochs_->clear();
  producers_->resetTo(offset);
  checkOffsets();
  return {};
}

Status PartitionLog::advanceLogStartOffset(std::int64_t offset) {
  if (failure_) return fail(failure_);
  if (offset <= logStartOffset_) return {};
  // Records above the high watermark may still be truncated, which would leave the log end below the log start.
  if (offset > highWatermark_) {
    return fail(ErrorCode::OffsetOutOfRange, formatted("{}: the log cannot start at {}, above the high watermark {}",
                                                       name_, offset, highWatermark_));
  }
  logStartOffset_ = offset;
  (void)epochs_->truncateFromStart(offset);
  checkOffsets();
  return {};
}

bool PartitionLog::hasSegmentsBelow(std::int64_t offset) const noexcept {
  // A segment ends where the next one starts. The active segment has no successor, and always stays.
  return segments_.size() > 1 && std::next(segments_.begin())->first <= offset;
}

Status PartitionLog::dropSegmentsBelow(std::int64_t offset) {
  // The remaining steps of a swap need its segments, and the cleaner's thread is still reading the pinned ones.
  while (!swap_ && hasSegmentsBelow(std::min(offset, pinnedFrom_))) KLAMM_TRY(dropSegment(segments_.begin()->first));
  checkOffsets();
  return {};
}

Status PartitionLog::startLeaderEpoch(std::int32_t epoch) {
  const auto latest = epochs_->latest();
  // Assigning an earlier epoch would erase the later ones, which followers need to find where their logs diverge.
  if (latest && latest->epoch >= epoch) return {};

  // history_ holds the offsets below which compaction may have replaced records, and removed tombstones. A follower
  // inherits them, so they are past the log end if it wins an unclean election while it is copying a compacted log. The
  // records that it lacks may have replaced tombstones, so any gap up to the log end may hide a deletion. The offsets
  // past the log end get new records, which have not been compacted.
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

// --- reading ---------------------------------------------------------------------------------------------------------

PartitionLog::Segments::iterator PartitionLog::floorSegment(std::int64_t offset) {
  const auto next = segments_.upper_bound(offset);
  // An offset below all segments maps to the first one.
  return next == segments_.begin() ? next : std::prev(next);
}

Result<ReadResult> PartitionLog::read(std::int64_t offset, std::size_t maxBytes, std::int64_t upTo, bool minOneMessage,
                                      bool listsAborted) {
  if (failure_) return fail(failure_);
  if (offset < logStartOffset_ || offset > logEndOffset_) {
    return fail(ErrorCode::OffsetOutOfRange,
                formatted("{}: offset {} is outside [{}, {}]", name_, offset, logStartOffset_, logEndOffset_));
  }

  ReadResult result{.logStartOffset = logStartOffset_};
  // An offset between the reader's limit and the log end is valid, but has nothing to return yet.
  if (offset >= upTo) return result;
  // Earlier partitions have used up the fetch's byte limit, so skip the lookup. The first partition with data sets
  // minOneMessage, so that a batch above the limit cannot block its consumer (KIP-74).
  if (maxBytes == 0 && !minOneMessage) {
    result.isLimited = true;
    return result;
  }

  // A read returns a range of one file: that of the first segment with a batch at or after the offset.
  for (auto place = floorSegment(offset); place != segments_.end(); ++place) {
    Segment& segment = *place->second;
    KLAMM_TRY_ASSIGN(const auto first, segment.find(offset));
    if (!first) continue;  // compaction left a gap at this segment's end

    // Stop before the batch that contains `upTo`. That takes a lookup only if `upTo` is below the log end and lies in
    // this segment. After a gap, even the first batch may be past it.
    std::uint64_t end = segment.size();
    const auto next = std::next(place);
    if (upTo < logEndOffset_ && (next == segments_.end() || next->first > upTo)) {
      KLAMM_TRY_ASSIGN(const auto limit, segment.find(upTo));
      if (limit) end = limit->position;
    }
    if (end <= first->position) return result;

    // isLimited tells a fetch not to wait for fetch.min.bytes. Waiting would not help if the byte limit ends the read,
    // or if the readable records continue in the next segment.
    std::uint64_t length = end - first->position;
    const bool hasLaterRecords = next != segments_.end() && next->first < std::min(upTo, logEndOffset_);
    result.isLimited = length > maxBytes || hasLaterRecords;
    if (length > maxBytes) {
      // Return nothing instead of a partial batch, which would give the consumer an error and no progress.
      if (first->size > maxBytes && !minOneMessage) return result;
      KLAMM_TRY_ASSIGN(length, segment.endWithBatch(*first, std::max<std::uint64_t>(maxBytes, first->size)));
    }
    KLAMM_TRY_ASSIGN(auto part, segment.range(first->position, length));
    result.records.add(std::move(part));

    // A read_committed consumer needs the aborted transactions that overlap these records. Their markers may be in any
    // later segment. If none has an abort, skip the disk read that finds the end offset of the range.
    if (listsAborted &&
        std::any_of(place, segments_.end(), [](auto& entry) { return !entry.second->aborted().empty(); })) {
      KLAMM_TRY_ASSIGN(const std::int64_t after, offsetAt(place, first->position + length));
      result.aborted = abortedTransactions(offset, after);
    }
    return result;
  }
  return result;
}

Result<std::int64_t> PartitionLog::offsetAt(Segments::iterator segment, std::uint64_t position) {
  // If no batch starts at `position`, the range ends with the segment.
  std::int64_t offset = std::next(segment) == segments_.end() ? logEndOffset_ : std::next(segment)->first;
  // The callback returns false to stop after the first batch.
  KLAMM_TRY(segment->second->forEachHeader(position, [&offset](const BatchHeader& header, std::uint64_t) {
    offset = header.baseOffset;
    return false;
  }));
  return offset;
}

std::vector<AbortedTransaction> PartitionLog::abortedTransactions(std::int64_t from, std::int64_t upTo) {
  std::vector<AbortedTransaction> aborted;
  // A transaction is indexed in the segment of its marker, which may be far past `upTo`. collect() returns true once an
  // entry shows that all transactions from below `upTo` had ended.
  for (auto place = floorSegment(from); place != segments_.end(); ++place)
    if (place->second->aborted().collect(from, upTo, aborted)) break;
  return aborted;
}

/// Returns consecutive batches of one segment, up to the first for which `takes` returns false.
Result<ChainPart> PartitionLog::readWhile(std::int64_t offset, const std::function<bool(const BatchHeader&)>& takes) {
  if (failure_) return fail(failure_);
  for (auto place = floorSegment(offset); place != segments_.end(); ++place) {
    KLAMM_TRY_ASSIGN(const auto first, place->second->find(offset));
    // Compaction may have left a gap at the end of this segment.
    if (!first) continue;
    std::uint64_t length = 0;
    KLAMM_TRY(place->second->forEachHeader(first->position, [&](const BatchHeader& header, std::uint64_t) {
      const bool isTaken = takes(header);
      if (isTaken) length += header.sizeInBytes();
      return isTaken;
    }));
    return length == 0 ? ChainPart() : place->second->range(first->position, length);
  }
  return ChainPart();
}

Status PartitionLog::forEachBatch(std::int64_t offset, const std::function<Status(const RecordBatchView&)>& visit) {
  // Coordinators load their state with this scan, and the metadata log is replayed with it. They need the error, or
  // they would build their state from files that may be wrong.
  if (failure_) return fail(failure_);
  for (auto place = floorSegment(offset); place != segments_.end(); ++place) {
    Segment& segment = *place->second;
    KLAMM_TRY_ASSIGN(const auto first, segment.find(std::max(offset, segment.baseOffset())));
    // A segment has no such batch if it is empty, or if compaction has left a gap at its end.
    if (first) KLAMM_TRY(segment.forEachBatch(first->position, visit));
  }
  return {};
}

Result<std::optional<TimestampAndOffset>> PartitionLog::offsetForTimestamp(std::int64_t timestamp) {
  if (failure_) return fail(failure_);
  for (auto place = floorSegment(logStartOffset_); place != segments_.end(); ++place) {
    KLAMM_TRY_ASSIGN(const TimestampOffset largest, place->second->largestTimestamp());
    if (largest.timestamp < timestamp) continue;
    // The segment's matching records may all be below the log start offset. The search then goes on in the next one.
    KLAMM_TRY_ASSIGN(const auto found, place->second->findTimestamp(timestamp, logStartOffset_));
    if (found) return found;
  }
  return std::nullopt;
}

Result<std::optional<TimestampAndOffset>> PartitionLog::maxTimestampOffset() {
  if (failure_) return fail(failure_);
  Segment* newest = nullptr;
  TimestampOffset largest;
  for (auto place = floorSegment(logStartOffset_); place != segments_.end(); ++place) {
    Segment& segment = *place->second;
    // An empty segment has no record to return. Of two with the same timestamp, the earlier one wins.
    if (segment.size() == 0) continue;
    KLAMM_TRY_ASSIGN(const TimestampOffset own, segment.largestTimestamp());
    if (newest != nullptr && own.timestamp <= largest.timestamp) continue;
    newest = &segment;
    largest = own;
  }
  if (newest == nullptr) return std::nullopt;

  // The index knows only the batch. Search it for the first record with that timestamp.
  KLAMM_TRY_ASSIGN(const auto place, newest->find(largest.offset));
  if (!place) return std::nullopt;
  return newest->findTimestamp(largest.timestamp, place->baseOffset);
}

std::uint64_t PartitionLog::sizeInBytes() const noexcept {
  std::uint64_t sum = 0;
  for (const auto& [base, segment] : segments_) sum += segment->size();
  return sum;
}

// --- retention -------------------------------------------------------------------------------------------------------

std::vector<SegmentSummary> PartitionLog::summaries() {
  std::vector<SegmentSummary> all;
  for (auto place = floorSegment(logStartOffset_); place != segments_.end(); ++place) {
    const auto next = std::next(place);
    all.push_back({place->first, next == segments_.end() ? logEndOffset_ : next->first, place->second->size()});
  }
  return all;
}

std::int64_t PartitionLog::firstRetainedOffset(std::int64_t nowMillis) {
  // An offline log must not read its segments' timestamps, so nothing expires.
  if (failure_) return logStartOffset_;
  const auto newest = [this](const SegmentSummary& segment) { return segments_.at(segment.baseOffset)->newestTime(); };
  return std::max(logStartOffset_, log::firstRetainedOffset(summaries(), config_, highWatermark_, nowMillis, newest));
}

// --- compaction ------------------------------------------------------------------------------------------------------

DirtySection PartitionLog::dirtySection(std::int64_t nowMillis) {
  // The active segment still grows. Records past the last stable offset may yet be aborted or truncated, so they must
  // not replace older values. Kafka's LogCleanerManager has the same limits.
  DirtySection section;
  const std::int64_t limit = std::min(lastStableOffset(), active().baseOffset());
  // An offline log must not read its segments' timestamps. The other two tests only save work: the cleaner skips logs
  // without compaction itself, and the loop would find no dirty segment.
  if (failure_ || !config_.compact || limit <= firstDirtyOffset()) return section;
  // A producer snapshot lists only open transactions. After loading one, the last stable offset does not wait for the
  // markers below it to be committed. So wait until the high watermark has reached the snapshot.
  if (producers_->restoredOffset() > highWatermark_) return section;

  // Add up the whole segments below the limit. The test of the base offset excludes an empty active segment.
  std::uint64_t total = 0;
  std::uint64_t dirty = 0;
  bool isOverdue = false;
  for (const SegmentSummary& summary : summaries()) {
    if (summary.baseOffset >= limit || summary.endOffset > limit) break;
    if (summary.endOffset > firstDirtyOffset()) {
      Segment& segment = *segments_.at(summary.baseOffset);
      // min.compaction.lag.ms ends the section at the first segment with a younger record, or with an unreadable age.
      // Without that setting, a timestamp in the future must not stop compaction.
      if (config_.minCompactionLagMs > 0 &&
          config_.ages.backdate(segment.newestTime().value_or(INT64_MAX)) > nowMillis - config_.minCompactionLagMs)
        break;
      // max.compaction.lag.ms makes a pass due whatever the ratio is (KIP-354). Its default is too large ever to be
      // reached, so the first timestamp is then not read. One overdue segment is enough, and a later one must not reset
      // the flag. A negative timestamp means that there is none.
      if (config_.maxCompactionLagMs < nowMillis && !isOverdue) {
        const std::int64_t first = segment.firstTimestamp();
        isOverdue = first >= 0 && config_.ages.backdate(first) < nowMillis - config_.maxCompactionLagMs;
      }
      dirty += summary.size;
    }
    total += summary.size;
    section.endOffset = summary.endOffset;
  }

  // This only avoids 0/0 when no segment was counted. A ratio of 0 would not make a pass due anyway.
  if (dirty == 0) return section;
  section.ratio = static_cast<double>(dirty) / static_cast<double>(total);
  section.isDue = isOverdue || section.ratio > config_.minCleanableDirtyRatio;
  return section;
}

CleaningPlan PartitionLog::planCleaning(std::int64_t endOffset, bool isFullyReplicated, std::int64_t nowMillis) {
  CleaningPlan plan{.disk = &disk_,
                    .directory = directory_,
                    .lease = lease_,
                    .truncations = truncations_,
                    .config = config_,
                    .nowMillis = nowMillis,
                    .segments = summaries(),
                    .firstDirtyOffset = firstDirtyOffset(),
                    .removesExpired = isFullyReplicated};
  std::erase_if(plan.segments, [endOffset](const SegmentSummary& segment) { return segment.baseOffset >= endOffset; });

  // From now on, records below endOffset may have replaced older ones. A follower that must truncate below it copies
  // the whole log again, because it would otherwise have neither the old nor the new value of a key.
  history_.replacedBelow = std::max(history_.replacedBelow, endOffset);

  // The cleaner runs on another thread, so it gets copies. It removes aborted records, and keeps each producer's last
  // batch so that the producer's state can be rebuilt.
  plan.aborted = abortedTransactions(plan.segments.front().baseOffset, endOffset);
  // last() is null if the producer has no batch with a sequence number in its current epoch, as when a marker has
  // raised the epoch.
  for (const auto& [id, entry] : producers_->all())
    plan.producers[id] = {entry.last() != nullptr ? entry.last()->lastOffset : -1, entry.epoch};
  return plan;
}

bool PartitionLog::matches(const CleaningPlan& plan) const noexcept {
  // While the cleaner worked, the partition may have been deleted and recreated (another lease), or truncated. Its
  // copies would then bring back removed records. They are of no use if compaction was turned off, or if all their
  // records have expired.
  return plan.lease == lease_ && plan.truncations == truncations_ && config_.compact &&
         logStartOffset_ < plan.segments.back().endOffset;
}

Status PartitionLog::beginSwap(CleanedGroup group) {
  // This is only a safeguard: a cleaning pass ends when its log is offline.
  if (failure_) return fail(failure_);
  KLAMM_CHECK(!isSwapping());  // or the first swap would lose its remaining steps

  // The swap's steps skip missing files. If a cleaned file is gone, they would delete the old segments and put nothing
  // in their place.
  std::vector<std::int64_t> cleaned;
  for (const auto& segment : group.segments) {
    const std::string path = segment->paths().front();
    KLAMM_TRY_ASSIGN(const bool exists, disk_.exists(path));
    if (!exists) return fail(ErrorCode::KafkaStorageError, path + " was removed");
    cleaned.push_back(segment->baseOffset());
  }

  // The cleaned segments replace consecutive ones, whose records are committed and whose transactions have ended.
  const auto hasBase = [](const auto& segment, std::int64_t base) { return segment.first == base; };
  KLAMM_CHECK(std::equal(segments_.lower_bound(cleaned.front()), segments_.lower_bound(group.endOffset),
                         group.replaced.begin(), group.replaced.end(), hasBase));
  KLAMM_CHECK(cleaned.back() < group.endOffset && segments_.contains(group.endOffset));
  KLAMM_CHECK(group.endOffset <= lastStableOffset());

  // A producer snapshot may list an open transaction whose marker is cleaned away. Replaying from that snapshot would
  // never end the transaction, and the last stable offset would be stuck.
  for (const std::int64_t offset : std::vector(producers_->snapshotOffsets()))
    if (offset < group.endOffset) KLAMM_TRY(producers_->removeSnapshot(offset));

  auto steps = swapSteps(group.replaced, cleaned);
  swap_ = std::make_unique<Swap>(Swap{std::move(group), std::move(steps)});
  return {};
}

Status PartitionLog::advanceSwap() {
  // This is only a safeguard: every caller has checked that the log is online.
  if (failure_) return fail(failure_);
  // The swap ends one call after its last step, so that the caller has synced that step too.
  if (swap_->steps.empty()) {
    swap_.reset();
    return {};
  }

  const SwapStep& step = swap_->steps.front();
  if (step.kind == SwapStep::Kind::Retire) {
    // Readers move to the ".swap" files before the old ones are renamed, because a Segment opens its files by name. The
    // lists are emptied, so a second Retire step or a retry changes nothing here.
    for (const std::int64_t base : std::exchange(swap_->group.replaced, {})) segments_.erase(base);
    for (auto& segment : std::exchange(swap_->group.segments, {})) {
      segment->setSuffix(kSwapSuffix);
      const std::int64_t base = segment->baseOffset();
      segments_.emplace(base, std::move(segment));
    }
  }

  // After each rename, the segment must learn the new names of its files.
  KLAMM_TRY(step.perform(disk_, directory_, deletedFiles_));
  if (step.kind == SwapStep::Kind::PublishLog) segments_.at(step.segments.front())->setLogSuffix("");
  if (step.kind == SwapStep::Kind::PublishIndexes) segments_.at(step.segments.front())->setSuffix("");
  swap_->steps.pop_front();
  return {};
}

Status PartitionLog::finishSwapAbove(std::int64_t offset) {
  // A swap that ends at or below `offset` is unaffected, and the cleaner finishes it later. A power loss may keep
  // unsynced renames in any combination, so each step waits until the previous one is on disk.
  while (swap_ && offset < swap_->group.endOffset) {
    KLAMM_TRY(disk_.sync({&directory_, 1}));
    KLAMM_TRY(advanceSwap());
  }
  return {};
}

// --- maintenance -----------------------------------------------------------------------------------------------------

std::optional<FlushJob> PartitionLog::prepareFlush(FlushScope scope) {
  // Housekeeping also visits offline logs. A caller that must tell this from "nothing to sync" checks failure().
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
  // A new directory's topic id must be durable before the recovery point covers any record. Otherwise, after a power
  // loss, its records could not be told from those of a deleted topic with the same name.
  if (job.nameChanges != 0) job.paths.push_back(directory_ + "/partition.metadata");

  for (const auto& [base, segment] : segments_) {
    const bool isActive = segment.get() == &active();
    // A durable segment has not changed since its files were synced. The active segment is synced only on request, and
    // only if it has records past the recovery point.
    if (segment->isDurable() || (isActive && !(all && logEndOffset_ > recoveryPoint_))) continue;
    const auto file = segment->file();
    // Recovery rebuilds the active segment's offset and time indexes, so they need not be written. It trusts the
    // transaction index below the recovery point, so that one must be.
    const auto indexes = isActive ? segment->aborted().save() : segment->saveIndexes();
    if (!file || !indexes) {
      // The disk may be full, or the process out of file descriptors. The recovery point cannot pass this segment until
      // its files are written. Every flush tries again, so warn only once.
      if (!std::exchange(flushHeld_, true))
        log_.warn("{}: {}", name_, (file ? indexes.error() : file.error()).context());
      job.upTo = std::min(job.upTo, base);
    }
    // Without its indexes, a segment's records can still be synced. Without its file, they cannot.
    if (!file) {
      job.recordsUpTo = std::min(job.recordsUpTo, base);
      continue;
    }

    const auto paths = segment->paths();
    job.held.push_back(*file);
    job.heldPaths.push_back(paths.front());
    // Only a segment with an abort has a transaction index.
    if (isActive && segment->aborted().hasFile()) {
      job.paths.push_back(segment->aborted().path());
      job.paths.push_back(directory_);  // the file may be new
    }
    // A segment becomes durable only when it has stopped growing and its indexes are written. Until then, later flushes
    // must visit it again.
    if (isActive || !indexes) continue;
    job.paths.insert(job.paths.end(), paths.begin() + 1, paths.end());
    job.segments.push_back(base);
  }

  const auto epoch = epochs_->latest();
  // An epoch without records need not be saved yet, so becoming the leader of many partitions costs no writes. Save
  // anyway if there are unsynced records, because their epochs may be missing from the file too. An empty history is
  // saved, because the file may still list epochs from before a truncation.
  const bool isWorthSaving = !epoch || epoch->startOffset < logEndOffset_ || recoveryPoint_ < logEndOffset_;
  if (!epochs_->isSaved() && isWorthSaving) job.epochs = epochs_->text();

  // A job without files is still needed if it advances the recovery point.
  if (job.paths.empty() && job.held.empty() && !job.epochs && job.upTo <= recoveryPoint_) return std::nullopt;
  return job;
}

void PartitionLog::onFlushed(const FlushJob& job) {
  // The partition may have been deleted and recreated while the job ran.
  if (job.log != lease_) return;
  producers_->noteSynced(job.paths);
  if (job.epochs) epochs_->noteSaved(*job.epochs);

  // After a truncation, the flushed range may hold new records that are not synced.
  if (job.truncations != truncations_) return;
  KLAMM_CHECK(job.recordsUpTo <= logEndOffset_);  // only a truncation shortens the log
  nameChangesSynced_ = std::max(nameChangesSynced_, job.nameChanges);
  // The recovery point moves again, so the next failure deserves a new warning.
  if (job.upTo > recoveryPoint_) flushHeld_ = false;
  // A segment may have been dropped meanwhile, or be active again after a truncation that failed halfway.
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
  onFlushed(*job);
  // prepareFlush() leaves out a segment that it cannot open. The caller must not take its records for durable.
  if (job->recordsUpTo < logEndOffset_)
    return fail(ErrorCode::KafkaStorageError, name_ + ": some files cannot be opened");
  return {};
}

Result<std::optional<FlushJob>> PartitionLog::prepareClose() {
  // The error keeps the shutdown from counting as clean, so the next start recovers this log.
  if (failure_) return fail(failure_);
  KLAMM_TRY(finishSwapAbove(0));
  active().releaseReserved();

  // After a clean shutdown, the next start trusts all files. So the active segment's indexes must be written and synced
  // too, unless it is unchanged.
  const bool changed = !active().isDurable();
  if (changed) {
    KLAMM_TRY(active().saveIndexes());
    ++nameChanges_;  // they may be new files
  }
  producers_->setMapEndOffset(logEndOffset_);
  KLAMM_TRY(producers_->takeSnapshot());

  auto job = prepareFlush();
  // The test of `job` is only a safeguard: the name change above always results in a job.
  if (job && changed)
    for (const std::string& path : active().paths()) job->paths.push_back(path);
  // A shutdown that leaves records past the recovery point must not count as clean, or they would never be checked.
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
    onFlushed(*job);
  }
  closeFiles();
  return {};
}

void PartitionLog::takeOffline(const Error& reason) {
  // Keep the first error, which names the cause.
  if (!failure_) failure_ = Error(ErrorCode::KafkaStorageError, name_ + " is offline: " + reason.context());
  closeFiles();
}

std::vector<std::string> PartitionLog::takeDeletedFiles() { return std::exchange(deletedFiles_, {}); }

}  // namespace klamm::broker::log
