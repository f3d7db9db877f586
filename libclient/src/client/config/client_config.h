#pragma once
// Extracts the settings that all client types share from a Config.

#include <klamm/config.h>

#include <string_view>

#include "base/result.h"
#include "client/config/client_settings.h"

namespace klamm::client {

/// Parses the shared settings. Uses `defaultClientId` if client.id is not set. Fails with InvalidClientConfig.
[[nodiscard]] Result<ClientSettings> clientSettings(const Config& config, ClientKind client,
                                                    std::string_view defaultClientId);

[[nodiscard]] MetricsWindow metricsWindow(const Config& config, ClientKind client);

}  // namespace klamm::client
