#pragma once
// What message formats v0 and v1 need from the codecs' libraries.

#include <cstdint>

#include "base/buffer.h"

namespace klamm::compress {

/// Returns the CRC-32 of gzip and Ethernet. Record batches use CRC-32C instead. `bytes` must be less than 4 GiB.
[[nodiscard]] std::uint32_t ieeeCrc32(BytesView bytes) noexcept;

/// Returns a copy of an LZ4 frame with a correct header checksum. In format v0, Kafka hashed the magic number too.
[[nodiscard]] Buffer withLz4HeaderChecksum(BytesView frame);

}  // namespace klamm::compress
