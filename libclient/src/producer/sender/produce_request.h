#pragma once
// Turns drained batches into a Produce request.

#include <memory>
#include <span>

#include "producer/accumulator/record_accumulator.h"
#include "protocol/00_produce.h"

namespace klamm::producer {

inline constexpr std::int16_t kFirstVersionWithZstd = 7;

/// Compresses a batch and writes its header. For a retry, rewrites the header only if the sequence has changed.
/// Threading: the thread that drives the sender, with no locks held.
[[nodiscard]] Status encodeBatch(Batch& batch, RecordAccumulator& accumulator);

/// Builds the request from encoded batches. Takes no locks, because the connection calls it while holding its own.
[[nodiscard]] protocol::ProduceRequest buildProduceRequest(std::span<const std::unique_ptr<Batch>> batches,
                                                           const ProducerSettings& settings);

}  // namespace klamm::producer
