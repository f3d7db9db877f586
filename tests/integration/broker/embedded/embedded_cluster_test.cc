// Three in-process nodes elect a controller and share all metadata changes.
#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/exceptions.h>
#include <klamm/producer.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <set>
#include <sstream>
#include <string>
#include <thread>

#include "support/fixtures/await_metadata.h"
#include "support/net/certificates.h"

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;

class EmbeddedCluster : public testing::Test {
 protected:
  static Admin admin(const Embedded& cluster) {
    return Admin(Config{{"bootstrap.servers", cluster.bootstrapServers()}, {"request.timeout.ms", "5000"}});
  }
  static void create(const Embedded& cluster, const std::string& name, int partitions = 6) {
    admin(cluster).createTopics({{.name = name, .partitions = partitions, .replicationFactor = 1}}).all.get();
  }
  static void awaitAllBrokers(const Embedded& cluster) {
    test::awaitMetadata(Config{{"bootstrap.servers", cluster.bootstrapServers()}}, 3);
  }
  /// Retries, because a node that was down may need a moment to catch up.
  static std::set<std::string> topics(const Embedded& cluster, std::size_t count) {
    std::set<std::string> names;
    const auto until = std::chrono::steady_clock::now() + 20s;
    do {
      names.clear();
      for (const auto& [name, listing] : admin(cluster).listTopics().get()) names.insert(name);
    } while (names.size() != count && std::chrono::steady_clock::now() < until);
    return names;
  }
  static bool hasLeaders(const Embedded& cluster, const std::string& topic) {
    awaitAllBrokers(cluster);
    for (const auto until = std::chrono::steady_clock::now() + 20s; std::chrono::steady_clock::now() < until;) {
      const auto partitions = admin(cluster).describeTopics({topic}).values.at(topic).get().partitions;
      if (std::all_of(partitions.begin(), partitions.end(),
                      [](const auto& partition) { return partition.leader.has_value(); }))
        return true;
    }
    return false;
  }
  /// Waits for a leader other than `before`. Returns 0 on timeout.
  static int controllerAfter(Embedded& cluster, int before) {
    const auto until = std::chrono::steady_clock::now() + 20s;
    while (std::chrono::steady_clock::now() < until) {
      if (const int now = cluster.controller(); now != before) return now;
      std::this_thread::sleep_for(5ms);
    }
    return 0;
  }
};

TEST_F(EmbeddedCluster, SpreadsATopicAndServesItFromEveryNode) {
  const Embedded cluster = Embedded::start({.nodes = 3});
  EXPECT_TRUE(cluster.isRunning());
  create(cluster, "orders");
  awaitAllBrokers(cluster);
  std::set<std::int32_t> leaders;
  const auto description = admin(cluster).describeTopics({"orders"}).values.at("orders").get();
  for (const auto& partition : description.partitions) leaders.insert(partition.leader->id);
  EXPECT_EQ(leaders, (std::set<std::int32_t>{1, 2, 3}));

  Producer<std::string, std::string> producer({{"bootstrap.servers", cluster.bootstrapServers()}});
  for (int i = 0; i < 300; ++i) (void)producer.send({.topic = "orders", .key = std::to_string(i), .value = "v"});
  producer.flush();
  Consumer<std::string, std::string> consumer(
      {{"bootstrap.servers", cluster.bootstrapServers()}, {"group.id", "readers"}, {"auto.offset.reset", "earliest"}});
  consumer.subscribe({"orders"});
  std::set<std::string> keys;
  for (const auto until = std::chrono::steady_clock::now() + 30s;
       keys.size() < 300 && std::chrono::steady_clock::now() < until;) {
    for (const auto& record : consumer.poll(100ms)) keys.insert(*record.key);
  }
  EXPECT_EQ(keys.size(), 300U);
}

TEST_F(EmbeddedCluster, SurvivesAControllerKillAndTheOldControllerRejoins) {
  Embedded cluster = Embedded::start({.nodes = 3});
  create(cluster, "before");
  const int first = controllerAfter(cluster, 0);
  cluster.kill(first);
  const int second = controllerAfter(cluster, first);
  ASSERT_NE(second, 0);
  create(cluster, "after", 1);
  cluster.restart(first);
  EXPECT_EQ(topics(cluster, 2), (std::set<std::string>{"after", "before"}));
  EXPECT_TRUE(hasLeaders(cluster, "before"));
}

