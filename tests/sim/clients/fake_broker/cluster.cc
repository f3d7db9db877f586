#include "sim/clients/fake_broker/cluster.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {

Cluster::Cluster(World& world, Settings settings) : world_(world), settings_(settings), groups_(world) {
  auto first = std::make_shared<Image>();
  for (int id = 1; id <= settings_.brokers; ++id) first->alive.insert(id);
  first->controller = 1;
  first->coordinator =
      1 + static_cast<int>(world.scenarioRandom().below(static_cast<std::uint64_t>(settings_.brokers)));
  image_ = first;
  for (int id = 1; id <= settings_.brokers; ++id) {
    brokers_.push_back(std::make_unique<Broker>(*this, id));
    addresses_.push_back(std::make_unique<Address>("broker-" + std::to_string(id), *brokers_.back()));
    advertised_[id] = addresses_.back()->host;
    brokers_.back()->attach(world.network().addServer({hostOf(id), kPort}, *addresses_.back()));
    brokers_.back()->link().setDistance(settings_.distance);
    brokers_.back()->learn(image_);
  }
}

Cluster::Address& Cluster::addressOf(int broker) const {
  return **std::find_if(addresses_.begin(), addresses_.end(),
                        [&](const auto& address) { return address->broker->id() == broker; });
}

std::string Cluster::bootstrap() const {
  std::string list;
  for (int id = 1; id <= settings_.brokers; ++id)
    list += formatted("{}{}:{}", list.empty() ? "" : ",", hostOf(id), kPort);
  return list;
}

// ---- decisions ------------------------------------------------------------------------------------------------------

void Cluster::publish(std::shared_ptr<Image> image) {
  ++image->version;
  const bool coordinatorMoves = image->coordinator != image_->coordinator;
  image_ = std::move(image);
  if (coordinatorMoves) groups_.moved();
  for (const auto& broker : brokers_) {
    const auto within = static_cast<std::uint64_t>(settings_.learnsWithin.count()) + 1;
    world_.in(Duration(static_cast<std::int64_t>(world_.scenarioRandom().below(within))),
              [this, learner = broker.get(), news = image_] {
                learner->learn(news);
                notifyBrokers();
              });
  }
}

void Cluster::notifyBrokers() {
  for (const auto& broker : brokers_) broker->onMetadataChanged();
}

/// The old leader's unreplicated records are either lost or already on the new leader.
void Cluster::setLeader(Partition& partition, int leader) {
  partition.leader = leader;
  partition.log->endEpoch(partition.epoch);
  ++partition.epoch;
  if (world_.scenarioRandom().below(2) == 0)
    partition.log->truncate();
  else
    partition.log->replicate(partition.log->end());
}

int Cluster::anyAlive(const Image& image, int except) {
  std::vector<int> candidates;
  for (const int id : image.alive) {
    if (id != except) candidates.push_back(id);
  }
  return candidates.empty() ? kNoBroker : candidates[world_.scenarioRandom().below(candidates.size())];
}

int Cluster::anyReplica(const Image& image, const Partition& partition, int except) {
  std::vector<int> candidates;
  for (const int replica : partition.replicas) {
    if (replica != except && image.alive.contains(replica)) candidates.push_back(replica);
  }
  return candidates.empty() ? kNoBroker : candidates[world_.scenarioRandom().below(candidates.size())];
}

void Cluster::grow(const Image& image, Topic& topic, int partitions) {
  for (int i = 0; i < partitions; ++i) {
    Partition& partition = topic.partitions.emplace_back();
    partition.log = std::make_shared<PartitionLog>();
    for (const auto& broker : brokers_) partition.replicas.push_back(broker->id());
    partition.leader = anyAlive(image, kNoBroker);
  }
}

void Cluster::createTopic(const std::string& name, int partitions) {
  auto next = edit();
  Topic& topic = next->topics[name];
  topic = {.name = name, .id = Uuid::random(world_.scenarioRandom()), .maxMessageBytes = settings_.maxMessageBytes};
  grow(*next, topic, partitions);
  world_.trace().logEvent("topic {} is created with {} partitions, id {}", name, partitions, topic.id.toString());
  publish(std::move(next));
}

void Cluster::addPartitions(const std::string& name, int more) {
  auto next = edit();
  const auto topic = next->topics.find(name);
  if (topic == next->topics.end()) return;
  grow(*next, topic->second, more);
  world_.trace().logEvent("topic {} gets {} more partitions", name, more);
  publish(std::move(next));
}

void Cluster::deleteRecords(const std::string& name, std::int64_t kept) {
  for (const Partition& partition : image_->topic(name)->partitions)
    partition.log->deleteBefore(partition.log->highWatermark() - kept);
  world_.trace().logEvent("topic {} keeps only {} records in each partition", name, kept);
}

void Cluster::setMaxMessageBytes(const std::string& name, std::size_t bytes) {
  auto next = edit();
  const auto topic = next->topics.find(name);
  if (topic == next->topics.end()) return;
  topic->second.maxMessageBytes = bytes;
  world_.trace().logEvent("topic {} gets max.message.bytes={}", name, bytes);
  publish(std::move(next));
}

