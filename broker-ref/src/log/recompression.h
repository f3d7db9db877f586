#pragma once
// Converts a client's batch to the codec of its topic (compression.type).

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/result.h"
#include "record/batch.h"

namespace klamm::broker::log {

/// Returns the maximum size of a client batch's decompressed records if recompression or the cleaner must hold them in
/// memory. Apache Kafka has no such limit.
[[nodiscard]] constexpr std::size_t maxRewrittenBytes(std::int32_t maxMessageBytes) noexcept {
  return static_cast<std::size_t>(std::max<std::int32_t>(maxMessageBytes, 64 << 20));
}

/// Returns how many bytes of records the loop may compress in this way. That takes about a millisecond.
[[nodiscard]] std::size_t maxRecompressedInPlace(const record::Compression& target) noexcept;

/// Returns the batch with its records in the `target` codec. In the header, only the codec, the length and the CRC
/// change. Fails with MessageTooLarge if the decompressed records exceed `maxRecordBytes`. Threading: any thread.
[[nodiscard]] Result<record::RecordBatchView> recompress(const record::RecordBatchView& batch,
                                                         const record::Compression& target, std::size_t maxRecordBytes);

}  // namespace klamm::broker::log
