#include "schemas/registry_options.h"

#include <cstdlib>

#include "client/config/config_table.h"
#include "client/config/serdes_keys.h"
#include "serdes/registry_client.h"

namespace klamm::tools::schemas {

std::string_view defaultRegistryUrl(std::string_view fallback) {
  const char* const variable = std::getenv("SCHEMA_REGISTRY_URL");
  return variable != nullptr && *variable != 0 ? variable : fallback;
}

void mergeRegistry(PropertyMap& properties, const Arguments& arguments) {
  mergeOption(properties, arguments, kRegistryOption.name, kRegistryUrl, defaultRegistryUrl());
  if (properties[kRegistryUrl].empty()) properties.erase(kRegistryUrl);
}

void defaultRegistryTimeout(PropertyMap& properties, Millis timeout) {
  if (properties.contains(kRegistryUrl))
    properties.try_emplace("schema.registry.timeout.ms", std::to_string(timeout.count()));
}

bool isRegistryKey(std::string_view key) {
  return key.starts_with(client::kRegistryPrefix) || client::findSerdesKey(key) != nullptr;
}

Config registryConfig(const PropertyMap& properties) {
  Config config;
  config.setLogger(nullptr);  // the tools already warn about unknown keys
  for (const auto& [key, value] : properties)
    if (!key.empty() && (client::findConfig(key) == nullptr || key == "sasl.jaas.config")) config.set(key, value);
  return config;
}

Registry openRegistry(const PropertyMap& properties) {
  return properties.contains(kRegistryUrl) ? valueOf(serdes::RegistryClient::create(registryConfig(properties)))
                                           : nullptr;
}

bool isRegistryFailure(const Error& error) noexcept {
  return error.code() == ErrorCode::RegistryUnavailable || error.code() == ErrorCode::RegistryAccessFailed ||
         error.code() == ErrorCode::Cancelled;
}

}  // namespace klamm::tools::schemas
