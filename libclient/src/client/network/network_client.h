#pragma once
// The interface between the client logic (producer, consumer, admin) and the broker connections.

#include <klamm/metadata.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/metrics/network_stats.h"
#include "client/network/call.h"
#include "protocol/api_table.h"

namespace klamm::client {

/// A broker's id. Bootstrap addresses get negative ids, because their real ids are not known yet.
using NodeId = std::int32_t;
/// Selects the least loaded reachable broker. The call waits if none is reachable. It avoids a broker that has recently
/// timed out on any of its connections, or has refused a request with a retriable error.
inline constexpr NodeId kAnyNode = std::numeric_limits<NodeId>::min();

/// Selects one of a broker's connections, each opened on demand. A broker handles a connection's requests in order, so
/// separate channels keep long polls from delaying other requests. Higher values are the *extra* channels; see Lanes.
enum class Channel : std::uint8_t { General, Fetch, Coordinator };
inline constexpr std::size_t kChannels = 3;

/// Only connect() opens an extra channel, and its calls fail with NetworkException while it is neither open nor
/// opening. A failed attempt is no failure of the broker, and is not reported.
[[nodiscard]] constexpr bool isExtra(Channel channel) noexcept {
  return static_cast<std::size_t>(channel) >= kChannels;
}
/// Returns the channel of a lane. Lane 0 is `usual`.
[[nodiscard]] constexpr Channel channelOf(std::size_t lane, Channel usual) noexcept {
  return lane == 0 ? usual : static_cast<Channel>(kChannels + lane - 1);
}

/// The state of one broker connection.
struct ConnectionStatus {
  bool ready = false;        ///< negotiated; requests are sent immediately unless throttled or at the in-flight limit
  std::size_t inFlight = 0;  ///< sent and not answered
  std::size_t waiting = 0;   ///< accepted by submit() and not sent
  TimePoint retryAt = {};    ///< end of the reconnect backoff; may be in the past
  TimePoint throttledUntil = {};  ///< end of the broker's throttle (KIP-219)
  TimePoint lastWritten = {};     ///< see net::Connection; only set while it is ready
  Duration roundTrip = {};        ///< likewise
  Error lastFailure = {};         ///< why the last connection attempt failed; cleared on success
  Error unreachedBroker = {};     ///< for kAnyNode: why some broker has never responded at its advertised address
};

/// Carries requests to brokers: one connection per (node, channel), version negotiation, in-flight limit, time-outs,
/// back-off, throttling. Requests on one (node, channel) go out and are answered in the order of submission.
///
/// A request completes exactly once, on the I/O thread: with the response, or with an error:
///   NetworkException   the connection was lost, or could not be made
///   RequestTimedOut    no response by its deadline, or within its timeout (the latter also closes the connection)
///   UnsupportedVersion the broker and the request have no version in common
///   Closed             the client was closed; a client that has failed gives its fatal error instead
///   Encoding and decoding errors are reported the same way.
/// When a connection is lost its requests complete in the order in which they were sent.
///
/// Threading: every method from any thread. A callback may submit again.
class NetworkClient {
 public:
  virtual ~NetworkClient() = default;

  /// Sends the call, connecting first if necessary. If the connection is ready and idle, the calling thread writes it.
  virtual void submit(NodeId node, Channel channel, std::unique_ptr<Call> call) = 0;

  /// Records node addresses from Metadata. A changed address closes the node's connections.
  virtual void learn(const std::vector<Node>& nodes) = 0;
  /// Records an address from FindCoordinator. If the metadata lists another, it applies only to Channel::Coordinator.
  virtual void learnCoordinator(const Node& node) { learn({node}); }
  /// Forgets all other nodes, including bootstrap nodes, and closes their idle connections. Ignores an empty list.
  /// A node that no list has had, such as a coordinator behind a proxy, stays until one of its connections fails.
  virtual void retain(const std::vector<Node>& nodes) = 0;
  /// Sets the cluster id that nodes from learn() must confirm on new connections.
  virtual void setClusterId(std::string clusterId) = 0;
  /// Marks the known nodes as stale and closes their connections. Until retain(), kAnyNode uses only bootstrap
  /// addresses.
  virtual void rebootstrap() = 0;
  [[nodiscard]] virtual std::optional<Node> node(NodeId id) const = 0;

  /// Returns a connection's status. For kAnyNode, sets only the errors: lastFailure is the latest of any broker.
  [[nodiscard]] virtual ConnectionStatus status(NodeId node, Channel channel) const = 0;
  [[nodiscard]] virtual NetworkStats stats() const { return {}; }
  /// Opens the connection if it is neither open nor in back-off.
  virtual void connect(NodeId node, Channel channel) = 0;
  /// Closes the connection; its requests complete with `reason`.
  virtual void disconnect(NodeId node, Channel channel, Error reason) = 0;
  /// Returns the highest common version, or UnsupportedVersion if there is none. Returns nullopt until a connection to
  /// the node has negotiated.
  [[nodiscard]] virtual std::optional<Result<std::int16_t>> version(NodeId node, protocol::ApiKey key) const = 0;

  /// Connects if necessary, and calls back once a request could be sent, or with the error that it would get.
  void awaitConnection(NodeId node, Channel channel, Duration timeout, std::function<void(const Error&)> done);

  /// Sends a version-independent request. Fields that a version lacks must be ignorable or have their default value.
  /// `callback` takes Result<Request::Response>.
  template <class Request, class Callback>
  void send(NodeId node, Channel channel, Request request, const CallOptions& options, Callback&& callback) {
    submit(node, channel, makeCall<Request>(std::move(request), options, std::forward<Callback>(callback)));
  }
  /// Sends a request that is built once the version is known. `builder` takes the version and returns Result<Request>.
  template <class Request, class Builder, class Callback>
  void sendBuilt(NodeId node, Channel channel, Builder&& builder, const CallOptions& options, Callback&& callback) {
    submit(node, channel,
           makeBuiltCall<Request>(std::forward<Builder>(builder), options, std::forward<Callback>(callback)));
  }
};

}  // namespace klamm::client
