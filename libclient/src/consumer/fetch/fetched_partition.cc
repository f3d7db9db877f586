// Turns one partition's bytes from a Fetch response into records, as Java's CompletedFetch does. inspect() walks the
// batch headers on the I/O thread. The records are read later, on the application's thread.
//
// - intact_ has only complete batches that passed inspect(). Damage after them (error_) is reported only once they have
//   been taken, so the application gets every good record first.
// - position_ is the next offset for the application. It also passes markers, aborted batches and compaction gaps, or a
//   commit could never reach the end of the log. Only beginAt() and rewind() set it directly.
// - At most one batch is open (inBatch_). A run is a series of its records, which the application reads in place.
// - A "message" is an entry in the old formats v0 and v1. A compressed one, a wrapper, contains others.
// - A window is a series of later batches that the I/O thread decompresses meanwhile; see DecompressionHelper.

#include "consumer/fetch/fetched_partition.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "base/check.h"
#include "record/message_set.h"

namespace klamm::consumer {

FetchedPartition::FetchedPartition(FetchedSource source)
    : source_(std::move(source)),
      nextFetch_(source_.fetchOffset),
      firstOffset_(source_.fetchOffset),
      position_(source_.fetchOffset) {
  std::sort(source_.aborted.begin(), source_.aborted.end(),
            [](const auto& a, const auto& b) { return a.firstOffset < b.firstOffset; });
}

FetchedPartition::~FetchedPartition() {
  // After a seek, the I/O thread must send a Fetch instead of decompressing batches that nobody will read.
  abandonWindow();
}

std::unique_ptr<FetchedPartition> FetchedPartition::fromRecords(FetchedSource source, Buffer records) {
  std::unique_ptr<FetchedPartition> fetched(new FetchedPartition(std::move(source)));
  fetched->inspect(records);
  return fetched;
}

std::unique_ptr<FetchedPartition> FetchedPartition::fromError(FetchedSource source, Error error) {
  std::unique_ptr<FetchedPartition> fetched(new FetchedPartition(std::move(source)));
  fetched->error_ = std::move(error);
  fetched->isBrokerError_ = true;
  return fetched;
}

void FetchedPartition::inspect(const Buffer& records) {
  record::BatchReader reader(records);
  std::size_t intactBytes = 0;
  for (;;) {
    if (record::startsWithMessage(reader.rest())) [[unlikely]] {
      if (!inspectMessage(reader.rest())) break;
      intactBytes += lastBatchBytes_;
      reader = record::BatchReader(records.slice(intactBytes));
      continue;
    }

    auto batch = reader.next();
    if (!batch) {
      error_ = batch.error();
      break;
    }
    // The end, or a last batch that the fetch limit has cut off. The next fetch brings that one again.
    if (!*batch) break;

    // The CRC does not cover the base offset, and may be switched off. `highest` keeps base plus delta from
    // overflowing.
    const record::BatchHeader& header = (*batch)->header();
    constexpr std::int64_t highest =
        std::numeric_limits<std::int64_t>::max() - std::numeric_limits<std::int32_t>::max() - 1;
    if (header.baseOffset < 0 || header.baseOffset > highest || header.lastOffsetDelta < 0 || header.count < 0) {
      error_ = Error(ErrorCode::CorruptMessage, "the batch has invalid offsets or an invalid record count");
      break;
    }
    if (source_.checkCrcs) {
      if (auto checked = (*batch)->checkCrc(); !checked) {
        error_ = checked.error();
        break;
      }
    }

    lastBatchBytes_ = (*batch)->sizeInBytes();
    intactBytes += lastBatchBytes_;
    if (!header.isControl()) recordCount_ += header.count;
    nextFetch_ = std::max(nextFetch_, header.nextOffset());
    lastBatch_ = BatchFingerprint{header.lastOffset(), header.crc};
  }

  // There are bytes, but not one whole batch. A broker must send the first batch even if it exceeds the limit (KIP-74).
  // Without an error, we would fetch the same fragment for ever.
  if (intactBytes == 0 && !error_ && !records.empty()) {
    error_ = Error(ErrorCode::MessageTooLarge, "the first batch at this offset does not fit in the fetch response");
  }
  intact_ = records.slice(0, intactBytes);

  // Start at the first batch even if it precedes the offset, because shouldSkip() must see every marker.
  batches_ = record::BatchReader(intact_);
}

void FetchedPartition::rewind(std::int64_t offset) {
  offset = std::max(offset, firstOffset_);
  if (offset >= position_) return;
  batches_ = record::BatchReader(intact_);
  abortedProducers_.clear();
  nextAborted_ = 0;
  inBatch_ = false;
  records_ = {};
  position_ = offset;
  epoch_.reset();
  drained_ = false;
  wasRewound_ = true;
  readError_ = {};
}

bool FetchedPartition::inspectMessage(BytesView bytes) {
  const auto read = record::readMessage(bytes, source_.checkCrcs);
  if (!read) error_ = read.error();
  const auto message = read.value_or(std::nullopt);
  if (!message) return false;
  lastBatchBytes_ = message->sizeInBytes;
  recordCount_ = std::numeric_limits<std::int32_t>::max();  // a compressed message does not say how many it has
  nextFetch_ = std::max(nextFetch_, message->offset + 1);
  lastBatch_ = BatchFingerprint{message->offset, message->crc};
  return true;
}

std::size_t FetchedPartition::memoryInBytes() const noexcept {
  return sizeInBytes() + (inBatch_ && opened_ ? static_cast<std::size_t>(opened_->decompressed) : 0);
}

Status FetchedPartition::readError() const {
  // The advice to seek fits only damaged data.
  if (isBrokerError_) return klamm::fail(readError_);
  return klamm::fail(readError_.code(),
                     "reading " + source_.partition->toString() + " at offset " + std::to_string(position_) +
                         (readError_.context().empty() ? std::string() : ": " + readError_.context()) +
                         "; seek past it to continue");
}

bool FetchedPartition::shouldSkip(const record::RecordBatchView& batch) {
  const record::BatchHeader& header = batch.header();
  // The broker sends aborted batches too, and lists each aborted transaction with its producer and first offset. A
  // producer's transactional batches are hidden from that offset until its next marker.
  if (source_.readCommitted && header.hasProducerId()) {
    for (; nextAborted_ < source_.aborted.size() && source_.aborted[nextAborted_].firstOffset <= header.lastOffset();
         ++nextAborted_) {
      abortedProducers_.insert(source_.aborted[nextAborted_].producerId);
    }
    if (header.isControl()) {
      // A marker ends the producer's transaction, so its later batches are no longer part of an aborted one.
      abortedProducers_.erase(header.producerId);
    } else if (header.isTransactional() && abortedProducers_.count(header.producerId) != 0) {
      return true;
    }
  }
  return header.isControl();
}

/// The offset and its epoch change together. An earlier batch's epoch may end before the offset, and the log would then
/// look truncated.
void FetchedPartition::advanceTo(std::int64_t offset) noexcept {
  // The first batch may begin before the fetch offset.
  if (offset <= position_) return;
  position_ = offset;
  epoch_ = header_.partitionLeaderEpoch >= 0 ? std::optional(header_.partitionLeaderEpoch) : std::nullopt;
}

void FetchedPartition::openBatch(record::RecordReader records) {
  records_ = std::move(records);
  inBatch_ = true;
  // A compressed or converted batch has a buffer of its own. Any other points into intact_.
  const bool isCopy = header_.isCompressed() || header_.magic != record::BatchHeader::kMagic;
  const auto bytes = static_cast<std::int64_t>(records_.bytes().size());
  opened_ = BatchSizes{.fetched = static_cast<std::int64_t>(header_.sizeInBytes()),
                       .decompressed = isCopy ? bytes : 0,
                       .perRecord = bytes / std::max(header_.count, 1)};
}

void FetchedPartition::closeBatch() {
  // Compaction may have removed the batch's last records. Their offsets must be passed too.
  advanceTo(header_.nextOffset());
  records_ = {};
  // Each partition that waits for its turn would otherwise keep its last decompressed batch.
  if (memory_ && memory_->bytes != intact_.owner()) memory_.reset();
  inBatch_ = false;
}

Result<record::RecordReader> FetchedPartition::recordsOf(const record::RecordBatchView& batch,
                                                         DecompressionHelper* helper) {
  // Within the window, the I/O thread may have decompressed the batch already. Past it, the next window starts.
  if (window_ && !window_->endsBefore(batch)) {
    if (auto records = window_->take(batch)) return std::move(*records);
  } else if (helper != nullptr) {
    abandonWindow();
    window_ = helper->start(batch.header(), batches_.rest());
  }
  return batch.records(source_.decompressionLimit);
}

void FetchedPartition::nextMessages() {
  const Buffer rest = batches_.rest();
  const auto first = record::readMessage(rest, /*checkCrc=*/false).value_or(std::nullopt);
  if (first && first->offset < position_) {  // a seek past a damaged wrapper must not open it again
    batches_ = record::BatchReader(rest.slice(first->sizeInBytes));
    return;
  }

  auto converted = record::convertMessages(rest, source_.checkCrcs, source_.decompressionLimit);
  if (!converted) {
    readError_ = withLimitAdvice(converted.error());
    return;
  }

  header_ = converted->header;
  batches_ = record::BatchReader(rest.slice(header_.sizeInBytes()));
  advanceTo(header_.baseOffset);
  openBatch(record::RecordReader(header_, std::move(converted->records)));
}

void FetchedPartition::nextBatch(DecompressionHelper* helper) {
  KLAMM_CHECK(!inBatch_ && !readError_);  // or records would be skipped
  if (record::startsWithMessage(batches_.rest())) [[unlikely]] {
    nextMessages();
    return;
  }

  auto batch = batches_.next();
  if (!batch || !*batch) {  // inspect() checked these batches, so any error comes after them
    drained_ = true;
    readError_ = error_;
    return;
  }

  header_ = (*batch)->header();
  // A batch before the position is not opened. shouldSkip() comes first, because after rewind() it must also see the
  // markers before the position.
  if (shouldSkip(**batch) || header_.lastOffset() < position_) {
    closeBatch();
    return;
  }

  advanceTo(header_.baseOffset);
  auto records = recordsOf(**batch, helper);
  if (!records) {
    readError_ = withLimitAdvice(records.error());
    return;
  }
  openBatch(std::move(*records));
}

detail::RecordRun FetchedPartition::makeRun(const record::RecordReader::Run& scanned, detail::FetchedRecords& out) {
  // The application's records keep their bytes alive. Uncompressed batches have the same buffer, and so share one
  // owner.
  const auto& bytes = records_.bytes().owner();
  if (!memory_ || memory_->bytes != bytes)
    memory_ = std::make_shared<const RecordMemory>(RecordMemory{bytes, source_.partition});
  // A poll would otherwise hold all its decompressed batches beside the copies, which doubles their memory.
  if (source_.isCopiedOut) out.owners.clear();
  if (out.owners.empty() || out.owners.back() != memory_) out.owners.push_back(memory_);
  detail::RecordRun run = runOf(header_, scanned);
  run.owner = static_cast<std::uint32_t>(out.owners.size() - 1);
  return run;
}

bool FetchedPartition::takeRun(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder) {
  // A decoder runs the deserializers, and may reject a record in the middle of the run. The reader must then go back,
  // so that the position stops at that record.
  std::optional<record::RecordReader> start;
  if (decoder != nullptr) start = records_;
  record::RecordReader::Run scanned = records_.nextRun(position_, limit);
  if (scanned.count == 0) return true;

  detail::RecordRun run = makeRun(scanned, out);
  if (decoder != nullptr) run.count = decoder->decode(*source_.partition, run, out.owners.back(), out.count);
  const bool isWhole = run.count == scanned.count;
  if (!isWhole) {
    records_ = std::move(*start);
    if (run.count == 0) return false;
    scanned = records_.nextRun(position_, static_cast<std::size_t>(run.count));
  }

  out.runs.push_back(run);
  recordCount_ = std::max<std::int64_t>(recordCount_ - run.count, 0);  // after a rewind, records are taken twice
  out.count += static_cast<std::size_t>(run.count);
  advanceTo(scanned.lastOffset + 1);
  bytesTaken_ += scanned.bytes;
  return isWhole;
}

Status FetchedPartition::take(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder,
                              std::size_t maxBytes, DecompressionHelper* helper) {
  const std::size_t firstRun = out.runs.size();
  const std::size_t before = out.count;
  const std::int64_t from = position_;
  isRejected_ = false;

  std::size_t opened = inBatch_ ? header_.sizeInBytes() : 0;
  while (out.count - before < limit && !drained_ && !readError_) {
    if (!inBatch_) {
      // Stop before maxBytes, assuming that the next batch is as large as the last. But each call must make progress.
      // And at the end of the response, go on so that nextBatch() notices that it is drained.
      if (position_ > from && opened + header_.sizeInBytes() > maxBytes && position_ < nextFetch_) break;
      nextBatch(helper);
      if (inBatch_) opened += header_.sizeInBytes();
      continue;
    }

    isRejected_ = !takeRun(limit - (out.count - before), out, decoder);
    // The batch stays open if the next call has records to take from it. Otherwise it has ended, or is damaged.
    if (isRejected_ || (out.count - before == limit && records_.remaining() > 0)) break;
    if (auto read = records_.status(); !read)
      readError_ = read.error();
    else
      closeBatch();
  }

  // If the last record has just met the limit, notice the end now. The response would otherwise stay in memory, and
  // hold back the next fetch, until the next poll.
  if (!inBatch_ && !readError_ && batches_.rest().empty()) nextBatch(helper);

  KLAMM_CHECK(out.count == before || position_ > from);  // or the records would belong to no partition
  // Progress is reported even without records, because the position has moved.
  if (position_ > from) {
    out.partitions.push_back({.partition = source_.partition,
                              .firstRun = firstRun,
                              .runCount = out.runs.size() - firstRun,
                              .count = out.count - before,
                              .from = from,
                              .next = {position_, epoch_, {}}});
    return {};  // the next call reports any failure
  }
  if (isRejected_) return klamm::fail(ErrorCode::SerializationFailed, "cannot deserialize a record");
  if (readError_) return readError();
  return {};
}

}  // namespace klamm::consumer
