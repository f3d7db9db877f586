#include "avro/binding.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "avro/binary.h"
#include "base/format.h"

namespace klamm::avro {
namespace {

std::string describeShape(const Shape& shape) {
  static constexpr std::string_view kNames[] = {"an empty std::optional, pointer or std::monostate",
                                                "bool",
                                                "",
                                                "float",
                                                "double",
                                                "std::string",
                                                "klamm::Bytes",
                                                "",
                                                "enum ",
                                                "struct ",
                                                "std::vector",
                                                "std::vector",
                                                "a map",
                                                "any alternative of the C++ type",
                                                "AvroValue"};
  if (shape.kind == Shape::Kind::Fixed) return formatted("a std::array of {} bytes", shape.size);
  if (shape.kind != Shape::Kind::Integer)
    return formatted("{}{}", kNames[static_cast<std::size_t>(shape.kind)], shape.name);
  if (!shape.name.empty()) return formatted("the std::chrono type for {}", shape.name);
  return formatted("std::{}int{}_t", shape.isSigned ? "" : "u", shape.size * 8);
}

bool hasSameName(const Node& node, const Shape& shape) {
  const auto matches = [&](std::string_view name) {
    return shortName(name) == shape.name.substr(shape.name.rfind(':') + 1);
  };
  return matches(node.label()) || std::any_of(node.aliases.begin(), node.aliases.end(), matches);
}

/// Returns the position of the field or symbol that a member stands for, or kNone.
std::size_t positionOf(const Node& node, std::string_view member) {
  const std::size_t index = node.findOrAlias(member);
  return index == kNone && member.ends_with('_') ? node.findOrAlias(member.substr(0, member.size() - 1)) : index;
}

/// Returns how many ticks of a chrono type make one unit of the node. Returns 0 if the chrono type is coarser or has
/// another meaning.
std::int32_t ticksPerUnit(const Node& node, const Shape& chrono) {
  if (chrono.name == node.logicalType) return 1;
  const std::string_view meaning = chrono.name.substr(0, chrono.name.rfind('-') + 1);
  if (meaning.empty() || !node.logicalType.starts_with(meaning)) return 0;
  const std::string_view unit = std::string_view(node.logicalType).substr(meaning.size());
  if (chrono.name.ends_with("nanos") && unit == "millis") return 1'000'000;
  if (chrono.name.ends_with("nanos") && unit == "micros") return 1000;
  return chrono.name.ends_with("micros") && unit == "millis" ? 1000 : 0;
}

FastPath fastPathOf(const Binding& binding) {
  using Kind = Shape::Kind;
  const auto pathIf = [&](Kind kind, FastPath fastPath, bool holds = true) {
    return binding.kind == kind && holds ? fastPath : FastPath::None;
  };
  const Shape& shape = *binding.shape;
  const auto& links = binding.links;
  const auto isOrdinal = [&](const Binding::Link& link) {
    return link.binding != nullptr && link.position == &link - links.data();
  };
  switch (binding.node->type) {
    case AvroType::Null:
      return pathIf(Kind::Null, FastPath::Null);
    case AvroType::Boolean:
      return pathIf(Kind::Bool, FastPath::Bool);
    case AvroType::Int:
      return pathIf(Kind::Integer, FastPath::Int, shape.isSigned && shape.size == 4);
    case AvroType::Long:
      return pathIf(Kind::Integer, FastPath::Long, shape.isSigned && shape.size == 8 && binding.ticksPerUnit == 1);
    case AvroType::Float:
      return pathIf(Kind::Float, FastPath::Float);
    case AvroType::Double:
      return pathIf(Kind::Double, FastPath::Double);
    case AvroType::String:
      return pathIf(Kind::String, FastPath::String);
    case AvroType::Enum:
      return pathIf(Kind::Enum, FastPath::Ordinal,
                    shape.size == 4 && std::all_of(links.begin(), links.end(), isOrdinal));
    case AvroType::Union:
      return pathIf(Kind::Choice, FastPath::Choice);
    default:
      return FastPath::None;
  }
}

/// Builds the bindings of a schema and a C++ type. It remembers each pair, so that recursive types end.
class Binder : public Traversal {
 public:
  Binder(detail::AvroBindingState& state, Direction direction) : state_(state), direction_(direction) {}

  /// Binds the type of a field, of an item or of the root. Returns null after a failure.
  const Binding* bind(const Node& node, Shape::Describe type) {
    const Shape& shape = shapeOf(type);
    const auto isAmbiguous = [&](AvroType named, Kind kind) {
      return count(shape, kind) > 1 || std::count_if(node.children.begin(), node.children.end(),
                                                     [&](const Node* branch) { return branch->type == named; }) > 1;
    };
    return bind(
        node, shape,
        {.records = isAmbiguous(AvroType::Record, Kind::Struct), .enums = isAmbiguous(AvroType::Enum, Kind::Enum)});
  }

