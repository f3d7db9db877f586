#pragma once
// Splits a batch that is too large.

#include <cstdint>
#include <memory>
#include <vector>

#include "producer/accumulator/batch.h"
#include "producer/accumulator/record_accumulator.h"

namespace klamm::producer {

/// Splits a closed batch, in order, into parts of at most `limit` uncompressed bytes. A larger record gets its own
/// part. The parts take over the callbacks and the sequences:
///
///     original: sequence 7, records 0 1 2 3 4
///     parts:    sequence 7, records 0 1 | sequence 9, records 2 3 | sequence 11, record 4
///
/// The record of the batch's probe gets its own part too.
///
/// Returns no parts if the batch cannot be split. Source: ProducerBatch.split of Kafka.
/// The parts are inserted into the batch's queue, which owns them. If memory runs out, nothing has changed.
[[nodiscard]] std::vector<Batch*> splitBatch(Batch& original, std::size_t limit, RecordAccumulator& accumulator);

/// Returns a builder with one record of an encoded batch.
[[nodiscard]] Result<record::BatchBuilder> copyRecord(const Batch& batch, std::int32_t index);

}  // namespace klamm::producer
