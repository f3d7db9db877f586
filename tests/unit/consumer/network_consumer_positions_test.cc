// Checks when the consumer joins and looks up positions, and which topic a position belongs to.

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;

std::int64_t positionOf(ConsumerFixture& fixture, const TopicPartition& partition) {
  return valueOrThrow(fixture.backend->position(partition, {}));
}

TEST(Laziness, NothingIsRequestedBeforeTheFirstPoll) {
  const std::function<Status(NetworkConsumer&)> starts[] = {
      [](NetworkConsumer& backend) { return backend.subscribe({"t"}, {}); },
      [](NetworkConsumer& backend) { return backend.subscribePattern("t", {}); },
      [](NetworkConsumer& backend) { return backend.assign({kT0}); },
      [](NetworkConsumer& backend) {
        return backend.assign({kT0}).and_then([&] { return backend.seek(kT0, {.offset = 1}); });
      },
      [](NetworkConsumer& backend) { return backend.assign({kT0}).and_then([&] { return backend.seekToEnd({}); }); }};
  for (const auto& start : starts) {
    ConsumerFixture fixture(earliest());
    fixture.broker.silent = true;
    ASSERT_TRUE(start(*fixture.backend));
    fixture.metadata.setTopic("t", 4);
    fixture.advance(1s);
    EXPECT_TRUE(fixture.network.pending().empty());
    EXPECT_TRUE(fixture.metadata.topics_.empty() && !fixture.metadata.all_) << "a Metadata request may create topics";
  }
}

TEST(Laziness, TheFirstPollStartsAtTheOffsetThatIsCommittedThen) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 4);
  fixture.broker.committed[kT0] = {1, {}, ""};
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  OffsetMap committed = valueOrThrow(fixture.backend->committed({kT0}, {}));
  EXPECT_EQ(committed.at(kT0).offset, 1);
  fixture.broker.committed[kT0] = {3, {}, ""};
  EXPECT_EQ(fixture.poll(), Offsets{3});
}

TEST(Laziness, PositionsAreLookedUpAfterTheListenerHasReturned) {
  struct Fencing final : RebalanceListener {
    explicit Fencing(ConsumerFixture& ofFixture) : fixture(ofFixture) {}
    void onPartitionsRevoked(const TopicPartitions&) override {}
    void onPartitionsAssigned(const TopicPartitions&) override {
      fixture.run();
      fixture.broker.committed[kT0] = {3, {}, ""};
    }
    ConsumerFixture& fixture;
  };
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 4);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, std::make_shared<Fencing>(fixture)));
  EXPECT_EQ(fixture.poll(), Offsets{3});
}

TEST(Laziness, PositionResolvesEverySeekToTheEndButDoesNotFetch) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  ASSERT_TRUE(fixture.backend->assign({kT0, kT1}));
  ASSERT_TRUE(fixture.backend->seekToEnd({}));
  fixture.run();
  fixture.broker.append(kT0, 2);
  fixture.broker.fetchError = ErrorCode::OffsetOutOfRange;  // the next fetch clears it
  EXPECT_EQ(positionOf(fixture, kT0), 2);
  EXPECT_EQ(std::exchange(fixture.broker.fetchError, ErrorCode::None), ErrorCode::OffsetOutOfRange);
  fixture.broker.append(kT1, 1);
  EXPECT_EQ(fixture.poll(), Offsets{0});
}

TEST(Laziness, AFailedLookupIsRepeatedOnlyByTheNextPoll) {
  ConsumerFixture fixture({}, /*group=*/false);
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_TRUE(fixture.poll().empty());
  fixture.network.take<protocol::ListOffsetsRequest>().fail(ErrorCode::NetworkException);
  fixture.advance(1s);
  EXPECT_TRUE(fixture.network.pending().empty());
  EXPECT_TRUE(fixture.poll().empty());
  EXPECT_EQ(fixture.network.pending().size(), 1U);
}

