#include "http_server/host.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include <algorithm>
#include <string>

#include "base/text.h"

namespace klamm::broker::http {
namespace {

enum class HostKind { Name, Loopback, Address };

[[nodiscard]] HostKind kindOf(const std::string& host) {
  if (host.find('\0') != std::string::npos) return HostKind::Name;
  if (unsigned char bytes[4]; ::inet_pton(AF_INET, host.c_str(), bytes) == 1)
    return bytes[0] == 127 ? HostKind::Loopback : HostKind::Address;
  if (in6_addr address = {}; ::inet_pton(AF_INET6, host.c_str(), &address) == 1)
    return IN6_IS_ADDR_LOOPBACK(&address) ? HostKind::Loopback : HostKind::Address;
  return host == "localhost" ? HostKind::Loopback : HostKind::Name;
}

/// Removes the port and the brackets, and converts to lower case.
[[nodiscard]] std::string nameOf(std::string_view host) {
  const std::size_t colon = host.find_last_not_of("0123456789");
  if (colon != std::string_view::npos && host[colon] == ':' && (host.starts_with('[') || host.find(':') == colon))
    host = host.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return lowerCase(host);
}

}  // namespace

bool isLoopback(std::string_view host) { return kindOf(nameOf(host)) == HostKind::Loopback; }

bool isAllowedHost(std::string_view header, const ServerOptions& options) {
  const std::string name = nameOf(header);
  if (name.empty()) return false;
  const HostKind kind = kindOf(name);
  if (kind == HostKind::Loopback || (kind == HostKind::Address && !isLoopback(options.host))) return true;
  const auto matches = [&name](const std::string& allowed) { return nameOf(allowed) == name; };
  return matches(options.host) || std::any_of(options.allowedHosts.begin(), options.allowedHosts.end(), matches);
}

bool isFromOtherOrigin(const Request& request) {
  const std::string origin = request.header("origin");
  const std::string host = request.header("host");
  return !origin.empty() && origin != "http://" + host && origin != "https://" + host;
}

}  // namespace klamm::broker::http
