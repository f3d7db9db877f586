#include <klamm/consumer.h>
#include <sys/wait.h>
#include <unistd.h>

#include <thread>

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;

ConsumerSettings withReset(ResetPolicy::Kind kind) {
  ConsumerSettings settings;
  settings.reset.kind = kind;
  return settings;
}

TEST(NetworkConsumer, StartsAssignedPartitionAccordingToResetPolicy) {
  for (const auto& [kind, expected] : std::vector<std::pair<ResetPolicy::Kind, Offsets>>{
           {ResetPolicy::Kind::Earliest, {0, 1, 2}}, {ResetPolicy::Kind::Latest, {}}}) {
    ConsumerFixture fixture(withReset(kind), /*group=*/false);
    fixture.broker.append(kT0, 3);
    ASSERT_TRUE(fixture.backend->assign({kT0}));
    EXPECT_EQ(fixture.poll(), expected);
    fixture.broker.append(kT0, 1);
    fixture.run();
    EXPECT_EQ(fixture.poll(), Offsets{3});
    std::int64_t position = valueOrThrow(fixture.backend->position(kT0, {}));
    EXPECT_EQ(position, 4);
    std::optional<std::int64_t> lag = valueOrThrow(fixture.backend->currentLag(kT0));
    EXPECT_EQ(lag, 0);
  }
}

TEST(NetworkConsumer, EveryRequestUpToTheFirstFetchCarriesTheIsolationLevel) {
  for (const bool readCommitted : {false, true}) {
    ConsumerSettings settings = withReset(ResetPolicy::Kind::Latest);
    settings.fetch.readCommitted = readCommitted;
    ConsumerFixture fixture(settings);
    fixture.broker.silent = true;
    ASSERT_TRUE(fixture.backend->assign({kT0}));
    EXPECT_TRUE(fixture.poll().empty());
    auto committed = fixture.network.find<protocol::OffsetFetchRequest>();
    ASSERT_TRUE(committed);
    EXPECT_TRUE(committed.request.requireStable) << "should be set at every isolation level, as in Java";
    committed.respond({});

    auto reset = fixture.network.find<protocol::ListOffsetsRequest>();
    ASSERT_TRUE(reset);
    EXPECT_EQ(reset.request.isolationLevel, readCommitted ? 1 : 0);
    protocol::ListOffsetsResponse response;
    response.topics.emplace_back().name = "t";
    response.topics[0].partitions.emplace_back().offset = 0;
    reset.respond(response);

    auto fetch = fixture.network.find<protocol::FetchRequest>();
    ASSERT_TRUE(fetch);
    EXPECT_EQ(fetch.request.isolationLevel, readCommitted ? 1 : 0);
    fetch.respond({});
  }
}

TEST(NetworkConsumer, PolicyNoneThrowsUntilTheApplicationSeeks) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::None), /*group=*/false);
  fixture.broker.append(kT0, 3);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::NoOffsetForPartition);
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 1}));
  EXPECT_EQ(fixture.poll(), (Offsets{1, 2}));
}

TEST(NetworkConsumer, SeekBeforePollClearsMissingOffsetError) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::None), /*group=*/false);
  fixture.broker.append(kT0, 3);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.isBusy = true;
  EXPECT_TRUE(fixture.poll().empty());
  fixture.runPostedTasks();  // the I/O thread now knows that there is no offset
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 1}));
  EXPECT_EQ(fixture.poll(), (Offsets{1, 2}));
}

TEST(NetworkConsumer, ReturnsAtMostMaxPollRecordsPerPoll) {
  ConsumerSettings settings = earliest();
  settings.maxPollRecords = 4;
  ConsumerFixture fixture(settings, /*group=*/false);
  fixture.broker.append(kT0, 3);
  fixture.broker.append(kT0, 3);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3}));
  EXPECT_EQ(fixture.poll(), (Offsets{4, 5}));
  EXPECT_TRUE(fixture.poll().empty());
}

