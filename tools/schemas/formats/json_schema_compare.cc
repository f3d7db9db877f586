// Decides whether a reader's JSON schema accepts every value that a writer's accepts.
//
// Alternatives make that hard to see. So the writer's schema is first split into shapes, each with one type and no
// alternatives. Each keyword of the reader must then follow from the keywords of each shape: "maximum": 10 follows from
// "maximum": 5. The check is cautious. If it cannot show that a keyword follows, it reports an incompatibility.
//
// Confluent documents two exceptions: a newly required property may have a default, and the reader's "oneOf" may gain
// alternatives even if they overlap.

#include <algorithm>
#include <cmath>
#include <set>
#include <span>

#include "base/float_text.h"
#include "base/format.h"
#include "base/text.h"
#include "schemas/formats/json_schema_facts.h"

namespace klamm::formats {
namespace {

unsigned typeBitOfValue(const JsonTree& value) {
  switch (value.type) {
    case JsonType::Null:
      return kNull;
    case JsonType::Boolean:
      return kBoolean;
    case JsonType::Number:
      return value.number == std::trunc(value.number) ? kInteger : kFraction;
    case JsonType::String:
      return kString;
    case JsonType::Array:
      return kArray;
    default:
      return kObject;
  }
}

std::string typeNames(unsigned types) {
  if (types == kAllTypes) return "any type";
  std::string out;
  for (const auto& [name, bits] : kJsonTypes)
    if (types & bits && (bits & kNumber) != (types & kFraction ? unsigned{kInteger} : kNumber))
      out.append(out.empty() ? "" : " or ").append(name);
  return out;
}

struct LimitKind {
  std::string_view keyword;
  unsigned types;
  int sign;  ///< turns a lower limit into an upper one
  std::string_view exclusive = {};
};
constexpr LimitKind kLimits[] = {{"minimum", kNumber, -1, "exclusiveMinimum"},
                                 {"maximum", kNumber, 1, "exclusiveMaximum"},
                                 {"minLength", kString, -1},
                                 {"maxLength", kString, 1},
                                 {"minItems", kArray, -1},
                                 {"maxItems", kArray, 1},
                                 {"minProperties", kObject, -1},
                                 {"maxProperties", kObject, 1}};

/// Keeps all digits of a 64-bit integer, where long double is wider than double.
long double exactNumber(Node value) {
  if (std::abs(value->number) < 0x1p53 || value->text.size() > 20) return value->number;
  if (const auto positive = parseDecimal<std::uint64_t>(value->text)) return static_cast<long double>(*positive);
  if (const auto negative = parseDecimal<std::int64_t>(value->text)) return static_cast<long double>(*negative);
  return value->number;
}

bool isExactInteger(long double value) { return std::abs(value) < 0x1p64L && value == std::trunc(value); }

/// An upper limit, and whether it is inclusive. The smaller one is tighter.
using Limit = std::pair<long double, bool>;
constexpr Limit kUnbounded{HUGE_VALL, true};

Limit limitOf(Node schema, const LimitKind& kind) {
  Limit limit = kUnbounded;
  Node exclusive = kind.exclusive.empty() ? nullptr : memberOf(schema, kind.exclusive);
  if (Node value = memberOf(schema, kind.keyword)) limit = {kind.sign * exactNumber(value), !isTrue(exclusive)};
  if (exclusive && exclusive->type == JsonType::Number)
    limit = std::min(limit, Limit(kind.sign * exactNumber(exclusive), false));
  return limit;
}

Limit limitOf(const Shape& shape, const LimitKind& kind) {
  if (Node value = shape.value) {
    const auto letters =
        std::count_if(value->text.begin(), value->text.end(), [](char c) { return (c & 0xC0) != 0x80; });
    return {kind.sign *
                (kind.types == kNumber ? exactNumber(value) : static_cast<long double>(letters + value->items.size())),
            true};
  }
  Limit limit = kind.types != kNumber && kind.sign < 0 ? Limit(0, true) : kUnbounded;
  for (Node part : shape.parts) limit = std::min(limit, limitOf(part, kind));
  if (shape.types != kInteger || std::abs(limit.first) >= 0x1p53) return limit;
  return {limit.second ? std::floor(limit.first) : std::ceil(limit.first) - 1, true};
}

std::string limitText(Limit limit, const LimitKind& kind) {
  if (limit == kUnbounded) return "none";
  const long double value = kind.sign * limit.first + 0.0L;
  return (isExactInteger(value) ? formatted("{:.0f}", value) : shortestText(static_cast<double>(value))) +
         (limit.second ? "" : " (exclusive)");
}

/// Returns the schemas of an array's first items, and the schema of the others.
std::pair<std::span<const JsonTree>, Node> tupleOf(Node schema) {
  Node items = memberOf(schema, "items");
  if (items && items->type == JsonType::Array) return {items->items, memberOf(schema, "additionalItems")};
  return {itemsOf(memberOf(schema, "prefixItems")), items};
}

Node itemAt(Node schema, std::size_t index) {
  const auto [first, others] = tupleOf(schema);
  return index < first.size() ? &first[index] : others;
}

std::string undecided(std::string_view construct) {
  return formatted("cannot judge {}; to register the schema anyway, set the compatibility level to NONE", construct);
}

class JsonComparison : private SchemaFacts {
 public:
  using SchemaFacts::SchemaFacts;

