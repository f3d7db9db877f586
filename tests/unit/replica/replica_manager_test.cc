#include "replica/replica_manager.h"

#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

TEST_F(ReplicaManagerTest, WithAnIsrOfOneAnAppendIsCommittedImmediately) {
  lead();
  append(batchOf({.records = 3}));
  ASSERT_EQ(appended_.size(), 1U);
  EXPECT_FALSE(appended_[0].error) << appended_[0].error.message();
  EXPECT_EQ(appended_[0].baseOffset, 0);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 3);
}

TEST_F(ReplicaManagerTest, AcksAllWaitsUntilInSyncFollowersHaveFetched) {
  lead({1, 2, 3}, {1, 2});
  append(batchOf({.records = 3}));
  EXPECT_TRUE(appended_.empty());
  append(batchOf({.records = 1}), 1);
  ASSERT_EQ(appended_.size(), 1U) << "acks=1 should not wait for followers";
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 0);
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 0);
  EXPECT_EQ(appended_.size(), 1U);
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 3);
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_EQ(appended_[1].lastOffset, 2);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 3);
  fetch({.replicaId = 3, .maxWait = Millis(0)}, 4);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 3) << "should not wait for follower 3, which is out of sync";
}

TEST_F(ReplicaManagerTest, FollowerProgressFromAnEarlierEpochDoesNotCount) {
  lead({1, 2, 3}, {1, 2, 3});
  append(batchOf({.records = 3}));
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 3);
  EXPECT_TRUE(appended_.empty()) << "the append should wait for follower 3";
  lead({1, 2, 3}, {1, 2}, 1, 1);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 0);
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 3);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 3);
}

TEST_F(ReplicaManagerTest, APreferredReadReplicaMustBeInSyncAndHaveTheOffset) {
  lead({1, 2, 3, 4}, {1, 2, 3});
  append(batchOf({.records = 3}));
  append(batchOf({.records = 3}));
  for (const auto& [follower, offset] : {std::pair{2, 3}, {3, 6}, {4, 6}})
    fetch({.replicaId = follower, .maxWait = Millis(0)}, offset);
  const auto preferred = [&](std::vector<std::int32_t> nearer, std::int64_t offset) {
    fetch({.maxWait = Millis(0), .nearerBrokers = std::move(nearer)}, offset);
    return fetched_.back().at(0).preferredReadReplica;
  };
  EXPECT_EQ(preferred({2}, 0), 2);
  EXPECT_TRUE(fetched_.back().at(0).records.empty());
  EXPECT_EQ(preferred({2, 3}, 0), 3);
  EXPECT_EQ(preferred({2}, 4), -1);
  EXPECT_EQ(preferred({4}, 0), -1);
  EXPECT_FALSE(fetched_.back().at(0).records.empty());
}

TEST_F(ReplicaManagerTest, AFollowerServesConsumersUpToItsHighWatermarkWhileItIsInSync) {
  lead({1, 2}, {1, 2});
  append(batchOf({.records = 3}));
  lead({1, 2}, {1, 2}, 1, 1, 2);
  fetch({.acceptsFollower = true}, 0);
  EXPECT_TRUE(fetched_.empty());
  manager_->find(kOrders)->log().setHighWatermark(3);
  manager_->onFollowed(*manager_->find(kOrders), 0);
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_FALSE(fetched_[0].at(0).records.empty());

  EXPECT_EQ(manager_->listOffset(kOrders, -1, {}, {}, /*acceptsFollower=*/true).value().offset, 3);
  ASSERT_TRUE(manager_->find(kOrders)->log().advanceLogStartOffset(1));
  fetch({.acceptsFollower = true}, 0);
  EXPECT_EQ(fetched_.back().at(0).error, ErrorCode::OffsetOutOfRange);

  fetched_.clear();
  fetch({}, 0);                         // a Fetch version from before KIP-392
  fetch({.acceptsFollower = true}, 4);  // the leader may have this offset
  lead({1, 2}, {2}, 1, 2, 2);
  fetch({.acceptsFollower = true}, 0);
  ASSERT_EQ(fetched_.size(), 3U);
  for (const auto& response : fetched_) EXPECT_EQ(response.at(0).error, ErrorCode::NotLeaderOrFollower);
}

