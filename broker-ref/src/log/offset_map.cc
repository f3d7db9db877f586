#include "log/offset_map.h"

#define XXH_INLINE_ALL  // needs no library at run time
#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace klamm::broker::log {
namespace {

/// Maps a hash to [0, count) without a division.
[[nodiscard]] std::size_t scaleHash(std::uint64_t hash, std::size_t count) noexcept {
  return static_cast<std::size_t>((hash >> 32) * count >> 32);
}

}  // namespace

OffsetMap::OffsetMap(std::size_t maxBytes, double loadFactor, std::uint64_t seed)
    : tables_(std::clamp<std::size_t>(maxBytes / (512U << 10), 1, 256)),
      maxSlots_(std::min<std::size_t>(maxBytes / tables_.size() / sizeof(Slot), INT32_MAX)),
      loadFactor_(loadFactor > 0 ? std::min(loadFactor, 1.0) : 0),
      seed_(seed) {}

OffsetMap::Hash OffsetMap::hashOf(BytesView key) const noexcept {
  const XXH128_hash_t hash = XXH3_128bits_withSeed(key.data(), key.size(), seed_);
  return {hash.low64, hash.high64};
}

std::size_t OffsetMap::tableOf(const Hash& hash) const noexcept { return scaleHash(hash.high, tables_.size()); }

std::size_t OffsetMap::Table::find(const Hash& hash) const noexcept {
  std::size_t at = scaleHash(hash.low, slots.size());
  while (slots[at].offset >= 0 && slots[at].hash != hash) at = at + 1 == slots.size() ? 0 : at + 1;
  return at;
}

bool OffsetMap::makeRoom(Table& table) const {
  while (table.used >= table.capacity && table.slots.size() < maxSlots_) {
    const std::size_t size = std::min(maxSlots_, table.slots.size() * 3 / 2);
    for (const Slot& slot : std::exchange(table.slots, std::vector<Slot>(size)))
      if (slot.offset >= 0) table.slots[table.find(slot.hash)] = slot;
    table.capacity = std::min(size - 1, static_cast<std::size_t>(static_cast<double>(size) * loadFactor_));
  }
  return table.used < table.capacity;
}

bool OffsetMap::put(BytesView key, std::int64_t offset) {
  const Hash hash = hashOf(key);
  Table& table = tables_[tableOf(hash)];
  std::size_t at = table.find(hash);
  if (table.slots[at].offset < 0) {
    if (!makeRoom(table)) return false;
    at = table.find(hash);
    ++table.used;
    KLAMM_CHECK(table.used < table.slots.size());  // a search ends at a free slot
  }
  table.slots[at] = {hash, offset};
  return true;
}

std::int64_t OffsetMap::get(BytesView key) const noexcept {
  const Hash hash = hashOf(key);
  const Table& table = tables_[tableOf(hash)];
  return table.slots[table.find(hash)].offset;
}

void OffsetMap::prefetch(BytesView key) const noexcept {
  const Hash hash = hashOf(key);
  const std::vector<Slot>& slots = tables_[tableOf(hash)].slots;
  const std::size_t at = scaleHash(hash.low, slots.size());
  __builtin_prefetch(&slots[at]);
  __builtin_prefetch(&slots[std::min(at + 3, slots.size() - 1)]);  // a search often reaches the next cache line
}

std::size_t OffsetMap::sizeInBytes() const noexcept {
  std::size_t slots = 0;
  for (const Table& table : tables_) slots += table.slots.size();
  return slots * sizeof(Slot);
}

}  // namespace klamm::broker::log
