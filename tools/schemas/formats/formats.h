#pragma once
// The parsers behind parseSchema(), and what they share.

#include <utility>

#include "json/json.h"
#include "schemas/formats/parsed_schema.h"
#include "serdes/json_schema.h"

namespace klamm::formats {

using serdes::excerptOf;
using serdes::JsonType;
using ParseResult = Result<std::shared_ptr<const ParsedSchema>>;

[[nodiscard]] ParseResult parseJsonSchema(const serdes::SchemaSource& source);
[[nodiscard]] ParseResult parseProtobuf(const serdes::SchemaSource& source);

/// A comparison reports at most this many changes.
inline constexpr std::size_t kMaxIncompatibilities = 20;

[[nodiscard]] inline std::unexpected<Error> invalidSchema(std::string message) {
  return fail(ErrorCode::IllegalArgument, std::move(message));
}
[[nodiscard]] inline std::unexpected<Error> invalidValue(std::string message) {
  return fail(ErrorCode::SerializationFailed, std::move(message));
}
[[nodiscard]] inline std::unexpected<Error> jsonTooLong(std::size_t maxBytes) {
  return invalidValue("the value's JSON is longer than " + std::to_string(maxBytes) + " bytes");
}

/// Parses a record's key or value.
[[nodiscard]] Result<JsonTree> parseValue(std::string_view json);

inline void appendPayload(std::string_view payload, Bytes& out) {
  const BytesView bytes = asBytes(payload);
  out.insert(out.end(), bytes.begin(), bytes.end());
}

/// The base of formats that have one type per schema. Threading: immutable, so thread-safe.
class SingleTypeSchema : public ParsedSchema {
 public:
  [[nodiscard]] Result<MessagePath> findMessage(std::string_view name) const final {
    if (name.empty()) return MessagePath();
    return invalidSchema("cannot select message '" + std::string(name) + "': only Protobuf schemas have messages");
  }
};

}  // namespace klamm::formats