TEST(NetworkConsumer, MaxPollRecordsAppliesAcrossPartitions) {
  const TopicPartitions partitions{kT0, {"t", 1}, {"t", 2}};
  for (std::size_t limit = 1; limit <= 10; ++limit) {
    ConsumerSettings settings = earliest();
    settings.maxPollRecords = limit;
    ConsumerFixture fixture(settings, /*group=*/false);
    for (const TopicPartition& partition : partitions) fixture.broker.append(partition, 3);
    ASSERT_TRUE(fixture.backend->assign(partitions));
    for (std::size_t read = 0; read < 9; read += limit)
      EXPECT_EQ(fixture.poll().size(), std::min(limit, 9 - read)) << "limit " << limit;
  }
}

TEST(NetworkConsumer, IgnoresListOffsetsResponseForSupersededSeek) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 5);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_EQ(fixture.poll().size(), 5U);
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->seekToBeginning({kT0}));
  EXPECT_TRUE(fixture.poll().empty());
  auto earlier = fixture.network.find<protocol::ListOffsetsRequest>();
  ASSERT_TRUE(fixture.backend->seekToEnd({kT0}));
  protocol::ListOffsetsResponse beginning;
  beginning.topics.emplace_back().name = "t";
  beginning.topics[0].partitions.emplace_back().offset = 0;
  earlier.respond(beginning);
  fixture.broker.silent = false;
  fixture.run();
  fixture.expireFetches();
  EXPECT_TRUE(fixture.poll().empty());
}

TEST(NetworkConsumer, SeekDiscardsPrefetchedRecords) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 5);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.prefetch();
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 3}));
  EXPECT_TRUE(fixture.poll().empty());
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), (Offsets{3, 4}));
  ASSERT_TRUE(fixture.backend->seekToBeginning({}));
  fixture.prefetch();
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3, 4}));
  ASSERT_TRUE(fixture.backend->seekToEnd({kT0}));
  EXPECT_TRUE(fixture.poll().empty());
  EXPECT_EQ(errorCodeOf(fixture.backend->seek({"t", 1}, {.offset = 0})), ErrorCode::IllegalState);
  EXPECT_EQ(errorCodeOf(fixture.backend->seek(kT0, {.offset = -1})), ErrorCode::IllegalArgument);
}

TEST(NetworkConsumer, PausedPartitionKeepsFetchedRecords) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 2);
  fixture.broker.append({"t", 1}, 1);
  ASSERT_TRUE(fixture.backend->assign({kT0, {"t", 1}}));
  fixture.prefetch();
  ASSERT_TRUE(fixture.backend->pause({kT0}));
  EXPECT_EQ(fixture.poll(), Offsets{0});  // the record from t-1
  EXPECT_TRUE(fixture.poll().empty());
  fixture.broker.logs.clear();
  ASSERT_TRUE(fixture.backend->resume({kT0}));
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1})) << "should return buffered records that the broker no longer has";
}

TEST(NetworkConsumer, ResetsWhenTheOffsetIsOutOfRange) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 99}));
  fixture.prefetch();
  fixture.broker.fetchError = ErrorCode::OffsetOutOfRange;
  fixture.run();
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1}));
}

TEST(NetworkConsumer, AnOffsetOutOfRangeIsFetchedAgainWithoutResetPolicy) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::None), /*group=*/false);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.broker.fetchError = ErrorCode::OffsetOutOfRange;
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 99}));
  fixture.run();
  const Error error = fixture.pollError();
  EXPECT_EQ(error.code(), ErrorCode::OffsetOutOfRange);
  EXPECT_NE(error.message().find("t-0 from offset 99"), std::string::npos) << error.message();
  EXPECT_EQ(OffsetOutOfRangeException(error).offsetOutOfRangePartitions().at(kT0), 99);
  fixture.broker.fetchError = ErrorCode::OffsetOutOfRange;
  EXPECT_FALSE(fixture.pollError()) << "the next fetch backs off";
  fixture.advance(100ms);
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::OffsetOutOfRange);
  fixture.broker.append(kT0, 100);
  fixture.advance(100ms);
  EXPECT_EQ(fixture.poll().size(), 1U);
}

