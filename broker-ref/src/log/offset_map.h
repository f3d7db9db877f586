#pragma once
// The newest offset of each key in the dirty section of a log.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/buffer.h"

namespace klamm::broker::log {

/// Stores seeded 128-bit hashes instead of keys, so an entry takes 24 bytes. The map grows with the number of distinct
/// keys. It consists of many small tables, so that growing never needs twice the memory. Threading: one thread.
class OffsetMap {
 public:
  /// The map uses at most `maxBytes`, but always has room for one key. It fills at most `loadFactor` of its slots.
  OffsetMap(std::size_t maxBytes, double loadFactor, std::uint64_t seed);

  /// Sets the key's offset. Returns false if the key is new and the map is full.
  [[nodiscard]] bool put(BytesView key, std::int64_t offset);
  /// Returns the key's offset, or -1.
  [[nodiscard]] std::int64_t get(BytesView key) const noexcept;
  /// Starts to load the key's slot into the processor's cache.
  void prefetch(BytesView key) const noexcept;
  [[nodiscard]] std::size_t sizeInBytes() const noexcept;

 private:
  struct Hash {
    std::uint64_t low = 0;
    std::uint64_t high = 0;
    bool operator==(const Hash&) const = default;
  };
  struct Slot {
    Hash hash = {};
    std::int64_t offset = -1;  ///< -1: free
  };
  /// An open-addressing table. At least one slot is always free.
  struct Table {
    std::vector<Slot> slots = std::vector<Slot>(2);
    std::size_t used = 0;
    std::size_t capacity = 1;

    /// Returns the index of the slot that holds the hash, or else of the free slot where it belongs.
    [[nodiscard]] std::size_t find(const Hash& hash) const noexcept;
  };

  [[nodiscard]] Hash hashOf(BytesView key) const noexcept;
  [[nodiscard]] std::size_t tableOf(const Hash& hash) const noexcept;
  /// Enlarges a table that is at its capacity. Returns false if the memory limit does not allow another key.
  [[nodiscard]] bool makeRoom(Table& table) const;

  std::vector<Table> tables_;
  std::size_t maxSlots_;  ///< per table
  double loadFactor_;
  std::uint64_t seed_;
};

}  // namespace klamm::broker::log
