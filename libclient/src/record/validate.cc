#include "record/validate.h"

#include <algorithm>
#include <limits>

#include "base/bytes.h"
#include "compress/codec.h"
#include "record/decode.h"

namespace klamm::record {
namespace {

/// Reads numbers and skips bytes in a decompression stream. Threading: one thread.
class StreamReader {
 public:
  /// Stops once it has read more than `limit` bytes.
  StreamReader(compress::DecompressionStream& stream, std::uint64_t limit) noexcept
      : stream_(stream), maximum_(limit) {}

  /// Bytes read so far.
  [[nodiscard]] std::uint64_t position() const noexcept { return before_ + static_cast<std::uint64_t>(at_ - begin_); }

  [[nodiscard]] bool readByte(std::uint8_t& byte) {
    if (at_ == end_ && !refill()) return false;
    byte = static_cast<std::uint8_t>(*at_++);
    return true;
  }
  template <int MaxBytes>
  [[nodiscard]] bool readVarint(std::int64_t& value) {
    std::uint64_t raw = 0;
    for (int i = 0; i < MaxBytes; ++i) {
      std::uint8_t byte = 0;
      if (!readByte(byte)) return false;
      raw |= static_cast<std::uint64_t>(byte & 0x7F) << (7 * i);
      if (byte < 0x80) {
        if constexpr (MaxBytes == 5) raw &= 0xFFFFFFFFU;
        value = unzigzag(raw);
        return true;
      }
    }
    return false;
  }
  [[nodiscard]] bool skip(std::int64_t bytes) {
    while (bytes > end_ - at_) {
      bytes -= end_ - at_;
      at_ = end_;
      if (!refill()) return false;
    }
    at_ += bytes;
    return true;
  }
  /// Consumes and returns the next `bytes` bytes if they are all in the current piece.
  [[nodiscard]] std::optional<Cursor> take(std::int64_t bytes) noexcept {
    if (bytes > end_ - at_) return std::nullopt;
    const Cursor cursor{at_, at_ + bytes};
    at_ += bytes;
    return cursor;
  }
  [[nodiscard]] bool atEnd() { return at_ == end_ && !refill() && !error_; }
  /// Returns the error that stopped the stream, if any.
  [[nodiscard]] const Error& error() const noexcept { return error_; }
  [[nodiscard]] bool isOverLimit() const noexcept { return position() > maximum_; }

 private:
  [[nodiscard]] bool refill() {
    if (error_ || isOverLimit()) return false;
    auto piece = stream_.next();
    if (!piece) {
      error_ = piece.error();
      return false;
    }
    before_ += static_cast<std::uint64_t>(at_ - begin_);
    begin_ = piece->data();
    at_ = begin_;
    end_ = begin_ + piece->size();
    return begin_ != end_;
  }

