#pragma once
// Client metrics.

#include <klamm/detail/cxx23.h>

#include <string>
#include <utility>
#include <vector>

namespace klamm {

/// One metric, named as in Kafka's clients (org.apache.kafka.common.MetricName). Averages and maximums cover the
/// last metrics.num.samples times metrics.sample.window.ms, plus the current sample. They are NaN if nothing was
/// measured in that time. A metric that ends in "-seconds-ago" is -1 before the first poll or heartbeat.
/// Threading: value type.
struct Metric {
  std::string group = {};  ///< e.g. "producer-metrics"
  std::string name = {};   ///< e.g. "record-send-total"
  std::vector<std::pair<std::string, std::string>> tags = {};
  double value = 0;
};

using Metrics = std::vector<Metric>;

}  // namespace klamm
