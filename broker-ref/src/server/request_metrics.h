#pragma once
// Counts of the requests that a node has completed.

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "protocol/api_table.h"
#include "protocol/codec.h"

namespace klamm::broker::server {

using ErrorCounts = std::map<ErrorCode, std::uint64_t>;

/// Counts the error codes in a response, at every level. Omits None, and the fields that `version` lacks.
[[nodiscard]] ErrorCounts errorsIn(protocol::ConstMessage response, std::int16_t version);

/// Threading: any thread. Workers send the large responses, and a scrape must not depend on the loop.
class RequestMetrics {
 public:
  /// The upper bounds of the latency histogram, in seconds. Its last bucket has none.
  static constexpr std::array kBounds = {0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025,
                                         0.05,   0.1,     0.25,   0.5,   1.0,    2.5,   10.0, 30.0};
  struct Sample {
    Duration time = {};
    std::uint64_t requestBytes = 0;
    std::uint64_t responseBytes = 0;
    ErrorCounts errors = {};
  };
  struct Totals {
    std::uint64_t requests = 0;
    std::uint64_t requestBytes = 0;
    std::uint64_t responseBytes = 0;
    double seconds = 0;
    std::array<std::uint64_t, kBounds.size() + 1> buckets = {};  ///< not cumulative
    ErrorCounts errors = {};
  };
  using ByListener = std::map<std::string, std::map<protocol::ApiKey, Totals>>;

  void add(const std::string& listener, protocol::ApiKey api, const Sample& sample);
  [[nodiscard]] ByListener totals() const;

 private:
  mutable Mutex mutex_;
  ByListener totals_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::broker::server
