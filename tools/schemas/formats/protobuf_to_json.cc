// Converts a Protobuf payload to JSON. It reads the bytes directly, because libprotobuf's DynamicMessage would allocate
// all of a type's fields for each nested message, and such a message can be as short as two bytes.

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <map>

#include "avro/logical.h"
#include "base/encoding.h"
#include "base/float_text.h"
#include "base/format.h"
#include "base/utf8.h"
#include "json/json.h"
#include "json/json_text.h"
#include "schemas/formats/protobuf_json.h"

namespace klamm::formats {
namespace {

struct WireValue {
  WireType type = WireType::Varint;
  std::uint64_t bits = 0;
  std::string_view bytes = {};
};

class WireReader {
 public:
  explicit WireReader(std::string_view bytes)
      : bytes_(bytes), stream_(reinterpret_cast<const std::uint8_t*>(bytes.data()), static_cast<int>(bytes.size())) {}

  [[nodiscard]] std::size_t position() const { return stream_.CurrentPosition(); }
  [[nodiscard]] bool atEnd() const { return position() == bytes_.size(); }

  std::uint32_t tag() {
    const std::uint32_t read = stream_.ReadTag();
    require(read >> 3 != 0);
    return read;
  }

  WireValue value(std::uint32_t fieldTag, int depth) {
    WireValue out{static_cast<WireType>(fieldTag & 7)};
    std::uint32_t word = 0;
    switch (out.type) {
      case WireType::Varint:
        require(stream_.ReadVarint64(&out.bits));
        break;
      case WireType::Fixed64:
        require(stream_.ReadLittleEndian64(&out.bits));
        break;
      case WireType::Fixed32:
        require(stream_.ReadLittleEndian32(&word));
        out.bits = word;
        break;
      case WireType::Sized:
        require(stream_.ReadVarint64(&out.bits) && out.bits <= bytes_.size() - position());
        out.bytes = bytes_.substr(position(), out.bits);
        require(stream_.Skip(static_cast<int>(out.bits)));
        break;
      case WireType::GroupStart:
        out.bytes = group(fieldTag + 1, depth + 1);
        break;
      default:
        require(/*holds=*/false);
    }
    return out;
  }

 private:
  static void require(bool holds) {
    if (!holds) throw BadField{"the data is truncated, or is not Protobuf"};
  }

  std::string_view group(std::uint32_t endTag, int depth) {
    checkMessageDepth(depth);
    for (const std::size_t start = position();;) {
      const std::size_t end = position();
      const std::uint32_t next = tag();
      if (next == endTag) return bytes_.substr(start, end - start);
      value(next, depth);
    }
  }

  std::string_view bytes_;
  pb::io::CodedInputStream stream_;
};

/// The occurrences of a field. The last one counts for a single scalar, and those of a single message merge.
using WireValues = std::span<const WireValue>;

WireValue lastOf(WireValues values) { return values.empty() ? WireValue() : values.back(); }

const Field* fieldNumbered(const pb::Descriptor& type, int number) {
  const Field* field = type.FindFieldByNumber(number);
  return field ? field : type.file()->pool()->FindExtensionByNumber(&type, number);
}

std::string rawText(std::string_view bytes) {
  std::string text;
  appendJsonBytes(text, bytes);
  return JsonText::object({{avro::kRawTag, JsonText::verbatim(std::move(text))}}).text();
}

/// The JSON of a FieldMask is the same for the paths "a_b" and "aB". The encoder refuses parentheses.
bool restores(const std::string& json, const pb::Message& message) {
  const auto again = newCompiledMessage(*message.GetDescriptor());
  return json.find('(') == std::string::npos && pb::util::JsonStringToMessage(json, again.get()).ok() &&
         again->SerializeAsString() == message.SerializeAsString();
}

template <class Real>
std::string realText(Real value) {
  if (isUnusualNan(value)) return rawText({reinterpret_cast<const char*>(&value), sizeof value});
  if (std::isnan(value)) return R"("NaN")";
  if (std::isinf(value)) return value > 0 ? R"("Infinity")" : R"("-Infinity")";
  if (value == 0 && std::signbit(value)) return "-0.0";
  if (std::abs(value) == Real{kTwiceRoundedFloat}) return shortestText(double{value});
  return shortestText(value);
}

std::string scalarText(const Field& field, const WireValue& value) {
  std::uint64_t bits = field.type() == Field::TYPE_SINT32 ? static_cast<std::uint32_t>(value.bits) : value.bits;
  if (field.type() == Field::TYPE_SINT32 || field.type() == Field::TYPE_SINT64) bits = (bits >> 1) ^ (0 - (bits & 1));
  switch (field.cpp_type()) {
    case Field::CPPTYPE_ENUM:
      if (field.enum_type()->full_name() == "google.protobuf.NullValue") return "null";
      if (const auto* known = field.enum_type()->FindValueByNumber(static_cast<std::int32_t>(bits)))
        return jsonString(known->name());
      [[fallthrough]];
    case Field::CPPTYPE_INT32:
      return std::to_string(static_cast<std::int32_t>(bits));
    case Field::CPPTYPE_UINT32:
      return std::to_string(static_cast<std::uint32_t>(bits));
    case Field::CPPTYPE_INT64:
      return jsonString(std::to_string(static_cast<std::int64_t>(bits)));
    case Field::CPPTYPE_UINT64:
      return jsonString(std::to_string(bits));
    case Field::CPPTYPE_BOOL:
      return bits != 0 ? "true" : "false";
    case Field::CPPTYPE_FLOAT:
      return realText(std::bit_cast<float>(static_cast<std::uint32_t>(bits)));
    case Field::CPPTYPE_DOUBLE:
      return realText(std::bit_cast<double>(bits));
    default:
      break;
  }
  if (field.type() == Field::TYPE_BYTES) return jsonString(toBase64(value.bytes));
  return isUtf8(value.bytes) ? jsonString(value.bytes) : rawText(value.bytes);
}

class ProtoDecoder {
 public:
  ProtoDecoder(const pb::Descriptor& root, std::size_t maxBytes) : root_(root), maxBytes_(maxBytes) {}

