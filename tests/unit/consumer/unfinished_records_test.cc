// Automatic commits cover only the records that the application's loop has finished, and the next poll returns the
// rest.

#include <gmock/gmock.h>
#include <klamm/consumer.h>

#include <algorithm>
#include <iterator>
#include <ranges>
#include <stdexcept>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

struct LoopFailure {};

/// A value with a Codec, so that poll() deserializes it.
struct DecodedText {
  std::string text;
};

}  // namespace
}  // namespace klamm::consumer

template <>
struct klamm::Codec<klamm::consumer::DecodedText> {
  static consumer::DecodedText decode(std::string_view text) { return {std::string(text)}; }
};

namespace klamm::consumer {
namespace {

const TopicPartition kOtherPartition{"t", 1};

/// A consumer of t-0, which has the offsets 0 to 3, and of t-1, which has 0 and 1.
template <class Value>
class LoopOver : public ::testing::Test {
 protected:
  using Reader = Consumer<std::string_view, Value>;
  using Records = ConsumerRecords<std::string_view, Value>;

  /// Returns the first poll's result, which has all six records.
  Records start(ConsumerSettings settings = earliest(), ConsumerOptions<std::string_view, Value> options = {}) {
    consumer.reset();
    fixture.emplace(std::move(settings));
    fixture->broker.append(kT0, 2);
    fixture->broker.append(kT0, 2);
    fixture->broker.append(kOtherPartition, 2);
    consumer.emplace(std::move(fixture->backend), std::move(options));
    consumer->assign({kT0, kOtherPartition});
    for (int polls = 0; polls < 10; ++polls) {
      fixture->run();
      if (Records records = consumer->poll(Millis(0)); !records.empty()) return records;
    }
    ADD_FAILURE() << "no records";
    return {};
  }
  /// Leaves a loop with the record number `inHand`.
  static void leaveAt(const Records& records, int inHand) {
    for ([[maybe_unused]] const auto& record : records) {
      if (inHand-- == 0) break;
    }
  }
  /// Describes the records of one poll, for which the broker responds to nothing.
  std::string nextPoll() {
    fixture->broker.silent = true;
    std::string text;
    for (const auto& record : consumer->poll(Millis(0)))
      text += formatted("{}{}@{}", text.empty() ? "" : " ", record.partition, record.offset);
    fixture->broker.silent = false;
    fixture->run();
    return text;
  }
  std::string committed() {
    auto& offsets = fixture->broker.committed;
    return formatted("{} {}", offsets[kT0].offset, offsets[kOtherPartition].offset);
  }
  std::string close() {
    consumer->close();
    return committed();
  }
  /// Destroys the consumer while an exception is unwinding the stack.
  std::string unwind() {
    try {
      const Reader destroyed = std::move(*consumer);
      throw LoopFailure();
    } catch (const LoopFailure&) {
    }
    return committed();
  }

