#pragma once
// Describes C++ types to the Avro codec, which is compiled into the library.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/serdes/avro_value.h>

#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace klamm {
namespace detail {

/// The layout and operations of one C++ type. Threading: immutable once described.
struct AvroShape {
  enum class Kind : std::uint8_t {
    Null,
    Bool,
    Integer,
    Float,
    Double,
    String,
    Bytes,
    Fixed,
    Enum,
    Struct,
    Vector,
    BoolVector,
    Map,
    Choice,
    Value
  };
  /// Shapes refer to each other through functions, because types may be recursive.
  using Describe = void (*)(AvroShape&);
  using Visitor = std::function<bool(const std::string&, const void*)>;
  /// A field, an enumerator, an alternative or a container's item. Threading: value type.
  struct Member {
    Describe describe = nullptr;
    std::string_view name = {};
    std::int64_t position = 0;  ///< a field's offset or an enumerator's value
  };
  /// A vector's items and size, a map's size, or a choice's value and index. Threading: value type.
  struct Content {
    const void* data;
    std::size_t number;
  };

  Kind kind = Kind::Null;
  bool isSigned = false;
  std::size_t size = 0;
  std::string_view name = {};  ///< of a struct or an enum; for a chrono type, its logical type
  std::vector<Member> members = {};
  Content (*content)(const void*) = nullptr;
  void* (*prepare)(void*, std::size_t) = nullptr;  ///< resizes a vector, clears a map or selects an alternative
  void* (*insert)(void*, std::string_view) = nullptr;
  bool (*forEach)(const void*, const Visitor&) = nullptr;
};

/// Finds the macros' functions in T's namespace, but not those of a base class. Threading: stateless.
template <class T>
struct AvroTag {};

template <class T>
void describeAvro(AvroShape& shape);

template <class T, template <class...> class Template>
inline constexpr bool kIsInstance = false;
template <template <class...> class Template, class... Arguments>
inline constexpr bool kIsInstance<Template<Arguments...>, Template> = true;

template <class T>
constexpr std::string_view avroLogicalType() {
  using namespace std::chrono;
  if (std::same_as<T, sys_days>) return "date";
  if (std::same_as<T, milliseconds>) return "time-millis";
  if (std::same_as<T, microseconds>) return "time-micros";
  if (std::same_as<T, sys_time<milliseconds>>) return "timestamp-millis";
  if (std::same_as<T, sys_time<microseconds>>) return "timestamp-micros";
  if (std::same_as<T, sys_time<nanoseconds>>) return "timestamp-nanos";
  if (std::same_as<T, local_time<milliseconds>>) return "local-timestamp-millis";
  if (std::same_as<T, local_time<microseconds>>) return "local-timestamp-micros";
  if (std::same_as<T, local_time<nanoseconds>>) return "local-timestamp-nanos";
  return {};
}

template <class T>
void describeAvroVector(AvroShape& shape) {
  shape.kind = AvroShape::Kind::Vector;
  shape.members = {{&describeAvro<typename T::value_type>}};
  shape.content = [](const void* self) {
    return AvroShape::Content{static_cast<const T*>(self)->data(), static_cast<const T*>(self)->size()};
  };
  shape.prepare = [](void* self, std::size_t size) -> void* {
    static_cast<T*>(self)->resize(size);
    return static_cast<T*>(self)->data();
  };
}

template <class T>
void describeAvroMap(AvroShape& shape) {
  static_assert(std::same_as<typename T::key_type, std::string>, "the keys of an Avro map must be std::string");
  shape.kind = AvroShape::Kind::Map;
  shape.members = {{&describeAvro<typename T::mapped_type>}};
  shape.content = [](const void* self) { return AvroShape::Content{self, static_cast<const T*>(self)->size()}; };
  shape.prepare = [](void* self, std::size_t) {
    static_cast<T*>(self)->clear();
    return self;
  };
  shape.insert = [](void* self, std::string_view key) -> void* { return &(*static_cast<T*>(self))[std::string(key)]; };
  shape.forEach = [](const void* self, const AvroShape::Visitor& visit) {
    for (const auto& entry : *static_cast<const T*>(self))
      if (!visit(entry.first, &entry.second)) return false;
    return true;
  };
}

template <class T, class Item = std::remove_reference_t<decltype(*std::declval<T&>())>>
void describeAvroNullable(AvroShape& shape) {
  shape.kind = AvroShape::Kind::Choice;
  shape.members = {{&describeAvro<std::monostate>}, {&describeAvro<Item>}};
  shape.content = [](const void* self) {
    const T& value = *static_cast<const T*>(self);
    return value ? AvroShape::Content{&*value, 1} : AvroShape::Content{self, 0};
  };
  shape.prepare = [](void* self, std::size_t index) -> void* {
    T& value = *static_cast<T*>(self);
    if (index == 0) {
      value.reset();
      return self;
    }
    if constexpr (kIsInstance<T, std::optional>) {
      if (!value) value.emplace();
    } else {
      value = std::make_unique<Item>();  // others may share the old item
    }
    return &*value;
  };
}

template <class T, std::size_t... Index>
void describeAvroVariant(AvroShape& shape, std::index_sequence<Index...>) {
  shape.kind = AvroShape::Kind::Choice;
  shape.members = {AvroShape::Member{&describeAvro<std::variant_alternative_t<Index, T>>}...};
  shape.content = [](const void* self) {
    const T* value = static_cast<const T*>(self);
    const void* held = nullptr;
    const auto get = [&]<std::size_t Alternative>(std::index_sequence<Alternative>) {
      if (value->index() == Alternative) held = std::get_if<Alternative>(value);
    };
    (get(std::index_sequence<Index>()), ...);
    return AvroShape::Content{held, value->index()};
  };
  shape.prepare = [](void* self, std::size_t index) {
    void* held = nullptr;
    const auto create = [&]<std::size_t Alternative>(std::index_sequence<Alternative>) {
      if (index == Alternative) held = &static_cast<T*>(self)->template emplace<Alternative>();
    };
    (create(std::index_sequence<Index>()), ...);
    return held;
  };
}

template <class T>
void describeAvro(AvroShape& shape) {
  using Kind = AvroShape::Kind;
  shape.size = sizeof(T);
  if constexpr (requires { klammDescribeAvro(AvroTag<T>(), shape); }) {
    klammDescribeAvro(AvroTag<T>(), shape);
  } else if constexpr (std::same_as<T, std::monostate>) {
    shape.kind = Kind::Null;
  } else if constexpr (std::same_as<T, bool>) {
    shape.kind = Kind::Bool;
  } else if constexpr ((std::integral<T> && sizeof(T) <= 8) || !avroLogicalType<T>().empty()) {
    shape.kind = Kind::Integer;
    shape.isSigned = !std::is_unsigned_v<T>;
    shape.name = avroLogicalType<T>();
  } else if constexpr (std::same_as<T, float> || std::same_as<T, double>) {
    shape.kind = std::same_as<T, float> ? Kind::Float : Kind::Double;
  } else if constexpr (std::same_as<T, std::string> || std::same_as<T, Bytes>) {
    shape.kind = std::same_as<T, Bytes> ? Kind::Bytes : Kind::String;
  } else if constexpr (std::same_as<T, std::array<std::byte, sizeof(T)>> ||
                       std::same_as<T, std::array<std::uint8_t, sizeof(T)>>) {
    shape.kind = Kind::Fixed;
  } else if constexpr (std::same_as<T, AvroValue>) {
    shape.kind = Kind::Value;
  } else if constexpr (std::same_as<T, std::vector<bool>>) {
    shape.kind = Kind::BoolVector;
    shape.members = {{&describeAvro<bool>}};
  } else if constexpr (kIsInstance<T, std::vector>) {
    describeAvroVector<T>(shape);
  } else if constexpr (requires { typename T::mapped_type; }) {
    describeAvroMap<T>(shape);
  } else if constexpr (kIsInstance<T, std::optional> || kIsInstance<T, std::unique_ptr> ||
                       kIsInstance<T, std::shared_ptr>) {
    describeAvroNullable<T>(shape);
  } else if constexpr (kIsInstance<T, std::variant>) {
    describeAvroVariant<T>(shape, std::make_index_sequence<std::variant_size_v<T>>());
  } else {
    static_assert(sizeof(T) == 0,
                  "this type has no Avro form: use KLAMM_AVRO_FIELDS for a struct or KLAMM_AVRO_SYMBOLS for an enum, "
                  "in the type's namespace");
  }
}

template <class T>
AvroShape::Member avroField(std::string_view name, const void* owner, T& field) {
  return {&describeAvro<T>, name, reinterpret_cast<const char*>(&field) - static_cast<const char*>(owner)};
}

}  // namespace detail
}  // namespace klamm

