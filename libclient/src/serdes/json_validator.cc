#include "serdes/json_validator.h"

#ifdef KLAMM_HAS_VALIJSON

// valijson follows "$ref" without a limit, and its std::regex recurses for each character. Either can overflow the
// stack, so we replace "$ref" and the patterns with our own keywords before valijson sees a schema. We also replace
// "multipleOf" and the type "integer", for which its verdicts are wrong.

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <deque>
#include <iterator>
#include <map>
#include <memory>
#include <new>
#include <nlohmann/json.hpp>
#include <numeric>
#include <regex>
#include <stdexcept>
#include <string>
#include <utility>
#include <valijson/adapters/nlohmann_json_adapter.hpp>
#include <valijson/schema.hpp>
#include <valijson/schema_parser.hpp>
#include <valijson/validator.hpp>
#include <vector>

#include "avro/json.h"
#include "security/http.h"

namespace klamm::serdes {
namespace {

using Json = nlohmann::json;
using JsonAdapter = valijson::adapters::NlohmannJsonAdapter;
using valijson::ValidationResults;
using valijson::adapters::Adapter;
using Path = std::vector<std::string>;  ///< "<root>", and then "[name]" for each step
using Check = std::function<bool(const Adapter&, const Path&, ValidationResults*)>;

constexpr std::size_t kMaxSchemaDepth = 64;
constexpr std::size_t kMaxRegexBytes = 256;
constexpr std::uintptr_t kMaxStackBytes = std::uintptr_t{192} * 1024;
constexpr const char* kRefKeyword = "klamm:ref";
constexpr const char* kPatternKeyword = "klamm:pattern";
constexpr const char* kPropertiesKeyword = "klamm:properties";
constexpr const char* kMultipleKeyword = "klamm:multipleOf";
constexpr const char* kIntegerKeyword = "klamm:integer";
constexpr const char* kOwnKeywords[] = {kRefKeyword, kPatternKeyword, kPropertiesKeyword, kMultipleKeyword,
                                        kIntegerKeyword};

/// The limits of the running validation. valijson has no way to pass them to a constraint.
thread_local struct {
  std::uintptr_t stackStart = 0;
  std::size_t stepsLeft = 0;
} budget;

/// Creates valijson's static objects before any global serializer, so that they are destroyed after it.
[[gnu::constructor(101)]] void createValijsonStatics() {
  using Adapter = valijson::adapters::NlohmannJsonAdapter;  // the names of these types depend on the version
  static_cast<void>(decltype(Adapter().getArray())());
  static_cast<void>(decltype(Adapter().getObject())());
}

std::uintptr_t stackPosition() { return reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)); }

void takeStep(const char* failure) {
  if (budget.stackStart > stackPosition() + kMaxStackBytes || budget.stepsLeft-- == 0)
    throw std::runtime_error(failure);
}

class CheckConstraint final : public valijson::constraints::PolyConstraint {
 public:
  explicit CheckConstraint(const Check& check) : check_(check) {}
  bool validate(const Adapter& value, const Path& path, ValidationResults* results) const override {
    return check_(value, path, results);
  }

 private:
  Constraint* cloneInto(void* place) const override { return new (place) CheckConstraint(check_); }
  std::size_t sizeOf() const override { return sizeof(*this); }

  const Check& check_;
};

/// The value of our keywords is an index into `checks`.
class CheckBuilder final : public valijson::ConstraintBuilder {
 public:
  explicit CheckBuilder(const std::deque<Check>& checks) : checks_(checks) {}
  valijson::constraints::Constraint* make(const Adapter& index) const override {
    return new CheckConstraint(checks_.at(static_cast<std::size_t>(index.asInteger())));
  }

 private:
  const std::deque<Check>& checks_;
};