TEST(NetworkConsumer, ReportsCorruptBatchAndContinuesAfterSeek) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 2);
  fixture.broker.append(kT0, 2);
  fixture.broker.append(kT0, 1);
  std::vector<std::byte> bad(fixture.broker.logs[kT0][1].view().begin(), fixture.broker.logs[kT0][1].view().end());
  bad.back() ^= std::byte{1};
  fixture.broker.logs[kT0][1] = Buffer::adopt(bad);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1}));
  const Error error = fixture.pollError();
  EXPECT_EQ(error.code(), ErrorCode::CorruptMessage);
  EXPECT_NE(error.message().find("t-0 at offset 2"), std::string::npos) << error.message();
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::CorruptMessage);
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 4}));
  EXPECT_EQ(fixture.poll(), Offsets{4});
}

TEST(NetworkConsumer, RewindsToEpochEndOffsetAfterTruncation) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 5);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll().size(), 5U);
  fixture.broker.epochEnd = 3;  // the new leader has only 0..2 of the old epoch
  fixture.metadata.setTopic("t", 4, ErrorCode::None, 6);
  fixture.run();
  std::int64_t position = valueOrThrow(fixture.backend->position(kT0, {}));
  EXPECT_EQ(position, 3);
  EXPECT_NE(fixture.warnings.find("the log of t-0 was truncated, so it continues at offset"), std::string::npos);
}

TEST(NetworkConsumer, WithoutAResetPolicyReportsTruncationOnlyBelowThePosition) {
  for (const std::int64_t epochEnd : {4, 5, 6}) {
    ConsumerFixture fixture(withReset(ResetPolicy::Kind::None), /*group=*/false);
    fixture.broker.append(kT0, 5);
    ASSERT_TRUE(fixture.backend->assign({kT0}));
    ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 0}));
    ASSERT_EQ(fixture.poll().size(), 5U);
    fixture.broker.epochEnd = epochEnd;
    fixture.metadata.setTopic("t", 4, ErrorCode::None, 6);
    fixture.run();
    EXPECT_EQ(fixture.pollError().code(), epochEnd < 5 ? ErrorCode::OffsetOutOfRange : ErrorCode::None) << epochEnd;
  }
}

TEST(NetworkConsumer, DoesNotValidateAPositionWithoutTheLeadersEpoch) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.metadata.setTopic("t", 4, ErrorCode::None, -1);  // as with Kafka 2.3
  fixture.broker.append(kT0, 5);
  fixture.broker.epochEnd = 1;  // a former leader would not be fenced
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 3, .leaderEpoch = 5}));
  EXPECT_EQ(fixture.poll(), (Offsets{3, 4}));
}

// ---- groups ---------------------------------------------------------------------------------------------------------

TEST(NetworkConsumer, JoinsResumesFromCommittedOffsetAndCommitsPosition) {
  ConsumerSettings settings = earliest();
  settings.autoCommit = false;
  ConsumerFixture fixture(settings);
  fixture.broker.append(kT0, 4);
  fixture.broker.committed[kT0] = {1, {}, "note"};
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  EXPECT_EQ(fixture.poll(), (Offsets{1, 2, 3}));
  EXPECT_EQ(listener->lines, (std::vector<std::string>{"assigned t-0"}));
  ASSERT_TRUE(fixture.backend->commitSync({}, {}));
  ASSERT_EQ(fixture.broker.commits.size(), 1U);
  EXPECT_EQ(fixture.broker.commits[0].at(kT0).offset, 4);
  EXPECT_EQ(fixture.broker.commits[0].at(kT0).leaderEpoch, 5);
  OffsetMap committed = valueOrThrow(fixture.backend->committed({kT0, {"t", 1}}, {}));
  EXPECT_EQ(committed.size(), 1U);
  EXPECT_EQ(committed.at(kT0).offset, 4);
  ConsumerGroupMetadata metadata = valueOrThrow(fixture.backend->groupMetadata());
  EXPECT_EQ(metadata.memberId, "m1");
  EXPECT_EQ(metadata.generationId, 1);
}

