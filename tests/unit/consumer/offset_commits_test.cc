// Checks that commits are sent in call order, and that lost partitions are reported first.

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;
using protocol::OffsetCommitRequest;

ConsumerSettings byHand() {
  ConsumerSettings settings;
  settings.reset.kind = ResetPolicy::Kind::Earliest;
  settings.autoCommit = false;
  return settings;
}

OffsetMap at(std::int64_t offset) { return {{kT0, {offset, {}, ""}}}; }

std::int64_t offsetOf(const OffsetCommitRequest& request) {
  return request.topics.at(0).partitions.at(0).committedOffset;
}

TEST(CommitOrder, AbandonedCommitIsNotRetriedAfterNewerOne) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.broker.silent = true;
  fixture.backend->wakeup();
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(at(100), 1h)), ErrorCode::Wakeup);
  ASSERT_TRUE(fixture.backend->commitAsync(at(200), {}));
  auto old = fixture.network.find<OffsetCommitRequest>();
  auto newer = fixture.network.find<OffsetCommitRequest>();
  ASSERT_TRUE(old && newer) << "the newer commit should not be delayed";
  EXPECT_EQ(offsetOf(old.request), 100);
  EXPECT_EQ(offsetOf(newer.request), 200);
  old.fail(ErrorCode::NetworkException);
  newer.fail(ErrorCode::NetworkException);
  fixture.broker.silent = false;
  fixture.advance(1s);
  EXPECT_TRUE(fixture.broker.commits.empty());
  ASSERT_TRUE(fixture.backend->commitSync(at(300), {}));
  EXPECT_EQ(fixture.broker.committed.at(kT0).offset, 300);
}

TEST(InterruptedCommit, MakesItsFirstAttemptEvenIfTheCoordinatorIsStillUnknown) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.coordinators.known_ = false;
  fixture.backend->wakeup();
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(at(100), 1h)), ErrorCode::Wakeup);
  std::exchange(fixture.coordinators.waiting_, {})(1);
  fixture.run();
  EXPECT_EQ(fixture.broker.committed[kT0].offset, 100);
}

TEST(InterruptedCommit, IsNotRetriedAndDoesNotWaitForACoordinatorThatCannotBeFound) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.broker.commitErrors = {ErrorCode::NotCoordinator};
  fixture.delaysTasks = true;
  for (const bool isKnown : {true, false}) {
    fixture.coordinators.known_ = isKnown;
    fixture.coordinators.isFailing_ = !isKnown;
    fixture.backend->wakeup();
    EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(at(100), 1h)), ErrorCode::Wakeup);
    fixture.advance(1s);
    EXPECT_TRUE(fixture.backend->commitSync(OffsetMap(), 0ms)) << "close() would wait for the commit";
  }
  EXPECT_TRUE(fixture.broker.commitErrors.empty());
  EXPECT_TRUE(fixture.broker.commits.empty());
}

TEST(CommitOrder, RetriedCommitBlocksLaterCommits) {
  ConsumerFixture fixture(byHand());
  fixture.broker.silent = true;
  int done = 0;
  const auto count = [&](const Error& error) { done += error ? 100 : 1; };
  const TimePoint deadline = fixture.clock.now() + 1min;
  fixture.driver().commit({.offsets = at(1), .untilDeadline = true, .deadline = deadline, .done = count});
  fixture.driver().commit({.offsets = at(2), .deadline = deadline, .done = count});
  fixture.driver().commit({.offsets = at(3), .untilDeadline = true, .deadline = deadline, .done = count});
  EXPECT_EQ(fixture.network.pending().size(), 1U);
  fixture.network.disconnect(1, client::Channel::Coordinator, ErrorCode::NetworkException);
  fixture.advance(100ms);
  EXPECT_EQ(fixture.network.pending().size(), 1U);
  fixture.broker.silent = false;
  fixture.run();
  ASSERT_EQ(fixture.broker.commits.size(), 3U);
  for (std::int64_t n = 0; n < 3; ++n) EXPECT_EQ(fixture.broker.commits[n].at(kT0).offset, n + 1);
  EXPECT_EQ(done, 3);
}

