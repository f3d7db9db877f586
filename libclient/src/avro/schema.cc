// Parses a schema's JSON into nodes. Where Apache's Java library accepts more than the specification, we follow the
// library, because registries hold the schemas that it has accepted.

#include "avro/schema.h"

#include <algorithm>
#include <cstdint>
#include <set>

#include "avro/avro.h"
#include "avro/from_json.h"
#include "avro/logical.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/text.h"

namespace klamm::avro {
namespace {

constexpr std::size_t kMaxNameLength = 1000;

/// Returns AvroType::Union for a word that is no keyword.
AvroType typeOfKeyword(std::string_view word) {
  if (word == "error") return AvroType::Record;
  auto type = AvroType::Null;
  while (type != AvroType::Union && keyword(type) != word) type = static_cast<AvroType>(static_cast<int>(type) + 1);
  return type;
}

bool isPrimitive(AvroType type) { return type <= AvroType::String; }

/// Like Java, allows letters beyond ASCII.
bool isIdentifier(std::string_view name) {
  const auto isLetter = [](unsigned char c) {
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_' || c >= 0x80;
  };
  return !name.empty() && isLetter(name[0]) &&
         std::all_of(name.begin(), name.end(), [&](char c) { return isLetter(c) || (c >= '0' && c <= '9'); });
}

std::string qualified(std::string_view name, std::string_view space) {
  if (name.rfind('.') == 0) return std::string(name.substr(1));
  return space.empty() || name.find('.') != kNone ? std::string(name) : formatted("{}.{}", space, name);
}

/// Returns false if the printed schema would nest too deeply. The printer defines each type at its first use, so a flat
/// text with a long chain of named types can print as a very deep one.
bool isPrintable(const Node& node, std::size_t depth, std::set<const Node*>& seen) {
  if (node.names && (node.isImported || !seen.insert(&node).second)) return true;
  if (depth > kMaxJsonDepth) return false;
  for (const Field& field : node.fields)
    if (!isPrintable(*field.type, depth + 3, seen)) return false;
  for (const Node* child : node.children)
    if (!isPrintable(*child, depth + 1, seen)) return false;
  return true;
}

void setType(Node& node, AvroType kind, const JsonTree& json) {
  node.type = kind;
  node.json = &json;
  if (const JsonTree* logical = json.find("logicalType")) node.logicalType = logical->text;
  if (node.logicalType != "decimal" || (kind != AvroType::Bytes && kind != AvroType::Fixed)) return;
  const auto number = [&](std::string_view name) {
    const JsonTree* value = json.find(name);
    return value == nullptr ? 0 : parseDecimal<int>(value->text).value_or(-1);
  };
  node.scale = number("scale");
  if (node.scale >= 0 && node.scale <= number("precision")) node.precision = number("precision");
}

/// Returns the logical type if it changes what the stored value means.
std::string_view meaningOf(const Node& node) {
  const LogicalType::Kind kind = logicalTypeOf(node).kind;
  if (kind == LogicalType::Kind::None || kind == LogicalType::Kind::Uuid) return {};
  return node.logicalType;
}

/// Compares two definitions in one schema. The named types in them have one node each, and were compared already.
bool encodesAlike(const Node& first, const Node& second) {
  if (first.type != second.type) return false;
  if (first.type == AvroType::Enum) {  // either may have more symbols at its end
    const auto [a, b] = std::ranges::mismatch(first.names->keys, second.names->keys);
    return a == first.names->keys.end() || b == second.names->keys.end();
  }
  const auto arePartsAlike = [](const Node* a, const Node* b) {
    return a->names || b->names ? a == b : encodesAlike(*a, *b);
  };
  return first.positions == second.positions && first.size == second.size && first.scale == second.scale &&
         meaningOf(first) == meaningOf(second) && std::ranges::equal(first.children, second.children, arePartsAlike) &&
         std::ranges::equal(first.fields, second.fields, arePartsAlike, &Field::type, &Field::type);
}

/// Parses a schema's imports, and then the schema. A named type may be used before its definition, so its first use
/// creates an empty node that the definition fills in. The parser recurses only as deep as the JSON nests.
class SchemaParser {
 public:
  SchemaParser(detail::AvroSchemaState& state, AvroValidation validation)
      : state_(state), isStrict_(validation == AvroValidation::Strict) {}