TEST(NetworkConsumer, CommittingARecordCommitsTheNextOffsetWithItsEpoch) {
  ConsumerSettings settings = earliest();
  settings.autoCommit = false;
  ConsumerFixture fixture(settings);
  fixture.broker.append(kT0, 3);
  Consumer<std::string, std::string> consumer(std::move(fixture.backend));
  consumer.subscribe({"t"});
  const auto records = consumer.poll(std::chrono::seconds(10));
  ASSERT_EQ(records.size(), 3U);

  auto record = records.begin();
  EXPECT_EQ(record->topicPartition(), kT0);
  bool wasCalled = false;
  consumer.commitAsync(*record, [&](const auto&, const Error& error) { wasCalled = !error; });
  consumer.commitSync(*++record);
  consumer.commitSync(*++record, std::chrono::seconds(10));
  EXPECT_TRUE(wasCalled);
  EXPECT_EQ(fixture.broker.commits, (std::vector<OffsetMap>{{{kT0, {1, 5}}}, {{kT0, {2, 5}}}, {{kT0, {3, 5}}}}));
}

TEST(NetworkConsumer, ACommittedOffsetAtEitherEndOfTheLogOverridesEveryResetPolicy) {
  for (const auto kind : {ResetPolicy::Kind::Earliest, ResetPolicy::Kind::Latest, ResetPolicy::Kind::None}) {
    for (const auto& [offset, expected] : std::map<std::int64_t, Offsets>{{0, {0, 1}}, {1, {1}}, {2, {}}}) {
      ConsumerFixture fixture(withReset(kind));
      fixture.broker.append(kT0, 2);
      fixture.broker.committed[kT0] = {offset, {}, ""};
      ASSERT_TRUE(fixture.backend->assign({kT0}));
      EXPECT_EQ(fixture.poll(), expected) << "committed offset " << offset;
    }
  }
}

TEST(NetworkConsumer, AutoCommitsBeforeRevocationAndLetsListenerCommit) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 2);
  auto listener = std::make_shared<Listener>();
  listener->inRevoked = [&] {
    EXPECT_EQ(fixture.broker.commits.size(), 1U) << "the poll should auto-commit first";
    EXPECT_TRUE(fixture.backend->commitSync(OffsetMap{{kT0, {1, {}, "mine"}}}, {}));
  };
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.broker.heartbeat = ErrorCode::RebalanceInProgress;
  fixture.broker.assignment = {{"t", 1}};
  fixture.broker.generation = 2;
  fixture.advance(3000ms);
  (void)fixture.poll();
  (void)fixture.poll();
  EXPECT_EQ(listener->lines, (std::vector<std::string>{"assigned t-0", "revoked t-0", "assigned t-1"}));
  ASSERT_EQ(fixture.broker.commits.size(), 2U);
  EXPECT_EQ(fixture.broker.commits[0].at(kT0).offset, 2);
  EXPECT_EQ(fixture.broker.commits[1].at(kT0).metadata, "mine");
  TopicPartitions assignment = valueOrThrow(fixture.backend->assignment());
  EXPECT_EQ(assignment, (TopicPartitions{{"t", 1}}));
  listener->inRevoked = nullptr;
}

TEST(NetworkConsumer, AListenerThatThrowsLeavesTheConsumerUsable) {
  ConsumerFixture fixture(earliest());
  auto listener = std::make_shared<Listener>();
  listener->inRevoked = [] { throw std::runtime_error("listener"); };
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  (void)fixture.poll();
  fixture.broker.heartbeat = ErrorCode::RebalanceInProgress;
  fixture.broker.generation = 2;
  fixture.advance(3000ms);
  EXPECT_THROW((void)fixture.pollError(), std::runtime_error);
  fixture.broker.append(kT0, 1);
  (void)fixture.poll();
  fixture.run();
  EXPECT_EQ(fixture.broker.joins, 2);
  listener->inRevoked = nullptr;
}

TEST(NetworkConsumer, LosesPartitionsWithoutCommittingAfterMaxPollInterval) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 2);
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.advance(5min);
  EXPECT_EQ(fixture.broker.left, "m1");
  const std::size_t commits = fixture.broker.commits.size();
  (void)fixture.poll();
  (void)fixture.poll();
  EXPECT_EQ(listener->lines, (std::vector<std::string>{"assigned t-0", "lost t-0", "assigned t-0"}));
  EXPECT_EQ(fixture.broker.commits.size(), commits);
}

