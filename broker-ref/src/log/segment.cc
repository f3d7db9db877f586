#include "log/segment.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "log/batch_scanner.h"
#include "log/validator.h"

namespace klamm::broker::log {

using record::BatchHeader;

std::string segmentFileName(std::int64_t baseOffset, std::string_view suffix) {
  return formatted("{:020}{}", baseOffset, suffix);
}

std::optional<std::int64_t> offsetOfFileName(std::string_view name, std::string_view suffix) {
  constexpr std::size_t kDigits = 20;
  if (name.size() != kDigits + suffix.size() || !name.ends_with(suffix)) return std::nullopt;
  std::int64_t offset = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + kDigits, offset);
  if (error != std::errc() || end != name.data() + kDigits || offset < 0) return std::nullopt;
  return offset;
}

Segment::Segment(Disk& disk, std::string directory, std::int64_t baseOffset, std::uint32_t indexIntervalBytes)
    : disk_(disk),
      directory_(std::move(directory)),
      baseOffset_(baseOffset),
      indexIntervalBytes_(indexIntervalBytes),
      offsets_(disk, path(".index"), baseOffset),
      times_(disk, path(".timeindex"), baseOffset),
      aborted_(disk, path(".txnindex")) {}

std::string Segment::path(std::string_view extension) const {
  return directory_ + "/" + segmentFileName(baseOffset_, extension) + suffix_;
}

void Segment::setSuffix(const char* suffix) {
  suffix_ = suffix;
  offsets_.file().setPath(path(".index"));
  times_.file().setPath(path(".timeindex"));
  aborted_.setPath(path(".txnindex"));
}

Status Segment::create(std::int64_t nowMillis) {
  created_ = nowMillis;
  KLAMM_TRY(disk_.remove(path(".index")));
  KLAMM_TRY(disk_.remove(path(".timeindex")));
  KLAMM_TRY(disk_.remove(path(".txnindex")));
  KLAMM_TRY_ASSIGN(const auto made, disk_.open(path(".log"), OpenMode::Create));
  if (Status emptied = made->truncate(0); !emptied) {
    // If left behind, the file would become the log end on restart and hide later appends to the previous segment.
    (void)disk_.remove(path(".log"));
    return emptied;
  }
  if (active_) held_ = made;
  size_ = 0;
  indexesChecked_ = true;
  largest_ = TimestampOffset{-1, baseOffset_};
  durable_ = false;
  return {};
}

void Segment::takeExisting(std::uint64_t size, std::int64_t nowMillis) noexcept {
  created_ = nowMillis;
  size_ = size;
}

Result<std::shared_ptr<File>> Segment::file() {
  if (held_) return held_;
  if (auto open = shared_.lock()) return open;
  KLAMM_TRY_ASSIGN(auto opened, disk_.open(path(".log"), OpenMode::Write));
  shared_ = opened;
  if (active_) held_ = opened;
  return opened;
}

void Segment::reserve(std::uint64_t size) {
  if (std::exchange(isReserved_, true)) return;
  if (const auto open = file()) (*open)->reserve(size);
}

void Segment::releaseReserved() {
  isReserved_ = false;
  if (held_) held_->releaseReserved();
}

void Segment::setActive(bool active) {
  active_ = active;
  if (!active) recentCount_ = 0;
  releaseIfIdle();
}

void Segment::setDurable(bool durable) noexcept {
  durable_ = durable;
  releaseIfIdle();
}

void Segment::releaseIfIdle() noexcept {
  if (active_ || !durable_ || !held_) return;
  shared_ = held_;
  held_.reset();
}

void Segment::closeFiles() {
  held_.reset();
  shared_.reset();
  offsets_.file().forget();
  times_.file().forget();
  indexesChecked_ = false;
}

Result<TimestampOffset> Segment::largestTimestamp() {
  KLAMM_TRY(checkIndexes());
  if (!largest_) largest_ = times_.last();
  return *largest_;
}