/// Adds only the error that is deepest in the value, because the others mostly repeat it for its parents.
bool matches(const valijson::Schema& schema, const Adapter& value, const Path& path, ValidationResults* results) {
  takeStep("the value is too deep, or the schema's $ref keywords form a cycle or take too many steps");
  const auto* adapter = dynamic_cast<const JsonAdapter*>(&value);
  const Json name = adapter == nullptr ? Json(value.asString()) : Json();  // "propertyNames" has another adapter
  const auto errors = results == nullptr ? nullptr : std::make_unique<ValidationResults>();
  if (valijson::Validator().validate(schema, adapter == nullptr ? JsonAdapter(name) : *adapter, errors.get()))
    return true;
  if (results == nullptr) return false;
  errors->pushError(Path(1), "No value is allowed.");
  const auto* deepest = &*errors->begin();
  for (const auto& error : *errors) {
    if (error.context.size() > deepest->context.size()) deepest = &error;
  }
  Path whole = path;
  whole.insert(whole.end(), deepest->context.begin() + 1, deepest->context.end());
  results->pushError(whole, deepest->description);
  return false;
}

/// Stops std::regex when it has used up the budget.
struct GuardedIterator {
  using iterator_category = std::bidirectional_iterator_tag;
  using value_type = wchar_t;
  using difference_type = std::ptrdiff_t;
  using pointer = const wchar_t*;
  using reference = const wchar_t&;

  reference operator*() const {
    takeStep("a string is too long for a pattern that RE2 does not support");
    return *at;
  }
  GuardedIterator& operator++() { return *this = {at + 1}; }
  GuardedIterator& operator--() { return *this = {at - 1}; }
  GuardedIterator operator++(int) { return {at++}; }
  GuardedIterator operator--(int) { return {at--}; }
  bool operator==(const GuardedIterator&) const = default;

  const wchar_t* at = nullptr;
};

/// `text` must be valid UTF-8.
std::wstring codePointsOf(std::string_view text) {
  std::wstring points;
  for (const char each : text) {
    const auto byte = static_cast<unsigned char>(each);
    const int ones = std::countl_one(byte);
    if (ones != 1) points.push_back(0);
    points.back() = static_cast<wchar_t>(static_cast<int>(points.back()) * 64 + (byte & (0x7F >> ones)));
  }
  return points;
}

/// Rewrites ECMAScript's Unicode escapes. Neither engine joins surrogates, and RE2 has another syntax.
std::string translateEscapes(const std::string& pattern, bool isForRe2) {
  const RE2 token(
      R"((?s)(\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2})|\\u([[:xdigit:]]{4})|([^\\]+|\\.?))");
  std::string result, pair, digits, other;
  for (re2::StringPiece rest(pattern); RE2::Consume(&rest, token, &pair, &digits, &other);) {
    if (!pair.empty()) result += Json::parse('"' + pair + '"').get<std::string>();
    if (!digits.empty()) result += isForRe2 ? "\\x{" + digits + '}' : "\\u" + digits;
    result += other;
  }
  return result;
}

using Matcher = std::function<bool(const std::string&)>;

Matcher matcherOf(const std::string& pattern) {
  if (auto linear = std::make_shared<const RE2>(translateEscapes(pattern, true), RE2::Quiet); linear->ok())
    return [linear](const std::string& text) { return RE2::PartialMatch(text, *linear); };
  if (pattern.size() > kMaxRegexBytes)  // compiling recurses too
    throw std::runtime_error("a pattern that RE2 does not support is longer than 256 bytes");
  try {
    return [regex = std::wregex(codePointsOf(translateEscapes(pattern, false)))](const std::string& utf8) {
      const std::wstring text = codePointsOf(utf8);
#ifdef __GLIBCXX__
      return std::regex_search(GuardedIterator{text.data()}, GuardedIterator{text.data() + text.size()}, regex);
#else
      return std::regex_search(text, regex);  // libc++ does not recurse, and limits its own steps
#endif
    };
  } catch (const std::regex_error&) {
    throw std::runtime_error(fmt::format("the pattern '{}' is invalid", pattern));
  }
}

Check patternCheck(const std::string& pattern) {
  return [pattern, matcher = matcherOf(pattern)](const Adapter& value, const Path& path, ValidationResults* results) {
    if (!value.isString() || matcher(value.asString())) return true;
    if (results != nullptr) results->pushError(path, "Value does not match the pattern " + pattern);
    return false;
  };
}

