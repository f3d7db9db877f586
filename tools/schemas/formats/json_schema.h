#pragma once
// Compares JSON schemas.

#include "schemas/formats/formats.h"
#include "serdes/json_schema.h"

namespace klamm::formats {

using serdes::JsonSchemaGraph;
using serdes::kAllTypes;
using serdes::kArray;
using serdes::kBoolean;
using serdes::KeywordKind;
using serdes::kFraction;
using serdes::kindOfKeyword;
using serdes::kInteger;
using serdes::kJsonTypes;
using serdes::kNull;
using serdes::kNumber;
using serdes::kObject;
using serdes::kString;
using serdes::memberOf;
using serdes::typeBitsOf;

[[nodiscard]] std::vector<std::string> compareJsonSchemas(const JsonSchemaGraph& reader, const JsonSchemaGraph& writer);

}  // namespace klamm::formats
