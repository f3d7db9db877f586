// Keeps the address and the connections of each node, and routes calls to them. With BrokerConnection, it corresponds
// to Java's NetworkClient, and leastLoaded() to its leastLoadedNode(). Any thread may submit calls and learn addresses.
// The connections report their events on the I/O thread.
//
// `brokers_` has three kinds of node. Brokers have ids of 0 or more. Bootstrap addresses count down from -1. *Direct*
// nodes, with far lower ids, are addresses that the application has named for an admin call. A broker is *listed* if
// the last metadata had it. It is *suspect* from rebootstrap() until the next metadata, because its address may now
// belong to another broker. A kAnyNode call is one that any broker can serve, such as Metadata. It uses the general
// channel, one of a node's three usual connections; the others are for fetches and for the coordinator.
//
// Invariants:
// - A kAnyNode call is not routed to a direct node, a suspect broker, or one that the last metadata has omitted.
// - retain() does not erase a broker while one of its connections is in use.
// - After shutDown(), no connection is created, and new calls fail.

#include "client/network/socket_network_client.h"

#include <algorithm>
#include <compare>
#include <iterator>
#include <utility>

#include "client/config/routing.h"
#include "client/errors/reaction.h"
#include "client/network/advertised_address.h"
#include "client/network/direct_node.h"
#include "client/network/tls_reloader.h"
#include "security/login/login_manager.h"

namespace klamm::client {
namespace {

bool isReachable(const Node& node) noexcept { return !node.host.empty() && node.port > 0 && node.port <= 65535; }

/// Negative ids are reserved for bootstrap addresses.
bool canBeBroker(const Node& node) noexcept { return node.id >= 0 && isReachable(node); }

net::Endpoint endpointIn(const Node& node) { return {node.host, static_cast<std::uint16_t>(node.port)}; }

/// How long a timeout or refusal counts against a node. A lasting failure keeps renewing it.
constexpr std::chrono::minutes kFailureMemory{1};

/// The order in which nodes get the calls that any node can serve.
enum class NodeReadiness : std::uint8_t {
  Ready,         ///< the fewest requests first
  Refusing,      ///< ready, but it throttles us, or a request was refused or timed out; the oldest refusal first
  Connecting,    ///< the fewest requests first
  Reconnecting,  ///< connecting, and it will then count as Refusing
  Unconnected,   ///< those that are connected on another channel first, and otherwise in random order
  Failing,       ///< it has timed out or cannot be reached; these nodes take turns
};

/// The node with the lowest rank gets the call.
struct Rank {
  NodeReadiness readiness;
  std::int64_t place;  ///< among the nodes with this readiness
  std::uint64_t tieBreaker;
  NodeId node;

  friend auto operator<=>(const Rank&, const Rank&) = default;
};

/// Adds the broker's connections to the list.
void append(std::vector<std::shared_ptr<BrokerConnection>>& list, const auto& broker) {
  const auto exists = [](const auto& connection) { return connection != nullptr; };
  std::ranges::copy_if(broker.connections, std::back_inserter(list), exists);
  std::ranges::copy_if(broker.extra, std::back_inserter(list), exists);
}

/// Returns the place of the channel's connection, or null if an extra channel has none yet.
auto* slotOf(auto& broker, Channel channel) {
  const auto index = static_cast<std::size_t>(channel);
  if (!isExtra(channel)) return &broker.connections[index];
  return index - kChannels < broker.extra.size() ? &broker.extra[index - kChannels] : nullptr;
}

/// Such a broker counts as unknown. Its entry remains while a connection is in use: if the broker returns, requests on
/// a new connection could overtake those that are still on their way.
bool hasLeft(const auto& broker) { return broker.isOmitted && broker.mustBeListed; }

auto findKnown(auto& brokers, NodeId id) {
  const auto at = brokers.find(id);
  return at != brokers.end() && hasLeft(at->second) ? brokers.end() : at;
}

/// Makes a broker that has left count as known again, without its old failures. Its address may come from
/// FindCoordinator, so it stays known even if the next metadata omits it too.
void readmit(auto& broker) {
  if (!hasLeft(broker)) return;
  broker.mustBeListed = false;
  broker.isAddressSuspect = false;
  broker.failures = {};
  broker.unreached = {};
}

/// An open socket shares the ownership of its connection, and so does the timer of a waiting call.
bool isInUse(const std::shared_ptr<BrokerConnection>& connection) { return connection.use_count() > 1; }

/// Callers expect their callback on the I/O thread, and not from within submit(). If the loop accepts no more work, the
/// call fails here, or it would never complete.
void failOnLoop(net::Loop& loop, std::unique_ptr<Call> call, Error error) {
  const auto held = std::make_shared<std::pair<std::unique_ptr<Call>, Error>>(std::move(call), std::move(error));
  const auto failCall = [held] {
    auto& [heldCall, heldError] = *held;
    heldCall->fail(std::move(heldError));
  };
  if (!loop.post(failCall)) failCall();
}

}  // namespace

/// A node that may get a kAnyNode call.
struct SocketNetworkClient::EligibleNode {
  NodeId id;
  RecentFailures failures;
  std::array<std::shared_ptr<BrokerConnection>, kChannels> connections;

