#pragma once
// One interface to Avro, Protobuf and JSON Schema, for the registry and the tools. The registry prints a schema to see
// whether it already has it, and compares it with older versions. The tools convert records to and from JSON.
// An error's context() is a complete message for the user.

#include <klamm/bytes.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "avro/json_style.h"
#include "base/result.h"
#include "serdes/schema_source.h"

namespace klamm::formats {

/// The position of a Protobuf message in its file, such as {0} for the first. Empty for the other formats.
/// As in Java, only `message` declarations count. Map entries and groups follow them.
using MessagePath = std::vector<std::int32_t>;

using AvroStyle = avro::JsonStyle;

/// Threading: immutable, so thread-safe.
class ParsedSchema {
 public:
  virtual ~ParsedSchema() = default;

  /// Returns the text that the registry stores and compares. White space does not affect it. `normalize` also removes
  /// differences in the order of attributes.
  [[nodiscard]] virtual std::string text(bool normalize) const = 0;
  /// Returns a text that stays the same if a Java client parses the schema and prints it again.
  [[nodiscard]] virtual std::string identity() const { return text(/*normalize=*/false); }
  /// Returns the text for ?format=serialized: a descriptor in base64 for Protobuf, and otherwise text(false).
  [[nodiscard]] virtual std::string serialized() const { return text(/*normalize=*/false); }
  /// Returns why this schema cannot read all data of `writer`, which has the same type. Each entry names a path and
  /// the change. Empty means compatible.
  [[nodiscard]] virtual std::vector<std::string> incompatibilities(const ParsedSchema& writer) const = 0;

  /// Finds a Protobuf message by its name. An empty name selects the first, and is the only one for other formats.
  [[nodiscard]] virtual Result<MessagePath> findMessage(std::string_view name) const = 0;
  /// Returns the name for the subject strategies: a full name or a JSON schema's title. Empty if there is none.
  [[nodiscard]] virtual std::string recordName(const MessagePath& message) const = 0;
  /// Clients disagree about a Protobuf message path: Go's counts map entries and groups at their places, and Java's
  /// does not. Returns the message that the path means to Go's client, or nothing if that is the same as recordName().
  [[nodiscard]] virtual std::string otherRecordName(const MessagePath& /*message*/) const { return {}; }
  /// Converts a payload, without id and message path, to one line of JSON. Fails if that exceeds `maxBytes`.
  [[nodiscard]] virtual Result<std::string> toJson(BytesView payload, const MessagePath& message,
                                                   std::size_t maxBytes) const = 0;
  /// Appends the payload for a JSON value. A failure names the field's path. JSON Schema is not validated.
  [[nodiscard]] virtual Status fromJson(std::string_view json, const MessagePath& message, Bytes& out) const = 0;
};

/// Fails with IllegalArgument if the schema is invalid, or if Klamm was built without its format.
[[nodiscard]] Result<std::shared_ptr<const ParsedSchema>> parseSchema(const serdes::SchemaSource& source);
/// Parses a schema that a registry has accepted. Some registries do not check Avro's names and defaults.
[[nodiscard]] Result<std::shared_ptr<const ParsedSchema>> parseRegisteredSchema(const serdes::SchemaSource& source,
                                                                                AvroStyle style = AvroStyle::Readable);

}  // namespace klamm::formats
