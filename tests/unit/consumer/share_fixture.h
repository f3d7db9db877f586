#pragma once
// A whole share consumer on one thread, in virtual time. The test plays the brokers.

#include <gtest/gtest.h>
#include <klamm/share_consumer.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/format.h"
#include "consumer/share/network_share_consumer.h"
#include "consumer_fixture.h"
#include "support/fakes/fake_metadata.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::consumer {

/// Topic t has partition 0 on broker 1, and partition 1 on broker 2. Threading: the test's thread.
class ShareFixture : public ::testing::Test {
 protected:
  using Heartbeat = protocol::ShareGroupHeartbeatRequest;
  using Fetch = protocol::ShareFetchRequest;
  using Acknowledge = protocol::ShareAcknowledgeRequest;
  using Reader = ShareConsumer<std::string_view, std::string_view>;
  using Ranges = std::vector<AcquiredPartition::Range>;
  using Lines = std::vector<std::string>;
  static constexpr Uuid kId{1, 2};

  struct Client final : client::Client {
    explicit Client(ShareFixture& owner) : fixture(owner) {}
    const client::ClientSettings& settings() const override { return defaults; }
    const Log& log() const override { return fixture.log; }
    net::Loop& loop() override { return fixture.loop; }
    client::NetworkClient& network() override { return fixture.network; }
    client::Metadata& metadata() override { return fixture.metadata; }
    client::CoordinatorFinder& coordinators() override { return fixture.coordinators; }
    void close() override {}
    ShareFixture& fixture;
    client::ClientSettings defaults;
  };

  void TearDown() override {
    if (consumer) consumer->close(Millis(0));
  }

  /// Subscribes and polls, which sends the first heartbeat.
  void start(Config config = {}, ShareConsumerOptions<std::string_view, std::string_view> options = {}) {
    network.learn(
        {{.id = 1, .host = "one", .port = 9092, .rack = {}}, {.id = 2, .host = "two", .port = 9092, .rack = {}}});
    metadata.setTopic("t", {1, 2}, 0, kId);
    const auto settings = ShareSettings::from(config.set("bootstrap.servers", "one").set("group.id", "g"));
    backend = new NetworkShareConsumer(settings.value(), std::make_unique<Client>(*this));
    consumer.emplace(std::unique_ptr<detail::ShareConsumerBackend>(backend), std::move(options));
    consumer->setAcknowledgementCommitCallback([this](const AcknowledgedOffsets& offsets, const Error& error) {
      results.push_back(formatted("{} {}", joinedWith(offsets.begin()->second, ","), errorName(error.code())));
    });
    consumer->subscribe({"t"});
    EXPECT_EQ(poll(), "");
  }
  static Config explicitMode() { return Config().set("share.acknowledgement.mode", "explicit"); }
  /// Answers the pending heartbeat, and returns it.
  Heartbeat assign(std::vector<std::int32_t> partitions, ErrorCode error = ErrorCode::None) {
    auto call = network.find<Heartbeat>();
    EXPECT_TRUE(call) << "no heartbeat is pending";
    Heartbeat::Response response{.errorCode = error, .memberEpoch = 1, .heartbeatIntervalMs = 5000};
    response.assignment = Heartbeat::Response::Assignment{{{kId, std::move(partitions)}}};
    call.respond(response);
    return call.request;
  }
  /// Starts a consumer whose last poll has returned the offsets 0 to 2 of t-0.
  void startAndPollThreeRecords(Config config = {}) {
    start(std::move(config));
    assign({0});
    respondToFetch(makeBatch({.count = 3}), {{0, 2, 1}});
    EXPECT_EQ(poll(), "0 1 2");
  }
  /// Answers the oldest request, which must be a fetch, and describes it.
  std::string respondToFetch(Buffer batches = {}, Ranges ranges = {}, ErrorCode error = ErrorCode::None) {
    auto call = network.take<Fetch>();
    Fetch::Response response{.acquisitionLockTimeoutMs = 30'000, .responses = {{kId, {}}}};
    response.responses[0].partitions.push_back({.partitionIndex = call.node == 2 ? 1 : 0,
                                                .errorCode = error,
                                                .records = BufferChain(std::move(batches)),
                                                .acquiredRecords = std::move(ranges)});
    call.respond(response);
    return describe(call.request);
  }
  /// Answers the oldest request, which must be a ShareAcknowledge, and describes it.
  std::string respondToAcknowledge(ErrorCode error = ErrorCode::None) {
    auto call = network.take<Acknowledge>();
    Acknowledge::Response response{.acquisitionLockTimeoutMs = 20'000, .responses = {{kId, {}}}};
    response.responses[0].partitions.push_back({.partitionIndex = call.node == 2 ? 1 : 0, .errorCode = error});
    call.respond(response);
    return describe(call.request);
  }
  /// Returns a line such as "epoch 1, accept 0-2".
  template <class Request>
  static std::string describe(const Request& request) {
    constexpr const char* kTypes[] = {"gap", "accept", "release", "reject", "renew"};
    std::string line = formatted("epoch {}", request.shareSessionEpoch);
    for (const auto& topic : request.topics) {
      for (const auto& partition : topic.partitions) {
        for (const auto& batch : partition.acknowledgementBatches)
          line += formatted(", {} {}-{}", kTypes[batch.acknowledgeTypes.at(0)], batch.firstOffset, batch.lastOffset);
      }
    }
    return line;
  }
  /// Returns the offsets, with "(delivery N)" after a later delivery, or the name of the error.
  std::string poll() {
    Lines words;
    try {
      for (const auto& record : consumer->poll(Millis(0))) {
        EXPECT_EQ(record.value, valueAt(record.offset));
        words.push_back(std::to_string(record.offset));
        if (record.deliveryCount != 1) words.back() += formatted("(delivery {})", record.deliveryCount.value());
      }
    } catch (const KafkaException& thrown) {
      words.emplace_back(errorName(thrown.error().code()));
    }
    loop.advance({});
    return joinedWith(words, " ");
  }
  void acknowledge(std::int64_t offset, AcknowledgeType type = AcknowledgeType::Accept) {
    consumer->acknowledge("t", 0, offset, type);
  }
  void commit(std::optional<Millis> timeout = {}) {
    committed.reset();
    consumer->commitWithRetries([this](const AcknowledgementResults& all) { committed = all.at(kT0).code(); }, timeout);
    loop.runPosted();
  }
  void beginClose() {
    consumer->closeAsync([this](const Error&) { results.emplace_back("closed"); });
    loop.runPosted();
  }
  [[nodiscard]] bool hasNoPendingRequest() const { return network.pending().empty(); }

  test::VirtualLoop loop{test::VirtualLoop::Realistic};
  test::MockNetworkClient network;
  test::FakeMetadata metadata;
  FakeCoordinators coordinators;
  std::string warnings;
  Log log{[this](LogLevel, std::string_view line) { warnings.append(line).append("\n"); }, LogLevel::Warn};
  Lines results;  ///< of the acknowledgement callback
  std::optional<ErrorCode> committed;
  detail::ShareConsumerBackend* backend = nullptr;
  std::optional<Reader> consumer;
};

}  // namespace klamm::consumer
