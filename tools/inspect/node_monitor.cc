#include "inspect/node_monitor.h"

#include <algorithm>
#include <set>
#include <thread>
#include <utility>

#include "base/format.h"
#include "client/network/advertised_address.h"
#include "common/lists.h"

namespace klamm::tools::inspect {
namespace {

/// After this long without use, a connection may have to be set up again.
constexpr Millis kIdleConnection{60'000};
/// More than one broker is asked for the quorum, because any of them may be cut off.
constexpr std::size_t kQuorumProbes = 3;

Error noResponseError() { return {ErrorCode::RequestTimedOut, "no response in time"}; }

/// Futures offer no way to wait for the first of several.
template <class Condition>
void pollUntil(TimePoint deadline, Condition isDone) {
  while (!isDone() && systemClock().now() < deadline) std::this_thread::sleep_for(Millis(1));
}

std::string joinAddress(const std::string& host, std::int32_t port) {
  return formatted("{}:{}", host.find(':') == std::string::npos ? host : "[" + host + "]", port);
}

std::string causeAt(const std::string& address, const Error& error) {
  const std::string cause = causeText(error);
  const std::size_t at = cause.find(address + ": ");
  return at == std::string::npos || error.fatal() ? cause : cause.substr(at + address.size() + 2);
}

}  // namespace

std::string causeText(const Error& error) {
  return error.context().empty() ? std::string(errorSentence(error.code())) : error.context();
}

Millis longTimeout(Millis timeout) noexcept { return std::max(3 * timeout, Millis(5000)); }

NodeMonitor::NodeMonitor(Admin& admin, std::vector<std::string> bootstrap, Millis timeout)
    : admin_(admin), bootstrap_(std::move(bootstrap)), timeout_(timeout) {}

bool NodeMonitor::Endpoint::collect() {
  if (!clusterProbe.valid()) return true;
  if (!hasResult(clusterProbe) || !hasResult(featuresProbe)) return false;
  error = whenDone(std::exchange(clusterProbe, {}), [&](ClusterDescription found) {
            cluster = std::move(found);
          }).error_or({});
  if (error) return true;
  // On KRaft, the features' epoch is the broker's position in the metadata log.
  error = whenDone(featuresProbe, [&](const auto& found) {
            metadataOffset = found.finalizedFeaturesEpoch.value_or(-1);
          }).error_or({});
  respondedAt = probedAt;
  return true;
}

void NodeMonitor::probe(const std::string& address) {
  Endpoint& endpoint = endpoints_[address];
  if (!endpoint.collect()) return;
  endpoint.probedAt = systemClock().now();
  endpoint.clusterProbe = admin_.describeCluster({.timeout = longTimeout(timeout_), .address = address});
  endpoint.featuresProbe = admin_.describeFeatures({.timeout = longTimeout(timeout_), .address = address});
}

Duration NodeMonitor::responseTimeout(std::optional<TimePoint> respondedAt) const {
  return timeout_ + (respondedAt && systemClock().now() - *respondedAt < kIdleConnection ? Duration() : 2 * setupTime_);
}

void NodeMonitor::awaitBrokers() {
  for (const auto& [id, broker] : brokers_) {
    Endpoint& endpoint = endpoints_.at(broker.address);
    pollUntil(endpoint.probedAt + (endpoint.error ? kWaitAfterFailure : responseTimeout(endpoint.respondedAt)),
              [&] { return endpoint.collect(); });
    if (!endpoint.collect() && !endpoint.error) endpoint.error = noResponseError();
    if (endpoint.responds() && endpoint.cluster.clusterId != clusterId_)
      endpoint.error = Error(ErrorCode::InconsistentClusterId, "the address now belongs to another cluster");
  }
}

/// Makes the first bootstrap address that responds the source.
bool NodeMonitor::bootstrap() {
  const TimePoint start = systemClock().now();
  for (const std::string& address : bootstrap_) {
    Endpoint& endpoint = endpoints_[address];
    if (endpoint.error.code() == ErrorCode::InconsistentClusterId) endpoint.error = {};
    probe(address);
  }
  source_.clear();
  pollUntil(start + longTimeout(timeout_), [&] {
    bool isWaiting = false;
    for (const std::string& address : bootstrap_) {
      Endpoint& endpoint = endpoints_.at(address);
      if (!endpoint.collect())
        isWaiting |= !endpoint.error || systemClock().now() < start + kWaitAfterFailure;
      else if (endpoint.responds())
        source_ = address;
    }
    return !source_.empty() || !isWaiting;
  });
  if (source_.empty()) {
    for (const std::string& address : bootstrap_)
      if (Error& error = endpoints_.at(address).error; !error) error = noResponseError();
    return false;
  }
  setupTime_ = std::max(setupTime_, systemClock().now() - start);
  if (const std::string& id = endpoints_.at(source_).cluster.clusterId; id != clusterId_) {
    clusterId_ = id;
    brokers_.clear();
    quorum_ = {};
    quorumError_ = {};
  }
  return true;
}

/// Changes the source only for newer metadata, so the view never goes back while the source responds.
bool NodeMonitor::chooseSource() {
  const auto rank = [&](const std::string& at) { return std::pair(endpoints_.at(at).metadataOffset, at == source_); };
  std::string best;
  for (const auto& [id, broker] : brokers_)
    if (endpoints_.at(broker.address).responds() && (best.empty() || rank(broker.address) > rank(best)))
      best = broker.address;
  if (!best.empty()) source_ = best;
  return !best.empty();
}

/// Reads the source's list of brokers. Returns true if it has new addresses, and probes those.
bool NodeMonitor::updateBrokers() {
  std::vector<Node> nodes =
      endpoints_.at(source_).cluster.nodes;  // before Kafka 4.0, there is no list of fenced brokers
  const Status described =
      whenDone(admin_.describeCluster({.timeout = timeout_, .includeFencedBrokers = true, .address = source_}),
               [&](ClusterDescription cluster) { nodes = std::move(cluster.nodes); });
  report(source_, described.error_or({}));
  for (auto& [id, broker] : brokers_) {
    broker.isActive = false;
    broker.isListed = false;
  }
  bool hasNewAddresses = false;
  for (const Node& node : nodes) {
    const Broker broker{
        .address = joinAddress(node.host, node.port), .rack = node.rack, .isActive = !node.isFenced, .isListed = true};
    if (std::exchange(brokers_[node.id], broker).address == broker.address) continue;
    probe(broker.address);
    hasNewAddresses = true;
  }
  return hasNewAddresses;
}

std::string NodeMonitor::failure() const {
  std::vector<std::string> causes;
  for (const std::string& address : bootstrap_) {
    const Error& error = endpoints_.at(address).error;
    if (error.fatal()) return causeText(error);  // a failed login matters more than a node that is down
    causes.push_back(address + ": " + causeAt(address, error));
  }
  return "cannot reach " + joinList(causes, "; ");
}

std::string NodeMonitor::refresh() {
  for (const auto& [id, broker] : brokers_) probe(broker.address);
  awaitBrokers();
  if (!chooseSource() && !bootstrap()) return failure();
  // A new broker may have newer metadata, which may list further brokers.
  for (int round = 0; round < 3 && updateBrokers(); ++round) {
    awaitBrokers();
    const std::string previous = source_;
    if (!chooseSource() || source_ == previous) break;
  }
  return {};
}

/// Takes the results of the quorum probes. Returns true if one names a current leader.
bool NodeMonitor::collectQuorum() {
  bool isFound = false;
  for (auto& [address, endpoint] : endpoints_) {
    if (!hasResult(endpoint.quorumProbe)) continue;
    const Status described = whenDone(std::exchange(endpoint.quorumProbe, {}), [&](QuorumInfo quorum) {
      if (quorum.leaderId < 0 || quorum.leaderEpoch < quorum_.leaderEpoch) return;
      quorum_ = std::move(quorum);
      isFound = true;
    });
    if (!described && !described.error().retriable()) quorumError_ = described.error();
  }
  if (isFound) quorumError_ = {};
  return isFound;
}

std::string NodeMonitor::refreshQuorum() {
  collectQuorum();
  std::set<Endpoint*> queried{&endpoints_.at(source_)};
  for (const std::int32_t id : activeBrokers())
    if (queried.size() < kQuorumProbes && !addressOf(id).empty()) queried.insert(&endpoints_.at(addressOf(id)));
  for (auto& [address, endpoint] : endpoints_)
    if (queried.contains(&endpoint) && !endpoint.quorumProbe.valid())
      endpoint.quorumProbe = admin_.describeMetadataQuorum({.timeout = longTimeout(timeout_), .address = address});
  bool isFound = false;
  // A silent controller has already cost one timeout, but the brokers may still reach it.
  const bool isSilent = brokers_.contains(quorum_.leaderId) && addressOf(quorum_.leaderId).empty();
  const Duration wait = isSilent ? timeout_ / 4 + setupTime_ : responseTimeout(quorumRespondedAt_);
  pollUntil(systemClock().now() + (quorumError_ ? kWaitAfterFailure : wait), [&] {
    isFound = collectQuorum();
    return isFound || std::none_of(queried.begin(), queried.end(),
                                   [](Endpoint* endpoint) { return endpoint->quorumProbe.valid(); });
  });
  if (isFound) {
    quorumRespondedAt_ = systemClock().now();
    return {};
  }
  // With ZooKeeper there is no quorum, but the brokers name the real controller. With KRaft they name any broker.
  const bool hasQuorum = quorumError_.code() != ErrorCode::UnsupportedVersion;
  if (const auto& controller = endpoints_.at(source_).cluster.controller; !hasQuorum && controller) {
    quorum_ = {};
    quorum_.leaderId = controller->id;
    quorumError_ = {};
    return {};
  }
  if (!quorumError_) {
    quorumError_ = noResponseError();
    quorum_.leaderEpoch = -1;  // a cluster that is formatted again restarts its epochs
  }
  return quorumError_.retriable() || !hasQuorum
             ? "no controller responds, so leaders and in-sync replicas may be out of date"
             : kNoControllerWarning + causeText(quorumError_);
}

std::string NodeMonitor::addressOf(std::int32_t node) const {
  const auto at = brokers_.find(node);
  return at != brokers_.end() && endpoints_.at(at->second.address).responds() ? at->second.address : "";
}

std::vector<std::int32_t> NodeMonitor::activeBrokers() const {
  std::vector<std::int32_t> ids;
  for (const auto& [id, broker] : brokers_)
    if (broker.isActive) ids.push_back(id);
  const auto rank = [&](std::int32_t id) {
    return std::pair(endpoints_.at(brokers_.at(id).address).metadataOffset, id);
  };
  std::sort(ids.begin(), ids.end(), [&](std::int32_t a, std::int32_t b) { return rank(a) > rank(b); });
  return ids;
}

void NodeMonitor::report(const std::string& address, const Error& error) {
  if (error.code() == ErrorCode::RequestTimedOut || error.code() == ErrorCode::NetworkException)
    endpoints_.at(address).error = error;
}

void NodeMonitor::describe(Snapshot& snapshot) {
  using State = NodeStatus::State;
  std::map<std::int32_t, NodeStatus> nodes;
  for (const TopicStatus& topic : snapshot.topics) {
    for (const PartitionStatus& partition : topic.partitions) {
      if (partition.leader) ++nodes[*partition.leader].leaders;
      for (const ReplicaStatus& replica : partition.replicas) ++nodes[replica.node].replicas;
    }
  }
  for (const auto& voter : quorum_.voters) nodes[voter.replicaId].isVoter = true;
  std::erase_if(brokers_, [&](const auto& entry) { return !entry.second.isListed && !nodes.contains(entry.first); });
  for (const auto& [id, broker] : brokers_) {
    NodeStatus& node = nodes[id];
    const Endpoint& endpoint = endpoints_.at(broker.address);
    node.address = broker.address;
    node.rack = broker.rack;
    if (broker.isActive)
      node.state = endpoint.responds() ? State::Up : State::Unreachable;
    else
      node.state = State::Down;
    if (endpoint.error) node.error = causeAt(broker.address, endpoint.error);
    const bool isBootstrap = std::find(bootstrap_.begin(), bootstrap_.end(), broker.address) != bootstrap_.end();
    if (broker.isActive && !endpoint.respondedAt && !isBootstrap && client::suggestsWrongAddress(endpoint.error))
      node.error = client::explainAdvertised(source_, broker.address, endpoint.error);
  }
  for (auto& [id, node] : nodes) {
    node.id = id;
    node.isBroker = brokers_.contains(id) || node.replicas > 0;
    if (node.isBroker && node.state == State::Unknown) node.state = State::Down;
    if (const auto at = quorum_.nodes.find(id); !node.isBroker && at != quorum_.nodes.end() && !at->second.empty())
      node.address = joinAddress(at->second.front().host, at->second.front().port);
    snapshot.nodes.push_back(std::move(node));
  }
  snapshot.clusterId = clusterId_;
  if (!quorumError_) snapshot.controller = quorum_.leaderId;
}

}  // namespace klamm::tools::inspect