TEST(NetworkConsumer, AutoCommitCoversOnlyRecordsFromEarlierPolls) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  EXPECT_EQ(fixture.poll().size(), 2U);
  EXPECT_TRUE(fixture.broker.commits.empty());
  fixture.advance(5000ms);
  fixture.broker.append(kT0, 2);
  fixture.run();
  EXPECT_EQ(fixture.poll().size(), 2U);
  ASSERT_EQ(fixture.broker.commits.size(), 1U);
  EXPECT_EQ(fixture.broker.commits[0].at(kT0).offset, 2) << "should not commit the records that this poll returns";
}

TEST(NetworkConsumer, CloseCommitsRevokesAndLeaves) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 2);
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  EXPECT_EQ(fixture.poll().size(), 2U);
  ASSERT_TRUE(fixture.backend->close(1000ms));
  EXPECT_EQ(fixture.broker.commits.at(0).at(kT0).offset, 2);
  EXPECT_EQ(listener->lines.back(), "revoked t-0");
  EXPECT_EQ(fixture.broker.left, "m1");
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::Closed);
  EXPECT_TRUE(fixture.backend->close(0ms)) << "a second close should do nothing";
}

TEST(NetworkConsumer, CloseAndItsListenerIgnoreAPendingWakeup) {
  ConsumerFixture fixture(earliest());
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  (void)fixture.poll();
  listener->inRevoked = [&] {
    fixture.broker.silent = true;  // makes the commit wait
    fixture.clock.tick = 1ms;
    EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(OffsetMap{{kT0, {1, {}, ""}}}, 10ms)),
              ErrorCode::RequestTimedOut);
    fixture.broker.silent = false;
    fixture.run();
  };
  fixture.backend->wakeup();
  EXPECT_TRUE(fixture.backend->close(1min));
  EXPECT_EQ(listener->lines.back(), "revoked t-0");
}