TEST(CommitOrder, NoCommitCrossesARebalance) {
  ConsumerFixture fixture(byHand());
  fixture.broker.generation = 2;
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  fixture.prefetch();
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(at(1), {})), ErrorCode::RebalanceInProgress)
      << "the group has assigned partitions, but poll() has not applied the assignment yet";
  (void)fixture.poll();
  EXPECT_TRUE(fixture.backend->commitSync(at(2), {}));
  fixture.broker.commitErrors = {ErrorCode::CoordinatorLoadInProgress};
  Error error;
  fixture.driver().commit({.offsets = at(3),
                           .untilDeadline = true,
                           .committer = OffsetCommits::Committer::AssignedMember,
                           .deadline = fixture.clock.now() + 1min,
                           .done = [&](const Error& why) { error = why; }});
  fixture.run();
  fixture.broker.generation = 3;
  ASSERT_TRUE(fixture.backend->enforceRebalance(""));
  (void)fixture.poll();  // the whole rebalance passes during the backoff
  fixture.advance(1s);
  EXPECT_EQ(error.code(), ErrorCode::CommitFailed);
  EXPECT_EQ(fixture.broker.commits.size(), 1U);
}

TEST(AutoCommit, ZeroIntervalCommitsNewPositionsButNotOnEveryIdlePoll) {
  ConsumerSettings settings = byHand();
  settings.autoCommit = true;
  settings.autoCommitInterval = Duration::zero();
  ConsumerFixture fixture(settings);
  fixture.broker.append(kT0, 1);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  EXPECT_EQ(fixture.poll().size(), 1U);
  const std::size_t before = fixture.broker.commits.size();
  (void)fixture.poll();
  ASSERT_EQ(fixture.broker.commits.size(), before + 1);
  EXPECT_EQ(fixture.broker.committed.at(kT0).offset, 1);
  for (int polls = 0; polls < 10; ++polls) (void)fixture.poll();
  EXPECT_LE(fixture.broker.commits.size(), before + 2);
}

TEST(AutoCommit, SlowCommitsDoNotPileUpWithTheConsumerProtocol) {
  ConsumerSettings settings = byHand();
  settings.autoCommit = true;
  settings.autoCommitInterval = Duration::zero();
  settings.group.protocol = GroupProtocol::Consumer;
  ConsumerFixture fixture(settings);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.broker.append(kT0, 10);
  fixture.broker.silent = true;
  for (std::int64_t offset = 1; offset <= 10; ++offset) {
    ASSERT_TRUE(fixture.backend->seek(kT0, {offset, {}, ""}));
    (void)fixture.poll();
  }
  fixture.broker.silent = false;
  fixture.run();
  EXPECT_EQ(fixture.broker.commits.size(), 1U);
  (void)fixture.poll();
  EXPECT_EQ(fixture.broker.committed.at(kT0).offset, 10);
}

TEST(CommitOrder, CommittedOffsetLookupWaitsForEarlierCommits) {
  ConsumerFixture fixture(byHand());
  fixture.broker.silent = true;
  const TimePoint deadline = fixture.clock.now() + 1min;
  std::int64_t found = -1;
  for (const std::int64_t offset : {1, 2})
    fixture.driver().commit(
        {.offsets = at(offset), .untilDeadline = true, .deadline = deadline, .done = [](const Error&) {}});
  fixture.driver().lookUpCommitted(
      {.partitions = {kT0}, .deadline = deadline, .done = [&](const Result<OffsetMap>& offsets) {
         found = offsets->at(kT0).offset;
       }});
  EXPECT_EQ(fixture.network.pending().size(), 1U) << "the first commit may have to be sent again";
  fixture.broker.silent = false;
  fixture.run();
  EXPECT_EQ(found, 2);
}

