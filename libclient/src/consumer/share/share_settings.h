#pragma once
// A share consumer's configuration, parsed once.

#include <klamm/config.h>

#include <cstdint>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "base/result.h"
#include "client/client.h"

namespace klamm::consumer {

/// Threading: value type.
struct ShareSettings {
  client::ClientSettings client = {};
  std::string groupId = {};
  std::optional<std::string> rack = {};
  bool isExplicit = false;     ///< share.acknowledgement.mode
  bool limitsRecords = false;  ///< share.acquire.mode is record_limit
  bool checkCrcs = true;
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
