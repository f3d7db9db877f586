// Restarts a cluster's broker with different directories or ports.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/producer.h>
#include <unistd.h>

#include <filesystem>

#include "broker.h"
#include "support/fixtures/await_metadata.h"

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;
using Entries = config::BrokerConfig::Entries;

/// A controller, and broker 1, which the tests restart.
class MemberStart : public testing::Test {
 protected:
  MemberStart() {
    controller_ = bind({{"process.roles", "controller"},
                        {"node.id", "100"},
                        {"listeners", "CONTROLLER://localhost:0"},
                        {"log.dirs", directory_ + "/controller"}});
    voters_ = "100@127.0.0.1:" + std::to_string(controller_->controllerAddress().port);
    EXPECT_TRUE(controller_->run(voters_));
  }
  ~MemberStart() override {
    controller_.reset();
    std::filesystem::remove_all(directory_);
  }

  [[nodiscard]] static std::unique_ptr<Broker> bind(Entries entries) {
    entries.emplace_back("controller.listener.names", "CONTROLLER");
    return Broker::bind({.config = config::BrokerConfig::make(entries).value(),
                         .durable = false,
                         .clusterId = "AAAAAAAAAAAAAAAAAAAAAQ"})
        .value();
  }
  [[nodiscard]] std::unique_ptr<Broker> startBroker(const std::string& directories, int id = 1) {
    auto broker = bind({{"process.roles", "broker"},
                        {"node.id", std::to_string(id)},
                        {"listeners", "PLAINTEXT://localhost:0"},
                        {"metadata.log.dir", directories.substr(0, directories.find(','))},
                        {"log.dirs", directories}});
    const Status running = broker->run(voters_);
    EXPECT_TRUE(running) << running.error().context();
    EXPECT_TRUE(running && broker->waitUntilLive(20s));
    return broker;
  }
  [[nodiscard]] static std::string bootstrap(const Broker& broker) {
    return "127.0.0.1:" + std::to_string(broker.address().port);
  }

  std::string directory_ = std::filesystem::temp_directory_path() / ("klamm-member-" + std::to_string(::getpid()));
  std::unique_ptr<Broker> controller_;
  std::string voters_;
};

TEST_F(MemberStart, BrokersAndControllersAdvertiseTheHostOfTheirListener) {
  const auto broker = startBroker(directory_ + "/a");
  Admin brokers(Config{{"bootstrap.servers", bootstrap(*broker)}});
  EXPECT_EQ(brokers.describeCluster().get().nodes.at(0).host, "localhost");
  Admin controllers(Config{{"bootstrap.controllers", controller_->controllerAddress().toString()}});
  EXPECT_EQ(controllers.describeCluster().get().nodes.at(0).host, "localhost");
}

TEST_F(MemberStart, ADirectoryThatWasMissingForOneStartKeepsItsRecords) {
  const std::string a = directory_ + "/a", both = a + "," + directory_ + "/b";
  constexpr int kPartitions = 4;
  auto broker = startBroker(both);
  {
    Admin(Config{{"bootstrap.servers", bootstrap(*broker)}})
        .createTopics({{.name = "orders", .partitions = kPartitions, .replicationFactor = 1}})
        .all.get();
    Producer<std::string, std::string> producer({{"bootstrap.servers", bootstrap(*broker)}});
    for (int p = 0; p < kPartitions; ++p) (void)producer.send({.topic = "orders", .partition = p, .value = "v"});
    producer.flush();
  }
  ASSERT_TRUE(broker->stop());
  broker = startBroker(a);
  ASSERT_TRUE(broker->stop());
  broker = startBroker(both);
  Admin admin(Config{{"bootstrap.servers", bootstrap(*broker)}});
  for (int p = 0; p < kPartitions; ++p) {
    const auto end = admin.listOffsets({{{"orders", p}, OffsetSpec::latest()}}).values.at({"orders", p}).get();
    EXPECT_EQ(end.offset, 1) << p;
  }
}

TEST_F(MemberStart, RemovesTheDirectoryOfATopicRecreatedOnAnotherBroker) {
  auto node1 = startBroker(directory_ + "/a");
  const auto node2 = startBroker(directory_ + "/two", 2);
  Admin admin(Config{{"bootstrap.servers", bootstrap(*node2)}});
  Admin(Config{{"bootstrap.servers", bootstrap(*node1)}})
      .createTopics({{.name = "orders", .assignments = {{0, {1}}}}})
      .all.get();
  test::awaitMetadata(Config{{"bootstrap.servers", bootstrap(*node2)}}, 2);
  ASSERT_TRUE(node1->stop());
  ASSERT_TRUE(std::filesystem::exists(directory_ + "/a/orders-0"));
  admin.deleteTopics({"orders"}).all.get();
  admin.createTopics({{.name = "orders", .assignments = {{0, {2}}}}}).all.get();
  node1 = startBroker(directory_ + "/a");
  EXPECT_FALSE(std::filesystem::exists(directory_ + "/a/orders-0"));
  EXPECT_TRUE(std::filesystem::exists(directory_ + "/two/orders-0"));
}

TEST_F(MemberStart, ADirectoryThatKnowsOtherNodesDoesNotStartAloneAndStaysClean) {
  const std::string path = directory_ + "/first";
  const auto startFirst = [&] {
    auto node = bind({{"listeners", "PLAINTEXT://localhost:0,CONTROLLER://localhost:0"}, {"log.dirs", path}});
    voters_ = "1@127.0.0.1:" + std::to_string(node->controllerAddress().port);
    EXPECT_TRUE(node->run(voters_) && node->waitUntilLive(20s));
    return node;
  };
  const auto first = startFirst();
  ASSERT_TRUE(startBroker(directory_ + "/second", 2)->stop());
  ASSERT_TRUE(first->stop());
  const Entries alone{{"listeners", "PLAINTEXT://localhost:0"}, {"log.dirs", path}};
  const auto started = Broker::start({.config = config::BrokerConfig::make(alone).value()});
  ASSERT_FALSE(started);
  EXPECT_NE(started.error().context().find("start it with its properties file"), std::string::npos);
  EXPECT_TRUE(std::filesystem::exists(path + "/.kafka_cleanshutdown"));
  (void)startFirst();
}

}  // namespace
}  // namespace klamm::broker
