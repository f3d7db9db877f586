// Writes a bound C++ type or an AvroValue as binary data.

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "avro/binary.h"
#include "avro/codec.h"
#include "base/format.h"

namespace klamm::avro {
namespace {

template <class T>
std::int64_t loadAs(const void* from, bool isSigned) {
  const T value = load<T>(from);
  return isSigned ? value : static_cast<std::int64_t>(static_cast<std::make_unsigned_t<T>>(value));
}

std::int64_t loadInteger(const Shape& shape, const void* from) {
  if (shape.size == 8) return loadAs<std::int64_t>(from, /*isSigned=*/true);
  if (shape.size == 4) return loadAs<std::int32_t>(from, shape.isSigned);
  return shape.size == 2 ? loadAs<std::int16_t>(from, shape.isSigned) : loadAs<std::int8_t>(from, shape.isSigned);
}

/// Returns true if some values of the first type can be written as the second.
bool isWritableAs(AvroType value, const Node& node) {
  if (value == AvroType::String && node.isDecimal()) return false;
  const AvroType schema = node.type;
  const auto are = [&](AvroType a, AvroType b) { return std::min(value, schema) == a && std::max(value, schema) == b; };
  return converts(value, schema) || are(AvroType::Int, AvroType::Long) || are(AvroType::Float, AvroType::Double) ||
         are(AvroType::String, AvroType::Enum) || are(AvroType::Bytes, AvroType::Fixed);
}

bool hasFieldsOf(const Node& record, const AvroValue& value) {
  const auto keys = value.keys();
  return std::all_of(keys.begin(), keys.end(), [&](const std::string& key) { return record.find(key) != kNone; }) &&
         std::all_of(record.fields.begin(), record.fields.end(), [&](const Field& field) {
           return field.defaultJson != nullptr || value.find(field.name) != nullptr;
         });
}

/// Returns 0 if the value does not belong in this branch, 1 if only its type fits, and more for a closer match.
int branchScore(const Node& branch, const AvroValue& value) {
  if (!isWritableAs(value.type(), branch)) return 0;
  if (const std::string_view name = value.typeName(); branch.names && !name.empty()) {
    if (branch.label() == name) return 9;
    if (std::count(branch.aliases.begin(), branch.aliases.end(), name) > 0) return 8;
    return shortName(branch.label()) == shortName(name) ? 7 : 0;
  }
  switch (branch.type) {
    case AvroType::Record:
      if (!hasFieldsOf(branch, value)) return 1;
      return branch.fields.size() == value.size() ? 6 : 5;
    case AvroType::Enum:
      return branch.find(Access::text(value)) != kNone ? 5 : 1;
    case AvroType::Fixed:
      return branch.size == Access::text(value).size() ? 5 : 1;
    case AvroType::Int:
      return std::in_range<std::int32_t>(Access::integer(value)) ? 4 : 1;
    case AvroType::Long:
      return 4;
    case AvroType::Double:
      return 3;
    default:
      return 2;
  }
}

// The fast paths of BinaryOutput::writeEach().

template <class T>
std::byte* putRaw(std::byte* at, T value) {
  std::memcpy(at, &value, sizeof value);
  return at + sizeof value;
}

[[gnu::always_inline]] inline std::byte* putString(std::byte* at, std::string_view text) {
  *at = static_cast<std::byte>(2 * text.size());
  ++at;
  if (text.size() > kShortString) return nullptr;
  const bool isAscii = copyShort(text, at);
  return isAscii ? at + text.size() : nullptr;
}

[[gnu::always_inline]] inline std::byte* putMember(std::byte* at, const Binding* binding, const void* from) {
  for (;;) {
    switch (binding->fastPath) {
      case FastPath::None:
        return nullptr;
      case FastPath::Null:
        return at;
      case FastPath::Bool:
        return putRaw(at, load<bool>(from));
      case FastPath::Int:
        return storeVarint(at, zigzag(load<std::int32_t>(from)));
      case FastPath::Long:
        return storeVarint(at, zigzag(load<std::int64_t>(from)));
      case FastPath::Float:
        return putRaw(at, load<float>(from));
      case FastPath::Double:
        return putRaw(at, load<double>(from));
      case FastPath::String:
        return putString(at, *static_cast<const std::string*>(from));
      case FastPath::Ordinal:
        return load<std::uint32_t>(from) < binding->links.size() ? storeVarint(at, zigzag(load<std::uint32_t>(from)))
                                                                 : nullptr;
      case FastPath::Choice:
        break;
    }
    const auto [held, index] = binding->shape->content(from);
    binding = held == nullptr ? nullptr : binding->links[index].binding;
    if (binding == nullptr || !binding->isUnion) return nullptr;
    at = storeVarint(at, zigzag(binding->links[0].position));
    binding = binding->links[0].binding;
    from = held;
  }
}

/// Returns the branch that has the value's own type, or kNone.
inline std::size_t exactBranch(const Node& node, const AvroValue& value) {
  for (const Node* const& branch : node.children)
    if (branch->type == value.type() && (!branch->names || branch->names == Access::names(value)))
      return static_cast<std::size_t>(&branch - node.children.data());
  return kNone;
}

[[gnu::always_inline]] inline std::byte* putValue(std::byte* at, const Node* node, const AvroValue& value) {
  if (node->type != value.type()) {
    const std::size_t index = node->type == AvroType::Union ? exactBranch(*node, value) : kNone;
    if (index == kNone) return nullptr;
    at = storeVarint(at, 2 * index);
    node = node->children[index];
  }
  switch (value.type()) {
    case AvroType::Null:
      return at;
    case AvroType::Boolean:
      return putRaw(at, Access::integer(value) != 0);
    case AvroType::Int:
      return storeVarint(at, zigzag(static_cast<std::int32_t>(Access::integer(value))));
    case AvroType::Long:
      return storeVarint(at, zigzag(Access::integer(value)));
    case AvroType::Float:
      return putRaw(at, static_cast<float>(Access::real(value)));
    case AvroType::Double:
      return putRaw(at, Access::real(value));
    case AvroType::String:
      return putString(at, Access::text(value));
    case AvroType::Enum:
      return node->names == Access::names(value) ? storeVarint(at, zigzag(Access::integer(value))) : nullptr;
    default:
      return nullptr;
  }
}

class Encoder : public BinaryOutput {
 public:
  using BinaryOutput::BinaryOutput;

