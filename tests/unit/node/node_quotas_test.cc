// Quotas on a whole node with its server, in virtual time.

#include "protocol/00_produce.h"
#include "protocol/01_fetch.h"
#include "protocol/18_api_versions.h"
#include "protocol/frame.h"
#include "server/server.h"
#include "support/fakes/fake_transport.h"
#include "support/fixtures/log_fixture.h"
#include "unit/node/request_fixture.h"

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;

class NodeQuotas : public NodeRequests {
 protected:
  using Connection = std::shared_ptr<klamm::test::AcceptedConnection>;
  static constexpr double kRate = 100'000;
  static constexpr std::int16_t kVersion = 12;

  NodeQuotas() {
    createTopic("t", 1);
    server_.setQuotas(context_->quotas);
    EXPECT_TRUE(server_.bind());
    EXPECT_TRUE(server_.start());
  }

  void setDefault(const std::string& key, double value, const std::string& type = "user") {
    protocol::AlterClientQuotasRequest request;
    request.entries.push_back({{{type, std::nullopt}}, {{key, value}}});
    EXPECT_EQ(responseTo(request, /*version=*/1).entries.at(0).errorCode, ErrorCode::None);
  }
  Connection connect() { return transport_.connectFrom("10.0.0.1"); }

  template <class Request>
  void send(const Connection& connection, const Request& request, std::int16_t version = kVersion) {
    connection->receive(withoutSize(protocol::encodeRequest(request, version, 1, clientId_).value()));
    loop_.runPosted();
  }
  /// Fails the test unless the response is sent at once.
  template <class Request>
  typename Request::Response call(const Connection& connection, const Request& request,
                                  std::int16_t version = kVersion) {
    send(connection, request, version);
    const Buffer frame = withoutSize(std::exchange(connection->sent, {}).at(0));
    const Buffer body = protocol::parseResponse(frame, Request::kApiKey, version).value().body;
    return protocol::decode<typename Request::Response>(body, version).value();
  }
  static Buffer withoutSize(const BufferChain& frame) {
    std::string bytes;
    for (const ChainPart& part : frame.parts()) bytes += std::get<Buffer>(part).text();
    return Buffer::copyOf(bytes).slice(4);
  }

  static protocol::ProduceRequest produceOf(std::size_t bytes, std::int16_t acks = 1) {
    protocol::ProduceRequest request{.acks = acks, .timeoutMs = 1000};
    request.topicData.emplace_back().name = "t";
    request.topicData[0].partitionData.emplace_back().records = BufferChain(log::test::batchOf({.valueBytes = bytes}));
    return request;
  }
  static protocol::FetchRequest fetchOf(std::int32_t sessionId = 0, std::int32_t sessionEpoch = -1) {
    protocol::FetchRequest request{.sessionId = sessionId, .sessionEpoch = sessionEpoch};
    request.topics.emplace_back().topic = "t";
    request.topics[0].partitions.emplace_back().partitionMaxBytes = INT32_MAX;
    return request;
  }
  static std::uint64_t bytesOf(const protocol::FetchResponse& response) {
    return response.responses.empty() ? 0 : response.responses[0].partitions.at(0).records->size();
  }
  void fill(int batches, std::size_t bytes) {
    for (int i = 0; i < batches; ++i) (void)responseTo(produceOf(bytes), kVersion);
  }

  /// Lets three connections ignore their throttle times for a minute. `transfer` returns the bytes of one request.
  void expectRateHolds(const std::function<std::uint64_t(const Connection&)>& transfer) {
    const Connection connections[] = {connect(), connect(), connect()};
    const auto rateOver = [&](std::chrono::seconds time) {
      std::vector<double> rates(std::size(connections));
      for (const TimePoint end = loop_.now() + time; loop_.now() < end; loop_.advance(2ms)) {
        for (std::size_t i = 0; i < rates.size(); ++i)
          if (!connections[i]->isPaused())
            rates[i] += static_cast<double>(transfer(connections[i])) / static_cast<double>(time.count());
      }
      return rates;
    };
    (void)rateOver(1s);  // uses up the burst
    for (int round = 0; round < 3; ++round) {
      for (const double rate : rateOver(10s)) EXPECT_NEAR(rate, kRate / 3, kRate / 30) << "in round " << round;
    }
  }

  std::string clientId_ = "app";
  BrokerContext* context_ = &node_->context();
  klamm::test::FakeTransport transport_{loop_};
  server::Server server_{transport_,
                         handlers::handlerTable(),
                         server::runHandlersIn(context_),
                         {.listeners = {{.name = "PLAINTEXT", .hosts = {"host"}}}, .peerListener = "PLAINTEXT"},
                         Log()};
};

