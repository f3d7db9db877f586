#include "kafka/perf/print_metrics.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "base/format.h"

namespace klamm::tools {
namespace {

/// Formats the tags like a Java map.
std::string metricName(const Metric& metric) {
  std::string tags;
  for (const auto& [key, value] : metric.tags) tags += formatted("{}{}={}", tags.empty() ? "" : ", ", key, value);
  return formatted("{}:{}:{{{}}}", metric.group, metric.name, tags);
}

}  // namespace

std::string metricsTable(const Metrics& metrics) {
  if (metrics.empty()) return {};
  std::map<std::string, double> sorted;
  std::size_t width = 0;
  for (const Metric& metric : metrics) {
    const auto at = sorted.insert_or_assign(metricName(metric), metric.value).first;
    width = std::max(width, at->first.size());
  }
  std::string table = formatted("\n{:<{}}   {}\n", "Metric Name", width, "Value");
  for (const auto& [name, value] : sorted) {
    table +=
        formatted("{:<{}} : {}\n", name, width, std::isnan(value) ? std::string("NaN") : formatted("{:.3f}", value));
  }
  return table;
}

}  // namespace klamm::tools
