#pragma once
// The log lines of one broker connection.

#include <cstddef>
#include <cstdint>
#include <string>

#include "client/network/connection_owner.h"
#include "client/network/in_flight.h"

namespace klamm::client {

/// Names the connection's broker, and logs its requests, responses and losses. Passes stalls on to the ConnectionLog,
/// which all connections share.
///
/// Threading: logRequest() from any thread; the rest on the loop's thread, without the connection's lock.
class ConnectionReporter {
 public:
  /// How far a lost connection had come. Both are true if it was renewing its login.
  struct Phase {
    bool wasReady = false;
    bool wasLoggingIn = false;
  };

  ConnectionReporter(ConnectionOwner& owner, NodeId node, Channel channel) noexcept
      : owner_(owner), node_(node), channel_(channel) {}

  /// Returns "HOST:PORT", or "node ID" if the address is no longer known.
  [[nodiscard]] std::string address() const;
  /// Returns "cannot log in to HOST:PORT: CAUSE", which logLoss() logs unchanged.
  [[nodiscard]] Error loginError(ErrorCode code, const Error& cause) const;

  void logRequest(protocol::ApiKey api, std::int16_t version, std::int32_t id, const BufferChain& frame) const noexcept;
  void logResponse(const InFlightRequests::Request& request, const Call::Outcome& outcome,
                   std::size_t bytes) const noexcept;
  void logLoss(const Error& reason, Phase phase) const;
  void logSlowCredential() const;

 private:
  [[nodiscard]] std::string name() const;
  void logFailedLogin(const std::string& warning) const;

  ConnectionOwner& owner_;
  const NodeId node_;
  const Channel channel_;
};

}  // namespace klamm::client