  std::vector<std::string> run(Node reader, Node writer) {
    try {
      compare("#", reader, {writer});
    } catch (const Undecidable& stop) {
      problems_.push_back(path_ + ": " + undecided(stop.construct));
    }
    return std::move(problems_);
  }

 private:
  void report(std::string_view change) {
    ++failures_;
    countWork(4, path_.size() + change.size());
    if (trials_ > 0 || problems_.size() == kMaxIncompatibilities) return;
    std::string problem = formatted("{}: {}", path_, change);
    if (std::find(problems_.begin(), problems_.end(), problem) == problems_.end())
      problems_.push_back(std::move(problem));
  }

  void reportUndecided(std::string_view construct) { report(undecided(construct)); }

  /// Returns true if `check` finds no problem. Reports nothing.
  template <class Check>
  bool passes(Check check) {
    const std::size_t before = failures_;
    ++trials_;
    check();
    --trials_;
    return std::exchange(failures_, before) == before;
  }

  /// Compares the schemas for one place in a value. A null reader accepts everything.
  void compare(const std::string& step, Node reader, const Nodes& writer, unsigned types = kAllTypes) {
    countWork(1 + writer.size(), step.size());
    if (!reader || std::any_of(writer.begin(), writer.end(), [&](Node part) { return same(reader, part); })) return;
    // A comparison that is under way counts as passed, which ends cycles. If it fails, all that relied on it is
    // forgotten.
    Nodes key = writer;
    key.push_back(reader);
    if (types != kAllTypes) key.push_back(nullptr);
    if (!passed_.insert(key).second) return;
    const std::size_t trailSize = trail_.size();
    trail_.push_back(std::move(key));
    const std::size_t before = failures_;
    path_ += step;
    std::vector<Shape> shapes{{.types = types}};
    for (Node part : writer) shapes = narrow(std::move(shapes), part);
    for (const Shape& shape : shapes) checkEachType(reader, shape);
    path_.resize(path_.size() - step.size());
    // A reported failure stays, so that it is not reported again for each path that leads to it.
    for (; failures_ != before && trials_ > 0 && trail_.size() > trailSize; trail_.pop_back())
      passed_.erase(trail_.back());
  }

  void checkEachType(Node reader, Shape shape) {
    const unsigned types = shape.types;
    const Nodes constants = shape.all("const");
    const Nodes enums = shape.all("enum");
    if (constants.empty() && enums.empty()) {
      if (!checkTypes(reader, types)) return;
      for (shape.types = 1; shape.types < kAllTypes; shape.types <<= 1)
        if (shape.types & types) check(reader, shape);
      return;
    }
    for (const JsonTree& value : constants.empty() ? itemsOf(enums[0]) : std::span(constants[0], 1)) {
      countWork(1);
      shape.value = &value;
      shape.types = types & typeBitOfValue(value);
      if (shape.types != 0 && checkTypes(reader, shape.types)) check(reader, shape);
    }
  }