TEST(NetworkConsumer, AForkedChildCannotUseTheConsumerOrDisturbItsParent) {
  ConsumerFixture fixture(earliest());
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  EXPECT_TRUE(fixture.poll().empty());
  (void)fixture.shared->wake.consume();
  const pid_t child = ::fork();
  if (child == 0) {
    const auto isRefused = [](const Error& error) { return error.message().find("forked child") != std::string::npos; };
    const bool refused = isRefused(fixture.pollError()) &&
                         isRefused(fixture.backend->commitSync({}, {}).error_or({})) &&
                         isRefused(fixture.backend->unsubscribe().error_or({}));
    fixture.backend->wakeup();
    const bool closed = fixture.backend->close(1000ms).has_value();  // a static object may close it at exit()
    ::_exit(refused && closed && !fixture.broker.left ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_FALSE(fixture.shared->wake.consume());
}

TEST(NetworkConsumer, SendsLeaveGroupWhileJoinGroupIsPending) {
  ConsumerFixture fixture(earliest());
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  (void)fixture.poll();
  auto join = fixture.network.find<protocol::JoinGroupRequest>();
  ASSERT_TRUE(join);
  protocol::JoinGroupResponse given;
  given.errorCode = ErrorCode::MemberIdRequired;
  given.memberId = "m1";
  join.respond(given);
  ASSERT_EQ(fixture.network.pending().size(), 1U) << "should have rejoined and be waiting for the other members";
  ASSERT_TRUE(fixture.backend->unsubscribe());
  auto leave = fixture.network.find<protocol::LeaveGroupRequest>();
  ASSERT_TRUE(leave);
  EXPECT_EQ(leave.request.members.at(0).memberId, "m1");
  EXPECT_EQ(leave.channel, client::Channel::General)
      << "LeaveGroup should use another connection, or the pending join would block it";
  leave.respond({});
}

TEST(NetworkConsumer, UnsubscribeRevokesLeavesAndClearsSubscription) {
  ConsumerFixture fixture(earliest());
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  (void)fixture.poll();
  ASSERT_TRUE(fixture.backend->unsubscribe());
  EXPECT_EQ(listener->lines.back(), "revoked t-0");
  EXPECT_EQ(fixture.broker.left, "m1");
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::IllegalState);
  ASSERT_TRUE(fixture.backend->assign({{"t", 3}}));
  EXPECT_EQ(errorCodeOf(fixture.backend->subscribe({"t"}, {})), ErrorCode::IllegalState);
}

TEST(NetworkConsumer, PatternMatchesNewTopicsAndExcludesInternalOnes) {
  ConsumerFixture fixture(earliest());
  fixture.metadata.setTopic("orders-1", 1);
  fixture.metadata.setTopic("__orders", 1);
  fixture.metadata.setTopic("reorders", 1);
  fixture.broker.assignment = {{"orders-1", 0}};
  ASSERT_TRUE(fixture.backend->subscribePattern("(__)?orders.*", {}));
  (void)fixture.poll();
  EXPECT_TRUE(fixture.metadata.all_);
  fixture.metadata.setTopic("other", 1);
  fixture.broker.respondToPending(fixture.network);
  std::vector<std::string> topics = valueOrThrow(fixture.backend->subscription());
  EXPECT_EQ(topics, (std::vector<std::string>{"orders-1"}));
  (void)fixture.poll();
  fixture.metadata.setTopic("orders-2", 1);
  topics = valueOrThrow(fixture.backend->subscription());
  EXPECT_EQ(topics, (std::vector<std::string>{"orders-1", "orders-2"}));
  (void)fixture.poll();
  fixture.run();
  EXPECT_EQ(fixture.broker.joins, 2);
  ConsumerFixture another;
  EXPECT_EQ(errorCodeOf(another.backend->subscribePattern("orders[", {})), ErrorCode::InvalidRegularExpression);
}

TEST(NetworkConsumer, ReportsUnauthorizedTopics) {
  ConsumerFixture fixture(earliest());
  ASSERT_TRUE(fixture.backend->subscribe({"secret", "t"}, {}));
  fixture.metadata.setTopic("secret", 0, ErrorCode::TopicAuthorizationFailed);
  EXPECT_EQ(fixture.pollError().code(), ErrorCode::TopicAuthorizationFailed);
}

TEST(NetworkConsumer, FencedMemberKeepsFailingPollsWhenCoarseClockLags) {
  ConsumerFixture fixture(earliest());
  fixture.clock.coarseLag = Millis(10);
  fixture.broker.joinError = ErrorCode::FencedInstanceId;
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  int thrown = 0;
  for (int n = 0; n < 8; ++n) {  // one poll sends the request, and the next reports the result
    fixture.clock.advance(Millis(1));
    if (fixture.pollError().code() == ErrorCode::FencedInstanceId) ++thrown;
  }
  EXPECT_GE(thrown, 4);
}

TEST(NetworkConsumer, ListenerMayUnsubscribeWhenConsumerHoldsItsOnlyReference) {
  struct Leaving final : RebalanceListener {
    explicit Leaving(NetworkConsumer& ofCore) : backend(ofCore) {}
    void onPartitionsAssigned(const TopicPartitions& partitions) override {
      EXPECT_TRUE(backend.unsubscribe());
      EXPECT_EQ(partitions, TopicPartitions{kT0});
      ++calls;  // lets AddressSanitizer detect a use after free
    }
    void onPartitionsRevoked(const TopicPartitions&) override { ++calls; }
    NetworkConsumer& backend;
    int calls = 0;
  };
  ConsumerFixture fixture(earliest());
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, std::make_shared<Leaving>(*fixture.backend)));
  (void)fixture.poll();
  TopicPartitions assigned = valueOrThrow(fixture.backend->assignment());
  EXPECT_TRUE(assigned.empty());
}

// ---- commits --------------------------------------------------------------------------------------------------------

TEST(NetworkConsumer, CommitErrorsMatchKafka) {
  const std::vector<std::pair<ErrorCode, ErrorCode>> cases = {
      {ErrorCode::UnknownMemberId, ErrorCode::CommitFailed},
      {ErrorCode::IllegalGeneration, ErrorCode::CommitFailed},
      {ErrorCode::RebalanceInProgress, ErrorCode::RebalanceInProgress},
      {ErrorCode::FencedInstanceId, ErrorCode::FencedInstanceId},
      {ErrorCode::OffsetMetadataTooLarge, ErrorCode::OffsetMetadataTooLarge},
      {ErrorCode::InvalidCommitOffsetSize, ErrorCode::InvalidCommitOffsetSize},
      {ErrorCode::GroupAuthorizationFailed, ErrorCode::GroupAuthorizationFailed},
      {ErrorCode::TopicAuthorizationFailed, ErrorCode::TopicAuthorizationFailed},
  };
  for (const auto& [returned, thrown] : cases) {
    ConsumerFixture fixture(earliest());
    ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
    (void)fixture.poll();
    fixture.broker.commitErrors = {returned};
    EXPECT_EQ(errorCodeOf(fixture.backend->commitSync(OffsetMap{{kT0, {1, {}, ""}}}, {})), thrown)
        << errorName(returned);
  }
}

