#pragma once
// Connections from this node to one kind of listener on the other nodes.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/network/socket_network_client.h"
#include "image/cluster_image.h"
#include "net/transport.h"

namespace klamm::broker {

/// How much longer a request waits for its response than the peer waits for its followers.
inline constexpr Millis kPeerResponseMargin{2'000};

/// Returns true if the connection was refused, or another node responded. The node's process is then not running at
/// that address.
[[nodiscard]] bool isAbsent(const Error& error);
/// Returns why a peer could not be reached, for the log.
[[nodiscard]] std::string describeFailure(const Error& error);

/// Each connection belongs to one process of one node. The peer must confirm its cluster id and node id (KIP-1242), and
/// the connection is closed when the node's address or epoch changes.
///
/// Threading: the loop.
class PeerClient {
 public:
  struct Options {
    net::Transport* transport = nullptr;
    Random* random = nullptr;
    std::int32_t nodeId = -1;
    std::string clusterId = {};
    std::shared_ptr<const net::TlsContext> tls = {};
    Duration negotiationTimeout = std::chrono::seconds(30);  ///< for ApiVersions on a new connection
    std::vector<net::Endpoint> bootstrapServers = {};        ///< nodes -1, -2, ...
    std::shared_ptr<const security::SaslSettings> sasl = {};
    Log log = {};  ///< gets only the failures of logins; the callers report the others
  };
  using AddressOf = std::function<std::optional<net::Endpoint>(std::int32_t broker)>;

  explicit PeerClient(const Options& options);
  ~PeerClient() { close(); }

  /// Sets where the node's process with this epoch listens. Fails the requests to an earlier address or epoch.
  void learn(std::int32_t node, const net::Endpoint& address, std::int64_t epoch = -1);
  /// Learns the brokers' addresses and epochs, and closes the connections to brokers that have none any more.
  void learnBrokers(const image::ClusterImage& image, const AddressOf& addressOf);
  /// Fails the requests to fenced brokers, except fetches. Such a broker may be frozen, and others have taken over.
  void cancelRequestsToFenced(const image::ClusterImage& image);
  /// Returns null if the node's address is unknown.
  [[nodiscard]] const net::Endpoint* addressOf(std::int32_t node) const;

  /// `callback` takes Result<Request::Response>.
  template <class Request, class Callback>
  void send(std::int32_t node, client::Channel channel, Request request, const client::CallOptions& options,
            Callback&& callback) {
    network_.submit(node, channel,
                    client::makeCall<Request>(std::move(request), options, std::forward<Callback>(callback)));
  }
  [[nodiscard]] client::SocketNetworkClient& network() noexcept { return network_; }

  /// Completes all pending requests and stops sending.
  void close() {
    if (!std::exchange(isClosed_, true)) network_.shutDown();
  }

 private:
  struct Peer {
    net::Endpoint address;
    std::int64_t epoch = -1;
  };

  void disconnect(std::int32_t node);

  std::map<std::int32_t, Peer> peers_;
  client::ClientSettings settings_;
  client::SocketNetworkClient network_;
  bool isClosed_ = false;
};

}  // namespace klamm::broker