TEST_F(ReplicaManagerTest, AFollowerFetchReturnsWhenItsReportedHighWatermarkBecomesStale) {
  lead({1, 2, 3}, {1, 2, 3});
  append(batchOf({.records = 3}));
  std::int64_t heard = -1;
  manager_->fetch({.replicaId = 2}, {{.partition = kOrders, .fetchOffset = 3, .highWatermark = 0}},
                  [&](std::vector<FetchedPartition> found) { heard = found.at(0).highWatermark; });
  EXPECT_EQ(heard, -1);
  fetch({.replicaId = 3}, 3);
  EXPECT_EQ(heard, 3);
  EXPECT_TRUE(fetched_.empty()) << "follower 3's fetch should wait for records";
}

TEST_F(ReplicaManagerTest, AFollowerThatDivergesAtTheLeadersLogStartKeepsNothing) {
  lead({1, 2}, {1, 2});
  for (int i = 0; i < 2; ++i) append(batchOf({.records = 3}));
  lead({1, 2}, {2}, 1, 1, 2);
  protocol::FetchResponse::PartitionData response;
  response.divergingEpoch.epoch = 0;
  response.divergingEpoch.endOffset = 3;
  response.logStartOffset = 3;
  log::PartitionLog& log = manager_->find(kOrders)->log();
  ASSERT_TRUE(follow(log, 1, /*hasMatched=*/false, response, 0));
  EXPECT_EQ(log.logStartOffset(), 3);
  EXPECT_EQ(log.sizeInBytes(), 0U);
}

TEST_F(ReplicaManagerTest, AFollowerJoinsTheIsrOnlyAfterItHasDroppedDeletedRecords) {
  lead({1, 2}, {1});
  append(batchOf({.records = 3}));
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 3));
  for (const std::int64_t start : {0, 3}) {
    manager_->fetch({.replicaId = 2, .mayJoinIsr = true, .maxWait = Millis(0)},
                    {{.partition = kOrders, .fetchOffset = 3, .logStartOffset = start}}, [](const auto&) {});
    EXPECT_EQ(manager_->find(kOrders)->inSync().proposal().has_value(), start == 3);
  }
}

TEST_F(ReplicaManagerTest, AcksAllTimesOutWhenAFollowerIsSilent) {
  lead({1, 2}, {1, 2});
  append(batchOf({}), -1, 1000);
  loop_.advance(Millis(999));
  EXPECT_TRUE(appended_.empty());
  loop_.advance(Millis(1));
  ASSERT_EQ(appended_.size(), 1U);
  EXPECT_EQ(appended_[0].error.code(), ErrorCode::RequestTimedOut);
}

/// TimeSlicer reads the clock after each step. With a tick, the time that passes therefore counts the steps.
TEST_F(ReplicaManagerTest, TheWorkForWaitingAppendsIsProportionalToTheirNumber) {
  constexpr int kAppends = 500;
  constexpr Duration kStep = std::chrono::nanoseconds(1);
  constexpr Duration kLimit = 20 * kAppends * kStep;
  lead({1, 2}, {1, 2});
  loop_.setTick(kStep);

  TimePoint begin = loop_.now();
  for (int i = 0; i < kAppends; ++i) {
    append(batchOf({.records = 1}));
    loop_.runPosted();
  }
  EXPECT_TRUE(appended_.empty());
  EXPECT_LT(loop_.now() - begin, kLimit) << "while the high watermark stands still";

  begin = loop_.now();
  for (int offset = 1; offset <= kAppends; ++offset) {
    fetch({.replicaId = 2, .maxWait = Millis(0)}, offset, 1);
    ASSERT_EQ(std::ssize(appended_), offset);
  }
  EXPECT_LT(loop_.now() - begin, kLimit) << "while it advances by one batch at a time";
}

TEST_F(ReplicaManagerTest, ARetryOfAnEarlierBatchDoesNotWaitForLaterBatches) {
  lead({1, 2}, {1, 2});
  const Buffer first = batchOf({.records = 1, .producerId = 7, .epoch = 0, .sequence = 0});
  append(first);
  append(batchOf({.records = 1}));
  append(first);
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 1);
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_TRUE(appended_[1].duplicate);
}

