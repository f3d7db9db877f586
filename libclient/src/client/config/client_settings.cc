#include "client/config/client_settings.h"

#include "base/format.h"
#include "base/text.h"
#include "net/address.h"

namespace klamm::client {
namespace {

constexpr std::uint16_t kDefaultPort = 9092;

std::unexpected<Error> invalid(std::string_view item, std::string_view reason) {
  return fail(ErrorCode::InvalidClientConfig, formatted("bootstrap.servers: '{}' {}", item, reason));
}

/// Returns true if the last colon starts a port, as in "a:1" and "::1:9092", and is not part of an IPv6 address.
bool endsWithPort(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return false;
  return colon == text.find(':') || !net::numericAddress(std::string(text.substr(0, colon)), 0).empty();
}

/// [SCHEME://] host | v4 | [v6] | v6, [:port]. As in Java, a port without a host means this machine.
Result<net::Endpoint> parseOne(std::string_view item) {
  std::string_view rest = item;
  if (const auto scheme = rest.find("://"); scheme != std::string_view::npos) rest.remove_prefix(scheme + 3);
  std::string_view host;
  std::string_view port;
  if (rest.starts_with('[')) {
    const auto close = rest.find(']');
    if (close == std::string_view::npos) return invalid(item, "lacks the closing bracket of an IPv6 address");
    host = rest.substr(1, close - 1);
    rest.remove_prefix(close + 1);
    if (!rest.empty() && !rest.starts_with(':'))
      return invalid(item, "has something other than a port after the bracket");
    if (!rest.empty()) port = rest.substr(1);
  } else if (endsWithPort(rest)) {
    host = rest.substr(0, rest.rfind(':'));
    port = rest.substr(host.size() + 1);
    if (host.empty() && !port.empty()) host = "localhost";
  } else {
    host = rest;
  }
  if (host.empty()) return invalid(item, "has no host");
  if (host.find_first_of(" \t/") != std::string_view::npos) return invalid(item, "is not in the form HOST:PORT");
  if (port.empty()) return net::Endpoint{std::string(host), kDefaultPort};
  const auto number = parseDecimal<std::uint16_t>(port);
  if (!number) return invalid(item, "has a port that is not a number from 0 to 65535");
  return net::Endpoint{std::string(host), *number};
}

}  // namespace

Result<std::vector<net::Endpoint>> parseBootstrap(std::string_view list) {
  std::vector<net::Endpoint> endpoints;
  for (const std::string& item : splitList(list)) {
    KLAMM_TRY_ASSIGN(auto endpoint, parseOne(item));
    endpoints.push_back(std::move(endpoint));
  }
  if (endpoints.empty()) return fail(ErrorCode::InvalidClientConfig, "bootstrap.servers: no address is given");
  return endpoints;
}

}  // namespace klamm::client
