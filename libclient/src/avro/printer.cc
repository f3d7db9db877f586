// Prints a schema as Apache Avro's Java library does. A registry compares these texts, and a Java client sends only
// what that library has printed.

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "avro/avro.h"
#include "avro/schema.h"
#include "base/text.h"

namespace klamm::avro {
namespace {

/// Java drops these attributes from a type in which they mean nothing.
constexpr std::string_view kTypeAttributes[] = {"type",   "name",  "namespace", "doc",     "aliases",
                                                "fields", "items", "values",    "symbols", "size"};
constexpr std::string_view kFieldAttributes[] = {"name", "type", "doc", "default", "order", "aliases"};

/// Returns the items. A repeated key keeps its first place and its last value.
std::vector<const JsonTree*> distinctItems(const JsonTree& json, bool sortKeys) {
  if (json.type != JsonTree::Type::Object) return json.ordered(/*sortKeys=*/false);
  std::vector<const JsonTree*> items;
  std::map<std::string_view, std::size_t> places;
  for (const JsonTree* item : json.ordered(sortKeys)) {
    const auto [place, isNew] = places.emplace(item->key, items.size());
    if (isNew)
      items.push_back(item);
    else
      items[place->second] = item;
  }
  return items;
}

bool needsNamespace(std::string_view name, std::string_view space) {
  for (int type = 0; type <= static_cast<int>(AvroType::Union); ++type)
    if (shortName(name) == keyword(static_cast<AvroType>(type))) return true;
  return space.empty() || namespaceOf(name) != space;
}

/// Defines each type at its first use. The parser has checked how deep that recurses.
class SchemaPrinter {
 public:
  SchemaPrinter(const detail::AvroSchemaState& state, bool normalize, std::string& out)
      : state_(state), normalize_(normalize), out_(out) {}

  void type(const Node& node, std::string_view space) {
    if (node.type == AvroType::Union) {
      list(node.children, [&](const Node* branch) { type(*branch, space); });
      return;
    }
    if (node.names && (node.isImported || defined_.contains(&node))) {
      reference(node.label(), space);
      return;
    }
    if (node.names) defined_.insert(&node);
    const auto isReserved = [](const JsonTree& item) { return std::ranges::count(kTypeAttributes, item.key) > 0; };
    if (!node.names && node.children.empty() && std::ranges::all_of(node.json->items, isReserved)) {
      text(node.label());
      return;
    }
    out_ += "{\"type\":";
    text(node.json->find("type")->text);
    if (node.names) {
      definition(node, space);
    } else if (!node.children.empty()) {
      key(node.type == AvroType::Array ? "items" : "values").type(*node.children[0], space);
    }
    for (const JsonTree* item : distinctItems(*node.json, normalize_))
      if (!isReserved(*item) && (node.type != AvroType::Enum || item->key != "default")) copy(item);
    aliases(node.aliases, namespaceOf(node.label()));
    out_ += '}';
  }

 private:
  void text(std::string_view content) { appendJsonText(out_, content); }

  SchemaPrinter& key(std::string_view name) {
    out_ += ',';
    text(name);
    out_ += ':';
    return *this;
  }

  template <class Items, class Print>
  void list(const Items& items, const Print& print) {
    out_ += '[';
    for (const auto& item : items) {
      if (&item != items.data()) out_ += ',';
      print(item);
    }
    out_ += ']';
  }

  void value(const JsonTree& json) {
    if (json.type == JsonTree::Type::Array) {
      list(json.items, [&](const JsonTree& item) { value(item); });
      return;
    }
    if (json.type == JsonTree::Type::Object) {
      out_ += '{';
      const char* separator = "";
      for (const JsonTree* item : distinctItems(json, normalize_)) {
        out_ += std::exchange(separator, ",");
        text(item->key);
        out_ += ':';
        value(*item);
      }
      out_ += '}';
    } else if (json.type != JsonTree::Type::Number) {
      json.print(out_);
    } else if (json.text.find_first_of(".eE") != kNone) {
      appendJsonReal(out_, json.number, /*isFloat=*/false);
    } else {
      out_ += json.text == "-0" ? "0" : json.text;
    }
  }

  void copy(const JsonTree* attribute) {
    if (attribute != nullptr) key(attribute->key).value(*attribute);
  }

  /// Java takes a quoted default of a float or a double for a number.
  void defaultValue(const Field& each) {
    const JsonTree* json = each.json->find("default");
    const bool isReal = each.type->type == AvroType::Float || each.type->type == AvroType::Double;
    if (isReal && json != nullptr && json->type == JsonTree::Type::String) {
      const auto quoted = JsonTree::parse(json->text, 0);
      if (quoted && quoted->type == JsonTree::Type::Number) {
        key("default");
        appendJsonReal(out_, quoted->number, /*isFloat=*/false);
        return;
      }
    }
    copy(json);
  }

  void doc(const JsonTree& json) {
    if (const JsonTree* item = json.find("doc"); item != nullptr && item->type == JsonTree::Type::String) copy(item);
  }

  void reference(std::string_view name, std::string_view space) {
    if (!needsNamespace(name, space)) {
      text(shortName(name));
      return;
    }
    const std::string dotted = std::string(".").append(name);
    text(namespaceOf(name).empty() && state_.named.contains(std::string(space) + dotted) ? dotted : name);
  }

  void aliases(std::vector<std::string> names, std::string_view space) {
    for (std::string& name : names)  // Java prints ".Old" as "Old", which then names a type of this namespace
      if (!space.empty() && name.find('.') == kNone) name.insert(0, std::string(space) + '.');
    if (normalize_) std::ranges::sort(names);
    std::set<std::string> seen;
    std::erase_if(names, [&](const std::string& name) { return !seen.insert(name).second; });
    if (names.empty()) return;
    key("aliases").list(names,
                        [&](std::string_view name) { text(needsNamespace(name, space) ? name : shortName(name)); });
  }

  void definition(const Node& node, std::string_view outer) {
    const std::string_view space = namespaceOf(node.label());
    key("name").text(shortName(node.label()));
    if (space != outer) key("namespace").text(space);
    doc(*node.json);
    if (node.type == AvroType::Record) {
      key("fields").list(node.fields, [&](const Field& each) { field(each, space); });
    } else if (node.type == AvroType::Enum) {
      copy(node.json->find("symbols"));
      if (node.defaultSymbol != kNone) copy(node.json->find("default"));
    } else {
      copy(node.json->find("size"));
    }
  }

  void field(const Field& each, std::string_view space) {
    out_ += "{\"name\":";
    text(each.name);
    key("type").type(*each.type, space);
    doc(*each.json);
    defaultValue(each);
    if (const JsonTree* order = each.json->find("order"); order != nullptr && lowerCase(order->text) != "ascending")
      key("order").text(lowerCase(order->text));
    std::vector<std::string> names;
    if (const JsonTree* given = each.json->find("aliases"))
      for (const JsonTree& alias : given->items) names.push_back(alias.text);
    aliases(std::move(names), "");
    for (const JsonTree* item : distinctItems(*each.json, normalize_))
      if (std::ranges::count(kFieldAttributes, item->key) == 0) copy(item);
    out_ += '}';
  }

  const detail::AvroSchemaState& state_;
  bool normalize_;
  std::string& out_;
  std::set<const Node*> defined_;
};

}  // namespace

std::string printSchema(const AvroSchema& schema, bool normalize) {
  std::string out;
  SchemaPrinter(Access::state(schema), normalize, out).type(Access::root(schema), "");
  return out;
}

}  // namespace klamm::avro
