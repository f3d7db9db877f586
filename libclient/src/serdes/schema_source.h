#pragma once
// The input of a schema parser. A registered schema may use types from other schemas, and names each of those by a
// reference: a subject and a version. Parsers make no requests, so resolveReferences() first collects all the texts.

#include <klamm/serdes/avro_codec.h>
#include <klamm/serdes/schema.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::serdes {

/// A schema with everything that it refers to. Threading: value type.
struct SchemaSource {
  struct Import {
    std::string name = {};  ///< the reference's name
    std::string text = {};
    std::string origin = {};  ///< for messages, such as "version 2 of subject 'money'"
    bool isUnused = false;    ///< true for a later version of a name, and for a schema that only such versions use
  };

  SchemaType type = SchemaType::Avro;
  std::string text = {};
  std::vector<Import> imports = {};  ///< direct and indirect, each after those that it uses
};

using ReferenceLookUp = std::function<Result<Schema>(const SchemaReference&)>;

/// Follows the references, depth first. If several share a name, the first one counts, as in Java. For Avro and
/// Protobuf, the result ends with the others, so that the parser can refuse versions that encode differently.
///
/// Passes on the errors of `lookUp`. Fails with IllegalArgument for a cycle, for a reference to another type of schema,
/// and beyond 100 levels, 1,000 lookups, or 2 MiB together with the schema.
[[nodiscard]] Result<SchemaSource> resolveReferences(const Schema& schema, const ReferenceLookUp& lookUp);

/// Parses an Avro schema with its imports. Fails with IllegalArgument.
[[nodiscard]] Result<AvroSchema> parseAvro(const SchemaSource& source, AvroValidation validation);

/// Returns "AVRO", "PROTOBUF" or "JSON".
[[nodiscard]] std::string_view schemaTypeName(SchemaType type) noexcept;
[[nodiscard]] std::optional<SchemaType> schemaTypeNamed(std::string_view name) noexcept;

}  // namespace klamm::serdes
