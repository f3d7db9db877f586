// Prints a schema with its attributes in the order that Java uses.

#include <algorithm>
#include <initializer_list>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "avro/avro.h"
#include "avro/schema.h"
#include "base/text.h"

namespace klamm::avro {
namespace {

/// Defines each type at its first use. The parser has checked how deep that recurses.
class SchemaPrinter {
 public:
  SchemaPrinter(const detail::AvroSchemaState& state, bool normalize, std::string& out)
      : state_(state), normalize_(normalize), out_(out) {}

  void type(const Node& node, std::string_view space) {
    if (node.type == AvroType::Union) return list(node.children, [&](const Node* branch) { type(*branch, space); });
    if (node.names && (node.isImported || !defined_.insert(&node).second)) return reference(node.label(), space);
    const auto& attributes = node.json->items;
    if (std::all_of(attributes.begin(), attributes.end(), [](const JsonTree& item) { return item.key == "type"; }))
      return text(node.label());
    out_ += "{\"type\":";
    text(node.json->find("type")->text);
    if (node.names) {
      definition(node, space);
    } else if (node.children.empty()) {
      properties(*node.json, {"type"});
    } else {
      const std::string_view name = node.type == AvroType::Array ? "items" : "values";
      key(name).type(*node.children[0], space);
      properties(*node.json, {"type", name});
    }
    out_ += '}';
  }

 private:
  void text(std::string_view value) { appendJsonText(out_, value); }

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

  void copy(const JsonTree* attribute) {
    if (attribute == nullptr) return;
    key(attribute->key);
    attribute->print(out_, normalize_);
  }

  void doc(const JsonTree& json) {
    if (const JsonTree* value = json.find("doc"); value != nullptr && value->type == JsonTree::Type::String)
      copy(value);
  }

  void properties(const JsonTree& json, std::initializer_list<std::string_view> except) {
    for (const JsonTree* item : json.ordered(normalize_))
      if (std::find(except.begin(), except.end(), item->key) == except.end()) copy(item);
  }

  void reference(std::string_view name, std::string_view space) {
    if (namespaceOf(name) == space && !isPrimitiveName(shortName(name))) return text(shortName(name));
    const std::string dotted = std::string(".").append(name);
    text(namespaceOf(name).empty() && state_.named.contains(std::string(space) + dotted) ? dotted : name);
  }

  void aliases(std::vector<std::string> names, std::string_view space) {
    if (names.empty()) return;
    if (normalize_) std::sort(names.begin(), names.end());
    key("aliases").list(names, [&](const std::string& name) {
      if (namespaceOf(name) == space) return text(shortName(name));
      text(namespaceOf(name).empty() ? '.' + name : name);
    });
  }

  void definition(const Node& node, std::string_view outer) {
    const std::string_view space = namespaceOf(node.label());
    key("name").text(shortName(node.label()));
    if (space != outer) key("namespace").text(space);
    doc(*node.json);
    if (node.type == AvroType::Record) {
      key("fields").list(node.fields, [&](const Field& each) { field(each, space); });
      properties(*node.json, {"type", "name", "namespace", "doc", "aliases", "fields"});
    } else if (node.type == AvroType::Enum) {
      copy(node.json->find("symbols"));
      if (node.defaultSymbol != kNone) copy(node.json->find("default"));
      properties(*node.json, {"type", "name", "namespace", "doc", "aliases", "symbols", "default"});
    } else {
      copy(node.json->find("size"));
      properties(*node.json, {"type", "name", "namespace", "doc", "aliases", "size"});
    }
    aliases(node.aliases, space);
  }

  void field(const Field& each, std::string_view space) {
    out_ += "{\"name\":";
    text(each.name);
    key("type").type(*each.type, space);
    doc(*each.json);
    copy(each.json->find("default"));
    if (const JsonTree* order = each.json->find("order"); order != nullptr && lowerCase(order->text) != "ascending")
      key("order").text(lowerCase(order->text));
    aliases(each.aliases, "");
    properties(*each.json, {"name", "type", "doc", "default", "order", "aliases"});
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
