#pragma once
// The figures for the metrics of a client's connections.

#include <cstddef>
#include <cstdint>

namespace klamm::client {

/// The state and the totals of all of a client's connections. Bytes include Kafka's framing, but not that of TLS.
struct NetworkStats {
  std::size_t connections = 0;  ///< those that are open
  std::size_t requestsInFlight = 0;
  std::uint64_t connectionsCreated = 0;
  std::uint64_t failedAuthentications = 0;
  std::uint64_t incomingBytes = 0;
  std::uint64_t outgoingBytes = 0;
};

}  // namespace klamm::client