TEST(NetworkConsumer, CommitSyncRetriesButCommitAsyncDoesNot) {
  ConsumerSettings settings = earliest();
  settings.group.retryBackoff = Duration::zero();
  settings.autoCommit = false;
  ConsumerFixture fixture(settings);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  (void)fixture.poll();
  fixture.broker.commitErrors = {ErrorCode::CoordinatorLoadInProgress, ErrorCode::NotCoordinator,
                                 ErrorCode::UnknownTopicOrPartition};
  EXPECT_TRUE(fixture.backend->commitSync(OffsetMap{{kT0, {1, {}, ""}}}, {}));
  EXPECT_EQ(fixture.coordinators.forgotten_, 1);
  EXPECT_EQ(fixture.broker.commits.size(), 1U);

  fixture.broker.commitErrors = {ErrorCode::CoordinatorLoadInProgress};
  std::vector<std::pair<std::int64_t, ErrorCode>> done;
  const auto note = [&](const OffsetMap& offsets, const Error& error) {
    done.emplace_back(offsets.at(kT0).offset, error.code());
  };
  ASSERT_TRUE(fixture.backend->commitAsync(OffsetMap{{kT0, {2, {}, ""}}}, note));
  ASSERT_TRUE(fixture.backend->commitAsync(OffsetMap{{kT0, {3, {}, ""}}}, note));
  EXPECT_EQ(done.size(), 1U) << "callbacks should not run until the application's next call";
  (void)fixture.poll();
  EXPECT_EQ(done, (std::vector<std::pair<std::int64_t, ErrorCode>>{{2, ErrorCode::RetriableCommitFailed},
                                                                   {3, ErrorCode::None}}));
}

TEST(NetworkConsumer, GroupCallsFailWithoutGroupId) {
  ConsumerFixture fixture({}, /*group=*/false);
  EXPECT_EQ(errorCodeOf(fixture.backend->subscribe({"t"}, {})), ErrorCode::InvalidGroupId);
  EXPECT_EQ(errorCodeOf(fixture.backend->commitSync({}, {})), ErrorCode::InvalidGroupId);
  OffsetMap committed;
  EXPECT_EQ(errorCodeOf(fixture.backend->committed({kT0}, {})), ErrorCode::InvalidGroupId);
}

TEST(NetworkConsumer, OneExceptionNamesAllPartitionsWithoutAnOffset) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::None));
  ASSERT_TRUE(fixture.backend->assign({kT0, kT1}));
  EXPECT_EQ(NoOffsetForPartitionException(fixture.pollError()).partitions(), (TopicPartitions{kT0, kT1}));
}

TEST(NetworkConsumer, ATruncationSaysWhereTheLogDiverges) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::None), /*group=*/false);
  fixture.broker.append(kT0, 10);
  fixture.broker.epochEnd = 6;
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {8, 4}));
  try {
    throwError(fixture.pollError());
  } catch (const LogTruncationException& e) {
    EXPECT_EQ(e.offsetOutOfRangePartitions().at(kT0), 8);
    EXPECT_EQ(e.divergentOffsets(), (OffsetMap{{kT0, {6, 4}}}));
    ASSERT_TRUE(fixture.backend->seek(kT0, e.divergentOffsets().at(kT0)));
  }
  EXPECT_EQ(fixture.poll().size(), 4U);
}

TEST(NetworkConsumer, ASeekWithANegativeEpochHasNoEpoch) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::Latest), /*group=*/false);
  fixture.broker.append(kT0, 10);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {3, -1}));
  EXPECT_EQ(fixture.poll().size(), 7U);
}

