#pragma once
// The interface between a broker connection and the client that owns it.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/logging.h"
#include "base/random.h"
#include "client/config/client_settings.h"
#include "client/network/connection_log.h"
#include "client/network/network_client.h"
#include "client/network/node_versions.h"
#include "net/transport.h"

namespace klamm::security {
class LoginManager;
}  // namespace klamm::security

namespace klamm::client {

class TlsReloader;

/// A call that has not been sent yet.
struct Submission {
  std::unique_ptr<Call> call = {};
  NodeId node = 0;            ///< the one that the caller has named
  TimePoint waitsUntil = {};  ///< for a connection; see CallOptions::timeout
  Error lastFailure = {};     ///< why the previously tried brokers were unreachable

  [[nodiscard]] bool isForAnyNode() const noexcept { return node == kAnyNode; }
};

/// See NetworkStats. Threading: any thread.
struct ConnectionCounters {
  std::atomic<std::uint64_t> created = 0;
  std::atomic<std::uint64_t> failedAuthentications = 0;
  std::atomic<std::uint64_t> incomingBytes = 0;
  std::atomic<std::uint64_t> outgoingBytes = 0;
};

/// The client services that a connection uses. Called without the connection's lock. Threading: any thread.
class ConnectionOwner {
 public:
  virtual ~ConnectionOwner() = default;
  [[nodiscard]] virtual const ClientSettings& settings() const = 0;
  [[nodiscard]] virtual const Log& log() const = 0;
  [[nodiscard]] virtual ConnectionLog& connectionLog() = 0;
  [[nodiscard]] virtual net::Loop& loop() = 0;
  [[nodiscard]] virtual net::Transport& transport() = 0;
  [[nodiscard]] virtual Random& random() = 0;
  [[nodiscard]] virtual ConnectionCounters& counters() = 0;
  /// Returns null if connections need no login.
  [[nodiscard]] virtual security::LoginManager* logins() = 0;
  /// Returns null if there are no TLS files to reload. Use it only on the loop.
  [[nodiscard]] virtual TlsReloader* tlsReloader() = 0;
  [[nodiscard]] virtual std::optional<net::Endpoint> endpointOf(NodeId node, Channel channel) const = 0;
  /// Returns the cluster id that the node must confirm, or nullopt to skip the check.
  [[nodiscard]] virtual std::optional<std::string> clusterToConfirm(NodeId node) const = 0;
  virtual void onVersionsLearned(NodeId node, std::shared_ptr<const NodeVersions> versions) = 0;
  /// Called when a new connection can carry requests.
  virtual void onConnectionReady(Channel channel) = 0;
  /// Called when a different broker responds at the node's address.
  virtual void rebootstrap() = 0;
  /// Returns `reason`, or an error that points to the advertised address if the node has never responded there.
  [[nodiscard]] virtual Error explainFailure(NodeId node, Error reason) = 0;
  /// Called when a connection fails or is lost, before submitElsewhere() reroutes its unsent requests.
  virtual void onConnectionLost(NodeId node, const Error& reason) = 0;
  /// Called for a retriable error that another node might not give, before the call completes.
  virtual void onRequestRefused(NodeId node) = 0;
  /// Reroutes an unsent kAnyNode call because this node is unreachable, or any call because its login was refused.
  virtual void submitElsewhere(Submission submission) = 0;
};

}  // namespace klamm::client
