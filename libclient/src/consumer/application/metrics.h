#pragma once
// Reports a consumer's metrics under Java's names.

#include "consumer/application/driver_link.h"

namespace klamm::consumer {

/// Threading: any thread. It uses none of the state that belongs to the application's thread.
void addConsumerMetrics(const ConsumerSettings& settings, const ConsumerShared& shared, DriverThread& thread,
                        Metrics& out);

}  // namespace klamm::consumer
