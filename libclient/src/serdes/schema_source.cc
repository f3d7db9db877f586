#include "serdes/schema_source.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "avro/avro.h"
#include "base/format.h"
#include "base/peer_text.h"

namespace klamm::serdes {
namespace {

struct ReferenceResolver {
  static constexpr int kMaxDepth = 100;
  static constexpr std::size_t kMaxImports = 1000;
  static constexpr std::size_t kMaxBytes = std::size_t{2} << 20U;  // parsing can take 50 times that

  static std::unexpected<Error> refuse(const SchemaReference& reference, std::string_view problem) {
    return fail(ErrorCode::IllegalArgument, formatted("the reference '{}' {}", printableText(reference.name), problem));
  }

  Result<Schema> fetch(const SchemaReference& reference) {
    KLAMM_TRY_ASSIGN(Schema schema, lookUp(reference));
    if (schema.type != source.type) return refuse(reference, formatted("has the type {}", schemaTypeName(schema.type)));
    bytes += reference.name.size() + schema.text.size();
    for (const SchemaReference& next : schema.references)
      bytes += sizeof(next) + next.name.size() + next.subject.size();
    if (bytes > kMaxBytes) return refuse(reference, "exceeds the limit of 2 MiB for a schema with all its references");
    return schema;
  }

  /// Appends a schema after those that it uses.
  Status follow(const SchemaReference& reference, int depth, bool isUnused) {
    const std::tuple key(reference.name, reference.subject, reference.version);
    if (!isUnused && names.contains(reference.name) && !finished.contains(key)) {
      laterVersions.push_back(reference);
      return {};
    }
    names.insert(reference.name);
    const auto [entry, isNew] = finished.emplace(key, false);
    if (!isNew) return entry->second ? Status() : refuse(reference, "is part of a cycle");
    if (depth > kMaxDepth) return refuse(reference, "is nested more than 100 levels deep");
    if (finished.size() > kMaxImports) return refuse(reference, "exceeds the limit of 1,000 references");
    KLAMM_TRY_ASSIGN(Schema schema, fetch(reference));
    for (const SchemaReference& next : schema.references) KLAMM_TRY(follow(next, depth + 1, isUnused));
    entry->second = true;
    std::string origin = formatted("version {} of subject '{}'", reference.version, printableText(reference.subject));
    source.imports.push_back(
        {.name = reference.name, .text = std::move(schema.text), .origin = std::move(origin), .isUnused = isUnused});
    return {};
  }

  const ReferenceLookUp& lookUp;
  SchemaSource source = {};
  std::map<std::tuple<std::string, std::string, std::int32_t>, bool> finished = {};
  std::set<std::string> names = {};
  std::vector<SchemaReference> laterVersions = {};
  std::size_t bytes = source.text.size();
};

}  // namespace

Result<SchemaSource> resolveReferences(const Schema& schema, const ReferenceLookUp& lookUp) {
  ReferenceResolver resolver{lookUp, {schema.type, schema.text}};
  for (const SchemaReference& reference : schema.references)
    KLAMM_TRY(resolver.follow(reference, 1, /*isUnused=*/false));
  if (schema.type != SchemaType::Json) {  // a JSON value has the same bytes with any version
    for (const SchemaReference& reference : resolver.laterVersions)
      KLAMM_TRY(resolver.follow(reference, 1, /*isUnused=*/true));
  }
  return std::move(resolver.source);
}

Result<AvroSchema> parseAvro(const SchemaSource& source, AvroValidation validation) {
  std::vector<avro::Import> imports;
  imports.reserve(source.imports.size());
  for (const SchemaSource::Import& import : source.imports) imports.push_back({import.text, import.origin});
  return avro::parseSchema(source.text, imports, validation);
}

std::string_view schemaTypeName(SchemaType type) noexcept {
  if (type == SchemaType::Avro) return "AVRO";
  if (type == SchemaType::Protobuf) return "PROTOBUF";
  return "JSON";
}

std::optional<SchemaType> schemaTypeNamed(std::string_view name) noexcept {
  for (const SchemaType type : {SchemaType::Avro, SchemaType::Protobuf, SchemaType::Json}) {
    if (schemaTypeName(type) == name) return type;
  }
  return std::nullopt;
}

}  // namespace klamm::serdes
