#pragma once
// The way to the cluster's controllers: the quorum's own messages, and what a broker asks of the active one.

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/random.h"
#include "client/client.h"
#include "client/socket_network_client.h"
#include "net/transport.h"
#include "raft/raft_driver.h"

namespace klamm::broker {

/// Connections to the controllers' listeners. Fetches, votes and requests go by connections of their own: none waits
/// for a long poll or a large change.
///
/// Threading: the loop.
class ControllerChannel final : public raft::QuorumNetwork {
 public:
  struct Options {
    net::Transport* transport = nullptr;
    Random* random = nullptr;
    std::string clusterId = {};
    std::int32_t nodeId = -1;
    std::shared_ptr<const net::TlsContext> tls = {};
    Duration requestTimeout = std::chrono::seconds(2);  ///< controller.quorum.request.timeout.ms
    Log log = {};
    std::vector<net::Endpoint> bootstrapServers = {};
    std::string listener = {};  ///< the name of the controllers' listener to use
    std::vector<raft::VoterListener> ownListeners = {};
    std::int32_t fetchBytes = 1024 * 1024;     ///< controller.quorum.fetch.max.bytes
    std::int32_t snapshotBytes = 1024 * 1024;  ///< controller.quorum.fetch.snapshot.max.bytes
  };
  explicit ControllerChannel(const Options& options);
  ~ControllerChannel() override;

  /// Takes the addresses of controllers from this driver. Must be called before the first request.
  void attach(raft::RaftDriver& raft) noexcept { raft_ = &raft; }
  /// Ends the requests to a leader that was replaced: it may be frozen, and they can go to the new one.
  void leaderChanged();

  void send(std::int32_t to, const raft::Request& request, Done done) override;
  /// `callback` takes Result<Request::Response>.
  template <class Request, class Callback>
  void ask(std::int32_t controller, client::Channel channel, Request request, const client::CallOptions& how,
           Callback&& callback) {
    learnAddress(controller);
    if (!cut_.contains(controller))
      return network_.send(controller, channel, std::move(request), how, std::forward<Callback>(callback));
    // As a request that gets lost on its way.
    const auto lost = std::make_shared<std::decay_t<Callback>>(std::forward<Callback>(callback));
    (void)options_.transport->loop().schedule(options_.transport->loop().now() + how.timeout, [lost] {
      (*lost)(Result<typename Request::Response>(fail(ErrorCode::RequestTimedOut, "the link is cut")));
    });
  }
  /// Why controllers could not be reached last: "node 2: ...; node 3: ...".
  [[nodiscard]] std::string failures() const;
  /// For tests: nothing reaches this controller any more, until heal().
  void cut(std::int32_t controller) { cut_.insert(controller); }
  void heal() { cut_.clear(); }
  /// Every request completes; nothing is sent any more.
  void close() {
    if (!std::exchange(isClosed_, true)) network_.shutDown();
  }

 private:
  void learnAddress(std::int32_t controller);
  template <class Wire, class Raft>
  void sendAs(std::int32_t to, client::Channel channel, const Raft& request, Done done);

  Options options_;
  raft::RaftDriver* raft_ = nullptr;
  std::int32_t leader_ = -1;
  client::ClientSettings settings_;
  client::SocketNetworkClient network_;
  std::set<std::int32_t> cut_;
  bool isClosed_ = false;
};

}  // namespace klamm::broker
