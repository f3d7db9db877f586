#include "serdes/schema_source.h"

#include <fmt/format.h>

#include <cstddef>
#include <map>
#include <utility>

#include "security/http.h"

namespace klamm::serdes {
namespace {

struct ReferenceWalk {
  static constexpr int kMaxDepth = 100;
  static constexpr std::size_t kMaxImports = 1000;
  static constexpr std::size_t kMaxBytes = std::size_t{16} << 20U;

  Status follow(const SchemaReference& reference, int depth) {
    const auto refuse = [&](std::string_view problem) {
      return fail(ErrorCode::IllegalArgument,
                  fmt::format("the reference '{}' {}", security::printableText(reference.name), problem));
    };
    const auto [entry, isNew] = finished.emplace(reference.name, false);
    if (!isNew) return entry->second ? Status() : refuse("is part of a cycle");
    if (depth > kMaxDepth) return refuse("is nested more than 100 levels deep");
    if (finished.size() > kMaxImports) return refuse("exceeds the limit of 1,000 references");
    KLAMM_TRY_ASSIGN(Schema schema, lookUp(reference));
    if (schema.type != source.type) return refuse(fmt::format("has the type {}", schemaTypeName(schema.type)));
    bytes += schema.text.size();
    for (const SchemaReference& next : schema.references)
      bytes += sizeof(next) + next.name.size() + next.subject.size();
    if (bytes > kMaxBytes) return refuse("exceeds the limit of 16 MiB for all references");
    for (const SchemaReference& next : schema.references) KLAMM_TRY(follow(next, depth + 1));
    entry->second = true;
    source.imports.push_back({reference.name, std::move(schema.text)});
    return {};
  }

  const ReferenceLookUp& lookUp;
  SchemaSource source = {};
  std::map<std::string, bool> finished = {};
  std::size_t bytes = 0;
};

}  // namespace

Result<SchemaSource> resolveReferences(const Schema& schema, const ReferenceLookUp& lookUp) {
  ReferenceWalk walk{lookUp, {schema.type, schema.text}};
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
