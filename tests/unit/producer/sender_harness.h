#pragma once
// An accumulator and sender whose clock and network the test controls.

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "producer/sender/sender_driver.h"
#include "record/batch.h"
#include "support/fakes/fake_metadata.h"
#include "support/fakes/manual_clock.h"
#include "support/fakes/mock_network_client.h"

namespace klamm::producer {

using std::chrono_literals::operator""ms;
using std::chrono_literals::operator""s;
using protocol::InitProducerIdRequest;
using protocol::InitProducerIdResponse;
using protocol::ProduceRequest;
using protocol::ProduceResponse;

/// The decoded contents of one batch in a request.
struct SentBatch {
  std::string topic = {};
  std::int32_t partition = 0;
  std::int64_t producerId = -1;
  std::int16_t epoch = -1;
  std::int32_t sequence = -1;
  std::vector<std::string> values = {};
};

/// Starts with node 10 for transactions and node 20 for groups. Moves to the next node when one is marked unknown.
struct MovingCoordinator final : client::CoordinatorFinder {
  void find(client::CoordinatorType type, std::string_view, TimePoint, Callback callback) override {
    callback((type == client::CoordinatorType::Group ? 20 : 10) + moves);
  }
  [[nodiscard]] std::optional<client::NodeId> known(client::CoordinatorType, std::string_view) const override {
    return std::nullopt;
  }
  [[nodiscard]] bool isFailing(client::CoordinatorType, std::string_view) const override { return false; }
  void markUnknown(client::CoordinatorType, std::string_view, client::NodeId) override { ++moves; }
  int moves = 0;
};

/// Threading: the test's thread.
class SenderHarness : public ::testing::Test {
 protected:
  using TakenRequest = klamm::test::MockNetworkClient::TakenCall<ProduceRequest>;

  ProducerSettings settings = [] {
    ProducerSettings s;
    s.linger = 0ms;
    s.retryBackoff = 100ms;
    return s;
  }();
  klamm::test::ManualClock clock;
  const Clock* producerClock = &clock;
  klamm::test::MockNetworkClient network;
  klamm::test::FakeMetadata metadata;
  std::unique_ptr<Random> random = seededRandom(42);
  std::unique_ptr<RecordAccumulator> accumulator;
  MovingCoordinator coordinators;
  std::unique_ptr<TransactionDriver> transactions;
  std::unique_ptr<SenderDriver> sender;
  TimePoint wakeAt = TimePoint::max();
  /// Holds "value@offset" or "value!ERROR_NAME" for each record, in callback order.
  std::vector<std::string> results;
  std::vector<std::string> warnings;

  void start(const std::vector<client::NodeId>& leaders = {1}) {
    accumulator = std::make_unique<RecordAccumulator>(settings, *producerClock, *random);
    if (settings.transactionalId) {
      transactions = std::make_unique<TransactionDriver>(*accumulator, network, coordinators, clock, *random,
                                                         [this] { sender->drive(); });
    }
    sender = std::make_unique<SenderDriver>(
        *accumulator, network, metadata, *producerClock, *random,
        Log([this](LogLevel, std::string_view line) { warnings.emplace_back(line); }, LogLevel::Warn),
        [this](TimePoint at) { wakeAt = std::min(wakeAt, at); }, transactions.get());
    metadata.addListener([this](const client::Snapshot& snapshot) { sender->onMetadata(*snapshot); });
    static_cast<void>(accumulator->topics().findOrAdd("t"));
    metadata.setTopic("t", leaders);
  }
  void TearDown() override {
    for (TakenRequest& request : lookedAt_) request.fail(ErrorCode::Closed);
    while (!network.pending().empty())
      network.disconnect(network.pending().front().node, client::Channel::General, ErrorCode::Closed);
  }

