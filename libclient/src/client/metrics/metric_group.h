#pragma once
// Builds the result of metrics().

#include <klamm/metrics.h>

#include <string>
#include <utility>
#include <vector>

#include "client/metrics/network_stats.h"
#include "client/metrics/windowed_stat.h"

namespace klamm::client {

/// Appends metrics that have the same group and tags. Threading: one thread.
struct MetricGroup {
  Metrics& metrics;
  const char* group;
  std::vector<std::pair<std::string, std::string>> tags;

  template <class Number>
  void add(std::string name, Number value) const {
    metrics.push_back({.group = group, .name = std::move(name), .tags = tags, .value = static_cast<double>(value)});
  }
  /// Adds NAME-avg and NAME-max.
  void addSummary(const std::string& name, const WindowedStat::Summary& summary) const {
    add(name + "-avg", summary.average());
    add(name + "-max", summary.max);
  }
  /// Adds the metrics that all clients have.
  void addConnections(const NetworkStats& stats) const {
    add("connection-count", stats.connections);
    add("connection-creation-total", stats.connectionsCreated);
    add("failed-authentication-total", stats.failedAuthentications);
    add("incoming-byte-total", stats.incomingBytes);
    add("outgoing-byte-total", stats.outgoingBytes);
  }
};

}  // namespace klamm::client
