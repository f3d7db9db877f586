#pragma once
// Fixture for tests that run a fixed sequence of events on complete nodes, in virtual time.

#include <gmock/gmock.h>

#include <algorithm>
#include <cstdio>
#include <deque>

#include "base/format.h"
#include "controller/quorum_controller.h"
#include "replication/peer_client.h"
#include "sim/cluster/invariants.h"

namespace klamm::cluster_sim {

using namespace std::chrono_literals;
using protocol::ApiKey;
using testing::ElementsAre;
using Ids = std::vector<std::int32_t>;
namespace raft = broker::raft;

inline const TopicPartition kOrders{"orders", 0};
/// With these settings, the cleaner removes all that it may as soon as more records follow.
inline const broker::config::BrokerConfig::Entries kBusyCleaner{{"log.roll.ms", "100"},
                                                                {"log.cleaner.backoff.ms", "50"},
                                                                {"log.cleaner.min.cleanable.ratio", "0"},
                                                                {"log.cleaner.delete.retention.ms", "0"}};
inline const broker::config::BrokerConfig::Entries kDefaultMaxLag{{"replica.lag.time.max.ms", "30000"}};

/// Sends single requests to one broker, without retries.
class RawClient {
 public:
  RawClient(Cluster& cluster, std::int32_t id) : cluster_(cluster), id_(id) {
    peer_.learn(id, {"host", static_cast<std::uint16_t>(Network::brokerPort(id))});
  }
  ~RawClient() {
    peer_.close();
    cluster_.network.endProcess(*loop_.process);
  }
  /// Returns a function that lets time pass until the response arrives.
  template <class Request>
  auto send(Request request) {
    const auto response = std::make_shared<std::optional<Result<typename Request::Response>>>();
    peer_.send(id_, client::Channel::General, std::move(request), {},
               [response](Result<typename Request::Response> received) { response->emplace(std::move(received)); });
    return [this, response] {
      EXPECT_TRUE(cluster_.await([&] { return response->has_value(); }));
      return response->value();
    };
  }
  template <class Request>
  auto call(Request request) {
    return send(std::move(request))();
  }

 private:
  Cluster& cluster_;
  std::int32_t id_;
  sim::ProcessLoop loop_{cluster_.scheduler};
  std::unique_ptr<net::Transport> transport_ = cluster_.network.makeTransport(Network::kClients, loop_, loop_.process);
  broker::PeerClient peer_{{transport_.get(), cluster_.random.get()}};
};

/// Brokers 1 to 3 and controllers 4 to 6, or three nodes with both roles.
class Schedule : public testing::Test {
 protected:
  using Settings = broker::config::BrokerConfig::Entries;

  explicit Schedule(bool hasSecondDirectory = false, bool hasSeparateControllers = true)
      : Schedule(Settings(), hasSecondDirectory, hasSeparateControllers) {}
  explicit Schedule(Settings settings, bool hasSecondDirectory = false, bool hasSeparateControllers = true)
      : cluster({.hasSeparateControllers = hasSeparateControllers,
                 .hasSecondDirectory = hasSecondDirectory,
                 .config = withShortTimeouts(std::move(settings)),
                 .listener = sim::keepLatest(events)}) {
    awaitStable();
  }
  ~Schedule() override {
    EXPECT_EQ(cluster.trace.report.violation, "");
    if (HasFailure()) std::puts(joinedWith(events, "\n").c_str());
  }

