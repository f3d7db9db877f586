// Follows the records that one ShareFetch acquired from one partition until they are acknowledged. It corresponds to
// Java's ShareCompletedFetch and ShareInFlightBatch. The I/O thread creates it, and the application's thread does the
// rest. The header has the chart of a record's states.
//
// - A response has whole batches, but only the offsets in its acquired ranges are locked for this member. Each of those
//   leaves unopenedRanges_ exactly once: as a record in entries_, or as an outcome without a record. An outcome is the
//   type of acknowledgement that the broker will get.
// - A gap is an acquired offset without a record, such as a marker or a compacted record. It must be acknowledged too,
//   or the broker would deliver it again when its lock expires.
// - Opening stops at a damaged batch (damage_) until poll() has reported it.
// - offer() builds a poll's result and may fail. Only deliver() changes states, and it cannot fail. Implicit mode could
//   otherwise accept a record that the application never saw.

#include "consumer/share/acquired_partition.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/format.h"
#include "client/errors/cause.h"
#include "consumer/fetch/fetched_partition.h"
#include "record/message_set.h"

namespace klamm::consumer {
namespace {

/// Leaves room for a batch's offset deltas.
constexpr std::int64_t kHighestShareOffset = INT64_MAX - INT32_MAX - 1;

/// Returns disjoint, valid ranges in descending order. A faulty broker's ranges could otherwise deliver a record twice,
/// or overflow an offset.
std::vector<AcquiredPartition::Range> disjointRanges(std::vector<AcquiredPartition::Range> ranges) {
  std::ranges::sort(ranges, {}, &AcquiredPartition::Range::firstOffset);
  std::int64_t next = 0;
  for (auto& range : ranges) {
    range.firstOffset = std::max(range.firstOffset, next);
    range.lastOffset = std::min(range.lastOffset, kHighestShareOffset);
    range.deliveryCount = std::max<std::int16_t>(range.deliveryCount, 1);
    next = std::max(next, range.lastOffset + 1);
  }
  std::erase_if(ranges, [](const auto& range) { return range.firstOffset > range.lastOffset; });
  std::ranges::reverse(ranges);
  return ranges;
}

/// Checks the messages in the first `size` bytes.
bool areMessagesIntact(const Buffer& messages, std::size_t size, bool checkCrcs) {
  for (std::size_t at = 0; at < size;) {
    const auto message = record::readMessage(messages.slice(at), checkCrcs).value_or(std::nullopt);
    if (!message) return false;
    at += message->sizeInBytes;
  }
  return true;
}

}  // namespace

AcquiredPartition::AcquiredPartition(Acquisition acquisition, Buffer batches, std::vector<Range> ranges, bool checkCrcs,
                                     std::size_t decompressionLimit)
    : acquisition_(std::make_shared<const Acquisition>(std::move(acquisition))),
      lockTimeout_(acquisition_->lockTimeout),
      unreadLockedAt_(acquisition_->pacedAt),
      checkCrcs_(checkCrcs),
      decompressionLimit_(decompressionLimit),
      batches_(std::move(batches)),
      unopenedRanges_(disjointRanges(std::move(ranges))) {}

// ---- batches --------------------------------------------------------------------------------------------------------

std::size_t AcquiredPartition::open(std::size_t records, std::size_t maxBytes) {
  // All opened records are finished. Free their batches, or a large response would end up in memory decompressed.
  if (count(State::Done) == entries_.size()) {
    KLAMM_CHECK(firstDecided_ == SIZE_MAX);  // it is an index into entries_
    entries_.clear();
    opened_.clear();
    counts_ = {};
  }

  std::size_t bytes = 0;
  while (canOpen() && count(State::Unread) < records && bytes < maxBytes) {
    const record::BatchReader before = batches_;
    try {
      if (record::startsWithMessage(batches_.rest()))
        bytes += openMessages();
      else
        bytes += openBatch();
    } catch (...) {
      batches_ = before;  // otherwise the batch's records would count as gaps
      throw;
    }
  }

  // No batch is left, so the remaining offsets have no records. After damage, takeDamage() decides their outcome.
  if (batches_.rest().empty() && !damage_) skipTo(INT64_MAX, kGap);
  return bytes;
}

std::size_t AcquiredPartition::openBatch() {
  const auto next = batches_.next();
  const std::optional<record::RecordBatchView> batch = next.value_or(std::nullopt);
  if (!batch) {
    // Without a valid length, no later batch can be found. The records may be fine, so they are released.
    batches_ = record::BatchReader(Buffer());
    noteDamage(next ? Error(ErrorCode::CorruptMessage, "the batch is truncated") : next.error(),
               AcknowledgeType::Release);
    return 0;
  }

  // As in Java, a batch with a wrong CRC is rejected. Another delivery would bring the same bytes.
  if (checkCrcs_) {
    if (const Status checked = batch->checkCrc(); !checked) {
      noteDamage(checked.error(), AcknowledgeType::Reject);
      return 0;
    }
  }

  // The CRC does not cover the base offset, and may be switched off. Such values would break the offset arithmetic.
  const record::BatchHeader& header = batch->header();
  if (header.baseOffset < 0 || header.baseOffset > kHighestShareOffset || header.lastOffsetDelta < 0 ||
      header.count < 0) {
    noteDamage({ErrorCode::CorruptMessage, "the batch has invalid offsets or an invalid record count"},
               AcknowledgeType::Release);
    return 0;
  }

  // A marker has no records for the application. A batch before the next acquired offset has none of ours.
  if (header.isControl() || header.lastOffset() < unopenedRanges_.back().firstOffset) {
    skipTo(header.lastOffset() + 1, kGap);
    return 0;
  }

  auto records = batch->records(decompressionLimit_);
  if (records) return addEntries(header, std::move(*records));
  noteDamage(withLimitAdvice(records.error()), AcknowledgeType::Release);  // another member may be able to read it
  return 0;
}

std::size_t AcquiredPartition::openMessages() {
  const Buffer rest = batches_.rest();
  auto converted = record::convertMessages(rest, checkCrcs_, decompressionLimit_);
  // After a failure, we do not know where the damage ends, so the rest of the response is given up.
  const std::size_t size = converted ? converted->header.sizeInBytes() : rest.size();
  batches_ = record::BatchReader(rest.slice(size));
  if (converted && !areMessagesIntact(rest, size, checkCrcs_))  // the conversion checks only inner messages
    converted = klamm::fail(ErrorCode::CorruptMessage, "a message has a wrong CRC");
  if (converted) return addEntries(converted->header, {converted->header, std::move(converted->records)});
  noteDamage(withLimitAdvice(converted.error()), AcknowledgeType::Release);
  return 0;
}

std::size_t AcquiredPartition::addEntries(const record::BatchHeader& header, record::RecordReader records) {
  const record::RecordReader::Run scanned = records.nextRun(unopenedRanges_.back().firstOffset, SIZE_MAX);
  const detail::RecordRun run = runOf(header, scanned);

  const auto batch = static_cast<std::uint32_t>(opened_.size());
  const auto& bytes = records.bytes().owner();
  // Uncompressed batches are in the same buffer. One owner for all saves an allocation for each batch.
  const bool sharesBytes = !opened_.empty() && opened_.back().owner->bytes == bytes;
  auto owner = sharesBytes
                   ? opened_.back().owner
                   : std::make_shared<const RecordMemory>(RecordMemory{.bytes = bytes, .acquisition = acquisition_});
  opened_.push_back({.run = run, .owner = std::move(owner)});

  // Acquired offsets before a record are gaps. A record before the next acquired offset is not ours.
  const std::byte* at = run.first;
  for (std::int32_t i = 0; i < run.count; ++i) {
    const detail::RawRecord raw = detail::decodeRecord(run, at);
    if (!unopenedRanges_.empty() && unopenedRanges_.back().firstOffset < raw.offset) skipTo(raw.offset, kGap);
    if (unopenedRanges_.empty()) break;
    if (Range& range = unopenedRanges_.back(); range.firstOffset == raw.offset) {
      KLAMM_CHECK(entries_.empty() || entries_.back().offset < raw.offset);  // find() relies on it
      entries_.push_back({.offset = raw.offset,
                          .at = at,
                          .size = static_cast<std::uint32_t>(raw.end - at),
                          .batch = batch,
                          .deliveryCount = range.deliveryCount,
                          .state = State::Unread,
                          .outcome = kGap});
      ++counts_[static_cast<std::size_t>(State::Unread)];
      ++range.firstOffset;
      if (range.firstOffset > range.lastOffset) unopenedRanges_.pop_back();
    }
    at = raw.end;
  }

  // Compaction may have removed the batch's last records. Damage after the last acquired offset does not concern us.
  if (const Status read = records.status())
    skipTo(header.lastOffset() + 1, kGap);  // so that open() stops before a batch that fetch.max.bytes has cut off
  else if (!unopenedRanges_.empty())
    noteDamage(read.error(), AcknowledgeType::Release);
  return records.bytes().size();
}

void AcquiredPartition::skipTo(std::int64_t end, AcknowledgeType outcome) {
  while (!unopenedRanges_.empty() && unopenedRanges_.back().firstOffset < end) {
    Range& range = unopenedRanges_.back();
    const std::int64_t last = std::min(range.lastOffset, end - 1);
    appendOutcome(outcomesWithoutRecords_,
                  {.first = range.firstOffset, .last = last, .type = outcome, .hasRecords = false});
    range.firstOffset = end;
    if (range.lastOffset < end) unopenedRanges_.pop_back();
  }
}

/// The damaged batch's own header may be wrong about its last offset. So the damage ends at the base offset of the next
/// batch, or covers everything if there is none.
void AcquiredPartition::noteDamage(const Error& error, AcknowledgeType outcome) {
  const Buffer& rest = batches_.rest();
  const std::int64_t end = rest.size() < sizeof(std::int64_t) ? INT64_MAX : loadBigEndian<std::int64_t>(rest.data());
  if (end <= unopenedRanges_.back().firstOffset) return;  // it has none of this member's records
  damage_ = Error(error.code(),
                  formatted("reading {} at offset {}: {}; the batch's records are {}", acquisition_->name.toString(),
                            unopenedRanges_.back().firstOffset, client::causeOf(error),
                            outcome == AcknowledgeType::Reject ? "rejected" : "released"));
  damageEnd_ = end;
  damageOutcome_ = outcome;
}

/// The outcome applies only now. A member that closes earlier must not reject records without telling anyone.
Error AcquiredPartition::takeDamage() {
  if (damage_) skipTo(damageEnd_, damageOutcome_);
  return std::exchange(damage_, {});
}

// ---- delivery -------------------------------------------------------------------------------------------------------

/// A run is read as consecutive bytes, and has one delivery count. It is offered as a whole, so it has one state too.
std::size_t AcquiredPartition::runLengthAt(std::size_t first) const noexcept {
  std::size_t end = first + 1;
  for (; end < entries_.size(); ++end) {
    const Entry& last = entries_[end - 1];
    const Entry& next = entries_[end];
    const bool isAdjacent = next.batch == last.batch && next.at == last.at + last.size;
    if (!isAdjacent || next.state != last.state || next.deliveryCount != last.deliveryCount) break;
  }
  return end - first;
}

bool AcquiredPartition::offer(State state, std::size_t limit, detail::FetchedRecords& out,
                              detail::RecordDecoder* decoder) const {
  detail::PartitionRun added{.partition = {acquisition_, &acquisition_->name}, .firstRun = out.runs.size()};
  bool isWhole = true;

  for (std::size_t next = 0; next < entries_.size() && isWhole && out.count < limit;) {
    const Entry& first = entries_[next];
    const auto length =
        static_cast<std::int32_t>(std::min(runLengthAt(next), first.state == state ? limit - out.count : SIZE_MAX));
    next += static_cast<std::size_t>(length);
    if (first.state != state) continue;

    const OpenBatch& batch = opened_[first.batch];
    if (out.owners.empty() || out.owners.back() != batch.owner) out.owners.push_back(batch.owner);
    detail::RecordRun run = batch.run;
    run.first = first.at;
    run.count = length;
    run.deliveryCount = first.deliveryCount;
    run.owner = static_cast<std::uint32_t>(out.owners.size() - 1);

    // The decoder runs the deserializers, and stops before a record that they reject.
    if (decoder != nullptr) run.count = decoder->decode(acquisition_->name, run, out.owners.back(), out.count);
    isWhole = run.count == length;
    if (run.count > 0) out.runs.push_back(run);
    out.count += static_cast<std::size_t>(run.count);
    added.count += static_cast<std::size_t>(run.count);
  }

  added.runCount = out.runs.size() - added.firstRun;
  if (added.count > 0) out.partitions.push_back(std::move(added));
  return isWhole;
}

std::size_t AcquiredPartition::deliver(State state, std::size_t records) noexcept {
  std::size_t bytes = 0;
  for (auto entry = entries_.begin(); entry != entries_.end() && records > 0; ++entry) {
    if (entry->state != state) continue;
    setState(*entry, State::Delivered);
    bytes += entry->size;
    --records;
  }
  KLAMM_CHECK(records == 0);
  return bytes;
}

void AcquiredPartition::releaseFirst(State state) noexcept {
  const auto first = std::ranges::find(entries_, state, &Entry::state);
  KLAMM_CHECK(first != entries_.end());
  if (first != entries_.end()) setOutcome(static_cast<std::size_t>(first - entries_.begin()), AcknowledgeType::Release);
}

void AcquiredPartition::returnDelivered() noexcept {
  for (Entry& entry : entries_) {
    if (entry.state == State::Delivered) setState(entry, State::Returning);
  }
}

// ---- outcomes -------------------------------------------------------------------------------------------------------

void AcquiredPartition::setState(Entry& entry, State to) noexcept {
  --counts_[static_cast<std::size_t>(entry.state)];
  ++counts_[static_cast<std::size_t>(to)];
  kStates.move(entry.state, to);
}

void AcquiredPartition::setOutcome(std::size_t at, AcknowledgeType outcome) noexcept {
  setState(entries_[at], State::Decided);
  entries_[at].outcome = outcome;
  firstDecided_ = std::min(firstDecided_, at);
}

std::size_t AcquiredPartition::find(std::int64_t offset) const noexcept {
  if (entries_.empty() || offset < entries_.front().offset) return 0;
  // Offsets are usually consecutive, which saves a search for each acknowledgement.
  const auto withoutGaps = static_cast<std::size_t>(offset - entries_.front().offset);
  if (withoutGaps < entries_.size() && entries_[withoutGaps].offset == offset) return withoutGaps;
  return static_cast<std::size_t>(std::ranges::lower_bound(entries_, offset, {}, &Entry::offset) - entries_.begin());
}

bool AcquiredPartition::acknowledge(std::int64_t offset, AcknowledgeType type) noexcept {
  const std::size_t at = find(offset);
  if (at == entries_.size() || entries_[at].offset != offset) return false;
  const State state = entries_[at].state;
  // The application may change an outcome until it is sent.
  if (state != State::Delivered && state != State::Decided) return false;
  // But a late renewal must not replace an outcome, or a finished job would run again.
  if (state == State::Delivered || type != AcknowledgeType::Renew) setOutcome(at, type);
  return true;
}

void AcquiredPartition::acceptDelivered(std::int64_t end) noexcept {
  for (std::size_t at = 0; count(State::Delivered) > 0 && entries_[at].offset < end; ++at) {
    if (entries_[at].state == State::Delivered) setOutcome(at, AcknowledgeType::Accept);
  }
}

void AcquiredPartition::takeAcknowledgements(std::vector<Acknowledgements>& out) {
  std::vector<OutcomeRange> ranges = outcomesWithoutRecords_;
  std::size_t left = count(State::Decided);
  for (std::size_t at = firstDecided_; at < entries_.size() && left > 0; ++at) {
    const Entry& entry = entries_[at];
    if (entry.state != State::Decided) continue;
    appendOutcome(ranges, {.first = entry.offset, .last = entry.offset, .type = entry.outcome});
    --left;
  }
  KLAMM_CHECK(left == 0);  // none comes before firstDecided_
  if (ranges.empty()) return;
  std::ranges::sort(ranges, {}, &OutcomeRange::first);
  out.push_back({.acquisition = acquisition_, .ranges = std::move(ranges)});

  // Nothing can throw from here on.
  outcomesWithoutRecords_.clear();
  for (std::size_t at = firstDecided_; at < entries_.size() && count(State::Decided) > 0; ++at) {
    Entry& entry = entries_[at];
    if (entry.state == State::Decided)
      setState(entry, entry.outcome == AcknowledgeType::Renew ? State::Renewing : State::Done);
  }
  firstDecided_ = SIZE_MAX;
}

void AcquiredPartition::renewUnread(TimePoint now, std::vector<Acknowledgements>& out) {
  // Each poll must leave its records nearly a whole lock, as if it had fetched them.
  if (!unreadLockedAt_ || !lockTimeout_ || now - *unreadLockedAt_ < *lockTimeout_ / 10) return;
  std::vector<OutcomeRange> ranges;
  for (const Entry& entry : entries_) {
    if (entry.state == State::Unread)
      appendOutcome(ranges, {.first = entry.offset, .last = entry.offset, .type = AcknowledgeType::Renew});
  }
  for (auto range = unopenedRanges_.rbegin(); range != unopenedRanges_.rend(); ++range)
    appendOutcome(ranges, {.first = range->firstOffset, .last = range->lastOffset, .type = AcknowledgeType::Renew});
  if (!ranges.empty()) out.push_back({.acquisition = acquisition_, .ranges = std::move(ranges), .renewsUnread = true});
  unreadLockedAt_ = now;
}

void AcquiredPartition::onResult(const Acknowledgements& result) noexcept {
  for (const OutcomeRange& range : result.ranges) {
    if (range.type != AcknowledgeType::Renew) continue;
    if (result.lockTimeout) lockTimeout_ = result.lockTimeout;
    for (std::size_t at = find(range.first); at < entries_.size() && entries_[at].offset <= range.last; ++at) {
      KLAMM_CHECK(entries_[at].state == State::Renewing);  // each renewal gets one result
      // After a failed renewal, another member may have the record, so it must not return.
      setState(entries_[at], result.error ? State::Done : State::Returning);
    }
  }
}

}  // namespace klamm::consumer
