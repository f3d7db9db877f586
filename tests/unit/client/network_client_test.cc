#include "unit/client/network_client_fixture.h"

namespace klamm::client {
namespace {

TEST_F(NetworkClientTest, UnknownNodeFailsWithoutConnecting) {
  send(77, "a");
  EXPECT_EQ(ended_, Ended{"a NETWORK_EXCEPTION"});
  EXPECT_TRUE(transport_.connections.empty());
}

TEST_F(NetworkClientTest, AnyNodeRequestSkipsUnreachableNode) {
  send(kAnyNode, "a");
  const auto first = transport_.last().to;
  transport_.last().drop(Error(ErrorCode::NetworkException, "refused"));
  EXPECT_TRUE(ended_.empty());
  ASSERT_EQ(transport_.connections.size(), 2U);
  EXPECT_NE(transport_.last().to, first);
  FakeConnection& connection = negotiate();
  connection.respond(connection.takeRequest(), MetadataResponse());
  EXPECT_EQ(ended_, Ended{"a ok"});
}

TEST_F(NetworkClientTest, TimeoutReportsCauseWhenNoNodeIsReachable) {
  send(kAnyNode, "a", std::chrono::seconds(3));
  std::size_t dropped = 0;
  for (int i = 0; i < 300 && ended_.empty(); ++i) {
    for (; dropped < transport_.connections.size(); ++dropped) {
      transport_.connections[dropped]->drop(Error(ErrorCode::NetworkException, "connecting: refused"));
    }
    loop_.advance(Millis(20));
  }
  EXPECT_EQ(ended_, Ended{"a REQUEST_TIMED_OUT"});
  EXPECT_NE(last_.message().find("connecting: refused"), std::string::npos);
  EXPECT_NE(client_->status(kAnyNode, Channel::General).lastFailure.message().find("refused"), std::string::npos);
  EXPECT_LT(transport_.connections.size(), 60U);  // the client should back off instead of spinning
}

TEST_F(NetworkClientTest, GivesUpWhenNoBootstrapNameCanBeResolvedInTime) {
  settings_.bootstrapResolveTimeout = std::chrono::seconds(3);
  SocketNetworkClient client(settings_, transport_, *random_, Log());
  std::vector<ErrorCode> ended;
  const auto send = [&] {
    client.send(kAnyNode, Channel::General, MetadataRequest(), {}, [&](Result<MetadataResponse> response) {
      ended.push_back(response ? ErrorCode::None : response.error().code());
    });
    loop_.runPosted();
  };
  send();
  const TimePoint begin = loop_.now();
  for (std::size_t dropped = 0; ended.empty() && loop_.now() < begin + std::chrono::seconds(10);
       loop_.advance(Millis(10))) {
    for (; dropped < transport_.connections.size(); ++dropped)
      transport_.connections[dropped]->drop(Error(ErrorCode::ResolveFailed, "boot: no address"));
  }
  EXPECT_GE(loop_.now(), begin + std::chrono::seconds(3));
  EXPECT_LT(loop_.now(), begin + std::chrono::seconds(5));
  send();
  EXPECT_EQ(ended, std::vector<ErrorCode>(2, ErrorCode::BootstrapResolutionFailed));
  client.shutDown();
  loop_.runPosted();
}

TEST(BootstrapNames, NeverFailOnceAnyNameResolves) {
  const TimePoint begin = TimePoint(std::chrono::hours(1));
  const Error reason(ErrorCode::ResolveFailed, "x: no address");
  BootstrapResolution names(2, std::chrono::seconds(1));
  names.onUnresolved(-1, begin, reason);
  names.onUnresolved(-1, begin + std::chrono::seconds(9), reason);
  EXPECT_FALSE(names.failure()) << "the other name has not been tried yet";
  names.onResolved();
  names.onUnresolved(-2, begin + std::chrono::seconds(9), reason);
  EXPECT_FALSE(names.failure());
}

TEST(BootstrapNames, NeverFailWithoutATimeout) {
  BootstrapResolution names(1, {});
  for (int hour = 0; hour < 9; ++hour)
    names.onUnresolved(-1, TimePoint(std::chrono::hours(hour)), ErrorCode::ResolveFailed);
  EXPECT_FALSE(names.failure());
}

TEST_F(NetworkClientTest, RebootstrapsWhenEveryKnownBrokerFails) {
  client_->retain({{.id = 1, .host = "one", .port = 1}});
  send(kAnyNode, "a");
  EXPECT_EQ(transport_.last().to.host, "one");
  transport_.last().drop(ErrorCode::NetworkException);
  EXPECT_EQ(transport_.last().to.host, "boot");
  FakeConnection& connection = negotiate();
  connection.respond(connection.takeRequest(), MetadataResponse());
  EXPECT_EQ(ended_, Ended{"a ok"});
}

TEST_F(NetworkClientTest, PrefersTheReadyConnectionWithTheFewestRequests) {
  send(1, "a");
  negotiate();
  send(2, "b");
  FakeConnection& secondBroker = negotiate();
  secondBroker.respond(secondBroker.takeRequest(), MetadataResponse());
  send(kAnyNode, "any");
  EXPECT_EQ(secondBroker.unread(), 1U);
}

/// Node 1 has a ready connection for general requests, and one for fetches.
class NodeHealthTest : public NetworkClientTest {
 protected:
  NodeHealthTest() {
    client_->retain({{.id = 1, .host = "one", .port = 1}, {.id = 2, .host = "two", .port = 2}});
    general_ = &open(Channel::General);
    fetch_ = &open(Channel::Fetch);
  }
  FakeConnection& open(Channel channel) {
    client_->connect(1, channel);
    loop_.runPosted();
    return negotiate();
  }
  void letFetchTimeOut() {
    client_->send(1, Channel::Fetch, MetadataRequest(), {.timeout = Millis(100)}, [](Result<MetadataResponse>) {});
    loop_.advance(Millis(101));
  }
  /// Sends a request, and lets node 1 refuse it.
  void refuse(NodeId node, ErrorCode code) {
    send(node, "refused");
    ASSERT_EQ(general_->unread(), 1U);
    MetadataResponse response;
    auto& topic = response.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().errorCode = code;
    general_->respond(general_->takeRequest(), response);
  }