std::optional<std::int64_t> Segment::newestTime() {
  const auto largest = largestTimestamp();
  if (!largest) return std::nullopt;
  if (largest->timestamp >= 0) return largest->timestamp;
  const auto modified = disk_.modificationTime(path(".log"));
  return modified ? std::optional(*modified) : std::nullopt;
}

void Segment::cacheRecent(const BatchLocation& location) {
  recent_[recentCount_ % kRecent] = location;
  ++recentCount_;
}

void Segment::indexBatch(const BatchLocation& location) {
  if (location.maxTimestamp > largest_->timestamp)
    largest_ = TimestampOffset{location.maxTimestamp, location.lastOffset};
  if (bytesSinceIndexEntry_ > indexIntervalBytes_) {
    offsets_.append(location.lastOffset, location.position);
    times_.maybeAppend(largest_->timestamp, largest_->offset);
    bytesSinceIndexEntry_ = 0;
  }
  bytesSinceIndexEntry_ += location.size;
}

Status Segment::append(std::span<const BytesView> pieces, std::span<BatchLocation> batches, bool& broken) {
  KLAMM_TRY_ASSIGN(const auto target, file());
  KLAMM_TRY(largestTimestamp());  // indexBatch() continues from it
  if (auto written = target->writeAt(size_, pieces); !written) {
    broken = !target->truncate(size_);
    return written;
  }
  durable_ = false;
  if (size_ == 0 && !batches.empty()) firstTimestamp_ = batches.front().maxTimestamp;
  for (BatchLocation& batch : batches) {
    batch.position = static_cast<std::uint32_t>(size_);
    size_ += batch.size;
    indexBatch(batch);
    cacheRecent(batch);
  }
  return {};
}

Result<std::optional<BatchLocation>> Segment::find(std::int64_t offset) {
  const std::size_t kept = std::min(recentCount_, kRecent);
  for (std::size_t i = 0; i < kept; ++i) {
    const BatchLocation& location = recent_[i];
    if (location.baseOffset <= offset && offset <= location.lastOffset) return location;
  }
  KLAMM_TRY(checkIndexes());
  const OffsetPosition entry = offsets_.lookup(offset);
  KLAMM_TRY_ASSIGN(const auto open, file());
  BatchScanner scanner(*open, entry.position, size_, BatchScanner::kHeadersOnly);
  bool first = entry.position != 0;
  for (;;) {
    auto found = scanner.next();
    // An entry holds its batch's last offset. A mismatch means that the index is damaged.
    if (std::exchange(first, false) && (!found || !*found || (*found)->header.lastOffset() != entry.offset)) {
      KLAMM_TRY(rebuildIndexes());
      scanner = BatchScanner(*open, offsets_.lookup(offset).position, size_, BatchScanner::kHeadersOnly);
      continue;
    }
    if (!found) return fail(found.error());
    if (!*found) return std::nullopt;
    if ((*found)->header.lastOffset() >= offset) return (*found)->location();
  }
}

Result<std::uint64_t> Segment::endWithBatch(const BatchLocation& first, std::uint64_t length) {
  const std::uint64_t end = first.position + length;
  KLAMM_TRY(checkIndexes());
  KLAMM_TRY_ASSIGN(const auto open, file());
  std::uint64_t whole = std::max<std::uint64_t>(offsets_.lastBatchBelow(end), first.position + first.size);
  BatchScanner scanner(*open, whole, end, BatchScanner::kHeadersOnly);
  for (;;) {
    const auto found = scanner.next();
    if (!found || !*found) return whole - first.position;  // the next read reports any damage
    whole = (*found)->position + (*found)->header.sizeInBytes();
  }
}

Result<bool> Segment::areIndexesPlausible() {
  if (!offsets_.isPlausible(size_) || !times_.isPlausible(size_)) return false;
  if (offsets_.file().entries() > 0 || size_ <= indexIntervalBytes_) return true;
  // An empty offset index is valid only for one large batch or a few small ones.
  KLAMM_TRY_ASSIGN(const auto open, file());
  BatchScanner scanner(*open, 0, size_, BatchScanner::kHeadersOnly);
  KLAMM_TRY_ASSIGN(const auto first, scanner.next());
  return first && first->header.sizeInBytes() == size_;
}

