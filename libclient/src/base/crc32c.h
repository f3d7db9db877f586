#pragma once
// CRC-32C (Castagnoli), the checksum of record batches.

#include <cstdint>
#include <vector>

#include "base/buffer.h"

namespace klamm {

/// Returns the checksum of `bytes`. Pass `crc` to extend a checksum: `crc32c(b, crc32c(a)) == crc32c(a + b)`. Uses the
/// fastest implementation that the CPU supports. Threading: any thread.
[[nodiscard]] std::uint32_t crc32c(BytesView bytes, std::uint32_t crc = 0) noexcept;

namespace detail {
/// The implementations that this CPU supports, fastest first. Exposed so that tests can compare them.
using Crc32cFunction = std::uint32_t (*)(BytesView, std::uint32_t) noexcept;
[[nodiscard]] std::vector<Crc32cFunction> crc32cImplementations();
/// The portable implementation.
[[nodiscard]] std::uint32_t crc32cByTable(BytesView bytes, std::uint32_t crc) noexcept;
}  // namespace detail

}  // namespace klamm
