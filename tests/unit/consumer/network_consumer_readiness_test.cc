// A consumer that is polled only when its descriptor says so, and its calls that never block.

#include <klamm/consumer_records.h>
#include <poll.h>

#include "consumer_fixture.h"
#include "support/fixtures/state_chart.h"

#ifndef __linux__
TEST(Readiness, NeedsLinux) { GTEST_SKIP() << "these tests read the due time from a timerfd"; }
#else
#include <sys/timerfd.h>

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Lines = std::vector<std::string>;
using Codes = std::vector<ErrorCode>;

/// A member that owns t-0. Its clock is ahead of the system's and never moves by itself, so a call that waits hangs.
struct LoopMember : ConsumerFixture {
  explicit LoopMember(bool autoCommit = false) : ConsumerFixture(settingsWith(autoCommit)) {
    clock.advance(systemClock().now().time_since_epoch() + 24h);
    descriptor = valueOrThrow(backend->readyDescriptor());
    EXPECT_FALSE(isReady()) << "poll() would throw without a subscription";
    EXPECT_TRUE(backend->subscribe({"t"}, listener));
    serve();
    EXPECT_EQ(std::exchange(listener->lines, {}), Lines{"assigned t-0"});
  }
  ~LoopMember() { listener->inRevoked = nullptr; }
  static ConsumerSettings settingsWith(bool autoCommit) {
    ConsumerSettings settings = autoCommit ? earliest() : manualCommits();
    settings.autoCommitInterval = 70s;
    settings.maxPollRecords = 2;
    return settings;
  }
  /// Returns true if the descriptor is readable, or would be at the test's time.
  bool isReady() const {
    itimerspec timer = {};
    const TimePoint now = systemClock().now();
    ::timerfd_gettime(descriptor, &timer);
    const Duration left = std::chrono::seconds(timer.it_value.tv_sec) + Duration(timer.it_value.tv_nsec);
    if (left > 1h) return now + left <= clock.now();
    pollfd watched{descriptor, POLLIN, 0};
    return ::poll(&watched, 1, 100) == 1;
  }
  /// Polls for as long as the descriptor is ready. Returns the number of records.
  std::size_t serve() {
    std::size_t records = 0;
    for (int turn = 0; turn < 20; ++turn) {
      if (isClosed || !isReady()) return records;
      records += poll().size();
    }
    ADD_FAILURE() << "the descriptor stays readable, so the loop would spin";
    return records;
  }
  /// Lets time pass in steps that keep the session alive.
  void idle(std::chrono::seconds time, bool serves = true) {
    for (; time > 0s; time -= 10s) {
      advance(std::min(time, 10s));
      if (serves) serve();
    }
  }
  void produce(int count) {
    broker.append(kT0, count);
    run();
  }
  /// Polls as asyncPoll() does. The application has seen the result if `reads`.
  std::size_t pollAsync(bool reads = true, Millis timeout = Millis::max()) {
    detail::SharedResult out;
    EXPECT_TRUE(backend->poll(0ms, out, {.isAsync = true, .readyWithin = timeout}));
    if (!out) return 0;
    if (reads) out->noteSeen();
    return out->fetched.count;
  }
  /// Polls, and leaves the loop with this offset in hand.
  void leaveLoopAt(std::int64_t offset) {
    detail::SharedResult out;
    EXPECT_TRUE(backend->poll(0ms, out));
    const ConsumerRecords<BytesView, BytesView> records(std::move(out));
    for (const auto& record : records) {
      if (record.offset == offset) return;
    }
    ADD_FAILURE() << "the poll has not returned that record";
  }
  void extendRevocations() {
    listener->inRevoked = [this] { token = valueOrThrow(backend->extendRevocation()); };
  }
  void startExtendedRebalance() {
    extendRevocations();
    broker.heartbeat = ErrorCode::RebalanceInProgress;
    idle(3s);
    EXPECT_EQ(std::exchange(listener->lines, {}), Lines{"revoked t-0"});
  }
  DoneCallback noting() {
    return [this](const Error& error) { results.push_back(error.code()); };
  }
  void startClose() {
    EXPECT_TRUE(backend->closeAsync({}, [this](const Error&) { EXPECT_FALSE(std::exchange(isClosed, true)); }));
    serve();
  }