Status Segment::checkIndexes() {
  if (indexesChecked_) return {};
  KLAMM_TRY_ASSIGN(const bool plausible, areIndexesPlausible());
  if (!plausible) return rebuildIndexes();
  indexesChecked_ = true;
  return {};
}

Result<ChainPart> Segment::range(std::uint64_t position, std::uint64_t length) {
  KLAMM_TRY_ASSIGN(const auto open, file());
  if (auto handle = open->handle())
    return ChainPart(FileRange{.file = std::move(handle), .offset = position, .length = length});
  std::vector<std::byte> bytes(length);
  KLAMM_TRY_ASSIGN(const std::size_t got, open->readAt(position, bytes));
  bytes.resize(got);
  return ChainPart(Buffer::adopt(std::move(bytes)));
}

Result<record::RecordBatchView> Segment::readBatch(const BatchLocation& location) {
  KLAMM_TRY_ASSIGN(const auto open, file());
  std::vector<std::byte> bytes(location.size);
  KLAMM_TRY_ASSIGN(const std::size_t got, open->readAt(location.position, bytes));
  bytes.resize(got);
  return record::RecordBatchView::parse(Buffer::adopt(std::move(bytes)));
}

Result<std::optional<TimestampAndOffset>> Segment::findTimestamp(std::int64_t timestamp, std::int64_t from) {
  KLAMM_TRY(checkIndexes());
  const TimestampOffset before = times_.lookup(timestamp);
  KLAMM_TRY_ASSIGN(auto at, find(std::max(before.offset, from)));
  if (!at) return std::nullopt;
  KLAMM_TRY_ASSIGN(const auto open, file());
  BatchScanner scanner(*open, at->position, size_, BatchScanner::kHeadersOnly);
  for (;;) {
    KLAMM_TRY_ASSIGN(const auto found, scanner.next());
    if (!found) return std::nullopt;
    if (found->header.maxTimestamp < timestamp) continue;
    KLAMM_TRY_ASSIGN(const auto batch, readBatch(found->location()));
    const std::int32_t epoch = batch.header().partitionLeaderEpoch;
    auto records = batch.records(kMaxDecompressedInPlace);
    if (!records && records.error().code() == ErrorCode::MessageTooLarge) {
      return TimestampAndOffset{.timestamp = timestamp,
                                .offset = std::max(from, batch.header().baseOffset),
                                .leaderEpoch = epoch,
                                .unopened = batch};
    }
    if (!records) return fail(records.error());
    record::RecordView record;
    while (records->next(record))
      if (record.timestamp >= timestamp && record.offset >= from)
        return TimestampAndOffset{
            .timestamp = record.timestamp, .offset = record.offset, .leaderEpoch = epoch, .unopened = {}};
  }
}

void findRecord(const record::RecordBatchView& batch, std::int64_t& timestamp, std::int64_t& offset) {
  constexpr std::size_t kMaxHeldBytes = 256U << 20;
  auto records = batch.records(kMaxHeldBytes);
  record::RecordView record;
  while (records && records->next(record)) {
    if (record.timestamp < timestamp || record.offset < offset) continue;
    timestamp = record.timestamp;
    offset = record.offset;
    return;
  }
}

Status Segment::forEachHeader(std::uint64_t position,
                              const std::function<bool(const BatchHeader&, std::uint64_t)>& visit) {
  KLAMM_TRY_ASSIGN(const auto open, file());
  BatchScanner scanner(*open, position, size_, BatchScanner::kHeadersOnly);
  for (;;) {
    KLAMM_TRY_ASSIGN(const auto found, scanner.next());
    if (!found || !visit(found->header, found->position)) return {};
  }
}