  /// May be null.
  [[nodiscard]] const BrokerConnection* general() const {
    return connections[static_cast<std::size_t>(Channel::General)].get();
  }
  [[nodiscard]] bool isUnreachable() const { return general() && general()->failing(); }
  [[nodiscard]] bool isConnected() const {
    return std::ranges::any_of(connections, [](const auto& connection) {
      return connection && connection->state() == ConnectionState::State::Ready;
    });
  }
  /// Returns the readiness, and the place among the nodes that share it.
  [[nodiscard]] std::pair<NodeReadiness, std::int64_t> rank(TimePoint now) const {
    const auto counts = [now](std::optional<TimePoint> time) { return time && now < *time + kFailureMemory; };
    const ConnectionStatus status = general() ? general()->status() : ConnectionStatus();
    const auto load = static_cast<std::int64_t>(status.inFlight + status.waiting);

    // A timeout on any channel comes first, because the general connection to a frozen broker may still look ready.
    if (counts(failures.timedOutAt))
      return {NodeReadiness::Failing, std::max(*failures.timedOutAt, status.retryAt).time_since_epoch().count()};
    // A throttled connection sends nothing until the throttle ends (KIP-219).
    if (status.throttledUntil > now) return {NodeReadiness::Refusing, status.throttledUntil.time_since_epoch().count()};
    // A broker that is cut off from its cluster responds quickly, with errors. By load alone it could get every retry.
    if (status.ready && counts(failures.refusedAt))
      return {NodeReadiness::Refusing, failures.refusedAt->time_since_epoch().count()};
    if (status.ready) return {NodeReadiness::Ready, load};

    // A node whose last attempt failed stays Failing after its backoff, so that an untried node goes first.
    if (status.retryAt > now || isUnreachable())
      return {NodeReadiness::Failing, status.retryAt.time_since_epoch().count()};
    if (general() && general()->state() != ConnectionState::State::Disconnected)
      return {counts(failures.refusedAt) ? NodeReadiness::Reconnecting : NodeReadiness::Connecting, load};
    return {NodeReadiness::Unconnected, isConnected() ? 0 : 1};
  }
};

SocketNetworkClient::SocketNetworkClient(const ClientSettings& settings, net::Transport& transport, Random& random,
                                         Log log)
    : settings_(settings),
      transport_(transport),
      random_(random),
      log_(std::move(log)),
      logins_(settings.sasl ? std::make_unique<security::LoginManager>(settings.sasl, transport.loop(), random, log_)
                            : nullptr),
      tlsReloader_(TlsReloader::of(settings.tls, transport.loop(), log_)),
      bootstrapResolution_(settings.bootstrap.size(), settings.bootstrapResolveTimeout) {
  MutexLock lock(mutex_);
  addBootstrapLocked();
}

SocketNetworkClient::~SocketNetworkClient() = default;

void SocketNetworkClient::addBootstrapLocked() {
  NodeId id = 0;
  for (const net::Endpoint& endpoint : settings_.bootstrap) {
    --id;
    brokers_[id].address = {.id = id, .host = endpoint.host, .port = endpoint.port};
  }
}

// ---- Addresses -----------------------------------------------------------------------------------------------------

void SocketNetworkClient::learn(const std::vector<Node>& nodes) {
  std::vector<std::shared_ptr<BrokerConnection>> outdated;
  {
    MutexLock lock(mutex_);
    for (const Node& node : nodes) {
      if (!canBeBroker(node) && !isDirect(node.id)) continue;  // an invalid address must not replace a working one
      Broker& broker = brokers_[node.id];
      readmit(broker);
      // The broker is new or has moved. What we know about its old address no longer applies.
      if (broker.address.host != node.host || broker.address.port != node.port) {
        append(outdated, broker);  // another broker may have taken over the old address
        broker.asCoordinator.reset();
        broker.failures = {};
        broker.hasResponded = false;
        broker.unreached = {};
      }
      broker.address = node;
    }
  }

  for (const auto& connection : outdated)
    connection->disconnect(Error(ErrorCode::Cancelled, "the broker has a new address"));
}

void SocketNetworkClient::learnCoordinator(const Node& node) {
  if (!canBeBroker(node)) return;

  // FindCoordinator may give another address than the metadata, as through a proxy. It then applies only to the
  // coordinator's channel. If the two replaced each other, each change would close all the broker's connections.
  bool isListed = false;
  {
    MutexLock lock(mutex_);
    if (const auto at = brokers_.find(node.id); at != brokers_.end()) {
      Broker& broker = at->second;
      readmit(broker);
      // The address is unchanged, so the coordinator's connection and its requests must survive.
      if (endpointIn(node) == broker.asCoordinator.value_or(endpointIn(broker.address))) return;
      isListed = broker.mustBeListed && !broker.isOmitted;
      broker.asCoordinator = endpointIn(node);
    }
  }

  // For a broker that the metadata does not list, this address serves all channels.
  if (!isListed) learn({node});
  disconnect(node.id, Channel::Coordinator, Error(ErrorCode::Cancelled, "the coordinator has a new address"));
}

void SocketNetworkClient::retain(const std::vector<Node>& nodes) {
  // learn() ignores invalid addresses. If all of them are invalid, keep the current brokers, or none would be left.
  if (std::none_of(nodes.begin(), nodes.end(), canBeBroker)) return;
  checkAddressMap(nodes);

  std::vector<std::shared_ptr<BrokerConnection>> gone;
  {
    MutexLock lock(mutex_);
    std::erase_if(retired_, [](const auto& connection) { return connection.expired(); });
    for (auto at = brokers_.begin(); at != brokers_.end();) {
      const NodeId id = at->first;
      Broker& broker = at->second;
      broker.isOmitted = std::ranges::find(nodes, id, &Node::id) == nodes.end();
      // Metadata never lists a direct node, and may never list a coordinator behind a proxy. Such a coordinator stays
      // until a connection to it fails or the client bootstraps again. Bootstrap addresses are no longer needed.
      const bool stays =
          !broker.isOmitted || isDirect(id) || (id >= 0 && !broker.mustBeListed && !broker.isAddressSuspect);
      if (!broker.isOmitted) broker.mustBeListed = true;
      broker.isAddressSuspect = false;
      if (stays) {
        ++at;
        continue;
      }

      // The node has left. A broker keeps its entry while a connection is in use; see hasLeft(). The connections of an
      // erased node go to `retired_`, so that shutDown() can still fail their calls.
      broker.mustBeListed = true;
      const bool keepsEntry =
          id >= 0 && (std::ranges::any_of(broker.connections, isInUse) || std::ranges::any_of(broker.extra, isInUse));
      append(gone, broker);
      if (!keepsEntry) retired_.insert(retired_.end(), broker.connections.begin(), broker.connections.end());
      at = keepsEntry ? std::next(at) : brokers_.erase(at);
    }
  }

  // A connection with pending calls stays alive until the broker closes it or a request expires.
  for (const auto& connection : gone)
    connection->disconnectIfIdle(Error(ErrorCode::Cancelled, "the broker left the cluster"));
}

void SocketNetworkClient::setClusterId(std::string clusterId) {
  MutexLock lock(mutex_);
  clusterId_ = std::move(clusterId);
}

std::optional<std::string> SocketNetworkClient::clusterToConfirm(NodeId node) const {
  // The check (KIP-1242) names the cluster and the broker. We know no broker id for a bootstrap address or a direct
  // node, and no cluster id before the first metadata.
  if (!settings_.checkCluster || node < 0) return std::nullopt;
  MutexLock lock(mutex_);
  return clusterId_.empty() ? std::nullopt : std::optional(clusterId_);
}

void SocketNetworkClient::rebootstrap() {
  log_.info("bootstrapping again: the known brokers may have moved");
  if (onRebootstrap_) onRebootstrap_();
  std::vector<std::shared_ptr<BrokerConnection>> suspects;
  {
    MutexLock lock(mutex_);
    addBootstrapLocked();
    for (auto& [id, broker] : brokers_) {
      // Bootstrap addresses and direct nodes come from the application, so stale metadata cannot affect them.
      if (id < 0) continue;
      broker.isAddressSuspect = true;
      append(suspects, broker);
    }
  }
  for (const auto& connection : suspects)
    connection->disconnect(Error(ErrorCode::NetworkException, "closed to bootstrap again"));
}

std::optional<Node> SocketNetworkClient::node(NodeId id) const {
  MutexLock lock(mutex_);
  const auto at = findKnown(brokers_, id);
  return at == brokers_.end() ? std::nullopt : std::optional(at->second.address);
}

std::optional<net::Endpoint> SocketNetworkClient::endpointOf(NodeId id, Channel channel) const {
  MutexLock lock(mutex_);
  const auto at = findKnown(brokers_, id);
  if (at == brokers_.end() || !isReachable(at->second.address)) return std::nullopt;
  if (channel == Channel::Coordinator && at->second.asCoordinator) return at->second.asCoordinator;
  return endpointIn(at->second.address);
}

void SocketNetworkClient::checkAddressMap(const std::vector<Node>& nodes) {
  const std::string warning = sharedAddressWarning(settings_, nodes);
  {
    MutexLock lock(mutex_);
    // Each metadata update comes here, so log only a warning that has changed.
    if (std::exchange(mapWarning_, warning) == warning) return;
  }
  if (!warning.empty()) log_.warn("{}", warning);
}

Error SocketNetworkClient::explainFailure(NodeId node, Error reason) {
  if (!explainsAddresses_ || !suggestsWrongAddress(reason)) return reason;
  MutexLock lock(mutex_);
  const auto at = brokers_.find(node);
  if (at == brokers_.end()) return reason;
  Broker& broker = at->second;
  const net::Endpoint endpoint = endpointIn(broker.address);

  // With REBOOTSTRAP_REQUIRED, the address works but belongs to another broker. After any other failure, we can no
  // longer say that this address responds.
  const bool isAnotherBroker = reason.code() == ErrorCode::RebootstrapRequired;
  if (!isAnotherBroker && broker.isAddressSuspect) return reason;  // rebootstrap() may have closed the connection
  if (!isAnotherBroker && endpoint.toString() == responder_) responder_.clear();

  // Blame the advertised address only if it has never worked while another address does. Otherwise the broker or the
  // whole cluster may just be down. An address that the application gave itself (a negative id, or one that is also in
  // bootstrap.servers) is not blamed for being unreachable.
  const auto& bootstrap = settings_.bootstrap;
  const bool isBootstrap = std::find(bootstrap.begin(), bootstrap.end(), endpoint) != bootstrap.end();
  if (node < 0 || broker.hasResponded || responder_.empty() || (isBootstrap && !isAnotherBroker)) return reason;
  // A timeout keeps its code, so that onConnectionLost() still counts it against the node.
  const ErrorCode code = reason.code() == ErrorCode::RequestTimedOut ? reason.code() : ErrorCode::NetworkException;
  broker.unreached = Error(code, explainAdvertised(responder_, endpoint.toString(), reason));
  return broker.unreached;
}

std::vector<std::shared_ptr<BrokerConnection>> SocketNetworkClient::allConnections() const {
  std::vector<std::shared_ptr<BrokerConnection>> connections;
  MutexLock lock(mutex_);
  for (const auto& [id, broker] : brokers_) append(connections, broker);
  for (const auto& weak : retired_) {
    if (auto connection = weak.lock()) connections.push_back(std::move(connection));
  }
  return connections;
}

NetworkStats SocketNetworkClient::stats() const {
  NetworkStats stats{.connectionsCreated = counters_.created,
                     .failedAuthentications = counters_.failedAuthentications,
                     .incomingBytes = counters_.incomingBytes,
                     .outgoingBytes = counters_.outgoingBytes};
  for (const auto& connection : allConnections()) {
    const ConnectionState::State state = connection->state();
    if (state == ConnectionState::State::Negotiating || state == ConnectionState::State::Ready) ++stats.connections;
    stats.requestsInFlight += connection->status().inFlight;
  }
  return stats;
}

/// A call that any node can serve must not keep waiting for another node's handshake, since that node may be frozen.
void SocketNetworkClient::onConnectionReady(Channel channel) {
  connectionLog_.onReady();
  // Only a general connection gives those calls a better place to go.
  if (channel != Channel::General) return;
  for (const auto& connection : allConnections()) {
    const ConnectionStatus status = connection->status();
    if (!status.ready && status.waiting > 0) connection->rerouteAnyNodeCalls();
  }
}

void SocketNetworkClient::onConnectionLost(NodeId node, const Error& reason) {
  if (isAuthenticationFailure(reason)) ++counters_.failedAuthentications;
  // A direct node is not in the metadata and gets no kAnyNode calls, so its loss affects neither.
  if (isDirect(node)) return;
  if (reason.code() == ErrorCode::RequestTimedOut) onTimeout(node);
  if (node >= 0) {
    // Cancelled means that we closed the connection ourselves, which is no sign of a limit or of stale metadata.
    if (reason.code() == ErrorCode::Cancelled) return;
    closeExtraIfCrowded(node);
    onBrokerLost(node);
    return;
  }
  MutexLock lock(mutex_);
  // This is a bootstrap address. Only names that do not resolve count towards bootstrap.resolve.timeout.ms.
  if (reason.code() == ErrorCode::ResolveFailed)
    bootstrapResolution_.onUnresolved(node, loop().now(), reason);
  else
    bootstrapResolution_.onResolved();
}

void SocketNetworkClient::onBrokerLost(NodeId node) {
  {
    MutexLock lock(mutex_);
    // An unlisted coordinator may be gone, so let the next retain() forget it.
    if (const auto at = brokers_.find(node); at != brokers_.end()) at->second.mustBeListed = true;
  }
  if (onLost_) onLost_(node);
}

/// A broker may limit a client's connections. The extra ones must not keep out those for metadata and heartbeats.
void SocketNetworkClient::closeExtraIfCrowded(NodeId node) {
  std::array<std::shared_ptr<BrokerConnection>, kChannels> usual;
  std::vector<std::shared_ptr<BrokerConnection>> extra;
  {
    MutexLock lock(mutex_);
    const auto at = brokers_.find(node);
    if (at == brokers_.end() || at->second.extra.empty()) return;
    usual = at->second.connections;
    extra = at->second.extra;
  }
  if (std::ranges::none_of(usual, [](const auto& connection) { return connection && connection->failing(); })) return;
  for (const auto& connection : extra) {
    if (connection) connection->disconnect(Error(ErrorCode::Cancelled, "another connection to the broker has failed"));
  }
}

/// The node's other connections still look ready, and each would take another timeout to fail.
void SocketNetworkClient::onTimeout(NodeId node) {
  const TimePoint now = loop().now();
  {
    MutexLock lock(mutex_);
    const auto at = brokers_.find(node);
    if (at == brokers_.end()) return;
    // A node with a hung disk still completes handshakes. After one, the timeout therefore counts as a refusal.
    at->second.failures = {.timedOutAt = now, .refusedAt = now};
    // With no other node to go to, failing this one's kAnyNode calls would gain nothing.
    if (std::ranges::count_if(brokers_, [](const auto& entry) { return !hasLeft(entry.second); }) == 1) return;
  }
  if (const auto general = existing(node, Channel::General))
    general->releaseAnyNodeCalls(Error(ErrorCode::NetworkException, "another request to the broker timed out"));
}

void SocketNetworkClient::onRequestRefused(NodeId node) {
  const TimePoint now = loop().now();
  MutexLock lock(mutex_);
  if (const auto at = brokers_.find(node); at != brokers_.end()) at->second.failures.refusedAt = now;
}

void SocketNetworkClient::onVersionsLearned(NodeId node, std::shared_ptr<const NodeVersions> versions) {
  MutexLock lock(mutex_);
  lastFailure_ = Error();
  bootstrapResolution_.onResolved();
  const auto at = brokers_.find(node);
  if (at == brokers_.end()) return;
  at->second.versions = std::move(versions);
  at->second.failures.timedOutAt.reset();
  at->second.hasResponded = true;
  at->second.unreached = {};
  responder_ = endpointIn(at->second.address).toString();
}

std::optional<Result<std::int16_t>> SocketNetworkClient::version(NodeId node, protocol::ApiKey key) const {
  std::shared_ptr<const NodeVersions> versions;
  {
    MutexLock lock(mutex_);
    if (const auto at = findKnown(brokers_, node); at != brokers_.end()) versions = at->second.versions;
  }
  if (!versions) return std::nullopt;
  return versions->choose(key);
}

// ---- Connections ---------------------------------------------------------------------------------------------------

/// Returns null if the client is closed or the node is not known.
std::shared_ptr<BrokerConnection> SocketNetworkClient::connectionTo(NodeId node, Channel channel) {
  MutexLock lock(mutex_);
  const auto at = findKnown(brokers_, node);
  if (closed_ || at == brokers_.end()) return nullptr;
  Broker& broker = at->second;
  if (slotOf(broker, channel) == nullptr) broker.extra.resize(static_cast<std::size_t>(channel) - kChannels + 1);
  auto& connection = *slotOf(broker, channel);
  if (!connection) connection = std::make_shared<BrokerConnection>(*this, node, channel);
  return connection;
}

/// Returns null if the client is closed or knows no node. Retries if another thread removes the chosen node, as happens
/// to bootstrap addresses when the first metadata arrives.
std::shared_ptr<BrokerConnection> SocketNetworkClient::anyConnection() {
  while (!closedWith()) {
    const NodeId node = leastLoaded();
    if (node == kAnyNode) break;
    if (auto connection = connectionTo(node, Channel::General)) return connection;
  }
  return nullptr;
}

/// Returns a ready connection of any channel, or null. After its password or certificate has changed, a consumer cannot
/// open its general connections again. Its refreshes and lookups would then fail, whereas Java's use the open ones.
std::shared_ptr<BrokerConnection> SocketNetworkClient::loggedInConnection(NodeId wanted) const {
  const std::vector<EligibleNode> nodes = candidates();
  // The coordinator's comes last, because a JoinGroup can block it for minutes.
  for (const Channel channel : {Channel::General, Channel::Fetch, Channel::Coordinator}) {
    for (const EligibleNode& node : nodes) {
      // A call for one broker may change its channel, but not its broker.
      if (wanted != kAnyNode && wanted != node.id) continue;
      const auto& connection = node.connections[static_cast<std::size_t>(channel)];
      if (connection && connection->state() == ConnectionState::State::Ready) return connection;
    }
  }
  return nullptr;
}

Error SocketNetworkClient::closedWith() const {
  MutexLock lock(mutex_);
  return closed_;
}

std::shared_ptr<BrokerConnection> SocketNetworkClient::existing(NodeId node, Channel channel) const {
  MutexLock lock(mutex_);
  const auto at = findKnown(brokers_, node);
  const auto* slot = at == brokers_.end() ? nullptr : slotOf(at->second, channel);
  return slot == nullptr ? nullptr : *slot;
}

void SocketNetworkClient::submit(NodeId node, Channel channel, std::unique_ptr<Call> call) {
  Submission submission;
  submission.waitsUntil = loop().now() + call->options().timeout;
  submission.call = std::move(call);
  submission.node = node;
  if (submission.isForAnyNode()) {
    submitElsewhere(std::move(submission));
    return;
  }
  if (const auto connection = connectionTo(node, channel)) {
    connection->submit(std::move(submission));
    return;
  }
  Error error = closedWith();
  if (!error) error = Error(ErrorCode::NetworkException, "node " + std::to_string(node) + " is not known");
  failOnLoop(loop(), std::move(submission.call), std::move(error));
}

void SocketNetworkClient::submitElsewhere(Submission submission) {
  Error error;
  {
    MutexLock lock(mutex_);
    // status() reports this failure, which explains why kAnyNode calls are waiting.
    if (submission.lastFailure) lastFailure_ = submission.lastFailure;
    // Calls fail once no bootstrap name has resolved in time. A closed client gives its own reason below.
    if (!closed_) error = bootstrapResolution_.failure();
  }

  if (!error) {
    // After a refused login, a new connection would most likely be refused too. Use one that is still logged in, or
    // else fail with the login's error.
    const bool wasRefused = isAuthenticationFailure(submission.lastFailure);
    if (const auto connection = wasRefused ? loggedInConnection(submission.node) : anyConnection()) {
      connection->submit(std::move(submission));
      return;
    }
    error = closedWith();
    if (!error && wasRefused) error = submission.lastFailure;
    if (!error) error = Error(ErrorCode::NetworkException, "no broker is known");
  }
  failOnLoop(loop(), std::move(submission.call), std::move(error));
}

void SocketNetworkClient::connect(NodeId node, Channel channel) {
  if (const auto connection = connectionTo(node, channel)) connection->connect();
}

void SocketNetworkClient::disconnect(NodeId node, Channel channel, Error reason) {
  if (const auto connection = existing(node, channel)) connection->disconnect(std::move(reason));
}

ConnectionStatus SocketNetworkClient::status(NodeId node, Channel channel) const {
  if (node == kAnyNode) {
    MutexLock lock(mutex_);
    ConnectionStatus any;
    any.lastFailure = lastFailure_;
    for (const auto& [id, broker] : brokers_) {
      // Report the first broker that has never been reached, unless it has left the cluster.
      if (!any.unreachedBroker && !hasLeft(broker)) any.unreachedBroker = broker.unreached;
    }
    return any;
  }
  const auto connection = existing(node, channel);
  return connection ? connection->status() : ConnectionStatus();
}

std::vector<SocketNetworkClient::EligibleNode> SocketNetworkClient::candidates() const {
  std::vector<EligibleNode> found;
  MutexLock lock(mutex_);
  for (const auto& [id, broker] : brokers_) {
    if (!broker.isAddressSuspect && !broker.isOmitted && !isDirect(id))
      found.push_back({id, broker.failures, broker.connections});
  }
  return found;
}

/// Picks the broker with the best NodeReadiness, breaking ties at random. If no known broker can be reached, the
/// bootstrap addresses become candidates again (metadata.recovery.strategy=rebootstrap).
NodeId SocketNetworkClient::leastLoaded() {
  std::vector<EligibleNode> known = candidates();
  // The candidates are sorted by id. If the first is negative, the bootstrap addresses are among them already.
  const bool allFail =
      !known.empty() && known.front().id >= 0 &&
      std::all_of(known.begin(), known.end(), [](const auto& candidate) { return candidate.isUnreachable(); });
  if (settings_.rebootstrap && (allFail || known.empty())) {
    log_.info("bootstrapping again: no known broker can be reached");
    // The hook makes the client accept older leader epochs, so skip it if a broker is connected on any channel.
    // A consumer may have recovered without ever using its general connections again.
    if (onRebootstrap_ && std::ranges::none_of(known, &EligibleNode::isConnected)) onRebootstrap_();
    {
      MutexLock lock(mutex_);
      addBootstrapLocked();
    }
    known = candidates();
  }

  // `spare` is the best of the nodes that are unconnected or failing.
  const TimePoint now = loop().now();
  std::optional<Rank> best;
  std::optional<Rank> spare;
  for (const EligibleNode& candidate : known) {
    const auto [readiness, place] = candidate.rank(now);
    const Rank rank{.readiness = readiness, .place = place, .tieBreaker = random_.next(), .node = candidate.id};
    best = std::min(best.value_or(rank), rank);
    if (readiness >= NodeReadiness::Unconnected) spare = std::min(spare.value_or(rank), rank);
  }
  if (!best) return kAnyNode;

  // A node that refuses is at least alive. Leave it only once another has answered, since that one may be frozen.
  const bool hasRefused = best->readiness == NodeReadiness::Refusing || best->readiness == NodeReadiness::Reconnecting;
  if (hasRefused && spare) connect(spare->node, Channel::General);
  return best->node;
}

void SocketNetworkClient::shutDown(const Error& reason) {
  std::map<NodeId, Broker> brokers;
  std::vector<std::weak_ptr<BrokerConnection>> retired;
  {
    MutexLock lock(mutex_);
    closed_ = reason;
    brokers.swap(brokers_);
    retired.swap(retired_);
  }

  // The connections fail their calls, whose callbacks may submit again. So this must be outside the lock.
  for (const auto& weak : retired) {
    if (const auto connection = weak.lock()) connection->shutDown(reason);
  }
  for (auto& [id, broker] : brokers) {
    for (const auto& connection : broker.connections) {
      if (connection) connection->shutDown(reason);
    }
    for (const auto& connection : broker.extra) {
      if (connection) connection->shutDown(reason);
    }
  }

  if (logins_) logins_->shutDown();
  if (tlsReloader_) tlsReloader_->shutDown();
}

}  // namespace klamm::client
