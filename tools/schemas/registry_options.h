#pragma once
// How the tools find a schema registry.

#include <memory>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "common/client_config.h"

namespace klamm::serdes {
class RegistryClient;
}

namespace klamm::tools::schemas {

using Registry = std::shared_ptr<serdes::RegistryClient>;

inline constexpr const char* kRegistryUrl = "schema.registry.url";
inline constexpr Option kRegistryOption = {
    .name = "registry",
    .takes = Takes::Value,
    .value = "URL",
    .help =
        "The schema registry for Avro, Protobuf and JSON Schema. Defaults to schema.registry.url in the client "
        "settings, "
        "then to SCHEMA_REGISTRY_URL. Its login and TLS keys are client settings too."};

/// Returns SCHEMA_REGISTRY_URL, or `fallback` if that is unset or empty.
[[nodiscard]] std::string_view defaultRegistryUrl(std::string_view fallback = {});
/// Sets schema.registry.url as kRegistryOption describes. An empty URL removes the key.
void mergeRegistry(PropertyMap& properties, const Arguments& arguments);
/// Sets schema.registry.timeout.ms, unless it is set or there is no registry.
void defaultRegistryTimeout(PropertyMap& properties, Millis timeout);

/// Returns true for a key of the registry client or the serializers.
[[nodiscard]] bool isRegistryKey(std::string_view key);
/// Drops the keys of Kafka's clients, except for the login that SASL_INHERIT uses.
[[nodiscard]] Config registryConfig(const PropertyMap& properties);
/// Returns null without schema.registry.url. Sends nothing. Throws ConfigException.
[[nodiscard]] Registry openRegistry(const PropertyMap& properties);

/// Returns true if an error says nothing about a record, because the registry gave no usable response.
[[nodiscard]] bool isRegistryFailure(const Error& error) noexcept;

template <class T>
T valueOf(Result<T> result) {
  if (!result) throwError(result.error());
  return *std::move(result);
}

}  // namespace klamm::tools::schemas