  bool write(const Binding* binding, const void* from) {
    if (binding->isUnion) {
      writeLong(binding->links[0].position);
      binding = binding->links[0].binding;
    }
    const Node& node = *binding->node;
    switch (binding->kind) {
      case Kind::Null:
        return true;
      case Kind::Bool:
        return writeRaw(*static_cast<const bool*>(from));
      case Kind::Integer:
        return integer(*binding, loadInteger(*binding->shape, from));
      case Kind::Float:
        return writeReal(node, *static_cast<const float*>(from));
      case Kind::Double:
        return writeReal(node, *static_cast<const double*>(from));
      case Kind::String:
        return writeText(node, *static_cast<const std::string*>(from));
      case Kind::Bytes:
        return writeText(node, asText(*static_cast<const Bytes*>(from)));
      case Kind::Fixed:
        return writeFixed({static_cast<const char*>(from), node.size});
      case Kind::Enum:
        return enumerator(*binding, loadInteger(*binding->shape, from));
      case Kind::Struct:
        return members(*binding, static_cast<const char*>(from));
      case Kind::Vector:
        return vector(*binding, from);
      case Kind::BoolVector:
        return flags(*binding, *static_cast<const std::vector<bool>*>(from));
      case Kind::Map:
        return map(*binding, from);
      case Kind::Choice:
        return alternative(*binding, from);
      case Kind::Value:
        break;
    }
    return write(node, *static_cast<const AvroValue*>(from));
  }

 private:
  using Kind = Shape::Kind;

