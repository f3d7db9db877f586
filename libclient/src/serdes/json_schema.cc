#include "serdes/json_schema.h"

#include <algorithm>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"
#include "base/url.h"

namespace klamm::serdes {
namespace {

constexpr std::size_t kMaxUrlSize = 2048;
constexpr std::size_t kMaxNames = 20'000;  // each holds a URL

std::unexpected<Error> malformedSchema(std::string cause) { return fail(ErrorCode::IllegalArgument, std::move(cause)); }

bool isNameList(const JsonTree& value) {
  return value.type == JsonType::Array && std::all_of(value.items.begin(), value.items.end(), [](const JsonTree& item) {
           return item.type == JsonType::String;
         });
}

/// Returns what the value should have been, or null if it is well-formed.
const char* malformed(KeywordKind kind, const JsonTree& value) {
  const auto unless = [&](JsonType type, const char* name) { return value.type == type ? nullptr : name; };
  switch (kind) {
    case KeywordKind::Definitions:
    case KeywordKind::SchemaMap:
    case KeywordKind::Dependencies:
      return unless(JsonType::Object, "an object");
    case KeywordKind::SchemaList:
    case KeywordKind::List:
      return unless(JsonType::Array, "an array");
    case KeywordKind::Types:
      return typeBitsOf(value) != 0 ? nullptr : "null, boolean, integer, number, string, array or object, in quotes";
    case KeywordKind::Names:
      return isNameList(value) ? nullptr : "an array of strings";
    case KeywordKind::NumberOrFlag:
      return value.type == JsonType::Boolean ? nullptr : unless(JsonType::Number, "a number");
    case KeywordKind::Number:
      return unless(JsonType::Number, "a number");
    case KeywordKind::Flag:
      return unless(JsonType::Boolean, "true or false");
    case KeywordKind::Text:
      return unless(JsonType::String, "a string");
    default:
      return nullptr;
  }
}

/// Resolves a URL, and drops its fragment. `base` may be relative too.
std::string resolveUrl(const std::string& base, Url reference) {
  reference.fragment.reset();
  std::string text = reference.text();
  if (text.empty()) return base;
  if (!reference.scheme.empty()) return text;
  Url url = Url::parse(base);
  if (!url.hasAuthority) url = {.path = base};  // a name such as urn:a:b has no root
  url.query.reset();
  std::string& path = url.path;
  if (url.hasAuthority && path.empty()) path = "/";
  path.erase(text.starts_with('/') ? 0 : path.rfind('/') + 1);
  std::string_view rest = text;
  while (rest.starts_with("./") || rest.starts_with("../")) {
    if (rest[1] == '.' && path.size() > 1) path.erase(path.rfind('/', path.size() - 2) + 1);
    rest.remove_prefix(rest.find('/') + 1);
  }
  return url.text().append(rest);
}

/// Follows a JSON pointer in a URL's fragment.
const JsonTree* followPointer(const JsonTree* node, std::string_view pointer) {
  while (node && !pointer.empty()) {
    const std::size_t end = std::min(pointer.find('/', 1), pointer.size());
    const std::string token = urlDecoded(pointer.substr(1, end - 1));
    pointer.remove_prefix(end);
    std::string key;
    for (std::size_t at = 0; at < token.size(); ++at) {
      const bool isEscape = token[at] == '~' && (token[at + 1] == '0' || token[at + 1] == '1');
      if (isEscape) {
        ++at;
        key += token[at] == '0' ? '~' : '/';
      } else {
        key += token[at];
      }
    }
    const std::size_t index = parseDecimal<std::size_t>(key).value_or(node->items.size());
    node = node->type == JsonType::Array && index < node->items.size() ? &node->items[index] : memberOf(node, key);
  }
  return node;
}

/// Returns true if a schema declares draft 7 or older, and `inherited` if it declares none.
bool isOldDraft(const JsonTree& schema, bool inherited) {
  const JsonTree* draft = memberOf(&schema, "$schema");
  return draft && draft->type == JsonType::String ? draft->text.find("/draft/") == std::string::npos : inherited;
}

/// Checks that documents are well-formed, and finds the targets of their "$ref".
class SchemaLinker {
 public:
  explicit SchemaLinker(JsonSchemaGraph& graph) : graph_(graph) {}

  Status add(JsonTree& document, const std::string& name) {
    sortMembers(document);
    named_[name] = &document;
    path_ = name + '#';
    return visit(document, &named_.find(name)->first);
  }