/// A consumer that has read three records of a topic, and has two more in its buffer.
struct RecreatedTopicFixture : ConsumerFixture {
  explicit RecreatedTopicFixture(ResetPolicy::Kind reset, bool subscribes = false)
      : ConsumerFixture({.reset = {reset, {}}, .autoCommit = false}) {
    metadata.topicId_ = Uuid{1, 1};
    metadata.setTopic("t", 1);
    broker.append(kT0, 3);
    broker.committed[kT0] = {0, {}, ""};
    EXPECT_TRUE(subscribes ? backend->subscribe({"t"}, {}) : backend->assign({kT0}));
    EXPECT_EQ(poll().size(), 3U);
    broker.append(kT0, 2);
    run();
  }
  /// Replaces the topic with one of four records, and tells the consumer.
  void recreate() {
    broker.logs.clear();
    broker.ends.clear();
    broker.committed.clear();
    broker.append(kT0, 4);
    changeId();
  }
  void changeId(Uuid id = {2, 2}) {
    metadata.topicId_ = id;
    metadata.setTopic("t", 1);
    expireFetches();
  }
};

TEST(RecreatedTopic, IsReadFromItsStartAndGetsNoCommitOfTheOldPosition) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  fixture.recreate();
  EXPECT_TRUE(fixture.backend->commitSync({}, {}));
  EXPECT_TRUE(fixture.backend->commitSync(OffsetMap{{kT0, {3, {}, ""}}}, {}));
  EXPECT_TRUE(fixture.broker.commits.empty());
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3}));
  EXPECT_TRUE(fixture.backend->commitSync({}, {}));
  EXPECT_EQ(fixture.broker.committed.at(kT0).offset, 4);
}

TEST(RecreatedTopic, ACommitNamesTheTopicThatWasRead) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->commitAsync({}, {}));
  auto commit = fixture.network.find<protocol::OffsetCommitRequest>();
  ASSERT_TRUE(commit);
  EXPECT_GE(commit.options().maxVersion, 10) << "older versions have no topic ids";
  EXPECT_EQ(commit.request.topics.at(0).topicId, (Uuid{1, 1}));
  commit.respond({});
}

TEST(RecreatedTopic, FailsEveryPollUntilASeekIfThereIsNoResetPolicy) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::None);
  fixture.recreate();
  for (int polls = 0; polls < 3; ++polls) EXPECT_EQ(fixture.pollError().code(), ErrorCode::OffsetOutOfRange);
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 2}));
  EXPECT_EQ(fixture.poll(), (Offsets{2, 3}));
}

TEST(RecreatedTopic, KeepsASeekThatWasMadeBeforeTheMetadataArrived) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Earliest);
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 2}));
  fixture.recreate();
  EXPECT_EQ(fixture.poll(), (Offsets{2, 3}));
}

TEST(RecreatedTopic, AnOldIdFromALaggingBrokerDoesNotMoveThePosition) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  const auto logs = std::exchange(fixture.broker.logs, {});
  fixture.changeId({9, 9});
  EXPECT_EQ(positionOf(fixture, kT0), 0);
  fixture.broker.logs = logs;
  fixture.changeId({1, 1});
  EXPECT_EQ(fixture.poll(), (Offsets{3, 4}));
}

TEST(RecreatedTopic, IsReadFromItsStartIfTheMetadataArrivesAfterARebalance) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest, /*subscribes=*/true);
  fixture.broker.committed.clear();
  ASSERT_TRUE(fixture.backend->enforceRebalance({}));
  for (int polls = 0; polls < 3; ++polls) EXPECT_TRUE(fixture.poll().empty());
  fixture.recreate();
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3}));
}

TEST(ConsumerPositions, RepeatingASubscriptionDoesNotHoldUpAPoll) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Earliest, /*subscribes=*/true);
  fixture.isBusy = true;
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  EXPECT_EQ(fixture.poll(), (Offsets{3, 4}));
  fixture.runPostedTasks();
}

TEST(RecreatedTopic, IsReadFromItsStartAfterARebalance) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest, /*subscribes=*/true);
  ASSERT_TRUE(fixture.backend->enforceRebalance({}));
  fixture.broker.silent = true;
  EXPECT_TRUE(fixture.poll().empty());
  fixture.recreate();
  fixture.broker.silent = false;
  fixture.expireFetches();
  EXPECT_TRUE(fixture.pollOnce().empty()) << "this poll takes the assignment and checks the topic";
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3}));
}

TEST(RecreatedTopic, IsReadFromItsStartAlthoughOurCommitHasSurvived) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest, /*subscribes=*/true);
  ASSERT_TRUE(fixture.backend->enforceRebalance({}));
  fixture.broker.silent = true;
  EXPECT_TRUE(fixture.poll().empty());
  fixture.recreate();
  fixture.broker.generation += 2;  // the rejoin took two attempts
  fixture.broker.committed[kT0] = {3, {}, ""};
  fixture.broker.silent = false;
  fixture.expireFetches();
  EXPECT_TRUE(fixture.pollOnce().empty()) << "this poll takes the assignment and checks the topic";
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3}));
}

