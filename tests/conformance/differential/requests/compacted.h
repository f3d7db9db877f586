#pragma once
// Logs that Apache Kafka has compacted, served by both brokers.

#include <string>

#include "conformance/differential/requests/peer.h"

namespace klamm::differential {

constexpr int kCompactedLogs = 12;

/// Returns the name of a compacted topic.
[[nodiscard]] std::string compactedLog(int number);
/// Lets Apache Kafka write and compact the logs, then copies its segments to our broker, which serves such logs but
/// does not compact.
void makeCompactedLogs(Peer& ours, Peer& kafka);

}  // namespace klamm::differential
