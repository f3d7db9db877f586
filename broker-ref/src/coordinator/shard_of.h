#pragma once
// Maps groups and transactional ids to partitions. It is inline, so that the tools need not link the coordinators.

#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "base/utf8.h"

namespace klamm::broker::coordinator {

/// Returns the partition that stores a group or a transactional id: Java's abs(key.hashCode()) % partitions.
[[nodiscard]] inline std::int32_t shardOf(std::string_view key, std::int32_t partitions) noexcept {
  std::uint32_t hash = 0;
  while (!key.empty()) {
    const char32_t c = takeCodePoint(key);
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
