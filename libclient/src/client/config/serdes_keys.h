#pragma once
// The keys of klamm::serdes. They are here so that one Config can serve a client and a schema registry.

#include <span>
#include <string_view>

#include "base/config_spec.h"

namespace klamm::client {

/// May also precede any of registryKeys(), as in Java.
inline constexpr std::string_view kRegistryPrefix = "schema.registry.";

[[nodiscard]] std::span<const ConfigSpec> registryKeys() noexcept;
[[nodiscard]] std::span<const ConfigSpec> serializerKeys() noexcept;
/// Searches both tables. Returns null if the key is in neither.
[[nodiscard]] const ConfigSpec* findSerdesKey(std::string_view name) noexcept;

}  // namespace klamm::client