  int descriptor = -1;
  std::shared_ptr<Listener> listener = std::make_shared<Listener>();
  RevocationToken token;
  Codes results;
  bool isClosed = false;
};

TEST(Readiness, AMemberOfAnIdleTopicIsNotEvicted) {
  LoopMember member;
  member.idle(80s, /*serves=*/false);
  EXPECT_FALSE(member.isReady());
  member.idle(20s, /*serves=*/false);
  EXPECT_TRUE(member.isReady()) << "a third of max.poll.interval.ms has passed";
  member.idle(15min);
  EXPECT_EQ(member.listener->lines, Lines{});
  EXPECT_FALSE(member.broker.left);
}

TEST(Readiness, APollThatLeavesRecordsSignalsAgain) {
  LoopMember member;
  member.produce(7);
  EXPECT_EQ(member.serve(), 7U);
}

TEST(Readiness, CallsBetweenPollsSignalTheirWork) {
  LoopMember member;
  member.produce(3);
  ASSERT_TRUE(member.backend->pause({kT0}));
  EXPECT_FALSE(member.isReady());
  ASSERT_TRUE(member.backend->resume({kT0}));
  EXPECT_EQ(member.serve(), 3U);
  ASSERT_TRUE(member.backend->seekToBeginning({}));
  EXPECT_TRUE(member.isReady());
  member.serve();
  member.backend->wakeup();
  ASSERT_TRUE(member.backend->pause({}));  // must not take the signal back
  EXPECT_TRUE(member.isReady());
  EXPECT_EQ(member.pollError().code(), ErrorCode::Wakeup);
}

TEST(Readiness, UnsubscribingSignalsUntilAPollHasFailed) {
  LoopMember member;
  ASSERT_TRUE(member.backend->unsubscribe());
  ASSERT_TRUE(member.backend->pause({}));  // must not take the signal back
  EXPECT_TRUE(member.isReady());
  EXPECT_EQ(member.pollError().code(), ErrorCode::IllegalState);
  EXPECT_FALSE(member.isReady());
}

TEST(Readiness, TheEarliestTimeoutOfTheWaitingPollsSignalsOnce) {
  LoopMember member;
  member.pollAsync(/*reads=*/true, 2s);
  member.pollAsync(/*reads=*/true, 9s);
  member.idle(1s, /*serves=*/false);
  EXPECT_FALSE(member.isReady());
  member.idle(1s, /*serves=*/false);
  EXPECT_TRUE(member.isReady());
  member.serve();
}

TEST(Readiness, ADueAutoCommitSignals) {
  LoopMember member(/*autoCommit=*/true);
  member.produce(2);
  member.serve();
  member.clock.coarseLag = 4ms;
  member.idle(70s);
  EXPECT_EQ(member.broker.committed[kT0].offset, 2);
}

TEST(Readiness, APollAfterALongGapDoesNotWaitForTheIoThread) {
  LoopMember member;
  member.produce(2);
  member.isBusy = true;
  member.clock.advance(6min);
  EXPECT_EQ(member.serve(), 0U);
  member.runPostedTasks();
  member.serve();
  EXPECT_EQ(member.listener->lines.at(0), "lost t-0");
}

TEST(Readiness, ATokenKeepsRevokedPartitionsUntilTheirWorkIsCommitted) {
  LoopMember member;
  EXPECT_EQ(errorCodeOf(member.backend->extendRevocation()), ErrorCode::IllegalState);
  const int joins = member.broker.joins;
  member.startExtendedRebalance();
  member.produce(2);
  EXPECT_EQ(member.serve(), 0U);
  ASSERT_TRUE(member.backend->commitWithRetries(OffsetMap{{kT0, {.offset = 1}}}, {}, member.noting()));
  EXPECT_EQ(member.results, Codes{ErrorCode::None});
  member.serve();
  EXPECT_EQ(member.broker.joins, joins);
  member.token.release();
  member.serve();
  EXPECT_EQ(member.listener->lines, Lines{"assigned t-0"});
}

