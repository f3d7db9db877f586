#pragma once
// A JSON schema of draft 4 to 2020-12, prepared for comparison.

#include <map>

#include "formats/formats.h"

namespace klamm::formats {

/// What a keyword's value must be.
enum class KeywordKind : std::uint8_t {
  Annotation,  ///< or an unknown keyword
  Definitions,
  Subschema,
  SchemaList,
  SchemaOrList,
  SchemaMap,
  Dependencies,  ///< a map of schemas, or of lists of names
  Types,
  Names,
  List,
  Number,
  NumberOrFlag,
  Flag,
  Text,
  Value
};

[[nodiscard]] KeywordKind kindOfKeyword(std::string_view keyword);
[[nodiscard]] inline bool isSubschema(KeywordKind kind, const JsonTree& value) {
  return kind == KeywordKind::Subschema || (kind == KeywordKind::SchemaOrList && value.type != JsonType::Array);
}
[[nodiscard]] inline bool hasSubschemas(KeywordKind kind) {
  return kind >= KeywordKind::Definitions && kind <= KeywordKind::Dependencies;
}

/// "number" is both Integer and Fraction.
enum TypeBit : std::uint8_t {
  kNull = 1,
  kBoolean = 2,
  kInteger = 4,
  kFraction = 8,
  kString = 16,
  kArray = 32,
  kObject = 64
};
inline constexpr unsigned kNumber = kInteger | kFraction;
inline constexpr unsigned kAllTypes = 127;
inline constexpr std::pair<std::string_view, unsigned> kJsonTypes[] = {
    {"null", kNull},     {"boolean", kBoolean}, {"integer", kInteger}, {"number", kNumber},
    {"string", kString}, {"array", kArray},     {"object", kObject}};

/// Returns the bits for the value of "type", or 0 if it is invalid.
[[nodiscard]] unsigned typeBitsOf(const JsonTree& type);

/// Threading: thread-safe once it is built.
struct JsonSchemaGraph {
  /// The schema comes last, after its imports. Objects are sorted by key. A keyword that its draft ignores has a
  /// zero byte after its name, which makes it an annotation and keeps the order.
  std::vector<JsonTree> documents;
  /// The target for each value of "$ref". A URL that no reference provides has none.
  std::map<const JsonTree*, const JsonTree*> targets;
};

/// Returns the member of a sorted object, or null. `object` may be null, or of another type.
[[nodiscard]] const JsonTree* memberOf(const JsonTree* object, std::string_view key);

[[nodiscard]] std::vector<std::string> compareJsonSchemas(const JsonSchemaGraph& reader, const JsonSchemaGraph& writer);

}  // namespace klamm::formats
