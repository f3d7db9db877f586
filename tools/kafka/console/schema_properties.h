#pragma once
// The reader and formatter properties of Confluent's console tools for Avro, Protobuf and JSON Schema.

#include "schemas/decoder.h"
#include "schemas/encoder.h"

namespace klamm::tools {

/// Returns the type for a class such as io.confluent.kafka.formatter.AvroMessageReader. `kind` is "Reader" or
/// "Formatter".
[[nodiscard]] std::optional<SchemaType> schemaTypeOfClass(std::string_view className, std::string_view kind);

/// These return null unless the class or a property asks for schemas. They remove the properties that they have used.
[[nodiscard]] std::unique_ptr<schemas::Decoder> takeDecoder(std::string_view formatter, PropertyMap& properties);
/// Blocks while it registers or finds the schemas.
[[nodiscard]] std::unique_ptr<schemas::Encoder> takeEncoder(std::string_view reader, PropertyMap& properties,
                                                            const std::string& topic);

}  // namespace klamm::tools
