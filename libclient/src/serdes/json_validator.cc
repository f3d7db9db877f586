// Validation has two phases. CompiledSchema turns each keyword of a schema into a Rule, once. It refuses a schema that
// it cannot check exactly. A Validation then runs those rules on one value, with a limit on its depth and work.

#include "serdes/json_validator.h"

#include <klamm/detail/json_path.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/format.h"
#include "base/peer_text.h"
#include "serdes/json_number.h"
#include "serdes/json_pattern.h"
#include "serdes/json_schema.h"

namespace klamm::serdes {
namespace {

/// Appends a text that is the same exactly for equal values. Objects must be sorted.
void appendIdentity(const JsonTree& value, std::string& out) {
  out += static_cast<char>(value.type);
  if (value.type == JsonType::Number) {
    const JsonNumber number = JsonNumber::of(value.text);
    out += formatted("{} {}e{};", number.sign, number.digits, number.exponent);
    return;
  }
  out.append(std::to_string(value.text.size() + value.items.size())).append(":").append(value.text);
  for (const JsonTree& item : value.items) {
    out.append(std::to_string(item.key.size())).append(":").append(item.key);
    appendIdentity(item, out);
  }
}

std::string identityOf(const JsonTree& value) {
  std::string identity;
  appendIdentity(value, identity);
  return identity;
}

struct Rule;
using Rules = std::vector<Rule>;  ///< one schema
class Validation;

/// One keyword of a schema, prepared for its check.
struct Rule {
  bool (*check)(Validation&, const Rule&, const JsonTree& value) = nullptr;
  unsigned types = kAllTypes;  ///< values of other types pass
  const JsonTree* schema = nullptr;
  const JsonTree* keyword = nullptr;
  std::vector<const Rules*> subschemas = {};  ///< one for each of the keyword's items, if it has several
  std::vector<JsonPattern> patterns = {};
  std::set<std::string> identities = {};
  JsonNumber number = {};
  unsigned allowedTypes = 0;
  bool isExclusive = false;
};

/// Checks one value. Its functions recurse, so they keep small frames and leave the message for later.
class Validation {
 public:
  /// Without "$ref", each schema reads each byte only a few times.
  Validation(std::size_t valueBytes, std::size_t schemas)
      : refsLeft_(10'000 + 100 * valueBytes),
        stepsLeft_(1'000'000 + (500 + 16 * std::uint64_t{schemas}) * valueBytes) {}

  void spend(std::size_t steps) {
    if (steps > stepsLeft_) isOverLimit = true;
    stepsLeft_ -= std::min<std::uint64_t>(steps, stepsLeft_);
  }

  std::string identify(const JsonTree& value) {
    std::string identity = identityOf(value);
    spend(identity.size());
    return identity;
  }

  bool finds(const JsonPattern& pattern, const std::string& key) {
    spend(1 + key.size());
    return !isOverLimit && pattern.isFoundIn(key);
  }

  bool matches(const Rules& rules, const JsonTree& value) {
    spend(1 + value.text.size() + value.items.size());
    if (depth_ == kMaxDepth) isOverLimit = true;
    if (isOverLimit) return false;
    ++depth_;
    const unsigned type = typeOf(value);
    const Rule* broken = nullptr;
    for (auto rule = rules.begin(); rule != rules.end() && !broken; ++rule) {
      failure = {};
      if ((rule->types & type) != 0 && !rule->check(*this, *rule, value)) broken = &*rule;
    }
    --depth_;
    if (!broken) {
      failure = {};
      return true;
    }
    if (!failure.rule) {  // otherwise a subschema has named a more exact cause
      failure.rule = broken;
      failure.value = &value;
    }
    return false;
  }

  /// Tries a subschema that a valid value may fail, such as the one in "if".
  bool probe(const Rules& rules, const JsonTree& value) {
    const bool result = matches(rules, value);
    failure = {};
    return result;
  }

  bool follow(const Rules& target, const JsonTree& value) {
    if (refsLeft_ == 0)
      isOverLimit = true;
    else
      --refsLeft_;
    return matches(target, value);
  }

  /// A number has both of its bits.
  static unsigned typeOf(const JsonTree& value) {
    constexpr unsigned kBits[] = {kNull, kBoolean, kNumber, kString, kArray, kObject};
    return kBits[static_cast<std::size_t>(value.type)];
  }

  struct Failure {
    const Rule* rule = nullptr;
    const JsonTree* value = nullptr;
    const JsonTree* missing = nullptr;  ///< the name of a required property
  } failure;
  bool isOverLimit = false;  ///< if true, the result of the checks means nothing

 private:
  static constexpr int kMaxDepth = 400;
  int depth_ = 0;
  std::size_t refsLeft_;
  std::uint64_t stepsLeft_;
};

// ---- The checks ----

bool checkNever(Validation&, const Rule&, const JsonTree&) { return false; }

bool checkType(Validation&, const Rule& rule, const JsonTree& value) {
  const unsigned allowed = rule.allowedTypes & Validation::typeOf(value);
  return allowed == kInteger ? JsonNumber::of(value.text).isInteger() : allowed != 0;
}

bool checkEnum(Validation& run, const Rule& rule, const JsonTree& value) {
  return rule.identities.contains(run.identify(value));
}

template <int kSide>
bool checkBound(Validation&, const Rule& rule, const JsonTree& value) {
  const auto order = JsonNumber::of(value.text) <=> rule.number;
  return std::is_eq(order) ? !rule.isExclusive : std::is_gt(order) == (kSide < 0);
}

bool checkMultiple(Validation&, const Rule& rule, const JsonTree& value) {
  return JsonNumber::of(value.text).isMultipleOf(rule.number);
}

template <int kSide>
bool checkSize(Validation&, const Rule& rule, const JsonTree& value) {
  const auto size = static_cast<double>(countCodePoints(value.text) + value.items.size());
  return kSide < 0 ? size >= rule.keyword->number : size <= rule.keyword->number;
}

bool checkPattern(Validation&, const Rule& rule, const JsonTree& value) {
  return rule.patterns[0].isFoundIn(value.text);
}

bool checkUnique(Validation& run, const Rule& rule, const JsonTree& value) {
  std::set<std::string> seen;
  const auto isNew = [&](const JsonTree& item) { return seen.insert(run.identify(item)).second; };
  return rule.keyword->text == "false" || std::all_of(value.items.begin(), value.items.end(), isNew);
}

/// Handles prefixItems, both forms of items, and additionalItems.
bool checkItems(Validation& run, const Rule& rule, const JsonTree& value) {
  const bool isTuple = rule.keyword->type == JsonType::Array;
  const bool isAdditional = rule.keyword->key == "additionalItems";
  const JsonTree* tuple = isTuple ? nullptr : memberOf(rule.schema, isAdditional ? "items" : "prefixItems");
  if (isAdditional && (!tuple || tuple->type != JsonType::Array)) return true;
  const std::size_t end = isTuple ? std::min(value.items.size(), rule.subschemas.size()) : value.items.size();
  for (std::size_t i = tuple ? tuple->items.size() : 0; i < end; ++i) {
    if (!run.matches(*rule.subschemas[isTuple ? i : 0], value.items[i])) return false;
  }
  return true;
}

bool checkContains(Validation& run, const Rule& rule, const JsonTree& value) {
  double count = 0;
  for (const JsonTree& item : value.items) count += run.probe(*rule.subschemas[0], item) ? 1 : 0;
  const JsonTree* min = memberOf(rule.schema, "minContains");
  const JsonTree* max = memberOf(rule.schema, "maxContains");
  return count >= (min ? min->number : 1) && (!max || count <= max->number);
}

bool hasAll(Validation& run, const JsonTree& names, const JsonTree& value) {
  for (const JsonTree& name : names.items) {
    if (memberOf(&value, name.text)) continue;
    run.failure.missing = &name;
    return false;
  }
  return true;
}

bool checkRequired(Validation& run, const Rule& rule, const JsonTree& value) {
  return hasAll(run, *rule.keyword, value);
}

bool checkProperties(Validation& run, const Rule& rule, const JsonTree& value) {
  for (const JsonTree& member : value.items) {
    const JsonTree* named = memberOf(rule.keyword, member.key);
    if (named && !run.matches(*rule.subschemas[named - rule.keyword->items.data()], member)) return false;
  }
  return true;
}

bool checkPatternProperties(Validation& run, const Rule& rule, const JsonTree& value) {
  for (const JsonTree& member : value.items) {
    for (std::size_t i = 0; i < rule.patterns.size(); ++i)
      if (run.finds(rule.patterns[i], member.key) && !run.matches(*rule.subschemas[i], member)) return false;
  }
  return true;
}

bool checkOtherProperties(Validation& run, const Rule& rule, const JsonTree& value) {
  const JsonTree* named = memberOf(rule.schema, "properties");
  for (const JsonTree& member : value.items) {
    bool isKnown = memberOf(named, member.key) != nullptr;
    for (const JsonPattern& pattern : rule.patterns) isKnown = isKnown || run.finds(pattern, member.key);
    if (!isKnown && !run.matches(*rule.subschemas[0], member)) return false;
  }
  return true;
}

bool checkNames(Validation& run, const Rule& rule, const JsonTree& value) {
  const auto name = std::make_unique<JsonTree>();
  name->type = JsonType::String;
  for (const JsonTree& member : value.items) {
    name->text = member.key;
    if (run.probe(*rule.subschemas[0], *name)) continue;
    run.failure = {&rule, &member};
    return false;
  }
  return true;
}

bool checkDependencies(Validation& run, const Rule& rule, const JsonTree& value) {
  for (std::size_t i = 0; i < rule.subschemas.size(); ++i) {
    const JsonTree& entry = rule.keyword->items[i];
    if (!memberOf(&value, entry.key)) continue;
    const bool holds = rule.subschemas[i] ? run.matches(*rule.subschemas[i], value) : hasAll(run, entry, value);
    if (!holds) return false;
  }
  return true;
}

bool checkAll(Validation& run, const Rule& rule, const JsonTree& value) {
  for (const Rules* schema : rule.subschemas)
    if (!run.matches(*schema, value)) return false;
  return true;
}

/// Checks "anyOf" or "oneOf". If no alternative matches, it reports one that failed deeper inside the value, because
/// that is probably the intended one.
template <bool kOnlyOne>
bool checkAlternatives(Validation& run, const Rule& rule, const JsonTree& value) {
  int count = 0;
  Validation::Failure inner;
  for (const Rules* schema : rule.subschemas) {
    if (run.matches(*schema, value)) ++count;
    if (count == (kOnlyOne ? 2 : 1)) break;
    if (run.failure.rule && (run.failure.value != &value || run.failure.missing)) inner = run.failure;
  }
  run.failure = count == 0 ? inner : Validation::Failure();
  return count == 1;
}

bool checkNot(Validation& run, const Rule& rule, const JsonTree& value) {
  return !run.probe(*rule.subschemas[0], value);
}

/// The subschemas are those of "if", "then" and "else".
bool checkCondition(Validation& run, const Rule& rule, const JsonTree& value) {
  const bool holds = run.probe(*rule.subschemas[0], value);
  const Rules* branch = rule.subschemas[holds ? 1 : 2];
  return !branch || run.matches(*branch, value);
}

bool checkRef(Validation& run, const Rule& rule, const JsonTree& value) {
  return run.follow(*rule.subschemas[0], value);
}

struct KeywordSpec {
  std::string_view name;
  decltype(Rule::check) check;  ///< null if another keyword's check reads it
  unsigned types = kAllTypes;
  int firstDraft = 4;
  int lastDraft = 2020;
};

constexpr KeywordSpec kValidatedKeywords[] = {{"type", checkType},
                                              {"enum", checkEnum},
                                              {"const", checkEnum, kAllTypes, 6},
                                              {"minimum", checkBound<-1>, kNumber},
                                              {"maximum", checkBound<1>, kNumber},
                                              {"exclusiveMinimum", checkBound<-1>, kNumber},
                                              {"exclusiveMaximum", checkBound<1>, kNumber},
                                              {"multipleOf", checkMultiple, kNumber},
                                              {"minLength", checkSize<-1>, kString},
                                              {"maxLength", checkSize<1>, kString},
                                              {"pattern", checkPattern, kString},
                                              {"minItems", checkSize<-1>, kArray},
                                              {"maxItems", checkSize<1>, kArray},
                                              {"uniqueItems", checkUnique, kArray},
                                              {"items", checkItems, kArray},
                                              {"prefixItems", checkItems, kArray, 2020},
                                              {"additionalItems", checkItems, kArray, 4, 2019},
                                              {"contains", checkContains, kArray, 6},
                                              {"minContains", nullptr, kArray, 2019},
                                              {"maxContains", nullptr, kArray, 2019},
                                              {"minProperties", checkSize<-1>, kObject},
                                              {"maxProperties", checkSize<1>, kObject},
                                              {"required", checkRequired, kObject},
                                              {"properties", checkProperties, kObject},
                                              {"patternProperties", checkPatternProperties, kObject},
                                              {"additionalProperties", checkOtherProperties, kObject},
                                              {"propertyNames", checkNames, kObject, 6},
                                              {"dependencies", checkDependencies, kObject, 4, 7},
                                              {"dependentRequired", checkDependencies, kObject, 2019},
                                              {"dependentSchemas", checkDependencies, kObject, 2019},
                                              {"allOf", checkAll},
                                              {"anyOf", checkAlternatives<false>},
                                              {"oneOf", checkAlternatives<true>},
                                              {"not", checkNot},
                                              {"if", checkCondition, kAllTypes, 7},
                                              {"then", nullptr, kAllTypes, 7},
                                              {"else", nullptr, kAllTypes, 7},
                                              {"$ref", checkRef}};

/// Returns 0 for a draft that is not supported.
int draftNamed(std::string_view url) {
  constexpr std::pair<std::string_view, int> kDrafts[] = {{"/draft-04", 4},         {"/draft-06", 6},
                                                          {"/draft-07", 7},         {"", 7},
                                                          {"/draft/2019-09", 2019}, {"/draft/2020-12", 2020}};
  if (url.ends_with('#')) url.remove_suffix(1);
  for (const auto& [path, draft] : kDrafts)
    if (url.ends_with(formatted("://json-schema.org{}/schema", path))) return draft;
  return 0;
}

/// Appends the path from `from` to a value inside it. Returns false, and appends nothing, if it is not there.
bool appendPath(const JsonTree& from, const JsonTree* wanted, std::string& path) {
  const std::size_t size = path.size();
  for (const JsonTree& item : from.items) {
    path +=
        from.type == JsonType::Array ? formatted("[{}]", &item - from.items.data()) : detail::jsonPathStep(item.key);
    if (appendPath(item, wanted, path)) return true;
    path.resize(size);
  }
  return &from == wanted;
}

class CompiledSchema {
 public:
  Status compile(const SchemaSource& source) {
    KLAMM_TRY_ASSIGN(JsonTree parsed, JsonTree::parse(source.text, kMaxJsonSchemaDepth));
    KLAMM_TRY(graph_.load(std::move(parsed), source.imports));
    const JsonTree& root = graph_.documents.back();
    noteDrafts(root, 7);
    for (const JsonTree& document : graph_.documents) noteDrafts(document, drafts_.at(&root));
    root_ = rulesOf(&root);
    while (!pending_.empty()) {
      const JsonTree& schema = *pending_.back();
      pending_.pop_back();
      KLAMM_TRY(compileSchema(schema));
    }
    drafts_.clear();
    return {};
  }