TEST(RecreatedTopic, ContinuesAtAnotherMembersCommitThatEqualsOurOldPosition) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest, /*subscribes=*/true);
  fixture.broker.assignment = {};
  ASSERT_TRUE(fixture.backend->enforceRebalance({}));
  EXPECT_TRUE(fixture.poll().empty());
  fixture.broker.assignment = {kT0};
  ASSERT_TRUE(fixture.backend->enforceRebalance({}));
  fixture.broker.silent = true;
  EXPECT_TRUE(fixture.poll().empty());
  fixture.recreate();
  fixture.broker.generation += 2;
  fixture.broker.committed[kT0] = {3, {}, ""};
  fixture.broker.silent = false;
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), Offsets{3});
}

TEST(RecreatedTopic, IsNotMistakenForTheOldOneIfItsBatchesHaveTheSameOffsets) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  fixture.broker.logs[kT0].back() = makeBatch({.baseOffset = 3, .count = 2, .valueSize = 11});
  fixture.changeId();
  EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3, 4}));
  EXPECT_NE(fixture.warnings.find("the last batch that was read is gone"), std::string::npos) << fixture.warnings;
}

TEST(RecreatedTopic, ASeekBackToAPolledRecordDoesNotCarryItsOffsetOver) {
  for (const bool seeksFirst : {true, false}) {
    RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
    if (!seeksFirst) fixture.recreate();
    ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 2, .leaderEpoch = 5}));
    if (seeksFirst) fixture.recreate();
    EXPECT_TRUE(fixture.backend->commitSync({}, {}));
    EXPECT_TRUE(fixture.broker.commits.empty());
    EXPECT_EQ(fixture.poll(), (Offsets{0, 1, 2, 3}));
  }
}

TEST(RecreatedTopic, GetsNoLateCommitOfAnOldOffset) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  fixture.recreate();
  EXPECT_EQ(positionOf(fixture, kT0), 0);
  EXPECT_TRUE(fixture.backend->commitSync(OffsetMap{{kT0, {3, {}, ""}}}, {}));
  EXPECT_TRUE(fixture.broker.commits.empty());
}

TEST(NewTopicId, KeepsThePositionIfTheLastBatchIsStillThere) {
  for (const bool subscribes : {false, true}) {
    RecreatedTopicFixture fixture(ResetPolicy::Kind::None, subscribes);
    fixture.changeId();
    EXPECT_EQ(fixture.poll(), (Offsets{3, 4}));
    EXPECT_NE(fixture.warnings.find("keeping the position in t-0"), std::string::npos) << fixture.warnings;
  }
}

TEST(NewTopicId, KeepsThePositionAcrossARebalance) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest, /*subscribes=*/true);
  ASSERT_TRUE(fixture.backend->commitSync({}, {}));
  ASSERT_TRUE(fixture.backend->enforceRebalance({}));
  fixture.broker.silent = true;
  EXPECT_TRUE(fixture.poll().empty());
  fixture.changeId();
  fixture.broker.silent = false;
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), (Offsets{3, 4}));
}

TEST(NewTopicId, NothingIsCommittedOrReturnedUntilTheCheckIsAnswered) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  fixture.broker.silent = true;
  fixture.changeId();
  Error once;
  std::optional<Error> retried;
  ASSERT_TRUE(fixture.backend->commitAsync({}, [&](const OffsetMap&, const Error& error) { once = error; }));
  ASSERT_TRUE(fixture.backend->commitWithRetries({}, {}, [&](const Error& error) { retried = error; }));
  fixture.network.find<protocol::FetchRequest>().fail(ErrorCode::NetworkException);
  EXPECT_TRUE(fixture.poll().empty());
  EXPECT_EQ(once.code(), ErrorCode::RetriableCommitFailed);
  EXPECT_FALSE(retried);
  EXPECT_FALSE(fixture.network.find<protocol::OffsetCommitRequest>());

  fixture.broker.silent = false;
  fixture.broker.holdsCommits = true;
  fixture.advance(1s);
  auto commit = fixture.network.find<protocol::OffsetCommitRequest>();
  ASSERT_TRUE(commit);
  EXPECT_EQ(commit.request.topics.at(0).topicId, (Uuid{2, 2}));
  EXPECT_EQ(commit.request.topics.at(0).partitions.at(0).committedOffset, 3);
  commit.respond({});
  EXPECT_TRUE(retried && !*retried);
}

