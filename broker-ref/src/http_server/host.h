#pragma once
// The checks of the Host and Origin headers, which stop DNS rebinding and requests from other web sites.

#include <string_view>

#include "http_server/server.h"

namespace klamm::broker::http {

/// Returns true for localhost and for numeric loopback addresses.
[[nodiscard]] bool isLoopback(std::string_view host);
/// Returns whether a server with these options serves requests with this Host header. Any port is accepted, because a
/// tunnel or a container changes it.
[[nodiscard]] bool isAllowedHost(std::string_view header, const ServerOptions& options);
/// Compares Origin with Host, which the server has checked. A proxy may have added TLS.
[[nodiscard]] bool isFromOtherOrigin(const Request& request);

}  // namespace klamm::broker::http
