#pragma once
// How a client reaches an endpoint that it cannot dial directly: at another address, through a proxy, or both.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "net/transport.h"

namespace klamm::net {

/// Never print `password`. Threading: value type.
struct Proxy {
  enum class Protocol : std::uint8_t { Socks5, Http };
  Protocol protocol = Protocol::Socks5;
  Endpoint address = {};
  std::string user = {};  ///< empty if there is no login
  std::string password = {};
};

/// Threading: immutable.
class Route {
 public:
  /// Each pair has an endpoint, and the address to use in its place.
  using AddressMap = std::vector<std::pair<Endpoint, Endpoint>>;
  /// Precedes the address in the error of a mapped connection.
  static constexpr std::string_view kMappedTo = "mapped to ";

  Route(AddressMap map, std::optional<Proxy> proxy) : map_(std::move(map)), proxy_(std::move(proxy)) {}

  /// Returns null if there is no proxy.
  [[nodiscard]] const Proxy* proxy() const noexcept { return proxy_ ? &*proxy_ : nullptr; }
  /// Applies the map once. The case of a host name does not matter.
  [[nodiscard]] Endpoint destination(const Endpoint& to) const;
  /// Returns the endpoint that this machine resolves and connects to: the proxy, or else the destination.
  [[nodiscard]] Endpoint firstHop(const Endpoint& to) const { return proxy_ ? proxy_->address : destination(to); }
  /// Returns the error of a connection to `to` whose first hop failed. `cause` starts with the hop's address.
  [[nodiscard]] Error failure(const Endpoint& to, ErrorCode code, const std::string& cause) const;
  /// Returns true if the connection's first hop is `to` itself.
  [[nodiscard]] bool isDirect(const Endpoint& to) const { return !proxy_ && destination(to) == to; }

 private:
  AddressMap map_;
  std::optional<Proxy> proxy_;
};

}  // namespace klamm::net