Status Segment::forEachBatch(std::uint64_t position,
                             const std::function<Status(const record::RecordBatchView&)>& visit) {
  KLAMM_TRY_ASSIGN(const auto open, file());
  BatchScanner scanner(*open, position, size_, BatchScanner::kWholeBatches);
  for (;;) {
    KLAMM_TRY_ASSIGN(const auto found, scanner.next());
    if (!found) return {};
    KLAMM_TRY_ASSIGN(const auto batch, record::RecordBatchView::parse(Buffer::copyOf(scanner.bytes())));
    KLAMM_TRY(visit(batch));
  }
}

Result<std::int64_t> Segment::readNextOffset() {
  if (size_ == 0) return baseOffset_;  // skip opening, so that many empty partitions start quickly
  std::int64_t next = baseOffset_;
  KLAMM_TRY(checkIndexes());
  const OffsetPosition last = offsets_.lookup(std::numeric_limits<std::int64_t>::max());
  std::uint64_t end = last.position;
  KLAMM_TRY(forEachHeader(last.position, [&](const BatchHeader& header, std::uint64_t position) {
    next = header.nextOffset();
    end = position + header.sizeInBytes();
    return true;
  }));
  // Data appended after a partial batch would be unreachable.
  if (end != size_) return fail(ErrorCode::CorruptMessage, formatted("at position {}: incomplete batch", end));
  // No checksum covers the base offset. Appending from a lower one would reuse the offsets of earlier segments.
  if (next <= baseOffset_)
    return fail(ErrorCode::CorruptMessage, formatted("the last batch of segment {} has a lower offset", baseOffset_));
  return next;
}

void Segment::forgetIndexes() {
  offsets_.file().keepFirst(0);
  times_.file().keepFirst(0);
  largest_ = TimestampOffset{-1, baseOffset_};
  bytesSinceIndexEntry_ = 0;
  indexesChecked_ = false;
}

Result<Segment::CheckResult> Segment::check(const std::function<void(const BatchHeader&)>& visit) {
  forgetIndexes();
  firstTimestamp_.reset();
  recentCount_ = 0;
  KLAMM_TRY_ASSIGN(const auto open, file());
  CheckResult result;
  KLAMM_TRY_ASSIGN(result.stored, open->size());
  BatchScanner scanner(*open, 0, result.stored, BatchScanner::kWholeBatches);
  std::int64_t next = baseOffset_;
  constexpr std::int64_t kMaxOffsets = std::numeric_limits<std::int32_t>::max();
  for (;;) {
    const auto found = scanner.next();
    // A read error is not evidence of corruption.
    if (!found && found.error().code() != ErrorCode::CorruptMessage) return fail(found.error());
    if (found && !*found) result.isTorn = true;
    if (!found || !*found) break;
    const BatchHeader& header = (*found)->header;
    const bool inRange = header.baseOffset >= next && header.lastOffsetDelta >= 0 &&
                         header.baseOffset - baseOffset_ <= kMaxOffsets - header.lastOffsetDelta;
    if (!inRange || !scanner.crcMatches()) break;
    KLAMM_CHECK((*found)->position == result.good);  // recovery must truncate at a batch boundary
    BatchLocation location = (*found)->location();
    if (location.position == 0) firstTimestamp_ = location.maxTimestamp;
    indexBatch(location);
    next = header.nextOffset();
    result.good += location.size;
    visit(header);
  }
  indexesChecked_ = true;
  result.nextOffset = next;
  KLAMM_CHECK(result.good <= result.stored);
  size_ = result.good;
  if (result.isWhole()) return result;
  KLAMM_TRY_ASSIGN(result.hasOldFormat, isOldMessageAt(*open, result.good, result.stored));
  KLAMM_TRY_ASSIGN(result.hasLaterBatches, hasBatchAfter(*open, result.good, result.stored, next));
  return result;
}

Status Segment::truncateFile(std::uint64_t size) {
  KLAMM_TRY_ASSIGN(const auto open, file());
  KLAMM_TRY(open->truncate(size));
  size_ = size;
  return {};
}