  [[nodiscard]] Status validate(std::string_view text) const {
    const auto refuse = [](const std::string& cause) {
      return fail(ErrorCode::SerializationFailed, printableText(cause));
    };
    auto value = JsonTree::parse(text);
    if (!value) return refuse(value.error().context());
    sortMembers(*value);
    Validation run(text.size(), rules_.size());
    const bool isValid = run.matches(*root_, *value);
    if (run.isOverLimit)
      return refuse(
          "cannot validate: the value is too deep, or the schema's $ref keywords form a cycle or take too many steps");
    if (isValid) return {};
    std::string path = "$";
    appendPath(*value, run.failure.value, path);
    const std::string cause = causeOf(run.failure);
    return refuse(formatted("the value does not match its JSON schema at {}: {}", path, cause));
  }

 private:
  static std::string causeOf(const Validation::Failure& failure) {
    if (failure.missing) return formatted("it lacks the property '{}'", failure.missing->text);
    if (const JsonTree* keyword = failure.rule->keyword)
      return formatted("it violates {} {}", keyword->key, excerptOf(*keyword));
    return "no value is allowed there";
  }

  static std::unexpected<Error> unusable(const JsonTree& keyword, std::string_view cause) {
    return fail(ErrorCode::IllegalArgument, formatted("{} {}: {}", keyword.key, excerptOf(keyword), cause));
  }

