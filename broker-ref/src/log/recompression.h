#pragma once
// Converts a client's batch to the codec of its topic (compression.type).

#include <cstddef>

#include "base/result.h"
#include "record/batch.h"

namespace klamm::broker::log {

/// Maximum size of a batch's decompressed records, which recompression holds in memory. A larger max.message.bytes
/// raises it. Apache Kafka has no such limit.
inline constexpr std::size_t kMaxRecompressedBytes = std::size_t{64} << 20;

/// Returns how many bytes of records the loop may compress in this way. That takes about a millisecond.
[[nodiscard]] std::size_t maxRecompressedInPlace(const record::Compression& target) noexcept;

/// Returns the batch with its records in the `target` codec. In the header, only the codec, the length and the CRC
/// change. Fails with MessageTooLarge if the decompressed records exceed `maxRecordBytes`. Threading: any thread.
[[nodiscard]] Result<record::RecordBatchView> recompress(const record::RecordBatchView& batch,
                                                         const record::Compression& target, std::size_t maxRecordBytes);

}  // namespace klamm::broker::log
