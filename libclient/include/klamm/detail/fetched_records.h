#pragma once
// The raw result of poll(): runs of validated, encoded records and the memory that holds them.

#include <klamm/bytes.h>
#include <klamm/consumer_record.h>
#include <klamm/detail/export.h>
#include <klamm/record.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

namespace klamm::detail {

/// Consecutive records from one batch. They are already validated, so decoding needs no checks:
///
///     first ->| record | record | ... count of them                     (record batch v2, decompressed)
///
/// Threading: immutable.
struct RecordRun {
  const std::byte* first = nullptr;
  std::int32_t count = 0;
  std::int32_t leaderEpoch = -1;
  std::int64_t baseOffset = 0;
  std::int64_t baseTimestamp = 0;
  TimestampType timestampType = TimestampType::CreateTime;  ///< with LogAppendTime, all records have baseTimestamp
  std::int16_t deliveryCount = 0;                           ///< 0 outside a share group
  std::uint32_t owner = 0;                                  ///< index into FetchedRecords::owners
};

/// A count that only grows. Threading: any thread. If two raise it at once, the lower value may win.
class Mark {
 public:
  Mark() noexcept = default;
  Mark(const Mark& other) noexcept : value_(other.get()) {}
  Mark& operator=(const Mark& other) noexcept {
    value_.store(other.get(), std::memory_order_relaxed);
    return *this;
  }
  ~Mark() = default;

  [[nodiscard]] std::size_t get() const noexcept { return value_.load(std::memory_order_relaxed); }
  void raise(std::size_t to) const noexcept {
    if (get() < to) value_.store(to, std::memory_order_relaxed);
  }

 private:
  mutable std::atomic<std::size_t> value_ = 0;
};

/// How far the application has come in one partition's records.
struct LoopProgress {
  Mark reached = {};            ///< the number of records that the furthest iterator has shown
  Mark passed = {};             ///< the number that it has moved past
  Mark indexed = {};            ///< the number that operator[] has shown, from the first without a gap
  std::int64_t committed = -1;  ///< the highest offset of an explicit commit since the poll
  bool wasSought = false;       ///< the application has chosen another position since the poll
};

/// One partition's progress in a poll. It has no records if the position only passed markers or aborted records.
/// Threading: immutable, except for `loop`.
struct PartitionRun {
  std::shared_ptr<const TopicPartition> partition = {};
  std::size_t firstRun = 0;
  std::size_t runCount = 0;
  std::size_t count = 0;
  std::int64_t from = 0;        ///< the position before these records
  OffsetAndMetadata next = {};  ///< the position after them
  LoopProgress loop = {};
};

/// The untyped result of one poll(). Threading: immutable once poll() has returned it.
struct FetchedRecords {
  std::vector<PartitionRun> partitions = {};
  std::vector<RecordRun> runs = {};
  std::vector<std::shared_ptr<const void>> owners = {};  ///< each keeps a run's bytes and its partition's name alive
  std::size_t count = 0;
};

class Interruptible;

/// Deserializes records inside poll(), before the position moves past them. Threading: the polling thread.
class KLAMM_EXPORT RecordDecoder {
 public:
  /// Decodes a run and returns the number of records before the first that fails. `index` is the place of the run's
  /// first record in the poll's result. Records that were decoded for that place or a later one are discarded.
  [[nodiscard]] virtual std::int32_t decode(const TopicPartition& partition, const RecordRun& run,
                                            const std::shared_ptr<const void>& owner, std::size_t index) = 0;

  const Interruptible* caller = nullptr;  ///< poll() sets it, and it is valid during decode()
  bool blamesRecord = true;               ///< false if the last failure was a wakeup or a schema registry's

 protected:
  ~RecordDecoder() = default;
};

/// The raw fields of one record. The offset and timestamp are absolute, not deltas.
struct RawRecord {
  std::int64_t offset;
  std::int64_t timestamp;
  const std::byte* key;
  std::int32_t keySize;  ///< -1: null
  const std::byte* value;
  std::int32_t valueSize;  ///< -1: null
  const std::byte* headers;
  std::int32_t headerCount;
  const std::byte* end;
};

/// Reads an unsigned varint without bounds checks.
[[nodiscard]] inline std::uint64_t trustedUnsigned(const std::byte*& at) noexcept {
  const auto first = static_cast<std::uint64_t>(*at++);
  if (first < 0x80) return first;
  std::uint64_t value = first & 0x7F;
  const auto second = static_cast<std::uint64_t>(*at++);
  value |= (second & 0x7F) << 7;
  if (second < 0x80) [[likely]]
    return value;
  for (int shift = 14; shift < 64; shift += 7) {
    const auto byte = static_cast<std::uint64_t>(*at++);
    value |= (byte & 0x7F) << shift;
    if (byte < 0x80) break;
  }
  return value;
}
[[nodiscard]] inline std::int64_t trustedInt64(const std::byte*& at) noexcept {
  const std::uint64_t value = trustedUnsigned(at);
  return static_cast<std::int64_t>(value >> 1) ^ -static_cast<std::int64_t>(value & 1);
}
/// Drops excess bits in a fifth byte, exactly as the validation did.
[[nodiscard]] inline std::int32_t trustedInt32(const std::byte*& at) noexcept {
  const auto value = static_cast<std::uint32_t>(trustedUnsigned(at));
  return static_cast<std::int32_t>(value >> 1) ^ -static_cast<std::int32_t>(value & 1);
}

/// Returns the start of the record that follows the one at `at`.
[[nodiscard]] inline const std::byte* recordEnd(const std::byte* at) noexcept {
  const std::int32_t length = trustedInt32(at);
  return at + length;
}

/// Decodes the record at `at`, which belongs to `run`.
[[nodiscard]] inline RawRecord decodeRecord(const RecordRun& run, const std::byte* at) noexcept {
  RawRecord record;
  const std::int32_t length = trustedInt32(at);
  record.end = at + length;
  ++at;  // attributes: none are defined
  const auto timestampDelta = static_cast<std::uint64_t>(trustedInt64(at));
  record.timestamp = run.timestampType == TimestampType::LogAppendTime
                         ? run.baseTimestamp
                         : static_cast<std::int64_t>(static_cast<std::uint64_t>(run.baseTimestamp) + timestampDelta);
  record.offset = run.baseOffset + trustedInt32(at);
  record.keySize = trustedInt32(at);
  record.key = at;
  if (record.keySize > 0) at += record.keySize;
  record.valueSize = trustedInt32(at);
  record.value = at;
  if (record.valueSize > 0) at += record.valueSize;
  record.headerCount = trustedInt32(at);
  record.headers = at;
  return record;
}

}  // namespace klamm::detail
