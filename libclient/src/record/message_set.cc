#include "record/message_set.h"

#include <limits>
#include <string_view>
#include <utility>
#include <vector>

#include "base/format.h"
#include "compress/legacy.h"
#include "record/encode.h"

namespace klamm::record {
namespace {

constexpr std::int32_t kMinMessageLength = 4 + 1 + 1 + 4 + 4;
constexpr std::int64_t kMaxOffsetDelta = std::numeric_limits<std::int32_t>::max();
/// Leaves room to add a delta and one more.
constexpr std::int64_t kMaxMessageOffset = std::numeric_limits<std::int64_t>::max() - kMaxOffsetDelta - 1;
/// Uncompressed messages are converted in runs of about this size, which bounds the memory of the copy.
constexpr std::size_t kMessageRunBytes = std::size_t{64} * 1024;

std::unexpected<Error> corruptMessage(std::int64_t offset, std::string_view problem) {
  return fail(ErrorCode::CorruptMessage, formatted("message at offset {}: {}", offset, problem));
}

bool readMessageField(ByteReader& reader, std::optional<BytesView>& field) noexcept {
  const auto length = reader.read<std::int32_t>();
  if (!length || *length < 0) return length.has_value();
  field = reader.readBytes(static_cast<std::size_t>(*length));
  return field.has_value();
}

/// Encodes messages as records. Each record is smaller than its message. Threading: one thread.
class MessageConverter {
 public:
  /// `outer` is the wrapper, or the first message of a run.
  explicit MessageConverter(const LegacyMessage& outer) {
    header_.magic = outer.magic;
    header_.attributes = outer.isLogAppendTime ? BatchHeader::kTimestampTypeFlag : std::int16_t{0};
    header_.baseTimestamp = outer.timestamp;
    header_.maxTimestamp = outer.timestamp;
  }

  /// Returns false, and adds nothing, if the message is a wrapper or its offset cannot follow the last one.
  [[nodiscard]] bool add(const LegacyMessage& message) {
    if (message.compressionId != 0) return false;
    if (header_.count == 0) header_.baseOffset = message.offset;
    const std::int64_t delta = message.offset - header_.baseOffset;
    if (header_.count > 0 && (delta <= header_.lastOffsetDelta || delta > kMaxOffsetDelta)) return false;
    const std::uint64_t timestampDelta = zigzag(difference(message.timestamp, header_.baseTimestamp));
    const std::size_t body = 1 + varintSize(timestampDelta) + lengthSize(static_cast<std::size_t>(delta)) +
                             fieldSize(message.key) + fieldSize(message.value) + 1;
    const std::size_t start = records_.size();
    records_.resize(start + lengthSize(body) + body);  // the attributes and the header count stay 0
    std::byte* at = storeLength(records_.data() + start, body) + 1;
    at = storeVarint(at, timestampDelta);
    at = storeLength(at, static_cast<std::size_t>(delta));
    at = storeField(at, message.key);
    (void)storeField(at, message.value);
    header_.lastOffsetDelta = static_cast<std::int32_t>(delta);
    ++header_.count;
    return true;
  }

  [[nodiscard]] ConvertedMessages finish(std::size_t messageBytes) && {
    header_.batchLength = static_cast<std::int32_t>(messageBytes - BatchHeader::kLogOverhead);
    return {header_, Buffer::adopt(std::move(records_))};
  }

