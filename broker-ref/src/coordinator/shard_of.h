#pragma once
// Maps groups and transactional ids to partitions. It is inline, so that the tools need not link the coordinators.

#include <cstdint>
#include <cstdlib>
#include <string_view>

namespace klamm::broker::coordinator {

/// Decodes the next UTF-8 code point. Each invalid byte becomes U+FFFD, as in Java.
[[nodiscard]] inline char32_t nextCodePoint(std::string_view& text) noexcept {
  const auto lead = static_cast<unsigned char>(text.front());
  const std::size_t length = lead < 0x80 ? 1 : lead >= 0xF0 ? 4 : lead >= 0xE0 ? 3 : 2;
  char32_t value = length == 1 ? lead : lead & (0x7FU >> length);
  bool whole = lead < 0x80 || (lead >= 0xC0 && lead < 0xF8 && text.size() >= length);
  for (std::size_t i = 1; whole && i < length; ++i) {
    const auto next = static_cast<unsigned char>(text[i]);
    whole = (next & 0xC0) == 0x80;
    value = (value << 6) | (next & 0x3F);
  }
  text.remove_prefix(whole ? length : 1);
  return whole ? value : U'\uFFFD';
}

/// Returns the partition that stores a group or a transactional id: Java's abs(key.hashCode()) % partitions.
[[nodiscard]] inline std::int32_t shardOf(std::string_view key, std::int32_t partitions) noexcept {
  std::uint32_t hash = 0;
  while (!key.empty()) {
    const char32_t c = nextCodePoint(key);
    if (c >= 0x10000) {
      hash = hash * 31 + (0xD800 + ((c - 0x10000) >> 10));
      hash = hash * 31 + (0xDC00 + ((c - 0x10000) & 0x3FF));
    } else {
      hash = hash * 31 + c;
    }
  }
  // Kafka's Utils.abs: the smallest int has no positive counterpart and counts as 0.
  const auto signedHash = static_cast<std::int32_t>(hash);
  const std::int32_t positive = signedHash == INT32_MIN ? 0 : std::abs(signedHash);
  return positive % partitions;
}

}  // namespace klamm::broker::coordinator