/// A number's magnitude as JSON prints it. In binary, 19.99 is not a multiple of 0.01.
struct Decimal {
  explicit Decimal(const Adapter& number) {
    const std::string text =
        number.isInteger() ? std::to_string(number.getInteger()) : fmt::format("{}", number.getDouble());
    const std::size_t end = std::min(text.find('e'), text.size());
    if (end < text.size()) exponent = std::stoi(text.substr(end + 1));
    if (const std::size_t point = text.find('.'); point < end) exponent -= static_cast<int>(end - point - 1);
    for (const char digit : text.substr(0, end)) {
      if (digit != '-' && digit != '.') digits = digits * 10 + static_cast<std::uint64_t>(digit - '0');
    }
    for (; digits != 0 && digits % 10 == 0; digits /= 10) ++exponent;
  }

  [[nodiscard]] bool divides(const Decimal& value) const {
    std::uint64_t rest = digits / std::gcd(digits, value.digits);
    for (int i = exponent; i < value.exponent; ++i) rest /= std::gcd(rest, std::uint64_t{10});
    return value.digits == 0 || (rest == 1 && value.exponent >= exponent);
  }

  std::uint64_t digits = 0;
  int exponent = 0;
};

Check multipleCheck(const Json& number) {
  if (!number.is_number() || number.get<double>() <= 0) throw std::runtime_error("multipleOf must be more than 0");
  return [text = number.dump(), divisor = Decimal(JsonAdapter(number))](const Adapter& value, const Path& path,
                                                                        ValidationResults* results) {
    if (!value.isNumber() || divisor.divides(Decimal(value))) return true;
    if (results != nullptr) results->pushError(path, "Value is not a multiple of " + text);
    return false;
  };
}

bool checkNoFraction(const Adapter& value, const Path& path, ValidationResults* results) {
  if (!value.isDouble() || std::trunc(value.getDouble()) == value.getDouble()) return true;
  if (results != nullptr) results->pushError(path, "Value is not an integer.");
  return false;
}

/// Replaces "integer" with "number" in a type or a list of types. Returns true if that allows more values.
bool widenInteger(Json& types) {
  const auto find = [&](const char* name) { return std::find(types.begin(), types.end(), Json(name)); };
  if (find("integer") == types.end() || find("number") != types.end()) return false;
  *find("integer") = "number";
  return true;
}

/// valijson would read integers from 2^63 as negative, and refuse 2.0 as a length.
void normalizeNumbers(Json& json) {
  if (json.is_structured()) {
    for (Json& item : json) normalizeNumbers(item);
  } else if (json.is_number()) {
    const auto number = json.get<double>();
    if (json.is_number_unsigned() && json.get<std::int64_t>() < 0) json = number;
    if (std::abs(number) < 0x1p53 && std::trunc(number) == number) json = static_cast<std::int64_t>(number);
  }
}

/// The Check for "patternProperties" and the "additionalProperties" beside it.
struct PropertiesCheck {
  bool operator()(const Adapter& value, const Path& path, ValidationResults* results) const {
    return !value.isObject() || value.applyToObject([&](const std::string& key, const Adapter& item) {
      Path inner = path;
      inner.push_back('[' + key + ']');
      bool isKnown = named.contains(key);
      for (const auto& [matcher, schema] : patterns) {
        if (!matcher(key)) continue;
        if (!matches(*schema, item, inner, results)) return false;
        isKnown = true;
      }
      return isKnown || matches(*additional, item, inner, results);
    });
  }

  Json named;
  const valijson::Schema* additional = nullptr;
  std::vector<std::pair<Matcher, const valijson::Schema*>> patterns = {};
};

std::string textAt(const Json& object, const char* name) {
  return object.contains(name) && object[name].is_string() ? object[name].get<std::string>() : std::string();
}

/// A schema as one valijson::Schema for each target of a "$ref". It reports failures by throwing, as valijson does.
class CompiledSchema {
 public:
  explicit CompiledSchema(const SchemaSource& source) {
    addDocument("", source.text);
    for (const auto& import : source.imports) addDocument(import.name, import.text);
    partFor(documents_.front(), "#");
    for (std::size_t i = 0; i < parts_.size(); ++i) compile(parts_[i]);  // compiling adds parts
  }