TEST(Readiness, ATokenThatIsNeverReleasedEndsByTimeoutLossOrClose) {
  LoopMember late;
  late.startExtendedRebalance();
  late.idle(5min);
  EXPECT_EQ(late.listener->lines, Lines{"assigned t-0"});

  LoopMember evicted;
  evicted.startExtendedRebalance();
  evicted.broker.heartbeat = ErrorCode::UnknownMemberId;
  evicted.idle(3s);
  EXPECT_EQ(evicted.listener->lines.at(0), "lost t-0");

  LoopMember destroyed;
  destroyed.startExtendedRebalance();
  destroyed.backend.reset();
  EXPECT_EQ(destroyed.listener->lines, Lines{});
}

TEST(Readiness, PollsCloseTheConsumerStepByStep) {
  LoopMember member(/*autoCommit=*/true);
  member.extendRevocations();
  member.produce(4);
  EXPECT_EQ(member.poll().size(), 2U);
  member.broker.holdsCommits = true;
  member.startClose();
  EXPECT_EQ(member.listener->lines, Lines{});
  member.broker.holdsCommits = false;
  member.idle(1s);
  EXPECT_EQ(member.listener->lines, Lines{"revoked t-0"});
  EXPECT_FALSE(member.broker.left);
  ASSERT_TRUE(member.backend->commitAsync({}, [&](const auto&, const Error&) { member.token.release(); }));
  member.serve();
  EXPECT_TRUE(member.isClosed);
  EXPECT_TRUE(member.broker.left);
  EXPECT_EQ(member.broker.committed[kT0].offset, 2);
}

TEST(UnfinishedRecords, WithManualCommitsAStoppedEventLoopLosesItsPartitions) {
  const auto commitUpTo = [](std::int64_t offset) {
    return [=](LoopMember& member) { EXPECT_TRUE(member.backend->commitSync({{{kT0, {.offset = offset}}}}, {})); };
  };
  const struct {
    std::function<void(LoopMember&)> action;
    const char* heard;
  } cases[] = {{[](LoopMember&) {}, "lost t-0"},
               {commitUpTo(1), "lost t-0"},
               {commitUpTo(2), "revoked t-0"},
               {[](LoopMember& member) { EXPECT_TRUE(member.backend->commitAsync({}, {})); }, "revoked t-0"},
               {[](LoopMember& member) { member.pollAsync(); }, "revoked t-0"},
               {[](LoopMember& member) { member.startClose(); }, "revoked t-0"}};
  for (const auto& [action, heard] : cases) {
    LoopMember member;
    member.produce(2);
    ASSERT_EQ(member.pollAsync(), 2U);
    action(member);
    member.backend.reset();
    EXPECT_EQ(member.listener->lines, Lines{heard});
    EXPECT_TRUE(member.broker.left);
  }
}

TEST(UnfinishedRecords, ThePollsOfAnAsynchronousCloseDoNotFinishTheRecordInHand) {
  LoopMember member(/*autoCommit=*/true);
  member.produce(2);
  member.leaveLoopAt(1);
  member.startClose();
  EXPECT_TRUE(member.isClosed);
  EXPECT_EQ(member.broker.committed[kT0].offset, 1);
}

TEST(UnfinishedRecords, AStoppedCoroutineCommitsNothingThatItHasOnlyGathered) {
  for (const bool hasEnded : {false, true}) {
    LoopMember member(/*autoCommit=*/true);
    member.produce(2);
    detail::SharedResult out;
    ASSERT_TRUE(member.backend->poll(0ms, out, {.isAsync = true}));
    ConsumerRecords<BytesView, BytesView> records(std::move(out));
    ASSERT_EQ(std::ranges::distance(records.begin(), records.end()), 2);
    if (hasEnded) records = {};
    member.backend.reset();
    EXPECT_EQ(member.broker.committed[kT0].offset, hasEnded ? 2 : 0);
  }
}

