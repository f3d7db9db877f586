#include "sim/cluster/faults.h"

#include <algorithm>

#include "sim/cluster/compacted_topic.h"

namespace klamm::cluster_sim {
namespace {

using namespace std::chrono_literals;
using protocol::ApiKey;
using Message = Network::Message;

[[nodiscard]] bool isReplicaFetch(const Message& message) {
  const bool involvesClient = message.from == Network::kClients || message.to == Network::kClients;
  return message.api == ApiKey::Fetch && !message.isOnControllerPort && !involvesClient;
}

[[nodiscard]] bool isProposal(const Message& message) {
  return message.api == ApiKey::AlterPartition && !message.isResponse;
}

[[nodiscard]] bool bringsRecordsTo(std::int32_t follower, const Message& message) {
  return isReplicaFetch(message) && message.isResponse && message.to == follower;
}

}  // namespace

Faults::Faults(Cluster& cluster, bool mayLoseData) : cluster_(cluster), mayLoseData_(mayLoseData) {
  while (kinds_.empty()) {
    for (const auto kind :
         {&Faults::crashAny, &Faults::stopAny, &Faults::freezeAny, &Faults::slowDisk, &Faults::failDirectory,
          &Faults::cutLink, &Faults::cutOff, &Faults::resetConnections, &Faults::slowNetwork, &Faults::holdMessages,
          &Faults::makeProposalStale, &Faults::churnLeaders})
      if (cluster_.onceIn(2)) kinds_.push_back(kind);
  }
  for (const auto kind : {&Faults::startCopy, &Faults::replaceFrozen, &Faults::swapAddresses,
                          &Faults::changeDirectories, &Faults::stopInOrder})
    if (cluster_.onceIn(3)) kinds_.push_back(kind);
}

void Faults::includeTransactions() {
  if (cluster_.onceIn(3)) kinds_.clear();  // more transactions get through
  kinds_.push_back(&Faults::holdTransactionMessages);
  kinds_.push_back(&Faults::moveCoordinator);
}

void Faults::includeCompaction() {
  if (cluster_.onceIn(2)) kinds_ = {&Faults::crashAny};  // the cleaner gets further
  kinds_.push_back(&Faults::holdBackReplica);
}

void Faults::includeShareGroups() {
  if (cluster_.onceIn(3)) kinds_ = {&Faults::crashAny};  // more acknowledgements get through
  kinds_.push_back(&Faults::holdShareMessages);
}

void Faults::step() {
  pause(cluster_.onceIn(3) ? 20 : 500);
  if (cluster_.onceIn(2)) (this->*cluster_.anyOf(kinds_))();
  if (cluster_.onceIn(8)) heal();
  cluster_.start(anyNode());
}

void Faults::heal() {
  cluster_.trace.logEvent("the network heals");
  cluster_.network.setLongestDelay(1ms);
  cluster_.network.heal();
}

void Faults::end() {
  heal();
  for (std::int32_t id = 1; id <= cluster_.size(); ++id) {
    if (cluster_.hasFailingDirectory(id)) cluster_.kill(id);
    cluster_.start(id);
  }
  cluster_.pass(std::max<Duration>(thawsAt_ - cluster_.scheduler.now(), 0s) + 1100ms);  // clean stops end meanwhile
  for (std::int32_t id = 1; id <= cluster_.size(); ++id) cluster_.start(id);
}

// --- how much may fail -----------------------------------------------------------------------------------------------

/// With min.insync.replicas=2, records survive any number of killed brokers, or one broker that loses data. They do not
/// survive both at once: the controller cannot tell which of two crashed brokers has kept its data.
bool Faults::mayFail(std::int32_t id, bool losesData) {
  if (id > cluster_.brokers()) return true;
  if (losesData && !mayLoseData_) return false;
  if (hasRecovered()) {
    failed_.clear();
    isDataLost_ = false;
  }
  if ((losesData || isDataLost_) && failed_.size() > failed_.count(id)) return false;
  failed_.insert(id);
  isDataLost_ |= losesData;
  return true;
}

bool Faults::hasRecovered() {
  for (const auto& topic : cluster_.image()->topics())
    for (const auto& partition : topic->partitions)
      if (partition.isr.size() < 2) return false;
  return std::all_of(failed_.begin(), failed_.end(),
                     [this](std::int32_t id) { return cluster_.serves(id) && !cluster_.hasFailingDirectory(id); });
}

// --- single faults ---------------------------------------------------------------------------------------------------

void Faults::crash(std::int32_t id, bool losesPower) {
  if (losesPower && mayFail(id, /*losesData=*/true)) {
    cluster_.kill(id, /*losesPower=*/true);
    return;
  }
  if (mayFail(id, /*losesData=*/false)) cluster_.kill(id);
}

void Faults::crashAny() {
  const std::int32_t id = anyNode();
  crash(id, cluster_.onceIn(2));
  if (cluster_.onceIn(2)) cluster_.start(id);
}

void Faults::stopAny() {
  const std::int32_t id = anyNode();
  if (cluster_.serves(id) || mayFail(id, /*losesData=*/false))
    cluster_.stop(id);  // stopping during startup may not count as clean
}

void Faults::freezeAny() {
  const Millis time(cluster_.below(3000));
  thawsAt_ = std::max(thawsAt_, cluster_.scheduler.now() + time);
  cluster_.freeze(anyNode(), time);
}

void Faults::slowDisk() { cluster_.slowDisk(anyNode(), 2s); }

void Faults::failDirectory() {
  const std::int32_t id = anyNode();
  if (cluster_.serves(id) && mayFail(id, /*losesData=*/true)) cluster_.failDirectory(id, cluster_.onceIn(2));
}

void Faults::cutLink() {
  const std::int32_t from = anyMachine();
  const std::int32_t to = anyMachine();
  cluster_.trace.logEvent("the link from {} to {} is cut", from, to);
  cluster_.network.cut(from, to);
}

void Faults::cutOff() {
  const std::int32_t id = anyNode();
  const bool keepsClients = cluster_.onceIn(2);
  cluster_.trace.logEvent("node {} is cut off{}", id, keepsClients ? ", but not from the clients" : "");
  if (!keepsClients) {
    cluster_.network.isolate(id);
    return;
  }
  for (std::int32_t other = 1; other <= cluster_.size(); ++other) {
    cluster_.network.cut(id, other);
    cluster_.network.cut(other, id);
  }
}

void Faults::resetConnections() {
  const std::int32_t id = anyMachine();
  cluster_.trace.logEvent("the connections of {} are reset", id);
  cluster_.network.reset(id);
}

void Faults::slowNetwork() {
  cluster_.trace.logEvent("the network is slow");
  cluster_.network.setLongestDelay(Millis(1 + cluster_.below(200)));
}

void Faults::holdMessages() {
  const std::int32_t id = anyNode();
  const bool isResponse = cluster_.onceIn(2);
  const auto kind = cluster_.anyOf<std::pair<const char*, Network::Filter>>({
      {"AlterPartition", [](const Message& message) { return message.api == ApiKey::AlterPartition; }},
      {"BrokerHeartbeat", [](const Message& message) { return message.api == ApiKey::BrokerHeartbeat; }},
      {"Produce", [](const Message& message) { return message.api == ApiKey::Produce; }},
      {"metadata Fetch",
       [](const Message& message) { return message.api == ApiKey::Fetch && message.isOnControllerPort; }},
      {"replica Fetch", isReplicaFetch},
  });
  cluster_.trace.logEvent("{} {} from and to node {} are held", kind.first, isResponse ? "responses" : "requests", id);
  cluster_.network.hold([id, isResponse, matches = kind.second](const Message& message) {
    return message.isResponse == isResponse && (message.from == id || message.to == id) && matches(message);
  });
}

// --- sequences -------------------------------------------------------------------------------------------------------

TopicPartition Faults::anyPartition() {
  const auto topic = cluster_.anyOf(cluster_.image()->topics());
  return {topic->name, cluster_.below(std::ssize(topic->partitions))};
}

broker::image::PartitionImage Faults::stateOf(const TopicPartition& partition) const {
  const auto* state = cluster_.image()->partition(partition.topic, partition.partition);
  return state == nullptr ? broker::image::PartitionImage() : *state;
}

void Faults::makeProposalStale() {
  const TopicPartition partition = anyPartition();
  const std::int32_t leader = stateOf(partition).leader;
  std::vector<std::int32_t> followers = stateOf(partition).replicas;
  const bool hasLeader = std::erase(followers, leader) != 0;
  if (!hasLeader || followers.empty()) return;
  heal();
  cluster_.trace.logEvent("AlterPartition requests are held");
  cluster_.network.hold(isProposal);
  const std::int32_t joining = cluster_.anyOf(followers);
  crash(joining, /*losesPower=*/false);
  cluster_.start(joining);
  const auto proposes = [&] {
    broker::Partition* replica = cluster_.replica(leader, partition);
    return replica != nullptr && replica->inSync().proposal();
  };
  if (!cluster_.await(proposes, 1s)) return;
  pause(300);
  const std::int32_t victim = cluster_.anyOf(followers);
  cluster_.trace.logEvent("node {} gets no records", victim);
  cluster_.network.hold(
      [victim](const Message& message) { return isProposal(message) || bringsRecordsTo(victim, message); });
  crash(victim, /*losesPower=*/true);
  cluster_.start(victim);
  (void)cluster_.await([&] { return cluster_.serves(victim); }, 1s);
  cluster_.trace.logEvent("AlterPartition requests pass");
  cluster_.network.hold([victim](const Message& message) { return bringsRecordsTo(victim, message); });
}

void Faults::churnLeaders() {
  const TopicPartition partition = anyPartition();
  heal();
  for (int round = 2 + cluster_.below(3); round > 0; --round) {
    const broker::image::PartitionImage state = stateOf(partition);
    if (state.leader < 0) return;
    const std::int32_t informed = cluster_.anyOf(state.replicas);
    cluster_.trace.logEvent("only node {} may fetch, and only from node {}", informed, state.leader);
    cluster_.network.hold([informed, leader = state.leader](const Message& message) {
      return isReplicaFetch(message) && message.isResponse && (message.from != leader || message.to != informed);
    });
    pause(cluster_.onceIn(2) ? 20 : 600);
    depose(state.leader);
    (void)cluster_.await([&] { return stateOf(partition).leader != state.leader; }, 1s);
    cluster_.start(state.leader);
    (void)cluster_.await([&] { return stateOf(partition).leader >= 0; }, 1s);
  }
  if (cluster_.onceIn(2)) heal();
}

void Faults::holdTransactionMessages() {
  holdForAWhile(cluster_.anyOf<ApiKey>({ApiKey::InitProducerId, ApiKey::AddPartitionsToTxn, ApiKey::Produce,
                                        ApiKey::TxnOffsetCommit, ApiKey::EndTxn, ApiKey::WriteTxnMarkers}));
}

void Faults::holdShareMessages() {
  holdForAWhile(cluster_.anyOf<ApiKey>({ApiKey::ShareGroupHeartbeat, ApiKey::ShareFetch, ApiKey::ShareAcknowledge,
                                        ApiKey::ReadShareGroupState, ApiKey::WriteShareGroupState,
                                        ApiKey::WriteShareGroupState, ApiKey::Produce}));
  const std::int32_t leader = stateOf(anyPartition()).leader;
  if (leader >= 0 && cluster_.onceIn(2)) depose(leader);
}

void Faults::holdForAWhile(ApiKey api) {
  const bool isResponse = cluster_.onceIn(2);
  // Let retries on new connections through, so that the held messages arrive after them.
  const TimePoint until = cluster_.scheduler.now() + Millis(cluster_.below(1000));
  cluster_.trace.logEvent("{} {} are held", protocol::apiInfo(api).name, isResponse ? "responses" : "requests");
  cluster_.network.hold([=](const Message& message) {
    return message.api == api && message.isResponse == isResponse && message.sent < until;
  });
  pause(2000);
}

void Faults::moveCoordinator() {
  const std::int32_t old = stateOf(kTransactionLog).leader;
  if (old < 0) return;
  const bool holdsMarkers = cluster_.onceIn(2);
  heal();
  cluster_.trace.logEvent("the {} of coordinator {} are held", holdsMarkers ? "markers" : "records", old);
  cluster_.network.hold([=](const Message& message) {
    if (message.from != old) return false;
    return holdsMarkers ? message.api == ApiKey::WriteTxnMarkers && !message.isResponse
                        : isReplicaFetch(message) && message.isResponse;
  });
  pause(1200);
  depose(old);
  pause(1200);
  cluster_.start(old);
  heal();
}

void Faults::holdBackReplica() {
  const std::vector<std::int32_t> replicas = stateOf(kCompacted).replicas;
  const std::int32_t id = cluster_.anyOf(replicas);
  const auto assign = [this](std::vector<std::int32_t> target) {
    if (cluster_.controller() == 0) return;
    cluster_.trace.logEvent("{} is moved to {}", kCompacted.toString(), target);
    broker::BrokerContext& node = cluster_.node(cluster_.controller())->controllerContext();
    node.loop.post([&node, target] {
      node.controller.alterPartitionReassignments(
          {.timeoutMs = 1000,
           .allowReplicationFactorChange = true,
           .topics = {{.name = kCompacted.topic, .partitions = {{.partitionIndex = 0, .replicas = target}}}}},
          [](const auto&) {});
    });
  };
  heal();
  if (cluster_.onceIn(2)) {
    cluster_.trace.logEvent("node {} gets no records", id);
    cluster_.network.hold([id](const Message& message) { return bringsRecordsTo(id, message); });
    pause(5000);
    heal();
    return;
  }
  if (replicas.size() != 3 || !takeDown(id)) return;
  std::vector<std::int32_t> others = replicas;
  std::erase(others, id);
  if (cluster_.onceIn(2)) assign(others);
  pause(3000);
  assign(replicas);
  pause(100);
  cluster_.start(id);
}

/// Crashes or fences the leader. A fenced broker keeps its in-memory state and rejoins with its next heartbeat.
void Faults::depose(std::int32_t leader) {
  if (cluster_.onceIn(3)) {
    crash(leader, cluster_.onceIn(2));
    return;
  }
  cluster_.fence(leader);
}

// --- operators -------------------------------------------------------------------------------------------------------

bool Faults::takeDown(std::int32_t id) {
  if (cluster_.node(id) == nullptr) return true;
  if (cluster_.onceIn(2) && mayFail(id, /*losesData=*/false))
    cluster_.kill(id);
  else if (cluster_.serves(id))
    cluster_.stop(id);
  else
    return false;
  return cluster_.await([&] { return cluster_.node(id) == nullptr; }, 1100ms);
}

std::int32_t Faults::brokerToCopy() {
  const std::int32_t id = cluster_.isVoter(1) ? cluster_.brokers() : anyBroker();
  const bool isTwinFree = cluster_.node(cluster_.twin()) == nullptr;
  return isTwinFree && !cluster_.isVoter(id) && cluster_.serves(id) && !cluster_.hasFailingDirectory(id) ? id : 0;
}

/// If another fault gets the original fenced, the copy takes over with an old log. That counts as a loss of data.
void Faults::startCopy() {
  const std::int32_t id = brokerToCopy();
  if (id == 0 || !mayFail(id, /*losesData=*/true)) return;
  cluster_.copyToTwin(id);
  pause(300);
  cluster_.start(cluster_.twin());
  const auto isRegistered = [&] { return cluster_.node(cluster_.twin())->context().brokerEpoch >= 0; };
  (void)cluster_.await(isRegistered, 700ms);
  cluster_.kill(cluster_.twin());
}

void Faults::replaceFrozen() {
  const std::int32_t id = brokerToCopy();
  if (id == 0 || !mayFail(id, /*losesData=*/false)) return;
  const Millis time(1000 + cluster_.below(1000));
  thawsAt_ = std::max(thawsAt_, cluster_.scheduler.now() + time);
  cluster_.freeze(id, time);
  cluster_.copyToTwin(id);
  cluster_.swapWithTwin(id);
  cluster_.fence(id);
  cluster_.start(id);
  // If the copy does not get the id in time, the original has to go, or it would store records that the copy lacks.
  const auto isReplaced = [&] { return cluster_.node(id) != nullptr && cluster_.node(id)->context().brokerEpoch >= 0; };
  if (!cluster_.await(isReplaced, time - 50ms)) cluster_.kill(cluster_.twin());
}

void Faults::swapAddresses() {
  const std::int32_t first = anyBroker();
  const std::int32_t second = anyBroker();
  if (first == second || !takeDown(first) || !takeDown(second)) return;
  cluster_.swapAddresses(first, second);
  cluster_.start(first);
  pause(200);
  cluster_.start(second);
}

void Faults::changeDirectories() {
  const std::int32_t id = anyBroker();
  if (!takeDown(id) || !mayFail(id, /*losesData=*/true)) return;
  cluster_.toggleDirectory(id, cluster_.onceIn(2));
  cluster_.start(id);
}

std::vector<std::int32_t> Faults::shuffledNodes() {
  std::vector<std::int32_t> nodes;
  for (std::int32_t id = 1; id <= cluster_.size(); ++id) nodes.insert(nodes.begin() + cluster_.below(id), id);
  return nodes;
}

void Faults::stopInOrder() {
  for (const std::int32_t id : shuffledNodes()) {
    if (cluster_.serves(id) || mayFail(id, /*losesData=*/false)) cluster_.stop(id);
    if (!cluster_.onceIn(4)) (void)cluster_.await([&] { return cluster_.node(id) == nullptr; }, 1100ms);
    if (cluster_.onceIn(4)) break;
  }
  for (const std::int32_t id : shuffledNodes()) {
    cluster_.start(id);
    pause(100);
  }
}

}  // namespace klamm::cluster_sim