  bool checkTypes(Node reader, unsigned written) {
    const unsigned read = typesOf(reader);
    if ((written & ~read) == 0) return true;
    report(read == 0 ? "the writer allows a value here, but the reader allows none"
                     : formatted("the writer allows {}, but the reader only {}", typeNames(written), typeNames(read)));
    return false;
  }

  /// The caller has checked the shape's type.
  void check(Node reader, const Shape& shape) {
    const DepthGuard depthGuard = descend();
    countWork(4 + 4 * shape.parts.size(), shape.value ? shape.value->text.size() : 0);
    if (std::any_of(shape.parts.begin(), shape.parts.end(), [&](Node part) { return same(reader, part); })) return;
    if (Node target = targetOf(memberOf(reader, "$ref"))) check(target, shape);
    for (const JsonTree& part : itemsOf(memberOf(reader, "allOf"))) check(&part, shape);
    for (Node choice : {memberOf(reader, "oneOf"), memberOf(reader, "anyOf")})
      if (choice) checkChoice(*choice, shape);
    checkValues(reader, shape);
    checkLimits(reader, shape);
    if (shape.types == kString) checkPattern(memberOf(reader, "pattern"), shape);
    if (shape.types == kArray) checkArray(reader, shape);
    if (shape.types == kObject) checkObject(reader, shape);
    checkOthers(reader, shape);
  }

  void checkChoice(const JsonTree& choice, const Shape& shape) {
    Nodes candidates;
    countWork(choice.items.size());
    for (const JsonTree& alternative : choice.items)
      if (typesOf(&alternative) & shape.types) candidates.push_back(&alternative);
    if (candidates.size() == 1) {
      check(candidates[0], shape);
      return;
    }
    if (choice.key == "oneOf" && shape.fromAnyOf && shape.all("oneOf").empty()) {
      reportUndecided(R"(a change from "anyOf" to "oneOf")");
      return;
    }
    for (Node candidate : candidates)  // most alternatives are unchanged, and this finds them cheaply
      for (Node part : shape.parts)
        if (same(candidate, part)) return;
    Node nearest = nullptr;
    std::size_t fewest = 0;
    for (Node candidate : candidates) {
      std::size_t count = 0;
      const auto attempt = [&] {
        check(candidate, shape);
        count = failures_;
      };
      if (passes(attempt)) return;
      if (nearest && count >= fewest) continue;
      nearest = candidate;
      fewest = count;
    }
    report(
        formatted("no alternative of the reader's \"{}\" accepts the writer's {}", choice.key, typeNames(shape.types)));
    if (nearest && trials_ == 0) check(nearest, shape);
  }

  void checkValues(Node reader, const Shape& shape) {
    for (Node allowed : {memberOf(reader, "enum"), memberOf(reader, "const")}) {
      if (!allowed) continue;
      const auto require = [&](const JsonTree& value) {
        if (allowed->key == "enum" ? !lists(allowed, value) : canonicalText(*allowed) != canonicalText(value))
          report(formatted("the writer allows {}, but the reader's \"{}\" does not", excerptOf(value), allowed->key));
      };
      if (shape.value)
        require(*shape.value);
      else if (shape.types == kNull)
        require({.text = "null"});
      else
        report(formatted("only the reader restricts the values with \"{}\"", allowed->key));
    }
  }

  void checkLimits(Node reader, const Shape& shape) {
    for (const LimitKind& kind : kLimits) {
      if ((kind.types & shape.types) == 0) continue;
      const Limit read = limitOf(reader, kind);
      if (const Limit written = limitOf(shape, kind); read < written)
        report(formatted("\"{}\" is {} for the writer, but {} for the reader", kind.keyword, limitText(written, kind),
                         limitText(read, kind)));
    }
    Node factor = memberOf(reader, "multipleOf");
    if (!factor || (shape.types & kNumber) == 0) return;
    const auto isMultiple = [divisor = exactNumber(factor)](long double value) {
      const long double tolerance = isExactInteger(value) && isExactInteger(divisor) ? 0 : std::abs(value) * 1e-15L;
      return value == divisor || std::abs(std::remainder(value, divisor)) <= tolerance;
    };
    if (shape.types == kInteger && isMultiple(1)) return;
    for (Node written : shape.value ? Nodes{shape.value} : shape.all("multipleOf"))
      if (isMultiple(exactNumber(written))) return;
    report(formatted("only the reader requires a multiple of {}", factor->text));
  }

