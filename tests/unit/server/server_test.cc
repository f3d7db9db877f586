#include "server/server.h"

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "protocol/12_heartbeat.h"
#include "protocol/18_api_versions.h"
#include "protocol/frame.h"
#include "server/api_versions.h"
#include "support/fakes/fake_transport.h"

namespace klamm::broker::server {
namespace {

using protocol::ApiKey;

/// Requests that the test responds to later.
std::vector<ResponseSlot> parked;
int served = 0;

/// Responds to ApiVersions at once, rejects the body of LeaveGroup, and parks the other requests.
void runTestHandler(const HandlerEntry& handler, const RequestContext& request, const Buffer&,
                    const std::shared_ptr<FrameTarget>& target) {
  ResponseSlot slot(target);
  if (handler.api == ApiKey::LeaveGroup) {
    slot.close(Error(ErrorCode::InvalidRequest, "LeaveGroupRequest v0: groupId: byte 4: the frame ends"));
    return;
  }
  ++served;
  if (handler.api == ApiKey::ApiVersions)
    slot.respond(protocol::ApiVersionsResponse{}, request.apiVersion);
  else
    parked.push_back(std::move(slot));
}

constexpr HandlerEntry kProduce{ApiKey::Produce};
constexpr HandlerEntry kHeartbeat{ApiKey::Heartbeat};
constexpr HandlerEntry kLeave{ApiKey::LeaveGroup};
constexpr HandlerEntry kApiVersions{ApiKey::ApiVersions};
constexpr const HandlerEntry* kEntries[] = {&kProduce, &kHeartbeat, &kLeave, &kApiVersions};

class ServerTest : public testing::Test {
 protected:
  ServerTest() {
    parked.clear();
    served = 0;
    options_.listeners.push_back({"PLAINTEXT", SecurityProtocol::Plaintext, {"127.0.0.1"}});
  }
  ~ServerTest() override { parked.clear(); }
  Server& server() {
    if (!server_) {
      server_ = std::make_unique<Server>(transport_, HandlerTable{kEntries}, runTestHandler, options_, log_);
      EXPECT_TRUE(server_->bind());
      EXPECT_TRUE(server_->start());
    }
    return *server_;
  }
  std::shared_ptr<test::AcceptedConnection> client(const std::string& ip = "10.0.0.1") {
    server();
    return transport_.connectFrom(ip);
  }
  static Buffer frame(ApiKey api, std::int16_t version, std::int32_t correlation, bool cut = false) {
    std::vector<std::byte> bytes;
    ByteWriter writer(bytes);
    writer.write(static_cast<std::int16_t>(api));
    writer.write(version);
    writer.write(correlation);
    writer.write(std::int16_t{-1});
    if (api == ApiKey::ApiVersions && version >= 3) writer.write(std::int8_t{0});  // no tagged fields
    if (cut) bytes.resize(bytes.size() - 3);
    return Buffer::adopt(std::move(bytes));
  }
  static Buffer heartbeat(std::int32_t correlation) { return frame(ApiKey::Heartbeat, /*version=*/0, correlation); }
  static Buffer apiVersionsFrom(std::string_view clientId) {
    const Buffer anonymous = frame(ApiKey::ApiVersions, /*version=*/0, 1);
    std::vector<std::byte> bytes(anonymous.data(), anonymous.data() + anonymous.size() - 2);
    bytes.insert(bytes.end(), {std::byte{0}, static_cast<std::byte>(clientId.size())});
    for (const char c : clientId) bytes.push_back(static_cast<std::byte>(c));
    return Buffer::adopt(std::move(bytes));
  }
  /// Returns whether a new connection gets a response.
  bool isServed(std::string_view clientId, const std::string& ip = "10.0.0.1") {
    const auto connection = client(ip);
    if (connection == nullptr) return false;
    connection->receive(apiVersionsFrom(clientId));
    loop_.runPosted();
    kept_.push_back(connection);
    return !connection->isClosed() && connection->sent.size() == 1;
  }
  static std::int32_t correlationOf(const BufferChain& sent) {
    return loadBigEndian<std::int32_t>(std::get<Buffer>(sent.parts().front()).data() + 4);
  }
  void respond() {
    ResponseSlot slot = std::move(parked.front());
    parked.erase(parked.begin());
    slot.respond(protocol::HeartbeatResponse{}, /*version=*/0);
    loop_.runPosted();
  }