TEST(AutoCommit, CloseCommitsAgainBecauseAnotherClientMayHaveChangedTheOffsets) {
  ConsumerSettings settings = byHand();
  settings.autoCommit = true;
  ConsumerFixture fixture(settings);
  fixture.broker.append(kT0, 10);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_EQ(fixture.poll().size(), 10U);
  ASSERT_TRUE(fixture.backend->commitSync(std::nullopt, std::nullopt));
  fixture.broker.committed.clear();
  fixture.clock.tick = 1ms;  // advances the clock so that close() can time out
  ASSERT_TRUE(fixture.backend->close(50ms));
  EXPECT_EQ(fixture.broker.committed[kT0].offset, 10);
}

TEST(LostPartitions, AreReportedBeforeAPollReturnsAnything) {
  for (const bool wasFrozen : {false, true}) {  // a frozen I/O thread has not noticed the poll timeout
    ConsumerSettings settings = byHand();
    settings.maxPollRecords = 2;
    ConsumerFixture fixture(settings);
    fixture.broker.append(kT0, 5);
    auto listener = std::make_shared<Listener>();
    ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
    EXPECT_EQ(fixture.poll(), (Offsets{0, 1}));
    fixture.broker.assignment = {{"t", 1}};
    fixture.clock.advance(5min);
    if (!wasFrozen) fixture.run();
    EXPECT_TRUE(fixture.poll().empty()) << "the remaining records now belong to another member";
    EXPECT_EQ(listener->lines, (std::vector<std::string>{"assigned t-0", "lost t-0", "assigned t-1"}));
  }
}

TEST(LostPartitions, ReturnNoRecordsOnceCoordinatorRejectsMember) {
  ConsumerSettings settings = byHand();
  settings.maxPollRecords = 2;
  ConsumerFixture fixture(settings);
  fixture.broker.append(kT0, 5);
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1}));
  fixture.broker.heartbeat = ErrorCode::UnknownMemberId;
  fixture.broker.assignment = {{"t", 1}};
  fixture.advance(3s);
  EXPECT_TRUE(fixture.poll().empty());
  EXPECT_EQ(listener->lines.at(1), "lost t-0");
}

TEST(FailedCommits, NameAGroupThatTheConsumerMayNotSee) {
  ConsumerFixture fixture(byHand());
  fixture.coordinators.known_ = false;
  fixture.coordinators.error_ = ErrorCode::GroupAuthorizationFailed;
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.backend->commitSync(at(1), {}).error_or({}).message(),
            "group 'g': not authorized for the group (GROUP_AUTHORIZATION_FAILED)");
}

TEST(FailedCommits, AreLoggedWhenThereIsNoCallerToNotify) {
  ConsumerSettings settings = byHand();
  settings.autoCommit = true;
  std::string lines;
  ConsumerFixture fixture(settings);
  fixture.log = Log([&lines](LogLevel, std::string_view line) { lines.append(line).append("\n"); }, LogLevel::Warn);
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.broker.commitErrors = {ErrorCode::OffsetMetadataTooLarge, ErrorCode::GroupAuthorizationFailed};
  ASSERT_TRUE(fixture.backend->commitAsync(std::nullopt, {}));
  fixture.advance(6s);
  (void)fixture.poll();
  EXPECT_NE(lines.find("OFFSET_METADATA_TOO_LARGE"), std::string::npos) << lines;
  EXPECT_NE(lines.find("GROUP_AUTHORIZATION_FAILED"), std::string::npos) << lines;
}