TEST_F(ReplicaManagerTest, AnAppendThatWaitsForTheDiskPassesOneThatWaitsForFollowers) {
  lead({1, 2}, {1, 2}, 0, 0, 1, {.flushMessages = 1});
  append(batchOf({.records = 1}), -1);
  append(batchOf({.records = 1}), 1);
  loop_.runPosted();
  ASSERT_EQ(appended_.size(), 1U);
  EXPECT_EQ(appended_[0].baseOffset, 1);
}

TEST_F(ReplicaManagerTest, ShrinkingTheIsrCommitsWaitingAppends) {
  lead({1, 2}, {1, 2});
  append(batchOf({.records = 2}));
  EXPECT_TRUE(appended_.empty());
  lead({1, 2}, {1}, 0, 1);
  ASSERT_EQ(appended_.size(), 1U);
  EXPECT_FALSE(appended_[0].error);
}

TEST_F(ReplicaManagerTest, RejectsAcksAllBelowMinInSyncReplicas) {
  log::LogConfig config;
  config.minInSyncReplicas = 2;
  lead({1, 2}, {1}, 0, 0, 1, config);
  append(batchOf({}), -1);
  append(batchOf({}), 1);
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_EQ(appended_[0].error.code(), ErrorCode::NotEnoughReplicas);
  EXPECT_FALSE(appended_[1].error);
}

TEST_F(ReplicaManagerTest, MinInSyncReplicasIsCappedAtTheReplicationFactor) {
  log::LogConfig config;
  config.minInSyncReplicas = 3;
  lead({1}, {1}, 0, 0, 1, config);
  append(batchOf({}), -1);
  lead({1, 2}, {1}, 0, 1, 1, config);
  append(batchOf({}), -1);
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_FALSE(appended_[0].error);
  EXPECT_EQ(appended_[1].error.code(), ErrorCode::NotEnoughReplicas);
}