  test::VirtualLoop loop_{test::VirtualLoop::Realistic};
  test::FakeTransport transport_{loop_};
  Server::Options options_;
  std::vector<std::string> lines_;
  Log all_{[this](LogLevel, std::string_view line) { lines_.emplace_back(line); }};
  Log log_ = limitLines(all_, loop_.clock(), {.perClient = 20, .others = 50});
  std::vector<std::shared_ptr<test::AcceptedConnection>> kept_;
  std::unique_ptr<Server> server_;
};

TEST_F(ServerTest, ALoginMustEndInTimeHoweverBusyItsConnectionIs) {
  options_.listeners.front().protocol = SecurityProtocol::SaslPlaintext;
  const auto connection = client();
  for (int second = 0; second < 36 && !connection->isClosed(); ++second) {
    connection->receive(frame(ApiKey::ApiVersions, /*version=*/99, second));  // the one request that may be repeated
    loop_.advance(std::chrono::seconds(1));
  }
  EXPECT_TRUE(connection->isClosed());
  EXPECT_GE(connection->sent.size(), 30U);
}

TEST_F(ServerTest, ThePrivateApiIsUnsupportedByDefault) {
  const auto connection = client();
  connection->receive(frame(protocol::kPrivateApiKey, /*version=*/0, 1));
  EXPECT_TRUE(connection->isClosed());
  EXPECT_TRUE(connection->sent.empty());
}

TEST_F(ServerTest, ServesTheRequestsOfAConnectionOneByOneInOrder) {
  const auto connection = client();
  for (int i = 1; i <= 3; ++i) connection->receive(heartbeat(i));
  EXPECT_EQ(served, 1) << "the second request should wait for the first response";
  EXPECT_TRUE(connection->isPaused());
  for (int i = 1; i <= 3; ++i) respond();
  ASSERT_EQ(connection->sent.size(), 3U);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(correlationOf(connection->sent[static_cast<std::size_t>(i)]), i + 1);
  EXPECT_FALSE(connection->isPaused());
}

TEST_F(ServerTest, ProduceRequestsOverlapButResponsesAndOtherRequestsStayInOrder) {
  const auto connection = client();
  for (int i = 1; i <= 3; ++i) connection->receive(frame(ApiKey::Produce, /*version=*/3, i));
  connection->receive(frame(ApiKey::ApiVersions, /*version=*/0, 4));
  parked.reserve(3);
  for (std::size_t i = 0; i < 2; ++i) {
    ASSERT_EQ(parked.size(), i + 1);
    parked[i].admitNextProduce();
    loop_.runPosted();
  }
  parked.at(2).respond(protocol::HeartbeatResponse{}, /*version=*/0);
  loop_.runPosted();
  EXPECT_TRUE(connection->sent.empty());
  respond();
  EXPECT_EQ(served, 3);
  parked.front().skipResponse();
  loop_.runPosted();
  std::vector<std::int32_t> order;
  for (const BufferChain& sent : connection->sent) order.push_back(correlationOf(sent));
  EXPECT_EQ(order, (std::vector{1, 3, 4}));
  EXPECT_FALSE(connection->isPaused());
}

TEST_F(ServerTest, AThrottledProduceStopsTheOverlapButNotTheResponses) {
  const auto connection = client();
  parked.reserve(3);
  for (int i = 1; i <= 3; ++i) connection->receive(frame(ApiKey::Produce, /*version=*/3, i));
  parked.at(0).admitNextProduce();
  loop_.runPosted();
  parked.at(1).throttle(Millis(500));
  parked.at(1).admitNextProduce();
  parked.at(0).throttle(Millis(100));
  respond();
  respond();
  EXPECT_EQ(connection->sent.size(), 2U);
  loop_.advance(Millis(499));
  EXPECT_EQ(served, 2);
  loop_.advance(Millis(1));
  EXPECT_EQ(served, 3);
}

TEST_F(ServerTest, AHalfClosedConnectionStaysOpenUntilItsProduceCompletes) {
  const auto connection = client();
  connection->receive(frame(ApiKey::Produce, /*version=*/3, 1));
  parked.back().admitNextProduce();
  connection->handler->onPeerEnded(*connection);
  EXPECT_TRUE(connection->isPaused());
  respond();
  EXPECT_EQ(connection->sent.size(), 1U);
  connection->handler->onPeerEnded(*connection);
  EXPECT_FALSE(connection->isPaused());
}

TEST_F(ServerTest, AtMostSixteenProduceRequestsOverlap) {
  const auto connection = client();
  parked.reserve(20);
  for (int i = 1; i <= 20; ++i) {
    connection->receive(frame(ApiKey::Produce, /*version=*/3, i));
    parked.back().admitNextProduce();
    loop_.runPosted();
  }
  EXPECT_EQ(served, 16);
  respond();
  EXPECT_EQ(served, 17);
}

TEST_F(ServerTest, DoesNotPauseReadingForImmediateResponses) {
  const auto connection = client();
  for (int i = 1; i <= 3; ++i) connection->receive(frame(ApiKey::ApiVersions, /*version=*/0, i));
  EXPECT_EQ(connection->sent.size(), 3U);
  EXPECT_FALSE(connection->isPaused());
}

TEST_F(ServerTest, ClosesAConnectionWhoseRequestWasDropped) {
  const auto connection = client();
  connection->receive(heartbeat(1));
  parked.clear();
  EXPECT_TRUE(connection->isClosed());
}

TEST_F(ServerTest, DropsAResponseToAClosedConnection) {
  const auto connection = client();
  connection->receive(heartbeat(1));
  connection->close(Error(ErrorCode::NetworkException, "the peer closed the connection"));
  loop_.runPosted();
  EXPECT_EQ(server().connectionCount(), 0U);
  respond();
  EXPECT_TRUE(connection->sent.empty());
}

TEST_F(ServerTest, ToleratesAResponseAfterTheServerIsDestroyed) {
  const auto connection = client();
  connection->receive(heartbeat(1));
  server_.reset();
  loop_.runPosted();
  EXPECT_TRUE(connection->isClosed());
  respond();
}

TEST_F(ServerTest, ClosesAndLogsOnceOnUnknownUnsupportedOrTruncatedRequests) {
  for (const Buffer& bad :
       {frame(static_cast<ApiKey>(999), /*version=*/0, 1), frame(static_cast<ApiKey>(-1), /*version=*/0, 1),
        frame(ApiKey::Produce, /*version=*/9, 1), frame(ApiKey::Heartbeat, /*version=*/99, 1),
        frame(ApiKey::Heartbeat, -1, 1), frame(ApiKey::Heartbeat, /*version=*/0, 1, /*cut=*/true), Buffer(),
        frame(ApiKey::LeaveGroup, /*version=*/0, 1)}) {
    lines_.clear();
    const auto connection = client();
    connection->receive(bad);
    loop_.runPosted();
    EXPECT_TRUE(connection->isClosed());
    EXPECT_TRUE(connection->sent.empty());
    ASSERT_EQ(lines_.size(), 1U);
    EXPECT_NE(lines_[0].find("closed connection from 10.0.0.1 on listener PLAINTEXT: "), std::string::npos)
        << lines_[0];
    loop_.jump(std::chrono::seconds(2));
  }
  EXPECT_EQ(served, 0);
}

TEST_F(ServerTest, AnUnsupportedApiVersionsRequestGetsAVersion0ResponseWithTheSupportedRange) {
  const auto connection = client();
  connection->receive(frame(ApiKey::ApiVersions, /*version=*/99, 7));
  ASSERT_EQ(connection->sent.size(), 1U);
  EXPECT_EQ(correlationOf(connection->sent[0]), 7);
  const Buffer bytes = std::get<Buffer>(connection->sent[0].parts().front());
  const auto response = protocol::decode<protocol::ApiVersionsResponse>(bytes.slice(8), /*version=*/0);
  ASSERT_TRUE(response);
  EXPECT_EQ(response->errorCode, ErrorCode::UnsupportedVersion);
  ASSERT_EQ(response->apiKeys.size(), 1U);
  EXPECT_EQ(response->apiKeys[0].apiKey, 18);
  EXPECT_EQ(response->apiKeys[0].maxVersion, 5);
  EXPECT_FALSE(connection->isClosed());
  connection->receive(frame(ApiKey::ApiVersions, /*version=*/0, 8));
  EXPECT_EQ(connection->sent.size(), 2U) << "the connection should stay open";
}

TEST_F(ServerTest, ClosesIdleConnectionsUnlessARequestIsPending) {
  options_.limits.idle = std::chrono::seconds(60);
  const auto idle = client();
  const auto waiting = client();
  waiting->receive(heartbeat(1));
  loop_.jump(std::chrono::seconds(30));
  EXPECT_FALSE(idle->isClosed());
  loop_.jump(std::chrono::seconds(45));
  EXPECT_TRUE(idle->isClosed());
  EXPECT_FALSE(waiting->isClosed());
  EXPECT_EQ(server().connectionCount(), 1U);
}

TEST_F(ServerTest, NotifiesAPendingRequestWhenItsClientHalfCloses) {
  const auto connection = client();
  connection->receive(heartbeat(1));
  int ended = 0;
  parked.front().whenClientEnds([&ended] { ++ended; });
  loop_.jump(std::chrono::seconds(10));
  EXPECT_EQ(ended, 0) << "the client is still connected";
  connection->peerEnded = true;
  loop_.jump(std::chrono::seconds(10));
  EXPECT_EQ(ended, 1);
  EXPECT_FALSE(connection->isClosed()) << "the client may only have stopped sending";
  respond();
  EXPECT_EQ(connection->sent.size(), 1U);
}

TEST_F(ServerTest, ClosesAHalfClosedConnectionAtTheIdleTimeoutDespiteAPendingRequest) {
  options_.limits.idle = std::chrono::seconds(60);
  const auto connection = client();
  connection->receive(heartbeat(1));
  connection->peerEnded = true;
  for (int i = 0; i < 5; ++i) loop_.jump(std::chrono::seconds(10));
  EXPECT_FALSE(connection->isClosed());
  for (int i = 0; i < 2; ++i) loop_.jump(std::chrono::seconds(10));
  EXPECT_TRUE(connection->isClosed());
}

TEST_F(ServerTest, NotifiesAPendingRequestWhenItsConnectionIsReset) {
  const auto connection = client();
  connection->receive(heartbeat(1));
  int ended = 0;
  parked.front().whenClientEnds([&ended] { ++ended; });
  connection->close(Error(ErrorCode::NetworkException, "Connection reset by peer"));
  loop_.runPosted();
  EXPECT_EQ(ended, 1);
}

TEST_F(ServerTest, HasNoTimerWithoutConnections) {
  server();
  EXPECT_EQ(loop_.timers(), 0U);
}

TEST_F(ServerTest, RestartsTheIdleTimerAfterAPeriodWithoutConnections) {
  options_.limits.idle = std::chrono::seconds(60);
  for (int round = 0; round < 2; ++round) {
    const auto idle = client();
    loop_.jump(std::chrono::seconds(75));
    EXPECT_TRUE(idle->isClosed()) << "round " << round;
    loop_.jump(std::chrono::seconds(75));
    EXPECT_EQ(loop_.timers(), 0U);
  }
}

TEST_F(ServerTest, LimitsConnectionsInTotalAndPerAddress) {
  options_.counts = {4, 2, {{"10.0.0.9", 3}}};
  EXPECT_NE(client("10.0.0.1"), nullptr);
  const auto second = client("10.0.0.1");
  EXPECT_EQ(client("10.0.0.1"), nullptr);
  second->close(Error(ErrorCode::NetworkException, "gone"));
  loop_.runPosted();
  EXPECT_NE(client("10.0.0.1"), nullptr) << "a closed connection should free its slot";
  EXPECT_NE(client("10.0.0.9"), nullptr);
  EXPECT_NE(client("10.0.0.9"), nullptr);
  EXPECT_EQ(client("10.0.0.9"), nullptr) << "the total limit is four connections";
  EXPECT_NE(lines_.back().find("max.connections=4"), std::string::npos);
}

TEST_F(ServerTest, MaxConnectionsDoesNotApplyToASeparatePeerListener) {
  options_.listeners.push_back({"INSIDE", SecurityProtocol::Plaintext, {"127.0.0.1"}});
  options_.peerListener = "INSIDE";
  options_.counts = {0, 1};
  EXPECT_TRUE(isServed("anyone"));
  EXPECT_FALSE(isServed("anyone")) << "the limit per address should still apply";
  EXPECT_TRUE(isServed("node-2"));
}

TEST_F(ServerTest, ClientsCannotLockBrokersOutOfASharedListener) {
  options_.peerListener = "PLAINTEXT";
  options_.counts = {1};
  EXPECT_TRUE(isServed("app"));
  std::vector<std::shared_ptr<test::AcceptedConnection>> silent;
  for (int i = 0; i < 100; ++i) silent.push_back(client("10.0.0.2"));
  EXPECT_TRUE(silent.front()->isClosed()) << "the number of unidentified connections should be bounded";
  for (const char* id : {"", "app", "node-", "node-app", "node-2-app", "broker-2", "7"})
    EXPECT_FALSE(isServed(id)) << id;
  EXPECT_NE(lines_.back().find("max.connections=1"), std::string::npos);
  EXPECT_TRUE(isServed("broker-3-fetcher-0"));
  EXPECT_TRUE(isServed("node-2"));
  loop_.jump(std::chrono::seconds(6));
  loop_.runPosted();
  EXPECT_EQ(server().connectionCount(), 3U) << "only the silent connections should be closed";

  kept_.back()->close(Error(ErrorCode::NetworkException, "gone"));
  loop_.runPosted();
  EXPECT_FALSE(isServed("app")) << "the broker's connection had no slot to free";
  int impostors = 0;
  while (impostors < 1000 && isServed("node-9")) ++impostors;
  EXPECT_LT(impostors, 1000);
}

TEST_F(ServerTest, ReportsTheNumberOfSuppressedLogLines) {
  for (int i = 0; i < 100; ++i) {
    client()->receive(Buffer());
    loop_.runPosted();
  }
  EXPECT_EQ(lines_.size(), 20U);
  loop_.jump(std::chrono::seconds(2));
  client()->receive(Buffer());
  loop_.runPosted();
  EXPECT_NE(lines_.back().find("(80 similar lines suppressed)"), std::string::npos) << lines_.back();
}

TEST_F(ServerTest, RateLimitsLogLinesPerClient) {
  for (int i = 0; i < 100; ++i) {
    client("10.0.0.1")->receive(Buffer());
    loop_.runPosted();
  }
  client("10.0.0.2")->receive(Buffer());
  loop_.runPosted();
  EXPECT_EQ(lines_.size(), 21U);
  EXPECT_NE(lines_.back().find("10.0.0.2"), std::string::npos);
  for (int i = 0; i < 100; ++i) log_.info("of nobody's request");
  EXPECT_EQ(lines_.size(), 71U);
}

TEST_F(ServerTest, ClientsBeyondTheTrackingLimitShareOneLogQuota) {
  for (int i = 0; i < 1'100; ++i) {
    const std::string address = "10.1." + std::to_string(i / 256) + "." + std::to_string(i % 256);
    const ClientLogScope served(address);
    log_.warn("of {}", address);
  }
  EXPECT_EQ(lines_.size(), 1'020U);
  log_.warn("of the broker");
  EXPECT_EQ(lines_.back(), "of the broker");
}

TEST_F(ServerTest, RefusesConnectionsUntilItStarts) {
  server_ = std::make_unique<Server>(transport_, HandlerTable{kEntries}, runTestHandler, options_, log_);
  ASSERT_TRUE(server_->bind());
  const net::Endpoint address = *server_->boundAddress("PLAINTEXT");
  EXPECT_EQ(client(), nullptr);
  ASSERT_TRUE(server_->start());
  EXPECT_EQ(*server_->boundAddress("PLAINTEXT"), address);
  EXPECT_NE(client(), nullptr);
}

TEST_F(ServerTest, ChoosesOnePortForAllAddressesOfAListener) {
  options_.listeners[0].hosts = {"127.0.0.1", "::1"};
  transport_.taken.insert("::1:40000");
  ASSERT_EQ(server().boundAddress("PLAINTEXT")->port, 40001);
  EXPECT_EQ(transport_.bound.back(), (net::Endpoint{"::1", 40001}));
}

TEST_F(ServerTest, ReportsWhichPortIsInUse) {
  options_.listeners[0].port = 9092;
  transport_.taken.insert("127.0.0.1:9092");
  Server server(transport_, HandlerTable{kEntries}, runTestHandler, options_, log_);
  const Status bound = server.bind();
  ASSERT_FALSE(bound);
  EXPECT_EQ(bound.error().context(), "cannot listen on 127.0.0.1:9092: Address already in use");
}

TEST_F(ServerTest, LogsEachRequestIfEnabled) {
  options_.requests = all_;
  const auto connection = client();
  connection->receive(heartbeat(1));
  respond();
  ASSERT_EQ(lines_.size(), 1U);
  EXPECT_NE(lines_[0].find("request Heartbeat(12) v0 client=- from=10.0.0.1:50000 took="), std::string::npos)
      << lines_[0];
}

TEST_F(ServerTest, ClosesEverythingWhenItStops) {
  const auto connection = client();
  server().close(loop_.now());
  loop_.runPosted();
  EXPECT_TRUE(connection->isClosed());
  EXPECT_TRUE(server().isDrained());
  EXPECT_TRUE(lines_.empty()) << "stopping should not log anything";
}

TEST(SoftwareName, AllowsLettersDigitsAndInnerDotsAndDashes) {
  for (const char* good : {"a", "apache-kafka-java", "4.3.1", "librdkafka-2.0"})
    EXPECT_TRUE(isSoftwareName(good)) << good;
  for (const char* bad : {"", "-a", "a-", "a b", "a_b", "\xc3\xa4", "."}) EXPECT_FALSE(isSoftwareName(bad)) << bad;
}

}  // namespace
}  // namespace klamm::broker::server
