// What the public Consumer promises about moves, destructors and the records that it returns.

#include <gmock/gmock.h>
#include <klamm/consumer.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using TextConsumer = Consumer<std::string, std::string>;
using TextRecords = ConsumerRecords<std::string, std::string>;

template <class Records>
concept HasRange = requires(Records&& records) { std::forward<Records>(records).records(kT0).begin(); };
template <class Records>
concept HasIterator = requires(Records&& records) { *std::forward<Records>(records).begin(); };
static_assert(HasRange<const TextRecords&> && !HasRange<TextRecords> && !HasRange<const TextRecords>);
static_assert(HasIterator<TextRecords&> && !HasIterator<TextRecords>);
static_assert(std::forward_iterator<TextRecords::Iterator>);

/// A group member that has polled three records.
struct ConsumerLifetime : ::testing::Test {
  TextConsumer start(ConsumerFixture& from, RebalanceCallbacks callbacks = {}) {
    from.broker.append(kT0, 3);
    TextConsumer consumer(std::move(from.backend));
    consumer.subscribe({"t"}, std::move(callbacks));
    for (int polls = 0; polls < 10 && records.empty(); ++polls) {
      from.run();
      records = consumer.poll(Millis(0));
    }
    EXPECT_EQ(records.count(), 3U);
    return consumer;
  }

  ConsumerFixture fixture{earliest()};
  TextRecords records;
};

TEST_F(ConsumerLifetime, MoveAssignmentRunsTheListenerAgainstTheOldConsumer) {
  ConsumerFixture other;
  TextConsumer consumer =
      start(fixture, {.onPartitionsRevoked = [&](const auto&) { consumer.commitSync({{kT0, {.offset = 2}}}); }});
  consumer = TextConsumer(std::move(other.backend));
  EXPECT_EQ(fixture.broker.committed[kT0].offset, 2);
  EXPECT_TRUE(other.broker.commits.empty());
}

TEST_F(ConsumerLifetime, AMovedFromConsumerThrowsButCanBeClosed) {
  TextConsumer consumer = start(fixture);
  const TextConsumer other = std::move(consumer);
  EXPECT_THROW((void)consumer.poll(Millis(0)), IllegalStateException);  // NOLINT(bugprone-use-after-move)
  consumer.wakeup();
  consumer.close();
  EXPECT_EQ(other.assignment(), TopicPartitions{kT0});
}

TEST_F(ConsumerLifetime, WithManualCommitsAListenerCannotCommitDuringUnwinding) {
  ConsumerFixture manual(manualCommits());
  bool wasLost = false;
  try {
    TextConsumer consumer = start(manual, {.onPartitionsLost = [&](const auto&) {
                                    wasLost = true;
                                    EXPECT_THROW(consumer.commitSync(), CommitFailedException);
                                  }});
    throw std::runtime_error("the database is down");
  } catch (const std::runtime_error&) {
  }
  EXPECT_TRUE(wasLost);
  EXPECT_TRUE(manual.broker.commits.empty());
  EXPECT_TRUE(manual.broker.left);
}

TEST_F(ConsumerLifetime, AListenersCommitCoversOnlyFinishedRecordsWhenTheConsumerLeaves) {
  for (const bool closes : {true, false}) {
    ConsumerFixture member(earliest());
    records = {};
    TextConsumer consumer = start(member, {.onPartitionsRevoked = [&](const auto&) { consumer.commitSync(); }});
    EXPECT_EQ(std::ranges::find(records, 1, &TextRecords::Record::offset)->offset, 1);
    closes ? consumer.close() : consumer.unsubscribe();
    EXPECT_EQ(member.broker.committed[kT0].offset, 1);
  }
}

TEST_F(ConsumerLifetime, ExitInsideALoopCommitsNoUnhandledRecord) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto run = [this](ConsumerSettings settings) {
    static auto* member = new ConsumerFixture(std::move(settings));
    static_cast<void>(std::atexit([] { std::_Exit(static_cast<int>(member->broker.committed[kT0].offset)); }));
    thread_local std::optional<TextConsumer> consumer;
    static TextConsumer* closing = nullptr;  // the optional counts as empty while it destroys its value
    closing = &consumer.emplace(start(*member, {.onPartitionsRevoked = [](const auto&) { closing->commitSync(); }}));
    for (const auto& record : records) {
      if (record.offset == 2) std::exit(9);
    }
  };
  EXPECT_EXIT(run(earliest()), ::testing::ExitedWithCode(2), "");
  EXPECT_EXIT(run(manualCommits()), ::testing::ExitedWithCode(0), "");
}

TEST_F(ConsumerLifetime, AStoredRecordKeepsItsTopicAndHeadersAlive) {
  std::weak_ptr<const TopicPartition> name;
  std::vector<TextRecords::Record> stored;
  {
    const TextConsumer consumer = start(fixture);
    const MutexLock lock(fixture.shared->mutex);
    name = fixture.shared->subscriptions.partitions().find(kT0)->name;
  }
  for (const auto& record : std::exchange(records, {})) stored.push_back(record);
  ASSERT_FALSE(name.expired());
  EXPECT_EQ(stored.back().topic, "t");
  EXPECT_TRUE(stored.back().headers.last("h"));
  EXPECT_EQ(asText(*stored.back().serializedKey()), "k2");
}

TEST_F(ConsumerLifetime, AnInterceptorMayReturnARecordFromAnEarlierPoll) {
  struct Delay final : ConsumerInterceptor<std::string, std::string> {
    std::optional<Records> onConsume(const Records& polled, RecordStorage&) override {
      return std::exchange(held, polled);
    }
    Records held;
  };
  TextConsumer consumer(std::move(fixture.backend), {.interceptors = {std::make_shared<Delay>()}});
  consumer.assign({kT0});
  for (int batch = 0; batch < 2; ++batch) {
    fixture.broker.append(kT0, 1);
    do {
      fixture.expireFetches();
      records = consumer.poll(Millis(0));
    } while (records.nextOffsets().empty());
  }
  ASSERT_EQ(records.count(), 1U);
  EXPECT_EQ(records.begin()->offset, 0);
  for (auto& record : records) EXPECT_EQ(asText(*record.serializedKey()), "k0");  // the sanitizer checks this read
}

}  // namespace
}  // namespace klamm::consumer
