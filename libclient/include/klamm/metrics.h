#pragma once
// Client metrics.

#include <klamm/detail/cxx20.h>

#include <string>
#include <utility>
#include <vector>

namespace klamm {

/// One metric, named as in Kafka's clients (org.apache.kafka.common.MetricName). Averages and maximums cover the
/// client's whole lifetime and are NaN until the first sample. Threading: value type.
struct Metric {
  std::string group = {};  ///< e.g. "producer-metrics"
  std::string name = {};   ///< e.g. "record-send-total"
  std::vector<std::pair<std::string, std::string>> tags = {};
  double value = 0;
};

using Metrics = std::vector<Metric>;

}  // namespace klamm