 private:
  BatchHeader header_;
  std::vector<std::byte> records_;
};

/// A run ends before anything unusual, so that the next call starts with it.
ConvertedMessages convertRun(const LegacyMessage& first, BytesView bytes) {
  MessageConverter converter(first);
  (void)converter.add(first);
  std::size_t size = first.sizeInBytes;
  for (;;) {
    const auto next = readMessage(bytes.subspan(size), /*checkCrc=*/false).value_or(std::nullopt);
    if (!next || size + next->sizeInBytes > kMessageRunBytes) break;
    const bool hasOtherTime =
        next->isLogAppendTime != first.isLogAppendTime || (first.isLogAppendTime && next->timestamp != first.timestamp);
    if (next->magic != first.magic || hasOtherTime || !converter.add(*next)) break;
    size += next->sizeInBytes;
  }
  return std::move(converter).finish(size);
}

Result<Buffer> innerMessagesOf(const LegacyMessage& wrapper, std::size_t limit) {
  const auto codec = compress::compressionFromId(wrapper.compressionId);
  if (!codec || *codec == CompressionType::Zstd)
    return corruptMessage(wrapper.offset, formatted("its format has no codec {}", wrapper.compressionId));
  const BytesView value = wrapper.value.value_or(BytesView());
  if (wrapper.magic == 0 && *codec == CompressionType::Lz4)
    return compress::decompress(*codec, compress::withLz4HeaderChecksum(value), limit);
  return compress::decompress(*codec, value, limit);
}

Result<ConvertedMessages> convertWrapper(const LegacyMessage& wrapper, bool checkCrcs, std::size_t limit) {
  KLAMM_TRY_ASSIGN(const Buffer inner, innerMessagesOf(wrapper, limit));
  MessageConverter converter(wrapper);
  BytesView rest = inner;
  do {
    KLAMM_TRY_ASSIGN(const auto message, readMessage(rest, checkCrcs));
    if (!message) return corruptMessage(wrapper.offset, "an inner message is missing or truncated");
    if (!converter.add(*message))
      return corruptMessage(wrapper.offset, "an inner message is compressed, or its offset is out of order");
    rest = rest.subspan(message->sizeInBytes);
  } while (!rest.empty());
  ConvertedMessages converted = std::move(converter).finish(wrapper.sizeInBytes);
  BatchHeader& header = converted.header;
  if (header.lastOffset() > wrapper.offset) return corruptMessage(wrapper.offset, "an inner offset is past its own");
  if (wrapper.magic == 1) header.baseOffset += wrapper.offset - header.lastOffset();
  if (wrapper.offset - header.baseOffset > kMaxOffsetDelta)
    return corruptMessage(wrapper.offset, "the inner offsets are too far from its own");
  header.lastOffsetDelta = static_cast<std::int32_t>(wrapper.offset - header.baseOffset);
  return converted;
}

}  // namespace

Result<std::optional<LegacyMessage>> readMessage(BytesView bytes, bool checkCrc) {
  if (bytes.size() < BatchHeader::kLogOverhead) return std::nullopt;
  LegacyMessage message{.offset = loadBigEndian<std::int64_t>(bytes.data())};
  const auto length = loadBigEndian<std::int32_t>(bytes.data() + 8);
  if (length < kMinMessageLength)
    return corruptMessage(message.offset, formatted("it claims a length of {} bytes, less than its header", length));
  message.sizeInBytes = BatchHeader::kLogOverhead + static_cast<std::size_t>(length);
  if (bytes.size() < message.sizeInBytes) return std::nullopt;
  if (message.offset < 0 || message.offset > kMaxMessageOffset)
    return corruptMessage(message.offset, "the offset is invalid");
  message.crc = loadBigEndian<std::uint32_t>(bytes.data() + BatchHeader::kLogOverhead);
  const BytesView body = bytes.first(message.sizeInBytes).subspan(BatchHeader::kLogOverhead + sizeof message.crc);
  message.magic = static_cast<std::int8_t>(body[0]);
  if (message.magic != 0 && message.magic != 1) return corruptMessage(message.offset, "its magic is not 0 or 1");
  if (const std::uint32_t computed = checkCrc ? compress::ieeeCrc32(body) : message.crc; computed != message.crc)
    return corruptMessage(message.offset, formatted("it stores CRC {} but its CRC is {}", message.crc, computed));
  const auto attributes = std::to_integer<int>(body[1]);
  message.compressionId = attributes & BatchHeader::kCompressionMask;
  ByteReader reader(body.subspan(2));
  if (message.magic == 1) {
    message.isLogAppendTime = (attributes & BatchHeader::kTimestampTypeFlag) != 0;
    message.timestamp = reader.read<std::int64_t>().value_or(kNoTimestamp);
  }
  if (!readMessageField(reader, message.key) || !readMessageField(reader, message.value))
    return corruptMessage(message.offset, "its key or value is longer than the message");
  return message;
}

Result<ConvertedMessages> convertMessages(BytesView bytes, bool checkCrcs, std::size_t limit) {
  KLAMM_TRY_ASSIGN(const auto first, readMessage(bytes, /*checkCrc=*/false));
  if (!first) return fail(ErrorCode::CorruptMessage, "a message is truncated");
  if (first->compressionId == 0) return convertRun(*first, bytes);
  return convertWrapper(*first, checkCrcs, limit);
}

}  // namespace klamm::record