  [[nodiscard]] SendCallback recordingCallback(std::string value) {
    return [this, value = std::move(value)](const RecordMetadata& sent, const Error& error) {
      results.push_back(error ? value + "!" + std::string(errorName(error.code()))
                              : value + "@" + std::to_string(sent.offset));
    };
  }
  /// Appends without driving the sender. On failure, runs the callback and returns false.
  bool append(const std::string& value, std::int32_t partition = 0, const std::string& topic = "t") {
    SendCallback callback = recordingCallback(value);
    TimePoint deadline = clock.now();
    const auto appended = accumulator->append(*accumulator->topics().find(topic), partition,
                                              {.topic = topic, .value = asBytes(value)}, callback, deadline);
    if (!appended)
      callback({}, appended.error());
    else
      lastAppended = *appended;
    return appended.has_value();
  }
  void send(const std::string& value, std::int32_t partition = 0, const std::string& topic = "t") {
    if (!append(value, partition, topic)) return;
    if (lastAppended.readyNow)
      sender->drive();
    else if (lastAppended.newBatch)
      wakeAt = std::min(wakeAt, TimePoint(Duration(lastAppended.queue->readyAt.load())));
  }
  /// Advances time and does the timer's work.
  void advance(Duration by) {
    const TimePoint end = clock.now() + by;
    while (wakeAt <= end) {
      if (wakeAt > clock.now()) clock.advance(wakeAt - clock.now());
      wakeAt = TimePoint::max();
      sender->tick();
    }
    clock.advance(end - clock.now());
  }
  void respondToProducerId(std::int64_t id = 7000, std::int16_t epoch = 0) {
    auto pending = network.find<InitProducerIdRequest>();
    ASSERT_TRUE(pending) << "the sender should have requested a producer id";
    InitProducerIdResponse response;
    response.producerId = id;
    response.producerEpoch = epoch;
    pending.respond(response);
  }
  [[nodiscard]] static std::vector<SentBatch> batchesOf(const TakenRequest& taken) {
    std::vector<SentBatch> batches;
    for (const auto& topic : taken.request.topicData) {
      for (const auto& partition : topic.partitionData) {
        const auto view = record::RecordBatchView::parse(record::joined(*partition.records));
        EXPECT_TRUE(view && view->checkCrc());
        SentBatch batch{.topic = topic.name,
                        .partition = partition.index,
                        .producerId = view->header().producerId,
                        .epoch = view->header().producerEpoch,
                        .sequence = view->header().baseSequence,
                        .values = {}};
        auto reader = view->records(1 << 24);
        record::RecordView record;
        while (reader->next(record)) batch.values.emplace_back(asText(*record.value));
        batches.push_back(std::move(batch));
      }
    }
    return batches;
  }
  [[nodiscard]] static SentBatch onlyBatchOf(const TakenRequest& taken) {
    auto batches = batchesOf(taken);
    EXPECT_EQ(batches.size(), 1U);
    return batches.empty() ? SentBatch() : batches.front();
  }
  /// Returns the only batch of the oldest request, and leaves the request unanswered.
  [[nodiscard]] SentBatch nextSentBatch() {
    lookedAt_.push_back(takeProduceRequest());
    return onlyBatchOf(lookedAt_.back());
  }
  /// Returns a response for every partition in the request.
  [[nodiscard]] static ProduceResponse responseFor(const TakenRequest& taken, ErrorCode error,
                                                   std::int64_t baseOffset = 0) {
    ProduceResponse response;
    for (const auto& topic : taken.request.topicData) {
      auto& topicResponse = response.responses.emplace_back();
      topicResponse.name = topic.name;
      topicResponse.topicId = topic.topicId;
      for (const auto& partition : topic.partitionData) {
        auto& partitionResponse = topicResponse.partitionResponses.emplace_back();
        partitionResponse.index = partition.index;
        partitionResponse.errorCode = error;
        partitionResponse.baseOffset = error == ErrorCode::None ? baseOffset : -1;
      }
    }
    return response;
  }
  static void respondWithSuccess(TakenRequest&& taken, std::int64_t baseOffset = 0) {
    auto response = responseFor(taken, ErrorCode::None, baseOffset);
    taken.respond(std::move(response));
  }
  static void respondWithError(TakenRequest&& taken, ErrorCode error) {
    auto response = responseFor(taken, error);
    taken.respond(std::move(response));
  }
  [[nodiscard]] TakenRequest takeProduceRequest() { return network.take<ProduceRequest>(); }
  [[nodiscard]] std::size_t pendingRequestCount() const { return network.pending().size(); }

  RecordAccumulator::AppendResult lastAppended;

 private:
  std::vector<TakenRequest> lookedAt_;
};

}  // namespace klamm::producer
