#pragma once
// Encodes, decodes and prints messages. The templates only pass M::kInfo to shared, non-template code.
//
//     flexible:      | regular fields ... | count of tags | tag, size, value | tag, size, value | ...
//     not flexible:  | regular fields ... |

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "base/buffer_chain.h"
#include "base/result.h"
#include "protocol/visitor.h"

namespace klamm::protocol {

/// A message of a type known at run time.
struct ConstMessage {
  const void* object;
  const MessageInfo* info;
};
struct MutableMessage {
  void* object;
  const MessageInfo* info;
};

/// A message and the version to encode it in.
struct Encodable {
  ConstMessage message;
  std::int16_t version;
};

/// Controls the prefix and layout of the output.
struct EncodeOptions {
  BytesView prefix = {};    ///< Written verbatim before the messages.
  bool sizePrefix = false;  ///< Start with an int32 that holds the size of the rest.
  bool contiguous = false;  ///< Produce one slice, even if that copies records.
};

/// Encodes consecutive messages. Uses one allocation for everything that is not spliced in by reference.
[[nodiscard]] Result<BufferChain> encodeAll(std::span<const Encodable> messages, const EncodeOptions& options = {});
[[nodiscard]] Result<std::uint64_t> encodedSize(ConstMessage message, std::int16_t version);
/// Decodes the start of `bytes` into a default-constructed `message`. Returns the number of bytes read.
[[nodiscard]] Result<std::size_t> decodeInto(MutableMessage message, const Buffer& bytes, std::int16_t version);
/// Prints all fields of all versions, for logs and test failures.
[[nodiscard]] std::string toString(ConstMessage message);
/// Prints the fields of one version in the format of Kafka's JSON converters.
[[nodiscard]] std::string toJson(ConstMessage message, std::int16_t version);

template <class M>
[[nodiscard]] ConstMessage asMessage(const M& message) noexcept {
  return {&message, &M::kInfo};
}

/// Encodes a message, referencing its records instead of copying them. Fails with UnsupportedVersion if the version
/// does not exist or cannot represent a value. The error names the message, field and version.
template <class M>
[[nodiscard]] Result<BufferChain> encode(const M& message, std::int16_t version) {
  const Encodable encodable{asMessage(message), version};
  return encodeAll({&encodable, 1});
}

/// Encodes a message into a single slice, for storage.
template <class M>
[[nodiscard]] Result<Buffer> encodeToBuffer(const M& message, std::int16_t version) {
  const Encodable encodable{asMessage(message), version};
  KLAMM_TRY_ASSIGN(const BufferChain chain, encodeAll({&encodable, 1}, {.contiguous = true}));
  return chain.buffer();
}

template <class M>
[[nodiscard]] Result<std::uint64_t> encodedSize(const M& message, std::int16_t version) {
  return encodedSize(asMessage(message), version);
}

template <class M>
struct Decoded {
  M message = {};
  std::size_t bytesRead = 0;  ///< Later bytes are not part of the message.
};

/// Decodes a message from the start of `bytes`. Its bytes and records fields are slices of the input; decode_limits.h
/// bounds its other memory. Fails with InvalidRequest for a request and MalformedResponse otherwise. The error names
/// the message, version, field and byte offset.
template <class M>
[[nodiscard]] Result<Decoded<M>> decodePrefix(const Buffer& bytes, std::int16_t version) {
  Decoded<M> decoded;
  KLAMM_TRY_ASSIGN(decoded.bytesRead, decodeInto({&decoded.message, &M::kInfo}, bytes, version));
  return decoded;
}

/// Like decodePrefix(), but ignores trailing bytes, as Kafka's broker does.
template <class M>
[[nodiscard]] Result<M> decode(const Buffer& bytes, std::int16_t version) {
  M message;
  KLAMM_TRY(decodeInto({&message, &M::kInfo}, bytes, version));
  return message;
}

template <class M>
[[nodiscard]] std::string toString(const M& message) {
  return toString(asMessage(message));
}
template <class M>
[[nodiscard]] std::string toJson(const M& message, std::int16_t version) {
  return toJson(asMessage(message), version);
}

}  // namespace klamm::protocol
