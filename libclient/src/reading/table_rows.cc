#include "reading/table_rows.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <memory>
#include <new>
#include <span>
#include <string_view>
#include <utility>

namespace klamm::reading {
namespace {

detail::RawRecord recordIn(const detail::TableRow& row) noexcept {
  return detail::decodeRecord(row.run, row.run.first);
}

BytesView keyIn(const detail::RawRecord& record) noexcept {
  return {record.key, static_cast<std::size_t>(std::max(record.keySize, 0))};
}

std::uint32_t hashOfKey(BytesView key) noexcept {
  return static_cast<std::uint32_t>(std::hash<std::string_view>()(asText(key)));
}

/// Copies a record, because a view would keep its whole fetch in memory. The row and the bytes share one allocation.
detail::SharedRow makeRow(std::int32_t partition, const detail::RecordRun& run, BytesView encoded) {
  static_assert(alignof(detail::TableRow) <= alignof(std::uint64_t));
  const std::size_t words = (sizeof(detail::TableRow) + encoded.size() + 7) / 8;
  auto memory = std::make_shared_for_overwrite<std::uint64_t[]>(words);
  std::byte* const bytes = reinterpret_cast<std::byte*>(memory.get()) + sizeof(detail::TableRow);
  std::memcpy(bytes, encoded.data(), encoded.size());
  auto* const row = new (memory.get()) detail::TableRow{run, partition};
  row->run.first = bytes;
  row->run.count = 1;
  return {std::move(memory), row};
}

}  // namespace

std::size_t TableRows::apply(const detail::FetchedRecords& records, bool isLoading) {
  std::size_t keyless = 0;
  for (const detail::PartitionRun& partition : records.partitions) {
    for (const detail::RecordRun& run : std::span(records.runs).subspan(partition.firstRun, partition.runCount)) {
      const std::byte* at = run.first;
      for (std::int32_t left = run.count; left > 0;) {
        // Each slot of a large table is a cache miss. Finding several first lets those misses overlap.
        std::array<std::pair<const std::byte*, std::uint32_t>, 16> group;
        std::size_t count = 0;
        for (; left > 0 && count < group.size(); --left) {
          const detail::RawRecord record = detail::decodeRecord(run, at);
          if (record.keySize < 0) {
            ++keyless;
          } else {
            group[count] = {at, hashOfKey(keyIn(record))};
            __builtin_prefetch(&slots_[group[count].second & (slots_.size() - 1)]);
            ++count;
          }
          at = record.end;
        }
        for (const auto& [first, hash] : std::span(group).first(count))
          put(partition.partition->partition, run, first, hash, isLoading);
      }
    }
  }
  return keyless;
}

void TableRows::put(std::int32_t partition, const detail::RecordRun& run, const std::byte* at, std::uint32_t hash,
                    bool isLoading) {
  if (size_ >= slots_.size() / 4 * 3) grow();
  const detail::RawRecord record = detail::decodeRecord(run, at);
  const std::size_t index = slotOf(keyIn(record), hash);
  Slot& slot = slots_[index];
  if (slot.row && slot.row->partition != partition && recordIn(*slot.row).timestamp > record.timestamp) return;

  const bool isTombstone = record.valueSize < 0;
  if (isTombstone && !isLoading) {
    if (slot.row) erase(index);
    return;
  }
  detail::SharedRow row = makeRow(partition, run, {at, record.end});
  if (!slot.row) ++size_;
  slot = {std::move(row), hash, isTombstone};
}

std::size_t TableRows::slotOf(BytesView key, std::uint32_t hash) const noexcept {
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t index = hash & mask;; index = (index + 1) & mask) {
    const Slot& slot = slots_[index];
    if (!slot.row || (slot.hash == hash && asText(keyIn(recordIn(*slot.row))) == asText(key))) return index;
  }
}

/// A search ends at a free slot. So each following row moves into the gap, unless its search starts past the gap.
void TableRows::erase(std::size_t index) noexcept {
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t next = (index + 1) & mask; slots_[next].row; next = (next + 1) & mask) {
    if (((next - slots_[next].hash) & mask) < ((next - index) & mask)) continue;
    slots_[index] = std::move(slots_[next]);
    index = next;
  }
  slots_[index] = {};
  --size_;
}

void TableRows::grow() {
  std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(2 * slots_.size()));
  const std::size_t mask = slots_.size() - 1;
  for (Slot& slot : old) {
    if (!slot.row) continue;
    std::size_t index = slot.hash & mask;
    while (slots_[index].row) index = (index + 1) & mask;
    slots_[index] = std::move(slot);
  }
}

void TableRows::dropTombstones() {
  for (std::size_t index = 0; index < slots_.size(); ++index) {
    while (slots_[index].isTombstone) erase(index);  // which may move another tombstone here
  }
}

detail::SharedRow TableRows::find(BytesView key) const { return slots_[slotOf(key, hashOfKey(key))].row; }

std::vector<detail::SharedRow> TableRows::all() const {
  std::vector<detail::SharedRow> rows;
  rows.reserve(size_);
  for (const Slot& slot : slots_) {
    if (slot.row) rows.push_back(slot.row);
  }
  return rows;
}

}  // namespace klamm::reading