  void checkPattern(Node pattern, const Shape& shape) {
    if (!pattern) return;
    const Nodes written = shape.all("pattern");
    for (Node other : written)
      if (canonicalText(*other) == canonicalText(*pattern)) return;
    if (shape.value && matches(pattern->text, shape.value->text)) return;
    if (!written.empty()) {
      reportUndecided(R"(a change of "pattern")");
      return;
    }
    report(formatted("only the reader requires the pattern {}", canonicalText(*pattern)));
  }

  void checkArray(Node reader, const Shape& shape) {
    const Nodes unique = shape.all("uniqueItems");
    if (isTrue(memberOf(reader, "uniqueItems")) && std::none_of(unique.begin(), unique.end(), isTrue))
      report("only the reader requires unique items");
    std::size_t count = tupleOf(reader).first.size();
    for (Node part : shape.parts) count = std::max(count, tupleOf(part).first.size());
    const long double maxItems = limitOf(shape, {"maxItems", kArray, 1}).first;
    for (std::size_t i = 0; i <= count && static_cast<long double>(i) < maxItems; ++i) {
      Nodes written;
      countWork(shape.parts.size());
      for (Node part : shape.parts)
        if (Node item = itemAt(part, i)) written.push_back(item);
      compare(count == 0 ? "/items" : formatted("/items/{}", i), itemAt(reader, i), written);
    }
  }

  /// Returns the schemas that apply to a property.
  Nodes propertyOf(const Nodes& schemas, const std::string& name) {
    Nodes found;
    for (Node schema : schemas) {
      countWork(1, name.size());
      const std::size_t before = found.size();
      if (Node declared = memberOf(memberOf(schema, "properties"), name)) found.push_back(declared);
      for (const JsonTree& pattern : itemsOf(memberOf(schema, "patternProperties")))
        if (matches(pattern.key, name)) found.push_back(&pattern);
      if (Node others = memberOf(schema, "additionalProperties"); others && found.size() == before)
        found.push_back(others);
    }
    return found;
  }

  void checkObject(Node reader, const Shape& shape) {
    Node properties = memberOf(reader, "properties");
    const Nodes required = shape.all("required");
    for (const JsonTree& name : itemsOf(memberOf(reader, "required"))) {
      countWork(1, name.text.size());
      if (!memberOf(memberOf(properties, name.text), "default") &&
          std::none_of(required.begin(), required.end(), [&](Node list) { return lists(list, name); }))
        report(formatted("only the reader requires property '{}', and it has no default", name.text));
    }
    for (const JsonTree& property : itemsOf(properties)) checkProperty(reader, shape, property.key);
    for (Node written : shape.all("properties"))
      for (const JsonTree& property : written->items)
        if (!memberOf(properties, property.key)) checkProperty(reader, shape, property.key);
    checkUnnamedProperties(reader, shape);
    if (Node names = memberOf(reader, "propertyNames")) checkNames(names, shape);
    for (const char* keyword : {"dependencies", "dependentRequired", "dependentSchemas"})
      for (const JsonTree& dependency : itemsOf(memberOf(reader, keyword)))
        checkDependency(dependency, shape.all(keyword));
  }

  void checkNames(Node names, const Shape& shape) {
    for (Node part : shape.parts) {  // a closed content model lists all its names
      if (!isFalse(memberOf(part, "additionalProperties")) || memberOf(part, "patternProperties")) continue;
      const auto checkListed = [&] {
        for (const JsonTree& property : itemsOf(memberOf(part, "properties"))) {
          const JsonTree name{.type = JsonType::String, .text = property.key};
          if (checkTypes(names, kString)) check(names, {.types = kString, .value = &name});
        }
      };
      if (passes(checkListed)) return;
    }
    compare("/propertyNames", names, shape.all("propertyNames"), kString);
  }

