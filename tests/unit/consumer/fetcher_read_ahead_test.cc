#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <tuple>

#include "consumer/fetch/fetcher.h"
#include "fetcher_fixture.h"

namespace klamm::consumer {
namespace {

class ReadingAhead : public FetcherTest {
 protected:
  static constexpr std::int32_t kMiB = 1024 * 1024;

  ReadingAhead() {
    settings_.adaptsReadAhead = true;
    settings_.partitionMaxBytes = 4 * kMiB;
    settings_.maxBytes = 50 * kMiB;
  }
};

TEST_F(ReadingAhead, PausesOnlyTheBrokersWhoseRecordsAreWaiting) {
  assign({{"t", 0}, {"t", 1}});
  state(0).bufferedBytes = std::size_t{3} * kMiB;
  const auto requests = plan();
  ASSERT_EQ(requests.size(), 1U);
  EXPECT_EQ(requests[0].node, 2);
  EXPECT_EQ(requests[0].body.maxBytes, kMiB);
  EXPECT_TRUE(fetcher().held());
}

TEST_F(ReadingAhead, GrowsIfABrokerBecomesSlow) {
  constexpr int kRecords = 30'000;
  assign({{"t", 0}});
  std::int32_t size = 0;
  // The broker has only the first response in its cache.
  for (std::int64_t offset = 0; size <= kMiB && offset < std::int64_t{100} * kRecords; offset += kRecords) {
    size = plan().at(0).body.maxBytes;
    now_ += Millis(offset == 0 ? 1 : 100);
    auto records = data(0, batch(offset, kRecords));
    records.highWatermark = INT32_MAX;
    std::ignore = respond(1, {records});
    consumeOldestBuffered();
  }
  EXPECT_GT(size, kMiB);
}

TEST_F(ReadingAhead, AsksAnOldBrokerForAllPartitionsAtOnce) {
  auto topic = std::make_shared<client::TopicMetadata>(*cluster_.topic("t"));
  topic->id = {};
  cluster_.topics["t"] = topic;
  assign({{"t", 0}, {"t", 2}});
  EXPECT_EQ(plan().at(0).body.maxBytes, settings_.maxBytes);
}

TEST_F(ReadingAhead, AsksForMoreThanFetchMinBytes) {
  settings_.minBytes = 3 * kMiB;
  assign({{"t", 0}});
  EXPECT_GT(plan().at(0).body.maxBytes, settings_.minBytes);
}

}  // namespace
}  // namespace klamm::consumer