  void noteDrafts(const JsonTree& node, int draft) {
    const JsonTree* declared = memberOf(&node, "$schema");
    if (declared && declared->type == JsonType::String) draft = draftNamed(declared->text);
    if (node.type == JsonType::Object || node.type == JsonType::Boolean) drafts_[&node] = draft;
    for (const JsonTree& item : node.items) noteDrafts(item, draft);
  }

  /// Returns null for a missing schema and for a list of names. The rules are filled in later.
  const Rules* rulesOf(const JsonTree* schema) {
    if (!schema || schema->type == JsonType::Array) return nullptr;
    const auto [entry, isNew] = rules_.try_emplace(schema);
    if (isNew) pending_.push_back(schema);
    return &entry->second;
  }

  Status compileSchema(const JsonTree& schema) {
    Rules& rules = rules_.at(&schema);
    if (schema.text == "false") rules.push_back({checkNever});
    const int draft = drafts_.at(&schema);
    if (draft == 0) return fail(ErrorCode::IllegalArgument, "$schema must name draft 4, 6, 7, 2019-09 or 2020-12");
    for (const JsonTree& member : schema.items) {
      if (kindOfKeyword(member.key) <= KeywordKind::Definitions) continue;
      const auto* keyword = std::find_if(std::begin(kValidatedKeywords), std::end(kValidatedKeywords),
                                         [&](const KeywordSpec& known) { return known.name == member.key; });
      if (keyword == std::end(kValidatedKeywords)) return unusable(member, "this keyword is not supported");
      // Refuse a keyword from another draft. This draft says to ignore it, but the schema's author expects an effect.
      if (draft < keyword->firstDraft || draft > keyword->lastDraft ||
          (draft == 2020 && member.key == "items" && member.type == JsonType::Array))
        return unusable(member, formatted("it is not part of draft {}; name the right draft in $schema", draft));
      Rule rule{.check = keyword->check, .types = keyword->types, .schema = &schema, .keyword = &member};
      KLAMM_TRY(prepareValue(rule));
      KLAMM_TRY(prepareSubschemas(rule));
      if (rule.check) rules.push_back(std::move(rule));
    }
    return {};
  }