TEST_F(ReplicaManagerTest, RejectsInvalidAcksUnknownPartitionsAndAppendsToAFollower) {
  append(batchOf({}));
  lead();
  append(batchOf({}), 5);
  lead({1, 2}, {1, 2}, 1, 1, 2);
  append(batchOf({}));
  ASSERT_EQ(appended_.size(), 3U);
  EXPECT_EQ(appended_[0].error.code(), ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(appended_[1].error.code(), ErrorCode::InvalidRequiredAcks);
  EXPECT_EQ(appended_[2].error.code(), ErrorCode::NotLeaderOrFollower);
}

TEST_F(ReplicaManagerTest, LosingLeadershipFailsWaitingRequests) {
  lead({1, 2}, {1, 2});
  const auto watcher = std::make_shared<RecordingListener>();
  manager_->find(kOrders)->addListener(watcher);
  append(batchOf({}));
  fetch({.maxWait = Millis(1000)}, 0);
  lead({1, 2}, {1, 2}, 1, 1, 2);
  ASSERT_EQ(appended_.size(), 1U);
  EXPECT_EQ(appended_[0].error.code(), ErrorCode::NotLeaderOrFollower);
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(fetched_[0][0].error, ErrorCode::NotLeaderOrFollower);
  EXPECT_TRUE(watcher->resigned);
}

TEST_F(ReplicaManagerTest, ALongPollIsWokenOnceByTheAppendsOfARequest) {
  lead();
  fetch({.maxWait = Millis(500)}, 0);
  EXPECT_TRUE(fetched_.empty());
  const Buffer batch = batchOf({.records = 2});
  append(batch);
  append(batch);
  loop_.runPosted();
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(fetched_[0][0].records.size(), 2 * batch.size());
  EXPECT_EQ(fetched_[0][0].highWatermark, 4);
  loop_.advance(Millis(1000));
  EXPECT_EQ(fetched_.size(), 1U);
}

TEST_F(ReplicaManagerTest, ALongPollReturnsEmptyAfterMaxWait) {
  lead();
  fetch({.maxWait = Millis(500)}, 0);
  fetch({.maxWait = Millis(100)}, 0);
  loop_.advance(Millis(100));
  ASSERT_EQ(fetched_.size(), 1U);
  loop_.advance(Millis(400));
  ASSERT_EQ(fetched_.size(), 2U);
  EXPECT_TRUE(fetched_[1][0].records.empty());
  EXPECT_EQ(fetched_[1][0].error, ErrorCode::None);
}

TEST_F(ReplicaManagerTest, WaitsForMinBytes) {
  lead();
  const Buffer batch = batchOf({.records = 2});
  fetch({.maxWait = Millis(500), .minBytes = static_cast<std::int32_t>(3 * batch.size())}, 0);
  append(batch);
  append(batch);
  loop_.runPosted();
  EXPECT_TRUE(fetched_.empty());
  append(batch);
  loop_.runPosted();
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(fetched_[0][0].records.size(), 3 * batch.size());
}

TEST_F(ReplicaManagerTest, ConsumersSeeOnlyWhatIsCommitted) {
  lead({1, 2}, {1, 2});
  append(batchOf({.records = 2}), 1);
  fetch({.maxWait = Millis(100)}, 0);
  EXPECT_TRUE(fetched_.empty()) << "uncommitted records should be hidden";
  fetch({.replicaId = 2, .maxWait = Millis(0)}, 2);
  ASSERT_EQ(fetched_.size(), 2U) << "the follower's fetch moved the high watermark";
}

TEST_F(ReplicaManagerTest, AFetchOfManyPartitionsIsReadInSlicesAndMissesNothing) {
  lead();
  const TopicPartition other{"orders", 1};
  ASSERT_TRUE(manager_->apply({.partition = other, .topicId = kTopicId, .leader = 1, .replicas = {1}, .isr = {1}}, {}));
  std::vector<FetchPartition> wanted(1000, {.partition = other, .maxBytes = 1000});
  wanted[0].partition = kOrders;
  loop_.setTick(std::chrono::microseconds(100));
  manager_->fetch({.maxWait = Millis(100'000)}, std::move(wanted),
                  [this](std::vector<FetchedPartition> found) { fetched_.push_back(std::move(found)); });
  loop_.runOne();
  EXPECT_TRUE(fetched_.empty());
  append(batchOf({.records = 2}));  // appends to a partition that the fetch has already read
  int rounds = 0;
  while (loop_.runOne()) ++rounds;
  EXPECT_GE(rounds, 10);
  ASSERT_EQ(fetched_.size(), 1U) << "the fetch must not wait for the next append";
  EXPECT_EQ(fetched_[0].size(), 1000U);
}

TEST_F(ReplicaManagerTest, ThousandsOfLongPollsAreWokenAndExpiredInSlices) {
  lead();
  for (int i = 0; i < 1000; ++i) fetch({.maxWait = Millis(500)}, 0);
  loop_.setTick(std::chrono::microseconds(100));
  append(batchOf({.records = 2}));
  loop_.runOne();
  EXPECT_LT(fetched_.size(), 200U);
  loop_.runPosted();
  EXPECT_EQ(fetched_.size(), 1000U);
  loop_.setTick({});
  for (int i = 0; i < 1000; ++i) fetch({.maxWait = Millis(500)}, 2);
  loop_.advance(Millis(499));
  loop_.setTick(std::chrono::microseconds(100));
  loop_.advance(Millis(1));
  EXPECT_EQ(fetched_.size(), 2000U);
}

TEST_F(ReplicaManagerTest, AFetchStopsWaitingWhenItsClientDisconnects) {
  lead();
  Purgatory::Id id =
      manager_->fetch({.maxWait = Millis(INT32_MAX)}, {{.partition = kOrders, .maxBytes = 1000}},
                      [this](std::vector<FetchedPartition> found) { fetched_.push_back(std::move(found)); });
  EXPECT_TRUE(fetched_.empty());
  manager_->endWait(id);
  EXPECT_EQ(fetched_.size(), 1U);
  manager_->endWait(id);
  EXPECT_EQ(fetched_.size(), 1U);
}

TEST_F(ReplicaManagerTest, AHighlyCompressedBatchIsValidatedOnTheWorker) {
  lead();
  const Buffer bomb =
      batchOf({.records = 20, .valueBytes = 1 << 20, .compression = {record::CompressionType::Zstd, {}}});
  ASSERT_LT(bomb.size(), 100'000U);
  worker_.hold = true;
  append(bomb);
  EXPECT_TRUE(appended_.empty());
  append(batchOf({.records = 3}));
  ASSERT_EQ(appended_.size(), 1U) << "other appends should be served meanwhile";
  worker_.release();
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_FALSE(appended_[1].error) << appended_[1].error.message();
  EXPECT_EQ(appended_[1].baseOffset, 3);
  const auto found = manager_->listOffset(kOrders, log::test::kNow + 5, IsolationLevel::ReadUncommitted, {});
  ASSERT_TRUE(found);
  ASSERT_TRUE(found->unopened) << "a timestamp lookup should not decompress the batch on the loop either";
  std::int64_t timestamp = found->timestamp;
  std::int64_t offset = found->offset;
  log::findRecord(*found->unopened, timestamp, offset);
  EXPECT_EQ(offset, 8);
  EXPECT_EQ(timestamp, log::test::kNow + 5);
}

TEST_F(ReplicaManagerTest, ByteLimitsApplyExceptToTheFirstBatch) {
  lead();
  const Buffer batch = batchOf({.records = 10});
  for (int i = 0; i < 3; ++i) append(batch);
  const auto size = static_cast<std::int32_t>(batch.size());
  fetch({.maxWait = Millis(0), .maxBytes = 1}, 0);
  fetch({.maxWait = Millis(0)}, 0, 1);
  fetch({.maxWait = Millis(0), .maxBytes = 2 * size}, 0);
  fetch({.maxWait = Millis(0)}, 0, size + 5);
  ASSERT_EQ(fetched_.size(), 4U);
  EXPECT_EQ(fetched_[0][0].records.size(), batch.size());
  EXPECT_EQ(fetched_[1][0].records.size(), batch.size());
  EXPECT_EQ(fetched_[2][0].records.size(), 2 * batch.size());
  EXPECT_EQ(fetched_[3][0].records.size(), batch.size());
}

TEST_F(ReplicaManagerTest, OnlyTheFirstPartitionWithRecordsMayExceedTheByteLimits) {
  const Buffer batch = batchOf({.records = 10});
  const auto size = static_cast<std::int32_t>(batch.size());
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(manager_->apply(
        {.partition = {"orders", i}, .topicId = kTopicId, .leader = 1, .leaderEpoch = 0, .replicas = {1}, .isr = {1}},
        {}));
    if (i > 0) manager_->append({"orders", i}, batch, {}, [](log::AppendResult) {});
  }
  const auto sizes = [&](std::int32_t maxBytes, std::int32_t partitionMaxBytes) {
    std::vector<FetchPartition> wanted;
    for (int i = 0; i < 4; ++i) wanted.push_back({.partition = {"orders", i}, .maxBytes = partitionMaxBytes});
    std::vector<std::int32_t> result;
    manager_->fetch({.maxWait = Millis(0), .maxBytes = maxBytes}, wanted, [&](std::vector<FetchedPartition> found) {
      for (const auto& fetched : found) result.push_back(static_cast<std::int32_t>(fetched.records.size()));
    });
    return result;
  };
  EXPECT_EQ(sizes(1, size), (std::vector{0, size, 0, 0}));
  EXPECT_EQ(sizes(3 * size, 1), (std::vector{0, size, 0, 0}));
  EXPECT_EQ(sizes(3 * size - 1, size), (std::vector{0, size, size, 0}));
  EXPECT_EQ(sizes(3 * size, size), (std::vector{0, size, size, size}));
}

TEST_F(ReplicaManagerTest, AFetchAtItsByteLimitDoesNotWaitForMinBytes) {
  lead();
  const Buffer batch = batchOf({.records = 10});
  for (int i = 0; i < 3; ++i) append(batch);
  const auto limit = static_cast<std::int32_t>(2 * batch.size() + 1);
  fetch({.minBytes = limit}, 0, limit);
  ASSERT_EQ(fetched_.size(), 1U) << "should not wait once the size limit is reached";
  EXPECT_EQ(fetched_[0][0].records.size(), 2 * batch.size());
}

TEST_F(ReplicaManagerTest, AFetchWaitsForMinBytesOnlyInTheLastSegment) {
  const Buffer batch = batchOf({.records = 10});
  const auto size = static_cast<std::int32_t>(batch.size());
  lead({1}, {1}, /*epoch=*/0, /*partitionEpoch=*/0, /*leader=*/1, {.segmentBytes = size});
  for (int i = 0; i < 2; ++i) append(batch);
  fetch({.minBytes = 2 * size}, 10);
  EXPECT_TRUE(fetched_.empty());
  fetch({.minBytes = 2 * size}, 0);
  EXPECT_EQ(fetched_.size(), 1U);
}

TEST_F(ReplicaManagerTest, APartitionErrorCompletesTheFetchImmediately) {
  lead();
  fetch({.maxWait = Millis(500)}, 99);
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(fetched_[0][0].error, ErrorCode::OffsetOutOfRange);
  EXPECT_EQ(fetched_[0][0].highWatermark, -1);
}

TEST_F(ReplicaManagerTest, RejectsAFollowerFetchFromANonReplica) {
  lead({1, 2}, {1, 2});
  append(batchOf({}), 1);
  fetch({.replicaId = 7, .maxWait = Millis(0)}, 1);
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(fetched_[0][0].error, ErrorCode::NotLeaderOrFollower);
  EXPECT_EQ(manager_->find(kOrders)->highWatermark(), 0);
}

TEST_F(ReplicaManagerTest, ValidatesTheClientsLeaderEpoch) {
  lead({1}, {1}, 5);
  EXPECT_EQ(manager_->find(kOrders)->checkLeader(4), ErrorCode::FencedLeaderEpoch);
  EXPECT_EQ(manager_->find(kOrders)->checkLeader(6), ErrorCode::UnknownLeaderEpoch);
  EXPECT_EQ(manager_->find(kOrders)->checkLeader(5), ErrorCode::None);
  EXPECT_EQ(manager_->listOffset(kOrders, -1, IsolationLevel::ReadUncommitted, 4).error().code(),
            ErrorCode::FencedLeaderEpoch);
}

TEST_F(ReplicaManagerTest, ReturnsTheDivergingEpoch) {
  lead({1}, {1}, 0);
  append(batchOf({.records = 10}));
  lead({1}, {1}, 2, 1);
  append(batchOf({.records = 5}));
  const auto fetchWithEpoch = [&](std::int64_t offset, std::int32_t epoch) {
    manager_->fetch({.maxWait = Millis(0)},
                    {{.partition = kOrders, .fetchOffset = offset, .maxBytes = 1000, .lastFetchedEpoch = epoch}},
                    [this](std::vector<FetchedPartition> found) { fetched_.push_back(std::move(found)); });
    return fetched_.back()[0];
  };
  const FetchedPartition diverged = fetchWithEpoch(12, 0);
  ASSERT_TRUE(diverged.divergingEpoch);
  EXPECT_EQ(diverged.divergingEpoch->epoch, 0);
  EXPECT_EQ(diverged.divergingEpoch->endOffset, 10);
  EXPECT_TRUE(diverged.records.empty());
  EXPECT_FALSE(fetchWithEpoch(12, 2).divergingEpoch);
  EXPECT_EQ(fetchWithEpoch(12, 9).error, ErrorCode::OffsetOutOfRange);
}

TEST_F(ReplicaManagerTest, ListsOffsetsForRealAndSentinelTimestamps) {
  lead({1}, {1}, 4);
  append(batchOf({.records = 3, .timestamp = log::test::kNow}));
  append(batchOf({.records = 3, .timestamp = log::test::kNow + 100}));
  const auto list = [&](std::int64_t timestamp) {
    return *manager_->listOffset(kOrders, timestamp, IsolationLevel::ReadUncommitted, {});
  };
  EXPECT_EQ(list(-1).offset, 6);
  EXPECT_EQ(list(-1).leaderEpoch, 4);
  EXPECT_EQ(list(-2).offset, 0);
  EXPECT_EQ(list(-2).leaderEpoch, 4);
  EXPECT_EQ(list(-3).offset, 5);
  EXPECT_EQ(list(-3).timestamp, log::test::kNow + 102);
  EXPECT_EQ(list(-4).offset, 0);
  EXPECT_EQ(list(-5).offset, -1);
  EXPECT_EQ(list(log::test::kNow + 3).offset, 3);
  EXPECT_EQ(list(log::test::kNow + 103).offset, -1);
  EXPECT_EQ(manager_->epochEndOffset(kOrders, {}, 4)->endOffset, 6);
  EXPECT_EQ(manager_->epochEndOffset(kOrders, {}, 9)->endOffset, -1);
}

TEST_F(ReplicaManagerTest, ListenersAreNotifiedOfEveryCommit) {
  lead();
  const auto watcher = std::make_shared<RecordingListener>();
  manager_->find(kOrders)->addListener(watcher);
  append(batchOf({.records = 2}));
  append(batchOf({.records = 3}));
  EXPECT_THAT(watcher->seen, ElementsAre(2, 5));
}

TEST_F(ReplicaManagerTest, DeletingAPartitionCompletesWaitingRequestsAndRemovesItsRecords) {
  lead({1, 2}, {1, 2});
  append(batchOf({}));
  fetch({.maxWait = Millis(500)}, 0);
  ASSERT_TRUE(manager_->remove(kOrders));
  ASSERT_EQ(appended_.size(), 1U);
  ASSERT_EQ(fetched_.size(), 1U);
  EXPECT_EQ(fetched_[0][0].error, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(manager_->find(kTopicId, 0), nullptr);
  logs_->saveCheckpoints({});
  lead();
  EXPECT_EQ(manager_->find(kOrders)->logEndOffset(), 0);
}

TEST_F(ReplicaManagerTest, ARecreatedTopicStartsEmptyEvenIfItsDeletionWasMissed) {
  lead();
  append(batchOf({}));
  const Uuid other{9, 9};
  const PartitionAssignment again{.partition = kOrders, .topicId = other, .leader = 1, .replicas = {1}, .isr = {1}};
  ASSERT_FALSE(manager_->apply(again, {})) << "the checkpoints still refer to the deleted topic";
  EXPECT_EQ(manager_->whyMissing(kOrders), ErrorCode::KafkaStorageError);
  logs_->saveCheckpoints({});
  ASSERT_TRUE(manager_->apply(again, {}));
  EXPECT_EQ(manager_->find(other, 0)->logEndOffset(), 0);
  EXPECT_EQ(manager_->find(kTopicId, 0), nullptr);
}

TEST_F(ReplicaManagerTest, ARestartKeepsRecordsEpochsAndProducerState) {
  lead({1}, {1}, 0);
  append(idempotent(5, 0, 0, 4));
  manager_->close();
  ASSERT_TRUE(logs_->close());
  manager_.reset();
  logs_ = *log::LogManager::open({.disk = &disk_,
                                  .directories = {"/data"},
                                  .clock = &loop_.clock(),
                                  .random = random_.get(),
                                  .workerAt = sharedWorker(worker_)});
  manager_ = std::make_unique<ReplicaManager>(ReplicaManager::Options{.brokerId = 1}, *logs_, worker_, loop_);
  lead({1}, {1}, 2, 1);
  append(idempotent(5, 0, 0, 4));
  ASSERT_EQ(appended_.size(), 2U);
  EXPECT_TRUE(appended_[1].duplicate);
  EXPECT_EQ(appended_[1].baseOffset, 0);
  append(idempotent(5, 0, 4, 1));
  manager_->flush(kOrders, [](const Status&) {});
  EXPECT_EQ(disk_.text("/data/orders-0/leader-epoch-checkpoint"), "0\n2\n0 0\n2 4\n");
}

TEST_F(ReplicaManagerTest, AnEpochIsWrittenWithTheFlushOfItsFirstRecord) {
  const std::string checkpoint = "/data/orders-0/leader-epoch-checkpoint";
  lead({1}, {1}, 3);
  EXPECT_FALSE(disk_.has(checkpoint)) << "becoming the leader should not write the checkpoint";
  const auto end = manager_->epochEndOffset(kOrders, 3, 3);
  ASSERT_TRUE(end) << "a lookup should still find the epoch";
  EXPECT_EQ(end->leaderEpoch, 3);
  EXPECT_EQ(end->endOffset, 0);
  manager_->flush(kOrders, [](const Status&) {});
  EXPECT_FALSE(disk_.has(checkpoint));
  append(batchOf({.records = 2}));
  manager_->flush(kOrders, [](const Status&) {});
  EXPECT_EQ(disk_.text(checkpoint), "0\n1\n3 0\n");
}

TEST_F(ReplicaManagerTest, ADiskFailureFailsWaitingAndNewRequests) {
  lead({1, 2}, {1, 2});
  append(batchOf({.records = 2}));
  ASSERT_TRUE(appended_.empty()) << "the append should wait for the other replica";
  manager_->takeOffline(
      logs_->takeOffline("/data/orders-0", Error(ErrorCode::KafkaStorageError, "Input/output error")));
  ASSERT_EQ(appended_.size(), 1U);
  EXPECT_EQ(appended_[0].error.code(), ErrorCode::KafkaStorageError);
  append(batchOf({.records = 2}));
  EXPECT_EQ(appended_[1].error.code(), ErrorCode::KafkaStorageError);
  fetch({}, 0);
  EXPECT_EQ(fetched_[0][0].error, ErrorCode::KafkaStorageError);
}

TEST_F(ReplicaManagerTest, DeletesRecordsUpToTheHighWatermark) {
  lead();
  append(batchOf({.records = 10}));
  EXPECT_EQ(*manager_->deleteRecords(kOrders, 4), 4);
  EXPECT_EQ(manager_->deleteRecords(kOrders, 11).error().code(), ErrorCode::OffsetOutOfRange);
  EXPECT_EQ(*manager_->deleteRecords(kOrders, -1), 10);
  EXPECT_EQ(manager_->find(kOrders)->logStartOffset(), 10);
}

TEST_F(ReplicaManagerTest, ADeletionIsConfirmedOnlyOnceItIsSaved) {
  lead();
  append(batchOf({.records = 10}));
  std::vector<ErrorCode> results;
  const auto deleteBelow = [&](std::int64_t offset) {
    ASSERT_TRUE(manager_->deleteRecords(kOrders, offset));
    manager_->awaitLowWatermark(kOrders, offset, Millis(1000), [&](ErrorCode error) { results.push_back(error); });
  };
  disk_.setSpace(0);
  deleteBelow(4);
  EXPECT_THAT(results, ElementsAre(ErrorCode::KafkaStorageError));
  disk_.setSpace(std::nullopt);
  worker_.hold = true;
  deleteBelow(4);
  EXPECT_EQ(results.size(), 1U);
  worker_.release();
  EXPECT_THAT(results, ElementsAre(ErrorCode::KafkaStorageError, ErrorCode::None));
  start();  // as after a kill
  lead();
  EXPECT_EQ(manager_->find(kOrders)->logStartOffset(), 4);
}

TEST_F(ReplicaManagerTest, ADeletionIsNotConfirmedWhileAReplicaThatMissesItMayBeElected) {
  lead({1, 2}, {1});
  append(batchOf({.records = 10}));
  log::LogConfig config;
  config.minInSyncReplicas = 2;
  manager_->setConfig("orders", config);
  ASSERT_TRUE(manager_->deleteRecords(kOrders, 4));
  std::optional<ErrorCode> result;
  manager_->awaitLowWatermark(kOrders, 4, Millis(1000), [&](ErrorCode error) { result = error; });
  EXPECT_EQ(result, ErrorCode::NotEnoughReplicas);
}

TEST_F(ReplicaManagerTest, AFlushCompletesOnlyWhenTheDataIsOnDisk) {
  lead();
  append(batchOf({.records = 2}));
  worker_.hold = true;
  std::vector<bool> done;
  manager_->flush(kOrders, [&](Status outcome) { done.push_back(outcome.has_value()); });
  EXPECT_TRUE(done.empty());
  worker_.release();
  EXPECT_THAT(done, ElementsAre(true));
  EXPECT_EQ(manager_->find(kOrders)->log().recoveryPoint(), 2);
}

TEST_F(ReplicaManagerTest, SetsAsideDirectoriesThatAreNotInTheMetadata) {
  lead();
  start();
  manager_->discardStrays([](const TopicPartition& partition) { return partition.topic == "payments"; });
  EXPECT_EQ(manager_->find(kOrders), nullptr);
  EXPECT_FALSE(*disk_.exists("/data/orders-0"));
}

}  // namespace
}  // namespace klamm::broker
