#include "serdes/schema_source.h"

#include <fmt/format.h>

#include <cstddef>
#include <deque>
#include <map>
#include <utility>

#include "base/peer_text.h"

namespace klamm::serdes {
namespace {

struct ReferenceWalk {
  static constexpr int kMaxDepth = 100;
  static constexpr std::size_t kMaxImports = 1000;
  static constexpr std::size_t kMaxBytes = std::size_t{2} << 20U;  // parsing can take 50 times that

  struct Choice {
    SchemaReference reference = {};
    bool isDirect = false;
    Schema schema = {};
  };

  static Status refuse(const SchemaReference& reference, std::string_view problem) {
    return fail(ErrorCode::IllegalArgument,
                fmt::format("the reference '{}' {}", printableText(reference.name), problem));
  }

  static bool replaces(const SchemaReference& reference, const Choice& old) {
    const auto rank = [](const SchemaReference& of) { return static_cast<unsigned>(of.version); };  // -1 is the latest
    return !old.isDirect && reference.subject == old.reference.subject && rank(reference) > rank(old.reference);
  }

  /// Chooses one schema for each name, breadth first.
  Status choose(const std::vector<SchemaReference>& direct) {
    std::deque<SchemaReference> queue(direct.begin(), direct.end());
    for (std::size_t i = 0, lookups = 0; i < queue.size(); ++i) {
      const SchemaReference& reference = queue[i];
      const auto [entry, isNew] = chosen.emplace(reference.name, Choice());
      if (!isNew && !replaces(reference, entry->second)) continue;
      if (++lookups > kMaxImports) return refuse(reference, "exceeds the limit of 1,000 references");
      KLAMM_TRY_ASSIGN(Schema schema, lookUp(reference));
      if (schema.type != source.type)
        return refuse(reference, fmt::format("has the type {}", schemaTypeName(schema.type)));
      bytes += reference.name.size() + schema.text.size();
      for (const SchemaReference& next : schema.references) {
        bytes += sizeof(next) + next.name.size() + next.subject.size();
        queue.push_back(next);
      }
      if (bytes > kMaxBytes)
        return refuse(reference, "exceeds the limit of 2 MiB for a schema with all its references");
      entry->second = {reference, i < direct.size(), std::move(schema)};
    }
    return {};
  }

  /// Appends a chosen schema after those that it uses.
  Status follow(const SchemaReference& reference, int depth) {
    const auto [entry, isNew] = finished.emplace(reference.name, false);
    if (!isNew) return entry->second ? Status() : refuse(reference, "is part of a cycle");
    if (depth > kMaxDepth) return refuse(reference, "is nested more than 100 levels deep");
    Schema& schema = chosen.at(reference.name).schema;
    for (const SchemaReference& next : schema.references) KLAMM_TRY(follow(next, depth + 1));
    entry->second = true;
    source.imports.push_back({reference.name, std::move(schema.text)});
    return {};
  }

  const ReferenceLookUp& lookUp;
  SchemaSource source = {};
  std::map<std::string, Choice> chosen = {};
  std::map<std::string, bool> finished = {};
  std::size_t bytes = source.text.size();
};

}  // namespace

Result<SchemaSource> resolveReferences(const Schema& schema, const ReferenceLookUp& lookUp) {
  ReferenceWalk walk{lookUp, {schema.type, schema.text}};
  KLAMM_TRY(walk.choose(schema.references));
  for (const SchemaReference& reference : schema.references) KLAMM_TRY(walk.follow(reference, 1));
  return std::move(walk.source);
}

std::string_view schemaTypeName(SchemaType type) noexcept {
  return type == SchemaType::Avro ? "AVRO" : type == SchemaType::Protobuf ? "PROTOBUF" : "JSON";
}

std::optional<SchemaType> schemaTypeNamed(std::string_view name) noexcept {
  for (const SchemaType type : {SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json}) {
    if (schemaTypeName(type) == name) return type;
  }
  return std::nullopt;
}

}  // namespace klamm::serdes
