#pragma once
// Socket addresses and name resolution.

#include <sys/socket.h>

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "net/transport.h"

namespace klamm::net {

/// An IPv4 or IPv6 address with a port. Threading: value type.
struct SocketAddress {
  sockaddr_storage storage = {};
  socklen_t length = 0;

  [[nodiscard]] const sockaddr* get() const noexcept { return reinterpret_cast<const sockaddr*>(&storage); }
  [[nodiscard]] int family() const noexcept { return storage.ss_family; }
  [[nodiscard]] bool isLoopback() const noexcept;
  [[nodiscard]] Endpoint toEndpoint() const;
  /// These return a socket's address from getsockname() or getpeername().
  [[nodiscard]] static SocketAddress localOf(int socket) noexcept;
  [[nodiscard]] static SocketAddress remoteOf(int socket) noexcept;
};

/// Resolves a host. May block indefinitely.
using LookUp = std::function<Result<std::vector<SocketAddress>>(const std::string& host, std::uint16_t port)>;

/// Parses `host` as a numeric address. Returns an empty list if it is not one. Never blocks.
[[nodiscard]] std::vector<SocketAddress> numericAddress(const std::string& host, std::uint16_t port);
/// Resolves a host with the system resolver. Blocks.
[[nodiscard]] Result<std::vector<SocketAddress>> systemLookUp(const std::string& host, std::uint16_t port);
/// Returns the name from a reverse lookup if it resolves to `address` again, and otherwise the numeric address, like
/// Java's getCanonicalHostName(). Blocks.
[[nodiscard]] std::string canonicalName(const SocketAddress& address);

}  // namespace klamm::net