TEST_F(EmbeddedCluster, APausedOrIsolatedControllerIsReplacedAndRejoins) {
  Embedded cluster = Embedded::start({.nodes = 3});
  const int first = controllerAfter(cluster, 0);
  cluster.pause(first);
  const int second = controllerAfter(cluster, first);
  ASSERT_NE(second, 0);
  cluster.heal();
  create(cluster, "one", 1);
  for (int other = 1; other <= 3; ++other)
    if (other != second) cluster.cut(second, other);
  const int third = controllerAfter(cluster, second);
  ASSERT_NE(third, 0);
  cluster.heal();
  create(cluster, "two", 1);
  EXPECT_EQ(topics(cluster, 2), (std::set<std::string>{"one", "two"}));
}

TEST_F(EmbeddedCluster, ControllersCanUseTls) {
  const test::Certificates certificates;
  const Embedded cluster =
      Embedded::start({.nodes = 3,
                       .config = {{"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL"},
                                  {"ssl.keystore.type", "PEM"},
                                  {"ssl.keystore.certificate.chain", certificates.server.certificate},
                                  {"ssl.keystore.key", certificates.server.key},
                                  {"ssl.truststore.type", "PEM"},
                                  {"ssl.truststore.certificates", certificates.authority.certificate()}}});
  create(cluster, "orders");
  EXPECT_TRUE(hasLeaders(cluster, "orders"));
}

TEST_F(EmbeddedCluster, AFullClusterRestartKeepsItsTopics) {
  Embedded cluster = Embedded::start({.nodes = 3});
  create(cluster, "orders");
  cluster.restart();
  EXPECT_EQ(topics(cluster, 1), std::set<std::string>{"orders"});
  cluster.kill();
  EXPECT_FALSE(cluster.isRunning());
  cluster.restart();
  EXPECT_EQ(topics(cluster, 1), std::set<std::string>{"orders"});
}

/// A socket without SO_REUSEADDR gets only such ports as the system would also pick for it.
bool isPortUnused(std::uint16_t port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const int socket = ::socket(AF_INET, SOCK_STREAM, 0);
  const bool isBound = ::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  ::close(socket);
  return isBound;
}

TEST_F(EmbeddedCluster, StoppedNodesKeepTheirPortsFromOtherProcesses) {
  for (const int nodes : {1, 2}) {
    Embedded cluster = Embedded::start({.nodes = nodes});
    cluster.kill();
    EXPECT_FALSE(isPortUnused(cluster.port())) << nodes << " nodes";
  }
}

TEST_F(EmbeddedCluster, RestartCanBeRetriedAfterAPortConflict) {
  Embedded cluster = Embedded::start({.nodes = 2});
  const std::string last = cluster.bootstrapServers().substr(cluster.bootstrapServers().rfind(':') + 1);
  cluster.kill();
  {
    const Embedded other = Embedded::start({.port = static_cast<std::uint16_t>(std::stoi(last))});
    EXPECT_THROW(cluster.restart(), KafkaException);
    EXPECT_FALSE(cluster.isRunning());
  }
  cluster.restart();
  EXPECT_TRUE(cluster.isRunning());
}

TEST_F(EmbeddedCluster, ValidateOnlyDoesNotWaitForTheTopicOnAnyNode) {
  const Embedded cluster = Embedded::start({.nodes = 3});
  std::istringstream servers(cluster.bootstrapServers());
  for (std::string server; std::getline(servers, server, ',');) {
    Admin admin(Config{{"bootstrap.servers", server}});
    const auto start = std::chrono::steady_clock::now();
    admin.createTopics({{.name = "orders", .partitions = 1, .replicationFactor = 1}}, {.validateOnly = true}).all.get();
    // A node that waited for the topic would give up after two seconds.
    EXPECT_LT(std::chrono::steady_clock::now() - start, 2s) << server;
  }
  EXPECT_TRUE(topics(cluster, 0).empty());
}

}  // namespace
}  // namespace klamm::broker
