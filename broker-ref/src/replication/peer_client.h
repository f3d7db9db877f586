#pragma once
// Connections from this node to one kind of listener on the other nodes.

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/socket_network_client.h"
#include "net/transport.h"

namespace klamm::broker {

/// Returns true if the connection was refused, which means that the node's process is not running.
[[nodiscard]] bool isRefusal(const Error& error);

/// Threading: the loop.
class PeerClient {
 public:
  struct Options {
    net::Transport* transport = nullptr;
    Random* random = nullptr;
    std::int32_t nodeId = -1;
    std::shared_ptr<const net::TlsContext> tls = {};
    Duration connectTimeout = std::chrono::seconds(2);
    std::vector<net::Endpoint> bootstrapServers = {};  ///< nodes -1, -2, ...
  };
  explicit PeerClient(const Options& options);
  ~PeerClient() { close(); }

  void learn(std::int32_t node, const net::Endpoint& address) {
    network_.learn({{.id = node, .host = address.host, .port = address.port}});
  }
  /// `callback` takes Result<Request::Response>.
  template <class Request, class Callback>
  void ask(std::int32_t node, client::Channel channel, Request request, const client::CallOptions& how,
           Callback&& callback) {
    network_.submit(node, channel,
                    client::makeCall<Request>(std::move(request), how, std::forward<Callback>(callback)));
  }
  [[nodiscard]] client::SocketNetworkClient& network() noexcept { return network_; }

  /// Completes all pending requests and stops sending.
  void close() {
    if (!std::exchange(isClosed_, true)) network_.shutDown();
  }

 private:
  client::ClientSettings settings_;
  client::SocketNetworkClient network_;
  bool isClosed_ = false;
};

}  // namespace klamm::broker
