#pragma once
// Reports the stalls of a client's connections.

#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/logging.h"
#include "client/config/client_settings.h"
#include "client/logging/stall_log.h"
#include "client/logging/stderr_log.h"
#include "client/network/network_client.h"

namespace klamm::client {

/// Shared by all connections, so that a broker's three connections cause one warning.
/// Threading: the loop's thread.
class ConnectionLog {
 public:
  /// How often a connection reports that it is still waiting.
  static constexpr Duration kCheckInterval = std::chrono::seconds(1);

  ConnectionLog(const Log& log, const ClientSettings& settings);

  /// Until the client has reached a broker other than a bootstrap address, the likely cause is a wrong setting, and
  /// this warns at once. After that it may be a restart, so only a lasting failure causes a warning.
  void onUnreachable(const std::string& address, const std::string& reason, TimePoint now, bool isStillTrying = false);
  /// Warns at once. The client is unhealthy until a connection becomes ready.
  void onLoginFailed(const std::string& warning, TimePoint now);
  void onReady() noexcept;
  void onReached(NodeId node, const std::string& address, TimePoint now);
  /// Reports that a request is due since `since`. For a join, that is when it was sent.
  void onWaiting(const std::string& address, protocol::ApiKey api, TimePoint since, TimePoint now);
  /// Returns true if onResponse() has anything to do for a response without a throttle time.
  [[nodiscard]] bool awaitsResponse() const noexcept {
    return !responses_.isEmpty() || !rebalances_.isEmpty() || !throttles_.isEmpty();
  }
  void onResponse(const std::string& address, protocol::ApiKey api, Millis throttle, TimePoint now);

 private:
  const Log log_;
  StallLog connects_;
  StallLog responses_;
  StallLog rebalances_;
  StallLog throttles_;
  RepeatFilter atStart_;
  bool hasReachedBroker_ = false;
  TimePoint throttledUntil_ = {};
};

}  // namespace klamm::client
