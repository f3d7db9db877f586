#pragma once
// The log of the clients that a tool creates.

#include <klamm/config.h>
#include <klamm/logging.h>

namespace klamm::tools {

/// Sends the client's warnings and errors to `warn`, which may be null. If KLAMM_LOG is set, the other lines of that
/// level go to standard error.
[[nodiscard]] Config withWarnings(Config config, LogSink warn);

}  // namespace klamm::tools
