#include "quick/record_json.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "base/encoding.h"
#include "base/format.h"
#include "base/utf8.h"
#include "json/json.h"
#include "schemas/decoder.h"

namespace klamm::tools {
namespace {

char* putText(std::string_view text, char* to) { return std::copy(text.begin(), text.end(), to); }

/// Counts how many of the next eight bytes come before the first control character, quote or backslash.
std::size_t unescapedPrefix(const char* at) {
  if constexpr (std::endian::native != std::endian::little) return 0;
  constexpr std::uint64_t kOnes = 0x0101010101010101;
  std::uint64_t word = 0;
  std::memcpy(&word, at, sizeof word);
  // A subtraction sets the high bit of a byte that is too small. Its borrow can only disturb later bytes.
  const auto equalTo = [word](std::uint64_t byte) { return (word ^ kOnes * byte) - kOnes; };
  const std::uint64_t found = (word - kOnes * 0x20) | equalTo('"') | equalTo('\\') | equalTo(0x7F);
  return static_cast<std::size_t>(std::countr_zero(found & ~word & kOnes * 0x80)) / 8;
}

char* putEscaped(char byte, char* to) {
  const auto code = static_cast<unsigned char>(byte);
  if (byte == '"' || byte == '\\') *to++ = '\\';
  if (code >= 0x20 && code != 0x7F) {
    *to = byte;
    return to + 1;
  }
  if (byte == '\n' || byte == '\t') return putText(byte == '\n' ? "\\n" : "\\t", to);
  constexpr std::string_view kHex = "0123456789abcdef";
  const char escape[] = {'\\', 'u', '0', '0', kHex[code >> 4U], kHex[code & 15U]};
  return putText({escape, sizeof escape}, to);
}

inspect::FoundRecord::Field jsonField(const nlohmann::json& json, std::string_view name) {
  if (json.is_null()) return std::nullopt;
  if (json.is_string()) return json.get<std::string>();
  if (json.size() != 1 || !json.contains("base64") || !json.front().is_string())
    throw std::invalid_argument(formatted(R"(the {} must be a string, null or {{"base64":"..."}})", name));
  auto bytes = fromBase64(json.front().get_ref<const std::string&>());
  if (!bytes) throw std::invalid_argument(formatted("the {} is not valid base64", name));
  return bytes;
}

/// Returns true if tail printed the field without decoding it.
bool holdsBytes(const nlohmann::json& record, const std::string& name) {
  return record.contains("offset") && record.contains(name) && !record.contains(name + "Schema") &&
         (record[name].is_string() || record[name].contains("base64"));
}

void refuseEncoded(const nlohmann::json& json, const std::string& name, const schemas::RawField& field) {
  if (holdsBytes(json, name) && field.looksFramed())
    throw std::invalid_argument(
        formatted("the {} is already encoded: let klamm tail decode it, or send it without a schema", name));
}

std::string messageIn(const nlohmann::json& schema) {
  if (!schema.contains("message")) return {};
  if (!schema["message"].is_string()) throw std::invalid_argument("a schema's message must be a string");
  return schema["message"].get<std::string>();
}

/// The same text can be two values: the decimal "12" is 12 in one style, and two bytes in the other.
void requireStyle(const nlohmann::json& schema, const std::string& name, bool isAvroJson) {
  if (!schema.contains("type") || schema["type"] != "AVRO") return;
  if ((schema.contains("readable") && schema["readable"] == true) == isAvroJson)
    throw std::invalid_argument(
        formatted("klamm tail printed the {} {} --avro-json: give it to both commands, or to neither", name,
                  isAvroJson ? "without" : "with"));
}

inspect::FoundRecord::Field keyOrValue(std::string_view line, const nlohmann::json& record, const std::string& name,
                                       EncodedFields encoded) {
  const bool isEncoded = name == "key" ? encoded.key : encoded.value;
  const bool wasDecoded = record.contains(name == "key" ? "keySchema" : "valueSchema");
  if (wasDecoded && !isEncoded)
    throw std::invalid_argument(
        formatted("the {} was decoded: copy its bytes with klamm tail --raw, or encode it again with {}", name,
                  name == "key" ? "--key-schema" : "--schema"));
  if (wasDecoded) requireStyle(record[name + "Schema"], name, encoded.isAvroJson);
  const nlohmann::json& member = record[name];
  if (!isEncoded || (member.is_null() && !wasDecoded) || holdsBytes(record, name)) return jsonField(member, name);
  const auto tree = JsonTree::parse(line);  // printing `member` would round numbers and reorder keys
  if (!tree) throw std::invalid_argument(tree.error().context());
  std::string text;
  tree->find(name)->print(text);
  return text;
}

template <class Number>
Number jsonNumber(const nlohmann::json& json, std::string_view name) {
  constexpr auto kMax = static_cast<std::uint64_t>(std::numeric_limits<Number>::max());
  if (json.is_number_unsigned() && json.get<std::uint64_t>() <= kMax) return json.get<Number>();
  if (json.is_null() || (!json.is_number_unsigned() && json == -1)) return -1;
  throw std::invalid_argument(formatted("the {} must be an integer from 0 to {}", name, kMax));
}

/// Counts the keys in the text of a valid object. The parser keeps only the last of equal ones.
std::size_t countTopKeys(std::string_view object) {
  std::size_t keys = 0;
  int depth = 0;
  for (std::size_t at = 0; at < object.size(); ++at) {
    const char c = object[at];
    if (c == '{' || c == '}') depth += c == '{' ? 1 : -1;
    if (c == ':' && depth == 1) ++keys;
    if (c != '"') continue;
    ++at;
    while (object[at] != '"') at += object[at] == '\\' ? 2 : 1;
  }
  return keys;
}

void readJsonHeaders(const nlohmann::json& json, inspect::FoundRecord& record) {
  const auto isPair = [](const auto& header) {
    return header.is_array() && header.size() == 2 && !header.front().is_null();
  };
  if (json.is_object() || !std::all_of(json.begin(), json.end(), isPair))
    throw std::invalid_argument(R"(the headers must be a list of pairs, such as [["trace","7"]])");
  for (const auto& pair : json)
    record.headers.emplace_back(*jsonField(pair.front(), "header's name"), jsonField(pair.back(), "header's value"));
}

}  // namespace

char* writeJsonField(std::string_view bytes, char* to) noexcept {
  if (!isUtf8(bytes)) {
    to = putText(R"({"base64":")", to);
    to = writeBase64(bytes, to);
    return putText("\"}", to);
  }
  *to++ = '"';
  for (const char *at = bytes.data(), *end = at + bytes.size(); at != end;) {
    if (end - at >= 8) {
      const std::size_t plain = unescapedPrefix(at);
      std::memcpy(to, at, 8);
      at += plain;
      to += plain;
      if (plain == 8) continue;
    }
    to = putEscaped(*at, to);
    ++at;
  }
  return putText("\"", to);
}

JsonRecord parseRecordJson(std::string_view line, EncodedFields encoded, bool dropsKey) {
  const auto json = nlohmann::json::parse(line, nullptr, false);
  if (json.is_discarded() || line.find('\0') != line.npos)  // the parser stops at a NUL byte
    throw std::invalid_argument(isUtf8(line) && line.find('\0') == line.npos
                                    ? "invalid JSON; write each record on one line, as jq -c does"
                                    : "invalid JSON, which is not UTF-8 text; save the input as UTF-8");
  if (json.contains("klammCopy"))
    throw std::invalid_argument("this line begins a file of klamm copy, which klamm copy --from-file restores");
  if (!json.contains("value"))
    throw std::invalid_argument(R"(a record needs a "value"; to send the text itself, leave out --json)");
  if (countTopKeys(line) > json.size()) throw std::invalid_argument("a field of the record appears twice");
  JsonRecord record{{.partition = -1, .offset = -1}};
  for (const auto& [name, member] : json.items()) {
    if (name == "key")
      record.key = dropsKey ? std::nullopt : keyOrValue(line, json, name, encoded);
    else if (name == "value")
      record.value = keyOrValue(line, json, name, encoded);
    else if (name == "partition")
      record.partition = jsonNumber<std::int32_t>(member, name);
    else if (name == "partitionCount")
      record.partitionCount = jsonNumber<std::int32_t>(member, name);
    else if (name == "offset" && member.is_number_unsigned())
      record.offset = jsonNumber<std::int64_t>(member, name);
    else if (name == "timestamp")
      record.timestamp = jsonNumber<std::int64_t>(member, name);
    else if (name == "headers")
      readJsonHeaders(member, record);
    else if (name == "keySchema")
      record.keyMessage = dropsKey ? "" : messageIn(member);
    else if (name == "valueSchema")
      record.valueMessage = messageIn(member);
    else if (name != "topic" && name != "offset")
      throw std::invalid_argument("unknown field \"" + name + "\"; use key, value, headers, partition or timestamp");
  }
  if (dropsKey)
    std::erase_if(record.headers,
                  [](const auto& header) { return header.first == serdes::schemaHeaderName(SerializationRole::Key); });
  if (encoded.key) refuseEncoded(json, "key", schemas::RawField::of(record, SerializationRole::Key));
  if (encoded.value) refuseEncoded(json, "value", schemas::RawField::of(record, SerializationRole::Value));
  return record;
}

}  // namespace klamm::tools
