#pragma once
// How a key or value names its schema. Errors have the code SerializationFailed. Threading: value types.
//
//     prefix form    data:    00 | id (int32) | message path | payload
//     header form    header:  01 | GUID (16 bytes) | message path          data:  payload
//     message path   count | index * count     zigzag varints, only for Protobuf; a count of 0 means {0}
//
// This is Confluent's format. A Protobuf schema can declare several messages, and the message path selects one by its
// position: {1, 0} is the first message that is nested in the file's second.
//
// The header is __key_schema_id or __value_schema_id. Like Confluent's readers, ours accepts an id in the header too.

#include <klamm/serdes/schema.h>
#include <klamm/serializer.h>

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::serdes {

enum class WireForm : std::uint8_t { Prefix, Header };

/// The size of the zero byte and the id.
inline constexpr std::size_t kIdSize = 5;

using Guid = std::array<std::byte, 16>;

/// A GUID if it has one, and otherwise a number.
struct SchemaId {
  std::int32_t number = 0;
  std::optional<Guid> guid = {};

  /// Returns "id 7" or "GUID 0b1e...".
  [[nodiscard]] std::string text() const;
  auto operator<=>(const SchemaId&) const = default;
};

/// Views into a record.
struct Frame {
  BytesView idBytes = {};  ///< the first byte, and the id or GUID
  BytesView payload = {};
  std::optional<BytesView> restOfHeader = {};  ///< set in the header form

  [[nodiscard]] SchemaId id() const noexcept;
  /// For Protobuf: reads the message path into `path`, unless that is null, and moves `payload` past it.
  [[nodiscard]] Status takeMessagePath(std::vector<std::int32_t>* path);
};

[[nodiscard]] constexpr std::string_view schemaHeaderName(SerializationRole role) noexcept {
  return role == SerializationRole::Key ? std::string_view("__key_schema_id") : std::string_view("__value_schema_id");
}

/// `header` is the value of the record's last schema header. Fails if the data is in neither form.
[[nodiscard]] Result<Frame> readFrame(std::optional<BytesView> header, BytesView data);
[[nodiscard]] Result<Frame> readFrame(const DeserializationContext& context, BytesView data);

/// The bytes that a writer adds to each record.
struct SchemaTag {
  WireForm form = WireForm::Prefix;
  Bytes bytes = {};

  /// `messagePath` is empty except for Protobuf. The header form fails with RegistryAccessFailed if there is no GUID.
  [[nodiscard]] static Result<SchemaTag> of(const RegisteredSchema& schema, WireForm form,
                                            std::span<const std::int32_t> messagePath);
  /// Removes the role's old schema headers, and then adds the header or appends the prefix. The payload follows.
  void write(SerializationRole role, HeaderList& headers, Bytes& out) const;
};

}  // namespace klamm::serdes