TEST(RecreatedTopic, IsReadFromItsStartAfterALoopHasRewound) {
  for (const bool seeksFirst : {true, false}) {
    RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
    ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/true));
    if (!seeksFirst) fixture.recreate();
    ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 2}));
    if (seeksFirst) fixture.recreate();
    EXPECT_EQ(positionOf(fixture, kT0), 0);
  }
}

TEST(NewTopicId, AbortsOnlyTheTransactionThatWasOpenWhenItArrived) {
  for (const bool isDecided : {false, true}) {
    RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
    ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/true));
    ConsumerGroupMetadata member = valueOrThrow(fixture.backend->groupMetadata());
    fixture.broker.silent = !isDecided;
    fixture.recreate();
    EXPECT_TRUE(fixture.backend->groupMetadata().error_or({}).abortable());
    EXPECT_TRUE(fixture.poll().empty());
    member = valueOrThrow(fixture.backend->groupMetadata());
  }
}

TEST(NewTopicId, StartsAgainIfRetentionHasRemovedTheLastBatch) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Latest);
  fixture.broker.silent = true;
  fixture.changeId();
  protocol::FetchResponse response;
  response.responses.emplace_back().partitions.emplace_back().errorCode = ErrorCode::OffsetOutOfRange;
  fixture.network.find<protocol::FetchRequest>().respond(response);
  fixture.broker.silent = false;
  EXPECT_EQ(positionOf(fixture, kT0), 0);
}

TEST(NewTopicId, StartsAgainIfNoBatchWasRead) {
  ConsumerFixture fixture({.autoCommit = false});
  fixture.metadata.topicId_ = Uuid{1, 1};
  fixture.metadata.setTopic("t", 1);
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_TRUE(fixture.poll().empty());
  fixture.expireFetches();
  fixture.metadata.topicId_ = Uuid{2, 2};
  fixture.metadata.setTopic("t", 1);
  EXPECT_EQ(errorCodeOf(fixture.backend->position(kT0, 0ms)), ErrorCode::RequestTimedOut);
  fixture.run();
  EXPECT_EQ(positionOf(fixture, kT0), 0);
}

/// A consumer at offset 2 of t-1, whose metadata has just got another topic id. No leader has responded since.
struct UnconfirmedIdFixture : ConsumerFixture {
  UnconfirmedIdFixture(bool hasReadBatch, int partitions) : ConsumerFixture({.autoCommit = false}) {
    showTopic({1, 1}, 2);
    broker.append(kT0, 2);  // an equal batch in another partition proves nothing
    broker.append(kT1, 2);
    broker.committed[kT1] = {hasReadBatch ? 0 : 2, {}, ""};
    EXPECT_TRUE(backend->assign({kT1}));
    poll();
    expireFetches();
    showTopic({9, 9}, partitions);
  }
  void showTopic(Uuid id, int partitions) {
    metadata.topicId_ = id;
    metadata.setTopic("t", partitions);
  }
};

TEST(NewTopicId, ThatNoLeaderAcceptsCostsNeitherThePositionNorItsCommit) {
  for (const auto& [hasReadBatch, partitions] : {std::pair(false, 2), std::pair(true, 1)}) {
    UnconfirmedIdFixture fixture(hasReadBatch, partitions);
    auto check = fixture.network.find<protocol::FetchRequest>();
    ASSERT_TRUE(check);
    EXPECT_EQ(check.request.topics.at(0).topicId, (Uuid{9, 9}));
    protocol::FetchResponse response;
    response.responses.emplace_back().partitions.emplace_back().errorCode = ErrorCode::UnknownTopicId;
    check.respond(response);
    EXPECT_TRUE(fixture.poll().empty());
    ASSERT_TRUE(fixture.backend->commitWithRetries({}, {}, [](const Error& error) { EXPECT_FALSE(error); }));
    fixture.showTopic({1, 1}, 2);
    fixture.run();
    ASSERT_EQ(fixture.broker.commits.size(), 1U);
    EXPECT_EQ(fixture.broker.commits.front().at(kT1).offset, 2);
  }
}

