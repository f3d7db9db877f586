#include "avro/plan.h"

#include <algorithm>

#include "avro/logical.h"
#include "base/format.h"

namespace klamm::avro {
namespace {

/// Limits the work for hostile schemas: two with n types each can form n * n pairs. A step counts as 8 units, and each
/// name that it looks at as 1.
constexpr std::size_t kMaxPlanWork = 1'000'000;
constexpr std::size_t kMaxMessages = 100;

/// Rates how well the reader's type matches the writer's: 3 for the same name, 2 for an alias, 1 for a promotion or the
/// same name in another namespace, and 0 for no match.
int closeness(const Node& writer, const Node& reader) {
  if (writer.type != reader.type) return converts(writer.type, reader.type) ? 1 : 0;
  if (writer.label() == reader.label()) return 3;
  if (std::find(reader.aliases.begin(), reader.aliases.end(), writer.label()) != reader.aliases.end()) return 2;
  return shortName(writer.label()) == shortName(reader.label()) ? 1 : 0;
}

/// Outside a union there is nothing to choose, so a record's alias needs no namespace, just as its name needs none.
bool isFormerRecord(const Node& writer, const Node& reader) {
  const auto matches = [&](const std::string& alias) { return shortName(alias) == shortName(writer.label()); };
  return writer.type == AvroType::Record && reader.type == AvroType::Record &&
         std::ranges::any_of(reader.aliases, matches);
}

/// A plain type may gain or lose a logical type, except that a string is never a decimal's bytes.
void resolveLogicalTypes(ResolutionStep& step) {
  using Kind = LogicalType::Kind;
  const auto validTypeOf = [](const Node& node) {
    return node.logicalType == "decimal" && !node.isDecimal() ? LogicalType() : logicalTypeOf(node);
  };
  const LogicalType from = validTypeOf(*step.writer);
  const LogicalType to = validTypeOf(*step.reader);
  if (from.kind == Kind::None || to.kind == Kind::None)
    step.changesMeaning = step.from != step.to && step.writer->isDecimal() != step.reader->isDecimal();
  else if (from.kind != to.kind)
    step.changesMeaning = true;
  else if (from.kind == Kind::Decimal)
    step.addedDigits = step.reader->scale - step.writer->scale;
  else
    step.addedDigits = to.fractionDigits - from.fractionDigits;
}

std::string renamed(const ResolutionStep& step) {
  return formatted("the writer's {} is named {} in the reader's schema, which has no alias for it",
                   step.writer->describe(), step.reader->label());
}

std::string pathOf(const ResolutionStep* step) {
  std::string path;
  for (; step->parent != nullptr; step = step->parent) {
    if (path.size() > 300) return ".." + path;
    if (!step->field.empty()) path = formatted(".{}{}", step->field, path);
    if (step->field.empty() && step->parent->isDirect) path = formatted("[]{}", path);
  }
  return formatted("{}{}", step->reader->names ? shortName(step->reader->label()) : "value", path);
}

}  // namespace

bool converts(AvroType from, AvroType to) noexcept {
  if (from >= AvroType::Int && to <= AvroType::Double) return from <= to;
  return from == to || (std::min(from, to) == AvroType::Bytes && std::max(from, to) == AvroType::String);
}

std::string ResolutionStep::cause() const {
  if (writer == nullptr) return "the two schemas are too complex to compare";
  if (from == to && closeness(*writer, *reader) == 0) return renamed(*this);
  if (changesMeaning && writer->names)
    return formatted("the writer's logical type {} cannot be read as {}", writer->logicalType, reader->logicalType);
  return formatted("the writer's {} cannot be read as {}", writer->describe(), reader->describe());
}

ResolutionPlan::ResolutionPlan(AvroSchema writer, AvroSchema reader, Resolution resolution)
    : writer_(std::move(writer)), reader_(std::move(reader)), resolution_(resolution) {
  stepFor(Access::root(writer_), Access::root(reader_), nullptr);
  // A queue instead of recursion, because a flat text can chain any number of named types.
  for (std::size_t i = 0; i < steps_.size() && work_ <= kMaxPlanWork; ++i) resolve(steps_[i]);
  known_.clear();
  if (work_ <= kMaxPlanWork) return;
  steps_.clear();
  steps_.push_back({.reader = &Access::root(reader_), .fails = true});
}

const ResolutionStep* ResolutionPlan::stepFor(const Node& writer, const Node& reader, const ResolutionStep* parent,
                                              std::string_view field) {
  const ResolutionStep*& step = known_[{&writer, &reader}];
  if (step != nullptr) return step;
  work_ += 8;
  steps_.push_back(
      {.writer = &writer, .reader = &reader, .from = writer.type, .to = reader.type, .parent = parent, .field = field});
  step = &steps_.back();
  return step;
}

void ResolutionPlan::resolve(ResolutionStep& step) {
  const Node& writer = *step.writer;
  const Node& reader = *step.reader;
  work_ += writer.positions.size() + reader.fields.size() + reader.aliases.size();
  if (step.from == AvroType::Union) {
    for (const Node* branch : writer.children) {
      const ResolutionStep::Link link =
          step.to == AvroType::Union ? resolveBranch(*branch, step) : ResolutionStep::Link();
      step.links.push_back(link.step != nullptr ? link : ResolutionStep::Link{stepFor(*branch, reader, &step)});
    }
    return;
  }
  if (step.to == AvroType::Union) {
    step.links.push_back(resolveBranch(writer, step));
    step.fails = step.links[0].step == nullptr;
    return;
  }
  const bool matches = (closeness(writer, reader) > 0 && writer.size == reader.size) || isFormerRecord(writer, reader);
  if (matches) resolveLogicalTypes(step);
  step.isDirect = matches && !step.changesMeaning;
  step.fails = !step.isDirect;
  // The compatibility check also lists the changes inside a renamed record.
  if (step.from == AvroType::Record && step.to == AvroType::Record) resolveFields(step);
  if (step.fails) return;
  if (!writer.children.empty()) step.links.push_back({stepFor(*writer.children[0], *reader.children[0], &step)});
  if (step.from != AvroType::Enum) return;
  for (const std::string& symbol : writer.names->keys) {
    const std::size_t index = reader.find(symbol);
    step.links.push_back(
        {nullptr, index == kNone && resolution_ == Resolution::Standard ? reader.defaultSymbol : index});
  }
}

ResolutionStep::Link ResolutionPlan::resolveBranch(const Node& writer, const ResolutionStep& step) {
  const auto& branches = step.reader->children;
  std::size_t best = step.reader->find(writer.label());
  if (best == kNone || branches[best]->type != writer.type) {
    int most = 0;
    for (std::size_t i = 0; i < branches.size() && work_ <= kMaxPlanWork; ++i) {
      work_ += 1 + branches[i]->aliases.size();
      const int score = closeness(writer, *branches[i]);
      // Among records of the same short name, Java takes the last.
      if (score > most || (score == most && writer.type == AvroType::Record)) best = i;
      most = std::max(most, score);
    }
    if (most == 0) return {};
  }
  return {stepFor(writer, *branches[best], &step), best};
}

/// Finds the writer's field for each of the reader's. An alias counts only if no other field of the reader has that
/// name or has already taken that field.
void ResolutionPlan::resolveFields(ResolutionStep& step) {
  step.links.resize(step.writer->fields.size());
  for (std::size_t i = 0; i < step.reader->fields.size(); ++i) {
    const Field& field = step.reader->fields[i];
    std::size_t source = step.writer->find(field.name);
    work_ += field.aliases.size();
    for (const std::string& alias : field.aliases) {
      const std::size_t old = step.writer->find(alias);
      if (source == kNone && old != kNone && step.reader->find(alias) == kNone && step.links[old].step == nullptr)
        source = old;
    }
    if (source != kNone)
      step.links[source] = {stepFor(*step.writer->fields[source].type, *field.type, &step, field.name), i};
    else
      step.added.push_back(
          {field.defaultJson == nullptr ? nullptr : stepFor(*field.type, *field.type, &step, field.name), i});
  }
}

Status ResolutionPlan::checkLogicalTypes() const {
  for (const ResolutionStep& step : steps_) {
    if (step.changesMeaning)
      return fail(ErrorCode::SerializationFailed, formatted("{}: {}", pathOf(&step), step.cause()));
  }
  return {};
}

std::vector<std::string> ResolutionPlan::incompatibilities() const {
  std::vector<std::string> messages;
  for (const ResolutionStep& step : steps_) {
    if (messages.size() == kMaxMessages) break;
    const auto add = [&](const std::string& cause, std::string_view field = {}) {
      if (messages.size() < kMaxMessages)
        messages.push_back(formatted("{}{}{}: {}", pathOf(&step), field.empty() ? "" : ".", field, cause));
    };
    if (step.fails && !step.changesMeaning) add(step.cause());
    if (step.isDirect && closeness(*step.writer, *step.reader) == 0) add(renamed(step));
    for (const ResolutionStep::Link& link : step.added)
      if (link.step == nullptr)
        add("the reader's field has no default, and the writer's schema lacks it",
            step.reader->fields[link.index].name);
    for (std::size_t i = 0; step.isDirect && step.from == AvroType::Enum && i < step.links.size(); ++i)
      if (step.links[i].index == kNone)
        add(formatted("the reader's {} lacks the writer's symbol {} and has no default", step.reader->describe(),
                      step.writer->names->keys[i]));
  }
  return messages;
}

}  // namespace klamm::avro