  Status parse(const Import& document, bool isImport) {
    document_ = &document;
    const std::string_view text = document.text;
    budget_ += 16 * text.size();
    KLAMM_TRY_ASSIGN(state_.documents.emplace_back(), JsonTree::parse(text, kMaxJsonDepth, /*allowComments=*/true));
    const std::size_t first = state_.nodes.size();
    KLAMM_TRY_ASSIGN(state_.root, type(state_.documents.back(), ""));
    if (!undefined_.empty()) {
      const ForwardReference& use = undefined_.begin()->second;
      path_ = use.path;
      return invalid("unknown type " + excerpt(use.name) + "; define it, or reference its schema");
    }
    if (std::set<const Node*> seen; !isPrintable(*state_.root, 0, seen))
      return invalid(formatted("the types are nested more than {} levels deep", kMaxJsonDepth));
    for (std::size_t i = first; i < state_.nodes.size(); ++i) {
      state_.nodes[i].isImported = isImport;
      for (Field& field : state_.nodes[i].fields) KLAMM_TRY(prepareDefault(state_.nodes[i], field));
    }
    return {};
  }

 private:
  using Json = JsonTree::Type;
  /// The first use of a type whose definition may follow.
  struct ForwardReference {
    std::size_t node;
    std::string_view name;
    std::string path;
  };

  std::unexpected<Error> invalid(const std::string& cause) const {
    return fail(ErrorCode::IllegalArgument, path_.empty() ? cause : path_ + ": " + cause);
  }

  Result<const JsonTree*> attribute(const JsonTree& json, std::string_view name, Json expected = Json::Null) const {
    const JsonTree* value = json.find(name);
    if (value == nullptr) return invalid(formatted("the attribute \"{}\" is missing", name));
    if (expected == Json::Null || value->type == expected) return value;
    return invalid(formatted("\"{}\" must be {}", name, expected == Json::Array ? "an array" : "a string"));
  }

  Status checkName(std::string_view name) const {
    if (name.size() > kMaxNameLength)
      return invalid(formatted("the name {} exceeds {} bytes", excerpt(name), kMaxNameLength));
    if (isStrict_ ? isIdentifier(name) : !name.empty()) return {};
    return invalid(excerpt(name) + " is not a valid name; use letters, digits and underscores, and no leading digit");
  }

  Node& add(AvroType kind, const JsonTree& json) {
    Node& node = state_.nodes.emplace_back();
    setType(node, kind, json);
    return node;
  }

  /// Returns the position of a node that has only its name so far.
  std::size_t declare(const std::string& name) {
    if (const auto used = undefined_.find(name); used != undefined_.end()) return used->second.node;
    state_.nodes.emplace_back().names = std::make_shared<detail::AvroNames>(detail::AvroNames{name, {}});
    return state_.nodes.size() - 1;
  }

  Result<const Node*> type(const JsonTree& json, std::string_view space) {
    if (json.type == Json::Array) return branches(add(AvroType::Union, json), space);
    if (json.type != Json::String && json.type != Json::Object)
      return invalid("a type must be a string, an object or an array, not " + json.text);
    KLAMM_TRY_ASSIGN(const JsonTree* word, json.type == Json::String ? &json : attribute(json, "type", Json::String));
    const AvroType kind = typeOfKeyword(word->text);
    if (isPrimitive(kind)) return &add(kind, json);
    if (kind == AvroType::Union || json.type == Json::String) return reference(word->text, space);
    if (kind != AvroType::Array && kind != AvroType::Map) return definition(kind, json, space);
    Node& node = add(kind, json);
    KLAMM_TRY_ASSIGN(const JsonTree* item, attribute(json, kind == AvroType::Array ? "items" : "values"));
    KLAMM_TRY_ASSIGN(node.children.emplace_back(), type(*item, space));
    return &node;
  }

