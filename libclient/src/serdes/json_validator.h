#pragma once
// Validates JSON against a JSON Schema, with the limits that <klamm/serdes/json.h> lists.

#include <functional>
#include <string_view>

#include "serdes/schema_source.h"

namespace klamm::serdes {

/// Fails with SerializationFailed and the field's path. Threading: thread-safe.
using JsonValidator = std::function<Status(std::string_view json)>;

/// Fails with IllegalArgument if the schema is invalid, or needs something that the validator lacks.
[[nodiscard]] Result<JsonValidator> jsonValidator(const SchemaSource& source);

}  // namespace klamm::serdes
