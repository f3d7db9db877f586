#pragma once
// A parsed schema is a graph of nodes. Named types are shared and may form cycles, so a walk that follows them must
// remember the nodes that it has seen, or count its depth and work.

#include <klamm/serdes/avro_codec.h>

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "json/json.h"

namespace klamm::avro {

inline constexpr std::size_t kNone = static_cast<std::size_t>(-1);

struct Node;

/// A field of a record. Its default is encoded once, so the decoder reads it like any other data.
/// Threading: immutable after parsing.
struct Field {
  std::string_view name;
  const Node* type = nullptr;
  const JsonTree* json = nullptr;
  const JsonTree* defaultJson = nullptr;  ///< null without a valid default
  Bytes defaultBytes = {};
  std::vector<std::string> aliases = {};
};

/// One type in a schema. Its views point into the parsed JSON, which AvroSchemaState owns.
/// Threading: immutable after parsing.
struct Node {
  AvroType type = AvroType::Null;
  bool isImported = false;
  std::shared_ptr<detail::AvroNames> names;  ///< only for named types; the keys are the fields or symbols
  std::vector<Field> fields;
  std::vector<const Node*> children;  ///< a union's branches, or the item type of an array or map
  std::size_t size = 0;               ///< of a fixed type
  std::size_t defaultSymbol = kNone;
  std::vector<std::string> aliases;  ///< full names
  std::string_view logicalType;
  int precision = 0;  ///< only for a valid decimal
  int scale = 0;
  std::map<std::string_view, std::size_t> positions;
  const JsonTree* json = nullptr;

  [[nodiscard]] bool isDecimal() const noexcept { return precision > 0; }
  /// Returns the full name, or the type's keyword. It identifies a union's branch.
  [[nodiscard]] std::string_view label() const noexcept;
  /// Returns the position of a field, a symbol or a branch's label, or kNone.
  [[nodiscard]] std::size_t find(std::string_view name) const;
  /// Like find(), but also tries the fields' aliases.
  [[nodiscard]] std::size_t findOrAlias(std::string_view name) const;
  /// Returns a short text for messages, such as "enum shop.Size" or "[null, string]".
  [[nodiscard]] std::string describe() const;
};

/// Returns true if the types have the same names, encoding and logical types. Ignores defaults and other attributes.
[[nodiscard]] bool isSameType(const Node& first, const Node& second);
[[nodiscard]] bool isPrimitiveName(std::string_view name);
[[nodiscard]] std::string_view keyword(AvroType type) noexcept;
/// Splits a full name.
[[nodiscard]] std::string_view shortName(std::string_view fullName) noexcept;
[[nodiscard]] std::string_view namespaceOf(std::string_view fullName) noexcept;
/// Returns the start of untrusted text in quotes, for a message.
[[nodiscard]] std::string excerpt(std::string_view text);

}  // namespace klamm::avro

namespace klamm::detail {

/// Threading: immutable after parsing.
struct AvroSchemaState {
  std::deque<JsonTree> documents;
  std::deque<avro::Node> nodes;
  std::map<std::string_view, std::size_t> named;  ///< positions in `nodes`
  const avro::Node* root = nullptr;
  std::string fullName;
};

/// Opens the public classes to the codec. Threading: stateless.
struct AvroAccess {
  static const AvroSchemaState& state(const AvroSchema& schema) { return *schema.state_; }
  static const avro::Node& root(const AvroSchema& schema) { return *schema.state_->root; }
  static AvroSchema schema(std::shared_ptr<const AvroSchemaState> state) {
    AvroSchema result;
    result.state_ = std::move(state);
    return result;
  }

  static auto& type(AvroValue& value) { return value.type_; }
  static auto& integer(auto& value) { return value.integer_; }
  static auto& real(auto& value) { return value.real_; }
  static auto& text(auto& value) { return value.text_; }
  static auto& items(auto& value) { return value.items_; }
  static auto& names(auto& value) { return value.names_; }
};

}  // namespace klamm::detail

namespace klamm::avro {
using Access = detail::AvroAccess;
}
