#pragma once
// klamm-broker's /metrics. It is not part of the embeddable broker, which thus needs no prometheus-cpp.

#include <memory>

#include "broker.h"
#include "http_server/server.h"
#include "server/request_metrics.h"

namespace klamm::broker {

/// Starts serving. Destroy the result before the broker stops.
[[nodiscard]] Result<std::unique_ptr<http::Server>> serveMetrics(http::ServerOptions options, Broker& broker,
                                                                 const server::RequestMetrics& requests);

}  // namespace klamm::broker
