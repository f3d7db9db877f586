#include "log/offset_index.h"

#include <algorithm>

#include "base/bytes.h"

namespace klamm::broker::log {

void IndexFile::load() {
  if (loaded_) return;
  loaded_ = true;
  isIntact_ = false;
  storedEntries_ = 0;
  auto file = disk_.open(path_, OpenMode::Read);
  if (!file) return;
  const auto size = (*file)->size();
  if (!size) return;
  storedEntries_ = static_cast<std::size_t>(*size) / entrySize_;
  isIntact_ = *size % entrySize_ == 0;
  file_ = *std::move(file);
  if (*size > kSmall) return;
  if (!readBlock(0, storedEntries_)) storedEntries_ = 0;
  file_.reset();
}

Status IndexFile::readBlock(std::size_t firstEntry, std::size_t count) {
  block_.resize(count * entrySize_);
  blockStart_ = firstEntry;
  const auto got = file_->readAt(firstEntry * entrySize_, block_);
  if (got && *got == block_.size()) return {};
  isIntact_ = false;
  std::fill(block_.begin(), block_.end(), std::byte{0});
  return fail(ErrorCode::KafkaStorageError, path_ + " cannot be read");
}

std::size_t IndexFile::entries() {
  load();
  return storedEntries_ + tail_.size() / entrySize_;
}

const std::byte* IndexFile::entry(std::size_t i) {
  load();
  if (i >= storedEntries_) return tail_.data() + (i - storedEntries_) * entrySize_;
  if (i < blockStart_ || i >= blockStart_ + block_.size() / entrySize_) {
    const std::size_t first = i - i % kBlockEntries;
    // An unreadable entry reads as zeros. The caller detects that when it checks the batch.
    (void)readBlock(first, std::min(kBlockEntries, storedEntries_ - first));
  }
  return block_.data() + (i - blockStart_) * entrySize_;
}

std::byte* IndexFile::append() {
  load();
  changed_ = true;
  tail_.resize(tail_.size() + entrySize_);
  return tail_.data() + tail_.size() - entrySize_;
}

void IndexFile::keepFirst(std::size_t entries) {
  load();
  if (entries >= storedEntries_ + tail_.size() / entrySize_ && isIntact_) return;
  changed_ = true;
  if (entries >= storedEntries_) {
    tail_.resize(std::min(tail_.size(), (entries - storedEntries_) * entrySize_));
    return;
  }
  tail_.clear();
  storedEntries_ = entries;
}

Status IndexFile::save() {
  load();
  if (!changed_ && isIntact_) return {};
  const std::size_t kept = storedEntries_ * entrySize_;
  // Write a rebuilt index to a new file. If we overwrote the old one, a power loss could combine the size of one with
  // the entries of the other. That would look valid but lack the last entries.
  if (kept == 0) KLAMM_TRY(disk_.remove(path_));
  KLAMM_TRY_ASSIGN(const auto file, disk_.open(path_, OpenMode::Create));
  KLAMM_TRY_ASSIGN(const std::uint64_t size, file->size());
  if (size != kept) KLAMM_TRY(file->truncate(kept));
  const BytesView pieces[] = {tail_};
  if (!tail_.empty()) KLAMM_TRY(file->writeAt(kept, pieces));
  forget();
  return {};
}

bool IndexFile::isIntact() {
  load();
  return isIntact_;
}

void IndexFile::forget() {
  loaded_ = false;
  isIntact_ = false;
  changed_ = false;
  file_.reset();
  storedEntries_ = 0;
  blockStart_ = 0;
  block_ = {};
  tail_ = {};
}

namespace {

/// Returns the number of leading entries for which `isBefore` holds.
template <class IsBefore>
std::size_t partitionPoint(std::size_t count, IsBefore isBefore) {
  std::size_t low = 0;
  while (count > 0) {
    const std::size_t half = count / 2;
    if (isBefore(low + half)) {
      low += half + 1;
      count -= half + 1;
    } else {
      count = half;
    }
  }
  return low;
}

}  // namespace

OffsetPosition OffsetIndex::at(std::size_t i) {
  const std::byte* entry = file_.entry(i);
  return {baseOffset_ + loadBigEndian<std::int32_t>(entry), loadBigEndian<std::uint32_t>(entry + 4)};
}

void OffsetIndex::append(std::int64_t offset, std::uint32_t position) {
  const std::size_t count = file_.entries();
  if (count > 0 && at(count - 1).offset >= offset) return;
  std::byte* entry = file_.append();
  storeBigEndian(entry, static_cast<std::int32_t>(offset - baseOffset_));
  storeBigEndian(entry + 4, position);
}

OffsetPosition OffsetIndex::lookup(std::int64_t offset) {
  const std::size_t after = partitionPoint(file_.entries(), [&](std::size_t i) { return at(i).offset <= offset; });
  return after == 0 ? OffsetPosition{baseOffset_, 0} : at(after - 1);
}

std::uint32_t OffsetIndex::lastBatchBelow(std::uint64_t position) {
  const std::size_t after = partitionPoint(file_.entries(), [&](std::size_t i) { return at(i).position < position; });
  return after == 0 ? 0 : at(after - 1).position;
}

void OffsetIndex::truncateTo(std::int64_t offset) {
  file_.keepFirst(partitionPoint(file_.entries(), [&](std::size_t i) { return at(i).offset < offset; }));
}

bool OffsetIndex::isPlausible(std::uint64_t logSize) {
  if (!file_.isIntact()) return false;
  const std::size_t count = file_.entries();
  if (count == 0) return true;
  // Check only the first and last entries, to avoid reading every index at startup.
  const OffsetPosition first = at(0);
  const OffsetPosition last = at(count - 1);
  const bool increases = count == 1 || (last.offset > first.offset && last.position > first.position);
  return increases && first.offset >= baseOffset_ && first.position > 0 && last.position < logSize && file_.isIntact();
}

TimestampOffset TimeIndex::at(std::size_t i) {
  const std::byte* entry = file_.entry(i);
  return {loadBigEndian<std::int64_t>(entry), baseOffset_ + loadBigEndian<std::int32_t>(entry + 8)};
}

TimestampOffset TimeIndex::last() {
  const std::size_t count = file_.entries();
  return count == 0 ? TimestampOffset{-1, baseOffset_} : at(count - 1);
}

void TimeIndex::maybeAppend(std::int64_t timestamp, std::int64_t offset) {
  const TimestampOffset before = last();
  if (timestamp <= before.timestamp || offset < before.offset) return;
  std::byte* entry = file_.append();
  storeBigEndian(entry, timestamp);
  storeBigEndian(entry + 8, static_cast<std::int32_t>(offset - baseOffset_));
}

TimestampOffset TimeIndex::lookup(std::int64_t timestamp) {
  const std::size_t after =
      partitionPoint(file_.entries(), [&](std::size_t i) { return at(i).timestamp <= timestamp; });
  return after == 0 ? TimestampOffset{-1, baseOffset_} : at(after - 1);
}

void TimeIndex::truncateTo(std::int64_t offset) {
  file_.keepFirst(partitionPoint(file_.entries(), [&](std::size_t i) { return at(i).offset < offset; }));
}

bool TimeIndex::isPlausible(std::uint64_t logSize) {
  if (!file_.isIntact()) return false;
  const std::size_t count = file_.entries();
  if (count == 0) return logSize == 0;
  const TimestampOffset first = at(0);
  const TimestampOffset end = at(count - 1);
  const bool increases = count == 1 || (end.offset >= first.offset && end.timestamp > first.timestamp);
  return increases && first.offset >= baseOffset_ && first.timestamp > 0 && file_.isIntact();
}

}  // namespace klamm::broker::log
