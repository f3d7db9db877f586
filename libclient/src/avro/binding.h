#pragma once
// Matches a C++ type with a schema.
//
// KLAMM_AVRO_FIELDS and the templates of the public header describe a C++ type as a Shape: its kind, and the names and
// offsets of its members. Binding pairs each of those members with a field of the schema, by name. This happens once,
// so a mismatch is reported before the first record, and encoding and decoding look up no names.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "avro/schema.h"
#include "base/result.h"

namespace klamm::avro {

using Shape = detail::AvroShape;

/// The common pairs of types, for which the loops over fields have a fast path. The C++ type equals the schema's.
/// Ordinal is a 32-bit enum whose values are the symbols' positions.
enum class FastPath : std::uint8_t { None, Null, Bool, Int, Long, Float, Double, String, Ordinal, Choice };

/// Pairs one type of the schema with one C++ type. A Choice is a C++ type with alternatives, such as std::optional or
/// std::variant. `isUnion` means that the schema has a union here. The meaning of the links depends on the kind:
///
///     kind        links                                        position
///     Struct      the schema's fields                          the member's offset
///     Enum        the schema's symbols; null if C++ lacks it   the enumerator's value
///     containers  the item
///     Choice      reading: the matching alternative            its index
///                 writing: all alternatives
///     isUnion     reading: all branches
///                 writing: the matching branch                 its index
///
/// Threading: immutable once bound.
struct Binding {
  /// Threading: value type.
  struct Link {
    const Binding* binding = nullptr;
    std::int64_t position = 0;
  };

  Shape::Kind kind = Shape::Kind::Null;
  bool isUnion = false;
  const Node* node = nullptr;
  const Shape* shape = nullptr;
  std::vector<Link> links = {};
  FastPath fastPath = FastPath::None;
  std::int32_t ticksPerUnit = 1;  ///< more for a chrono type that is finer than the schema's unit
};

enum class Direction : std::uint8_t { Read, Write };

/// Fails with IllegalArgument and the path of the first mismatch.
[[nodiscard]] Result<std::shared_ptr<const detail::AvroBindingState>> bindType(Shape::Describe type,
                                                                               const AvroSchema& schema,
                                                                               Direction direction);

}  // namespace klamm::avro

/// Threading: immutable once bound.
struct klamm::detail::AvroBindingState {
  explicit AvroBindingState(AvroSchema bound) : schema(std::move(bound)) {}

  AvroSchema schema;
  std::map<AvroShape::Describe, AvroShape> shapes;
  std::deque<avro::Binding> bindings;  ///< the root comes first
};
