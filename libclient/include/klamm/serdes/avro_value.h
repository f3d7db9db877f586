#pragma once
// Avro data whose schema is not known at compile time.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>
#include <klamm/detail/formatters.h>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm {

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wshadow"  // GCC takes AvroType::Bytes for a second klamm::Bytes
/// Avro's types. A value never has the type Union; it has the type of its branch.
enum class AvroType : std::uint8_t {
  Null,
  Boolean,
  Int,
  Long,
  Float,
  Double,
  Bytes,
  String,
  Record,
  Enum,
  Array,
  Map,
  Fixed,
  Union
};
#pragma GCC diagnostic pop

namespace detail {

/// The names that all values of one type share. Threading: immutable while shared.
struct AvroNames {
  std::string type;
  std::vector<std::string> keys;
};
struct AvroAccess;

}  // namespace detail

/// Holds any Avro value. A logical type appears as its underlying type.
///
///     auto order = klamm::AvroValue::record({{"item", "tea"}, {"cents", 450}, {"note", nullptr}});
///     order["cents"] = order["cents"].asLong() + 50;
///     std::cout << order;  // {"item":"tea","cents":500,"note":null}
///
/// A writer converts numbers to the schema's type, strings to enum symbols, and bytes to fixed. It rounds only to a
/// float or a double. In a union it picks the closest branch. Pass a type name to choose between similar records, enums
/// or fixed types.
///
/// Accessors throw IllegalArgumentException for the wrong type, an unknown key or an index past the end. Lookups by key
/// take linear time. Nothing blocks. Threading: value type.
class KLAMM_EXPORT AvroValue {
 public:
  using Entries = std::vector<std::pair<std::string, AvroValue>>;

  AvroValue() noexcept {}
  AvroValue(std::nullptr_t) noexcept {}
  template <std::same_as<bool> T>
  AvroValue(T value) noexcept : type_(AvroType::Boolean), integer_(value) {}
  AvroValue(int value) noexcept : type_(AvroType::Int), integer_(value) {}
  AvroValue(unsigned value) noexcept : type_(AvroType::Long), integer_(value) {}
  AvroValue(long value) noexcept : type_(AvroType::Long), integer_(value) {}
  AvroValue(long long value) noexcept : type_(AvroType::Long), integer_(value) {}
  AvroValue(float value) noexcept : type_(AvroType::Float), real_(value) {}
  AvroValue(double value) noexcept : type_(AvroType::Double), real_(value) {}
  AvroValue(const char* text) : type_(AvroType::String), text_(text) {}
  AvroValue(std::string_view text) : type_(AvroType::String), text_(text) {}
  AvroValue(std::string text) noexcept : type_(AvroType::String), text_(std::move(text)) {}
  AvroValue(BytesView bytes) : type_(AvroType::Bytes), text_(asText(bytes)) {}
  AvroValue(const Bytes& bytes) : AvroValue(BytesView(bytes)) {}

  AvroValue(const AvroValue&);
  AvroValue(AvroValue&&) noexcept;
  AvroValue& operator=(AvroValue other) noexcept;
  ~AvroValue() = default;

  /// Returns a record. Fields may have any order, and those with a default or a null branch may be missing.
  [[nodiscard]] static AvroValue record(Entries fields = {}, std::string typeName = {});
  /// Returns a map, which keeps the order of its entries.
  [[nodiscard]] static AvroValue map(Entries entries = {});
  /// Returns an array.
  [[nodiscard]] static AvroValue array(std::vector<AvroValue> items = {});
  /// Returns a symbol of an enum.
  [[nodiscard]] static AvroValue symbol(std::string name, std::string typeName = {});
  /// Returns a value of a fixed type.
  [[nodiscard]] static AvroValue fixed(BytesView bytes, std::string typeName = {});

  [[nodiscard]] AvroType type() const noexcept { return type_; }
  [[nodiscard]] bool isNull() const noexcept { return type_ == AvroType::Null; }
  /// Returns the name of a record's, enum's or fixed value's type, or an empty string. A reader sets the full name.
  [[nodiscard]] std::string_view typeName() const noexcept;

  /// Returns a boolean.
  [[nodiscard]] bool asBool() const;
  /// Returns an int or a long.
  [[nodiscard]] std::int64_t asLong() const;
  /// Returns any number.
  [[nodiscard]] double asDouble() const;
  /// Returns a string or an enum's symbol.
  [[nodiscard]] const std::string& asString() const;
  /// Returns bytes or a fixed value. The view is valid until this value changes.
  [[nodiscard]] BytesView asBytes() const;

  /// Returns an array's items, or the values of a record or map in the order of keys(). Empty for other types.
  [[nodiscard]] std::span<const AvroValue> items() const noexcept { return items_; }
  /// Returns a record's field names or a map's keys. Empty for other types.
  [[nodiscard]] std::span<const std::string> keys() const noexcept;
  /// Returns the number of items().
  [[nodiscard]] std::size_t size() const noexcept { return items_.size(); }
  /// Returns a record's field or a map's value, or nullptr if there is none. Of duplicate keys, the last one counts.
  [[nodiscard]] const AvroValue* find(std::string_view key) const noexcept;

  /// Returns an existing field or map value. Use set() to add one.
  [[nodiscard]] const AvroValue& operator[](std::string_view key) const;
  [[nodiscard]] AvroValue& operator[](std::string_view key);
  /// Returns one of items().
  [[nodiscard]] const AvroValue& operator[](std::size_t index) const;
  [[nodiscard]] AvroValue& operator[](std::size_t index);

  /// Adds or replaces a record's field or a map's entry. Invalidates references to items and keys.
  void set(std::string_view key, AvroValue value);
  /// Adds an item to an array. Invalidates references to items.
  void append(AvroValue item);

  /// Returns one line of JSON for display. Unlike Avro's JSON encoding, it does not name the branches of unions.
  [[nodiscard]] std::string toString() const;
  /// Compares contents. Ignores the order of keys, a missing type name, and the differences between int and long, float
  /// and double, string and enum, and bytes and fixed.
  [[nodiscard]] bool operator==(const AvroValue& other) const;

 private:
  friend struct detail::AvroAccess;

  AvroType type_ = AvroType::Null;
  std::int64_t integer_ = 0;
  double real_ = 0;
  std::string text_;
  std::vector<AvroValue> items_;
  std::shared_ptr<detail::AvroNames> names_;
};

/// Prints toString(). So does std::format.
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const AvroValue& value);

}  // namespace klamm

template <std::same_as<char> Char>
struct std::formatter<klamm::AvroValue, Char> : klamm::detail::StandardFormatter<Char> {};