  Status prepareValue(Rule& rule) {
    const JsonTree& keyword = *rule.keyword;
    const std::string& name = keyword.key;
    if (keyword.type == JsonType::Number) rule.number = JsonNumber::of(keyword.text);
    if (name == "type") {
      rule.allowedTypes = typeBitsOf(keyword);
    } else if (name == "const") {
      rule.identities = {identityOf(keyword)};
    } else if (name == "enum") {
      for (const JsonTree& item : keyword.items) rule.identities.insert(identityOf(item));
    } else if (name == "minimum" || name == "maximum") {  // draft 4 has a flag beside the bound
      const JsonTree* flag = memberOf(rule.schema, name == "minimum" ? "exclusiveMinimum" : "exclusiveMaximum");
      rule.isExclusive = flag && flag->text == "true";
    } else if (name.starts_with("exclusive")) {
      rule.isExclusive = true;
      if (keyword.type == JsonType::Boolean) rule.check = nullptr;
    } else if (name == "multipleOf") {
      if (rule.number.sign <= 0 || rule.number.digits.size() > JsonNumber::kMaxDivisorDigits)
        return unusable(keyword, "it must be more than 0, with at most 18 significant digits");
    } else if (name == "pattern") {
      return addPattern(rule, keyword, keyword.text);
    } else if (rule.number.sign < 0 || !rule.number.isInteger()) {
      return unusable(keyword, "it must be an integer, 0 or more");
    }
    return {};
  }

