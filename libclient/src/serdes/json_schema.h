#pragma once
// Loads a JSON schema of draft 4 to 2020-12: checks that its keywords are well-formed, and finds the target of each
// "$ref". The validator and the registry's compatibility check both start from the result.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "json/json.h"
#include "serdes/schema_source.h"

namespace klamm::serdes {

using JsonType = JsonTree::Type;

inline constexpr std::size_t kMaxJsonSchemaDepth = 128;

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

/// Threading: thread-safe once it is loaded.
struct JsonSchemaGraph {
  /// Checks that the schema and its imports are well-formed, and links them. Fails with IllegalArgument.
  [[nodiscard]] Status load(JsonTree schema, const std::vector<SchemaSource::Import>& imports);

  /// The schema comes last, after its imports. Objects are sorted by key. A keyword that its draft ignores has a
  /// zero byte after its name, which makes it an annotation and keeps the order.
  std::vector<JsonTree> documents;
  /// The target for each value of "$ref". A URL that no reference provides has none.
  std::map<const JsonTree*, const JsonTree*> targets;
};

/// Returns the member of a sorted object, or null. `object` may be null, or of another type.
[[nodiscard]] const JsonTree* memberOf(const JsonTree* object, std::string_view key);

/// Sorts objects by key, and keeps the last of equal keys.
void sortMembers(JsonTree& value);
/// Returns the start of a value, for a message.
[[nodiscard]] std::string excerptOf(const JsonTree& value);

}  // namespace klamm::serdes
