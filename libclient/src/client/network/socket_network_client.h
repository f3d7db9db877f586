#pragma once
// NetworkClient over a Transport.

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "client/config/client_settings.h"
#include "client/network/bootstrap_resolution.h"
#include "client/network/broker_connection.h"
#include "client/network/network_client.h"

namespace klamm::client {

/// Tracks broker addresses, creates connections on first use and picks a broker for kAnyNode.
///
/// Lock order: the client and its connections never call each other while holding a lock.
/// Threading: see NetworkClient; shutDown() on the loop's thread, once.
class SocketNetworkClient final : public NetworkClient, public ConnectionOwner {
 public:
  SocketNetworkClient(const ClientSettings& settings, net::Transport& transport, Random& random, Log log);
  ~SocketNetworkClient() override;

  void submit(NodeId node, Channel channel, std::unique_ptr<Call> call) override;
  void learn(const std::vector<Node>& nodes) override;
  void learnCoordinator(const Node& node) override;
  void retain(const std::vector<Node>& nodes) override;
  void setClusterId(std::string clusterId) override;
  void rebootstrap() override;
  [[nodiscard]] std::optional<Node> node(NodeId id) const override;
  [[nodiscard]] ConnectionStatus status(NodeId node, Channel channel) const override;
  [[nodiscard]] NetworkStats stats() const override;
  void connect(NodeId node, Channel channel) override;
  void disconnect(NodeId node, Channel channel, Error reason) override;
  [[nodiscard]] std::optional<Result<std::int16_t>> version(NodeId node, protocol::ApiKey key) const override;

  /// Sets a hook for failed or lost connections to known brokers, which suggest stale metadata. With acks=0, closing
  /// the connection is a broker's only way to signal that it is not the leader. Set it before the loop runs.
  void onLost(std::function<void(NodeId)> lost) { onLost_ = std::move(lost); }
  /// Sets a hook for a return to the bootstrap addresses. Any thread may call it. Set it before the loop runs.
  void onRebootstrap(std::function<void()> hook) { onRebootstrap_ = std::move(hook); }
  /// Turns on explainFailure(), whose advice does not fit a broker's own connections. Call it before the loop runs.
  void explainAdvertisedAddresses() { explainsAddresses_ = true; }

  /// Fails all calls with `reason` before returning, and closes the connections. Later calls fail immediately.
  void shutDown(const Error& reason = ErrorCode::Closed);

  [[nodiscard]] const ClientSettings& settings() const override { return settings_; }
  [[nodiscard]] const Log& log() const override { return log_; }
  [[nodiscard]] ConnectionLog& connectionLog() override { return connectionLog_; }
  [[nodiscard]] net::Loop& loop() override { return transport_.loop(); }
  [[nodiscard]] net::Transport& transport() override { return transport_; }
  [[nodiscard]] Random& random() override { return random_; }
  [[nodiscard]] ConnectionCounters& counters() override { return counters_; }
  [[nodiscard]] security::LoginManager* logins() override { return logins_.get(); }
  [[nodiscard]] TlsReloader* tlsReloader() override { return tlsReloader_.get(); }
  [[nodiscard]] std::optional<net::Endpoint> endpointOf(NodeId node, Channel channel) const override;
  [[nodiscard]] std::optional<std::string> clusterToConfirm(NodeId node) const override;
  [[nodiscard]] Error explainFailure(NodeId node, Error reason) override;
  void onConnectionLost(NodeId node, const Error& reason) override;
  void onVersionsLearned(NodeId node, std::shared_ptr<const NodeVersions> versions) override;
  void onConnectionReady(Channel channel) override;
  void onRequestRefused(NodeId node) override;
  void submitElsewhere(Submission submission) override;

 private:
  /// A node's recent failures, on any of its connections.
  struct RecentFailures {
    std::optional<TimePoint> timedOutAt = {};  ///< cleared when the node negotiates a new connection
    std::optional<TimePoint> refusedAt = {};
  };
  struct Broker {
    Node address = {};
    std::optional<net::Endpoint> asCoordinator = {};  ///< set if FindCoordinator has given another address
    std::shared_ptr<const NodeVersions> versions = {};
    std::array<std::shared_ptr<BrokerConnection>, kChannels> connections = {};
    std::vector<std::shared_ptr<BrokerConnection>> extra = {};  ///< by channel, from kChannels on
    RecentFailures failures = {};
    bool isAddressSuspect = false;  ///< set by rebootstrap(): the address may now belong to another broker
    bool isOmitted = false;         ///< the last retain() did not list it
    bool mustBeListed = false;      ///< it was listed before, or has failed, so retain() may forget it
    bool hasResponded = false;      ///< at this address
    Error unreached = {};           ///< why it has not, with advice
  };

  [[nodiscard]] std::shared_ptr<BrokerConnection> connectionTo(NodeId node, Channel channel);
  [[nodiscard]] std::shared_ptr<BrokerConnection> existing(NodeId node, Channel channel) const;
  /// Includes the connections to removed brokers.
  [[nodiscard]] std::vector<std::shared_ptr<BrokerConnection>> allConnections() const;
  struct EligibleNode;
  [[nodiscard]] std::vector<EligibleNode> candidates() const;
  void onBrokerLost(NodeId node);
  void closeExtraIfCrowded(NodeId node);
  void onTimeout(NodeId node);
  void checkAddressMap(const std::vector<Node>& nodes);
  [[nodiscard]] NodeId leastLoaded();
  [[nodiscard]] std::shared_ptr<BrokerConnection> anyConnection();
  [[nodiscard]] std::shared_ptr<BrokerConnection> loggedInConnection(NodeId wanted) const;
  /// Returns the reason for shutDown(), or no error before it.
  [[nodiscard]] Error closedWith() const;
  void addBootstrapLocked() KLAMM_REQUIRES(mutex_);

  const ClientSettings& settings_;
  net::Transport& transport_;
  Random& random_;
  const Log log_;
  ConnectionLog connectionLog_{log_, settings_};
  std::function<void(NodeId)> onLost_;
  std::function<void()> onRebootstrap_;
  bool explainsAddresses_ = false;
  const std::unique_ptr<security::LoginManager> logins_;
  ConnectionCounters counters_;
  const std::unique_ptr<TlsReloader> tlsReloader_;

  mutable Mutex mutex_;
  std::map<NodeId, Broker> brokers_ KLAMM_GUARDED_BY(mutex_);
  /// Connections to removed brokers that still have pending calls.
  std::vector<std::weak_ptr<BrokerConnection>> retired_ KLAMM_GUARDED_BY(mutex_);
  Error lastFailure_ KLAMM_GUARDED_BY(mutex_);
  std::string responder_ KLAMM_GUARDED_BY(mutex_);  ///< the last address that responded, until it fails
  std::string mapWarning_ KLAMM_GUARDED_BY(mutex_);
  std::string clusterId_ KLAMM_GUARDED_BY(mutex_);
  BootstrapResolution bootstrapResolution_ KLAMM_GUARDED_BY(mutex_);
  Error closed_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::client