  Result<std::string> run(std::string_view payload) {
    try {
      const WireValue whole{.bytes = payload};
      message(root_, {&whole, 1});
      return std::move(out_);
    } catch (const BadField& bad) {
      return bad.in(root_);
    } catch (const TooLong&) {
      return jsonTooLong(maxBytes_);
    }
  }

 private:
  struct TooLong {};
  static constexpr int kUnknown = std::numeric_limits<int>::max();
  using Members = std::map<int, std::vector<WireValue>>;

  void put(std::string_view text) {
    if (text.size() > maxBytes_ - out_.size()) throw TooLong();
    out_ += text;
  }
  void separate() {
    if (out_.back() != '{' && out_.back() != '[') put(",");
  }

  /// Drops all but the last field of each oneof. Unknown fields get the number kUnknown, and keep their tags.
  [[nodiscard]] Members split(const pb::Descriptor& type, WireValues parts) const {
    Members members;
    std::map<int, int> chosen;
    for (const WireValue& part : parts) {
      for (WireReader reader(part.bytes); !reader.atEnd();) {
        const std::size_t start = reader.position();
        const std::uint32_t tag = reader.tag();
        const Field* field = fieldNumbered(type, static_cast<int>(tag >> 3));
        try {
          const WireValue value = reader.value(tag, depth_);
          if (!field) {
            members[kUnknown].push_back({.bytes = part.bytes.substr(start, reader.position() - start)});
            continue;
          }
          if (value.type != wireTypeOf(*field) && !(field->is_packable() && value.type == WireType::Sized))
            throw BadField{formatted("the data has wire type {}, which does not fit {}", tag & 7, typeOf(*field))};
          members[field->number()].push_back(value);
        } catch (BadField& bad) {
          if (field) bad.path = formatted(".{}", field->name());
          throw;
        }
        if (!field->real_containing_oneof()) continue;
        const int before = std::exchange(chosen[field->containing_oneof()->index()], field->number());
        if (before != field->number()) members.erase(before);
      }
    }
    return members;
  }

  void message(const pb::Descriptor& type, WireValues parts) {
    ++depth_;
    checkMessageDepth(depth_);
    Members members = split(type, parts);
    if (jsonFormOf(type) != JsonForm::Object) requireKnown(type, members);
    switch (jsonFormOf(type)) {
      case JsonForm::Text:
        text(type, parts);
        break;
      case JsonForm::OnlyField:
        content(*type.field(0), members[1]);
        break;
      case JsonForm::Value:
        if (members.empty()) members[1];  // null
        anyJson(*type.FindFieldByNumber(members.begin()->first), members.begin()->second);
        break;
      case JsonForm::Any:
        any(type, lastOf(members[1]), lastOf(members[2]));
        break;
      case JsonForm::Object:
        put("{");
        fields(type, members);
        put("}");
    }
    --depth_;
  }

  static void requireKnown(const pb::Descriptor& type, const Members& members) {
    if (members.contains(kUnknown)) throw BadField{formatted("the data is not a valid {}", type.name())};
  }

