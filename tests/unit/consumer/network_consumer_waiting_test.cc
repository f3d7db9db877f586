// Calls that block: wakeup, timeouts and concurrent use.

#include <thread>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;

TEST(NetworkConsumer, WakeupInterruptsEveryBlockingCall) {
  ConsumerSettings settings = earliest();
  settings.autoCommit = false;
  ConsumerFixture fixture(settings);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  (void)fixture.poll();
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->seekToEnd({kT0}));
  detail::FetchedRecords records;
  const std::vector<std::function<ErrorCode()>> calls = {
      [&] { return errorCodeOf(fixture.backend->poll(1h, records)); },
      [&] { return errorCodeOf(fixture.backend->commitSync(OffsetMap{{kT0, {1, {}, ""}}}, 1h)); },
      [&] { return errorCodeOf(fixture.backend->committed({kT0}, 1h)); },
      [&] { return errorCodeOf(fixture.backend->position(kT0, 1h)); },
      [&] { return errorCodeOf(fixture.backend->beginningOffsets({kT0}, 1h)); },
      [&] { return errorCodeOf(fixture.backend->endOffsets({kT0}, 1h)); },
      [&] { return errorCodeOf(fixture.backend->offsetsForTimes({{kT0, 5}}, 1h)); },
      [&] { return errorCodeOf(fixture.backend->partitionsFor("unknown", 1h)); },
      [&] { return errorCodeOf(fixture.backend->listTopics(1h)); },
  };
  for (std::size_t i = 0; i < calls.size(); ++i) {
    fixture.backend->wakeup();
    EXPECT_EQ(calls[i](), ErrorCode::Wakeup) << i;
  }
  EXPECT_FALSE(fixture.pollError()) << "a wakeup should interrupt only one call";
}

TEST(NetworkConsumer, PendingWakeupInterruptsCallThatIsAnsweredAtOnce) {
  ConsumerFixture fixture(earliest());
  fixture.backend->wakeup();
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(OffsetMap{{kT0, {1, {}, ""}}}, 1h)), ErrorCode::Wakeup);
}

TEST(NetworkConsumer, WakeupInterruptsCallThatIsAlreadyBlocked) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  std::thread other([&] { fixture.backend->wakeup(); });
  detail::FetchedRecords records;
  EXPECT_EQ(errorCodeOf(fixture.backend->poll(1h, records)), ErrorCode::Wakeup);
  other.join();
}

TEST(NetworkConsumer, ListTopicsRetriesWhenResponseIsLost) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.clock.tick = 60ms;
  fixture.broker.allTopicsLost = 2;
  const auto topics = valueOrThrow(fixture.backend->listTopics(1min));
  EXPECT_EQ(topics.count("t"), 1U);
  EXPECT_EQ(fixture.broker.allTopicsLost, 0);
}

TEST(NetworkConsumer, ListTopicsFailsAtDeadlineIfEveryResponseIsLost) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.clock.tick = 60ms;
  fixture.broker.allTopicsLost = 1000;
  const Error error = fixture.backend->listTopics(500ms).error_or({});
  EXPECT_TRUE(error.code() == ErrorCode::NetworkException || error.code() == ErrorCode::RequestTimedOut)
      << error.message();
  EXPECT_LT(fixture.broker.allTopicsLost, 1000);
  EXPECT_GT(fixture.broker.allTopicsLost, 980) << "should back off between requests";
}

TEST(NetworkConsumer, WakeupInterruptsListTopicsBackoff) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.allTopicsLost = 1;
  std::thread other;
  // The clock does not advance, so only the wakeup can end the back-off.
  fixture.broker.onLost = [&] { other = std::thread([&] { fixture.backend->wakeup(); }); };
  EXPECT_EQ(errorCodeOf(fixture.backend->listTopics(1h)), ErrorCode::Wakeup);
  other.join();
  const auto topics = fixture.backend->listTopics(1h);
  ASSERT_TRUE(topics) << "a wakeup should interrupt only one call";
  EXPECT_EQ(topics->count("t"), 1U);
}

/// A request that times out closes its connection, which other calls share.
TEST(NetworkConsumer, ADeadlineEndsItsCallButDoesNotShortenTheRequestTimeout) {
  ConsumerFixture fixture(earliest());
  fixture.broker.silent = true;
  const TimePoint deadline = fixture.clock.now() + 5ms;
  std::vector<ErrorCode> results;
  const auto note = [&](const auto& result) { results.push_back(result ? ErrorCode::None : result.error().code()); };
  fixture.driver().commit(
      {.offsets = {{kT0, {1, {}, ""}}}, .untilDeadline = true, .deadline = deadline, .done = [&](const Error& error) {
         results.push_back(error.code());
       }});
  fixture.driver().lookUpCommitted({{kT0}, deadline, note});
  fixture.driver().listOffsets({{kT0, -1}}, deadline, note);
  ASSERT_EQ(fixture.network.pending().size(), 3U);
  for (const auto& pending : fixture.network.pending())
    EXPECT_EQ(pending.call->options().timeout, fixture.settings.group.requestTimeout);
  fixture.advance(5ms);
  EXPECT_EQ(results, std::vector(3, ErrorCode::RequestTimedOut));
  fixture.broker.silent = false;
  fixture.run();
  EXPECT_EQ(results.size(), 3U) << "should ignore the late responses";
}

TEST(NetworkConsumer, RejectsConcurrentCallFromSecondThread) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  std::thread other([&] {
    detail::FetchedRecords records;
    ErrorCode ended{};
    do ended = errorCodeOf(fixture.backend->poll(1h, records));
    while (ended == ErrorCode::ConcurrentModification);  // the assignment() call below may get in first
    EXPECT_EQ(ended, ErrorCode::Wakeup);
  });
  NetworkConsumer& consumer = *fixture.backend;  // `backend->` would run the delayed tasks, as the other thread does
  Result<TopicPartitions> assigned = consumer.assignment();
  while (assigned) {
    std::this_thread::yield();  // wait for the other thread to enter its call
    assigned = consumer.assignment();
  }
  EXPECT_EQ(errorCodeOf(assigned), ErrorCode::ConcurrentModification);
  consumer.wakeup();
  other.join();
}

TEST(NetworkConsumer, LooksUpOffsetsAndPartitions) {
  ConsumerFixture fixture({}, /*group=*/false);
  fixture.broker.append(kT0, 7);
  std::map<TopicPartition, std::int64_t> offsets = valueOrThrow(fixture.backend->beginningOffsets({kT0}, {}));
  EXPECT_EQ(offsets.at(kT0), 0);
  offsets = valueOrThrow(fixture.backend->endOffsets({kT0, {"t", 1}}, {}));
  EXPECT_EQ(offsets, (std::map<TopicPartition, std::int64_t>{{kT0, 7}, {{"t", 1}, 0}}));
  std::vector<PartitionInfo> infos = valueOrThrow(fixture.backend->partitionsFor("t", {}));
  EXPECT_EQ(infos.size(), 4U);
  EXPECT_EQ(infos[2].leader->id, 1);
  EXPECT_EQ(errorCodeOf(fixture.backend->offsetsForTimes({{kT0, -5}}, {})), ErrorCode::IllegalArgument);
}

}  // namespace
}  // namespace klamm::consumer