TEST(CommitOrder, ABurstOfCallsSharesItsRunsButCommitsLeaveAtOnce) {
  ConsumerFixture fixture(byHand());
  std::vector<std::function<void()>> posted;
  int runs = 0;
  ConsumerDriver driver(fixture.settings, *fixture.shared,
                        {.network = fixture.network,
                         .metadata = fixture.metadata,
                         .coordinators = fixture.coordinators,
                         .clock = fixture.clock,
                         .random = *fixture.random,
                         .wakeAt = [&](TimePoint) { ++runs; },
                         .post = [&](std::function<void()> task) { posted.push_back(std::move(task)); }});
  const TimePoint deadline = fixture.clock.now() + 1min;
  driver.commit({.offsets = at(0), .deadline = deadline});
  driver.run();  // finds the coordinator
  for (int i = 1; i < 50; ++i) {
    driver.commit({.offsets = at(i), .untilDeadline = true, .deadline = fixture.clock.now()});  // a timeout of 0
    driver.listOffsets({{kT0, -1}}, deadline, [](auto) {});
  }
  fixture.run();
  EXPECT_EQ(fixture.broker.commits.size(), 50U);
  EXPECT_EQ(posted.size(), 2U);
  for (const auto& task : std::exchange(posted, {})) task();
  EXPECT_EQ(fixture.network.pending().size(), 49U);
  fixture.run();
  EXPECT_EQ(posted.size(), 1U);
  driver.lookUpCommitted({.partitions = {kT0}, .deadline = deadline, .done = [](auto) {}});
  EXPECT_EQ(fixture.network.pending().size(), 1U) << "a later commit must not overtake it";

  fixture.broker.commitErrors.assign(50, ErrorCode::CoordinatorLoadInProgress);
  runs = 0;
  for (int i = 0; i < 50; ++i) driver.commit({.offsets = at(i), .deadline = deadline});
  fixture.run();
  EXPECT_TRUE(fixture.broker.commitErrors.empty());
  EXPECT_EQ(runs, 0) << "failures wait for the posted run too";
}

TEST(CommitCallbacks, NestOnlyToALimitedDepth) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  std::vector<int> depths;
  int depth = 0;
  const auto fallBack = [&](const OffsetMap& offsets, const Error&) {
    depths.push_back(++depth);
    EXPECT_TRUE(fixture.backend->commitSync(offsets, {}));
    fixture.poll();
    --depth;
  };
  fixture.isBusy = true;
  for (int i = 1; i <= 40; ++i) ASSERT_TRUE(fixture.backend->commitAsync(at(i), fallBack));
  fixture.runPostedTasks();
  fixture.poll();
  ASSERT_EQ(depths.size(), 40U);
  EXPECT_EQ(std::ranges::max(depths), 16);
}

TEST(CommitCallbacks, AllRunInCloseThoughTheyThrow) {
  ConsumerFixture fixture(byHand());
  fixture.coordinators.known_ = false;
  int calls = 0;
  const auto throwing = [&](const OffsetMap&, const Error&) {
    ++calls;
    throw std::runtime_error("from the callback");
  };
  for (int i = 1; i <= 3; ++i) ASSERT_TRUE(fixture.backend->commitAsync(at(i), throwing));
  EXPECT_THROW((void)fixture.backend->close(0ms), std::runtime_error);
  EXPECT_EQ(calls, 3);
}

TEST(Close, CallsBackACommitThatWasNeverSent) {
  ConsumerFixture fixture(byHand());
  fixture.coordinators.known_ = false;
  Error result;
  ASSERT_TRUE(fixture.backend->commitAsync(at(1), [&](const OffsetMap&, const Error& error) { result = error; }));
  EXPECT_TRUE(fixture.backend->close(0ms));
  EXPECT_EQ(result.code(), ErrorCode::Closed);
}

TEST(Close, TheLastCommitLeavesTimeForALeaveThatIsDue) {
  for (const bool isStatic : {false, true}) {
    bool isClosed = false;
    ConsumerSettings settings = earliest();
    if (isStatic) settings.group.instanceId = "one";
    ConsumerFixture fixture(settings);
    ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
    (void)fixture.poll();
    fixture.broker.commitErrors.assign(100, ErrorCode::CoordinatorLoadInProgress);

    ASSERT_TRUE(fixture.backend->closeAsync({.timeout = 6s}, [&](const Error&) { isClosed = true; }));
    for (Millis passed = 0ms; passed <= 5s && !isClosed; passed += 100ms) {
      (void)fixture.poll();
      fixture.advance(100ms);
    }
    EXPECT_EQ(fixture.broker.left.has_value(), !isStatic);
    EXPECT_EQ(isClosed, !isStatic) << "a member that stays should use all the time for its commit";
    fixture.broker.commitErrors.clear();
    fixture.clock.advance(1s);
  }
}