  static Settings withShortTimeouts(Settings settings) {
    const auto isMaxLag = [](const auto& setting) { return setting.first == "replica.lag.time.max.ms"; };
    if (std::ranges::none_of(settings, isMaxLag)) settings.emplace_back("replica.lag.time.max.ms", "3000");
    settings.emplace_back("transaction.abort.timed.out.transaction.cleanup.interval.ms", "100");
    return settings;
  }
  void await(const std::string& what, const std::function<bool()>& holds) {
    if (!cluster.await(holds)) throw std::runtime_error("timed out waiting until " + what);
  }
  void awaitStable() {
    await("the cluster settles", [this] { return invariants.isStable(); });
  }
  broker::BrokerContext& controller() {
    await("a controller leads", [this] { return cluster.controller() != 0; });
    return cluster.node(cluster.controller())->controllerContext();
  }
  /// Returns the partition's committed state on the active controller.
  broker::image::PartitionImage state() { return *controller().image->partition("orders", 0); }
  void awaitIsr(const Ids& isr) {
    await(formatted("the ISR is {}", isr), [&] { return state().isr == isr; });
  }
  void awaitLeader(std::int32_t id) {
    await(formatted("{} leads", id), [&] {
      return cluster.serves(id) && replica(id).isLeader() && replica(id).leaderEpoch() == state().leaderEpoch;
    });
  }
  void stop(std::int32_t id) {
    cluster.stop(id);
    await("the node ends", [&] { return cluster.node(id) == nullptr; });
  }
  void createTopic(const Ids& replicas, const char* key = "min.insync.replicas", const char* value = "1") {
    protocol::CreateTopicsRequest request;
    request.topics.push_back({.name = "orders",
                              .numPartitions = -1,
                              .replicationFactor = -1,
                              .assignments = {{0, replicas}},
                              .configs = {{key, value}}});
    controller().controller.createTopics(request, [](const auto&) {});
    cluster.pass(1s);
    awaitStable();
  }
  broker::Partition& replica(std::int32_t id) { return *cluster.replica(id, kOrders); }
  void produce(std::int32_t id, const std::string& value) {
    cluster.produce(id, kOrders, value, [this, value = std::string(value)](const broker::log::AppendResult& result) {
      if (!result.error) acknowledged.push_back(value);
    });
    cluster.pass(20ms);
  }
  std::vector<std::string> logOf(std::int32_t id) {
    std::vector<std::string> values;
    for (const Record& record : Cluster::read(replica(id), 0)) values.push_back(record.value);
    return values;
  }
  void holdProposals(bool isResponse) {
    cluster.network.hold([isResponse](const auto& message) {
      return message.api == ApiKey::AlterPartition && message.isResponse == isResponse;
    });
  }
  /// Delays the matching responses for the rest of the test.
  void delayResponses(const Network::Filter& matches, Duration delay) {
    cluster.network.hold([this, matches, delay](const Network::Message& message) {
      return message.isResponse && matches(message) && cluster.scheduler.now() < message.sent + delay;
    });
    cluster.scheduler.in(50ms, [this, matches = matches, delay] { delayResponses(matches, delay); });
  }
  void delayResponses(std::int32_t from, std::int32_t to, Duration delay) {
    delayResponses([from, to](const auto& message) { return message.from == from && message.to == to; }, delay);
  }
  static protocol::IncrementalAlterConfigsRequest setConfigRequest(std::int8_t type, const std::string& name,
                                                                   const std::string& key, const std::string& value) {
    constexpr std::int8_t kSet = 0;
    return {.resources = {{.resourceType = type,
                           .resourceName = name,
                           .configs = {{.name = key, .configOperation = kSet, .value = value}}}}};
  }
  static void setMinInSync(broker::BrokerContext& node, const char* value, std::optional<ErrorCode>& result) {
    node.controller.incrementalAlterConfigs(
        setConfigRequest(/*type=*/2, "orders", "min.insync.replicas", value),
        [&result](const auto& response) { result = response.responses.at(0).errorCode; });
  }
  ErrorCode reassign(std::optional<Ids> target, bool allowsOtherFactor = true) {
    std::optional<ErrorCode> error;
    controller().controller.alterPartitionReassignments(
        {.timeoutMs = 5000,
         .allowReplicationFactorChange = allowsOtherFactor,
         .topics = {{.name = "orders", .partitions = {{.partitionIndex = 0, .replicas = target}}}}},
        [&](const auto& response) { error = response.responses.at(0).partitions.at(0).errorCode; });
    await("the reassignment has a response", [&] { return error.has_value(); });
    cluster.pass(200ms);
    return *error;
  }
  void configure(std::int8_t type, const std::string& name, const std::string& key, const std::string& value) {
    controller().controller.incrementalAlterConfigs(setConfigRequest(type, name, key, value), [](const auto& response) {
      EXPECT_EQ(response.responses.at(0).errorCode, ErrorCode::None);
    });
    cluster.pass(200ms);
  }
  ErrorCode elect(bool isUnclean) {
    std::optional<ErrorCode> error;
    controller().controller.electLeaders({isUnclean, {{{"orders", {0}}}}}, [&](const auto& response) {
      error = response.replicaElectionResults.at(0).partitionResult.at(0).errorCode;
    });
    await("the election has a response", [&] { return error.has_value(); });
    return *error;
  }

  std::deque<std::string> events;  ///< the latest ones
  std::vector<std::string> acknowledged;
  Cluster cluster;
  Invariants invariants{cluster};
};

}  // namespace klamm::cluster_sim
