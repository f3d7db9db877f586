#pragma once
// Reads record batches in place, without copying.

#include <cstdint>
#include <optional>

#include "base/buffer.h"
#include "base/result.h"
#include "record/batch_header.h"
#include "record/record_view.h"

namespace klamm::record {

/// Iterates over the records of one batch. Holds the bytes that they point into, decompressed if necessary.
///
///     RecordReader reader = ...;
///     RecordView record;
///     while (reader.next(record)) use(record);
///     if (!reader.status()) ...            // the batch is damaged after the last record that was read
///
/// Threading: one thread; the views live as long as bytes() does.
class RecordReader {
 public:
  RecordReader() = default;
  /// `records` holds the decompressed bytes that follow the header.
  RecordReader(const BatchHeader& header, Buffer records) noexcept;

  /// Reads the next record. Returns false at the end or at the first damaged record; status() tells which.
  [[nodiscard]] bool next(RecordView& record) noexcept;
  /// Consecutive records that were validated but not decoded.
  struct Run {
    const std::byte* first = nullptr;
    std::int32_t count = 0;
    std::size_t bytes = 0;
    std::int64_t lastOffset = -1;
  };
  /// An alternative to next() for lazy decoding. Skips records below `from` and returns a run of up to `limit` records.
  /// Validates them like next(), and checks that their offsets increase and are within the batch. A shorter run means
  /// that the batch ended or is damaged; see status().
  [[nodiscard]] Run nextRun(std::int64_t from, std::size_t limit) noexcept;
  /// Returns CorruptMessage if a record is damaged, the batch ends early or it has trailing bytes.
  [[nodiscard]] Status status() const;
  /// Returns the number of unread records.
  [[nodiscard]] std::int32_t remaining() const noexcept { return remaining_; }
  [[nodiscard]] const Buffer& bytes() const noexcept { return bytes_; }

 private:
  bool stopDamaged() noexcept;

  Buffer bytes_;
  const std::byte* at_ = nullptr;
  std::int32_t remaining_ = 0;
  bool damaged_ = false;
  bool disordered_ = false;
  std::int32_t lastScanned_ = -1;  ///< offset delta of the last record that nextRun() checked
  std::int32_t lastOffsetDelta_ = 0;
  std::int64_t baseOffset_ = 0;
  std::int64_t baseTimestamp_ = 0;
  std::optional<std::int64_t> logAppendTime_;
};

/// One batch inside a larger buffer, whose memory it shares. Threading: value type, immutable.
class RecordBatchView {
 public:
  RecordBatchView() = default;
  /// Parses the first batch in `bytes`. Fails like BatchHeader::parse, or with CorruptMessage if it is truncated.
  [[nodiscard]] static Result<RecordBatchView> parse(const Buffer& bytes);

  [[nodiscard]] const BatchHeader& header() const noexcept { return header_; }
  /// Returns the whole batch, including its header.
  [[nodiscard]] const Buffer& bytes() const noexcept { return bytes_; }
  /// Returns the bytes after the header, without decompressing them.
  [[nodiscard]] Buffer payload() const { return bytes_.slice(BatchHeader::kSize); }
  [[nodiscard]] std::size_t sizeInBytes() const noexcept { return bytes_.size(); }

  /// Verifies the CRC. On a mismatch, fails with CorruptMessage and reports both values.
  [[nodiscard]] Status checkCrc() const;
  /// Returns a reader for the records, decompressing them once if necessary. Fails with MessageTooLarge if they expand
  /// beyond `limit` bytes, and with UnsupportedCompressionType for an unknown codec.
  [[nodiscard]] Result<RecordReader> records(std::size_t limit) const;

 private:
  BatchHeader header_ = {};
  Buffer bytes_ = {};
};

/// Iterates over fetched or stored batches. Stops at a truncated final batch, which is normal because a fetch response
/// can end at its byte limit. Threading: one thread.
class BatchReader {
 public:
  explicit BatchReader(Buffer bytes) noexcept : rest_(std::move(bytes)) {}

  /// Returns the next complete batch, or nullopt at the end. Fails if the next bytes cannot be a batch.
  [[nodiscard]] Result<std::optional<RecordBatchView>> next();
  /// Returns the unread bytes. After nullopt, these are the truncated batch.
  [[nodiscard]] const Buffer& rest() const noexcept { return rest_; }

 private:
  Buffer rest_;
};

}  // namespace klamm::record
