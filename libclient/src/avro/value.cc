// A map owns its names. The other types share theirs, and never change them.

#include <klamm/serdes/avro_value.h>

#include <algorithm>
#include <cmath>
#include <ostream>

#include "avro/schema.h"
#include "base/format.h"

namespace klamm {
namespace {

void requireType(const AvroValue& value, AvroType first, AvroType second) {
  if (value.type() == first || value.type() == second) return;
  throwError({ErrorCode::IllegalArgument,
              formatted("the Avro value has the type {}, not {}", avro::keyword(value.type()), avro::keyword(first))});
}

AvroValue withNames(AvroValue value, AvroType type, std::string typeName, AvroValue::Entries entries = {}) {
  auto& names = avro::Access::names(value);
  names = std::make_shared<detail::AvroNames>();
  avro::Access::type(value) = type;
  names->type = std::move(typeName);
  names->keys.reserve(entries.size());
  avro::Access::items(value).reserve(entries.size());
  for (auto& [key, item] : entries) {
    names->keys.push_back(std::move(key));
    avro::Access::items(value).push_back(std::move(item));
  }
  return value;
}

AvroType generalType(const AvroValue& value) {
  switch (value.type()) {
    case AvroType::Int:
      return AvroType::Long;
    case AvroType::Float:
      return AvroType::Double;
    case AvroType::Enum:
      return AvroType::String;
    case AvroType::Fixed:
      return AvroType::Bytes;
    default:
      return value.type();
  }
}

void printValue(const AvroValue& value, std::string& out) {
  switch (generalType(value)) {
    case AvroType::Null:
      out += "null";
      return;
    case AvroType::Boolean:
      out += value.asBool() ? "true" : "false";
      return;
    case AvroType::Long:
      out += std::to_string(value.asLong());
      return;
    case AvroType::Double:
      appendJsonReal(out, value.asDouble(), value.type() == AvroType::Float);
      return;
    case AvroType::String:
      appendJsonText(out, value.asString());
      return;
    case AvroType::Bytes:
      appendJsonBytes(out, asText(value.asBytes()));
      return;
    default:
      break;
  }
  const bool isArray = value.type() == AvroType::Array;
  out += isArray ? '[' : '{';
  for (std::size_t i = 0; i < value.size(); ++i) {
    if (i > 0) out += ',';
    if (!isArray) {
      appendJsonText(out, value.keys()[i]);
      out += ':';
    }
    printValue(value[i], out);
  }
  out += isArray ? ']' : '}';
}

}  // namespace

AvroValue::AvroValue(const AvroValue& other)
    : type_(other.type_),
      integer_(other.integer_),
      real_(other.real_),
      text_(other.text_),
      items_(other.items_),
      names_(other.names_) {
  if (type_ == AvroType::Map && names_) names_ = std::make_shared<detail::AvroNames>(*names_);
}

AvroValue::AvroValue(AvroValue&&) noexcept = default;

AvroValue& AvroValue::operator=(AvroValue other) noexcept {
  type_ = other.type_;
  integer_ = other.integer_;
  real_ = other.real_;
  text_ = std::move(other.text_);
  items_.swap(other.items_);
  names_.swap(other.names_);
  return *this;
}

AvroValue AvroValue::record(Entries fields, std::string typeName) {
  return withNames({}, AvroType::Record, std::move(typeName), std::move(fields));
}

AvroValue AvroValue::map(Entries entries) { return withNames({}, AvroType::Map, {}, std::move(entries)); }

AvroValue AvroValue::array(std::vector<AvroValue> items) {
  AvroValue value;
  value.type_ = AvroType::Array;
  value.items_ = std::move(items);
  return value;
}

AvroValue AvroValue::symbol(std::string name, std::string typeName) {
  return withNames(std::move(name), AvroType::Enum, std::move(typeName));
}

AvroValue AvroValue::fixed(BytesView bytes, std::string typeName) {
  return withNames(bytes, AvroType::Fixed, std::move(typeName));
}

std::string_view AvroValue::typeName() const noexcept { return names_ ? names_->type : std::string_view(); }

bool AvroValue::asBool() const {
  requireType(*this, AvroType::Boolean, AvroType::Boolean);
  return integer_ != 0;
}

std::int64_t AvroValue::asLong() const {
  requireType(*this, AvroType::Long, AvroType::Int);
  return integer_;
}

double AvroValue::asDouble() const {
  if (generalType(*this) == AvroType::Long) return static_cast<double>(integer_);
  requireType(*this, AvroType::Double, AvroType::Float);
  return real_;
}

const std::string& AvroValue::asString() const {
  requireType(*this, AvroType::String, AvroType::Enum);
  return text_;
}

BytesView AvroValue::asBytes() const {
  requireType(*this, AvroType::Bytes, AvroType::Fixed);
  return klamm::asBytes(text_);
}

std::span<const std::string> AvroValue::keys() const noexcept {
  if (!names_ || type_ == AvroType::Enum) return {};
  return names_->keys;
}

const AvroValue* AvroValue::find(std::string_view key) const noexcept {
  const auto all = keys();
  for (std::size_t i = all.size(); i > 0; --i)
    if (all[i - 1] == key) return &items_[i - 1];
  return nullptr;
}

const AvroValue& AvroValue::operator[](std::string_view key) const {
  if (const AvroValue* value = find(key)) return *value;
  requireType(*this, AvroType::Record, AvroType::Map);
  if (type_ == AvroType::Map) throwError({ErrorCode::IllegalArgument, "the Avro map does not contain the key"});
  throwError({ErrorCode::IllegalArgument, "the Avro record does not contain " + avro::excerpt(key)});
}

const AvroValue& AvroValue::operator[](std::size_t index) const {
  if (index < size()) return items_[index];
  throwError({ErrorCode::IllegalArgument,
              formatted("the Avro {} has no item {}; its size is {}", avro::keyword(type_), index, size())});
}

AvroValue& AvroValue::operator[](std::string_view key) { return const_cast<AvroValue&>(std::as_const(*this)[key]); }

AvroValue& AvroValue::operator[](std::size_t index) { return const_cast<AvroValue&>(std::as_const(*this)[index]); }

void AvroValue::set(std::string_view key, AvroValue value) {
  requireType(*this, AvroType::Record, AvroType::Map);
  if (const AvroValue* existing = find(key)) {
    *const_cast<AvroValue*>(existing) = std::move(value);
    return;
  }
  std::string name(key);  // the view may point into this value
  if (type_ == AvroType::Record || !names_)
    names_ = std::make_shared<detail::AvroNames>(names_ ? *names_ : detail::AvroNames());
  if (items_.size() == items_.capacity()) items_.reserve(2 * items_.size() + 1);  // so that both grow, or neither
  names_->keys.push_back(std::move(name));
  items_.push_back(std::move(value));
}

void AvroValue::append(AvroValue item) {
  requireType(*this, AvroType::Array, AvroType::Array);
  items_.push_back(std::move(item));
}

std::string AvroValue::toString() const {
  std::string out;
  printValue(*this, out);
  return out;
}

bool AvroValue::operator==(const AvroValue& other) const {
  if (generalType(*this) != generalType(other) || size() != other.size()) return false;
  if (!typeName().empty() && !other.typeName().empty() && typeName() != other.typeName()) return false;
  switch (generalType(*this)) {
    case AvroType::Boolean:
    case AvroType::Long:
      return integer_ == other.integer_;
    case AvroType::Double:
      return real_ == other.real_ || (std::isnan(real_) && std::isnan(other.real_));
    case AvroType::String:
    case AvroType::Bytes:
      return text_ == other.text_;
    default:
      break;
  }
  const auto own = keys();
  if (std::equal(own.begin(), own.end(), other.keys().begin())) return items_ == other.items_;
  for (std::size_t i = 0; i < size(); ++i) {
    const AvroValue* match = other.find(own[i]);
    if (match == nullptr || find(other.keys()[i]) == nullptr || *match != items_[i]) return false;
  }
  return true;
}

std::ostream& operator<<(std::ostream& out, const AvroValue& value) { return out << value.toString(); }

}  // namespace klamm
