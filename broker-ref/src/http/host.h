#pragma once
// The check of the Host header, which stops DNS rebinding.

#include <string_view>

#include "http/server.h"

namespace klamm::broker::http {

/// Returns true for localhost and for numeric loopback addresses.
[[nodiscard]] bool isLoopback(std::string_view host);
/// Returns whether a server with these options serves requests with this Host header. Any port is accepted, because a
/// tunnel or a container changes it.
[[nodiscard]] bool isAllowedHost(std::string_view header, const ServerOptions& options);

}  // namespace klamm::broker::http
