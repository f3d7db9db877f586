#include "producer/accumulator/broker_backpressure.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace klamm::producer {
namespace {

constexpr std::size_t kBatch = 1'000'000;

TEST(BrokerFlow, DoesNotWaitWhenBrokerHasCapacity) {
  BrokerBackpressure flow;
  EXPECT_TRUE(flow.awaitResponses());
}

TEST(BrokerFlow, WaitsForResponsesWhenFullButOnlyOnceIfNoneArrive) {
  BrokerBackpressure flow;
  flow.setFull(true);
  EXPECT_FALSE(flow.awaitResponses());
  EXPECT_FALSE(flow.awaitResponses()) << "should not wait at all";
  std::atomic<bool> done = false;
  std::thread broker([&] {
    while (!done) flow.onResponse(kBatch);
  });
  while (!flow.awaitResponses()) std::this_thread::yield();
  done = true;
  broker.join();
}

}  // namespace
}  // namespace klamm::producer
