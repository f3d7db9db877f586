#pragma once
// The parts that the serializers and deserializers of all formats share. They report failures by throwing.
//
// The shared part finds the schema, and writes or reads its id. A format only supplies functions for the payload, which
// is the encoded value after the id. Those functions are built once for each topic or schema and then cached, so that a
// typical record needs no request and no lock.

#include <klamm/detail/schema_serdes.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "serdes/registry_state.h"

namespace klamm::serdes {

/// Writes the payload for one schema. Threading: immutable.
struct PayloadWriter {
  std::function<void(const void* value, Bytes& out)> write = {};  ///< null if the caller appends the payload
  std::vector<std::int32_t> messagePath = {};
};

/// What a format gives to makeSerializer(). `own` writes with the application's own schema. Threading: immutable.
struct WriterFormat {
  WriterRequest request = {};  ///< without the settings and the subject
  std::string recordName = {};
  PayloadWriter own = {};
  /// Returns the writer for a schema that use.latest.version or use.schema.id has chosen, or for a needed source.
  std::function<PayloadWriter(const SchemaSource&, const WriterSettings&)> forOther = {};
};

/// Returns the registry's configuration with a serializer's overrides.
[[nodiscard]] Config serializerConfig(const SchemaRegistry& registry, const Config& overrides);
[[nodiscard]] std::unique_ptr<detail::UntypedSerializer> makeSerializer(const SchemaRegistry& registry,
                                                                        const Config& overrides, WriterFormat format);

using PayloadReader = std::function<void(BytesView payload, void* value)>;
/// `forWriter` runs once for each schema. It is null if the caller decodes the payload.
[[nodiscard]] std::unique_ptr<detail::UntypedDeserializer> makeDeserializer(
    const SchemaRegistry& registry, SchemaType type, std::function<PayloadReader(const SchemaSource&)> forWriter);

/// Checks the type of an application's schema, and fetches its references.
[[nodiscard]] SchemaSource ownSource(const SchemaRegistry& registry, const Schema& schema, SchemaType type);

}  // namespace klamm::serdes
