#pragma once
// Prometheus's text format, written by prometheus-cpp. Only the programs link this layer.

#include <prometheus/client_metric.h>
#include <prometheus/metric_family.h>
#include <prometheus/metric_type.h>

#include <optional>
#include <string>
#include <vector>

namespace klamm::broker::metrics {

inline constexpr const char* kContentType = "text/plain; version=0.0.4; charset=utf-8";

using Labels = std::vector<prometheus::ClientMetric::Label>;
using Type = prometheus::MetricType;

/// Builds the response to a scrape. It serializes a few samples at a time, because each takes several times the memory
/// of its text. Label values may hold any bytes. Threading: one thread.
class Page {
 public:
  /// Starts the metric that the following samples belong to. A metric without samples is omitted.
  Page& metric(std::string name, std::string help, Type type = Type::Gauge);
  /// Adds a sample, unless its value is unknown.
  void add(Labels labels, std::optional<double> value);
  void addHistogram(Labels labels, prometheus::ClientMetric::Histogram histogram);
  [[nodiscard]] std::string finish();

 private:
  prometheus::ClientMetric& addSample(Labels labels);
  void flush();

  std::vector<prometheus::MetricFamily> pending_ = std::vector<prometheus::MetricFamily>(1);
  bool hasHeader_ = false;
  std::string text_;
};

}  // namespace klamm::broker::metrics
