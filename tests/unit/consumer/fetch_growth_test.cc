#include "consumer/fetch/fetch_growth.h"

#include "consumer_fixture.h"
#include "fetch_frame.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;

TEST(FetchGrowth, FollowsWhatHoldsTheConsumerBack) {
  const FetchGrowth growth(1000, 8000);
  const auto behind = [](Duration wait, Duration transfer, bool keepsUp = true) {
    return FetchGrowth::Sample{
        .bytes = 2000, .isBehind = true, .applicationKeepsUp = keepsUp, .timing = {wait, transfer, wait}};
  };
  EXPECT_EQ(growth.next(2000, behind(2ms, 1ms), 1), 4000) << "the round trip";
  EXPECT_EQ(growth.next(2000, behind(2ms, 1ms, false), 1), 2000) << "the application";
  EXPECT_EQ(growth.next(2000, behind(2ms, 5ms), 1), 2000) << "both round trip and bandwidth";
  EXPECT_EQ(growth.next(4000, behind(20ms, 1s), 1), 2000) << "the bandwidth";
  EXPECT_EQ(growth.next(4000, behind(100us, 100us), 1), 2000) << "nothing, on loopback";
  EXPECT_EQ(
      growth.next(8000, {.bytes = 1500, .isBehind = false, .applicationKeepsUp = true, .timing = {2ms, 1ms, 2ms}}, 0),
      3000)
      << "the producer";
  EXPECT_EQ(
      growth.next(2000, {.bytes = 1500, .isBehind = false, .applicationKeepsUp = true, .timing = {2ms, 1ms, 2ms}}, 0),
      2000)
      << "a long poll is no reason to grow";
}

TEST(FetchGrowth, StaysBetweenTheInitialLimitAndAnEqualShare) {
  const FetchGrowth growth(1000, 8000);
  const FetchGrowth::Sample distant{
      .bytes = 1000, .isBehind = true, .applicationKeepsUp = true, .timing = {20ms, 1ms, 20ms}};
  EXPECT_EQ(growth.next(8000, distant, 1), 8000);
  EXPECT_EQ(growth.next(8000, distant, 4), 2000);
  EXPECT_EQ(growth.next(1000, distant, 1000), 1000);
  EXPECT_EQ(growth.next(8000, {.bytes = 10, .isBehind = false, .applicationKeepsUp = true, .timing = {}}, 0), 1000);
}

/// A consumer of partitions 0 and 1, which is idle unless the test says otherwise. Threading: the test's thread.
class GrowingFetches : public ::testing::Test {
 protected:
  static constexpr std::int16_t kWithNames = 12;  // the last Fetch version that uses topic names
  static constexpr std::int64_t kFarAway = 1000;
  struct Response {
    Millis wait = 20ms;
    Millis transfer = 0ms;
    std::int64_t end = kFarAway;
    std::int64_t otherEnd = 0;  ///< the high watermark of partition 1, for which the response has no room
    bool polls = true;
    std::size_t valueSize = 10;
    std::int32_t throttleMs = 0;
  };

  void start(std::int32_t budget = 8000, std::int32_t maxBytes = 50000) {
    ConsumerSettings settings;
    settings.fetch = {.maxBytes = maxBytes, .partitionMaxBytes = 1000, .growthBudget = budget};
    fixture_.emplace(settings, false);
    fixture_->broker.silent = true;
    EXPECT_TRUE(fixture_->backend->assign({kT0, {"t", 1}}));
    EXPECT_TRUE(fixture_->backend->seek(kT0, {.offset = 0}));
    EXPECT_TRUE(fixture_->backend->seek({"t", 1}, {.offset = 0}));
    EXPECT_TRUE(fixture_->poll().empty());
  }
  ~GrowingFetches() override { take().fail(ErrorCode::Closed); }
  test::MockNetworkClient::TakenCall<protocol::FetchRequest> take() {
    return fixture_->network.take<protocol::FetchRequest>();
  }
  auto& call() {
    return dynamic_cast<client::TypedCall<protocol::FetchRequest>&>(*fixture_->network.pending().at(0).call);
  }
  const protocol::FetchRequest& request() { return **call().request(kWithNames); }

