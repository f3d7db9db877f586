#include "work/ip_address.h"

#include <arpa/inet.h>

#include <algorithm>

#include "base/encoding.h"
#include "base/text.h"

namespace klamm::broker {
namespace {

constexpr std::size_t kV4Bytes = 4;
constexpr std::size_t kV6Bytes = 16;
constexpr std::string_view kMappedPrefix("\0\0\0\0\0\0\0\0\0\0\xff\xff", kV6Bytes - kV4Bytes);

[[nodiscard]] unsigned octet(std::string_view bytes, std::size_t index) {
  return static_cast<unsigned char>(bytes[index]);
}

[[nodiscard]] std::optional<std::string> parseAddress(std::string_view host) {
  const bool isV6 = host.find(':') != std::string_view::npos;
  std::string bytes(isV6 ? kV6Bytes : kV4Bytes, '\0');
  if (::inet_pton(isV6 ? AF_INET6 : AF_INET, std::string(host).c_str(), bytes.data()) != 1) return std::nullopt;
  return bytes;
}

}  // namespace

std::optional<std::string> addressBytes(std::string_view host) {
  auto bytes = parseAddress(host.substr(0, host.find('%')));
  if (bytes && bytes->starts_with(kMappedPrefix)) bytes->erase(0, kMappedPrefix.size());
  return bytes;
}

std::string javaAddress(std::string_view host) {
  const auto bytes = host.find(':') == std::string_view::npos ? std::nullopt : addressBytes(host);
  if (!bytes) return std::string(host);
  return addressText(*bytes)->append(host.substr(std::min(host.find('%'), host.size())));  // keeps the zone
}

std::optional<Subnet> Subnet::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  if (slash == std::string_view::npos || text.find_first_not_of("0123456789", slash + 1) != std::string_view::npos)
    return std::nullopt;
  auto bytes = parseAddress(text.substr(0, slash));
  const auto bits = parseDecimal<std::size_t>(text.substr(slash + 1));
  if (!bytes || !bits || *bits > 8 * bytes->size()) return std::nullopt;
  return Subnet{*std::move(bytes), *bits};
}

bool Subnet::contains(std::string_view host) const {
  const auto address = addressBytes(host);
  const std::size_t whole = bits / 8;
  if (!address || address->size() != bytes.size() || address->compare(0, whole, bytes, 0, whole) != 0) return false;
  return bits % 8 == 0 || (octet(*address, whole) ^ octet(bytes, whole)) >> (8 - bits % 8) == 0;
}

}  // namespace klamm::broker
