#pragma once
// Writing record batches: each record is encoded straight into the open batch.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/buffer.h"
#include "base/buffer_chain.h"
#include "base/result.h"
#include "record/batch_header.h"
#include "record/control_record.h"
#include "record/encode.h"
#include "record/record_view.h"

namespace klamm::record {

/// Memory for one batch. The deleter may return it to a pool. It runs once the builder and all Buffers from close()
/// have released the memory.
struct BatchMemory {
  std::shared_ptr<std::byte> bytes = {};
  std::size_t capacity = 0;

  [[nodiscard]] static BatchMemory allocate(std::size_t capacity);
};

/// Estimates a topic's compression ratio from past batches. As in Kafka, the estimate rises quickly and falls slowly.
/// Threading: one thread, or under the owner's lock.
class CompressionRatio {
 public:
  [[nodiscard]] float estimate() const noexcept { return ratio_; }
  /// `observed` is the compressed size divided by the original size.
  void observe(float observed) noexcept;
  /// Discards the estimate after a batch was unexpectedly rejected as too large.
  void reset() noexcept { ratio_ = 1.0F; }

 private:
  float ratio_ = 1.0F;
};

/// Working memory for BatchBuilder::compress(), worth keeping for the next batch. Threading: one thread at a time.
struct CompressionScratch {
  std::vector<std::byte> input = {};
  std::vector<std::byte> output = {};

  [[nodiscard]] bool isWorthKeeping() const noexcept {
    return std::max(input.capacity(), output.capacity()) <= 4 << 20;
  }
};

/// Header fields that are set when a batch is closed.
struct BatchFields {
  Compression compression = {};
  std::int64_t baseOffset = 0;
  std::int32_t partitionLeaderEpoch = kNoPartitionLeaderEpoch;
  std::int64_t producerId = kNoProducerId;
  std::int16_t producerEpoch = kNoProducerEpoch;
  std::int32_t baseSequence = kNoSequence;
  bool transactional = false;
  bool control = false;
  /// If set, the batch uses LogAppendTime with this timestamp.
  std::optional<std::int64_t> logAppendTime = {};
};

/// Returns an upper bound on a record's encoded size, assuming the largest offset and timestamp deltas.
[[nodiscard]] std::size_t maxRecordSize(const std::optional<BytesView>& key, const std::optional<BytesView>& value,
                                        std::span<const RecordHeader> headers = {}) noexcept;

/// An open batch.
///
///     memory: | 61 bytes left free | record 0 | record 1 | ...          | free ... capacity |
///                                                         ^ sizeInBytes()
///
/// append() copies the key, value and headers. It allocates only when the memory is full, and then doubles it. An owner
/// that calls extend() in time avoids both the allocation and the copy. close() compresses the records if requested and
/// fills in the header.
/// Threading: one thread, or under the owner's lock.
class BatchBuilder {
 public:
  /// Uses the given memory, e.g. from a pool. If none is given, allocates on the first append.
  explicit BatchBuilder(BatchMemory memory = {}) noexcept : memory_(std::move(memory)) {}

  /// Copies a record into the batch at offset baseOffset + count(). Returns false and adds nothing if the batch would
  /// exceed 2^31-1 bytes or records. Inlined, because call overhead is a tenth of an append.
  [[nodiscard]] bool append(std::int64_t timestamp, const std::optional<BytesView>& key,
                            const std::optional<BytesView>& value, std::span<const RecordHeader> headers = {});
  /// Adds a control record. Set `control` when closing the batch.
  [[nodiscard]] bool appendControl(std::int64_t timestamp, ControlRecordType type, BytesView value);

  [[nodiscard]] std::int32_t count() const noexcept { return count_; }
  [[nodiscard]] bool empty() const noexcept { return count_ == 0; }
  /// Returns the current size of the header and records.
  [[nodiscard]] std::size_t sizeInBytes() const noexcept { return size_; }
  /// Estimates the closed batch's size from a compression ratio, with Kafka's 5% safety margin.
  [[nodiscard]] std::size_t estimatedSize(float compressionRatio) const noexcept {
    return compressionRatio >= 1.0F ? size_ : compressedSize(compressionRatio);
  }
  /// Returns true if a record of `recordSize` bytes fits within `limit`. The first record always fits.
  [[nodiscard]] bool hasRoomFor(std::size_t recordSize, std::size_t limit,
                                float compressionRatio = 1.0F) const noexcept {
    return count_ == 0 || estimatedSize(compressionRatio) + recordSize <= limit;
  }
  /// Returns the size that the batch has, or had, without compression.
  [[nodiscard]] std::size_t plainSize() const noexcept { return isCompressed() ? plainSize_ : size_; }
  /// Returns true if a record of `recordSize` bytes fits in the current memory.
  [[nodiscard]] bool hasMemoryFor(std::size_t recordSize) const noexcept {
    return size_ - start_ + recordSize <= memory_.capacity;
  }
  /// Starts loading the memory of the next record. A producer that alternates between many batches would wait for it.
  void prefetch() const noexcept {
    if (!hasMemoryFor(129)) return;
    __builtin_prefetch(memory_.bytes.get() + (size_ - start_) + 64, 1);
    __builtin_prefetch(memory_.bytes.get() + (size_ - start_) + 128, 1);
  }
  /// Writes further records to `memory`. Earlier records stay where they are.
  void extend(BatchMemory memory);
  [[nodiscard]] std::int64_t baseTimestamp() const noexcept { return baseTimestamp_; }
  [[nodiscard]] std::int64_t maxTimestamp() const noexcept { return maxTimestamp_; }