TEST_F(NodeQuotas, AProducerQuotaHoldsWithinTenPercentOverTenSeconds) {
  setDefault("producer_byte_rate", kRate);
  for (const int acks : {0, -1}) {
    const auto request = produceOf(16'000, static_cast<std::int16_t>(acks));
    expectRateHolds([&](const Connection& connection) {
      send(connection, request);
      return 16'000U;
    });
  }
}

TEST_F(NodeQuotas, AConsumerQuotaHoldsWithinTenPercentOverTenSeconds) {
  fill(200, 16'000);
  setDefault("consumer_byte_rate", kRate);
  expectRateHolds([&](const Connection& connection) { return bytesOf(call(connection, fetchOf())); });
}

TEST_F(NodeQuotas, SmallFetchQuota) {
  fill(10, 3000);
  setDefault("consumer_byte_rate", 1000);
  const Connection consumer = connect();
  const auto first = call(consumer, fetchOf(0, 0));
  EXPECT_EQ(bytesOf(first) / 3000, 3U) << "the burst caps the response";
  const auto second = call(consumer, fetchOf(first.sessionId, 1));
  EXPECT_EQ(bytesOf(second) / 3000, 1U) << "a batch that exceeds the cap is still returned";
  loop_.advance(Millis(second.throttleTimeMs - 1));
  EXPECT_TRUE(consumer->isPaused());
  loop_.advance(1ms);
  EXPECT_FALSE(consumer->isPaused());

  std::int32_t epoch = 2;
  while (epoch < 10) {
    const auto fetched = call(connect(), fetchOf(first.sessionId, epoch));
    ++epoch;
    if (bytesOf(fetched) == 0) break;
  }
  const auto empty = call(connect(), fetchOf(first.sessionId, epoch));
  ++epoch;
  EXPECT_EQ(bytesOf(empty), 0U) << "reconnecting does not evade the quota";
  EXPECT_EQ(empty.sessionId, first.sessionId);
  EXPECT_EQ(call(connect(), fetchOf(0, 0)).sessionId, 0);

  auto follower = fetchOf();
  follower.replicaId = 2;
  const auto replicated = call(connect(), follower);
  EXPECT_EQ(replicated.responses.size(), 1U);
  EXPECT_EQ(replicated.throttleTimeMs, 0);

  loop_.advance(Millis(empty.throttleTimeMs + 1000));
  EXPECT_GT(bytesOf(call(consumer, fetchOf(first.sessionId, epoch))), 0U) << "the session continues";
}

TEST_F(NodeQuotas, ARequestQuotaSparesBrokersAndProducersWithoutAcks) {
  setDefault("request_percentage", 0.001);
  loop_.setTick(1ms);
  const protocol::ApiVersionsRequest request;
  EXPECT_EQ(call(connect(), request, /*version=*/2).throttleTimeMs, 0);
  const Connection client = connect();
  send(client, produceOf(10, 0));
  EXPECT_FALSE(client->isPaused());
  EXPECT_EQ(call(client, request, /*version=*/2).throttleTimeMs, 1000);
  EXPECT_TRUE(client->isPaused());
  clientId_ = "node-2";
  EXPECT_EQ(call(connect(), request, /*version=*/2).throttleTimeMs, 0);
}

TEST_F(NodeQuotas, AConnectionBeyondTheRateIsHeldAndClosedUnlessItIsABrokers) {
  setDefault("connection_creation_rate", 1, "ip");
  const protocol::ApiVersionsRequest request;
  for (int i = 0; i < 10; ++i) (void)call(connect(), request, /*version=*/2);
  const Connection refused = connect();
  send(refused, request, /*version=*/2);
  (void)call(transport_.connectFrom("10.0.0.2"), request, /*version=*/2);
  clientId_ = "node-2";
  (void)call(connect(), request, /*version=*/2);
  loop_.advance(999ms);
  EXPECT_FALSE(refused->isClosed());
  loop_.advance(1ms);
  EXPECT_TRUE(refused->isClosed());
  EXPECT_TRUE(refused->sent.empty());
}

TEST_F(NodeQuotas, AMutationQuotaRefillsAndSparesInternalTopics) {
  setDefault("controller_mutation_rate", 1);
  const auto create = [&](const std::string& name, std::int32_t partitions) {
    return call(connect(), protocol::CreateTopicsRequest{{{name, partitions, 1}}, 1000}, /*version=*/7);
  };
  EXPECT_EQ(create("a", 13).throttleTimeMs, 0);
  EXPECT_EQ(create("__consumer_offsets", 5).topics.at(0).errorCode, ErrorCode::None);
  EXPECT_EQ(create("b", 1).throttleTimeMs, 2000);
  EXPECT_EQ(context_->image->topic("b"), nullptr);
  loop_.advance(2s);
  EXPECT_EQ(create("b", 1).topics.at(0).errorCode, ErrorCode::None);
}

TEST_F(NodeQuotas, OnlyAThrottledOpenConnectionHasATimer) {
  const Connection client = connect();
  fill(1, 10);
  const std::size_t timers = loop_.timers();
  (void)call(client, produceOf(1000));
  EXPECT_EQ(loop_.timers(), timers);
  setDefault("producer_byte_rate", 1);
  (void)call(client, produceOf(1000));
  EXPECT_EQ(loop_.timers(), timers + 1);
  client->close(Error(ErrorCode::NetworkException));
  loop_.runPosted();
  EXPECT_EQ(loop_.timers(), timers);
}

TEST_F(NodeQuotas, AQuotaIsEnforcedAfterARestart) {
  setDefault("producer_byte_rate", 1);
  node_->close();
  ASSERT_TRUE(node_->closeLogs());
  node_.reset();
  start();
  request_.size = 1000;
  EXPECT_GT(responseTo(produceOf(1000), kVersion).throttleTimeMs, 0);
}

}  // namespace
}  // namespace klamm::broker
