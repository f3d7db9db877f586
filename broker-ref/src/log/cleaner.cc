#include "log/cleaner.h"

#include <algorithm>

#include "base/check.h"
#include "base/format.h"
#include "log/recompression.h"
#include "log/transaction_marker.h"

namespace klamm::broker::log {

using record::BatchHeader;
using record::RecordBatchView;

namespace {

/// A swap renames the files of a group on the loop.
constexpr std::size_t kMaxSegmentsPerGroup = 100;

/// Returns how many bytes of batches fit into one segment without filling its indexes.
[[nodiscard]] std::uint64_t groupBytesOf(const LogConfig& config) {
  const auto entries = static_cast<std::uint64_t>(config.segmentIndexBytes) / TimeIndex::kEntrySize;
  const auto interval =
      std::max<std::uint64_t>(static_cast<std::uint64_t>(config.indexIntervalBytes), BatchHeader::kSize);
  return std::min(static_cast<std::uint64_t>(config.segmentBytes), entries * interval);
}

/// Lets the cache misses of a batch's lookups overlap. One after another, they take most of a pass.
void prefetchKeys(const OffsetMap& map, record::RecordReader records) {
  for (record::RecordView record; records.next(record);)
    if (record.key) map.prefetch(*record.key);
}

}  // namespace

Cleaner::Cleaner(CleaningPlan plan, const Options& options)
    : plan_(std::move(plan)),
      stepBytes_(std::max<std::size_t>(options.stepBytes, 1)),
      deleteHorizon_(plan_.nowMillis + std::min(plan_.config.deleteRetentionMs, INT64_MAX - plan_.nowMillis)),
      map_(options.mapBytes, options.loadFactor, options.seed),
      transactions_(std::move(plan_.aborted)),
      // A delete horizon lengthens each record's timestamp delta, which can double the size of tiny records.
      filter_(2 * maxRewrittenBytes(plan_.config.maxMessageBytes)),
      segmentCount_(plan_.segments.size()) {
  while (current_ < segmentCount_ && plan_.segments[current_].endOffset <= plan_.firstDirtyOffset) ++current_;
}

Result<std::uint64_t> Cleaner::step() {
  bytes_ = 0;
  inflated_ = 0;
  // After a crash, an older ".cleaned" file would make this pass's swap look unfinished.
  if (!std::exchange(hasStarted_, true)) KLAMM_TRY(removeCleanedFiles(plan_));
  KLAMM_TRY(mapEnd_ ? copySome() : mapSome());
  return bytes_;
}

Result<std::optional<RecordBatchView>> Cleaner::nextBatch() {
  const SegmentSummary& segment = plan_.segments[current_];
  const auto path = [&] { return plan_.directory + "/" + segmentFileName(segment.baseOffset, ".log"); };
  if (!input_) {
    KLAMM_TRY_ASSIGN(const auto file, plan_.disk->open(path(), OpenMode::Read));
    input_ = {.file = file,
              .scanner = BatchScanner(*file, 0, segment.size, BatchScanner::kWholeBatches, stepBytes_),
              .position = 0,
              .nextOffset = segment.baseOffset};
  }
  if (input_->position == segment.size) {
    input_.reset();
    ++current_;
    return std::nullopt;
  }
  const auto found = input_->scanner.next();
  if (!found && found.error().code() != ErrorCode::CorruptMessage) return fail(found.error());
  // No checksum covers the base offset.
  const auto isInOrder = [&](const BatchHeader& header) {
    return header.baseOffset >= input_->nextOffset && header.lastOffsetDelta >= 0 &&
           header.baseOffset < segment.endOffset - header.lastOffsetDelta &&
           header.lastOffset() - segment.baseOffset <= INT32_MAX;
  };
  if (!found || !*found || !isInOrder((*found)->header) || !input_->scanner.crcMatches())
    return fail(ErrorCode::CorruptMessage, formatted("{} is damaged at position {}", path(), input_->position));
  input_->nextOffset = (*found)->header.nextOffset();
  input_->position += (*found)->header.sizeInBytes();
  bytes_ += (*found)->header.sizeInBytes();
  return RecordBatchView::parse(Buffer::unowned(input_->scanner.bytes()));
}

// --- the map ---------------------------------------------------------------------------------------------------------

Status Cleaner::mapSome() {
  while (!mapEnd_ && bytes_ + inflated_ < stepBytes_) {
    if (current_ == segmentCount_) {
      endMap(plan_.segments.back().endOffset);
      break;
    }
    KLAMM_TRY_ASSIGN(const auto batch, nextBatch());
    if (batch) KLAMM_TRY(mapBatch(*batch));
  }
  return {};
}

Status Cleaner::mapBatch(const RecordBatchView& batch) {
  const BatchHeader& header = batch.header();
  if (header.isControl() || header.lastOffset() < plan_.firstDirtyOffset || transactions_.abortOf(header) != nullptr)
    return {};
  KLAMM_TRY_ASSIGN(record::RecordReader records, batch.records(filter_.maxBytes()));
  if (header.isCompressed()) inflated_ += records.bytes().size();
  prefetchKeys(map_, records);
  for (record::RecordView record; records.next(record);) {
    if (!record.key || record.offset < plan_.firstDirtyOffset) continue;
    const bool fits = map_.put(*record.key, record.offset);
    if (fits) continue;
    endMap(record.offset);
    return {};
  }
  return records.status();
}

void Cleaner::endMap(std::int64_t offset) {
  mapEnd_ = offset;
  while (segmentCount_ > 1 && plan_.segments[segmentCount_ - 1].baseOffset >= offset) --segmentCount_;
  input_.reset();
  current_ = 0;
}

// --- the copy --------------------------------------------------------------------------------------------------------

void Cleaner::startGroup() {
  const std::int64_t baseOffset = plan_.segments[current_].baseOffset;
  std::uint64_t size = 0;
  for (groupEnd_ = current_; groupEnd_ < std::min(segmentCount_, current_ + kMaxSegmentsPerGroup); ++groupEnd_) {
    const SegmentSummary& next = plan_.segments[groupEnd_];
    size += next.size;
    // Indexes store offsets in 31 bits, relative to the segment's base.
    const bool fits = size <= groupBytesOf(plan_.config) && next.endOffset - baseOffset <= INT32_MAX;
    if (!fits && groupEnd_ > current_) break;
    if (next.size > 0) lastWithBatches_ = groupEnd_;
  }
  writer_.emplace(plan_, std::span(plan_.segments).subspan(current_, groupEnd_ - current_));
}

Status Cleaner::copySome() {
  if (!writer_) startGroup();
  KLAMM_CHECK(current_ <= groupEnd_ && groupEnd_ <= segmentCount_);
  while (current_ < groupEnd_ && bytes_ + inflated_ < stepBytes_) {
    KLAMM_TRY_ASSIGN(const auto batch, nextBatch());
    if (batch) KLAMM_TRY(copyBatch(*batch));
  }
  KLAMM_TRY_ASSIGN(const std::size_t written, writer_->write());
  bytes_ += written;
  if (current_ < groupEnd_) return {};
  KLAMM_TRY_ASSIGN(completed_, writer_->finish());
  writer_.reset();
  return {};
}

Status Cleaner::copyBatch(const RecordBatchView& batch) {
  const BatchHeader& header = batch.header();
  const bool startsEpoch = std::exchange(leaderEpoch_, header.partitionLeaderEpoch) != header.partitionLeaderEpoch;
  const bool isUnmapped = header.baseOffset >= *mapEnd_;
  if (!header.isControl()) {
    if (isUnmapped) return writer_->append(batch.bytes(), nullptr);
    transactions_.onData(header);
  } else {
    bool keepsUnchanged = isUnmapped || !isMarker(header);
    if (!keepsUnchanged && header.count > 0) keepsUnchanged = transactions_.onMarker(header);
    if (keepsUnchanged) return writer_->append(batch.bytes(), transactions_.abortOf(header));
  }
  const auto classifyMarker = [&](const record::RecordView&) { return verdictOnDeletion(header); };
  KLAMM_TRY_ASSIGN(BytesView kept,
                   header.isControl() ? filter_.filter(batch, deleteHorizon_, classifyMarker) : filterData(batch));
  if (kept.empty() && isLastOfProducer(header)) kept = filter_.emptied(header);
  // With the last batch, readers reach the next segment, and a gap between segments still means lost records. With an
  // epoch's first batch, a new replica learns the same epoch history.
  const bool endsGroup = current_ == lastWithBatches_ && input_->position == plan_.segments[current_].size;
  if (kept.empty() && (endsGroup || startsEpoch)) kept = filter_.placeholder(header);
  return kept.empty() ? Status() : writer_->append(kept, nullptr);
}

Result<BytesView> Cleaner::filterData(const RecordBatchView& batch) {
  const BatchHeader& header = batch.header();
  if (transactions_.abortOf(header) != nullptr) return BytesView();
  if (!header.isCompressed()) prefetchKeys(map_, {header, batch.payload()});
  // A tombstone's time starts only when the values before it are gone.
  const auto horizon = header.lastOffset() < *mapEnd_ ? std::optional(deleteHorizon_) : std::nullopt;
  return filter_.filter(batch, horizon, [this, &header](const record::RecordView& record) {
    if (header.isCompressed()) inflated_ += static_cast<std::uint64_t>(record.sizeInBytes);
    if (record.offset >= *mapEnd_) return RecordVerdict::Keep;
    if (!record.key || map_.get(*record.key) > record.offset) return RecordVerdict::Remove;
    return record.value ? RecordVerdict::Keep : verdictOnDeletion(header);
  });
}

/// A dirty batch can have a horizon from the leader's cleaner. The values that it deletes may still be in this log, and
/// a new replica may be copying them.
RecordVerdict Cleaner::verdictOnDeletion(const BatchHeader& batch) noexcept {
  const std::int64_t horizonSetAt = std::max<std::int64_t>(batch.baseTimestamp, 0) - plan_.config.deleteRetentionMs;
  const bool hasExpired = batch.hasDeleteHorizon() &&
                          batch.baseTimestamp <= plan_.nowMillis + plan_.config.ages.advancedSince(horizonSetAt);
  const bool isClean = batch.lastOffset() < plan_.firstDirtyOffset;
  if (!hasExpired || !isClean || !plan_.removesExpired) return RecordVerdict::KeepUntilHorizon;
  deletionsGoneBelow_ = batch.nextOffset();
  return RecordVerdict::Remove;
}

bool Cleaner::isLastOfProducer(const BatchHeader& batch) const noexcept {
  const auto producer = plan_.producers.find(batch.producerId);
  if (producer == plan_.producers.end()) return false;
  const CleaningPlan::LastBatch& last = producer->second;
  return last.lastOffset >= 0 ? batch.lastOffset() == last.lastOffset
                              : batch.isControl() && batch.producerEpoch == last.epoch;
}

}  // namespace klamm::broker::log
