#pragma once
// Calls of ParsedSchema that return their result or their error as text, for tables.

#include <gmock/gmock.h>

#include <stdexcept>

#include "schemas/formats/parsed_schema.h"

namespace klamm::formats::test {

using testing::HasSubstr;
using Parsed = std::shared_ptr<const ParsedSchema>;
using Imports = std::vector<serdes::SchemaSource::Import>;
using Table = std::initializer_list<std::pair<std::string, std::string>>;

inline Parsed parsed(SchemaType type, const std::string& text, const Imports& imports = {}) {
  const auto schema = parseSchema({type, text, imports});
  if (!schema) throw std::invalid_argument(schema.error().message() + " in " + text.substr(0, 500));
  return *schema;
}

inline std::string refusal(SchemaType type, const std::string& text) {
  const auto schema = parseSchema({type, text});
  return schema ? "accepted" : std::string(schema.error().context());
}

inline std::string decoded(const Parsed& schema, std::string_view payload, std::size_t maxBytes = 1 << 20) {
  const auto json = schema->toJson(asBytes(payload), {}, maxBytes);
  return json ? *json : std::string(json.error().context());
}

inline std::string encoded(const Parsed& schema, std::string_view json) {
  Bytes out{std::byte{1}};  // must be kept
  const Status status = schema->fromJson(json, {}, out);
  return std::string(status ? asText(out).substr(1) : std::string_view(status.error().context()));
}

inline std::string verdict(const Parsed& reader, const Parsed& writer) {
  std::string all;
  for (const std::string& problem : reader->incompatibilities(*writer)) all += problem + '\n';
  return all.empty() ? "OK" : all;
}

struct Change {
  const char* before;
  const char* after;
  const char* backward;  ///< a part of the verdict with `after` as the reader
  const char* forward;
};

inline void expectVerdicts(const Change& change, const Parsed& before, const Parsed& after) {
  EXPECT_THAT(verdict(after, before), HasSubstr(change.backward)) << change.before << " -> " << change.after;
  EXPECT_THAT(verdict(before, after), HasSubstr(change.forward)) << change.before << " <- " << change.after;
}

/// Repeats a text. '%' becomes the number of the repetition, and '^' the next number.
inline std::string times(int count, std::string_view text) {
  std::string out;
  for (int i = 0; i < count; ++i)
    for (const char c : text) out += c == '%' || c == '^' ? std::to_string(i + int{c == '^'}) : std::string(1, c);
  return out;
}

}  // namespace klamm::formats::test