  Result<const Node*> reference(std::string_view name, std::string_view space) {
    auto found = state_.named.find(qualified(name, space));
    if (found == state_.named.end()) found = state_.named.find(name);
    if (found != state_.named.end()) return &state_.nodes[found->second];
    if (typeOfKeyword(name) != AvroType::Union)
      return invalid(formatted(R"(the type "{0}" needs its own object: {{"type": "{0}", ...}})", name));
    const std::size_t position = declare(qualified(name, space));
    const Node& node = state_.nodes[position];
    if (undefined_.contains(node.label())) return &node;
    if (space.size() + path_.size() > budget_) return invalid("too many types are used before their definition");
    budget_ -= space.size() + path_.size();
    undefined_.emplace(node.label(), ForwardReference{position, name, path_});
    return &node;
  }

  Result<const Node*> branches(Node& node, std::string_view space) {
    for (const JsonTree& json : node.json->items) {
      if (json.type == Json::Array) return invalid("a union cannot directly contain another union");
      KLAMM_TRY_ASSIGN(const Node* branch, type(json, space));
      KLAMM_TRY(index(node, branch->label(), "branch"));
      node.children.push_back(branch);
    }
    return &node;
  }

  Status index(Node& node, std::string_view name, std::string_view noun) const {
    if (node.positions.emplace(name, node.positions.size()).second) return {};
    return invalid(formatted("the {} {} appears twice", noun, excerpt(name)));
  }

  Status addKey(Node& node, const std::string& name, std::string_view noun) const {
    KLAMM_TRY(checkName(name));
    node.names->keys.push_back(name);
    return index(node, name, noun);
  }

  Result<std::string> fullName(const JsonTree& json, std::string_view space) const {
    KLAMM_TRY_ASSIGN(const JsonTree* name, attribute(json, "name", Json::String));
    if (const JsonTree* own = json.find("namespace"); own != nullptr && own->type == Json::String) space = own->text;
    std::string full = qualified(name->text, space);
    if (full.size() > kMaxNameLength) KLAMM_TRY(checkName(full));
    KLAMM_TRY(checkName(shortName(full)));
    for (std::string_view rest = namespaceOf(full); isStrict_ && !rest.empty();) {
      const std::string_view part = rest.substr(0, rest.find('.'));
      KLAMM_TRY(checkName(part));
      rest.remove_prefix(std::min(rest.size(), part.size() + 1));
    }
    if (isPrimitiveName(full)) return invalid(excerpt(full) + " has the name of a primitive type");
    return full;
  }

  Status aliases(const JsonTree& json, std::string_view space, std::vector<std::string>& out) {
    if (json.find("aliases") == nullptr) return {};
    KLAMM_TRY_ASSIGN(const JsonTree* list, attribute(json, "aliases", Json::Array));
    for (const JsonTree& alias : list->items) {
      if (alias.type != Json::String) return invalid("an alias must be a string");
      if (alias.text.size() > kMaxNameLength) return checkName(alias.text);
      if (space.size() > budget_) return invalid("the schema has too many aliases");
      budget_ -= space.size();
      out.push_back(qualified(alias.text, space));
    }
    return {};
  }

  /// Returns the attribute that defines a record, an enum or a fixed type.
  Result<const JsonTree*> bodyOf(AvroType kind, const JsonTree& json) const {
    if (kind == AvroType::Record) return attribute(json, "fields", Json::Array);
    if (kind == AvroType::Enum) return attribute(json, "symbols", Json::Array);
    return attribute(json, "size");
  }

  Status parseBody(Node& node, const JsonTree& body) {
    if (node.type == AvroType::Record) return fields(node, body);
    if (node.type == AvroType::Enum) return symbols(node, body);
    return size(node, body);
  }

