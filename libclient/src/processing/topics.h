#pragma once
// Creates the retry and dead-letter topics.

#include "base/logging.h"
#include "base/result.h"
#include "net/wakeup.h"
#include "processing/dispatcher.h"

namespace klamm::processing {

/// Creates the topics that are missing, with as many replicas as their source. A retry topic also gets as many
/// partitions. Retries transient failures until the dispatcher stops, which must signal `wake`.
[[nodiscard]] Status createMissingTopics(const Settings& settings, const Stages& stages, const Dispatcher& dispatcher,
                                         net::Wakeup& wake, const Log& log);

}  // namespace klamm::processing
