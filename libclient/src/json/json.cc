#include "json/json.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/float_text.h"
#include "base/format.h"
#include "base/utf8.h"

namespace klamm {
namespace {

/// Receives the parser's events. Without a root it only checks the text.
class TreeBuilder {
 public:
  using Type = JsonTree::Type;

  TreeBuilder(JsonTree* root, std::size_t maxDepth) : root_(root), maxDepth_(maxDepth) {}

  Status run(std::string_view text, bool allowComments = false) {
    // The parser would take a zero byte for the end of the text.
    if (text.find('\0') != std::string_view::npos)
      return fail(ErrorCode::IllegalArgument, "invalid JSON: the text contains a zero byte");
    if (!nlohmann::json::sax_parse(text, this, nlohmann::json::input_format_t::json, /*strict=*/true, allowComments))
      return fail(ErrorCode::IllegalArgument, error_);
    return {};
  }

  bool null() { return add(Type::Null, "null"); }
  bool boolean(bool value) { return add(Type::Boolean, value ? "true" : "false"); }
  bool number_integer(std::int64_t value) {
    if (value == 0) return add(Type::Number, "-0", -0.0);  // without a sign, it would be unsigned
    return add(Type::Number, std::to_string(value), static_cast<double>(value));
  }
  bool number_unsigned(std::uint64_t value) {
    return add(Type::Number, std::to_string(value), static_cast<double>(value));
  }
  bool number_float(double value, std::string text) {
    // The parser substitutes the locale's decimal point.
    if (const auto point = text.find_first_not_of("0123456789+-eE"); point != std::string::npos) text[point] = '.';
    return add(Type::Number, std::move(text), value);
  }
  bool string(std::string& text) { return add(Type::String, std::move(text)); }
  bool binary(nlohmann::json::binary_t&) { return false; }
  bool key(std::string& text) {
    key_ = std::move(text);
    return true;
  }
  bool start_object(std::size_t) { return add(Type::Object); }
  bool start_array(std::size_t) { return add(Type::Array); }
  bool end_object() { return end_array(); }
  bool end_array() {
    open_.pop_back();
    return true;
  }
  bool parse_error(std::size_t, const std::string&, const std::exception& error) {
    std::string_view cause = error.what();
    // The rest quotes the input.
    cause =
        cause.substr(0, std::min(cause.find("; last read"), cause.find(" parsing '"))).substr(cause.find(']') + 1, 200);
    constexpr std::string_view kPrefix = " parse error";
    error_ = cause.starts_with(kPrefix) ? formatted("invalid JSON{}", cause.substr(kPrefix.size()))
                                        : formatted("invalid JSON:{}", cause);
    return false;
  }

 private:
  bool add(Type type, std::string text = {}, double number = 0) {
    JsonTree* value = root_;
    if (root_ != nullptr && !open_.empty()) value = &open_.back()->items.emplace_back();
    if (value != nullptr)
      *value = {.type = type, .number = number, .key = std::exchange(key_, {}), .text = std::move(text)};
    if (type == Type::Array || type == Type::Object) open_.push_back(value);
    if (open_.size() > maxDepth_) error_ = formatted("the JSON is nested more than {} levels deep", maxDepth_);
    return error_.empty();
  }

  JsonTree* root_;
  std::size_t maxDepth_;
  std::vector<JsonTree*> open_;
  std::string key_;
  std::string error_;
};

void appendQuoted(std::string& out, std::string_view text, bool isBytes) {
  constexpr std::string_view kEscaped = "\"\\\b\f\n\r\t";
  out += '"';
  const auto isPlain = [isBytes](unsigned char c) {
    return c >= 0x20 && c != '"' && c != '\\' && (c < 0x80 || !isBytes);
  };
  for (;;) {
    const auto plain = static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), isPlain) - text.begin());
    out += text.substr(0, plain);
    if (plain == text.size()) break;
    const unsigned byte = static_cast<unsigned char>(text[plain]);
    if (byte >= 0x80) {
      out += static_cast<char>(0xC0 | byte >> 6);
      out += static_cast<char>(byte & 0xBF);
    } else {
      const std::size_t index = kEscaped.find(text[plain]);
      out += index < kEscaped.size() ? std::string{'\\', "\"\\bfnrt"[index]} : formatted("\\u{:04X}", byte);
    }
    text.remove_prefix(plain + 1);
  }
  out += '"';
}

}  // namespace