  void checkProperty(Node reader, const Shape& shape, const std::string& name) {
    const Nodes written = propertyOf(shape.parts, name);
    for (Node read : propertyOf({reader}, name)) {
      const auto comparison = [&] { compare("/properties/" + name, read, written); };
      if (!isFalse(read) && !std::all_of(written.begin(), written.end(), isTrue))
        comparison();
      else if (!passes(comparison))
        report(isFalse(read)
                   ? formatted("the writer allows property '{}', but the reader's closed content model does not", name)
                   : formatted(
                         "the reader adds property '{}', which can have any value in the writer's open content model "
                         "(\"additionalProperties\" is not false)",
                         name));
    }
  }

  /// Checks the properties that neither side names. Any two different patterns may overlap.
  void checkUnnamedProperties(Node reader, const Shape& shape) {
    Node readPatterns = memberOf(reader, "patternProperties");
    Node readOthers = memberOf(reader, "additionalProperties");
    const Nodes patterns = shape.all("patternProperties");
    const Nodes others = shape.all("additionalProperties");
    compare("/additionalProperties", readOthers, others);
    for (Node list : patterns)
      for (const JsonTree& written : list->items)
        if (!memberOf(readPatterns, written.key)) compare("/patternProperties/" + written.key, readOthers, {&written});
    for (const JsonTree& read : itemsOf(readPatterns)) {
      const Nodes kept = Shape{patterns}.all(read.key);
      compare("/patternProperties/" + read.key, &read, kept.empty() ? others : kept);
      if (!kept.empty()) continue;
      for (Node list : patterns)
        for (const JsonTree& written : list->items)
          if (!passes([&] { compare("", &read, {&written}); }))
            reportUndecided(formatted("whether the patterns '{}' and '{}' overlap", read.key, written.key));
    }
  }

  void checkDependency(const JsonTree& read, const Nodes& maps) {
    Nodes names;
    Nodes schemas;
    countWork(1 + maps.size());
    for (Node written : Shape{maps}.all(read.key)) {
      if (written->type == JsonType::Array)
        names.push_back(written);
      else
        schemas.push_back(written);
    }
    if (read.type != JsonType::Array) {
      compare("/dependencies/" + read.key, &read, schemas);
      return;
    }
    for (const JsonTree& name : read.items)
      if (names.empty() || !lists(names[0], name))
        report(formatted("only the reader requires property '{}' together with '{}'", name.text, read.key));
  }

  /// Requires the writer to have the same keywords, if the reader has the first.
  void requireUnchanged(Node reader, const Shape& shape, std::initializer_list<std::string_view> keywords) {
    if (!memberOf(reader, *keywords.begin())) return;
    for (Node part : shape.parts) {
      const auto isUnchanged = [&](std::string_view keyword) {
        Node read = memberOf(reader, keyword);
        Node written = memberOf(part, keyword);
        return read && written ? same(read, written) : read == written;
      };
      if (std::all_of(keywords.begin(), keywords.end(), isUnchanged)) return;
    }
    reportUndecided(formatted("a change of \"{}\"", *keywords.begin()));
  }

  void checkOthers(Node reader, const Shape& shape) {
    if (Node negated = memberOf(reader, "not"); negated && typesOf(negated) & shape.types)
      requireUnchanged(reader, shape, {"not"});
    requireUnchanged(reader, shape, {"if", "then", "else"});
    if (shape.types == kArray) requireUnchanged(reader, shape, {"contains", "minContains", "maxContains"});
    if (!targetOf(memberOf(reader, "$ref"))) requireUnchanged(reader, shape, {"$ref"});
    // The meaning of these depends on the rest of the schema, which has changed.
    for (const char* keyword : {"unevaluatedProperties", "unevaluatedItems", "$dynamicRef", "$recursiveRef"})
      if (Node value = memberOf(reader, keyword); value && !isTrue(value))
        reportUndecided(formatted("a change to a schema with \"{}\"", keyword));
  }

  std::vector<std::string> problems_;
  std::string path_;
  std::size_t failures_ = 0;
  int trials_ = 0;
  std::set<Nodes> passed_;
  std::vector<Nodes> trail_;  ///< the keys of passed_, oldest first
};

}  // namespace

std::vector<std::string> compareJsonSchemas(const JsonSchemaGraph& reader, const JsonSchemaGraph& writer) {
  return JsonComparison(reader, writer).run(&reader.documents.back(), &writer.documents.back());
}

}  // namespace klamm::formats
