#pragma once
// Works out how to read data that was written with another schema.
//
// The data follows the writer's schema, but the application expects the reader's. The rules are in the section "Schema
// Resolution" of Avro's specification:
//
//     record   the record and its fields match by name or alias; a field that only the writer has is skipped, and one
//              that only the reader has gets its default
//     enum     symbols match by name; an unknown one becomes the reader's default
//     union    the written branch is read as the reader's closest branch
//     others   int widens to long, float or double, long to float or double, and float to double; string and bytes
//              are interchangeable
//
// Beyond the specification, a time gets the reader's unit and a decimal the reader's scale. A logical type is never
// read as one with another meaning. The compatibility check ignores logical types, as Confluent's does.
//
// A plan applies these rules once. It has one step for each pair of a writer's and a reader's type that data can reach.
// A step that cannot work is kept and marked, because the data may never use it: it may be a union's branch. The
// decoder fails only when it reaches such a step, whereas the compatibility check lists them all.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "avro/schema.h"

namespace klamm::avro {

/// Exact refuses an unknown symbol, which Standard replaces with the enum's default.
enum class Resolution : std::uint8_t { Standard, Exact };

/// How to read one type of the writer as one type of the reader. Threading: immutable once planned.
struct ResolutionStep {
  /// Threading: value type.
  struct Link {
    const ResolutionStep* step = nullptr;  ///< null for a symbol or a skipped field
    std::size_t index = kNone;             ///< the reader's field, branch or symbol
  };

  const Node* writer = nullptr;
  const Node* reader = nullptr;
  AvroType from = AvroType::Null;  ///< the writer's type
  AvroType to = AvroType::Null;    ///< the reader's type
  bool fails = false;
  bool isDirect = false;        ///< neither type is a union, and the step does not fail
  bool changesMeaning = false;  ///< it fails only because of its logical types
  int addedDigits = 0;          ///< how many more digits of a fraction the reader's time or decimal has
  /// One for each of the writer's fields, symbols or branches. Otherwise one, for the items or the reader's branch.
  std::vector<Link> links = {};
  /// The fields that only the reader has. The step reads the default, and is null if there is none.
  std::vector<Link> added = {};
  const ResolutionStep* parent = nullptr;
  std::string_view field = {};  ///< the reader's field that leads here from the parent

  /// Returns why the step fails.
  [[nodiscard]] std::string cause() const;
  /// Returns true if the step fails because of a type's name or meaning. The data is then good, but of another type.
  [[nodiscard]] bool isMismatch() const {
    return changesMeaning || (writer != nullptr && (writer->names || !writer->logicalType.empty()));
  }
};

/// Threading: immutable, so thread-safe.
class ResolutionPlan {
 public:
  ResolutionPlan(AvroSchema writer, AvroSchema reader, Resolution resolution = Resolution::Standard);
  ResolutionPlan(const ResolutionPlan&) = delete;

  [[nodiscard]] const ResolutionStep& root() const { return steps_.front(); }
  /// Returns up to 100 messages. Each pair of types appears once, with its shortest path.
  [[nodiscard]] std::vector<std::string> incompatibilities() const;
  /// Fails with SerializationFailed if any step would change a value's meaning, such as from a date to a timestamp.
  [[nodiscard]] Status checkLogicalTypes() const;

 private:
  const ResolutionStep* stepFor(const Node& writer, const Node& reader, const ResolutionStep* parent,
                                std::string_view field = {});
  void resolve(ResolutionStep& step);
  void resolveFields(ResolutionStep& step);
  ResolutionStep::Link resolveBranch(const Node& writer, const ResolutionStep& step);

  AvroSchema writer_;
  AvroSchema reader_;
  Resolution resolution_;
  std::deque<ResolutionStep> steps_;
  std::map<std::pair<const Node*, const Node*>, const ResolutionStep*> known_;
  std::size_t work_ = 0;
};

/// Returns true if the types are equal, or the specification promotes the first to the second.
[[nodiscard]] bool converts(AvroType from, AvroType to) noexcept;

}  // namespace klamm::avro