  Status prepareSubschemas(Rule& rule) {
    const JsonTree& keyword = *rule.keyword;
    const KeywordKind kind = kindOfKeyword(keyword.key);
    if (!rule.check) return {};
    if (isSubschema(kind, keyword)) {
      rule.subschemas = {rulesOf(&keyword)};
    } else if (hasSubschemas(kind)) {
      for (const JsonTree& item : keyword.items) rule.subschemas.push_back(rulesOf(&item));
    }
    if (keyword.key == "if") {
      for (const char* branch : {"then", "else"}) rule.subschemas.push_back(rulesOf(memberOf(rule.schema, branch)));
    } else if (keyword.key == "$ref") {
      if (!graph_.targets.contains(&keyword)) return unusable(keyword, "the schema has no reference with that name");
      if (hasIgnoredId(*rule.schema)) return unusable(keyword, "before draft 2019-09, it cannot have an id beside it");
      rule.subschemas = {rulesOf(graph_.targets.at(&keyword))};
    }
    const JsonTree* patterned = memberOf(rule.schema, "patternProperties");
    if (patterned && (&keyword == patterned || keyword.key == "additionalProperties")) {
      for (const JsonTree& item : patterned->items) KLAMM_TRY(addPattern(rule, *patterned, item.key));
    }
    return {};
  }