  compress::DecompressionStream& stream_;
  const std::uint64_t maximum_;
  const std::byte* begin_ = nullptr;
  const std::byte* at_ = nullptr;
  const std::byte* end_ = nullptr;
  std::uint64_t before_ = 0;
  Error error_;
};

/// Skips a length-prefixed field. Returns false if it is truncated or its length is below -1.
bool skipField(StreamReader& reader, std::int64_t& length) {
  return reader.readVarint<5>(length) && length >= -1 && (length <= 0 || reader.skip(length));
}

/// Returns false if the record is damaged. Also returns false, without reading on, if `body` exceeds `limit`.
bool readSummary(StreamReader& reader, RecordSummary& summary, std::int64_t& body, std::int64_t limit) {
  if (!reader.readVarint<5>(body) || body < 0 || body > limit) return false;
  if (const auto whole = reader.take(body)) return readSummary(*whole, summary);
  const std::uint64_t end = reader.position() + static_cast<std::uint64_t>(body);
  std::uint8_t attributes = 0;
  std::int64_t offsetDelta = 0;
  std::int64_t keyLength = 0;
  std::int64_t valueLength = 0;
  std::int64_t headers = 0;
  if (!reader.readByte(attributes) || !reader.readVarint<10>(summary.timestampDelta) ||
      !reader.readVarint<5>(offsetDelta) || !skipField(reader, keyLength) || !skipField(reader, valueLength) ||
      !reader.readVarint<5>(headers) || headers < 0)
    return false;
  summary.offsetDelta = static_cast<std::int32_t>(offsetDelta);
  summary.hasKey = keyLength >= 0;
  for (; headers > 0 && reader.position() < end; --headers) {
    std::int64_t nameLength = 0;
    if (!skipField(reader, nameLength) || nameLength < 0 || !skipField(reader, valueLength)) return false;
  }
  return headers == 0 && reader.position() == end;
}

ValidationResult refuse(ErrorCode code, std::string reason, std::int32_t record = -1) {
  ValidationResult result;
  result.error = Error(code, std::move(reason));
  result.badRecord = record;
  return result;
}

ValidationResult overLimit(const ValidationRules& rules) {
  ValidationResult result =
      refuse(ErrorCode::InvalidRecord, "the batch holds more than " + std::to_string(rules.maxDecompressedBatchBytes) +
                                           " bytes once it is decompressed");
  result.isUnfinished = true;
  return result;
}

ValidationResult refuseRecord(const Error& stream, std::int32_t index, std::int64_t size, std::int64_t limit) {
  if (stream) return refuse(ErrorCode::InvalidRecord, stream.context(), index);
  const std::string name = "record " + std::to_string(index);
  if (size <= limit) return refuse(ErrorCode::InvalidRecord, name + " is damaged", index);
  return refuse(ErrorCode::InvalidRecord,
                name + " has " + std::to_string(size) + " bytes, more than the limit of " + std::to_string(limit) +
                    " (max.decompressed.message.bytes)",
                index);
}

/// Java's consumer cannot read such a batch. The flags follow the frame's magic number.
bool hasLinkedLz4Blocks(const RecordBatchView& batch) {
  constexpr std::size_t kFlagsAt = 4;
  constexpr std::byte kIndependentBlocks{0x20};
  if (batch.header().compressionId() != static_cast<int>(CompressionType::Lz4)) return false;
  const Buffer payload = batch.payload();
  const BytesView frame = payload;
  return frame.size() > kFlagsAt && (frame[kFlagsAt] & kIndependentBlocks) == std::byte{0};
}

Status checkHeader(const BatchHeader& header, const ValidationRules& rules) {
  const auto invalid = [](std::string reason) { return fail(ErrorCode::InvalidRecord, std::move(reason)); };
  if (!compress::compressionFromId(header.compressionId()))
    return fail(ErrorCode::UnknownServerError,
                "Unknown compression type id: " + std::to_string(header.compressionId()));
  if (header.count <= 0 || header.lastOffsetDelta < 0 || header.lastOffsetDelta != header.count - 1) {
    return invalid("the batch claims " + std::to_string(header.count) + " records and a last offset delta of " +
                   std::to_string(header.lastOffsetDelta));
  }
  if (!rules.fromClient) return {};
  if (header.isControl()) return invalid("clients may not write control records");
  if (header.hasProducerId() && header.baseSequence < 0)
    return invalid("producer id " + std::to_string(header.producerId) + " has sequence " +
                   std::to_string(header.baseSequence));
  if (header.timestampType() == TimestampType::LogAppendTime)
    return fail(ErrorCode::InvalidTimestamp, "a producer may not set the timestamp type to LogAppendTime");
  return {};
}

/// Returns true if `timestamp` is too far from now. Uses unsigned arithmetic, because client values could overflow.
bool outOfRange(std::int64_t timestamp, const ValidationRules& rules) noexcept {
  if (timestamp == kNoTimestamp) return false;
  const auto distance = [](std::int64_t later, std::int64_t earlier) {
    return static_cast<std::uint64_t>(later) - static_cast<std::uint64_t>(earlier);
  };
  if (timestamp > rules.nowMillis)
    return distance(timestamp, rules.nowMillis) > static_cast<std::uint64_t>(rules.timestampAfterMaxMillis);
  return distance(rules.nowMillis, timestamp) > static_cast<std::uint64_t>(rules.timestampBeforeMaxMillis);
}

Status checkRecord(const RecordSummary& record, std::int32_t index, std::int64_t timestamp,
                   const ValidationRules& rules) {
  if (record.offsetDelta != index)
    return fail(ErrorCode::InvalidRecord,
                "record " + std::to_string(index) + " has offset delta " + std::to_string(record.offsetDelta));
  if (rules.requiresKey && !record.hasKey)
    return fail(ErrorCode::InvalidRecord, "a compacted topic requires a key in every record");
  if (rules.timestampType == TimestampType::CreateTime && outOfRange(timestamp, rules))
    return fail(ErrorCode::InvalidTimestamp, "timestamp " + std::to_string(timestamp) + " is out of range");
  return {};
}

}  // namespace

ValidationResult validateBatch(const RecordBatchView& batch, const ValidationRules& rules) {
  const BatchHeader& header = batch.header();
  if (auto crc = batch.checkCrc(); !crc) return refuse(crc.error().code(), crc.error().context());
  if (const Status valid = checkHeader(header, rules); !valid)
    return refuse(valid.error().code(), valid.error().context());
  if (rules.fromClient && hasLinkedLz4Blocks(batch))
    return refuse(ErrorCode::InvalidRecord, "the blocks of an LZ4 frame must be independent");

  const Buffer payload = batch.payload();
  const auto stream = compress::openStream(static_cast<CompressionType>(header.compressionId()), payload);
  const bool isCompressed = header.isCompressed();
  StreamReader reader(*stream,
                      isCompressed ? rules.maxDecompressedBatchBytes : std::numeric_limits<std::uint64_t>::max());
  const std::int64_t limit = isCompressed ? rules.maxDecompressedRecordBytes : std::numeric_limits<std::int64_t>::max();
  ValidationResult result;
  for (std::int32_t index = 0; index < header.count; ++index) {
    RecordSummary record;
    std::int64_t size = 0;
    if (!readSummary(reader, record, size, limit)) {
      return reader.isOverLimit() ? overLimit(rules) : refuseRecord(reader.error(), index, size, limit);
    }
    const auto timestamp = static_cast<std::int64_t>(static_cast<std::uint64_t>(header.baseTimestamp) +
                                                     static_cast<std::uint64_t>(record.timestampDelta));
    if (const Status valid = checkRecord(record, index, timestamp, rules); !valid)
      return refuse(valid.error().code(), valid.error().context(), index);
    if (index == 0 || timestamp > result.maxTimestamp) {
      result.maxTimestamp = timestamp;
      result.offsetDeltaOfMaxTimestamp = index;
    }
  }
  if (reader.isOverLimit()) return overLimit(rules);
  if (!reader.atEnd()) return refuse(ErrorCode::InvalidRecord, "bytes are left after the last record");
  if (rules.timestampType == TimestampType::LogAppendTime) {
    result.maxTimestamp = rules.nowMillis;
    result.offsetDeltaOfMaxTimestamp = 0;
  }
  return result;
}

}  // namespace klamm::record
