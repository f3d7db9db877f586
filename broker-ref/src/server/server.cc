#include "server/server.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "server/client_connection.h"
#include "server/client_quota_manager.h"

namespace klamm::broker::server {
namespace {

constexpr int kPortTries = 20;
/// Connections to check per sweep step before yielding to requests.
constexpr std::size_t kSweepBatchSize = 500;
/// Bounds on the connections beyond the limits, because any client can claim to be a broker.
constexpr std::size_t kMaxUnidentified = 64;
constexpr std::size_t kMaxExtraPeers = 256;

/// These addresses may be missing if IPv6 is disabled. The listener's other addresses are then enough.
[[nodiscard]] bool isLoopback6(const std::string& host) noexcept { return host == "::1" || host == "::"; }

/// Klamm's brokers send "node-ID". The fetchers and coordinators of Apache Kafka send "broker-ID-PURPOSE".
[[nodiscard]] bool isBrokerClientId(std::string_view id) noexcept {
  const std::size_t number = id.find('-') + 1;
  const std::size_t end = std::min(id.find_first_not_of("0123456789", number), id.size());
  if (end == number) return false;
  return end == id.size() ? id.starts_with("node-") : id.starts_with("broker-") && id[end] == '-';
}

}  // namespace

std::string ConnectionCounts::admit(const std::string& ip, bool ignoresTotal) {
  if (!ignoresTotal && total_ >= limits_.total)
    return formatted("the broker has reached max.connections={}", limits_.total);
  const auto special = limits_.perIpOverrides.find(ip);
  const std::uint64_t limit = special == limits_.perIpOverrides.end() ? limits_.perIp : special->second;
  std::uint64_t& count = perIp_[ip];
  if (count >= limit) {
    if (count == 0) perIp_.erase(ip);
    return formatted("this address has reached max.connections.per.ip={}", limit);
  }
  ++count;
  ++total_;
  return {};
}

void ConnectionCounts::leave(const std::string& ip) {
  const auto found = perIp_.find(ip);
  if (found == perIp_.end()) return;
  std::uint64_t& count = found->second;
  KLAMM_CHECK(count > 0 && count <= total_);
  --count;
  if (count == 0) perIp_.erase(found);
  --total_;
}

Server::Server(net::Transport& transport, const HandlerTable& handlers, RunHandler runHandler, Options options, Log log)
    : transport_(transport),
      handlers_(handlers),
      runHandler_(std::move(runHandler)),
      options_(std::move(options)),
      log_(std::move(log)),
      counts_(options_.counts),
      sweepTimer_(transport.loop(), [this] { sweepIdle(); }) {}

Server::~Server() {
  lifetime_.end();
  bound_.clear();
  for (auto& [number, connection] : connections_) {
    if (const auto alive = connection.lock()) alive->shutDown(transport_.loop().now());
  }
}

Status Server::bind() {
  for (ListenerConfig& listener : options_.listeners) KLAMM_TRY(bindListener(listener));
  return {};
}

/// Binds all of a listener's addresses to one port. With port 0, retries until it finds a port that is free on all.
Status Server::bindListener(ListenerConfig& listener) {
  const bool chooses = listener.port == 0;
  for (int attempt = 1;; ++attempt) {
    std::vector<BoundSocket> bound;
    std::uint16_t port = listener.port;
    Status status;
    for (const std::string& host : listener.hosts) {
      auto socket = transport_.listen({host, port}, {}, {});  // without a handler, this only reserves the port
      if (!socket) {
        const bool inUse = socket.error().context().find("in use") != std::string::npos;
        if (!inUse && isLoopback6(host) && !bound.empty()) {
          log_.debug("listener {}: {}", listener.name, socket.error().context());
          continue;
        }
        status = fail(socket.error());
        break;
      }
      port = (*socket)->local().port;
      bound.push_back({&listener, *std::move(socket)});
    }
    if (status) {
      listener.port = port;
      std::move(bound.begin(), bound.end(), std::back_inserter(bound_));
      return {};
    }
    if (!chooses || attempt == kPortTries) return status;
  }
}

Status Server::start() {
  if (std::exchange(started_, true)) return {};
  for (BoundSocket& bound : bound_) {
    if (Status listening = listen(bound); !listening) {
      bound_.clear();
      return listening;
    }
  }
  return {};
}

Status Server::startEarly(const std::vector<std::string>& names) {
  for (BoundSocket& bound : bound_)
    if (std::find(names.begin(), names.end(), bound.listener->name) != names.end()) KLAMM_TRY(listen(bound));
  return {};
}

/// Replaces a reserved port with a listening socket.
Status Server::listen(BoundSocket& bound) {
  if (std::exchange(bound.isListening, true)) return {};
  const ListenerConfig& listener = *bound.listener;
  net::ListenOptions options;
  options.backlog = options_.backlog;
  options.connection.socket = options_.socket;
  options.connection.maxFrame = limitsOf(Stage::Negotiating, listener.protocol, options_.limits).maxFrame;
  options.connection.tls = listener.tls;
  options.connection.tlsHandshakeTimeout = options_.limits.authentication;
  const net::Endpoint address = bound.socket->local();
  bound.socket.reset();
  const auto accept = [this, &listener](const auto& connection) { return acceptFrom(listener, connection); };
  KLAMM_TRY_ASSIGN(bound.socket, transport_.listen(address, options, accept));
  return {};
}

std::shared_ptr<net::ConnectionHandler> Server::acceptFrom(const ListenerConfig& listener,
                                                           const std::shared_ptr<net::Connection>& connection) {
  const std::string& ip = connection->remote().host;
  const bool isForPeers = listener.name == options_.peerListener;
  const Millis delay = quotas_ == nullptr ? Millis(0) : quotas_->admitConnection(ip, transport_.loop().now());
  std::string excess;
  if (delay > Millis(0))
    excess = "this address has exceeded its connection_creation_rate";
  else
    excess = counts_.admit(ip, /*ignoresTotal=*/isForPeers && options_.listeners.size() > 1);
  if (!excess.empty() && !isForPeers && delay == Millis(0)) {
    const ClientLogScope logScope(ip);
    log_.warn("rejected connection from {} on listener {}: {}", ip, listener.name, excess);
    return nullptr;
  }
  auto client = std::make_shared<ClientConnection>(*this, listener, connection);
  client->number = ++accepted_;
  connections_.emplace(client->number, client);
  if (!excess.empty()) awaitIdentity(*client, std::move(excess), delay);
  if (!sweepTimer_.isSet() && sweeping_.empty()) scheduleSweep();
  return client;
}

/// Brokers send a request at once, so the connection that has been silent the longest gives way to a new one.
void Server::awaitIdentity(ClientConnection& connection, std::string excess, Millis delay) {
  connection.requireBroker(std::move(excess), delay);
  unidentified_.insert(connection.number);
  if (unidentified_.size() <= kMaxUnidentified) return;
  const auto oldest = connections_.find(*unidentified_.begin());
  unidentified_.erase(unidentified_.begin());
  if (oldest == connections_.end()) return;
  if (const auto silent = oldest->second.lock()) silent->closeAsExcess();
}

bool Server::isPeer(std::string_view listener, std::string_view clientId) const {
  return listener == options_.peerListener && isBrokerClientId(clientId);
}

bool Server::admitPeer(const ClientConnection& connection, std::string_view clientId) {
  if (!isPeer(connection.listener(), clientId) || extraPeers_.size() >= kMaxExtraPeers) return false;
  unidentified_.erase(connection.number);
  extraPeers_.insert(connection.number);
  return true;
}

void Server::forget(ClientConnection& connection, const std::string& ip) {
  if (connection.isCounted()) counts_.leave(ip);
  unidentified_.erase(connection.number);
  extraPeers_.erase(connection.number);
  connections_.erase(connection.number);
}

/// Uses one timer for all connections, and only while there are any.
void Server::scheduleSweep() {
  const Duration period =
      std::clamp<Duration>(options_.limits.idle / 4, std::chrono::milliseconds(100), std::chrono::seconds(5));
  sweepTimer_.setAfter(period);
}

void Server::sweepIdle() {
  sweeping_.reserve(connections_.size());
  for (auto& [number, connection] : connections_) sweeping_.push_back(connection);
  continueSweep();
}

void Server::continueSweep() {
  for (std::size_t visited = 0; visited < kSweepBatchSize && !sweeping_.empty(); ++visited) {
    const auto connection = sweeping_.back().lock();
    sweeping_.pop_back();
    if (connection != nullptr) connection->checkIdle(transport_.loop().now());
  }
  if (sweeping_.empty()) {
    if (!connections_.empty()) scheduleSweep();
    return;
  }
  (void)transport_.loop().post(lifetime_.guard([this] { continueSweep(); }));
}

const net::Endpoint* Server::boundAddress(std::string_view listener) const {
  for (const BoundSocket& bound : bound_) {
    if (bound.listener->name == listener) return &bound.socket->local();
  }
  return nullptr;
}

bool Server::isDrained() const {
  return std::all_of(closing_.begin(), closing_.end(), [](const auto& connection) { return connection.expired(); });
}

void Server::close(TimePoint deadline) {
  sweeping_.clear();
  bound_.clear();
  auto connections = std::move(connections_);
  connections_.clear();
  for (auto& [number, connection] : connections) {
    if (const auto alive = connection.lock()) alive->shutDown(deadline);
    closing_.push_back(std::move(connection));
  }
  sweepTimer_.cancel();
}

}  // namespace klamm::broker::server