Status Segment::rebuildIndexes() {
  forgetIndexes();
  std::uint64_t end = 0;
  const Status read = forEachHeader(0, [&](const BatchHeader& header, std::uint64_t position) {
    indexBatch(BatchLocation::of(header, position));
    end = position + header.sizeInBytes();
    return true;
  });
  if (end < size_) {  // the batches that cannot be read must not expire with the older ones before them
    const std::int64_t written = disk_.modificationTime(path(".log")).value_or(created_);
    largest_->timestamp = std::max(largest_->timestamp, written);
  }
  KLAMM_TRY(read);
  indexesChecked_ = true;
  durable_ = false;
  // On failure, the indexes stay in memory until the next flush.
  if (!active_) (void)saveIndexes();
  return {};
}

Result<std::uint64_t> Segment::truncateTo(std::int64_t offset) {
  KLAMM_TRY_ASSIGN(const auto at, find(offset));
  offsets_.truncateTo(offset);
  times_.truncateTo(offset);
  recentCount_ = 0;
  bytesSinceIndexEntry_ = 0;
  largest_.reset();
  if (!at) return 0;
  KLAMM_TRY_ASSIGN(const auto open, file());
  durable_ = false;
  KLAMM_TRY(open->truncate(at->position));
  const std::uint64_t cut = size_ - at->position;
  size_ = at->position;
  if (size_ == 0) firstTimestamp_.reset();
  aborted_.truncateTo(offset);
  KLAMM_TRY(aborted_.save());
  // A remaining batch may be newer than the last remaining index entry, so recompute the largest timestamp.
  KLAMM_TRY(rebuildIndexes());
  return cut;
}

std::int64_t Segment::firstTimestamp() {
  if (firstTimestamp_ || size_ == 0) return firstTimestamp_.value_or(-1);
  (void)forEachHeader(0, [&](const BatchHeader& header, std::uint64_t) {
    firstTimestamp_ = header.maxTimestamp;
    return false;
  });
  return firstTimestamp_.value_or(-1);
}

bool Segment::shouldRoll(const RollParams& rules, std::size_t bytes, std::int64_t maxTimestamp, std::int64_t lastOffset,
                         std::int64_t nowMillis) {
  const std::int64_t first = firstTimestamp();
  const std::int64_t waited = first >= 0 ? maxTimestamp - first : nowMillis - created_;
  const std::int64_t advanced =
      first >= 0 ? rules.ages.advancedSince(first) - rules.ages.advancedSince(std::max(first, maxTimestamp))
                 : rules.ages.advancedSince(created_);
  const std::int64_t delta = lastOffset - baseOffset_;
  return size_ + bytes > rules.segmentBytes || (size_ > 0 && waited > rules.segmentMs - advanced) ||
         offsets_.isFull(rules.maxIndexBytes) || times_.isFull(rules.maxIndexBytes) || delta < 0 ||
         delta > std::numeric_limits<std::int32_t>::max();
}

Status Segment::saveIndexes() {
  KLAMM_TRY_ASSIGN(const TimestampOffset largest, largestTimestamp());
  if (size_ > 0) times_.maybeAppend(largest.timestamp, largest.offset);
  KLAMM_TRY(aborted_.save());
  KLAMM_TRY(offsets_.file().save());
  return times_.file().save();
}

std::vector<std::string> Segment::paths() const {
  return {path(".log"), path(".index"), path(".timeindex"), path(".txnindex")};
}

Result<std::vector<std::string>> Segment::markDeleted() {
  KLAMM_TRY(disk_.rename(path(".log"), path(".log.deleted")));
  std::vector<std::string> renamed{path(".log.deleted")};
  closeFiles();
  // Ignore failures here. The next start removes orphaned indexes.
  for (const char* suffix : {".index", ".timeindex", ".txnindex"}) {
    const std::string from = path(suffix);
    const auto present = disk_.exists(from);
    if (present && *present && disk_.rename(from, from + ".deleted")) renamed.push_back(from + ".deleted");
  }
  return renamed;
}

}  // namespace klamm::broker::log