  FakeConnection* general_;
  FakeConnection* fetch_;
};

TEST_F(NodeHealthTest, AConsumerUsesItsOpenConnectionsIfANewLoginIsRefused) {
  settings_.generalMaxIdle = std::chrono::seconds(10);
  const auto refuseNewConnection = [&](NodeId node, const char* name) {
    send(node, name);
    loop_.advance(std::chrono::seconds(1));
    transport_.last().close(Error(ErrorCode::SaslAuthenticationFailed).asFatal());
    loop_.runPosted();
  };
  general_->close(ErrorCode::Cancelled);
  loop_.advance(std::chrono::seconds(1));

  for (const NodeId node : {kAnyNode, 1}) {
    refuseNewConnection(node, "a");
    fetch_->respond(fetch_->takeRequest(), MetadataResponse());
  }
  refuseNewConnection(2, "b");
  EXPECT_EQ(ended_, (Ended{"a ok", "a ok", "b SASL_AUTHENTICATION_FAILED"}));
}

TEST_F(NodeHealthTest, AChangedAddressClosesEveryConnection) {
  send(1, "a");
  client_->learn({{.id = 1, .host = "one", .port = 1, .rack = "new"}});
  EXPECT_FALSE(general_->isClosed());
  client_->learn({{.id = 1, .host = "one", .port = 11}});
  loop_.runPosted();
  EXPECT_TRUE(general_->isClosed() && fetch_->isClosed());
  EXPECT_EQ(ended_, Ended{"a NETWORK_EXCEPTION"});
  send(1, "b");
  loop_.advance(Millis(60));
  EXPECT_EQ(transport_.last().to, (net::Endpoint{"one", 11}));
}

TEST_F(NodeHealthTest, ATimeoutOnOneConnectionMovesTheRequestsThatAnyNodeCanServe) {
  send(kAnyNode, "sent");
  for (const char* name : {"b", "c"}) send(1, name);
  send(kAnyNode, "unsent");
  letFetchTimeOut();
  EXPECT_EQ(ended_, Ended{"sent NETWORK_EXCEPTION"});
  EXPECT_FALSE(general_->isClosed()) << "the node may still answer the requests that only it can serve";
  send(kAnyNode, "later");
  ASSERT_EQ(transport_.last().to.host, "two");
  EXPECT_EQ(negotiate().unread(), 2U);
}

TEST_F(NodeHealthTest, ANodeThatAnswersAgainIsUsedAgain) {
  letFetchTimeOut();
  loop_.advance(Millis(60));
  open(Channel::Fetch);
  send(kAnyNode, "a");
  EXPECT_EQ(general_->unread(), 1U);
}

TEST_F(NodeHealthTest, AHandshakeAfterATimeoutDoesNotEndTheSearchForAnotherNode) {
  send(1, "stuck", Millis(100));
  loop_.advance(Millis(200));
  loop_.advance(Millis(200));
  open(Channel::General);
  send(kAnyNode, "a");
  ASSERT_EQ(transport_.last().to.host, "two");
  FakeConnection& secondBroker = negotiate();
  for (const char* name : {"b", "c", "d"}) send(kAnyNode, name);
  EXPECT_EQ(secondBroker.unread(), 3U);
}

TEST_F(NodeHealthTest, ACallForAnyNodeDoesNotWaitForANodeThatReconnectsAfterATimeout) {
  send(1, "stuck", Millis(100));
  loop_.advance(Millis(200));
  loop_.advance(Millis(200));
  open(Channel::Coordinator);
  send(1, "stuck again");
  send(kAnyNode, "a");
  ASSERT_EQ(transport_.last().to.host, "two");
  EXPECT_EQ(negotiate().unread(), 1U);
}

TEST_F(NodeHealthTest, ANodeThatRefusesIsLeftOnceAnotherHasAnswered) {
  for (int i = 0; i < 3; ++i) refuse(kAnyNode, ErrorCode::LeaderNotAvailable);
  ASSERT_EQ(transport_.last().to.host, "two");
  FakeConnection& secondBroker = negotiate();
  for (const char* name : {"a", "b"}) send(kAnyNode, name);
  EXPECT_EQ(secondBroker.unread(), 2U);
  loop_.advance(Millis(1));
  for (int i = 0; i < 2; ++i) secondBroker.respond(secondBroker.takeRequest(), MetadataResponse());
  loop_.advance(std::chrono::minutes(1));
  for (const char* name : {"c", "d"}) send(kAnyNode, name);
  EXPECT_EQ(general_->unread(), 1U) << "an old refusal should not count";
}

TEST_F(NodeHealthTest, OnlyALeaderThatMayBeCutOffIsAvoided) {
  refuse(1, ErrorCode::NotLeaderOrFollower);
  refuse(kAnyNode, ErrorCode::TopicAuthorizationFailed);
  refuse(1, ErrorCode::NotEnoughReplicas);
  EXPECT_EQ(transport_.last().to.host, "one");
  send(kAnyNode, "a");
  EXPECT_EQ(transport_.last().to.host, "two");
}

TEST_F(NetworkClientTest, KeepsConnectionToRemovedBrokerWhileRequestsAreInFlight) {
  client_->retain({*client_->node(1), *client_->node(2)});
  send(1, "a");
  send(2, "idle");
  FakeConnection& secondBroker = negotiate();
  secondBroker.respond(secondBroker.takeRequest(), MetadataResponse());
  FakeConnection& firstBroker = *transport_.connections.front();
  firstBroker.open();
  firstBroker.respond(firstBroker.takeRequest(), versionsOf({{3, 0, 13}}));
  client_->retain({{.id = 3, .host = "three", .port = 3}});
  loop_.runPosted();
  EXPECT_TRUE(secondBroker.isClosed());
  EXPECT_FALSE(firstBroker.isClosed());
  EXPECT_EQ(client_->node(1), std::nullopt);
  client_->shutDown();
  EXPECT_EQ(ended_, (Ended{"idle ok", "a CLOSED"}));
}

TEST_F(NetworkClientTest, RequestsStayOnOneConnectionWhenMetadataBrieflyOmitsTheBroker) {
  const std::vector<Node> nodes = {*client_->node(1), *client_->node(2)};
  client_->retain(nodes);
  for (const bool expectsResponse : {true, false}) {
    const NodeId id = expectsResponse ? 1 : 2;
    const CallOptions options{.timeout = Millis(30'000), .expectsResponse = expectsResponse};
    sendWith(id, "a", options);
    FakeConnection& connection = negotiate();
    for (int i = 0; i < 2; ++i) client_->retain({{.id = 3, .host = "three", .port = 3}});
    loop_.runPosted();
    client_->learn(nodes);
    client_->retain(nodes);
    sendWith(id, "b", options);
    EXPECT_EQ(connection.unread(), 2U) << id;
  }
}

TEST_F(NetworkClientTest, AnOmittedCoordinatorKeepsItsConnectionUnlessItMoves) {
  const Node coordinator = *client_->node(1);
  client_->retain({coordinator, *client_->node(2)});
  client_->send(1, Channel::Coordinator, MetadataRequest(), {}, [](Result<MetadataResponse>) {});
  loop_.runPosted();
  client_->retain({*client_->node(2)});
  FakeConnection& connection = negotiate();
  client_->learnCoordinator(coordinator);
  loop_.runPosted();
  EXPECT_EQ(client_->status(1, Channel::Coordinator).inFlight, 1U);
  EXPECT_TRUE(client_->version(1, protocol::ApiKey::Metadata));
  client_->retain({coordinator, *client_->node(2)});
  client_->retain({*client_->node(2)});
  client_->learn({{.id = 1, .host = "moved", .port = 1}});
  EXPECT_TRUE(connection.isClosed());
}

TEST_F(NetworkClientTest, FailsQueuedRequestsForRemovedBroker) {
  client_->retain({*client_->node(1), *client_->node(2)});
  send(1, "refused");
  transport_.last().drop(Error(ErrorCode::NetworkException, "refused"));
  send(1, "waiting");  // waits for the back-off to end
  client_->retain({{.id = 2, .host = "two", .port = 2}});
  loop_.advance(Millis(1100));
  EXPECT_EQ(ended_, (Ended{"refused NETWORK_EXCEPTION", "waiting NETWORK_EXCEPTION"}));
}

TEST_F(NetworkClientTest, AnyNodeRequestIsReroutedWhenItsBrokerIsRemoved) {
  settings_.rebootstrap = false;
  client_->retain({{.id = 1, .host = "one", .port = 1}});
  send(1, "refused");
  transport_.last().drop(Error(ErrorCode::NetworkException, "refused"));
  client_->learn({{.id = 2, .host = "two", .port = 2}});
  send(2, "also refused");
  transport_.last().drop(Error(ErrorCode::NetworkException, "refused"));
  const std::size_t attempts = transport_.connections.size();
  send(kAnyNode, "any");
  client_->learn({{.id = 3, .host = "three", .port = 3}});
  client_->retain({{.id = 3, .host = "three", .port = 3}});
  loop_.advance(Millis(1100));
  ASSERT_GT(transport_.connections.size(), attempts);
  EXPECT_EQ(transport_.last().to.host, "three");
  FakeConnection& connection = negotiate();
  connection.respond(connection.takeRequest(), MetadataResponse());
  EXPECT_EQ(ended_.back(), "any ok");
}

/// Records how much of its response it has seen.
class PrefixRecordingCall final : public TypedCall<MetadataRequest> {
 public:
  explicit PrefixRecordingCall(std::vector<std::string>& shown)
      : TypedCall(CallOptions(), [](Result<MetadataResponse>) {}), shown_(shown) {}
  [[nodiscard]] Result<const MetadataRequest*> request(std::int16_t) override { return &request_; }
  void onResponseBegun(BytesView front, std::int16_t version) override {
    shown_.push_back(std::to_string(front.size()) + " v" + std::to_string(version));
  }

 private:
  MetadataRequest request_;
  std::vector<std::string>& shown_;
};

TEST_F(NetworkClientTest, IgnoresInvalidNodeAddress) {
  for (const Node& odd : {Node{.id = 1, .host = "", .port = 1}, Node{.id = 1, .host = "one", .port = 99999},
                          Node{.id = 1, .host = "one", .port = 0}, Node{.id = 9, .host = "", .port = -1}}) {
    client_->learn({odd});
    EXPECT_EQ(client_->node(1)->host, "one");
    EXPECT_EQ(client_->node(1)->port, 1);
    EXPECT_FALSE(client_->node(9));
  }
}

TEST_F(NetworkClientTest, PassesPartialResponseOnlyToOldestMatchingCall) {
  std::vector<std::string> shown;
  client_->submit(1, Channel::General, std::make_unique<PrefixRecordingCall>(shown));
  send(1, "b");
  transport_.last().open();
  const std::vector<std::byte> front(300);
  transport_.last().begin(front);  // part of the ApiVersions response
  transport_.last().respond(transport_.last().takeRequest(), versionsOf({{3, 0, 9}}));
  FakeConnection& connection = transport_.last();
  const auto first = connection.takeRequest();
  const auto begin = [&](std::int32_t id, std::size_t size) {
    std::vector<std::byte> bytes(size);
    storeBigEndian(bytes.data(), id);
    connection.begin(bytes);
  };
  begin(first.header.correlationId, 100);
  begin(first.header.correlationId, 200);
  begin(first.header.correlationId + 1, 300);
  begin(-1, 300);
  connection.begin(BytesView(front).first(3));
  EXPECT_EQ(shown, (Ended{"100 v9", "200 v9"}));
  connection.respond(first, MetadataResponse());
  begin(first.header.correlationId, 400);
  EXPECT_EQ(shown.size(), 2U);
  EXPECT_FALSE(connection.isClosed());
}

/// Runs an action between two steps of a call, as another thread might.
class InterruptingRandom final : public Random {
 public:
  std::function<void()> interrupt;
  std::uint64_t next() noexcept override {
    if (const auto now = std::exchange(interrupt, nullptr)) now();
    return 0;
  }
};

TEST_F(NetworkClientTest, AnyNodeRequestIsReroutedWhenChosenNodeIsRemovedConcurrently) {
  InterruptingRandom random;
  SocketNetworkClient client(settings_, transport_, random, Log());
  random.interrupt = [&client] {  // the first metadata replaces the bootstrap address
    client.learn({{.id = 1, .host = "one", .port = 1}});
    client.retain({{.id = 1, .host = "one", .port = 1}});
  };
  std::string ended = "no";
  client.send(kAnyNode, Channel::General, MetadataRequest(), {}, [&ended](const Result<MetadataResponse>& response) {
    ended = response ? "ok" : std::string(errorName(response.error().code()));
  });
  loop_.runPosted();
  EXPECT_EQ(ended, "no");
  ASSERT_EQ(transport_.connections.size(), 1U);
  EXPECT_EQ(transport_.last().to, (net::Endpoint{"one", 1}));
  negotiate();
  transport_.last().respond(transport_.last().takeRequest(), MetadataResponse());
  EXPECT_EQ(ended, "ok");
  client.shutDown();
  loop_.runPosted();
}

TEST_F(NetworkClientTest, MetadataWithoutAValidAddressKeepsTheKnownNodes) {
  settings_.rebootstrap = false;
  client_->learn({{.id = 7, .host = "", .port = 0}});
  client_->retain({{.id = 7, .host = "", .port = 0}});
  send(kAnyNode, "a");
  ASSERT_EQ(transport_.connections.size(), 1U);
  negotiate();
  transport_.last().respond(transport_.last().takeRequest(), MetadataResponse());
  EXPECT_EQ(ended_, Ended{"a ok"});
}

TEST_F(NetworkClientTest, ShutdownFailsPendingRequestsAndRejectsNewOnes) {
  for (const char* name : {"a", "b", "c", "d"}) send(1, name);
  FakeConnection& connection = negotiate();
  send(2, "waiting");
  client_->shutDown();
  EXPECT_EQ(ended_, (Ended{"a CLOSED", "b CLOSED", "c CLOSED", "d CLOSED", "waiting CLOSED"}));
  EXPECT_TRUE(connection.isClosed());
  send(1, "late");
  send(kAnyNode, "later");
  EXPECT_EQ(ended_.size(), 7U);
  EXPECT_EQ(ended_.back(), "later CLOSED");
}

TEST_F(NetworkClientTest, KeepsANodeThatWasNeverListedUntilItFails) {
  const std::vector<Node> listed = {{.id = 1, .host = "one", .port = 1}};
  client_->connect(2, Channel::Coordinator);
  loop_.runPosted();
  FakeConnection& coordinator = negotiate();
  client_->retain(listed);
  EXPECT_TRUE(client_->node(2));
  EXPECT_FALSE(coordinator.isClosed());
  coordinator.drop(ErrorCode::NetworkException);
  client_->retain(listed);
  EXPECT_FALSE(client_->node(2));
}

TEST_F(NetworkClientTest, ACallForAnyNodeLeavesOneThatThrottlesOnceAnotherIsReady) {
  send(1, "a");
  FakeConnection& firstBroker = negotiate();
  firstBroker.respond(firstBroker.takeRequest(), MetadataResponse{.throttleTimeMs = 40'000});
  send(kAnyNode, "b");
  ASSERT_NE(transport_.last().to.host, "one");
  FakeConnection& spare = negotiate();
  send(kAnyNode, "c");
  EXPECT_EQ(spare.unread(), 1U);
}

TEST_F(NodeHealthTest, OnlyTheLossOfAllConnectionsCountsAsARebootstrap) {
  int rebootstraps = 0;
  client_->onRebootstrap([&] { ++rebootstraps; });
  general_->drop(ErrorCode::NetworkException);
  send(1, "refused");
  loop_.advance(Millis(100));
  transport_.last().drop(ErrorCode::NetworkException);
  for (const int expected : {0, 1}) {
    if (expected == 1) fetch_->drop(ErrorCode::NetworkException);
    client_->retain({{.id = 1, .host = "one", .port = 1}});
    send(kAnyNode, "any");
    EXPECT_EQ(rebootstraps, expected);
  }
}

TEST_F(NetworkClientTest, ARequestThatOutlastsTheIdleTimeCausesNoBusyLoop) {
  settings_.connectionsMaxIdle = Millis(1000);
  send(1, "a");
  negotiate();
  loop_.advance(Millis(1100));
  EXPECT_GT(loop_.nextTimer() - loop_.now(), Millis(10));
}

TEST_F(NetworkClientTest, ACallForAnyNodeTakesTheFirstConnectionThatIsReady) {
  send(1, "frozen");
  send(kAnyNode, "any");
  client_->connect(2, Channel::General);
  loop_.runPosted();
  EXPECT_EQ(negotiate().unread(), 1U);
}

TEST_F(NetworkClientTest, ACallForAnyNodePrefersANodeThatServesFetches) {
  for (NodeId id = 3; id < 50; ++id) client_->learn({{.id = id, .host = "other", .port = id}});
  client_->connect(2, Channel::Fetch);
  loop_.runPosted();
  negotiate();
  send(kAnyNode, "any");
  EXPECT_EQ(transport_.last().to, (net::Endpoint{"two", 2}));
}

TEST_F(NodeHealthTest, ClosingOneExtraConnectionKeepsTheOthers) {
  client_->connect(1, Channel::Coordinator);
  loop_.runPosted();
  transport_.last().drop(ErrorCode::NetworkException);
  const FakeConnection& kept = open(channelOf(1, Channel::General));
  const FakeConnection& closed = open(channelOf(2, Channel::General));
  client_->disconnect(1, channelOf(2, Channel::General), ErrorCode::Cancelled);
  loop_.runPosted();
  EXPECT_TRUE(closed.isClosed());
  EXPECT_FALSE(kept.isClosed());
}

TEST_F(NodeHealthTest, ACoordinatorKeepsAnAddressThatTheMetadataDoesNotList) {
  client_->learnCoordinator({.id = 1, .host = "alias", .port = 1});
  FakeConnection& coordinator = open(Channel::Coordinator);
  EXPECT_EQ(coordinator.to, (net::Endpoint{"alias", 1}));
  client_->learn({{.id = 1, .host = "one", .port = 1}});
  loop_.runPosted();
  EXPECT_FALSE(coordinator.isClosed() || general_->isClosed());
}

}  // namespace
}  // namespace klamm::client