Status checkJson(std::string_view text, std::size_t maxDepth) { return TreeBuilder(nullptr, maxDepth).run(text); }

Result<JsonTree> JsonTree::parse(std::string_view text, std::size_t maxDepth, bool allowComments) {
  JsonTree root;
  KLAMM_TRY(TreeBuilder(&root, maxDepth).run(text, allowComments));
  return root;
}

const JsonTree* JsonTree::find(std::string_view name) const noexcept {
  if (type != Type::Object) return nullptr;
  for (auto item = items.rbegin(); item != items.rend(); ++item) {
    if (item->key == name) return &*item;
  }
  return nullptr;
}

std::vector<const JsonTree*> JsonTree::ordered(bool sortKeys) const {
  std::vector<const JsonTree*> result;
  result.reserve(items.size());
  for (const JsonTree& item : items) result.push_back(&item);
  if (sortKeys)
    std::sort(result.begin(), result.end(),
              [](auto* a, auto* b) { return a->key == b->key ? a < b : a->key < b->key; });
  return result;
}

const JsonTree* JsonTree::repeatedItem() const {
  if (type != Type::Object) return nullptr;
  const auto sorted = ordered(/*sortKeys=*/true);
  const auto found = std::ranges::adjacent_find(sorted, {}, &JsonTree::key);
  return found == sorted.end() ? nullptr : *found;
}

void JsonTree::print(std::string& out, bool sortKeys) const {
  if (type == Type::String) {
    appendJsonText(out, text);
    return;
  }
  out += text;
  if (type != Type::Array && type != Type::Object) return;
  out += type == Type::Array ? '[' : '{';
  const char* separator = "";
  for (const JsonTree* item : ordered(sortKeys)) {
    out += std::exchange(separator, ",");
    if (type == Type::Object) {
      appendJsonText(out, item->key);
      out += ':';
    }
    item->print(out, sortKeys);
  }
  out += type == Type::Array ? ']' : '}';
}

void appendJsonText(std::string& out, std::string_view text) {
  if (isUtf8(text)) {
    appendQuoted(out, text, /*isBytes=*/false);
    return;
  }
  appendQuoted(out, readUtf8(text), /*isBytes=*/false);
}

std::string jsonString(std::string_view text) {
  std::string json;
  appendJsonText(json, text);
  return json;
}

void appendJsonBytes(std::string& out, std::string_view bytes) { appendQuoted(out, bytes, /*isBytes=*/true); }

std::optional<std::string> bytesOfJson(std::string_view utf8) {
  std::string bytes;
  for (std::size_t i = 0; i < utf8.size(); ++i) {
    const auto first = static_cast<unsigned char>(utf8[i]);
    if (first > 0xC3) return std::nullopt;
    if (first < 0x80) {
      bytes += static_cast<char>(first);
    } else {
      ++i;
      bytes += static_cast<char>(first << 6 | (utf8[i] & 0x3F));
    }
  }
  return bytes;
}

bool isUnusualNan(float value) noexcept {
  return std::isnan(value) && std::bit_cast<std::uint32_t>(value) != 0x7FC00000U;
}

bool isUnusualNan(double value) noexcept {
  return std::isnan(value) && std::bit_cast<std::uint64_t>(value) != 0x7FF8000000000000U;
}

void appendJsonReal(std::string& out, double value, bool isFloat) {
  const std::string text =
      isFloat && std::abs(value) != kTwiceRoundedFloat ? floatText(static_cast<float>(value)) : floatText(value);
  if (!std::isfinite(value)) {
    appendJsonText(out, text);
    return;
  }
  out += text;
}

}  // namespace klamm