TEST(NewTopicId, ThatCannotBeCheckedHoldsUpNoOtherTopicAndIsLeftToTheCoordinator) {
  for (const std::int16_t version : {std::int16_t{9}, std::int16_t{10}}) {
    UnconfirmedIdFixture fixture(/*hasReadBatch=*/false, /*partitions=*/2);
    const auto unansweredCheck = fixture.network.find<protocol::FetchRequest>();
    fixture.network.setVersion(1, protocol::ApiKey::OffsetCommit, version);
    fixture.broker.silent = true;
    const TopicPartition other{"other", 0};
    OffsetCommits::Commit commit{.offsets = {{kT1, {2}}, {other, {7}}}, .untilDeadline = true};
    commit.topicIds = {{kT1, Uuid{1, 1}}, {other, Uuid{5, 5}}};
    commit.givesUpOnDeletedTopics = true;
    commit.deadline = fixture.clock.now() + 5min;
    fixture.driver().commit(std::move(commit));
    auto first = fixture.network.find<protocol::OffsetCommitRequest>();
    ASSERT_TRUE(first);
    EXPECT_EQ(first.request.topics.size(), 1U);
    first.respond({});
    fixture.advance(30s);
    const auto last = fixture.network.find<protocol::OffsetCommitRequest>();
    ASSERT_TRUE(last);
    EXPECT_EQ(last.request.topics.back().topicId == (Uuid{1, 1}), version == 10);
  }
}

TEST(RecreatedTopic, AnIdlePartitionWithoutALeaderHoldsUpNoCommit) {
  UnconfirmedIdFixture fixture(/*hasReadBatch=*/false, /*partitions=*/2);
  auto check = fixture.network.find<protocol::FetchRequest>();
  fixture.metadata.leader_ = -1;
  fixture.showTopic({9, 9}, 2);
  check.respond({});
  bool hasSucceeded = false;
  ASSERT_TRUE(fixture.backend->commitWithRetries({}, {}, [&](const Error& error) { hasSucceeded = !error; }));
  fixture.poll();
  EXPECT_TRUE(hasSucceeded);
  EXPECT_TRUE(fixture.broker.commits.empty());
}

TEST(RecreatedTopic, APartitionThatIsGoneGetsNoCommitAndHoldsUpNone) {
  UnconfirmedIdFixture fixture(/*hasReadBatch=*/true, /*partitions=*/1);
  EXPECT_TRUE(fixture.backend->commitSync({}, {}));
  EXPECT_TRUE(fixture.broker.commits.empty());
  fixture.showTopic({9, 9}, 2);
  EXPECT_EQ(positionOf(fixture, kT1), 0);
}

TEST(NewTopicId, InAnotherClusterKeepsThePositionAndValidatesItLikeJava) {
  RecreatedTopicFixture fixture(ResetPolicy::Kind::Earliest);
  fixture.metadata.clusterId_ = "two";
  fixture.broker.silent = true;
  fixture.recreate();
  EXPECT_TRUE(fixture.poll().empty());
  fixture.broker.epochEnd = 2;
  fixture.broker.silent = false;
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), (Offsets{2, 3}));
  EXPECT_NE(fixture.warnings.find("the cluster id is new too"), std::string::npos) << fixture.warnings;
}

void expectALowerEpochToStopTheFetches(Uuid topicId) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.metadata.topicId_ = topicId;
  fixture.metadata.setTopic("t", 4);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(positionOf(fixture, kT0), 0);
  fixture.broker.silent = true;
  fixture.metadata.setTopic("t", 4, ErrorCode::None, /*epoch=*/4);
  fixture.poll();
  EXPECT_FALSE(fixture.network.find<protocol::FetchRequest>());
  fixture.metadata.setTopic("t", 4);
  fixture.poll();
  EXPECT_TRUE(fixture.network.find<protocol::FetchRequest>());
}

TEST(StaleMetadata, ALowerEpochOfTheSameTopicStopsTheFetches) { expectALowerEpochToStopTheFetches({0, 1}); }

TEST(StaleMetadata, ALowerEpochStopsTheFetchesWithoutTopicIds) { expectALowerEpochToStopTheFetches({}); }

TEST(Lag, ALateFetchResponseDoesNotLowerTheEnd) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  fixture.poll();
  fixture.clock.advance(1ms);
  fixture.broker.ends[kT0] = 1000;
  std::map<TopicPartition, std::int64_t> ends = valueOrThrow(fixture.backend->endOffsets({kT0}, {}));
  fixture.broker.ends[kT0] = 0;
  fixture.broker.expireFetches(fixture.network);
  std::optional<std::int64_t> lag = valueOrThrow(fixture.backend->currentLag(kT0));
  EXPECT_EQ(lag, 1000);
}

}  // namespace
}  // namespace klamm::consumer
