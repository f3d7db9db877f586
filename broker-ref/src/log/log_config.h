#pragma once
// The topic settings that affect a log.

#include <cstdint>
#include <limits>
#include <optional>

#include "record/batch_header.h"
#include "work/age_calculator.h"

namespace klamm::broker::log {

/// Names and defaults follow Kafka's topic configuration. Threading: value type.
struct LogConfig {
  std::int32_t segmentBytes = 1 << 30;
  std::int64_t segmentMs = 604'800'000;
  std::int64_t segmentJitterMs = 0;
  std::int32_t segmentIndexBytes = 10 << 20;
  std::int32_t indexIntervalBytes = 4096;
  std::int32_t maxMessageBytes = 1'048'588;
  std::int32_t maxDecompressedMessageBytes = 2'147'483'639;
  record::TimestampType messageTimestampType = record::TimestampType::CreateTime;
  std::int64_t messageTimestampBeforeMaxMs = std::numeric_limits<std::int64_t>::max();
  std::int64_t messageTimestampAfterMaxMs = 3'600'000;
  std::optional<record::Compression> compression = {};  ///< nullopt keeps the producer's codec
  std::int64_t flushMessages = std::numeric_limits<std::int64_t>::max();
  std::int64_t flushMs = std::numeric_limits<std::int64_t>::max();
  bool preallocate = false;
  std::int32_t minInSyncReplicas = 1;
  bool compact = false;                    ///< cleanup.policy includes "compact", so records need a key
  bool deletes = true;                     ///< cleanup.policy includes "delete", so the retention limits apply
  std::int64_t retentionMs = 604'800'000;  ///< negative: no limit
  std::int64_t retentionBytes = -1;        ///< negative: no limit
  std::int64_t deleteRetentionMs = 86'400'000;
  double minCleanableDirtyRatio = 0.5;
  std::int64_t minCompactionLagMs = 0;
  std::int64_t maxCompactionLagMs = std::numeric_limits<std::int64_t>::max();
  std::int64_t fileDeleteDelayMs = 60'000;
  std::int64_t producerIdExpirationMs = 86'400'000;
  AgeCalculator ages = {};
};

}  // namespace klamm::broker::log
