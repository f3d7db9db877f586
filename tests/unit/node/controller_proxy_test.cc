#include "node/controller_proxy.h"

#include <gtest/gtest.h>

#include "protocol/18_api_versions.h"
#include "server/standard_authorizer.h"
#include "support/fakes/fake_transport.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_disk.h"

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;

/// Voters that vote for node 1 but never fetch from it.
class PassiveVoters final : public raft::QuorumNetwork {
 public:
  explicit PassiveVoters(net::Loop& loop) : loop_(loop) {}
  void send(std::int32_t, const raft::Request& request, Done done) override {
    if (std::holds_alternative<raft::VoteRequest>(request))
      loop_.post([done = std::move(done)] { done(raft::VoteResponse{.isGranted = true}); });
  }

 private:
  net::Loop& loop_;
};

/// Node 1 leads the quorum of nodes 1, 2 and 3 until node 2 takes over.
class ControllerProxyTest : public ::testing::Test {
 protected:
  ControllerProxyTest() {
    raft::MetadataLog::Options how;
    how.disk = &disk_;
    how.directory = "/data/__cluster_metadata-0";
    for (std::uint16_t id = 1; id <= 3; ++id) how.voters.push_back({.id = id, .listeners = {{"C", "localhost", id}}});
    how.clock = &loop_.clock();
    how.worker = &worker_;
    metadata_ = raft::MetadataLog::open(how).value();
    raft::RaftDriver::Options options;
    options.core.self.id = 1;
    options.loop = &loop_;
    options.worker = &worker_;
    options.random = random_.get();
    options.network = &electorate_;
    raft_ = raft::RaftDriver::open(options, *metadata_).value();
    controller_ = std::make_unique<controller::QuorumController>(
        controller::QuorumController::Options{
            .nodeId = 1, .config = &config_, .clock = &loop_.clock(), .random = random_.get(), .log = {}},
        *metadata_, *raft_);
    EXPECT_TRUE(controller_->join());
    for (int i = 0; i < 100 && !controller_->isActive(); ++i) loop_.advance(50ms);
    EXPECT_TRUE(controller_->isActive());
    channel_ = std::make_unique<ControllerChannel>(ControllerChannel::Options{
        {.transport = &transport_, .random = random_.get(), .nodeId = 1, .clusterId = "cluster"}});
    channel_->attach(*raft_);
    proxy_ =
        std::make_unique<ControllerProxy>(*controller_, *raft_, *channel_, loop_,
                                          [this]() -> const image::ClusterImage& { return *controller_->image(); });
  }
  void alterDefaults() {
    protocol::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resourceType = static_cast<std::int8_t>(image::ConfigResourceType::Broker);
    auto& config = resource.configs.emplace_back();
    config.name = "log.retention.ms";
    config.value = "1000";
    proxy_->incrementalAlterConfigs(std::move(request),
                                    [this](const protocol::IncrementalAlterConfigsResponse& response) {
                                      result_ = response.responses.at(0).errorCode;
                                    });
  }
  /// Forwards a client's request to node 2, which serves `apis`. Its handler on this node rejects the request.
  test::FakeConnection& forwardTo(std::initializer_list<protocol::ApiKey> apis) {
    using Request = protocol::UnregisterBrokerRequest;
    loseLeadership();
    const auto serve = [](const server::RequestContext&, Request, controller::Done<Request::Response> done) {
      done({.errorCode = ErrorCode::PolicyViolation});
    };
    proxy_->forward(RequestOrigin<Request>{.client = client_, .serveAsBroker = serve}, Request(),
                    [this](const Request::Response& response) { result_ = response.errorCode; });
    loop_.runPosted();
    test::FakeConnection& connection = transport_.last();
    connection.open();
    protocol::ApiVersionsResponse versions;
    for (const protocol::ApiKey api : apis) versions.apiKeys.push_back({static_cast<std::int16_t>(api), 0, 0});
    connection.respond(connection.takeRequest(), versions);
    return connection;
  }
  void loseLeadership() {
    raft_->serve(raft::BeginEpochRequest{.leadership = {2, raft_->core().epoch() + 1}},
                 [](const raft::EpochResponse&) {});
    loop_.runPosted();
    ASSERT_FALSE(controller_->isActive());
  }

  klamm::test::VirtualLoop loop_{klamm::test::VirtualLoop::Realistic};
  klamm::test::FakeTransport transport_{loop_};
  test::MemoryDisk disk_;
  test::LoopExecutor worker_{loop_};
  config::BrokerConfig config_;
  std::unique_ptr<Random> random_ = seededRandom(3);
  PassiveVoters electorate_{loop_};
  std::unique_ptr<raft::MetadataLog> metadata_;
  std::unique_ptr<raft::RaftDriver> raft_;
  std::unique_ptr<controller::QuorumController> controller_;
  std::unique_ptr<ControllerChannel> channel_;
  std::unique_ptr<ControllerProxy> proxy_;
  server::RequestContext client_{.principal = {"User", "alice"},
                                 .remote = {"::1", 5000},
                                 .clientId = "shop",
                                 .api = protocol::ApiKey::UnregisterBroker};
  std::optional<ErrorCode> result_;
};