  Status link() {
    while (!pending_.empty()) {
      const JsonTree& schema = *pending_.back();
      pending_.pop_back();
      KLAMM_TRY(resolve(*memberOf(&schema, "$ref"), *bases_[&schema]));
    }
    return {};
  }

  /// Up to draft 7, the keywords next to "$ref" have no effect. Call it after link(), because they may hold targets.
  void disableSiblingsOfRefs(JsonTree& node, bool isOld) {
    const bool isSchema = bases_.contains(&node);
    if (isSchema) isOld = isOldDraft(node, isOld);
    const JsonTree* ref = isSchema && isOld ? memberOf(&node, "$ref") : nullptr;
    for (JsonTree& item : node.items) {
      if (ref && &item != ref && kindOfKeyword(item.key) > KeywordKind::Definitions) item.key += '\0';
      disableSiblingsOfRefs(item, isOld);
    }
  }

 private:
  Status resolve(const JsonTree& ref, const std::string& base) {
    Url url = Url::parse(ref.text);
    const std::string fragment = std::exchange(url.fragment, std::nullopt).value_or("");
    const std::string name = url.text();
    const JsonTree* document = find(resolveUrl(base, url));
    if (!document) document = find(name);
    if (!document) document = find(resolveUrl("", url));
    if (!document && name.find("://") != std::string::npos) return {};  // other registries download it
    if (!document)
      return malformedSchema(formatted("it has \"$ref\": {}, but no reference with that name", excerptOf(ref)));
    const std::string* targetBase = bases_[document];
    const JsonTree* target =
        fragment.empty() || fragment[0] == '/' ? followPointer(document, fragment) : find(*targetBase + '#' + fragment);
    if (!target) return malformedSchema(formatted("the target of \"$ref\": {} does not exist", excerptOf(ref)));
    graph_.targets[&ref] = target;
    path_ = ref.text;
    return visit(*target, targetBase);  // it may be under an unknown keyword
  }

  const JsonTree* find(const std::string& url) {
    const auto found = named_.find(url);
    return found == named_.end() ? nullptr : found->second;
  }

  /// Notes the names of a schema, and returns its base URL.
  const std::string* identify(const JsonTree& schema, const std::string* base) {
    for (const std::string_view keyword : {"id", "$id", "$anchor", "$dynamicAnchor"}) {
      const JsonTree* id = memberOf(&schema, keyword);
      if (!id || id->type != JsonType::String || id->text.empty()) continue;
      if (!keyword.ends_with("id") || id->text[0] == '#') {
        named_[*base + (id->text[0] == '#' ? "" : "#") + id->text] = &schema;
      } else if (const std::string url = resolveUrl(*base, Url::parse(id->text)); url != *base) {
        // If two documents have one id, each must still find its own definitions.
        std::string uniqueUrl = find(url) ? formatted("{}?{}", url, named_.size()) : url;
        const auto entry = named_.emplace(std::move(uniqueUrl), &schema).first;
        base = &entry->first;
      }
    }
    return base;
  }

  Status visit(const JsonTree& schema, const std::string* base) {
    if (schema.type != JsonType::Object && schema.type != JsonType::Boolean)
      return malformedSchema(formatted("{} must be an object, true or false, but is {}", path_, excerptOf(schema)));
    if (bases_.contains(&schema)) return {};
    base = identify(schema, base);
    bases_[&schema] = base;
    if (base->size() > kMaxUrlSize) return malformedSchema(formatted("an id is longer than {} bytes", kMaxUrlSize));
    if (named_.size() > kMaxNames) return malformedSchema(formatted("it has more than {} ids and anchors", kMaxNames));
    const std::size_t pathSize = path_.size();
    for (const JsonTree& keyword : schema.items) {
      path_.erase(pathSize).append("/").append(keyword.key);
      KLAMM_TRY(visitKeyword(keyword, base));
      if (keyword.key == "$ref") pending_.push_back(&schema);
    }
    return {};
  }

  Status visitKeyword(const JsonTree& value, const std::string* base) {
    const KeywordKind kind = kindOfKeyword(value.key);
    if (const char* wanted = malformed(kind, value))
      return malformedSchema(formatted("{} must be {}, but is {}", path_, wanted, excerptOf(value)));
    if (isSubschema(kind, value)) return visit(value, base);
    if (!hasSubschemas(kind)) return {};
    const std::size_t pathSize = path_.size();
    for (const JsonTree& item : value.items) {
      if (kind == KeywordKind::Dependencies && isNameList(item)) continue;
      path_.erase(pathSize).append("/").append(
          value.type == JsonType::Array ? std::to_string(&item - value.items.data()) : item.key);
      KLAMM_TRY(visit(item, base));
    }
    return {};
  }

