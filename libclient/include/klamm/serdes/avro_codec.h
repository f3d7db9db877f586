#pragma once
// Avro's binary encoding (specification 1.12), without a registry and without a schema id before the data.
//
//     struct Order { std::string item; std::int64_t cents; std::optional<std::string> note; };
//     KLAMM_AVRO_FIELDS(Order, item, cents, note);
//
//     const auto schema = klamm::AvroSchema::parse(text);
//     klamm::Bytes bytes = klamm::AvroWriter<Order>(schema).write({"tea", 450});
//     Order order = klamm::AvroReader<Order>(schema).read(bytes);
//
//     Avro                     C++
//     null                     std::monostate
//     boolean, float, double   bool, float, double
//     int, long                std::int32_t, std::int64_t; other integers are checked for each value
//     string, bytes            std::string, Bytes
//     fixed                    std::array of std::byte or std::uint8_t, or Bytes
//     enum                     an enum with KLAMM_AVRO_SYMBOLS, or std::string
//     record                   a struct with KLAMM_AVRO_FIELDS
//     array                    std::vector
//     map                      std::map or std::unordered_map, with std::string keys
//     union with null          std::optional; for recursive types, std::unique_ptr or std::shared_ptr
//     any union                std::variant; several structs or enums in it must be named as in the schema
//     date                     std::chrono::sys_days
//     time-*                   std::chrono::milliseconds or microseconds, with the same or a finer unit
//     timestamp-*              std::chrono::sys_time with the same or a finer unit; local_time for local-timestamp-*
//     decimal                  Bytes, never a string; see toAvroDecimal()
//     any logical type         the underlying type
//     anything                 AvroValue
//
// As in Java, a writer rounds a number to the nearest float or double, and truncates a finer time towards the past.
// An overflow is an error.
//
// A reader converts a time to its own unit, rounding towards the past, and a decimal to its own scale, never rounding.
// A record must have the reader's name or one of its aliases; the namespace may differ.
//
// Errors name the field, and never quote a value or a map's key.
//
// Nothing here blocks.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/avro_shape.h>
#include <klamm/detail/export.h>
#include <klamm/exceptions.h>
#include <klamm/serdes/avro_value.h>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

/// Lists up to 300 public members of a default-constructible struct. Put it after the struct, in the same namespace.
/// Members match the schema's fields by name or alias, in any order. For a field named `class`, use `class_`.
#define KLAMM_AVRO_FIELDS(Type, ...)                                                                    \
  template <::std::same_as<Type> KlammType>                                                             \
  void klammDescribeAvro(::klamm::detail::AvroTag<KlammType>, ::klamm::detail::AvroShape& klammShape) { \
    const auto klammSample = ::std::make_unique<KlammType>();                                           \
    klammShape.kind = ::klamm::detail::AvroShape::Kind::Struct;                                         \
    klammShape.name = #Type;                                                                            \
    klammShape.members = {KLAMM_AVRO_EACH_(KLAMM_AVRO_FIELD_, __VA_ARGS__)};                            \
  }                                                                                                     \
  static_assert(::std::is_class_v<Type>)

/// Lists the enumerators of an enum, as in KLAMM_AVRO_SYMBOLS(Size, SMALL, LARGE). They match the schema's symbols by
/// name, so their order and values do not matter.
#define KLAMM_AVRO_SYMBOLS(Type, ...)                                                                   \
  template <::std::same_as<Type> KlammType>                                                             \
  void klammDescribeAvro(::klamm::detail::AvroTag<KlammType>, ::klamm::detail::AvroShape& klammShape) { \
    klammShape.kind = ::klamm::detail::AvroShape::Kind::Enum;                                           \
    klammShape.isSigned = ::std::is_signed_v<::std::underlying_type_t<KlammType>>;                      \
    klammShape.name = #Type;                                                                            \
    klammShape.members = {KLAMM_AVRO_EACH_(KLAMM_AVRO_SYMBOL_, __VA_ARGS__)};                           \
  }                                                                                                     \
  static_assert(::std::is_enum_v<Type>)

namespace klamm {

namespace detail {
struct AvroSchemaState;
struct AvroBindingState;
struct AvroPlanState;
}  // namespace detail

/// How closely a schema must follow the specification.
enum class AvroValidation : std::uint8_t {
  Strict,   ///< like Java's parser, which allows comments and the use of a type before its definition
  Lenient,  ///< accepts any name and ignores invalid defaults, because registries hold such schemas
};

/// A parsed schema. Copies are cheap. Threading: immutable, so thread-safe.
class KLAMM_EXPORT AvroSchema {
 public:
  /// Parses a schema. It may use the named types of the schemas in `imports`, and each import may use earlier ones.
  /// Throws IllegalArgumentException with the cause and its place.
  [[nodiscard]] static AvroSchema parse(std::string_view text, const std::vector<std::string_view>& imports = {},
                                        AvroValidation validation = AvroValidation::Strict);

