#pragma once
// Writes failed records to retry and dead-letter topics.

#include <klamm/detail/producer_backend.h>

#include "processing/dispatcher.h"

namespace klamm::processing {

/// Sends records until the dispatcher is closed. It needs a thread of its own, because a send may block.
void runForwarder(Dispatcher& dispatcher, detail::ProducerBackend& producer, const Settings& settings,
                  const Clock& clock);

}  // namespace klamm::processing