  /// In a Value, "NaN" would be a string and a raw value a Struct.
  void anyJson(const Field& field, WireValues values) {
    const WireValue last = lastOf(values);
    if ((field.type() == Field::TYPE_DOUBLE && !std::isfinite(std::bit_cast<double>(last.bits))) ||
        (field.type() == Field::TYPE_STRING && !isUtf8(last.bytes)))
      throw BadField{"the Value has no form in JSON"};
    content(field, values);
  }

  void text(const pb::Descriptor& type, WireValues parts) {
    std::string bytes;
    for (const WireValue& part : parts) bytes += part.bytes;
    const auto compiled = newCompiledMessage(type);
    const bool isParsed = compiled->ParseFromString(bytes);
    std::string json;
    if (!isParsed || !pb::util::MessageToJsonString(*compiled, &json).ok())
      throw BadField{formatted("the data is not a valid {}", type.name())};
    put(type.name() != "FieldMask" || restores(json, *compiled) ? json : rawText(bytes));
  }

  /// A value of an unknown type stays in base64, so that the rest of the record is readable.
  void any(const pb::Descriptor& type, const WireValue& url, const WireValue& value) {
    if (url.bytes.empty() && value.bytes.empty()) {
      put("{}");
      return;
    }
    put(R"({"@type":)" + scalarText(*type.field(0), url));
    const pb::Descriptor* inner = typeOfUrl(root_, url.bytes);
    if (!inner) {
      put(R"(,"@bytes":)" + scalarText(*type.field(1), value));
    } else if (jsonFormOf(*inner) == JsonForm::Object) {
      fields(*inner, split(*inner, {&value, 1}));
    } else {
      put(R"(,"value":)");
      message(*inner, {&value, 1});
    }
    put("}");
  }

  void fields(const pb::Descriptor& type, const Members& members) {
    for (const auto& [number, values] : members) {
      separate();
      if (number == kUnknown) {
        std::string bytes;
        for (const WireValue& value : values) bytes += value.bytes;
        put(R"("@bytes":)" + jsonString(toBase64(bytes)));
        continue;
      }
      const Field& field = *fieldNumbered(type, number);
      std::string key;
      appendJsonText(key, field.is_extension() ? formatted("[{}]", field.full_name()) : std::string(field.json_name()));
      put(key + ':');
      try {
        content(field, values);
      } catch (BadField& bad) {
        bad.path = formatted(".{}{}", field.name(), bad.path);
        throw;
      }
    }
  }

  void content(const Field& field, WireValues values) {
    if (field.is_map()) {
      map(*field.message_type(), values);
      return;
    }
    if (!field.is_repeated()) {
      single(field, values);
      return;
    }
    put("[");
    std::size_t index = 0;
    const auto item = [&](const WireValue& value) {
      separate();
      single(field, {&value, 1});
      ++index;
    };
    try {
      for (const WireValue& value : values) {
        if (value.type == wireTypeOf(field)) {
          item(value);
          continue;
        }
        for (WireReader packed(value.bytes); !packed.atEnd();)
          item(packed.value(static_cast<std::uint32_t>(wireTypeOf(field)), depth_));
      }
    } catch (BadField& bad) {
      bad.path = formatted("[{}]{}", index, bad.path);
      throw;
    }
    put("]");
  }

  void map(const pb::Descriptor& entry, WireValues values) {
    std::map<std::string, std::vector<WireValue>> entries;
    for (const WireValue& value : values) {
      Members members = split(entry, {&value, 1});
      const std::string key = scalarText(*entry.field(0), lastOf(members[1]));
      requireKnown(entry, members);
      if (key.starts_with('{')) throw BadField{"a key is not valid UTF-8"};
      entries[key.starts_with('"') ? key : jsonString(key)] = std::move(members[2]);
    }
    put("{");
    for (const auto& [key, value] : entries) {
      separate();
      put(key + ':');
      try {
        single(*entry.field(1), value);
      } catch (BadField& bad) {
        bad.path = formatted("[{}]{}", key, bad.path);
        throw;
      }
    }
    put("}");
  }

  void single(const Field& field, WireValues values) {
    if (field.message_type()) {
      message(*field.message_type(), values);
      return;
    }
    put(scalarText(field, lastOf(values)));
  }

  const pb::Descriptor& root_;
  std::size_t maxBytes_;
  std::string out_;
  int depth_ = 0;
};

}  // namespace

Result<std::string> protoToJson(const pb::Descriptor& type, std::string_view payload, std::size_t maxBytes) {
  if (payload.size() > std::size_t{std::numeric_limits<int>::max()})
    return invalidValue("a Protobuf message cannot exceed 2 GiB");
  return ProtoDecoder(type, maxBytes).run(payload);
}

}  // namespace klamm::formats