TEST(NetworkConsumer, ASeekToThePositionKeepsWhatWasFetched) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 10);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.prefetch();
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->seek(kT0, {0}));
  EXPECT_EQ(fixture.poll().size(), 10U);
}

TEST(NetworkConsumer, OnePollResetsAllPartitionsThatAreOutOfRangeEvenIfPaused) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  const TopicPartitions all{kT0, kT1, {"t", 2}};
  ASSERT_TRUE(fixture.backend->assign(all));
  for (const TopicPartition& partition : all) ASSERT_TRUE(fixture.backend->seek(partition, {99}));
  fixture.broker.fetchError = ErrorCode::OffsetOutOfRange;
  fixture.prefetch();
  ASSERT_TRUE(fixture.backend->pause({kT0}));
  fixture.poll();
  for (const TopicPartition& partition : all)
    EXPECT_EQ(ParallelAccess(*fixture.backend).positions().at(partition).offset, 0);
}

TEST(NetworkConsumer, AResetByDurationSkipsNoRecordThatArrivesBetweenItsLookups) {
  ConsumerFixture fixture(withReset(ResetPolicy::Kind::ByDuration), /*group=*/false);
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.poll();
  for (const auto& [end, firstRecent] : {std::pair(10, -1), std::pair(15, 10)}) {
    auto lookup = fixture.network.take<protocol::ListOffsetsRequest>();
    const bool wantsEnd = lookup.request.topics.at(0).partitions.at(0).timestamp == -1;
    lookup.respond({.topics = {{.name = "t", .partitions = {{.offset = wantsEnd ? end : firstRecent}}}}});
  }
  EXPECT_EQ(ParallelAccess(*fixture.backend).positions().at(kT0).offset, 10);
}

TEST(NetworkConsumer, AnOffsetLookupRefreshesItsTopicAndOmitsAMissingOffset) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.silent = true;
  fixture.broker.ends[kT1] = -1;
  std::size_t found = 0;
  ASSERT_TRUE(fixture.backend->endOffsetsAsync({kT0, kT1}, {}, [&](auto ends, const Error&) { found = ends.size(); }));
  EXPECT_EQ(fixture.metadata.topics_, std::vector<std::string>{"t"});
  fixture.broker.silent = false;
  fixture.run();
  EXPECT_EQ(found, 1U);
}

TEST(NetworkConsumer, ListingTopicsOmitsNoneThatHasAnError) {
  ConsumerFixture fixture;
  Result<PartitionsByTopic> topics;
  fixture.driver().describeTopics({}, TimePoint::max(), [&](auto result) { topics = result; });
  fixture.network.take<protocol::MetadataRequest>().respond(
      {.topics = {{.errorCode = ErrorCode::LeaderNotAvailable, .name = "t"}}});
  EXPECT_TRUE(!topics && topics.error().retriable());
}

TEST(NetworkConsumer, ASeekToThePositionStillCountsForARecreatedTopic) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.metadata.topicId_ = {0, 1};
  fixture.metadata.setTopic("t", 1);
  fixture.broker.append(kT0, 5);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_EQ(fixture.poll().size(), 5U);
  ASSERT_TRUE(fixture.backend->seek(kT0, {5}));
  fixture.broker.logs.clear();
  fixture.broker.ends.clear();
  fixture.broker.append(kT0, 7);
  fixture.metadata.topicId_ = {0, 2};
  fixture.metadata.setTopic("t", 1);
  fixture.run();
  EXPECT_EQ(fixture.poll(), (Offsets{5, 6}));
}

TEST(NetworkConsumer, ANewTopicDoesNotMakeAFencedMemberJoinAgain) {
  ConsumerFixture fixture(earliest());
  fixture.broker.joinError = ErrorCode::FencedInstanceId;
  ASSERT_TRUE(fixture.backend->subscribePattern("t.*", nullptr));
  for (const char* topic : {"t1", "t2", "t3"}) {
    fixture.metadata.setTopic(topic, 1);
    (void)fixture.pollError();
  }
  EXPECT_EQ(fixture.broker.joins, 1);
}

}  // namespace
}  // namespace klamm::consumer