  JsonSchemaGraph& graph_;
  std::map<std::string, const JsonTree*> named_;
  std::map<const JsonTree*, const std::string*> bases_;
  std::vector<const JsonTree*> pending_;
  std::string path_;
};

}  // namespace

Status JsonSchemaGraph::load(JsonTree schema, const std::vector<SchemaSource::Import>& imports) {
  SchemaLinker linker(*this);
  documents.reserve(imports.size() + 1);  // the linker points to them
  for (const auto& [name, imported, origin, isUnused] : imports) {
    auto document = JsonTree::parse(imported, kMaxJsonSchemaDepth);
    if (!document) return malformedSchema(formatted("reference '{}': {}", name, document.error().context()));
    documents.push_back(*std::move(document));
    KLAMM_TRY(linker.add(documents.back(), name));
  }
  documents.push_back(std::move(schema));
  KLAMM_TRY(linker.add(documents.back(), ""));
  KLAMM_TRY(linker.link());
  for (JsonTree& document : documents)
    linker.disableSiblingsOfRefs(document, isOldDraft(documents.back(), /*inherited=*/true));
  return {};
}

KeywordKind kindOfKeyword(std::string_view keyword) {
  using enum KeywordKind;
  static const auto& kKinds = *[] {
    auto* kinds = new std::map<std::string_view, KeywordKind>();  // a registry's threads may outlive main()
    const auto add = [&](KeywordKind kind, std::initializer_list<std::string_view> keywords) {
      for (const std::string_view name : keywords) (*kinds)[name] = kind;
    };
    add(Definitions, {"definitions", "$defs"});
    add(Subschema, {"additionalProperties", "additionalItems", "propertyNames", "contains", "not", "if", "then", "else",
                    "unevaluatedProperties", "unevaluatedItems"});
    add(SchemaList, {"allOf", "anyOf", "oneOf", "prefixItems"});
    add(SchemaOrList, {"items"});
    add(SchemaMap, {"properties", "patternProperties"});
    add(Dependencies, {"dependencies", "dependentRequired", "dependentSchemas"});
    add(Types, {"type"});
    add(Names, {"required"});
    add(List, {"enum"});
    add(Number, {"minimum", "maximum", "multipleOf", "minLength", "maxLength", "minItems", "maxItems", "minProperties",
                 "maxProperties", "minContains", "maxContains"});
    add(NumberOrFlag, {"exclusiveMinimum", "exclusiveMaximum"});
    add(Flag, {"uniqueItems"});
    add(Text, {"pattern", "$ref", "$dynamicRef", "$recursiveRef"});
    add(Value, {"const"});
    return kinds;
  }();
  const auto found = kKinds.find(keyword);
  return found == kKinds.end() ? Annotation : found->second;
}

unsigned typeBitsOf(const JsonTree& type) {
  for (const auto& [name, bits] : kJsonTypes)
    if (type.type == JsonType::String && type.text == name) return bits;
  if (type.items.size() > std::size(kJsonTypes) || !isNameList(type)) return 0;
  unsigned all = 0;
  for (const JsonTree& item : type.items) {
    if (typeBitsOf(item) == 0) return 0;
    all |= typeBitsOf(item);
  }
  return all;
}

const JsonTree* memberOf(const JsonTree* object, std::string_view key) {
  if (!object || object->type != JsonType::Object) return nullptr;
  const auto found = std::partition_point(object->items.begin(), object->items.end(),
                                          [&](const JsonTree& item) { return item.key < key; });
  return found != object->items.end() && found->key == key ? &*found : nullptr;
}

void sortMembers(JsonTree& value) {
  auto& items = value.items;
  for (JsonTree& item : items) sortMembers(item);
  if (value.type != JsonType::Object) return;
  const auto isOutOfOrder = [](const JsonTree& a, const JsonTree& b) { return a.key >= b.key; };
  if (std::adjacent_find(items.begin(), items.end(), isOutOfOrder) == items.end()) return;
  std::map<std::string, JsonTree*> last;
  for (JsonTree& item : items) last[item.key] = &item;
  std::vector<JsonTree> sorted;
  sorted.reserve(last.size());
  for (const auto& [key, item] : last) sorted.push_back(std::move(*item));
  items = std::move(sorted);
}

std::string excerptOf(const JsonTree& value) {
  std::string text;
  value.print(text);
  return shortened(text);
}

}  // namespace klamm::serdes
