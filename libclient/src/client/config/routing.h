#pragma once
// The settings that change which address a client dials: klamm.address.map, klamm.proxy and client.dns.lookup.

#include <klamm/config.h>
#include <klamm/metadata.h>

#include <memory>
#include <string>
#include <vector>

#include "base/logging.h"
#include "base/result.h"
#include "client/config/client_settings.h"
#include "net/address.h"
#include "net/route.h"

namespace klamm::client {

/// Returns null if there is neither a map nor a proxy. An error never quotes klamm.proxy.
[[nodiscard]] Result<std::shared_ptr<const net::Route>> routeOf(const Config& config);

/// Returns true for client.dns.lookup=resolve_canonical_bootstrap_servers_only.
[[nodiscard]] bool usesCanonicalNames(const Config& config);

/// Replaces each bootstrap address with the canonical names of its host's IP addresses, if the settings ask for that.
/// Blocks. Keeps a name that is mapped, or that a proxy resolves. Drops a name that does not resolve, and fails if none
/// is left after bootstrap.resolve.timeout.ms.
[[nodiscard]] Status applyCanonicalNames(ClientSettings& settings, const Log& log = {},
                                         const net::LookUp& lookUp = net::systemLookUp,
                                         std::string (*nameOf)(const net::SocketAddress&) = net::canonicalName);

/// Returns a warning if the address map sends two nodes to one address, and otherwise an empty string. With TLS, a
/// gateway at that address can tell two host names apart.
[[nodiscard]] std::string sharedAddressWarning(const ClientSettings& settings, const std::vector<Node>& nodes);

}  // namespace klamm::client