  [[nodiscard]] AvroType type() const noexcept;
  /// Returns the name of a record, enum or fixed type with its namespace. Empty for other types.
  [[nodiscard]] const std::string& fullName() const noexcept;
  /// Returns compact JSON with all attributes, like Java's Schema.toString(). Imported types appear only by name.
  [[nodiscard]] std::string toString() const;
  /// Returns why this schema cannot read all data of `writer`. Each entry names a path and the change. Empty means
  /// compatible.
  [[nodiscard]] std::vector<std::string> incompatibilities(const AvroSchema& writer) const;

 private:
  friend struct detail::AvroAccess;
  AvroSchema() = default;

  std::shared_ptr<const detail::AvroSchemaState> state_;
};

/// Returns the bytes of a decimal: with a scale of 2, 1234 stands for 12.34. Pass `size` for a fixed type. Throws
/// IllegalArgumentException if the number needs more bytes than that.
[[nodiscard]] KLAMM_EXPORT Bytes toAvroDecimal(std::int64_t unscaled, std::size_t size = 0);
/// Returns a decimal's unscaled value. Throws IllegalArgumentException if it is empty or exceeds 64 bits.
[[nodiscard]] KLAMM_EXPORT std::int64_t fromAvroDecimal(BytesView bytes);

/// Bounds the memory and time for reading one value, because a few bytes can claim a billion items. The value may take
/// `baseBytes` plus `expansion` times its encoded size. Threading: value type.
struct AvroLimits {
  std::uint32_t baseBytes = 1U << 20U;
  std::uint16_t expansion = 256;
};

namespace detail {

/// AvroWriter without its type. Threading: immutable, so thread-safe.
class KLAMM_EXPORT UntypedAvroWriter {
 public:
  UntypedAvroWriter(AvroShape::Describe type, const AvroSchema& schema);
  void write(const void* value, Bytes& out) const;

 private:
  std::shared_ptr<const AvroBindingState> binding_;
};

/// AvroReader without its type. Threading: immutable, so thread-safe.
class KLAMM_EXPORT UntypedAvroReader {
 public:
  UntypedAvroReader(AvroShape::Describe type, const AvroSchema& schema, AvroLimits limits = {});
  [[nodiscard]] UntypedAvroReader forWriter(const AvroSchema& writer) const;
  void read(BytesView bytes, void* value) const;

 private:
  std::shared_ptr<const AvroBindingState> binding_;
  std::shared_ptr<const AvroPlanState> plan_;
  AvroLimits limits_;
};

}  // namespace detail

/// Encodes values. Construct it once; copies are cheap. Threading: immutable, so thread-safe.
template <class T = AvroValue>
class AvroWriter {
 public:
  /// Throws IllegalArgumentException with the field's path if T does not match the schema.
  explicit AvroWriter(const AvroSchema& schema) : writer_(&detail::describeAvro<T>, schema) {}

  /// Appends the encoded value. Throws SerializationException with the field's path, and leaves `out` unchanged, if the
  /// value does not fit the schema, has a string that is not UTF-8, or is more than 100 levels deep.
  void write(const T& value, Bytes& out) const { writer_.write(&value, out); }
  /// Returns the encoded value.
  [[nodiscard]] Bytes write(const T& value) const {
    Bytes out;
    write(value, out);
    return out;
  }

 private:
  detail::UntypedAvroWriter writer_;
};

/// Decodes values. Construct it once; copies are cheap. Threading: immutable, so thread-safe.
template <class T = AvroValue>
class AvroReader {
 public:
  /// Reads data that was written with `schema`. Throws IllegalArgumentException with the field's path if T does not
  /// match the schema.
  explicit AvroReader(const AvroSchema& schema, AvroLimits limits = {})
      : reader_(&detail::describeAvro<T>, schema, limits) {}

  /// Returns a reader that converts data of another schema to this reader's schema. Keep it, because this call does all
  /// the work on the schemas. An incompatible change fails only the values that it affects, in read().
  [[nodiscard]] AvroReader forWriter(const AvroSchema& writer) const { return AvroReader(reader_.forWriter(writer)); }

  /// Decodes one value. Throws SerializationException with the field's path if the data is damaged, cannot be
  /// converted, or exceeds the limits or 100 levels. Like Java, it ignores bytes after the value. Strings are not
  /// checked for UTF-8.
  ///
  /// Throws SchemaMismatchException if the reader's schema cannot take the value's named type, or if a logical type has
  /// another meaning there, such as a date for a timestamp.
  [[nodiscard]] T read(BytesView bytes) const {
    T value{};
    read(bytes, value);
    return value;
  }
  /// Decodes into `value` and reuses its memory. After an exception, `value` is valid but unspecified.
  void read(BytesView bytes, T& value) const { reader_.read(bytes, &value); }

 private:
  explicit AvroReader(detail::UntypedAvroReader reader) : reader_(std::move(reader)) {}

  detail::UntypedAvroReader reader_;
};

}  // namespace klamm
