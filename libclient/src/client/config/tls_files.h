#pragma once
// Builds a client's TLS context from Kafka's stores or from librdkafka's separate files.

#include <klamm/config.h>

#include <memory>

#include "base/result.h"
#include "net/tls/context.h"

namespace klamm::client {

/// The context has a source if it was read from files that can be read again, unlike a pipe. Fails with
/// InvalidClientConfig.
[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> clientTlsContext(const Config& config, ClientKind client);

}  // namespace klamm::client
