#pragma once
// A share consumer's configuration, parsed once.

#include <klamm/config.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "base/result.h"
#include "client/client.h"

namespace klamm::consumer {

/// The values of share.acquire.mode.
enum class AcquireMode : std::uint8_t {
  Unset,           ///< all brokers at once, each with a strict part of max.poll.records
  BatchOptimized,  ///< all brokers at once, each with whole batches
  RecordLimit,     ///< one broker at a time, with max.poll.records as a strict limit
};

/// Threading: value type.
struct ShareSettings {
  client::ClientSettings client = {};
  std::string groupId = {};
  std::optional<std::string> rack = {};
  bool isExplicit = false;  ///< share.acknowledgement.mode
  AcquireMode acquireMode = AcquireMode::Unset;
  bool checkCrcs = true;
  std::size_t decompressionLimit = 0;
  std::int32_t maxPollRecords = 0;
  std::int32_t fetchMinBytes = 0;
  std::int32_t fetchMaxBytes = 0;
  Millis fetchMaxWait = {};
  Millis maxPollInterval = {};
  Millis requestTimeout = {};
  ExponentialBackoff backoff = {};

  /// Fails with InvalidClientConfig or InvalidGroupId.
  [[nodiscard]] static Result<ShareSettings> from(const Config& config);
};

}  // namespace klamm::consumer
