#pragma once
// Carries quorum messages and broker requests to the controllers.

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "raft/raft_driver.h"
#include "replication/peer_client.h"

namespace klamm::broker {

/// Connections to the controller listeners. Fetches, votes and heartbeats, this node's other requests, and its clients'
/// requests use four separate connections, so that none is blocked by a long poll, a large change or a busy client.
///
/// Threading: the loop.
class ControllerChannel final : public raft::QuorumNetwork {
 public:
  struct Options {
    PeerClient::Options peers = {};
    Duration requestTimeout = std::chrono::seconds(2);  ///< controller.quorum.request.timeout.ms
    std::string listener = {};                          ///< the name of the controllers' listener to use
    std::vector<raft::VoterListener> ownListeners = {};
    std::int32_t fetchBytes = 1024 * 1024;     ///< controller.quorum.fetch.max.bytes
    std::int32_t snapshotBytes = 1024 * 1024;  ///< controller.quorum.fetch.snapshot.max.bytes
  };
  explicit ControllerChannel(const Options& options)
      : options_(options), peers_(options.peers), forwarding_(options.peers) {}

  /// Takes the addresses of controllers from this driver. Must be called before the first request.
  void attach(raft::RaftDriver& raft) noexcept { raft_ = &raft; }
  /// Cancels the requests to the previous leader, which may be frozen, so that they can go to the new one.
  void onLeaderChanged();

  void send(std::int32_t to, const raft::Request& request, Done done) override;
  /// `callback` takes Result<Request::Response>.
  template <class Request, class Callback>
  void send(std::int32_t controller, client::Channel channel, Request request, const client::CallOptions& callOptions,
            Callback&& callback) {
    learnAddress(controller);
    PeerClient& sender = Request::kApiKey == protocol::ApiKey::Envelope ? forwarding_ : peers_;
    sender.send(controller, channel, std::move(request), callOptions, std::forward<Callback>(callback));
  }
  [[nodiscard]] Duration requestTimeout() const noexcept { return options_.requestTimeout; }
  /// Returns the last connection failure of each controller: "node 2: ...; node 3: ...".
  [[nodiscard]] std::string failures();
  /// Completes all pending requests and stops sending.
  void close();

 private:
  void learnAddress(std::int32_t controller);
  template <class Wire, class Raft>
  void sendAs(std::int32_t to, client::Channel channel, const Raft& request, Done done);

  Options options_;
  raft::RaftDriver* raft_ = nullptr;
  std::int32_t leader_ = -1;
  PeerClient peers_;
  PeerClient forwarding_;
};

}  // namespace klamm::broker
