#pragma once
// Creates the retry and dead-letter topics.

#include <set>
#include <string>

#include "base/logging.h"
#include "base/result.h"
#include "net/wakeup.h"
#include "processing/dispatcher.h"

namespace klamm::processing {

/// Creates the topics that are missing, with the replicas and min.insync.replicas of their source. A retry topic also
/// gets as many partitions. Dead letters do not expire, unless the broker refuses that. Returns the sources that do not
/// exist, and the topics that were left out for that reason. The group has assigned the topics in `assigned`, so those
/// never count as missing.
///
/// Retries transient failures. Fails when the dispatcher stops, which must signal `wake`.
[[nodiscard]] Result<std::set<std::string>> createMissingTopics(const Settings& settings, const Stages& stages,
                                                                const std::set<std::string>& assigned,
                                                                const Dispatcher& dispatcher, net::Wakeup& wake,
                                                                const Log& log);

}  // namespace klamm::processing
