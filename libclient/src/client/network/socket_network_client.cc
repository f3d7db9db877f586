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

/// How long a timeout or refusal counts against a node. A lasting fault keeps renewing it.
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

void append(std::vector<std::shared_ptr<BrokerConnection>>& list,
            const std::array<std::shared_ptr<BrokerConnection>, kChannels>& connections) {
  std::copy_if(connections.begin(), connections.end(), std::back_inserter(list),
               [](const auto& connection) { return connection != nullptr; });
}

/// Such a broker counts as unknown. Its entry remains while a connection is in use: if the broker returns, requests on
/// a new connection could overtake those that are still on their way.
bool hasLeft(const auto& broker) { return broker.isOmitted && broker.mustBeListed; }

auto findKnown(auto& brokers, NodeId id) {
  const auto at = brokers.find(id);
  return at != brokers.end() && hasLeft(at->second) ? brokers.end() : at;
}

void readmit(auto& broker) {
  if (!hasLeft(broker)) return;
  broker.mustBeListed = false;
  broker.isAddressSuspect = false;
  broker.failures = {};
  broker.unreached = {};
}

/// An open socket shares the ownership of its connection, and so does the timer of a waiting call.
bool isInUse(const std::shared_ptr<BrokerConnection>& connection) { return connection.use_count() > 1; }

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
    if (counts(failures.timedOutAt))
      return {NodeReadiness::Failing, std::max(*failures.timedOutAt, status.retryAt).time_since_epoch().count()};
    if (status.throttledUntil > now) return {NodeReadiness::Refusing, status.throttledUntil.time_since_epoch().count()};
    if (status.ready && counts(failures.refusedAt))
      return {NodeReadiness::Refusing, failures.refusedAt->time_since_epoch().count()};
    if (status.ready) return {NodeReadiness::Ready, load};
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
      if (broker.address.host != node.host || broker.address.port != node.port) {
        append(outdated, broker.connections);  // another broker may have taken over the old address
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
  bool isListed = false;
  {
    MutexLock lock(mutex_);
    if (const auto at = brokers_.find(node.id); at != brokers_.end()) {
      Broker& broker = at->second;
      readmit(broker);
      if (endpointIn(node) == broker.asCoordinator.value_or(endpointIn(broker.address))) return;
      isListed = broker.mustBeListed && !broker.isOmitted;
      broker.asCoordinator = endpointIn(node);
    }
  }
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
      const bool stays =
          !broker.isOmitted || isDirect(id) || (id >= 0 && !broker.mustBeListed && !broker.isAddressSuspect);
      if (!broker.isOmitted) broker.mustBeListed = true;
      broker.isAddressSuspect = false;
      if (stays) {
        ++at;
        continue;
      }
      broker.mustBeListed = true;
      const bool keepsEntry = id >= 0 && std::ranges::any_of(broker.connections, isInUse);
      append(gone, broker.connections);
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
      if (id < 0) continue;
      broker.isAddressSuspect = true;
      append(suspects, broker.connections);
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
  const bool isAnotherBroker = reason.code() == ErrorCode::RebootstrapRequired;
  if (!isAnotherBroker && broker.isAddressSuspect) return reason;  // rebootstrap() may have closed the connection
  if (!isAnotherBroker && endpoint.toString() == responder_) responder_.clear();
  const auto& bootstrap = settings_.bootstrap;
  const bool isBootstrap = std::find(bootstrap.begin(), bootstrap.end(), endpoint) != bootstrap.end();
  if (node < 0 || broker.hasResponded || responder_.empty() || (isBootstrap && !isAnotherBroker)) return reason;
  const ErrorCode code = reason.code() == ErrorCode::RequestTimedOut ? reason.code() : ErrorCode::NetworkException;
  broker.unreached = Error(code, explainAdvertised(responder_, endpoint.toString(), reason));
  return broker.unreached;
}

std::vector<std::shared_ptr<BrokerConnection>> SocketNetworkClient::allConnections() const {
  std::vector<std::shared_ptr<BrokerConnection>> connections;
  MutexLock lock(mutex_);
  for (const auto& [id, broker] : brokers_) append(connections, broker.connections);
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
  if (channel != Channel::General) return;
  for (const auto& connection : allConnections()) {
    const ConnectionStatus status = connection->status();
    if (!status.ready && status.waiting > 0) connection->rerouteAnyNodeCalls();
  }
}

void SocketNetworkClient::onConnectionLost(NodeId node, const Error& reason) {
  if (isAuthenticationFailure(reason)) ++counters_.failedAuthentications;
  if (isDirect(node)) return;
  if (reason.code() == ErrorCode::RequestTimedOut) onTimeout(node);
  if (node >= 0) {
    if (reason.code() != ErrorCode::Cancelled) onBrokerLost(node);
    return;
  }
  MutexLock lock(mutex_);
  if (reason.code() == ErrorCode::ResolveFailed)
    bootstrapResolution_.onUnresolved(node, loop().now(), reason);
  else
    bootstrapResolution_.onResolved();
}

void SocketNetworkClient::onBrokerLost(NodeId node) {
  {
    MutexLock lock(mutex_);
    if (const auto at = brokers_.find(node); at != brokers_.end()) at->second.mustBeListed = true;
  }
  if (onLost_) onLost_(node);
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
  auto& connection = at->second.connections[static_cast<std::size_t>(channel)];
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
  return at == brokers_.end() ? nullptr : at->second.connections[static_cast<std::size_t>(channel)];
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
    if (submission.lastFailure) lastFailure_ = submission.lastFailure;
    if (!closed_) error = bootstrapResolution_.failure();
  }
  if (!error) {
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
  const bool allFail =
      !known.empty() && known.front().id >= 0 &&
      std::all_of(known.begin(), known.end(), [](const auto& candidate) { return candidate.isUnreachable(); });
  if (settings_.rebootstrap && (allFail || known.empty())) {
    log_.info("bootstrapping again: no known broker can be reached");
    // A consumer may have recovered without ever using its general connections again.
    if (onRebootstrap_ && std::ranges::none_of(known, &EligibleNode::isConnected)) onRebootstrap_();
    {
      MutexLock lock(mutex_);
      addBootstrapLocked();
    }
    known = candidates();
  }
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
  for (const auto& weak : retired) {
    if (const auto connection = weak.lock()) connection->shutDown(reason);
  }
  for (auto& [id, broker] : brokers) {
    for (const auto& connection : broker.connections) {
      if (connection) connection->shutDown(reason);
    }
  }
  if (logins_) logins_->shutDown();
  if (tlsReloader_) tlsReloader_->shutDown();
}

}  // namespace klamm::client
