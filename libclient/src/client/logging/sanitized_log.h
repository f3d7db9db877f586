#pragma once
// Keeps control characters out of a log.

#include "base/logging.h"

namespace klamm::client {

/// Returns a log that replaces control characters with spaces. A line may quote a broker's text, which must not forge
/// another line or control a terminal.
[[nodiscard]] Log sanitizedLog(LogSink sink, LogLevel threshold);

}  // namespace klamm::client