  bool integer(const Binding& binding, std::int64_t value) {
    if (!binding.shape->isSigned && value < 0) return refuse("the number is out of range for a long");
    if (const std::int64_t ticks = binding.ticksPerUnit; ticks > 1)
      value = value / ticks - (value % ticks < 0 ? 1 : 0);  // towards the past, as in Java
    return writeInteger(*binding.node, value);
  }

  bool enumerator(const Binding& binding, std::int64_t value) {
    for (std::size_t i = 0; i < binding.links.size(); ++i)
      if (binding.links[i].position == value && binding.links[i].binding != nullptr) return writeCount(i);
    return refuse("KLAMM_AVRO_SYMBOLS({}, ...) has no enumerator with this value", binding.shape->name);
  }

  [[gnu::noinline]] bool alternative(const Binding& binding, const void* from) {
    const auto [held, index] = binding.shape->content(from);
    if (held == nullptr) return expected(*binding.node, "a variant without a value");
    return write(binding.links[index].binding, held);
  }

  [[gnu::noinline]] bool members(const Binding& binding, const char* from) {
    const auto fastPath = [from](std::byte* at, const Binding::Link& link) {
      return putMember(at, link.binding, from + link.position);
    };
    const auto slowPath = [&](const Binding::Link& link) {
      const Field& field = binding.node->fields[&link - binding.links.data()];
      return write(link.binding, from + link.position) || inField(field.name);
    };
    return enter() && writeEach(binding.links, fastPath, slowPath) && leave();
  }

  bool openBlock(std::size_t count) { return enter() && (count == 0 || writeCount(count)); }
  bool closeBlock() { return writeCount(0) && leave(); }

  template <class Item>
  bool block(std::size_t count, const Item& item) {
    if (!openBlock(count)) return false;
    for (std::size_t i = 0; i < count; ++i)
      if (!item(i)) return false;
    return closeBlock();
  }

  [[gnu::noinline]] bool vector(const Binding& binding, const void* from) {
    const Binding* item = binding.links[0].binding;
    const Shape::Content content = binding.shape->content(from);
    return block(content.number, [&](std::size_t i) {
      return write(item, static_cast<const char*>(content.data) + i * item->shape->size) || inItem(i);
    });
  }

  [[gnu::noinline]] bool flags(const Binding& binding, const std::vector<bool>& from) {
    return block(from.size(), [&](std::size_t i) {
      const bool flag = from[i];
      return write(binding.links[0].binding, &flag);
    });
  }

  [[gnu::noinline]] bool map(const Binding& binding, const void* from) {
    const auto entry = [&](const std::string& key, const void* value) {
      return (writeUtf8(key) && write(binding.links[0].binding, value)) || inEntry();
    };
    return openBlock(binding.shape->content(from).number) && binding.shape->forEach(from, entry) && closeBlock();
  }

  bool write(const Node& node, const AvroValue& value) {
    if (node.type != value.type()) {
      if (node.type == AvroType::Union) return branch(node, value);
      if (!isWritableAs(value.type(), node)) return wholeNumber(node, value);
    }
    switch (value.type()) {
      case AvroType::Null:
        return true;
      case AvroType::Boolean:
        return writeRaw(Access::integer(value) != 0);
      case AvroType::Int:
      case AvroType::Long:
        return writeInteger(node, Access::integer(value));
      case AvroType::Float:
      case AvroType::Double:
        return writeReal(node, Access::real(value));
      case AvroType::Record:
        return record(node, value);
      case AvroType::Array:
      case AvroType::Map:
        return items(*node.children[0], value);
      default:
        return writeText(node, Access::text(value));
    }
  }

  /// Writes a number such as 2.0 as an int or a long, as Java does outside a union. Refuses any other value.
  [[gnu::cold, gnu::noinline]] bool wholeNumber(const Node& node, const AvroValue& value) {
    const bool isReal = value.type() == AvroType::Float || value.type() == AvroType::Double;
    if (!isReal || (node.type != AvroType::Int && node.type != AvroType::Long)) return mismatch(node, value);
    const double number = Access::real(value);
    const bool fitsLong = number == std::floor(number) && number >= -0x1p63 && number < 0x1p63;
    return fitsLong ? writeInteger(node, static_cast<std::int64_t>(number)) : mismatch(node, value);
  }

