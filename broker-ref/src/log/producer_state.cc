#include "log/producer_state.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "base/format.h"
#include "log/segment.h"

namespace klamm::broker::log {

using record::BatchHeader;
using record::incrementSequence;
using record::kNoProducerEpoch;
using record::kNoSequence;

namespace {

constexpr std::int16_t kSnapshotVersion = 1;
constexpr std::size_t kSnapshotHead = 2 + 4 + 4;  // version, crc, number of entries
constexpr std::size_t kSnapshotEntry = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8;

/// Subtracts `by` from a sequence number, wrapping from 0 to 2^31-1.
constexpr std::int32_t decrementSequence(std::int32_t sequence, std::int32_t by) noexcept {
  return static_cast<std::int32_t>((std::int64_t{sequence} - by) & INT32_MAX);
}

BatchMetadata metadataOf(const BatchHeader& batch) {
  return {.lastSequence = batch.lastSequence(),
          .lastOffset = batch.lastOffset(),
          .offsetDelta = batch.lastOffsetDelta,
          .timestamp = batch.maxTimestamp};
}

Error staleEpoch(std::int64_t producerId, std::int16_t epoch, const ProducerEntry& entry) {
  return {ErrorCode::InvalidProducerEpoch,
          formatted("producer {} sent epoch {}, but its current epoch is {}", producerId, epoch, entry.epoch)};
}

Error outOfOrder(const BatchHeader& batch, std::int32_t expected) {
  return {ErrorCode::OutOfOrderSequenceNumber,
          formatted("producer {} with epoch {} sent sequence {}, expected {}", batch.producerId, batch.producerEpoch,
                    batch.baseSequence, expected)};
}

}  // namespace

std::int32_t BatchMetadata::firstSequence() const noexcept { return decrementSequence(lastSequence, offsetDelta); }

void ProducerEntry::add(const BatchMetadata& batch) {
  if (count == kBatchesKept) {
    std::move(batches.begin() + 1, batches.end(), batches.begin());
    --count;
  }
  batches[count] = batch;
  ++count;
}

const BatchMetadata* ProducerEntry::find(std::int32_t firstSequence, std::int32_t lastSequence) const noexcept {
  for (std::size_t i = 0; i < count; ++i)
    if (batches[i].lastSequence == lastSequence && batches[i].firstSequence() == firstSequence) return &batches[i];
  return nullptr;
}

void RecentBatches::note(const BatchHeader& batch) {
  if (!batch.hasProducerId() || batch.isControl() || batch.baseSequence == kNoSequence) return;
  ProducerEntry& entry = producers_[batch.producerId];
  if (entry.epoch != batch.producerEpoch) {
    entry.epoch = batch.producerEpoch;
    entry.count = 0;
  }
  entry.add(metadataOf(batch));
}

const ProducerEntry* RecentBatches::find(std::int64_t producerId) const noexcept {
  const auto found = producers_.find(producerId);
  return found == producers_.end() ? nullptr : &found->second;
}

SequenceVerdict ProducerStates::check(const BatchHeader& batch) const {
  const auto found = producers_.find(batch.producerId);
  if (found == producers_.end()) {
    const auto verifying = verifications_.find(batch.producerId);
    if (verifying == verifications_.end()) return {};
    const std::int32_t first = verifying->second.isV2 ? 0 : verifying->second.lowestSequence;
    return {.error = batch.baseSequence > first ? outOfOrder(batch, first) : Error()};
  }
  const ProducerEntry& entry = found->second;
  if (batch.producerEpoch == entry.epoch)
    if (const BatchMetadata* stored = entry.find(batch.baseSequence, batch.lastSequence()))
      return {.duplicate = *stored};
  if (batch.producerEpoch < entry.epoch) return {.error = staleEpoch(batch.producerId, batch.producerEpoch, entry)};
  std::int32_t expected = 0;
  if (batch.producerEpoch == entry.epoch) {
    if (const BatchMetadata* last = entry.last()) expected = incrementSequence(last->lastSequence, 1);
  }
  if (entry.epoch == kNoProducerEpoch || batch.baseSequence == expected) return {};
  return {.error = outOfOrder(batch, expected)};
}

void ProducerStates::update(const BatchHeader& batch) {
  mapEndOffset_ = std::max(mapEndOffset_, batch.nextOffset());
  if (!batch.hasProducerId()) return;
  ProducerEntry& entry = producers_[batch.producerId];
  if (entry.epoch != batch.producerEpoch) {
    entry.epoch = batch.producerEpoch;
    entry.count = 0;
  }
  entry.lastTimestamp = batch.maxTimestamp;
  entry.lastSeen = -1;
  if (batch.isControl()) return;
  if (batch.isTransactional() && entry.currentTxnFirstOffset < 0) {
    entry.currentTxnFirstOffset = batch.baseOffset;
    transactions_.begin(batch.baseOffset);
    // A late batch from an older producer epoch must not invalidate a verification for a newer one.
    const auto verifying = verifications_.find(batch.producerId);
    if (verifying != verifications_.end() && verifying->second.epoch <= entry.epoch) verifications_.erase(verifying);
  }
  if (batch.baseSequence == kNoSequence) return;
  entry.add(metadataOf(batch));
}

bool ProducerStates::hasOpenTransaction(std::int64_t producerId, std::int16_t epoch) const {
  const auto found = producers_.find(producerId);
  return found != producers_.end() && found->second.currentTxnFirstOffset >= 0 && found->second.epoch == epoch;
}

std::uint64_t ProducerStates::beginVerification(std::int64_t producerId, const Verification& wanted) {
  Verification& current = verifications_.try_emplace(producerId, wanted).first->second;
  if (wanted.epoch > current.epoch ||
      (wanted.epoch == current.epoch && wanted.lowestSequence <= current.lowestSequence))
    current = {
        .guard = current.guard, .epoch = wanted.epoch, .lowestSequence = wanted.lowestSequence, .isV2 = wanted.isV2};
  return current.guard;
}

Status ProducerStates::checkTransaction(const BatchHeader& batch, std::uint64_t guard) const {
  const std::int64_t id = batch.producerId;
  if (const auto found = producers_.find(id); found != producers_.end()) {
    if (batch.producerEpoch < found->second.epoch) return fail(staleEpoch(id, batch.producerEpoch, found->second));
    if (!batch.isTransactional() && found->second.currentTxnFirstOffset >= 0)
      return fail(ErrorCode::InvalidTxnState, formatted("producer {} wrote outside its open transaction", id));
  }
  if (!batch.isTransactional() || hasOpenTransaction(id, batch.producerEpoch)) return {};
  const auto verifying = verifications_.find(id);
  if (verifying != verifications_.end() && verifying->second.guard == guard) return {};
  return fail(ErrorCode::InvalidTxnState, formatted("producer {} has no open transaction", id));
}

Status ProducerStates::checkMarker(const TransactionMarker& marker, bool isV2) const {
  const auto found = producers_.find(marker.producerId);
  if (found == producers_.end()) return {};
  const ProducerEntry& entry = found->second;
  // A v2 marker carries the next transaction's epoch. A duplicate marker must not end that transaction.
  const bool endsNext = isV2 && hasOpenTransaction(marker.producerId, marker.producerEpoch) && entry.epoch != INT16_MAX;
  if (marker.producerEpoch < entry.epoch || endsNext)
    return fail(staleEpoch(marker.producerId, marker.producerEpoch, entry));
  if (marker.coordinatorEpoch >= entry.coordinatorEpoch) return {};
  return fail(ErrorCode::TransactionCoordinatorFenced,
              formatted("a marker of producer {} has coordinator epoch {}, but the current one is {}",
                        marker.producerId, marker.coordinatorEpoch, entry.coordinatorEpoch));
}

std::optional<AbortedTransaction> ProducerStates::endTransaction(const TransactionMarker& marker, std::int64_t offset) {
  ProducerEntry& entry = producers_[marker.producerId];
  entry.coordinatorEpoch = marker.coordinatorEpoch;
  const std::int64_t first = std::exchange(entry.currentTxnFirstOffset, -1);
  if (first < 0) return std::nullopt;
  const std::int64_t stable = transactions_.end(first, offset);
  if (marker.isCommit) return std::nullopt;
  return AbortedTransaction{
      .producerId = marker.producerId, .firstOffset = first, .lastOffset = offset, .lastStableOffset = stable};
}

void ProducerStates::voidVerification(const TransactionMarker& marker, bool isV2) {
  const auto verifying = verifications_.find(marker.producerId);
  if (verifying == verifications_.end()) return;
  const bool isForNext = isV2 && verifying->second.epoch >= marker.producerEpoch;
  if (!isForNext) verifications_.erase(verifying);
}

void ProducerStates::clear() {
  producers_.clear();
  verifications_.clear();
  transactions_ = {};
}

void ProducerStates::expire(std::int64_t nowMillis, std::int64_t expirationMs) {
  for (auto& [id, verification] : verifications_)
    if (verification.lastSeen < 0) verification.lastSeen = nowMillis;
  std::erase_if(verifications_, [&](const auto& entry) { return nowMillis - entry.second.lastSeen >= expirationMs; });
  for (auto place = producers_.begin(); place != producers_.end();) {
    ProducerEntry& entry = place->second;
    if (entry.lastSeen < 0) entry.lastSeen = nowMillis;
    const bool gone = entry.currentTxnFirstOffset < 0 && nowMillis - entry.lastSeen >= expirationMs;
    place = gone ? producers_.erase(place) : std::next(place);
  }
}

std::int64_t ProducerStates::restore(std::int64_t from, std::int64_t offset) {
  clear();
  KLAMM_CHECK(std::is_sorted(snapshots_.begin(), snapshots_.end()));
  const std::size_t before = snapshots_.size();
  while (!snapshots_.empty() && snapshots_.back() > offset) {
    (void)disk_.remove(snapshotPath(snapshots_.back()));
    snapshots_.pop_back();
  }
  // Sync the removals. A snapshot restored by a power loss would describe records that have been replaced.
  if (snapshots_.size() < before) (void)disk_.sync({&directory_, 1});
  while (!snapshots_.empty() && snapshots_.back() >= from) {
    const std::int64_t at = snapshots_.back();
    const auto text = disk_.readText(snapshotPath(at));
    auto decoded = text ? decodeSnapshot(asBytes(*text))
                        : Result<std::unordered_map<std::int64_t, ProducerEntry>>(fail(text.error()));
    if (decoded) {
      producers_ = *std::move(decoded);
      for (const auto& [id, entry] : producers_)
        if (entry.currentTxnFirstOffset >= 0) transactions_.begin(entry.currentTxnFirstOffset);
      restoredOffset_ = at;
      lastSnapshotOffset_ = at;
      mapEndOffset_ = at;
      return at;
    }
    if (text) (void)disk_.remove(snapshotPath(at));  // keep an unreadable file, which may be intact
    snapshots_.pop_back();
  }
  restoredOffset_ = -1;
  lastSnapshotOffset_ = from;
  mapEndOffset_ = from;
  return from;
}

void ProducerStates::addEarlierBatches(const RecentBatches& recent) {
  for (auto& [id, entry] : producers_) {
    const ProducerEntry* seen = recent.find(id);
    // Skip the producer if the log's epoch or last batch differs from the snapshot's. The snapshot is authoritative.
    if (entry.count != 1 || seen == nullptr || seen->epoch != entry.epoch || !(*seen->last() == *entry.last()))
      continue;
    entry.batches = seen->batches;
    entry.count = seen->count;
  }
}

Status ProducerStates::takeSnapshot() {
  if (mapEndOffset_ <= lastSnapshotOffset_) return {};
  const std::string path = snapshotPath(mapEndOffset_);
  if (auto written = disk_.write(path, encodeSnapshot(producers_)); !written) {
    (void)disk_.remove(path);
    return written;
  }
  unsynced_.push_back(path);
  lastSnapshotOffset_ = mapEndOffset_;
  const auto place = std::lower_bound(snapshots_.begin(), snapshots_.end(), mapEndOffset_);
  if (place == snapshots_.end() || *place != mapEndOffset_) snapshots_.insert(place, mapEndOffset_);
  return {};
}

std::int64_t ProducerStates::firstUnsyncedSnapshot() const {
  std::int64_t first = INT64_MAX;
  for (const std::string_view path : unsynced_)
    first = std::min(first, offsetOfFileName(path.substr(directory_.size() + 1), ".snapshot").value_or(first));
  return first;
}

void ProducerStates::noteSynced(const std::vector<std::string>& paths) {
  std::erase_if(unsynced_,
                [&](const std::string& path) { return std::find(paths.begin(), paths.end(), path) != paths.end(); });
}

void ProducerStates::removeStraySnapshots(const std::vector<std::int64_t>& segmentBaseOffsets) {
  const std::set<std::int64_t> wanted(segmentBaseOffsets.begin(), segmentBaseOffsets.end());
  std::int64_t newestStray = -1;
  for (const std::int64_t offset : snapshots_)
    if (!wanted.contains(offset)) newestStray = std::max(newestStray, offset);
  std::erase_if(snapshots_, [&](std::int64_t offset) {
    if (wanted.contains(offset) || (offset == newestStray && offset == snapshots_.back())) return false;
    (void)disk_.remove(snapshotPath(offset));
    return true;
  });
}

Status ProducerStates::removeSnapshot(std::int64_t offset) {
  const auto place = std::lower_bound(snapshots_.begin(), snapshots_.end(), offset);
  if (place == snapshots_.end() || *place != offset) return {};
  snapshots_.erase(place);
  return disk_.remove(snapshotPath(offset));
}

void ProducerStates::listSnapshots(const std::vector<DirectoryEntry>& entries) {
  snapshots_.clear();
  for (const DirectoryEntry& entry : entries)
    if (const auto offset = offsetOfFileName(entry.name, ".snapshot")) snapshots_.push_back(*offset);
  std::sort(snapshots_.begin(), snapshots_.end());
}

std::string ProducerStates::snapshotPath(std::int64_t offset) const {
  return directory_ + "/" + segmentFileName(offset, ".snapshot");
}

std::vector<std::byte> ProducerStates::encodeSnapshot(
    const std::unordered_map<std::int64_t, ProducerEntry>& producers) {
  const std::map<std::int64_t, const ProducerEntry*> sorted = [&] {
    std::map<std::int64_t, const ProducerEntry*> byId;
    for (const auto& [id, entry] : producers) byId[id] = &entry;
    return byId;
  }();
  std::vector<std::byte> bytes;
  bytes.reserve(kSnapshotHead + sorted.size() * kSnapshotEntry);
  ByteWriter out(bytes);
  out.write(kSnapshotVersion);
  out.write(std::uint32_t{0});  // placeholder for the CRC, filled in below
  out.write(static_cast<std::int32_t>(sorted.size()));
  for (const auto& [id, entry] : sorted) {
    const BatchMetadata last = entry->last() != nullptr ? *entry->last() : BatchMetadata{};
    out.write(id);
    out.write(entry->epoch);
    out.write(last.lastSequence);
    out.write(last.lastOffset);
    out.write(last.offsetDelta);
    out.write(entry->lastTimestamp);
    out.write(entry->coordinatorEpoch);
    out.write(entry->currentTxnFirstOffset);
  }
  storeBigEndian(bytes.data() + 2, crc32c(BytesView(bytes).subspan(6)));
  return bytes;
}

Result<std::unordered_map<std::int64_t, ProducerEntry>> ProducerStates::decodeSnapshot(BytesView bytes) {
  const auto damaged = [](const char* reason) {
    return fail(ErrorCode::CorruptMessage, std::string("producer snapshot: ") + reason);
  };
  if (bytes.size() < kSnapshotHead) return damaged("too short");
  if (loadBigEndian<std::int16_t>(bytes.data()) != kSnapshotVersion) return damaged("unknown version");
  if (loadBigEndian<std::uint32_t>(bytes.data() + 2) != crc32c(bytes.subspan(6))) return damaged("wrong crc");
  const auto count = loadBigEndian<std::int32_t>(bytes.data() + 6);
  if (count < 0 || bytes.size() != kSnapshotHead + static_cast<std::size_t>(count) * kSnapshotEntry)
    return damaged("wrong length");
  std::unordered_map<std::int64_t, ProducerEntry> producers;
  ByteReader in(bytes.subspan(kSnapshotHead));
  for (std::int32_t i = 0; i < count; ++i) {
    const auto id = *in.read<std::int64_t>();
    ProducerEntry& entry = producers[id];
    entry.epoch = *in.read<std::int16_t>();
    BatchMetadata last;
    last.lastSequence = *in.read<std::int32_t>();
    last.lastOffset = *in.read<std::int64_t>();
    last.offsetDelta = *in.read<std::int32_t>();
    last.timestamp = *in.read<std::int64_t>();
    entry.lastTimestamp = last.timestamp;
    entry.coordinatorEpoch = *in.read<std::int32_t>();
    entry.currentTxnFirstOffset = *in.read<std::int64_t>();
    if (last.lastOffset >= 0) entry.add(last);
  }
  return producers;
}

}  // namespace klamm::broker::log
