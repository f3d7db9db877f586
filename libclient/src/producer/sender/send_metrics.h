#pragma once
// Producer metrics.

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "client/metrics/windowed_stat.h"
#include "producer/accumulator/topic.h"

namespace klamm::producer {

/// Updated per batch and per request, never per record. Threading: guarded by the sender's lock.
struct SendMetrics {
  client::MetricsWindow window;
  std::uint64_t requests = 0;
  client::WindowedStat batchBytes{window};
  client::WindowedStat compressionRate{window};  ///< the size of a batch's records, divided by their plain size
  client::WindowedStat queueTime{window};        ///< from a batch's first record until it is drained
  client::WindowedStat requestRecords{window};
  client::WindowedStat latency{window};  ///< from a Produce request to its response
  client::WindowedStat throttleTime{window};
};

/// A copy of the sender's metrics. The names live as long as the producer. Threading: value type.
struct SendReport {
  SendMetrics metrics;
  SendCounts total = {};
  std::vector<std::pair<std::string_view, SendCounts>> topics = {};
};

}  // namespace klamm::producer
