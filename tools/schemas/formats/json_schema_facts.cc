#include "schemas/formats/json_schema_facts.h"

#include <algorithm>
#include <cmath>

#include "base/float_text.h"
#include "base/format.h"

namespace klamm::formats {

void SchemaFacts::countWork(std::size_t steps, std::size_t bytes) {
  steps_ += steps + bytes / kBytesPerStep;
  if (steps_ > kMaxSteps) throw Undecidable();
}

Node SchemaFacts::targetOf(Node ref) const {
  for (const JsonSchemaGraph* graph : {&reader_, &writer_})
    if (const auto found = graph->targets.find(ref); found != graph->targets.end()) return found->second;
  return nullptr;
}

std::string SchemaFacts::canonicalText(const JsonTree& value) {
  if (value.type == JsonType::Number && std::abs(value.number) < 0x1p53) return shortestText(value.number + 0.0);
  std::string out;
  value.print(out);
  countWork(1 + value.items.size(), out.size());
  return out;
}

bool SchemaFacts::lists(Node list, const JsonTree& value) {
  const auto [entry, isNew] = lists_.try_emplace(list);
  if (isNew)
    for (const JsonTree& item : itemsOf(list)) entry->second.insert(canonicalText(item));
  return entry->second.contains(canonicalText(value));
}

bool SchemaFacts::matches(const std::string& pattern, const std::string& text) {
  auto known = patterns_.find(pattern);
  if (known == patterns_.end()) {
    countWork(kMaxSteps / 200);
    known = patterns_.emplace(pattern, serdes::JsonPattern::compile(pattern, patternBudget_)).first;
  }
  const auto& compiled = known->second;
  if (!compiled) throw Undecidable{formatted("the pattern '{}'", pattern)};
  countWork(1, pattern.size() + text.size() * compiled->cost());
  return compiled->isFoundIn(text);
}

Nodes SchemaFacts::constraintsOf(Node schema) {
  Nodes found;
  countWork(1 + schema->items.size());
  for (const JsonTree& keyword : schema->items)
    if (kindOfKeyword(keyword.key) > KeywordKind::Definitions) found.push_back(&keyword);
  return found;
}

bool SchemaFacts::same(Node first, Node second) {
  std::set<std::pair<Node, Node>> seen;
  Pairs queue{{first, second}};
  for (std::size_t next = 0; next < queue.size(); ++next) {  // the queue grows
    const auto [a, b] = queue[next];
    if (same_.contains({a, b}) || !seen.emplace(a, b).second) continue;
    if (a->type != JsonType::Object || b->type != JsonType::Object) {
      if (a->type != b->type || canonicalText(*a) != canonicalText(*b)) return false;
      continue;
    }
    const Nodes left = constraintsOf(a);
    const Nodes right = constraintsOf(b);
    if (left.size() != right.size()) return false;
    for (std::size_t i = 0; i < left.size(); ++i)
      if (!pairUp(*left[i], *right[i], queue)) return false;
  }
  same_.insert(seen.begin(), seen.end());
  return true;
}

bool SchemaFacts::pairUp(const JsonTree& a, const JsonTree& b, Pairs& queue) {
  const KeywordKind kind = kindOfKeyword(a.key);
  if (a.key != b.key || a.type != b.type) return false;
  if (a.key == "$dynamicRef" || a.key == "$recursiveRef") return a.text == b.text && sameDocuments();
  if (targetOf(&a) || targetOf(&b)) {
    queue.emplace_back(targetOf(&a), targetOf(&b));
    return targetOf(&a) && targetOf(&b);
  }
  if (!hasSubschemas(kind)) return canonicalText(a) == canonicalText(b);
  if (isSubschema(kind, a)) {
    queue.emplace_back(&a, &b);
    return true;
  }
  return std::equal(a.items.begin(), a.items.end(), b.items.begin(), b.items.end(),
                    [&](const JsonTree& x, const JsonTree& y) {
                      countWork(1, x.key.size());
                      queue.emplace_back(&x, &y);
                      return x.key == y.key;
                    });
}

bool SchemaFacts::sameDocuments() {
  return std::equal(reader_.documents.begin(), reader_.documents.end(), writer_.documents.begin(),
                    writer_.documents.end(),
                    [&](const JsonTree& a, const JsonTree& b) { return canonicalText(a) == canonicalText(b); });
}

std::vector<Shape> SchemaFacts::narrow(std::vector<Shape> shapes, Node schema) {
  const DepthGuard depthGuard = descend();
  countWork(1);
  if (isFalse(schema) || shapes.empty()) return {};
  if (Node negated = memberOf(schema, "not"); negated && !isFalse(negated) && constraintsOf(negated).empty()) return {};
  for (Shape& shape : shapes) {
    shape.parts.push_back(schema);
    countWork(shape.parts.size());
    if (Node type = memberOf(schema, "type")) shape.types &= typeBitsOf(*type);
  }
  if (Node target = targetOf(memberOf(schema, "$ref"))) shapes = narrow(std::move(shapes), target);
  for (const JsonTree& part : itemsOf(memberOf(schema, "allOf"))) shapes = narrow(std::move(shapes), &part);
  for (Node choice : {memberOf(schema, "oneOf"), memberOf(schema, "anyOf")}) {
    if (!choice) continue;
    for (Shape& shape : shapes) shape.fromAnyOf |= choice->key == "anyOf" && choice->items.size() > 1;
    std::vector<Shape> split;
    for (const JsonTree& alternative : choice->items) {
      countWork(shapes.size());
      for (Shape& shape : narrow(shapes, &alternative)) split.push_back(std::move(shape));
    }
    shapes = std::move(split);
  }
  return shapes;
}

unsigned SchemaFacts::typesOf(Node schema) {
  if (const auto found = types_.find(schema); found != types_.end()) return found->second;
  unsigned types = 0;
  for (const Shape& shape : narrow({Shape()}, schema)) types |= shape.types;
  types_[schema] = types;
  return types;
}

}  // namespace klamm::formats