  Result<const Node*> definition(AvroType kind, const JsonTree& json, std::string_view space) {
    KLAMM_TRY_ASSIGN(const std::string name, fullName(json, space));
    const std::size_t outerPath = path_.size();
    if (path_.empty()) path_ = shortName(name);
    KLAMM_TRY_ASSIGN(const JsonTree* body, bodyOf(kind, json));
    const std::size_t position = declare(name);
    undefined_.erase(name);
    Node& node = state_.nodes[position];
    setType(node, kind, json);
    const auto named = state_.named.emplace(node.label(), position).first;
    const Node& first = state_.nodes[named->second];
    definedIn_.emplace(&first, document_);
    KLAMM_TRY(aliases(json, namespaceOf(node.label()), node.aliases));
    KLAMM_TRY(parseBody(node, *body));
    if (&first != &node && !isCopy(first, node)) return definedTwice(first);
    path_.resize(outerPath);
    return &first;
  }

  std::unexpected<Error> definedTwice(const Node& first) const {
    const Import* earlier = definedIn_.at(&first);
    const std::string places =
        earlier == document_ ? "" : formatted(", in {} and differently in {}", earlier->origin, document_->origin);
    return invalid(formatted("the type {} is defined twice{}; use one definition", excerpt(first.label()), places));
  }

  /// Returns true if a second definition of a name is an acceptable copy of the first. Generated schemas each contain a
  /// copy of the types that they share. A record may be copied only from an import.
  static bool isCopy(const Node& first, const Node& second) {
    if (first.isImported) return encodesAlike(first, second);
    return first.type != AvroType::Record && isSameType(first, second);
  }

  Status fields(Node& node, const JsonTree& list) {
    const std::size_t outerPath = path_.size();
    for (const JsonTree& json : list.items) {
      KLAMM_TRY_ASSIGN(const JsonTree* name, attribute(json, "name", Json::String));
      KLAMM_TRY(addKey(node, name->text, "field"));
      path_.append(".").append(name->text);
      Field& field = node.fields.emplace_back(
          Field{.name = name->text, .type = nullptr, .json = &json, .defaultJson = json.find("default")});
      KLAMM_TRY_ASSIGN(const JsonTree* fieldType, attribute(json, "type"));
      KLAMM_TRY_ASSIGN(field.type, type(*fieldType, namespaceOf(node.label())));
      KLAMM_TRY(aliases(json, "", field.aliases));
      if (const JsonTree* order = json.find("order"); order != nullptr && isStrict_) {
        const std::string word = lowerCase(order->text);
        if (word != "ascending" && word != "descending" && word != "ignore")
          return invalid("\"order\" must be ascending, descending or ignore");
      }
      path_.resize(outerPath);
    }
    return {};
  }

  Status symbols(Node& node, const JsonTree& list) const {
    for (const JsonTree& symbol : list.items) {
      if (symbol.type != Json::String) return invalid("a symbol must be a string");
      KLAMM_TRY(addKey(node, symbol.text, "symbol"));
    }
    const JsonTree* fallback = node.json->find("default");
    if (fallback == nullptr || fallback->type == Json::Null) return {};
    if (fallback->type == Json::String) node.defaultSymbol = node.find(fallback->text);
    if (node.defaultSymbol == kNone && isStrict_)
      return invalid("the default " + excerpt(fallback->text) + " is not a symbol of " + node.describe());
    return {};
  }

  Status size(Node& node, const JsonTree& json) const {
    const std::int32_t bytes = parseDecimal<std::int32_t>(json.text).value_or(-1);
    if (json.type != Json::Number || bytes < 0) return invalid("\"size\" must be an integer, 0 or more");
    node.size = static_cast<std::size_t>(bytes);
    return {};
  }

  Status prepareDefault(const Node& record, Field& field) {
    if (field.defaultJson == nullptr) return {};
    const Status status = encodeDefault(record, field, budget_, field.defaultBytes);
    if (status) return {};
    // Java's parser does not look up the symbol.
    const bool isSymbol = field.type->type == AvroType::Enum && field.defaultJson->type == Json::String;
    if ((isStrict_ && !isSymbol) || budget_ == 0) return invalid("bad default for " + status.error().context());
    field.defaultJson = nullptr;
    return {};
  }