void Cluster::deleteTopic(const std::string& name) {
  auto next = edit();
  if (!next->topics.contains(name)) return;
  next->topics.erase(name);
  world_.trace().logEvent("topic {} is deleted", name);
  publish(std::move(next));
}

void Cluster::moveLeader(const std::string& name, std::int32_t index) {
  auto next = edit();
  const auto topic = next->topics.find(name);
  if (topic == next->topics.end() || static_cast<std::size_t>(index) >= topic->second.partitions.size()) return;
  Partition& partition = topic->second.partitions[static_cast<std::size_t>(index)];
  const int to = anyReplica(*next, partition, partition.leader);
  if (to == kNoBroker) return;
  setLeader(partition, to);
  world_.trace().logEvent("broker {} becomes the leader of {}-{}, epoch {}", to, name, index, partition.epoch);
  publish(std::move(next));
}

void Cluster::moveCoordinator() {
  auto next = edit();
  const int to = anyAlive(*next, next->coordinator);
  if (to == kNoBroker) return;
  next->coordinator = to;
  world_.trace().logEvent("broker {} becomes the coordinator", to);
  publish(std::move(next));
}

// ---- nodes ----------------------------------------------------------------------------------------------------------

void Cluster::scheduleLivenessCheck(int id) {
  world_.in(settings_.noticesWithin, [this, id] {
    const bool isHealthy = broker(id).isHealthy();
    if (image_->alive.contains(id) == isHealthy) return;
    auto next = edit();
    if (isHealthy)
      next->alive.insert(id);
    else
      next->alive.erase(id);
    world_.trace().logEvent("the controller notices that broker {} {}", id, isHealthy ? "is back" : "is gone");
    if (next->controller == id || next->controller == kNoBroker) next->controller = anyAlive(*next, kNoBroker);
    if (next->coordinator == id || next->coordinator == kNoBroker) next->coordinator = anyAlive(*next, kNoBroker);
    for (auto& [name, topic] : next->topics) {
      for (Partition& partition : topic.partitions) {
        if (partition.leader == id || partition.leader == kNoBroker)
          setLeader(partition, anyReplica(*next, partition, kNoBroker));
      }
    }
    publish(std::move(next));
  });
}

void Cluster::crash(int id) {
  if (!broker(id).isHealthy()) return;
  world_.trace().logEvent("broker {} crashes", id);
  broker(id).end();
  broker(id).link().refuse();
  scheduleLivenessCheck(id);
}

void Cluster::losePower(int id) {
  if (!broker(id).isHealthy()) return;
  world_.trace().logEvent("broker {} loses power: its connections go silent", id);
  broker(id).end();
  broker(id).link().forgetAll();
  broker(id).link().cut();
  scheduleLivenessCheck(id);
}

void Cluster::restart(int id) {
  if (broker(id).isRunning()) return;
  world_.trace().logEvent("broker {} starts again", id);
  broker(id).begin();
  broker(id).link().listen();
  broker(id).link().heal();
  scheduleLivenessCheck(id);
}

void Cluster::freeze(int id) {
  if (!broker(id).isHealthy()) return;
  world_.trace().logEvent("broker {} freezes", id);
  broker(id).freeze();
  scheduleLivenessCheck(id);
}

void Cluster::thaw(int id) {
  if (!broker(id).isRunning() || broker(id).isHealthy()) return;
  world_.trace().logEvent("broker {} resumes", id);
  broker(id).thaw();
  scheduleLivenessCheck(id);
}

void Cluster::swapAddresses(int first, int second) {
  world_.trace().logEvent("brokers {} and {} trade addresses", first, second);
  Link& firstLink = broker(first).link();
  Link& secondLink = broker(second).link();
  for (Link* link : {&firstLink, &secondLink}) link->resetAll("Connection reset by peer");
  broker(first).attach(secondLink);
  broker(second).attach(firstLink);
  std::swap(addressOf(first).broker, addressOf(second).broker);
  world_.in(settings_.noticesWithin, [this, first, second] {
    for (const int id : {first, second}) advertised_[id] = addressOf(id).host;
  });
}

void Cluster::failHandshakes(ErrorCode code) {
  for (const auto& node : brokers_) node->link().failHandshakes(code);
}

void Cluster::replicate(const Uuid& topic, std::int32_t index) {
  const Partition* partition = image_->partition(topic, index);
  const auto within = static_cast<std::uint64_t>(settings_.replicatesWithin.count()) + 1;
  const Duration delay(static_cast<std::int64_t>(world_.scenarioRandom().below(within)));
  world_.at(std::max(world_.now(), stalledUntil_) + delay,
            [this, topic, index, epoch = partition->epoch, upTo = partition->log->end()] {
              const Partition* now = image_->partition(topic, index);
              if (now == nullptr || now->epoch != epoch) return;
              now->log->replicate(upTo);
              for (const auto& broker : brokers_) broker->onReplicated(index);
            });
}

}  // namespace klamm::sim