  std::optional<ConsumerFixture> fixture;
  std::optional<Reader> consumer;
};

using ValueTypes = ::testing::Types<std::string_view, std::string, DecodedText>;
TYPED_TEST_SUITE(LoopOver, ValueTypes);

TYPED_TEST(LoopOver, CloseCommitsUpToTheRecordInHand) {
  const char* const expected[] = {"0 0", "1 0", "2 0", "3 0", "4 0", "4 1", "4 2"};
  for (int inHand = 0; inHand <= 6; ++inHand) {
    this->leaveAt(this->start(), inHand);
    EXPECT_EQ(this->close(), expected[inHand]);
  }
}

TYPED_TEST(LoopOver, TheNextPollReturnsTheUnreachedRecordsWithoutAFetch) {
  this->leaveAt(this->start(), 1);
  EXPECT_EQ(this->consumer->position(kT0), 2);
  EXPECT_EQ(this->consumer->currentLag(kT0), 2);
  EXPECT_EQ(this->nextPoll(), "0@2 0@3 1@0 1@1");
  EXPECT_EQ(this->nextPoll(), "");
  EXPECT_EQ(this->close(), "4 2");
}

TYPED_TEST(LoopOver, AResultThatIsStillAliveIsFollowedToo) {
  auto records = this->start();
  for (std::size_t left = 6; left > 0; --left) {
    ASSERT_EQ(records.count(), left);
    this->leaveAt(records, 0);
    records = this->consumer->poll(Millis(0));
  }
  EXPECT_TRUE(records.empty());
}

TYPED_TEST(LoopOver, APeriodicCommitFollowsTheLoop) {
  this->leaveAt(this->start(), 1);
  this->fixture->advance(Millis(6000));
  const auto rest = this->consumer->poll(Millis(0));
  this->fixture->run();
  EXPECT_EQ(this->committed(), "2 0");
}

TYPED_TEST(LoopOver, EachPartitionHasItsOwnMark) {
  const auto records = this->start();
  const auto range = records.records(kOtherPartition);
  EXPECT_EQ(std::ranges::count_if(range, [](const auto& record) { return record.partition == 1; }), 2);
  EXPECT_EQ(this->nextPoll(), "0@0 0@1 0@2 0@3");
}

TYPED_TEST(LoopOver, AResultWithoutALoopIsFinishedOnlyByTheNextPoll) {
  EXPECT_EQ(this->start().count(), 6U);
  EXPECT_EQ(this->close(), "0 0");
  EXPECT_EQ(this->start().count(), 6U);
  EXPECT_EQ(this->nextPoll(), "");
  EXPECT_EQ(this->close(), "4 2");
}

TYPED_TEST(LoopOver, AResultThatAnExceptionDestroysBeforeItsLoopComesAgain) {
  try {
    const auto records = this->start();
    if (!records.empty()) throw LoopFailure();
  } catch (const LoopFailure&) {
  }
  EXPECT_EQ(this->nextPoll(), "0@0 0@1 0@2 0@3 1@0 1@1");
}

TYPED_TEST(LoopOver, ALoopThatIsStillRunningKeepsItsRecords) {
  const auto records = this->start();
  auto at = records.begin();
  ++at;
  EXPECT_EQ(this->consumer->position(kT0), 4);
  EXPECT_EQ(this->nextPoll(), "");
  EXPECT_EQ(at->offset, 1);
}

TYPED_TEST(LoopOver, AnExplicitCommitRaisesTheMark) {
  {
    const auto records = this->start();
    this->consumer->commitSync(*records.begin());
  }
  EXPECT_EQ(this->close(), "1 0");

  this->leaveAt(this->start(), 1);
  this->consumer->commitSync();
  EXPECT_EQ(this->nextPoll(), "");

  this->leaveAt(this->start(), 0);
  this->consumer->commitSync({{kT0, {.offset = 3}}});
  EXPECT_EQ(this->nextPoll(), "0@3 1@0 1@1");
}

TYPED_TEST(LoopOver, ASeekWinsOverTheMark) {
  this->leaveAt(this->start(), 1);
  this->consumer->seek(kT0, 4);
  EXPECT_EQ(this->nextPoll(), "1@0 1@1");
  EXPECT_EQ(this->close(), "4 2");
}

TYPED_TEST(LoopOver, RecordsThatANewLeaderHasMadeStaleAreFetchedAgain) {
  this->leaveAt(this->start(), 4);
  this->consumer->pause({kT0});
  {
    const MutexLock lock(this->fixture->shared->mutex);
    SubscriptionState::refetch(*this->fixture->shared->subscriptions.partitions().edit(kOtherPartition));
  }
  std::string again;
  for (int polls = 0; polls < 5 && again.empty(); ++polls, this->fixture->expireFetches()) again = this->nextPoll();
  EXPECT_EQ(again, "1@1");
}

TYPED_TEST(LoopOver, AssignCommitsNoUnfinishedRecord) {
  this->leaveAt(this->start(), 1);
  this->fixture->advance(Millis(6000));
  this->consumer->assign({kOtherPartition});
  this->fixture->run();
  EXPECT_EQ(this->committed(), "0 0");
}

TYPED_TEST(LoopOver, AnExceptionCommitsALoopThatItHasInterruptedButNotOneThatHasOnlyGathered) {
  this->leaveAt(this->start(), 2);
  EXPECT_EQ(this->unwind(), "2 0");
  this->leaveAt(this->start(), 6);
  EXPECT_EQ(this->unwind(), "0 0");
  this->leaveAt(this->start(), 6);
  EXPECT_EQ(this->nextPoll(), "");
  EXPECT_EQ(this->unwind(), "4 2") << "as for the WakeupException of a poll";
}

TYPED_TEST(LoopOver, WithManualCommitsTheLoopChangesNothing) {
  this->leaveAt(this->start(manualCommits()), 1);
  EXPECT_EQ(this->consumer->position(kT0), 4);
  EXPECT_EQ(this->nextPoll(), "");
}

TYPED_TEST(LoopOver, TheMarksFollowAnInterceptorThatDropsAndRenames) {
  using Interceptor = ConsumerInterceptor<std::string_view, TypeParam>;
  struct Rename final : Interceptor {
    std::optional<typename Interceptor::Records> onConsume(const typename Interceptor::Records& polled,
                                                           RecordStorage&) override {
      typename Interceptor::Records kept;
      std::ranges::copy_if(polled, std::back_inserter(kept), [](const auto& record) { return record.offset != 1; });
      for (auto& record : kept) record.topic = record.partition == 0 ? "renamed" : "t";
      return kept;
    }
  };
  // The renamed records come last: 1@0 0@0 0@2 0@3.
  this->leaveAt(this->start(earliest(), {.interceptors = {std::make_shared<Rename>()}}), 2);
  EXPECT_EQ(this->close(), "2 2");
}

using LoopOverStrings = LoopOver<std::string>;

TEST_F(LoopOverStrings, IndexingFinishesTheResultUnlessThereIsALoop) {
  {
    const auto records = start();
    EXPECT_EQ(records.begin()[2].offset, 2);
  }
  EXPECT_EQ(close(), "4 2");

  const auto records = start();
  EXPECT_EQ(std::prev(records.end())->partition, 1);
  leaveAt(records, 1);
  EXPECT_EQ(std::prev(records.end())->partition, 1);
  EXPECT_EQ(close(), "1 0");
}

TEST_F(LoopOverStrings, AGlanceFinishesNothingThatALoopHasLeft) {
  for (const bool closes : {false, true}) {
    const auto records = start();
    leaveAt(records, 4);
    EXPECT_EQ(std::prev(records.end())->offset, 1);
    EXPECT_EQ(closes ? close() : nextPoll(), closes ? "4 0" : "1@1");
  }
}

TEST_F(LoopOverStrings, ALoopThatGoesOnByJumpsRepeatsNothing) {
  const auto records = start();
  for (auto chunk = records.begin(); chunk != records.end(); chunk += 2)
    EXPECT_EQ(std::count_if(chunk, chunk + 2, [](const auto& record) { return record.offset >= 0; }), 2);
  EXPECT_EQ(nextPoll(), "");
}

TEST_F(LoopOverStrings, AStepOfOneIsNoJump) {
  const auto records = start();
  for (auto at = records.begin(); at->offset < 3;) at += 1;
  EXPECT_EQ(nextPoll(), "1@0 1@1");
}

TEST_F(LoopOverStrings, AStringLivesAsLongAsItsResult) {
  static_assert(std::ranges::random_access_range<Records> && std::ranges::random_access_range<const Records>);
  static_assert(std::ranges::random_access_range<ConsumerRecords<DecodedText, DecodedText>>);
  const auto records = start();
  std::vector<const char*> gathered;
  for (const auto& record : records) gathered.push_back(record.value->c_str());
  fixture->broker.append(kT0, 3);
  for (int polls = 0; polls < 3; ++polls, fixture->expireFetches()) static_cast<void>(nextPoll());
  EXPECT_THAT(std::vector<std::string>(gathered.begin(), gathered.end()),
              ::testing::ElementsAre(valueAt(0), valueAt(1), valueAt(2), valueAt(3), valueAt(0), valueAt(1)));
}

TEST_F(LoopOverStrings, ACopiedRecordSurvivesTheReuseOfItsResult) {
  std::vector<Records::Record> copies;
  std::ranges::copy(static_cast<const Records&>(start()), std::back_inserter(copies));
  for (const int count : {2, 9, 1}) {
    fixture->broker.append(kT0, count);
    for (int polls = 0; polls < 3; ++polls, fixture->expireFetches())
      std::ranges::copy(static_cast<const Records&>(consumer->poll(Millis(0))), std::back_inserter(copies));
  }
  consumer.reset();
  EXPECT_EQ(copies.size(), 18U);
  for (const auto& record : copies) {
    EXPECT_EQ(record.value, valueAt(record.offset));
    EXPECT_EQ(asText(*record.serializedValue()), valueAt(record.offset));
  }
}

}  // namespace
}  // namespace klamm::consumer
