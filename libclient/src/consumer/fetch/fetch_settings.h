#pragma once
// The settings of a consumer's fetches.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/clock.h"
#include "consumer/fetch/decompression_limit.h"

namespace klamm::consumer {

/// The parsed fetch configuration.
struct FetchSettings {
  std::int32_t minBytes = 1;                               ///< fetch.min.bytes
  std::int32_t maxBytes = 50 * 1024 * 1024;                ///< fetch.max.bytes of a request; see Fetcher
  std::int32_t partitionMaxBytes = 1024 * 1024;            ///< max.partition.fetch.bytes
  std::int32_t growthBudget = 0;                           ///< see FetchGrowth; 0 keeps partitionMaxBytes fixed
  bool adaptsReadAhead = false;                            ///< a ReadAhead lowers maxBytes
  std::size_t maxLanes = 1;                                ///< klamm.max.connections.per.broker
  Duration maxWait = std::chrono::milliseconds(500);       ///< fetch.max.wait.ms
  bool checkCrcs = true;                                   ///< check.crcs
  bool readCommitted = false;                              ///< isolation.level
  std::size_t decompressionLimit = kMaxDecompressedBatch;  ///< receive.message.max.bytes
  std::string rack = {};                                   ///< client.rack
  Duration retryBackoff = std::chrono::milliseconds(100);  ///< retry.backoff.ms
  Duration metadataMaxAge = std::chrono::minutes(5);       ///< metadata.max.age.ms, for the choice of a replica
};

}  // namespace klamm::consumer
