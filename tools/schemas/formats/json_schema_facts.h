#pragma once
// The questions that a comparison asks about two JSON schemas, with a limit on the work for all of them.

#include <map>
#include <set>
#include <span>

#include "schemas/formats/json_schema.h"
#include "serdes/json_pattern.h"

namespace klamm::formats {

using Node = const JsonTree*;
/// Schemas that all apply to one value. None means any value.
using Nodes = std::vector<Node>;

inline constexpr std::size_t kMaxSteps = 2'000'000;
inline constexpr std::size_t kBytesPerStep = 64;
inline constexpr int kMaxComparisonDepth = 150;

inline std::span<const JsonTree> itemsOf(Node node) {
  return node ? std::span(node->items) : std::span<const JsonTree>();
}
inline bool isFalse(Node node) { return node && node->type == JsonType::Boolean && node->text == "false"; }
inline bool isTrue(Node node) { return node && node->type == JsonType::Boolean && node->text == "true"; }

/// One alternative of a schema, as a list of parts that all apply. {"minimum": 0, "anyOf": [A, B]} has two shapes: one
/// whose parts are this schema and A, and one with this schema and B. Threading: value type.
struct Shape {
  Nodes parts = {};
  unsigned types = kAllTypes;
  Node value = nullptr;    ///< from "enum" or "const"
  bool fromAnyOf = false;  ///< so it may overlap other shapes

  /// Returns the values of a keyword in all parts.
  [[nodiscard]] Nodes all(std::string_view keyword) const {
    Nodes found;
    for (Node part : parts)
      if (Node member = memberOf(part, keyword)) found.push_back(member);
    return found;
  }
};

/// Answers questions about the parts of two schemas, and caches the answers. Nested alternatives multiply, so it counts
/// all work, and throws Undecidable beyond kMaxSteps. Threading: one thread.
class SchemaFacts {
 public:
  struct Undecidable {
    std::string construct = "schemas this complex";
  };
  struct DepthGuard {
    explicit DepthGuard(int& counter) : depth(counter) {
      ++depth;
      if (depth > kMaxComparisonDepth) throw Undecidable();
    }
    ~DepthGuard() { --depth; }
    int& depth;
  };

  SchemaFacts(const JsonSchemaGraph& reader, const JsonSchemaGraph& writer) : reader_(reader), writer_(writer) {}

  /// Counts one level of recursion while the result lives.
  [[nodiscard]] DepthGuard descend() { return DepthGuard(depth_); }
  /// Counts work, and throws Undecidable if there is too much.
  void countWork(std::size_t steps, std::size_t bytes = 0);
  /// Returns the schema for a value of "$ref", or null.
  [[nodiscard]] Node targetOf(Node ref) const;
  /// Returns a text that is the same for equal values, such as 1 and 1.0.
  std::string canonicalText(const JsonTree& value);
  /// Returns true if an array contains the value.
  bool lists(Node list, const JsonTree& value);
  bool matches(const std::string& pattern, const std::string& text);
  /// Returns true if two schemas, and all that they refer to, differ only in annotations.
  bool same(Node first, Node second);
  /// Returns the shapes of the values that fit one of `shapes` and also `schema`. It may ignore a keyword: the shapes
  /// then cover too many values, which only makes the comparison stricter.
  std::vector<Shape> narrow(std::vector<Shape> shapes, Node schema);
  /// Returns the types that a schema may accept.
  unsigned typesOf(Node schema);

 private:
  using Pairs = std::vector<std::pair<Node, Node>>;

  Nodes constraintsOf(Node schema);
  /// Returns false if two keywords differ, apart from the schemas in them. Adds those to `queue`.
  bool pairUp(const JsonTree& a, const JsonTree& b, Pairs& queue);
  bool sameDocuments();

  const JsonSchemaGraph& reader_;
  const JsonSchemaGraph& writer_;
  std::size_t steps_ = 0;
  std::set<std::pair<Node, Node>> same_;
  std::map<Node, unsigned> types_;
  std::map<Node, std::set<std::string>> lists_;
  std::map<std::string, Result<serdes::JsonPattern>> patterns_;
  int patternBudget_ = serdes::JsonPattern::kBudget / 10;  // the registry compares with many versions
  int depth_ = 0;
};

}  // namespace klamm::formats