 private:
  using Kind = Shape::Kind;
  /// A struct or an enum may have another name than its Avro type. Only if a union or a variant has several candidates
  /// do the names have to match, because nothing else tells them apart.
  struct MatchByName {
    bool records;
    bool enums;
  };

  const Shape& shapeOf(Shape::Describe type) {
    const auto [entry, isNew] = state_.shapes.try_emplace(type);
    if (isNew) type(entry->second);
    return entry->second;
  }

  int count(const Shape& shape, Kind kind) {
    if (shape.kind != Kind::Choice) return shape.kind == kind ? 1 : 0;
    int total = 0;
    for (const Shape::Member& member : shape.members) total += count(shapeOf(member.describe), kind);
    return total;
  }

  /// Returns 0 if the types do not match, and otherwise more for a closer match. Ignores fields and items.
  int fit(const Node& node, const Shape& shape, MatchByName byName) {
    const auto is = [&](AvroType type, int score = 9) { return node.type == type ? score : 0; };
    const bool reads = direction_ == Direction::Read;
    switch (shape.kind) {
      case Kind::Null:
        return is(AvroType::Null);
      case Kind::Bool:
        return is(AvroType::Boolean);
      case Kind::Integer: {
        if (!shape.name.empty()) {
          const std::int32_t ticks = ticksPerUnit(node, shape);
          if (ticks == 0) return 0;
          // In a variant, a plain integer is closer than a time of another unit.
          const int score = ticks == 1 ? 10 : 4;
          return is(AvroType::Int, score) + is(AvroType::Long, score);
        }
        const int promoted = reads ? 0 : is(AvroType::Double, 3) + is(AvroType::Float, 2);
        if (shape.size == 8 || (shape.size == 4 && !shape.isSigned))
          return is(AvroType::Long) + is(AvroType::Int, 5) + promoted;
        return is(AvroType::Int) + is(AvroType::Long, reads ? 0 : 5) + promoted;
      }
      case Kind::Float:
        return is(AvroType::Float) + is(AvroType::Double, reads ? 0 : 5);
      case Kind::Double:
        return is(AvroType::Double) + is(AvroType::Float, 5);
      case Kind::String:
        return is(AvroType::String) + is(AvroType::Enum, 5) + is(AvroType::Bytes, node.isDecimal() ? 0 : 3);
      case Kind::Bytes:
        return is(AvroType::Bytes) + is(AvroType::Fixed, 5) + is(AvroType::String, 3);
      case Kind::Fixed:
        return node.size == shape.size ? is(AvroType::Fixed) : 0;
      case Kind::Enum:
        return !byName.enums || hasSameName(node, shape) ? is(AvroType::Enum) : 0;
      case Kind::Struct:
        return !byName.records || hasSameName(node, shape) ? is(AvroType::Record) : 0;
      case Kind::Vector:
      case Kind::BoolVector:
        return is(AvroType::Array);
      case Kind::Map:
        return is(AvroType::Map);
      case Kind::Value:
        return 1;
      case Kind::Choice:
        break;
    }
    int best = 0;
    for (const Shape::Member& member : shape.members)
      best = std::max(best, fit(node, shapeOf(member.describe), byName));
    return best;
  }

  bool canWrite(const Node& node, const Shape& shape, MatchByName byName) {
    if (node.type != AvroType::Union) return fit(node, shape, byName) > 0;
    return std::any_of(node.children.begin(), node.children.end(),
                       [&](const Node* branch) { return fit(*branch, shape, byName) > 0; });
  }

  bool mismatch(const Binding& binding, MatchByName byName) {
    return refuse("the schema's {} does not match {}{}", binding.node->describe(), describeShape(*binding.shape),
                  byName.records || byName.enums ? "; in this union, structs and enums match by name" : "");
  }

  const Binding* bind(const Node& node, const Shape& shape, MatchByName byName) {
    const Binding*& known = known_[{&node, &shape, byName.records, byName.enums}];
    if (known != nullptr) return known;
    Binding& binding =
        state_.bindings.emplace_back(Binding{.kind = shape.kind, .isUnion = false, .node = &node, .shape = &shape});
    known = &binding;
    if (!fill(binding, byName)) return nullptr;
    binding.fastPath = fastPathOf(binding);
    return known;
  }

  static bool link(Binding& parent, const Binding* child, std::size_t position = 0) {
    parent.links.push_back({child, static_cast<std::int64_t>(position)});
    return child != nullptr;
  }