TEST(WithoutCoordinator, AsyncCommitsFailOnceTheLookupHasFailed) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.coordinators.known_ = false;
  std::vector<ErrorCode> results;
  const auto commitAndPoll = [&] {
    ASSERT_TRUE(
        fixture.backend->commitAsync(at(1), [&](auto&, const Error& error) { results.push_back(error.code()); }));
    (void)fixture.poll();
  };
  commitAndPoll();
  EXPECT_TRUE(results.empty()) << "the first attempt may still succeed";
  fixture.coordinators.isFailing_ = true;
  commitAndPoll();
  EXPECT_EQ(results, std::vector(2, ErrorCode::RetriableCommitFailed));
}

/// A member whose coordinator has moved, and is not found yet.
struct MemberWithoutCoordinator : ConsumerFixture {
  MemberWithoutCoordinator() : ConsumerFixture(byHand()) {
    EXPECT_TRUE(backend->subscribe({"t"}, {}));
    (void)poll();
    coordinators.known_ = false;
    broker.heartbeat = ErrorCode::NotCoordinator;
    advance(3s);
  }
};

TEST(WithoutCoordinator, ALeaveWaitsForTheLookup) {
  MemberWithoutCoordinator fixture;
  ASSERT_TRUE(fixture.backend->unsubscribe());
  EXPECT_FALSE(fixture.broker.left);
  std::exchange(fixture.coordinators.waiting_, nullptr)(1);
  fixture.run();
  EXPECT_EQ(fixture.broker.left, "m1");
}

TEST(WithoutCoordinator, CloseWaitsOnlyBrieflyToLeave) {
  for (const bool isFailing : {false, true}) {
    MemberWithoutCoordinator fixture;
    bool isClosed = false;
    fixture.driver().close(GroupMembershipOperation::Default, [&] { isClosed = true; });
    EXPECT_FALSE(isClosed);
    fixture.coordinators.isFailing_ = isFailing;
    fixture.advance(isFailing ? 50ms : 2000ms);
    EXPECT_TRUE(isClosed);
  }
}

TEST(Close, LogsFailedFinalAutoCommit) {
  ConsumerSettings settings = byHand();
  settings.autoCommit = true;
  ConsumerFixture fixture(settings);
  std::string lines;
  fixture.log = Log([&lines](LogLevel, std::string_view line) { lines.append(line).append("\n"); });
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.broker.commitErrors = {ErrorCode::UnknownMemberId};
  EXPECT_TRUE(fixture.backend->close(1000ms));
  EXPECT_NE(lines.find("the final positions were not committed"), std::string::npos) << lines;
}

TEST(CommitOrder, ALookupsBackoffDelaysNoCommit) {
  ConsumerFixture fixture(byHand());
  fixture.driver().lookUpCommitted({{kT1}, fixture.clock.now() + 1min, [](auto) {}});
  fixture.network.take<protocol::OffsetFetchRequest>().respond({.errorCode = ErrorCode::UnstableOffsetCommit});
  ASSERT_TRUE(fixture.backend->commitAsync(at(1), {}));
  EXPECT_EQ(fixture.broker.commits.size(), 1U);
}

TEST(CommitOrder, ATimeoutOfZeroStillSendsTheCommit) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->commitSync(at(1), {}));
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(at(2), 0ms)), ErrorCode::RequestTimedOut);
  EXPECT_EQ(fixture.broker.committed.at(kT0).offset, 2);
}

TEST(CommitOrder, AFencedMembersCommitsSaySo) {
  ConsumerFixture fixture(byHand());
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, nullptr));
  fixture.poll();
  fixture.broker.commitErrors = {ErrorCode::FencedInstanceId};
  ASSERT_TRUE(fixture.backend->commitAsync(at(1), {}));
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(at(2), {})), ErrorCode::FencedInstanceId);
}

}  // namespace
}  // namespace klamm::consumer
