#pragma once
// Reads the output of BatchPairs.java, which documents the columns.

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/buffer.h"
#include "record/batch.h"

namespace klamm::golden {

/// One batch as Kafka writes it.
struct BatchPair {
  std::string name = {};
  int seed = 0;
  std::vector<std::int64_t> timestamps = {};  ///< Empty for a batch that compaction has changed.
  Buffer bytes = {};
  nlohmann::json expected = {};
};

/// A batch from our builder, with our reader's description of it.
struct OwnBatch {
  std::string name = {};
  Buffer bytes = {};
  nlohmann::json description = {};
};

[[nodiscard]] BatchPair batchPairOf(const std::vector<std::string>& columns);

/// Returns an empty string if our code agrees with the batch:
/// - We read it as Kafka does, and it passes produce validation if a producer could have sent it.
/// - We reject every strict prefix of the batch and every truncation of its records.
/// - Our builder makes the same bytes from its records or, with a codec, the same uncompressed records.
/// Adds our batches to `made`, one per codec.
[[nodiscard]] std::string differenceOf(const BatchPair& pair, std::vector<OwnBatch>& made);

}  // namespace klamm::golden
