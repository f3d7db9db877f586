#pragma once
// A snapshot as Prometheus metrics, with kafka_exporter's names.

#include <string>

#include "inspect/snapshot.h"

namespace klamm::tools::inspect {

/// Returns Prometheus's text format. Omits the values that are unknown.
[[nodiscard]] std::string metricsOf(const Snapshot& snapshot);

}  // namespace klamm::tools::inspect