  /// Compresses the records before close(), so that any thread can do the work. No records can be added afterwards. If
  /// `source` is given, the output goes to its memory and the old memory is released. A codec failure gives
  /// UnsupportedCompressionType and leaves the batch unchanged.
  using MemorySource = std::function<BatchMemory(std::size_t)>;
  [[nodiscard]] Status compress(Compression compression, const MemorySource& source, CompressionScratch& scratch);
  [[nodiscard]] bool isCompressed() const noexcept { return plainSize_ != 0; }

  /// Compresses the records, writes the header and CRC, and returns the batch. Leaves the builder empty, with no
  /// memory. Reports the compression ratio to `observed`. Fails only if the codec does (UnsupportedCompressionType).
  [[nodiscard]] Result<Buffer> close(const BatchFields& fields, CompressionRatio* observed = nullptr);
  /// Like close(), but does not copy an extended batch into one buffer.
  [[nodiscard]] Result<BufferChain> closeAsChain(const BatchFields& fields, CompressionRatio* observed = nullptr);
  /// Returns a copy of the batch, to read its records. `codec` must be the one given to compress(), if that was called.
  [[nodiscard]] Buffer copy(CompressionType codec) const;

 private:
  static constexpr std::size_t kMaxBatchSize = std::numeric_limits<std::int32_t>::max();

  [[nodiscard]] std::size_t compressedSize(float ratio) const noexcept;
  /// Makes room for `bytes` and returns where the next record starts.
  [[nodiscard]] std::byte* reserve(std::size_t bytes) {
    return hasMemoryFor(bytes) ? memory_.bytes.get() + (size_ - start_) : grow(size_ + bytes);
  }
  [[nodiscard]] std::byte* grow(std::size_t needed);
  /// Replaces all memory.
  void use(BatchMemory memory) noexcept;
  /// Copies the records to their place in a batch that starts at `batch`.
  void copyRecords(std::byte* batch) const noexcept;
  [[nodiscard]] Status compressToClose(const BatchFields& fields, CompressionRatio* observed);
  [[nodiscard]] BatchHeader headerFor(const BatchFields& fields) const noexcept;

  BatchMemory memory_;
  std::size_t start_ = 0;  ///< position of `memory_` in the batch
  std::size_t size_ = BatchHeader::kSize;
  std::int32_t count_ = 0;
  std::int64_t baseTimestamp_ = kNoTimestamp;
  std::int64_t maxTimestamp_ = kNoTimestamp;
  std::size_t plainSize_ = 0;   ///< 0 until the batch is compressed
  std::vector<Buffer> filled_;  ///< the bytes before `memory_`, starting with the header
};

[[gnu::always_inline]] inline bool BatchBuilder::append(std::int64_t timestamp, const std::optional<BytesView>& key,
                                                        const std::optional<BytesView>& value,
                                                        std::span<const RecordHeader> headers) {
  const std::int64_t base = count_ == 0 ? timestamp : baseTimestamp_;
  const std::uint64_t timestampDelta = zigzag(difference(timestamp, base));
  const std::size_t body = 1 + smallVarintSize(timestampDelta) + lengthSize(static_cast<std::size_t>(count_)) +
                           fieldSize(key) + fieldSize(value) + (headers.empty() ? 1 : headersSize(headers));
  const std::size_t whole = lengthSize(body) + body;
  if (whole > kMaxBatchSize - size_ || count_ == std::numeric_limits<std::int32_t>::max()) return false;

  std::byte* at = reserve(whole);
  at = storeLength(at, body);
  *at++ = std::byte{0};  // attributes
  at = storeVarint(at, timestampDelta);
  at = storeLength(at, static_cast<std::size_t>(count_));  // the offset delta
  at = storeField(at, key);
  at = storeField(at, value);
  if (headers.empty()) {
    *at = std::byte{0};
  } else {
    at = storeLength(at, headers.size());
    for (const RecordHeader& header : headers) {
      at = storeField(at, asBytes(header.key));
      at = storeField(at, header.value);
    }
  }
  size_ += whole;
  baseTimestamp_ = base;
  maxTimestamp_ = count_ == 0 ? timestamp : std::max(maxTimestamp_, timestamp);
  ++count_;
  return true;
}

/// Builds a batch with one control record, e.g. a transaction marker or the quorum's leader change; `value` is the
/// encoded message.
[[nodiscard]] Buffer controlBatch(ControlRecordType type, BytesView value, std::int64_t timestamp,
                                  const BatchFields& fields);

/// Returns a batch with a new producer id, epoch and sequence. The original is unchanged, since it may be in flight.
[[nodiscard]] BufferChain withProducerState(const BufferChain& batch, std::int64_t producerId, std::int16_t epoch,
                                            std::int32_t baseSequence);
/// Returns the bytes of a batch from closeAsChain() in one buffer.
[[nodiscard]] Buffer joined(const BufferChain& batch);

}  // namespace klamm::record
