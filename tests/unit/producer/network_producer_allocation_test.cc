// Counts allocations. This is a separate program because it replaces operator new.

#include <gtest/gtest.h>
#include <klamm/producer.h>

#include <functional>
#include <new>
#include <utility>
#include <vector>

#include "support/fixtures/starving_config.h"
#include "support/process/allocations.h"
#include "unit/producer/client_fixture.h"
#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

using klamm::test::allocationCount;
using klamm::test::failAllocations;
using klamm::test::failsFatally;
using klamm::test::stopFailingAllocations;

/// Maximum allocations for a batch and its request, across both threads.
constexpr std::size_t kPerRequest = 80;

template <class Send>
void expectNoAllocationPerRecord(const char* what, Send send) {
  ProducerSettings settings;
  settings.linger = std::chrono::hours(1);
  auto own = std::make_unique<LoopClient>();
  LoopClient& client = *own;
  client.metadata().setTopic("a-topic", {1, 1});
  Producer<std::string_view, std::string_view> producer(
      std::make_unique<NetworkProducer>(settings, std::move(own), nullptr, systemClock(), systemRandom()));
  constexpr std::size_t kRecords = 200'000;
  for (std::size_t i = 0; i < 10'000; ++i) send(producer, i);
  producer.flush();
  const std::size_t allocationsBefore = allocationCount();
  const std::size_t requestsBefore = client.network().requests;
  for (std::size_t i = 0; i < kRecords; ++i) send(producer, i);
  producer.flush();
  const std::size_t made = allocationCount() - allocationsBefore;
  const std::size_t requests = client.network().requests - requestsBefore;
  // A request holds at most two batches. Allow a few allocations per batch, but none per record.
  EXPECT_LT(made, requests * kPerRequest) << what << ": " << requests << " requests";
  EXPECT_LT(made, kRecords) << what;
}

const std::string kValue(100, 'v');

TEST(Allocations, NonePerRecordWithCallback) {
  std::size_t reported = 0;
  expectNoAllocationPerRecord("callback", [&](auto& producer, std::size_t) {
    producer.send({.topic = "a-topic", .value = kValue}, [&](const RecordMetadata&, const Error&) { ++reported; });
  });
  EXPECT_EQ(reported, 210'000U);
}

TEST(Allocations, NonePerRecordWithKeyAndHeaders) {
  const Header headers[] = {{"trace", asBytes("0123456789abcdef")}, {"empty", std::nullopt}};
  const std::string_view keys[] = {"one", "two", "three", "four"};
  expectNoAllocationPerRecord("key and headers", [&](auto& producer, std::size_t i) {
    producer.send({.topic = "a-topic", .key = keys[i % 4], .value = kValue, .headers = headers}, nullptr);
  });
}

/// Fails each allocation of a send() once. Whatever happens to that record, the next one must be delivered.
TEST(Allocations, FailureDoesNotStopTheProducer) {
  for (int at = 0, reached = 1; reached != 0; ++at) {
    ASSERT_LT(at, 200);
    ProducerSettings settings;
    settings.linger = Duration::zero();
    auto own = std::make_unique<LoopClient>();
    own->metadata().setTopic("t", {1});
    Producer<std::string_view, std::string_view> producer(
        std::make_unique<NetworkProducer>(settings, std::move(own), nullptr, systemClock(), systemRandom()));
    ASSERT_EQ(producer.send({.topic = "t", .value = "first"}).wait_for(std::chrono::seconds(10)),
              std::future_status::ready);
    bool wasTaken = true;
    std::atomic<int> reported = 0;
    failAllocations(at);
    try {
      producer.send({.topic = "t", .value = "second"}, [&](const RecordMetadata&, const Error&) { ++reported; });
    } catch (const std::bad_alloc&) {
      wasTaken = false;
    }
    reached = stopFailingAllocations() ? 1 : 0;
    auto next = producer.send({.topic = "t", .value = "third"});
    ASSERT_EQ(next.wait_for(std::chrono::seconds(10)), std::future_status::ready) << "allocation " << at << " failed";
    EXPECT_NO_THROW(next.get());
    producer.flush();
    EXPECT_EQ(reported, wasTaken ? 1 : 0) << "allocation " << at << " failed";
  }
}

TEST(Allocations, FailureOnTheIoThreadEndsTheBlockedCallAndLaterOnes) {
  for (int after = 0; after < 60; ++after) {
    Config config = test::starvingConfig(after);
    const bool transactional = after % 2 == 0;
    if (transactional) config.set("transactional.id", "id");
    Producer<std::string, std::string> producer(config);
    const auto send = [&] { producer.send({.topic = "t"}).get(); };
    EXPECT_TRUE(transactional ? failsFatally([&] { producer.initTransactions(); }) : failsFatally(send)) << after;
    EXPECT_TRUE(failsFatally(send)) << after;
    EXPECT_TRUE(failsFatally([&] { producer.flush(); })) << after;
  }
}

/// Takes the memory away at each allocation in one step of an idempotent sender. Every record must get one result.
class StarvedSender : public SenderHarness {
 protected:
  static constexpr int kPartitions = 3;
  static constexpr int kRecords = 12;

  /// Queues a batch for each partition, then runs `step`, which must call starve() once.
  void expectAllResultsAfter(const std::function<void()>& step) {
    hasFailed_ = true;
    for (failing_ = 0; hasFailed_; ++failing_) {
      ASSERT_LT(failing_, 500);
      start(std::vector<client::NodeId>(kPartitions, 1));
      respondToProducerId();
      reported_ = 0;
      for (int i = 0; i < kRecords; ++i) appendCounted(i % kPartitions);
      step();
      ASSERT_EQ(reported_, kRecords) << "allocation " << failing_ << " failed";
    }
  }
  /// Imitates the I/O thread, which ends the sender if an event throws.
  void starve(const std::function<void()>& event) {
    failAllocations(failing_, 1'000'000);
    try {
      event();
    } catch (const std::bad_alloc&) {
    }
    sender->failRemaining(ErrorCode::Cancelled);
    hasFailed_ = stopFailingAllocations();
    while (pendingRequestCount() != 0)
      network.disconnect(network.pending().front().node, client::Channel::General, ErrorCode::Cancelled);
  }

 private:
  void appendCounted(std::int32_t partition) {
    SendCallback callback = [this](const RecordMetadata&, const Error&) { ++reported_; };
    TimePoint deadline = clock.now();
    ASSERT_TRUE(accumulator->append(*accumulator->topics().find("t"), partition, {.topic = "t"}, callback, deadline));
  }

  int failing_ = 0;
  int reported_ = 0;
  bool hasFailed_ = true;
};

TEST_F(StarvedSender, LosesNoBatchWhileItFillsARequest) {
  expectAllResultsAfter([&] { starve([&] { sender->drive(); }); });
}

TEST_F(StarvedSender, LosesNoBatchThatExpires) {
  expectAllResultsAfter([&] {
    metadata.setTopic("t", std::vector<client::NodeId>(kPartitions, -1));
    clock.advance(settings.deliveryTimeout);
    starve([&] { sender->tick(); });
  });
}

TEST_F(StarvedSender, LosesNoBatchWhileItHandlesAResponse) {
  for (const ErrorCode code :
       {ErrorCode::None, ErrorCode::NotLeaderOrFollower, ErrorCode::InvalidRecord, ErrorCode::MessageTooLarge}) {
    expectAllResultsAfter([&] {
      sender->drive();
      auto taken = takeProduceRequest();
      auto response = responseFor(taken, code);
      starve([&] { taken.respond(std::move(response)); });
    });
  }
}

TEST_F(StarvedSender, LosesNoBatchWhenItAborts) {
  expectAllResultsAfter([&] { starve([&] { sender->abort(ErrorCode::Closed); }); });
}

}  // namespace
}  // namespace klamm::producer
