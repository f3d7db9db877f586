#pragma once
// Implements --print-metrics for the perf tools.

#include <klamm/metrics.h>

#include <string>

namespace klamm::tools {

/// Returns the table that Kafka's perf tools print (org.apache.kafka.tools.ToolsUtils): sorted, one line per metric.
[[nodiscard]] std::string metricsTable(const Metrics& metrics);

}  // namespace klamm::tools
