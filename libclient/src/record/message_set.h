#pragma once
// Reads message formats v0 and v1, which Kafka wrote before 0.11, and up to 3.x for topics that were set to them.
// A log can mix them with record batches. Both have their offset, length and magic in the same places:
//
//      0  offset      int64   of the message; for a wrapper, of its last inner message
//      8  length      int32   counts the bytes from 12 on
//     12  crc         uint32  CRC-32 of the bytes from 16 to the end
//     16  magic       int8    0 or 1
//     17  attributes  int8    0-2 codec | 3 timestamp type (v1)
//     18  timestamp   int64   v1 only
//         key         int32 length (negative: null) and bytes
//         value       the same
//
// A message with a codec is a wrapper. Its value is a compressed series of inner messages with the same magic. Their
// offsets are absolute in v0, and relative in v1. Compaction leaves gaps in both.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/buffer.h"
#include "base/result.h"
#include "record/batch_header.h"

namespace klamm::record {

/// Returns true if `bytes` start with a message instead of a record batch. If they end before the magic, only a length
/// that is too small for a batch shows that.
[[nodiscard]] inline bool startsWithMessage(BytesView bytes) noexcept {
  constexpr std::size_t kMagicAt = 16;
  if (bytes.size() > kMagicAt) return std::to_integer<int>(bytes[kMagicAt]) < BatchHeader::kMagic;
  return bytes.size() >= BatchHeader::kLogOverhead &&
         loadBigEndian<std::int32_t>(bytes.data() + 8) < std::int32_t{BatchHeader::kSize - BatchHeader::kLogOverhead};
}

/// One message, pointing into the bytes that it was read from. Threading: value type.
struct LegacyMessage {
  std::int64_t offset = 0;
  std::size_t sizeInBytes = 0;
  std::uint32_t crc = 0;
  std::int8_t magic = 0;
  int compressionId = 0;
  bool isLogAppendTime = false;
  std::int64_t timestamp = kNoTimestamp;
  std::optional<BytesView> key = {};
  std::optional<BytesView> value = {};
};

/// Returns the first message, or nullopt if it is truncated. Fails with CorruptMessage. Does not look inside a wrapper.
[[nodiscard]] Result<std::optional<LegacyMessage>> readMessage(BytesView bytes, bool checkCrc);

/// Messages as the records of a batch, for a RecordReader. Threading: value type.
struct ConvertedMessages {
  /// Has the messages' magic, and their size as sizeInBytes(). It has no CRC, leader epoch or producer.
  BatchHeader header = {};
  Buffer records = {};
};

/// Converts the wrapper at the start of `bytes`, or some of the uncompressed messages there. Fails with CorruptMessage,
/// or with MessageTooLarge if a wrapper expands beyond `limit` bytes. Only inner CRCs are checked, with `checkCrcs`.
[[nodiscard]] Result<ConvertedMessages> convertMessages(BytesView bytes, bool checkCrcs, std::size_t limit);

}  // namespace klamm::record
