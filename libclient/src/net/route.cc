#include "net/route.h"

#include "base/format.h"
#include "base/text.h"

namespace klamm::net {

Endpoint Route::destination(const Endpoint& to) const {
  for (const auto& [from, replacement] : map_) {
    if (from.port == to.port && lowerCase(from.host) == lowerCase(to.host)) return replacement;
  }
  return to;
}

Error Route::failure(const Endpoint& to, ErrorCode code, const std::string& cause) const {
  // ResolveFailed would count against bootstrap.resolve.timeout.ms, and end the client.
  if (proxy_ && code == ErrorCode::ResolveFailed) code = ErrorCode::NetworkException;
  return {code, formatted("connecting to {}: {}{}", to.toString(), proxy_ ? "proxy " : kMappedTo, cause)};
}

}  // namespace klamm::net
