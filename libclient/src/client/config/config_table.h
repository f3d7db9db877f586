#pragma once
// The rows of config.def, and the configuration checks that run when a client starts.

#include <klamm/config.h>

#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>

#include "base/config_spec.h"
#include "base/logging.h"
#include "base/result.h"

namespace klamm::client {

/// Kafka's ConfigDef.Importance.
enum class ConfigImportance { High, Medium, Low };

/// One key of one or several clients. Threading: immutable.
struct ConfigRow : ConfigSpec {
  unsigned clients = 0;  ///< bits of ClientKind
  ConfigImportance importance = ConfigImportance::Low;
};

[[nodiscard]] std::span<const ConfigRow> configRows() noexcept;
/// Returns a key's row, optionally for a specific client. Returns null if there is none.
[[nodiscard]] const ConfigRow* findConfig(std::string_view name) noexcept;
[[nodiscard]] const ConfigRow* findConfig(std::string_view name, ClientKind client) noexcept;

/// Fails with InvalidClientConfig if the key is empty, or is known and does not take the value.
[[nodiscard]] Status validateSetting(std::string_view name, std::string_view value);

/// Returns the configured log. The default log names `clientId`, or else client.id if that is set.
[[nodiscard]] Log logOf(const Config& config, std::string clientId = {});

/// Warns about unknown keys and suggests corrections. Fails with InvalidClientConfig on Java class names, explaining
/// where to pass an object instead. Accepts Kafka's built-in classes where they make no difference.
[[nodiscard]] Status checkConfig(const Config& config, ClientKind client, const Log& log);

}  // namespace klamm::client
