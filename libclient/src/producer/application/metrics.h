#pragma once
// Reports the producer's metrics under Kafka's names.

#include <klamm/metrics.h>

#include "client/client.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/sender/send_metrics.h"

namespace klamm::producer {

/// Threading: any thread.
[[nodiscard]] Metrics producerMetrics(const SendReport& report, const RecordAccumulator& accumulator,
                                      client::Client& client, const Clock& clock);

}  // namespace klamm::producer