TEST(UnfinishedRecords, TheDescriptorSignalsTheRecordsThatALoopHasLeft) {
  LoopMember member(/*autoCommit=*/true);
  member.produce(2);
  member.leaveLoopAt(0);
  EXPECT_EQ(member.serve(), 1U);
}

TEST(UnfinishedRecords, AResultThatNobodySawIsNotCommittedAndComesAgain) {
  LoopMember member;
  member.produce(2);
  ASSERT_EQ(member.pollAsync(/*reads=*/false), 2U);
  ASSERT_TRUE(member.backend->commitSync({}, {}));
  EXPECT_EQ(member.broker.committed[kT0].offset, 0);
  const auto pollUnread = [&] {
    std::size_t count = 0;
    for (int turn = 0; turn < 5 && count == 0; ++turn, member.expireFetches())
      count = member.pollAsync(/*reads=*/false);
    return count;
  };
  EXPECT_EQ(pollUnread(), 2U);
  EXPECT_EQ(pollUnread(), 2U);
  ASSERT_TRUE(member.backend->seek(kT0, {.offset = 2}));
  EXPECT_EQ(pollUnread(), 0U) << "the application's own position stands";
}

TEST(UnfinishedRecords, ThePositionDoesNotPassAResultThatNobodySaw) {
  LoopMember member;
  member.produce(2);
  ASSERT_EQ(member.pollAsync(/*reads=*/false), 2U);
  std::int64_t position = valueOrThrow(member.backend->position(kT0, 0ms));
  EXPECT_EQ(position, 0);
}

TEST(UnfinishedRecords, AResultThatIsDroppedAfterACommitComesAgain) {
  LoopMember member;
  member.produce(2);
  detail::SharedResult held;
  ASSERT_TRUE(member.backend->poll(0ms, held, {.isAsync = true}));
  ASSERT_EQ(held->fetched.count, 2U);
  ASSERT_TRUE(member.backend->commitSync({}, {}));
  held = {};
  std::size_t count = 0;
  for (int turn = 0; turn < 5 && count == 0; ++turn, member.expireFetches()) count = member.pollAsync();
  EXPECT_EQ(count, 2U);
}

TEST(StateCharts, ReconcilerAndCloseSequenceMatchTheirTables) {
  const std::string folder = "libclient/src/consumer/application/";
  EXPECT_TRUE(klamm::test::chartMatches(Reconciler::kStates, folder + "reconciler.h"));
  EXPECT_TRUE(klamm::test::chartMatches(CloseSequence::kStates, folder + "close_sequence.h"));
}

TEST(Readiness, CloseAndFailureEndEachPendingCallOnce) {
  for (const ErrorCode end : {ErrorCode::Closed, ErrorCode::Cancelled}) {
    LoopMember member;
    member.broker.silent = true;
    const auto found = [&](const auto&, const Error& error) { member.results.push_back(error.code()); };
    ASSERT_TRUE(member.backend->commitWithRetries({}, 1h, member.noting()));
    ASSERT_TRUE(member.backend->committedAsync({kT0}, 1h, found));
    ASSERT_TRUE(member.backend->endOffsetsAsync({kT0}, 1h, found));
    member.startClose();
    EXPECT_FALSE(member.isClosed);
    if (end == ErrorCode::Closed)
      member.clock.advance(30s);
    else
      member.shared->fail(Error(end).asFatal());
    member.serve();
    EXPECT_TRUE(member.isClosed);
    member.broker.silent = false;
    member.run();  // the responses arrive late
    EXPECT_EQ(member.results, Codes(3, end));
  }
}

}  // namespace
}  // namespace klamm::consumer
#endif