  /// The linker would resolve the "$ref" against that id.
  [[nodiscard]] bool hasIgnoredId(const JsonTree& schema) const {
    const auto isSchema = [&](const JsonTree& document) { return &document == &schema; };
    const auto isBase = [](const JsonTree* id) { return id && !id->text.empty() && id->text[0] != '#'; };
    return drafts_.at(&schema) <= 7 && (isBase(memberOf(&schema, "$id")) || isBase(memberOf(&schema, "id"))) &&
           std::none_of(graph_.documents.begin(), graph_.documents.end(), isSchema);
  }

  Status addPattern(Rule& rule, const JsonTree& keyword, std::string_view text) {
    auto known = patterns_.find(text);
    if (known == patterns_.end()) {
      const auto pattern = JsonPattern::compile(text, patternBudget_);
      if (!pattern) return unusable(keyword, pattern.error().context());
      known = patterns_.emplace(text, *pattern).first;
    }
    rule.patterns.push_back(known->second);
    return {};
  }

  JsonSchemaGraph graph_;
  std::map<const JsonTree*, Rules> rules_;
  const Rules* root_ = nullptr;
  std::map<const JsonTree*, int> drafts_;
  std::vector<const JsonTree*> pending_;
  std::map<std::string_view, JsonPattern> patterns_;
  int patternBudget_ = JsonPattern::kBudget;
};

}  // namespace

Result<JsonValidator> jsonValidator(const SchemaSource& source) {
  const auto schema = std::make_shared<CompiledSchema>();
  if (const Status compiled = schema->compile(source); !compiled)
    return fail(
        ErrorCode::IllegalArgument,
        formatted("cannot validate with the JSON schema: {}; json.fail.invalid.schema=false turns validation off",
                  printableText(compiled.error().context())));
  return [schema](std::string_view json) { return schema->validate(json); };
}

}  // namespace klamm::serdes