  bool fill(Binding& binding, MatchByName byName) {
    const Node& node = *binding.node;
    const Shape& shape = *binding.shape;
    if (shape.kind == Kind::Value) return true;
    if (shape.kind == Kind::Choice && direction_ != Direction::Read) return allAlternatives(binding, byName);
    binding.isUnion = node.type == AvroType::Union;
    if (binding.isUnion && direction_ == Direction::Read) return allBranches(binding, byName);
    if (binding.isUnion || shape.kind == Kind::Choice) return closest(binding, byName);
    if (fit(node, shape, byName) == 0) return mismatch(binding, byName);
    if (shape.kind == Kind::Integer && !shape.name.empty()) binding.ticksPerUnit = ticksPerUnit(node, shape);
    if (shape.kind == Kind::Struct || shape.kind == Kind::Enum) return enter() && members(binding) && leave();
    if (shape.members.empty()) return true;
    const Binding* item = bind(*node.children[0], shape.members[0].describe);
    if (!link(binding, item)) return inPart("[]");
    return true;
  }

  bool allBranches(Binding& binding, MatchByName byName) {
    for (const Node* branch : binding.node->children)
      if (!link(binding, bind(*branch, *binding.shape, byName))) return false;
    return true;
  }

  bool allAlternatives(Binding& binding, MatchByName byName) {
    if (!canWrite(*binding.node, *binding.shape, byName)) return mismatch(binding, byName);
    for (const Shape::Member& member : binding.shape->members)
      if (!link(binding, bind(*binding.node, shapeOf(member.describe), byName))) return false;
    return true;
  }

  /// Picks the branch to write, or the alternative to read into.
  bool closest(Binding& binding, MatchByName byName) {
    const auto node = [&](std::size_t i) { return binding.isUnion ? binding.node->children[i] : binding.node; };
    const auto shape = [&](std::size_t i) {
      return binding.isUnion ? binding.shape : &shapeOf(binding.shape->members[i].describe);
    };
    std::vector<int> scores(binding.isUnion ? binding.node->children.size() : binding.shape->members.size());
    for (std::size_t i = 0; i < scores.size(); ++i) scores[i] = fit(*node(i), *shape(i), byName);
    const auto best = std::max_element(scores.begin(), scores.end());
    if (best == scores.end() || *best == 0) return mismatch(binding, byName);
    const auto index = static_cast<std::size_t>(best - scores.begin());
    if (node(index)->type != AvroType::Null && std::count(best, scores.end(), *best) > 1)
      return refuse("the schema's {} matches the C++ type in more than one way; use AvroValue here",
                    binding.node->describe());
    return link(binding, bind(*node(index), *shape(index), byName), index);
  }

  bool members(Binding& binding) {
    const Node& node = *binding.node;
    const bool isEnum = node.type == AvroType::Enum;
    binding.links.resize(node.names->keys.size());
    for (const Shape::Member& member : binding.shape->members) {
      const std::size_t index = positionOf(node, member.name);
      if (index == kNone && isEnum && direction_ == Direction::Read) continue;
      if (index == kNone) return unknown(node, member.name);
      if (binding.links[index].binding != nullptr)
        return refuse("two members of {} match {}", describeShape(*binding.shape), excerpt(node.names->keys[index]));
      binding.links[index] = {isEnum ? &binding : bind(*node.fields[index].type, member.describe), member.position};
      if (binding.links[index].binding == nullptr) return inField(node.fields[index].name);
    }
    for (std::size_t i = 0; i < binding.links.size(); ++i) {
      if (binding.links[i].binding != nullptr) continue;
      if (isEnum && direction_ == Direction::Read)
        return refuse("KLAMM_AVRO_SYMBOLS({}, ...) lacks the symbol {}", binding.shape->name, node.names->keys[i]);
      if (!isEnum) {
        refuse("KLAMM_AVRO_FIELDS({}, ...) lacks this field", binding.shape->name);
        return inField(node.fields[i].name);
      }
    }
    return true;
  }

  detail::AvroBindingState& state_;
  Direction direction_;
  std::map<std::tuple<const Node*, const Shape*, bool, bool>, const Binding*> known_;
};

}  // namespace

Result<std::shared_ptr<const detail::AvroBindingState>> bindType(Shape::Describe type, const AvroSchema& schema,
                                                                 Direction direction) {
  auto state = std::make_shared<detail::AvroBindingState>(schema);
  Binder binder(*state, direction);
  if (binder.bind(Access::root(schema), type) == nullptr)
    return binder.failure(Access::root(schema), ErrorCode::IllegalArgument);
  return state;
}

}  // namespace klamm::avro