  [[gnu::cold, gnu::noinline]] bool mismatch(const Node& node, const AvroValue& value) {
    return expected(node,
                    formatted("{}{}{}", keyword(value.type()), value.typeName().empty() ? "" : " ", value.typeName()));
  }

  [[gnu::noinline]] bool branch(const Node& node, const AvroValue& value) {
    const auto& branches = node.children;
    std::size_t best = exactBranch(node, value);
    if (best != kNone) return writeCount(best) && write(*branches[best], value);
    int most = 0;
    int candidates = 0;
    std::size_t lastBest = kNone;
    for (std::size_t i = 0; i < branches.size(); ++i) {
      const int score = branchScore(*branches[i], value);
      if (score > 0) ++candidates;
      if (score > most) best = i;
      if (score >= most) lastBest = i;
      most = std::max(most, score);
    }
    if (most > 1 && lastBest != best && value.type() == AvroType::Record)
      return refuse("the value fits {} and {}; pass the record's full name to AvroValue::record()",
                    branches[best]->label(), branches[lastBest]->label());
    // A single candidate gives the better message. Of several that do not fit, none is the right one.
    if (most <= 1 && candidates != 1) return mismatch(node, value);
    return writeCount(best) && write(*branches[best], value);
  }

  [[gnu::noinline]] bool items(const Node& item, const AvroValue& value) {
    const auto values = value.items();
    if (value.type() == AvroType::Array)
      return block(values.size(), [&](std::size_t i) { return write(item, values[i]) || inItem(i); });
    const auto keys = value.keys();
    return block(keys.size(),
                 [&](std::size_t i) { return (writeUtf8(keys[i]) && write(item, values[i])) || inEntry(); });
  }

  [[gnu::noinline]] bool record(const Node& node, const AvroValue& value) {
    if (!enter()) return false;
    const auto& names = Access::names(value);
    if (names != node.names && (!names || names->keys != node.names->keys)) return fieldsByName(node, value) && leave();
    const AvroValue* next = value.items().data();
    const auto fastPath = [&](std::byte* at, const Field& field) {
      const AvroValue* item = next++;
      return putValue(at, field.type, *item);
    };
    const auto slowPath = [&](const Field& field) { return write(*field.type, next[-1]) || inField(field.name); };
    return writeEach(node.fields, fastPath, slowPath) && leave();
  }

  [[gnu::noinline]] bool fieldsByName(const Node& node, const AvroValue& value) {
    std::vector<const AvroValue*> values(node.fields.size());
    for (std::size_t i = 0; i < value.size(); ++i) {
      const std::size_t index = node.findOrAlias(value.keys()[i]);
      if (index == kNone) return unknown(node, value.keys()[i]);
      if (values[index] != nullptr) {
        refuse("the field has two values");
        return inField(node.fields[index].name);
      }
      values[index] = &value.items()[i];
    }
    for (std::size_t i = 0; i < values.size(); ++i) {
      const Field& field = node.fields[i];
      if (values[i] == nullptr) {
        if (!absent(field)) return false;
      } else if (!write(*field.type, *values[i])) {
        return inField(field.name);
      }
    }
    return true;
  }

  /// As in Java, a field without a default is null if its type allows that.
  bool absent(const Field& field) {
    if (field.defaultJson != nullptr) return writeFixed(asText(field.defaultBytes));
    const std::size_t null = field.type->type == AvroType::Union ? field.type->find("null") : kNone;
    return null != kNone ? writeCount(null) : missing(field);
  }
};

}  // namespace

Status encode(const Binding& binding, const void* value, Bytes& out) {
  Encoder encoder(out);
  const bool isWritten = encoder.write(&binding, value);
  return encoder.finish(isWritten, *binding.node);
}

}  // namespace klamm::avro
