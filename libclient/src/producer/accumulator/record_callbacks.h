#pragma once
// The callbacks that wait for a batch's result.

#include <klamm/detail/producer_backend.h>

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <span>
#include <utility>
#include <vector>

namespace klamm::producer {

/// Stores a batch's callbacks and their record metadata in record order. Entries are tightly packed, because each is
/// about as large as a small record and is written on one core and read on another.
///
///     | table | timestamp | index | key size | value size | callable                    | table | ...
///         8   |     4     |   4   |     4    |     4      | its size, a multiple of 8   |
///             relative to the first record's; kWide: 8 bytes follow with the timestamp itself
///
/// Threading: one thread at a time.
class RecordCallbacks {
 public:
  struct Record {
    std::int64_t timestamp;
    std::int32_t index;  ///< the record's index in its batch
    std::int32_t keySize;
    std::int32_t valueSize;
    friend bool operator==(const Record&, const Record&) = default;
  };
  /// A reference to a stored callback.
  class Callback {
   public:
    void operator()(const RecordMetadata& metadata, const Error& error) const { table_->call(at_, metadata, error); }

   private:
    friend RecordCallbacks;
    Callback(const SendCallback::Table* table, void* at) noexcept : table_(table), at_(at) {}
    const SendCallback::Table* table_;
    void* at_;
  };

  RecordCallbacks() noexcept = default;
  RecordCallbacks(RecordCallbacks&& other) noexcept { swap(other); }
  RecordCallbacks& operator=(RecordCallbacks&& other) noexcept {
    RecordCallbacks taken(std::move(other));
    swap(taken);
    return *this;
  }
  ~RecordCallbacks() { destroyAll(); }

  [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
  [[nodiscard]] std::size_t sizeInBytes() const noexcept { return size_; }

  /// Reserves space for one add(). The first allocation is sized for `expected` bytes. Throws std::bad_alloc.
  void makeRoom(std::size_t expected) {
    if (capacity_ - size_ < kLargest) [[unlikely]]
      grow(size_ == 0 ? expected : 0);
  }
  /// Stores a non-empty callback. Call makeRoom() first.
  void add(SendCallback&& callback, const Record& record) noexcept {
    const SendCallback::Table* const table = callback.table();
    callback.moveTo(place(table, record));
    if (capacity_ - size_ > 64) __builtin_prefetch(bytes_.get() + size_ + 64, 1);  // see BatchBuilder::prefetch()
  }
  /// Calls `each(const Record&, Callback)` for every entry, in order.
  template <class Each>
  void forEach(Each&& each) {
    for (std::size_t at = 0; at < size_;) {
      Header header;
      std::memcpy(&header, bytes_.get() + at, sizeof header);
      at += sizeof header;
      std::int64_t timestamp = 0;
      if (header.timestampDelta == kWide) {
        std::memcpy(&timestamp, bytes_.get() + at, sizeof timestamp);
        at += sizeof timestamp;
      } else {
        timestamp = baseTimestamp_ + header.timestampDelta;
      }
      each(
          Record{
              .timestamp = timestamp, .index = header.index, .keySize = header.keySize, .valueSize = header.valueSize},
          Callback(header.table, bytes_.get() + at));
      at += header.table->size;
    }
  }
  /// Splits the entries into parts. Part n gets the indexes in [ends[n-1], ends[n]), renumbered from 0. Changes nothing
  /// if it runs out of memory.
  [[nodiscard]] std::vector<RecordCallbacks> split(std::span<const std::int32_t> ends);

 private:
  struct Header {
    const SendCallback::Table* table;
    std::int32_t timestampDelta;
    std::int32_t index;
    std::int32_t keySize;
    std::int32_t valueSize;
  };
  static constexpr std::int32_t kWide = std::numeric_limits<std::int32_t>::min();
  static constexpr std::size_t kLargest = sizeof(Header) + sizeof(std::int64_t) + SendCallback::kCapacity;
  static_assert(sizeof(Header) == 24 && SendCallback::kCapacity % 8 == 0);

  static void storePair(std::byte* at, std::int32_t first, std::int32_t second) noexcept {
    static_assert(std::endian::native == std::endian::little);
    const std::uint64_t both =
        static_cast<std::uint32_t>(first) | static_cast<std::uint64_t>(static_cast<std::uint32_t>(second)) << 32;
    std::memcpy(at, &both, sizeof both);
  }
  /// Writes an entry's header and returns the address for its callable.
  std::byte* place(const SendCallback::Table* table, const Record& record) noexcept {
    if (size_ == 0) baseTimestamp_ = record.timestamp;
    std::byte* at = bytes_.get() + size_;
    const auto difference = static_cast<std::int64_t>(static_cast<std::uint64_t>(record.timestamp) -
                                                      static_cast<std::uint64_t>(baseTimestamp_));
    const auto delta = static_cast<std::int32_t>(difference);
    const bool isWide = delta == kWide || delta != difference;
    // Build each word in a register. Copying a Header from the stack would stall on its narrow stores.
    std::memcpy(at, &table, sizeof table);
    storePair(at + 8, isWide ? kWide : delta, record.index);
    storePair(at + 16, record.keySize, record.valueSize);
    at += sizeof(Header);
    if (isWide) [[unlikely]] {
      std::memcpy(at, &record.timestamp, sizeof record.timestamp);
      at += sizeof record.timestamp;
    }
    size_ = static_cast<std::size_t>(at - bytes_.get()) + table->size;
    areTrivial_ = areTrivial_ && table->isTrivial;
    return at;
  }
  void grow(std::size_t expected);
  /// Moves a callable and destroys the source.
  static void relocate(Callback from, std::byte* to) noexcept;
  void destroyAll() noexcept;
  void swap(RecordCallbacks& other) noexcept;

  std::unique_ptr<std::byte[]> bytes_ = {};
  std::size_t capacity_ = 0;
  std::size_t size_ = 0;
  std::int64_t baseTimestamp_ = 0;  ///< timestamp of the first record
  bool areTrivial_ = true;          ///< all callables are trivial to move and destroy
};

}  // namespace klamm::producer