TEST_F(ControllerProxyTest, RetriesAnUncommittedRequestOnTheNextController) {
  alterDefaults();
  EXPECT_EQ(result_, std::nullopt);
  loseLeadership();
  loop_.advance(50ms);
  EXPECT_EQ(result_, std::nullopt) << "the client should not see the controller change";
  ASSERT_FALSE(transport_.connections.empty());
  EXPECT_EQ(transport_.last().to.port, 2);
  loop_.advance(40s);
  EXPECT_EQ(result_, ErrorCode::RequestTimedOut);
}

TEST_F(ControllerProxyTest, RetriesAnElectionWhoseVersionHasErrorsOnlyForPartitions) {
  using Request = protocol::ElectLeadersRequest;
  const RequestOrigin<Request> origin{
      .client = client_,
      .serveAsController = [](const server::RequestContext&, Request, controller::Done<Request::Response> done) {
        Request::Response response;
        response.replicaElectionResults.emplace_back().partitionResult.push_back({0, ErrorCode::NotController});
        done(std::move(response));
      }};
  proxy_->forward(origin, Request{.timeoutMs = 1000}, [this](const Request::Response& response) {
    EXPECT_TRUE(protocol::encodeToBuffer(response, /*version=*/0));
    result_ = response.replicaElectionResults.at(0).partitionResult.at(0).errorCode;
  });
  EXPECT_EQ(result_, std::nullopt);
  loop_.advance(2s);
  EXPECT_EQ(result_, ErrorCode::RequestTimedOut);
}

TEST_F(ControllerProxyTest, ForwardsCreateTopicsEvenWithAZeroTimeout) {
  loseLeadership();
  protocol::CreateTopicsRequest request;
  request.topics.emplace_back().name = "orders";
  request.timeoutMs = 0;
  proxy_->createTopics(std::move(request), [this](const protocol::CreateTopicsResponse& response) {
    result_ = response.topics.at(0).errorCode;
  });
  loop_.runPosted();
  EXPECT_EQ(result_, std::nullopt);
  ASSERT_FALSE(transport_.connections.empty());
  EXPECT_EQ(transport_.last().to.port, 2);
}

TEST_F(ControllerProxyTest, ResendsAnEnvelopeUntilTheControllerIsActive) {
  test::FakeConnection& connection = forwardTo({protocol::ApiKey::Envelope});
  connection.respond(connection.takeRequest(), protocol::EnvelopeResponse{.errorCode = ErrorCode::NotController});
  loop_.advance(50ms);
  const protocol::RequestFrame sent = connection.takeRequest();
  const auto inner =
      server::unwrapRequest({}, protocol::decode<protocol::EnvelopeRequest>(sent.body, /*version=*/0).value());
  EXPECT_EQ(inner.value().context.principal, client_.principal);
  EXPECT_EQ(inner->context.remote.host, "0:0:0:0:0:0:0:1");
  EXPECT_EQ(inner->context.clientId, "shop");
  const protocol::UnregisterBrokerResponse response{.errorCode = ErrorCode::BrokerIdNotRegistered};
  connection.respond(sent, server::wrapResponse(client_, protocol::asMessage(response)).value());
  EXPECT_EQ(result_, ErrorCode::BrokerIdNotRegistered);
}

TEST_F(ControllerProxyTest, ANewLeaderAuthorizesNothingBeforeItKnowsTheLatestAcls) {
  using Request = protocol::UnregisterBrokerRequest;
  server::StandardAuthorizer authorizer({}, {});
  authorizer.load(controller_->image());
  client_.authorizer = &authorizer;
  const RequestOrigin<Request> origin{
      .client = client_,
      .serveAsController = [](const server::RequestContext&, Request, controller::Done<Request::Response>) {
        ADD_FAILURE() << "nothing has committed yet";
      }};
  proxy_->forward(origin, Request(), [](const Request::Response&) {});
  loop_.advance(100ms);
}

TEST_F(ControllerProxyTest, RunsTheHandlerItselfIfTheControllerHasNoEnvelope) {
  forwardTo({protocol::ApiKey::UnregisterBroker});
  EXPECT_EQ(result_, ErrorCode::PolicyViolation);
}

TEST_F(ControllerProxyTest, AnIsrChangeDoesNotWaitForAClientsRequest) {
  test::FakeConnection& forwarding = forwardTo({protocol::ApiKey::Envelope, protocol::ApiKey::AlterPartition});
  proxy_->alterPartition({}, [](const protocol::AlterPartitionResponse&) {});
  loop_.runPosted();
  EXPECT_NE(&transport_.last(), &forwarding);
  EXPECT_EQ(transport_.last().to.port, 2);
}

TEST_F(ControllerProxyTest, RunsNoCallbacksAfterDestruction) {
  loseLeadership();
  bool isNotified = false;
  proxy_->describeQuorum([&isNotified](const controller::QuorumDescription&) { isNotified = true; });
  loop_.runPosted();
  proxy_.reset();  // as in a killed node, the connections close last
  channel_->close();
  loop_.runPosted();
  EXPECT_FALSE(isNotified);
}

}  // namespace
}  // namespace klamm::broker
