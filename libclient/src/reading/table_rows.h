#pragma once
// The contents of a table: the latest record of each key.

#include <klamm/detail/fetched_records.h>
#include <klamm/detail/table_backend.h>

#include <cstddef>
#include <cstdint>
#include <vector>

namespace klamm::reading {

/// A hash table with linear probing. A slot has its key's hash, so that neither a search nor growing visits other rows.
/// Threading: value type.
class TableRows {
 public:
  /// Applies the records of a poll, and returns the number of those without a key.
  ///
  /// Adding partitions moves keys, so a key can have records in several. Between those the later timestamp wins, since
  /// partitions are read in any order. For that reason, a table that `isLoading` keeps its tombstones as rows.
  std::size_t apply(const detail::FetchedRecords& records, bool isLoading);
  /// Ends the loading.
  void dropTombstones();

  [[nodiscard]] detail::SharedRow find(BytesView key) const;
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  [[nodiscard]] std::vector<detail::SharedRow> all() const;

 private:
  struct Slot {
    detail::SharedRow row = {};  ///< null if the slot is free
    std::uint32_t hash = 0;
    bool isTombstone = false;
  };

  /// Returns the key's slot, or the free one in which it belongs.
  [[nodiscard]] std::size_t slotOf(BytesView key, std::uint32_t hash) const noexcept;
  void put(std::int32_t partition, const detail::RecordRun& run, const std::byte* at, std::uint32_t hash,
           bool isLoading);
  void erase(std::size_t index) noexcept;
  void grow();

  std::vector<Slot> slots_ = std::vector<Slot>(16);  ///< a power of two, and at most three quarters are used
  std::size_t size_ = 0;
};

}  // namespace klamm::reading
