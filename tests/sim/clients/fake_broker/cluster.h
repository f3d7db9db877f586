#pragma once
// A scripted Kafka cluster: the controller's decisions and the brokers.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/clients/fake_broker/broker.h"
#include "sim/clients/fake_broker/groups.h"
#include "sim/clients/fake_broker/image.h"
#include "sim/core/link.h"
#include "sim/core/world.h"

namespace klamm::sim {

/// An offset that a member has committed. Threading: value type.
struct ObservedCommit {
  std::shared_ptr<ServerEnd> connection = {};
  std::string member = {};
  std::int32_t generation = -1;
  Uuid topic = {};
  std::int32_t partition = -1;
  std::int64_t offset = -1;
  std::string metadata = {};
};

/// Threading: only the simulation's thread.
class Cluster {
 public:
  struct Settings {
    int brokers = 3;
    Duration learnsWithin = milliseconds(20);     ///< maximum delay until a broker learns of a controller decision
    Duration replicatesWithin = milliseconds(2);  ///< maximum replication delay
    Duration noticesWithin = milliseconds(300);   ///< maximum delay until a silent broker loses its leaderships
    bool hasSessions = true;                      ///< whether brokers support fetch sessions
    bool hasRacks = false;                        ///< broker N is in rack N
    std::size_t maxMessageBytes = kDefaultMaxMessageBytes;  ///< of new topics
    Link::Distance distance = {};                           ///< from the clients to each broker
  };
  Cluster(World& world, Settings settings);

  // Administrator actions.
  void createTopic(const std::string& name, int partitions);
  void deleteTopic(const std::string& name);
  void addPartitions(const std::string& name, int more);
  /// Keeps only the last `kept` records below each partition's high watermark.
  void deleteRecords(const std::string& name, std::int64_t kept);
  void setMaxMessageBytes(const std::string& name, std::size_t bytes);
  void moveLeader(const std::string& topic, std::int32_t partition);
  void moveCoordinator();

  // Node faults. The controller notices them after a delay.
  void crash(int broker);
  void losePower(int broker);
  void restart(int broker);
  void freeze(int broker);
  void thaw(int broker);
  /// Lets two brokers trade addresses. They do not check which node a client expects, like Kafka up to 4.3.
  void swapAddresses(int first, int second);
  /// See Link::failHandshakes(). Applies to every broker.
  void failHandshakes(ErrorCode code);
  /// The error that every broker gives for an API, while a permission is missing.
  std::map<protocol::ApiKey, ErrorCode> denials = {};

  [[nodiscard]] const Image& image() const noexcept { return *image_; }
  [[nodiscard]] Broker& broker(int id) { return *brokers_[static_cast<std::size_t>(id - 1)]; }
  [[nodiscard]] const std::vector<std::unique_ptr<Broker>>& brokers() const noexcept { return brokers_; }
  [[nodiscard]] Groups& groups() noexcept { return groups_; }
  [[nodiscard]] const Settings& settings() const noexcept { return settings_; }
  [[nodiscard]] World& world() noexcept { return world_; }
  [[nodiscard]] std::string bootstrap() const;
  /// Returns the host that the metadata has for a broker, such as "broker-1".
  [[nodiscard]] std::string hostOf(int broker) const { return advertised_.at(broker); }
  static constexpr std::uint16_t kPort = 9092;

  /// Replicates the current log contents, unless the leader changes first.
  void replicate(const Uuid& topic, std::int32_t partition);
  /// Keeps the followers from fetching new records until this time.
  void stallReplication(TimePoint until) noexcept { stalledUntil_ = std::max(stalledUntil_, until); }
  /// Called before a broker handles a request.
  std::function<void(const Request&)> onRequest = [](const Request&) {};
  /// Called for each batch in a Produce request, before any check.
  std::function<void(const Request&, BytesView batch)> onBatch = [](const Request&, BytesView) {};
  /// Called, if set, after a leader has accepted a batch and before it responds.
  std::function<void(const Request&, std::int32_t partition, std::size_t bytes)> onAccepted = {};
  /// Called for each stored offset.
  std::function<void(const ObservedCommit&)> onCommit = [](const ObservedCommit&) {};
  /// Called for each frame that a client writes to a connection.
  std::function<void(const Buffer&)> onWritten = [](const Buffer&) {};
  /// Called for each Fetch request, with all the partitions that it reads.
  std::function<void(const Request&, const FetchSession&)> onFetch = [](const Request&, const FetchSession&) {};
  /// Called for each coordinator lookup, and for each member request that gets NOT_COORDINATOR.
  std::function<void(const Request&)> onSeeksCoordinator = [](const Request&) {};
  [[nodiscard]] std::int64_t nextProducerId() noexcept { return ++lastProducerId_; }

 private:
  /// Passes a link's frames to the broker that listens there.
  struct Address final : Server {
    Address(std::string name, Broker& first) : host(std::move(name)), broker(&first) {}
    void onFrame(const std::shared_ptr<ServerEnd>& from, Buffer frame) override {
      broker->onFrame(from, std::move(frame));
    }
    void onWritten(const Buffer& frame) override { broker->onWritten(frame); }
    const std::string host;
    Broker* broker;
  };

  [[nodiscard]] Address& addressOf(int broker) const;
  /// Returns a copy of the image for the caller to modify and publish.
  [[nodiscard]] std::shared_ptr<Image> edit() const { return std::make_shared<Image>(*image_); }
  void publish(std::shared_ptr<Image> image);
  void notifyBrokers();
  void scheduleLivenessCheck(int broker);
  void setLeader(Partition& partition, int leader);
  void grow(const Image& image, Topic& topic, int partitions);
  [[nodiscard]] int anyReplica(const Image& image, const Partition& partition, int except);
  [[nodiscard]] int anyAlive(const Image& image, int except);

  World& world_;
  const Settings settings_;
  std::shared_ptr<const Image> image_;
  std::vector<std::unique_ptr<Broker>> brokers_;
  std::vector<std::unique_ptr<Address>> addresses_;
  std::map<int, std::string> advertised_;
  Groups groups_;
  TimePoint stalledUntil_ = {};
  std::int64_t lastProducerId_ = 1000;
};

}  // namespace klamm::sim