  [[nodiscard]] Status validate(std::string_view text) const {
    const Json value = parsed(text, avro::kMaxJsonDepth);
    const auto run = [&](ValidationResults* results) {
      budget = {stackPosition(), 10'000 + 100 * text.size()};
      return matches(parts_.front().schema, JsonAdapter(value), {}, results);
    };
    if (run(nullptr)) return {};
    ValidationResults results;
    run(&results);
    results.pushError(Path(), "No value is allowed.");
    std::string path = "$";
    for (const std::string& step : results.begin()->context) {
      const std::string name = step.substr(1, step.size() - 2);
      path += name.find_first_not_of("0123456789") == std::string::npos ? step : '.' + name;
    }
    return fail(ErrorCode::SerializationFailed,
                fmt::format("the value does not match its JSON schema at {}: {}", path, results.begin()->description));
  }

 private:
  struct Document {
    std::string name;
    std::string id;
    Json root;
  };
  struct Part {
    const Document* document = nullptr;
    const Json* node = nullptr;
    valijson::Schema schema;
  };

  static Json parsed(std::string_view text, std::size_t maxDepth) {
    auto json = avro::parseJson(text, maxDepth);
    if (!json) throw std::runtime_error(json.error().context());
    normalizeNumbers(*json);
    return *std::move(json);
  }

  void addDocument(const std::string& name, std::string_view text) {
    Json root = parsed(text, kMaxSchemaDepth);
    const std::string id = textAt(root, root.contains("$id") ? "$id" : "id");
    documents_.push_back({name, id.substr(0, id.find('#')), std::move(root)});
  }

  [[nodiscard]] const Document* findDocument(const Document& from, const std::string& url) const {
    if (url.empty()) return &from;
    const auto beside = [&](const std::string& base) {
      return base.substr(0, base.rfind('/') + 1) + url.substr(url.starts_with("./") ? 2 : 0);
    };
    for (const std::string& wanted : {url, beside(from.id), beside(from.name)}) {
      for (const Document& document : documents_) {
        if (document.name == wanted || document.id == wanted) return &document;
      }
    }
    return nullptr;
  }

  const Part& partFor(const Document& from, const std::string& ref) {
    const std::size_t hash = ref.find('#');
    const Document* document = findDocument(from, ref.substr(0, hash));
    const std::string pointer = hash == std::string::npos ? "" : security::urlDecoded(ref.substr(hash + 1));
    const bool isPointer = pointer.empty() || pointer.front() == '/';
    if (document == nullptr || !isPointer || !document->root.contains(Json::json_pointer(pointer)))
      throw std::runtime_error(
          fmt::format("the $ref '{}' is not a JSON pointer into the schema or its references", ref));
    return partAt(*document, document->root.at(Json::json_pointer(pointer)));
  }

  const Part& partAt(const Document& document, const Json& node) {
    Part*& part = partOfNode_[&node];
    if (part == nullptr) part = &parts_.emplace_back();
    part->document = &document;
    part->node = &node;
    return *part;
  }

  Check takePropertiesCheck(Json& schema, const Document& document) {
    const auto detach = [&](const Json& node) { return &partAt(document, detached_.emplace_back(node)).schema; };
    PropertiesCheck check{schema.value("properties", Json()), detach(schema.value("additionalProperties", Json(true)))};
    for (const auto& item : schema["patternProperties"].items())
      check.patterns.emplace_back(matcherOf(item.key()), detach(item.value()));
    schema.erase("additionalProperties");
    return check;
  }

  void compile(Part& part) {
    Json schema = *part.node;
    rewrite(schema, *part.document);
    valijson::SchemaParser parser;
    for (const char* keyword : kOwnKeywords) parser.addConstraintBuilder(keyword, new CheckBuilder(checks_));
    parser.populateSchema(JsonAdapter(schema), part.schema);
  }

  void rewrite(Json& schema, const Document& document) {
    if (schema.is_array()) {
      for (Json& item : schema) rewrite(item, document);
    }
    if (!schema.is_object()) return;
    for (const char* keyword : {"id", "format"}) schema.erase(keyword);
    for (const char* keyword : kOwnKeywords) schema.erase(keyword);
    const auto add = [&](const char* ours, Check check) {
      schema[ours] = checks_.size();
      checks_.push_back(std::move(check));
    };
    const auto replace = [&](const char* keyword, const char* ours, Check check) {
      schema.erase(keyword);
      add(ours, std::move(check));
    };
    if (schema.contains("$ref")) {
      const Part& part = partFor(document, schema["$ref"].get<std::string>());
      // Before draft 2019-09, the keywords beside "$ref" have no effect.
      if (textAt(document.root, "$schema").find("/draft/20") == std::string::npos) schema.clear();
      replace("$ref", kRefKeyword, [&part](const Adapter& value, const Path& path, ValidationResults* results) {
        return matches(part.schema, value, path, results);
      });
    }
    if (schema.contains("pattern"))
      replace("pattern", kPatternKeyword, patternCheck(schema["pattern"].get<std::string>()));
    if (schema.contains("patternProperties"))
      replace("patternProperties", kPropertiesKeyword, takePropertiesCheck(schema, document));
    if (schema.contains("multipleOf")) replace("multipleOf", kMultipleKeyword, multipleCheck(schema["multipleOf"]));
    if (schema.contains("type") && widenInteger(schema["type"])) add(kIntegerKeyword, checkNoFraction);
    checkKeywords(schema);
    upgradeBound(schema, "exclusiveMinimum", "minimum");
    upgradeBound(schema, "exclusiveMaximum", "maximum");
    for (const char* keyword : {"allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "additionalItems",
                                "contains", "additionalProperties", "propertyNames"}) {
      if (schema.contains(keyword)) rewrite(schema[keyword], document);
    }
    for (const char* keyword : {"properties", "dependencies"}) {
      if (!schema.contains(keyword)) continue;
      for (Json& item : schema[keyword]) rewrite(item, document);
    }
  }

  /// Converts draft 4's flag into draft 7's number.
  static void upgradeBound(Json& schema, const char* exclusive, const char* bound) {
    if (!schema.contains(exclusive) || !schema[exclusive].is_boolean()) return;
    if (schema[exclusive].get<bool>())
      schema[exclusive] = schema.at(bound);
    else
      schema.erase(exclusive);
  }

  static void checkKeywords(const Json& schema) {
    for (const char* keyword :
         {"prefixItems", "dependentRequired", "dependentSchemas", "unevaluatedItems", "unevaluatedProperties",
          "minContains", "maxContains", "$dynamicRef", "$recursiveRef"}) {
      if (schema.contains(keyword)) throw std::runtime_error(fmt::format("{} is newer than draft 7", keyword));
    }
  }

  std::vector<Document> documents_;
  std::deque<Check> checks_;
  std::deque<Part> parts_;
  std::map<const Json*, Part*> partOfNode_;
  std::deque<Json> detached_;
};

/// Converts the current exception.
tl::unexpected<Error> cannotValidate(ErrorCode code, const std::exception& thrown) {
  if (dynamic_cast<const std::bad_alloc*>(&thrown) != nullptr) throw;
  return fail(
      code, fmt::format("cannot validate with the JSON schema: {}; json.fail.invalid.schema=false turns validation off",
                        security::printableText(thrown.what())));
}

}  // namespace

Result<JsonValidator> jsonValidator(const SchemaSource& source) {
  try {
    return [schema = std::make_shared<CompiledSchema>(source)](std::string_view json) -> Status {
      try {
        return schema->validate(json);
      } catch (const std::exception& thrown) {
        return cannotValidate(ErrorCode::SerializationFailed, thrown);
      }
    };
  } catch (const std::exception& thrown) {
    return cannotValidate(ErrorCode::IllegalArgument, thrown);
  }
}

}  // namespace klamm::serdes

#else

klamm::Result<klamm::serdes::JsonValidator> klamm::serdes::jsonValidator(const SchemaSource&) {
  return fail(ErrorCode::InvalidClientConfig,
              "validating JSON needs valijson; set json.fail.invalid.schema=false, or install the package "
              "libvalijson-dev and build Klamm again");
}

#endif