// Each scan of the text expands one more argument, and the nested calls cause over 300 scans.
#define KLAMM_AVRO_EACH_(apply, ...) __VA_OPT__(KLAMM_AVRO_SCAN4_(KLAMM_AVRO_STEP_(apply, __VA_ARGS__, )))
#define KLAMM_AVRO_STEP_(apply, first, ...) \
  apply(first) __VA_OPT__(KLAMM_AVRO_AGAIN_ KLAMM_AVRO_CALL_(apply, __VA_ARGS__))
#define KLAMM_AVRO_AGAIN_() KLAMM_AVRO_STEP_
#define KLAMM_AVRO_CALL_ ()
#define KLAMM_AVRO_SCAN4_(...) KLAMM_AVRO_SCAN3_(KLAMM_AVRO_SCAN3_(KLAMM_AVRO_SCAN3_(KLAMM_AVRO_SCAN3_(__VA_ARGS__))))
#define KLAMM_AVRO_SCAN3_(...) KLAMM_AVRO_SCAN2_(KLAMM_AVRO_SCAN2_(KLAMM_AVRO_SCAN2_(KLAMM_AVRO_SCAN2_(__VA_ARGS__))))
#define KLAMM_AVRO_SCAN2_(...) KLAMM_AVRO_SCAN1_(KLAMM_AVRO_SCAN1_(KLAMM_AVRO_SCAN1_(KLAMM_AVRO_SCAN1_(__VA_ARGS__))))
#define KLAMM_AVRO_SCAN1_(...) KLAMM_AVRO_SCAN0_(KLAMM_AVRO_SCAN0_(KLAMM_AVRO_SCAN0_(KLAMM_AVRO_SCAN0_(__VA_ARGS__))))
#define KLAMM_AVRO_SCAN0_(...) __VA_ARGS__
#define KLAMM_AVRO_FIELD_(field) ::klamm::detail::avroField(#field, klammSample.get(), klammSample->field),
#define KLAMM_AVRO_SYMBOL_(symbol) {nullptr, #symbol, static_cast<::std::int64_t>(KlammType::symbol)},
