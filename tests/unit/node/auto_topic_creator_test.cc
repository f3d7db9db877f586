// The requests that create topics or need producer ids: their replication factors and their time limits.

#include <gmock/gmock.h>

#include "controller/quorum_controller.h"
#include "image/features.h"
#include "protocol/03_metadata.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/22_init_producer_id.h"
#include "support/fakes/fake_transport.h"
#include "unit/node/request_fixture.h"

namespace klamm::broker {
namespace {

class ImplicitCreation : public NodeRequests {
 protected:
  static constexpr std::int8_t kGroup = 0;
  static constexpr std::int8_t kTransaction = 1;

  ~ImplicitCreation() override {  // the node refers to members of this class
    node_->close();
    node_.reset();
  }

  /// Other brokers can join the node only if it has a controller listener.
  void restart(config::BrokerConfig::Entries settings, bool hasControllerListener = false) {
    node_->close();
    ASSERT_TRUE(node_->closeLogs());
    node_.reset();
    settings.insert(
        settings.end(),
        {{"log.dirs", "/data"}, {"offsets.topic.num.partitions", "1"}, {"transaction.state.log.num.partitions", "1"}});
    std::vector<image::BrokerEndpoint> controllerEndpoints;
    if (hasControllerListener) {
      settings.emplace_back("controller.listener.names", "CONTROLLER");
      settings.emplace_back("listeners", "PLAINTEXT://one:9092,CONTROLLER://one:9093");
      controllerEndpoints.push_back({.listener = "CONTROLLER", .host = "one", .port = 9093, .securityProtocol = 0});
    }
    config_ = config::BrokerConfig::make(settings).value();
    node_ = Node::start({.config = config_,
                         .disk = disk_,
                         .worker = worker_,
                         .loop = loop_,
                         .random = *random_,
                         .log = Log([this](LogLevel level, std::string_view line) {
                           if (level == LogLevel::Warn) warnings_.emplace_back(line);
                         }),
                         .endpoints = {{.listener = "PLAINTEXT", .host = "one", .port = 9092, .securityProtocol = 0}},
                         .controllerEndpoints = controllerEndpoints,
                         .transport = &transport_})
                .value();
    loop_.advance(Millis(100));
  }
  void registerBroker(std::int32_t id) {
    protocol::BrokerRegistrationRequest request;
    request.brokerId = id;
    request.clusterId = node_->context().clusterId;
    request.incarnationId = Uuid::random(*random_);
    request.logDirs = {Uuid::random(*random_)};
    image::addEndpoints(
        {{.listener = "PLAINTEXT", .host = "other", .port = static_cast<std::uint16_t>(id), .securityProtocol = 0}},
        request.listeners);
    image::addSupportedFeatures(request.features);
    node_->controllerContext().quorum->registerBroker(
        request, [](const auto& response) { EXPECT_EQ(response.errorCode, ErrorCode::None); });
    loop_.advance(Millis(100));
  }

  /// Returns the replication factor of the coordinator's topic, or 0 if it cannot be created.
  std::size_t replicasFor(std::int8_t keyType) {
    const auto kept = serve(protocol::FindCoordinatorRequest{.key = "key", .keyType = keyType}, /*version=*/3);
    loop_.advance(Millis(100));
    EXPECT_EQ(kept->responses, 1);
    const auto* topic = node_->context().image->topic(keyType == kGroup ? "__consumer_offsets" : "__transaction_state");
    EXPECT_EQ(kept->response.errorCode, topic == nullptr ? ErrorCode::CoordinatorNotAvailable : ErrorCode::None);
    return topic == nullptr ? 0 : topic->partitions.at(0).replicas.size();
  }

  test::FakeTransport transport_{loop_};
  std::vector<std::string> warnings_;
};

TEST_F(ImplicitCreation, AnExplicitReplicationFactorIsNeverLoweredAndTheLogSaysWhatToSet) {
  restart({{"offsets.topic.replication.factor", "3"}, {"transaction.state.log.min.isr", "2"}});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(replicasFor(kGroup) + replicasFor(kTransaction), 0U);
  EXPECT_THAT(warnings_, testing::ElementsAre(testing::HasSubstr("set offsets.topic.replication.factor=1 "),
                                              testing::HasSubstr("set transaction.state.log.replication.factor=1 ")));
  restart({{"offsets.topic.replication.factor", "1"},
           {"transaction.state.log.min.isr", "2"},
           {"transaction.state.log.replication.factor", "1"}});
  EXPECT_EQ(replicasFor(kGroup), 1U);
  EXPECT_EQ(replicasFor(kTransaction), 1U);
}

TEST_F(ImplicitCreation, TheDefaultFallsToOneReplicaOnlyIfNoBrokerCanJoin) {
  restart({});
  EXPECT_EQ(replicasFor(kTransaction), 1U);
  restart({}, /*hasControllerListener=*/true);
  EXPECT_EQ(replicasFor(kGroup), 0U);
  registerBroker(2);
  EXPECT_EQ(replicasFor(kGroup), 2U);
}

TEST_F(ImplicitCreation, RequestsWaitForAStalledControllerForASecondWhileTheWorkGoesOn) {
  restart({});
  worker_.hold = true;  // the metadata log cannot be synced
  protocol::MetadataRequest lookUp;
  lookUp.topics.emplace().emplace_back().name = "missing";
  const protocol::InitProducerIdRequest init{.transactionalId = std::nullopt};
  const auto metadata = serve(lookUp, /*version=*/4);
  const auto coordinator = serve(protocol::FindCoordinatorRequest{.key = "key"}, /*version=*/3);
  const auto producer = serve(init, /*version=*/4);
  loop_.advance(Millis(900));
  EXPECT_EQ(metadata->responses + coordinator->responses + producer->responses, 0);
  loop_.advance(Millis(101));
  ASSERT_EQ(metadata->responses, 1);
  EXPECT_EQ(metadata->response.topics.at(0).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(coordinator->response.errorCode, ErrorCode::CoordinatorNotAvailable);
  EXPECT_EQ(producer->response.errorCode, ErrorCode::CoordinatorLoadInProgress);
  EXPECT_EQ(serve(lookUp, /*version=*/4)->responses, 1) << "a retry should not wait for the same creation again";

  worker_.release();
  loop_.advance(Millis(100));
  EXPECT_NE(node_->context().image->topic("missing"), nullptr);
  EXPECT_NE(node_->context().image->topic("__consumer_offsets"), nullptr);
  EXPECT_EQ(responseTo(init, /*version=*/4).producerId, 0);
  EXPECT_EQ(metadata->responses + coordinator->responses + producer->responses, 3);
}

}  // namespace
}  // namespace klamm::broker
