#include "client/config/routing.h"

#include <algorithm>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"
#include "base/url.h"

namespace klamm::client {
namespace {

/// Parses HOST:PORT. Unlike in bootstrap.servers, both parts are required.
std::optional<net::Endpoint> hostAndPort(std::string_view text) {
  text = trimmed(text);
  const auto parsed = parseBootstrap(text);
  if (!parsed || parsed->front().port == 0 || lowerCase(parsed->front().toString()) != lowerCase(text))
    return std::nullopt;
  return parsed->front();
}

Result<net::Route::AddressMap> parseAddressMap(std::string_view list) {
  net::Route::AddressMap map;
  std::map<std::string, std::string> seen;
  for (const std::string& entry : splitDistinct(list)) {
    const std::size_t equals = entry.find('=');
    const auto from = hostAndPort(std::string_view(entry).substr(0, equals));
    const auto to = equals == std::string::npos ? std::nullopt : hostAndPort(entry.substr(equals + 1));
    if (!from || !to || to->host.find('=') != std::string::npos) {
      return fail(ErrorCode::InvalidClientConfig,
                  formatted("klamm.address.map: entry {} is not in the form HOST:PORT=HOST:PORT", map.size() + 1));
    }
    const auto firstEntry = seen.emplace(lowerCase(from->toString()), to->toString()).first;
    if (firstEntry->second != to->toString()) {
      return fail(ErrorCode::InvalidClientConfig,
                  formatted("klamm.address.map: entry {} maps an address for the second time", map.size() + 1));
    }
    map.emplace_back(*from, *to);
  }
  return map;
}

Result<net::Proxy> parseProxy(std::string_view text) {
  const auto invalidProxy = [](std::string_view rule) {
    return fail(ErrorCode::InvalidClientConfig, formatted("klamm.proxy=[hidden] is invalid: {}", rule));
  };
  const Url url = Url::parse(text, Url::Password::Raw);
  const std::string scheme = url.hasAuthority ? lowerCase(url.scheme) : "";
  if (scheme != "socks5" && scheme != "socks5h" && scheme != "http")
    return invalidProxy("it must start with socks5:// or http://");
  net::Proxy proxy{scheme == "http" ? net::Proxy::Protocol::Http : net::Proxy::Protocol::Socks5};
  if (url.userInfo) {
    const std::size_t colon = url.userInfo->find(':');
    proxy.user = urlDecoded(url.userInfo->substr(0, colon));
    if (colon != std::string::npos) proxy.password = urlDecoded(url.userInfo->substr(colon + 1));
    if (proxy.user.empty()) return invalidProxy("it has no user before the @");
  }
  if (scheme == "http" && proxy.user.find(':') != std::string::npos)
    return invalidProxy("the user of an HTTP proxy cannot contain a colon");
  if (scheme != "http" && std::max(proxy.user.size(), proxy.password.size()) > 255)
    return invalidProxy("SOCKS5 limits the user and the password to 255 bytes each");
  const auto address = hostAndPort(url.address());
  if (!address || url.path.size() > 1 || url.query || url.fragment) return invalidProxy("it must end with HOST:PORT");
  proxy.address = *address;
  return proxy;
}

}  // namespace

Result<std::shared_ptr<const net::Route>> routeOf(const Config& config) {
  KLAMM_TRY_ASSIGN(auto map, parseAddressMap(config.find(config::klammAddressMap.name).value_or("")));
  std::optional<net::Proxy> proxy;
  if (const std::string url = config.get(config::klammProxy, ClientKind::Admin); !url.empty()) {
    KLAMM_TRY_ASSIGN(proxy, parseProxy(url));
  }
  if (map.empty() && !proxy) return std::shared_ptr<const net::Route>();
  return std::make_shared<const net::Route>(std::move(map), std::move(proxy));
}

bool usesCanonicalNames(const Config& config) {
  return config.get(config::clientDnsLookup, ClientKind::Admin) != "use_all_dns_ips";
}

Status applyCanonicalNames(ClientSettings& settings, const Log& log, const net::LookUp& lookUp,
                           std::string (*nameOf)(const net::SocketAddress&)) {
  if (!settings.canonicalBootstrap) return {};
  const TimePoint deadline = systemClock().now() + settings.bootstrapResolveTimeout;
  std::vector<net::Endpoint> canonical;
  const auto add = [&](net::Endpoint endpoint) {
    if (std::find(canonical.begin(), canonical.end(), endpoint) == canonical.end())
      canonical.push_back(std::move(endpoint));
  };
  for (;;) {
    std::string failures;
    for (const net::Endpoint& given : settings.bootstrap) {
      if (settings.route && !settings.route->isDirect(given)) {
        add(given);
      } else if (const auto addresses = lookUp(given.host, given.port)) {
        for (const net::SocketAddress& address : *addresses) add({nameOf(address), given.port});
      } else {
        failures += formatted("{}cannot resolve {}", failures.empty() ? "" : "; ", addresses.error().context());
      }
    }
    if (canonical.empty() && systemClock().now() < deadline) {
      std::this_thread::sleep_for(std::min<Duration>(settings.retryBackoff, deadline - systemClock().now()));
      continue;
    }
    if (canonical.empty()) return fail(ErrorCode::BootstrapResolutionFailed, "bootstrap.servers: " + failures);
    if (!failures.empty()) log.warn("bootstrap.servers: {}", failures);
    settings.bootstrap = std::move(canonical);
    return {};
  }
}

std::string sharedAddressWarning(const ClientSettings& settings, const std::vector<Node>& nodes) {
  if (!settings.route) return {};
  struct Owner {
    std::int32_t node;
    bool isMapped;
  };
  std::map<std::string, Owner> owners;
  for (const Node& node : nodes) {
    const net::Endpoint advertised{node.host, static_cast<std::uint16_t>(node.port)};
    const net::Endpoint destination = settings.route->destination(advertised);
    const bool isMapped = destination != advertised;
    const std::string key = lowerCase(destination.toString() + " " + (settings.tls ? node.host : ""));
    const auto [owner, isFirst] = owners.try_emplace(key, Owner{node.id, isMapped});
    if (isFirst || (!isMapped && !owner->second.isMapped)) continue;
    return formatted("klamm.address.map sends nodes {} and {} to {}: each broker needs its own address",
                     owner->second.node, node.id, destination.toString());
  }
  return {};
}

}  // namespace klamm::client