  static protocol::FetchResponse responseWith(std::int32_t partition, BufferChain records, std::int64_t end) {
    protocol::FetchResponse response;
    response.sessionId = 1;
    response.responses.push_back({.topic = "t", .partitions = {{.partitionIndex = partition, .highWatermark = end}}});
    response.responses[0].partitions[0].records = std::move(records);
    return response;
  }
  /// Returns one record of partition 0. Returns that partition's limit in the next request.
  std::int32_t respond(const Response& how) {
    auto response =
        responseWith(0, BufferChain(makeBatch({.baseOffset = offset_++, .valueSize = how.valueSize})), how.end);
    response.responses[0].partitions.push_back({.partitionIndex = 1, .highWatermark = how.otherEnd});
    response.throttleTimeMs = how.throttleMs;
    fixture_->clock.advance(how.wait);
    call().onResponseBegun(frameOf(response, kWithNames).view().first(8), kWithNames);
    fixture_->clock.advance(how.transfer);
    take().respond(response);
    if (how.polls) (void)fixture_->poll();
    return request().topics.at(0).partitions.at(0).partitionMaxBytes;
  }

  std::optional<ConsumerFixture> fixture_;
  std::int64_t offset_ = 0;
};

TEST_F(GrowingFetches, GrowWhileBehindAndFallBackAtTheEnd) {
  start();
  for (const std::int32_t limit : {2000, 4000, 8000, 8000}) EXPECT_EQ(respond({}), limit);
  EXPECT_EQ(request().topics.at(0).partitions.size(), 1U) << "the idle partition should stay out of the request";
  EXPECT_EQ(respond({.transfer = 1s}), 4000);
  EXPECT_EQ(respond({.end = offset_ + 1}), 1000);
}

TEST_F(GrowingFetches, IgnoreStallsOfANearbyBrokerButFollowALastingDelay) {
  start();
  EXPECT_EQ(respond({.wait = 0ms}), 1000);
  for (int i = 0; i < 100; ++i) ASSERT_EQ(respond({}), 1000);
  for (int i = 0; i < 200; ++i) respond({});
  EXPECT_EQ(respond({}), 8000);
}

TEST_F(GrowingFetches, StopGrowingWhileRecordsAreBuffered) {
  start();
  EXPECT_EQ(respond({.polls = false}), 2000);
  EXPECT_EQ(respond({}), 2000);
  EXPECT_EQ(respond({}), 4000);
}

TEST_F(GrowingFetches, ShareFetchMaxBytesWithPartitionsThatGotNoRecords) {
  start(8000, 6000);
  for (const std::int32_t limit : {2000, 3000, 3000}) EXPECT_EQ(respond({.otherEnd = kFarAway}), limit);
  EXPECT_EQ(request().maxBytes, 6000);
}

TEST_F(GrowingFetches, GiveTheirShareBackWhenIdle) {
  start();
  for (int i = 0; i < 3; ++i) respond({});
  EXPECT_EQ(respond({.end = offset_ + 1, .valueSize = 5000}), 8000);
  auto respondToOther = [this, offset = std::int64_t{0}]() mutable {
    fixture_->clock.advance(600ms);
    take().respond(responseWith(1, BufferChain(makeBatch({.baseOffset = offset++})), kFarAway));
    (void)fixture_->poll();
    return request().topics.at(0).partitions.at(0).partitionMaxBytes;
  };
  EXPECT_EQ(respondToOther(), 4000);
  EXPECT_EQ(respondToOther(), 1000);
}

TEST_F(GrowingFetches, ReachTheApplicationInPiecesOfTheUsualSize) {
  start();
  BufferChain batches;
  for (std::int64_t offset = 0; offset < 5; ++offset)
    batches.add(BufferChain(makeBatch({.baseOffset = offset, .valueSize = 400})));
  take().respond(responseWith(0, record::joined(batches), kFarAway));
  for (const std::size_t records : {2U, 2U, 1U}) EXPECT_EQ(fixture_->poll().size(), records);
}

TEST_F(GrowingFetches, StartOverAfterATimeout) {
  start();
  EXPECT_EQ(respond({}), 2000);
  take().fail(ErrorCode::RequestTimedOut);
  fixture_->advance(100ms);
  for (const auto& partition : request().topics.at(0).partitions) EXPECT_EQ(partition.partitionMaxBytes, 1000);
}

TEST_F(GrowingFetches, StartOverWhenThrottled) {
  start();
  EXPECT_EQ(respond({}), 2000);
  EXPECT_EQ(respond({.throttleMs = 1}), 1000);
  EXPECT_EQ(respond({}), 2000);
  take().respond({.throttleTimeMs = 1, .sessionId = 1});  // Apache Kafka leaves out all partitions
  (void)fixture_->poll();
  EXPECT_EQ(request().topics.at(0).partitions.at(0).partitionMaxBytes, 1000);
}

TEST_F(GrowingFetches, KeepALimitThatTheUserHasSet) {
  start(0);
  EXPECT_EQ(respond({}), 1000);
}

}  // namespace
}  // namespace klamm::consumer
