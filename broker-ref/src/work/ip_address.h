#pragma once
// Numeric addresses of clients, in the forms that Kafka stores, forwards and compares.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::broker {

/// Returns the 4 or 16 bytes of a numeric address, or nothing if `host` is not one. An IPv4-mapped address has 4.
[[nodiscard]] std::optional<std::string> addressBytes(std::string_view host);
/// Formats a numeric address like Java's InetAddress. IPv6 gets all eight groups ("::1" becomes "0:0:0:0:0:0:0:1"), and
/// an IPv4-mapped address becomes plain IPv4.
[[nodiscard]] std::string javaAddress(std::string_view host);

/// A range of addresses, such as 10.0.0.0/8. Threading: value type.
struct Subnet {
  std::string bytes = {};
  std::size_t bits = 0;

  /// Returns nothing unless `text` is in CIDR notation.
  [[nodiscard]] static std::optional<Subnet> parse(std::string_view text);
  [[nodiscard]] bool contains(std::string_view host) const;
};

}  // namespace klamm::broker