  detail::AvroSchemaState& state_;
  bool isStrict_;
  const Import* document_ = nullptr;
  std::map<const Node*, const Import*> definedIn_;
  std::string path_;
  std::map<std::string_view, ForwardReference> undefined_;
  std::size_t budget_ = 1 << 20;  // for the parts that can be much larger than their text
};

}  // namespace

bool isSameType(const Node& first, const Node& second) {
  std::set<const Node*> seen;
  for (std::vector rest{std::pair(&first, &second)}; !rest.empty();) {
    const auto [a, b] = rest.back();
    rest.pop_back();
    if (a->type != b->type || a->label() != b->label()) return false;
    if (a == b || !seen.insert(a).second) continue;
    if (a->positions != b->positions || a->size != b->size || a->logicalType != b->logicalType || a->scale != b->scale)
      return false;
    for (std::size_t i = 0; i < a->fields.size(); ++i) rest.emplace_back(a->fields[i].type, b->fields[i].type);
    for (std::size_t i = 0; i < a->children.size(); ++i) rest.emplace_back(a->children[i], b->children[i]);
  }
  return true;
}

bool isPrimitiveName(std::string_view name) { return isPrimitive(typeOfKeyword(name)); }

std::string_view keyword(AvroType type) noexcept {
  static constexpr std::string_view kWords[] = {"null",   "boolean", "int",  "long",  "float", "double", "bytes",
                                                "string", "record",  "enum", "array", "map",   "fixed",  "union"};
  return kWords[static_cast<std::size_t>(type)];
}

std::string_view shortName(std::string_view fullName) noexcept { return fullName.substr(fullName.rfind('.') + 1); }

std::string_view namespaceOf(std::string_view fullName) noexcept {
  const std::size_t dot = fullName.rfind('.');
  return fullName.substr(0, dot == kNone ? 0 : dot);
}

std::string excerpt(std::string_view text) { return jsonString(shortened(text)); }

std::string_view Node::label() const noexcept { return names ? names->type : keyword(type); }

std::size_t Node::find(std::string_view name) const {
  const auto found = positions.find(name);
  return found == positions.end() ? kNone : found->second;
}

std::size_t Node::findOrAlias(std::string_view name) const {
  std::size_t index = find(name);
  for (std::size_t i = 0; index == kNone && i < fields.size(); ++i)
    if (std::count(fields[i].aliases.begin(), fields[i].aliases.end(), name) > 0) index = i;
  return index;
}

std::string Node::describe() const {
  if (type == AvroType::Fixed) return formatted("fixed {} of {} bytes", label(), size);
  if (names) return formatted("{} {}", keyword(type), label());
  if (!logicalType.empty()) return formatted("{} with the logical type {}", label(), excerpt(logicalType));
  if (type != AvroType::Union) return std::string(label());
  std::string text = "[";
  for (const Node* branch : children) {
    if (text.size() > 200) return text + ", ...]";
    text.append(text.size() > 1 ? ", " : "").append(branch->label());
  }
  return text + ']';
}

Result<AvroSchema> parseSchema(std::string_view text, const std::vector<Import>& imports, AvroValidation validation) {
  auto state = std::make_shared<detail::AvroSchemaState>();
  SchemaParser parser(*state, validation);
  for (const Import& import : imports)
    if (const Status status = parser.parse(import, /*isImport=*/true); !status)
      return fail(ErrorCode::IllegalArgument, "invalid referenced Avro schema: " + status.error().context());
  if (const Status status = parser.parse({text, "the schema itself"}, /*isImport=*/false); !status)
    return fail(ErrorCode::IllegalArgument, "invalid Avro schema: " + status.error().context());
  if (state->root->names) state->fullName = state->root->label();
  return Access::schema(std::move(state));
}

}  // namespace klamm::avro
