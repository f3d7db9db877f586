#include "consumer/fetch/fetcher.h"

#include <gtest/gtest.h>

#include "fetcher_fixture.h"
#include "support/fixtures/state_chart.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;

TEST_F(FetcherTest, SendsOneFetchPerLeader) {
  settings_.rack = "r";
  settings_.readCommitted = true;
  assign({{"t", 0}, {"t", 1}, {"t", 2}});
  const auto requests = plan();
  ASSERT_EQ(requests.size(), 2U);
  EXPECT_EQ(requests[0].node, 1);
  EXPECT_TRUE(requests[0].topicIds);
  ASSERT_EQ(requests[0].body.topics.at(0).partitions.size(), 2U);
  EXPECT_EQ(requests[0].body.topics[0].partitions[1].partition, 2);
  EXPECT_EQ(requests[0].body.topics[0].partitions[0].currentLeaderEpoch, 3);
  EXPECT_EQ(requests[0].body.topics[0].partitions[0].partitionMaxBytes, 1000);
  EXPECT_EQ(requests[0].body.isolationLevel, 1);
  EXPECT_EQ(requests[0].body.rackId, "r");
  EXPECT_EQ(requests[0].body.minBytes, 1);
  EXPECT_EQ(requests[0].body.maxWaitMs, 500);
  EXPECT_EQ(requests[1].node, 2);
  EXPECT_TRUE(plan().empty()) << "both requests are in flight";
}

TEST_F(FetcherTest, PrefetchesUntilPartitionBufferExceedsLimit) {
  assign({{"t", 0}});
  ASSERT_EQ(plan().size(), 1U);
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 1, .valueSize = 700}))});
  const auto second = plan();
  ASSERT_EQ(second.size(), 1U) << "should fetch while records are still buffered";
  EXPECT_EQ(second[0].body.topics.at(0).partitions.at(0).fetchOffset, 1);
  respond(1, {data(0, makeBatch({.baseOffset = 1, .count = 1, .valueSize = 700}))});
  EXPECT_TRUE(plan().empty());
  EXPECT_TRUE(fetcher().held());
  consumeOldestBuffered();
  EXPECT_EQ(plan().size(), 1U);
  EXPECT_FALSE(fetcher().held());
}

TEST_F(FetcherTest, SeekFreesBufferSpace) {
  assign({{"t", 0}});
  ASSERT_EQ(plan().size(), 1U);
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 1, .valueSize = 1200}))});
  ASSERT_TRUE(plan().empty()) << "should not fetch while the partition's buffer is over its limit";
  subscriptions_.seek(state(0), {0, {}, 3});
  EXPECT_EQ(plan().size(), 1U);
}

TEST_F(FetcherTest, StopsFetchingFromAllBrokersOnlyWhenBufferIsFull) {
  settings_.partitionMaxBytes = 6000;
  settings_.maxBytes = 8000;
  assign({{"t", 0}, {"t", 1}});
  auto requests = plan();
  ASSERT_EQ(requests.size(), 2U) << "one broker's fetch should not reduce the other's budget";
  EXPECT_EQ(requests[0].body.maxBytes, 8000);
  EXPECT_EQ(requests[1].body.maxBytes, 8000);
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 1, .valueSize = 5900}))});
  requests = plan();
  ASSERT_EQ(requests.size(), 1U);
  EXPECT_EQ(requests[0].body.maxBytes, 8000);
  respond(2, {data(1, makeBatch({.baseOffset = 0, .count = 1, .valueSize = 2500}))});
  EXPECT_TRUE(plan().empty()) << "should not fetch while the buffer is over budget";
  EXPECT_TRUE(fetcher().held());
  state(0).paused = true;
  EXPECT_EQ(plan().size(), 1U) << "records of a paused partition should not block fetching";
}

TEST_F(FetcherTest, PausedPartitionIsNotFetchedAndDoesNotBlockOthers) {
  assign({{"t", 0}, {"t", 2}});
  ASSERT_EQ(plan().size(), 1U);
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 1, .valueSize = 1500})), data(2)});
  EXPECT_TRUE(plan().empty());
  state(0).paused = true;
  const auto requests = plan();
  ASSERT_EQ(requests.size(), 1U);
  EXPECT_EQ(requests[0].body.forgottenTopicsData.size(), 1U);
  EXPECT_EQ(buffer_.size(), 1U) << "fetched records should be kept";
}

TEST_F(FetcherTest, DiscardsRecordsFetchedForOldPosition) {
  assign({{"t", 0}});
  (void)plan();
  subscriptions_.seek(state(0), {50, {}, 3});
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 5}))});
  EXPECT_TRUE(buffer_.empty());
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 50);
}

TEST_F(FetcherTest, AsksForMetadataWhenTheLeaderHasMoved) {
  for (const ErrorCode code :
       {ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch, ErrorCode::UnknownTopicOrPartition,
        ErrorCode::UnknownTopicId, ErrorCode::InconsistentTopicId, ErrorCode::KafkaStorageError,
        ErrorCode::ReplicaNotAvailable}) {
    subscriptions_.unsubscribe();
    fetcher_.reset();
    assign({{"t", 0}});
    (void)plan();
    EXPECT_TRUE(respond(1, {data(0, {}, code)})) << errorName(code);
    EXPECT_TRUE(plan().empty()) << "should not retry before the back-off ends";
    EXPECT_EQ(fetcher().retryAt(), now_ + 100ms);
    now_ += 100ms;
    EXPECT_EQ(plan().size(), 1U);
    now_ += 1s;
  }
}

TEST_F(FetcherTest, QueuesOffsetOutOfRangeAfterBufferedRecords) {
  assign({{"t", 0}});
  (void)plan();
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 2}))});
  (void)plan();
  respond(1, {data(0, {}, ErrorCode::OffsetOutOfRange)});
  ASSERT_EQ(buffer_.size(), 2U);
  EXPECT_EQ(buffered().back()->arrivalError().code(), ErrorCode::OffsetOutOfRange);
  now_ += 1s;
  EXPECT_TRUE(plan().empty()) << "should not fetch until the position changes";
  subscriptions_.requestReset(state(0), {ResetPolicy::Kind::Earliest, {}});
  subscriptions_.startAt(state(0), {10, {}, 3}, /*validate=*/false);
  EXPECT_EQ(plan().size(), 1U);
}

TEST_F(FetcherTest, StopsAtCorruptBatch) {
  assign({{"t", 0}});
  (void)plan();
  const Buffer good = makeBatch({.baseOffset = 0, .count = 2});
  std::vector<std::byte> bad(good.view().begin(), good.view().end());
  bad.back() ^= std::byte{1};
  respond(1, {data(0, Buffer::adopt(bad))});
  ASSERT_EQ(buffer_.size(), 1U);
  EXPECT_EQ(buffered().front()->arrivalError().code(), ErrorCode::CorruptMessage);
  EXPECT_TRUE(plan().empty());
}

TEST_F(FetcherTest, ReadsFromPreferredReplicaAndFallsBackToLeader) {
  assign({{"t", 0}});
  (void)plan();
  auto preferred = data(0);
  preferred.preferredReadReplica = 3;
  respond(1, {preferred});
  ASSERT_EQ(plan().at(0).node, 3);
  respond(3, {data(0, {}, ErrorCode::OffsetOutOfRange)});
  EXPECT_TRUE(buffer_.empty()) << "the follower may lag";
  EXPECT_EQ(plan().at(0).node, 1);
}

TEST_F(FetcherTest, BacksOffIfThePreferredReplicaRedirectsToItself) {
  assign({{"t", 0}});
  (void)plan();
  auto redirect = data(0);
  redirect.preferredReadReplica = 3;
  respond(1, {redirect});
  ASSERT_EQ(plan().at(0).node, 3);
  EXPECT_TRUE(respond(3, {redirect})) << "the leader has the replica's old address, so the metadata is stale";
  EXPECT_TRUE(plan().empty());
}

TEST_F(FetcherTest, BacksOffAfterNetworkError) {
  assign({{"t", 0}});
  (void)plan();
  EXPECT_FALSE(fetcher().apply(fetcher().validateResponse(1, klamm::fail(ErrorCode::NetworkException), now_),
                               subscriptions_, buffer_, now_));
  EXPECT_TRUE(plan().empty());
  now_ += 100ms;
  const auto again = plan();
  ASSERT_EQ(again.size(), 1U);
  EXPECT_EQ(again[0].body.sessionEpoch, 0);
}

TEST_F(FetcherTest, DoesNotLoopWhenABrokerSendsOnlyOldBatches) {
  assign({{"t", 0}});
  subscriptions_.seek(state(0), {10, {}, 3});
  (void)plan();
  respond(1, {data(0, makeBatch({.baseOffset = 0, .count = 2}))});
  EXPECT_TRUE(plan().empty());
  now_ += 100ms;
  EXPECT_EQ(plan().size(), 1U);
}

TEST_F(FetcherTest, AsksForMetadataWhenPreferredReplicaIsUnknownOrOffline) {
  for (const bool isOffline : {false, true}) {
    fetcher_.emplace(settings_);
    assign({{"t", 0}});
    const client::NodeId follower = isOffline ? 3 : 4;
    if (isOffline) {
      auto topic = std::make_shared<client::TopicMetadata>(*cluster_.topics["t"]);
      topic->partitions[0].offlineReplicas = {follower};
      cluster_.topics["t"] = topic;
    }
    (void)plan();
    EXPECT_FALSE(fetcher().metadataMissing());
    auto preferred = data(0);
    preferred.preferredReadReplica = follower;
    respond(1, {preferred});
    EXPECT_TRUE(plan().empty()) << "the leader would only name the same follower again";
    EXPECT_TRUE(fetcher().metadataMissing());
    now_ += 100ms;
    EXPECT_EQ(plan().at(0).node, 1);
    subscriptions_.unsubscribe();
  }
}

TEST_F(FetcherTest, ReportsMissingLeaderMetadata) {
  assign({{"t", 0}});
  cluster_.topics.clear();
  EXPECT_TRUE(plan().empty());
  EXPECT_TRUE(fetcher().metadataMissing());
}

TEST_F(FetcherTest, ForwardsLeaderHintsFromResponse) {
  assign({{"t", 0}});
  (void)plan();
  protocol::FetchResponse response;
  response.sessionId = 1;
  auto& topic = response.responses.emplace_back();
  topic.topicId = Uuid{1, 2};
  auto moved = data(0, {}, ErrorCode::NotLeaderOrFollower);
  moved.currentLeader.leaderId = 2;
  moved.currentLeader.leaderEpoch = 9;
  topic.partitions.push_back(moved);
  auto& endpoint = response.nodeEndpoints.emplace_back();
  endpoint.nodeId = 2;
  endpoint.host = "two";
  const Fetcher::ValidatedResponse result = fetcher().validateResponse(1, std::move(response), now_);
  ASSERT_EQ(result.hints.size(), 1U);
  EXPECT_EQ(result.hints[0].topic, "t");
  EXPECT_EQ(result.hints[0].leaderEpoch, 9);
  EXPECT_EQ(result.nodes.at(0).host, "two");
}

// ---- partially received responses -----------------------------------------------------------------------------------

using Offsets = std::vector<std::int64_t>;

TEST_F(FetcherTest, SendsNextFetchWhileResponseIsStillArriving) {
  startSession();
  EXPECT_TRUE(plan().empty());
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  const auto ahead = plan();
  ASSERT_EQ(ahead.size(), 1U);
  EXPECT_EQ(ahead[0].body.topics.at(0).partitions.at(0).fetchOffset, 4);
  EXPECT_EQ(ahead[0].body.sessionEpoch, 2) << "the broker has already counted the previous request";
  EXPECT_TRUE(plan().empty());
  EXPECT_FALSE(begin(1, {data(0, batch(4))})) << "only one response arrives at a time";
  respond(1, {data(0, batch(2))});
  EXPECT_EQ(state(0).nextFetch, 4);
  EXPECT_TRUE(plan().empty()) << "the next request is already in flight";
  respond(1, {data(0, batch(4))});
  EXPECT_EQ(bufferedPositions(), (Offsets{2, 4}));
  EXPECT_EQ(plan().at(0).body.sessionEpoch, 3);
}

TEST_F(FetcherTest, DoesNotFetchAheadWithoutSessionOrNewRecords) {
  assign({{"t", 0}});
  (void)plan();
  EXPECT_FALSE(begin(1, {data(0, batch(0))})) << "the broker has not created a session yet";
  EXPECT_TRUE(plan().empty());
  respond(1, {data(0, batch(0))});
  (void)plan();
  EXPECT_FALSE(begin(1, {data(1, batch(0))})) << "the partition was not requested";
  EXPECT_FALSE(begin(1, {data(0, batch(0))})) << "the response has no new records";
  EXPECT_FALSE(begin(2, {data(0, batch(2))})) << "no request is in flight";
  EXPECT_TRUE(begin(1, {data(0, batch(2))}));
}

TEST_F(FetcherTest, DefersFetchAheadWhileEarlierResponseIsBuffered) {
  settings_.maxBytes = 1500;
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  const auto ahead = plan();
  ASSERT_EQ(ahead.size(), 1U);
  respond(1, {data(0, batch(2))});
  ASSERT_TRUE(begin(1, {data(0, batch(4))}));
  EXPECT_TRUE(plan().empty()) << "one response is buffered and another is arriving";
  EXPECT_TRUE(fetcher().held());
  consumeOldestBuffered();
  EXPECT_EQ(plan().size(), 1U);
}

TEST_F(FetcherTest, FetchesRecreatedTopicWithItsOwnEpoch) {
  assign({{"t", 0}});
  subscriptions_.onLeaderChanged(state(0), 0, /*canValidate=*/true);
  EXPECT_EQ(plan().at(0).body.topics[0].partitions[0].currentLeaderEpoch, 0);
  EXPECT_TRUE(respond(1, {data(0, {}, ErrorCode::UnknownLeaderEpoch)})) << "should request metadata";
}

TEST_F(FetcherTest, RediscoversPreferredReplicaAfterItExpires) {
  assign({{"t", 0}});
  (void)plan();
  auto follower = data(0);
  follower.preferredReadReplica = 2;
  respond(1, {follower});
  ASSERT_EQ(plan().at(0).node, 2);
  respond(2, {data(0)});
  now_ += settings_.metadataMaxAge;
  ASSERT_EQ(plan().at(0).node, 1) << "should ask the leader for the preferred replica again";
  respond(1, {follower});
  EXPECT_EQ(plan().at(0).node, 2) << "should return to the preferred replica";
}

TEST_F(FetcherTest, UsesAPreferredReplicaEvenIfMetadataExpiresAtOnce) {
  settings_.metadataMaxAge = Duration::zero();
  assign({{"t", 0}});
  (void)plan();
  auto follower = data(0);
  follower.preferredReadReplica = 2;
  respond(1, {follower});
  now_ += settings_.maxWait;  // the follower may be holding a Fetch for other partitions
  EXPECT_EQ(plan().at(0).node, 2);
}

TEST_F(FetcherTest, SeekDiscardsBothInFlightFetches) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  ASSERT_EQ(plan().size(), 1U);
  subscriptions_.seek(state(0), {4, {}, 3});  // the same offset as the fetch-ahead request
  respond(1, {data(0, batch(2))});
  respond(1, {data(0, batch(4))});
  EXPECT_TRUE(buffer_.empty());
  const auto again = plan();
  ASSERT_EQ(again.size(), 1U);
  EXPECT_TRUE(again[0].body.topics.empty()) << "the session already has this offset";
  respond(1, {data(0, batch(4))});
  EXPECT_EQ(bufferedPositions(), Offsets{4});
}

TEST_F(FetcherTest, FetchesFromSeekOffsetWhileResponseIsStillArriving) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  subscriptions_.seek(state(0), {50, {}, 3});
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 50);
  respond(1, {data(0, batch(2))});
  respond(1, {data(0, batch(50))});
  EXPECT_EQ(bufferedPositions(), Offsets{50});
}

TEST_F(FetcherTest, DiscardsInFlightDataOnlyForRevokedPartition) {
  assign({{"t", 0}, {"t", 2}});
  (void)plan();
  respond(1, {data(0, batch(0)), data(2, batch(0))});
  consumeOldestBuffered();
  consumeOldestBuffered();
  (void)plan();
  ASSERT_TRUE(begin(1, {data(0, batch(2)), data(2, batch(2))}));
  subscriptions_.assignByGroup({{"t", 2}});
  const auto ahead = plan();
  ASSERT_EQ(ahead.size(), 1U);
  EXPECT_EQ(ahead[0].body.forgottenTopicsData.size(), 1U);
  respond(1, {data(0, batch(2)), data(2, batch(2))});
  ASSERT_EQ(bufferedPositions(), Offsets{2})
      << "should drop partition 0, which is in the response but has left the session";
  EXPECT_EQ(buffered()[0]->source().partition->partition, 2);
  respond(1, {data(2, batch(4))});
  EXPECT_EQ(bufferedPositions(), (Offsets{2, 4}));
}

TEST_F(FetcherTest, PausedPartitionKeepsArrivingDataButDoesNotFetchAhead) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  state(0).paused = true;
  EXPECT_TRUE(plan().empty());
  respond(1, {data(0, batch(2))});
  EXPECT_EQ(bufferedPositions(), Offsets{2});
  state(0).paused = false;
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 4);
}

TEST_F(FetcherTest, CorruptResponseDiscardsDataFetchedAhead) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  ASSERT_EQ(plan().size(), 1U);
  const Buffer good = batch(2);
  std::vector<std::byte> bad(good.view().begin(), good.view().end());
  bad.back() ^= std::byte{1};
  respond(1, {data(0, Buffer::adopt(bad))});
  respond(1, {data(0, batch(4))});
  ASSERT_EQ(bufferedPositions(), Offsets{2});
  EXPECT_EQ(buffered().back()->arrivalError().code(), ErrorCode::CorruptMessage);
  EXPECT_TRUE(plan().empty()) << "should not fetch until the application seeks";
}

TEST_F(FetcherTest, IgnoresErrorFromFetchAheadAtStaleOffset) {
  settings_.partitionMaxBytes = 9000;
  startSession();
  ASSERT_TRUE(begin(1, {data(0, joined({batch(2, 9), makeBatch({.baseOffset = 11})}))}));
  ASSERT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 11)
      << "should not wait for a small batch after a large one";
  respond(1, {data(0, joined({batch(2, 9), makeBatch({.baseOffset = 11})}))});
  EXPECT_EQ(state(0).nextFetch, 12);
  respond(1, {data(0, {}, ErrorCode::OffsetOutOfRange)});
  EXPECT_EQ(bufferedPositions(), Offsets{2}) << "should ignore the error, as offset 12 may be in range";
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 12);
}

TEST_F(FetcherTest, SkipsDuplicateDataWhenPreviewUnderestimatesOffset) {
  settings_.partitionMaxBytes = 9000;
  startSession();
  const Buffer first = joined({batch(2, 9), makeBatch({.baseOffset = 11})});
  ASSERT_TRUE(begin(1, {data(0, first)}));
  ASSERT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 11);
  respond(1, {data(0, first)});
  respond(1, {data(0, joined({makeBatch({.baseOffset = 11}), batch(12)}))});
  EXPECT_EQ(bufferedPositions(), (Offsets{2, 12}));
  EXPECT_EQ(state(0).nextFetch, 14);
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 14);
}

TEST_F(FetcherTest, RefetchesInsteadOfFailingWhenDuplicateDataIsCorrupt) {
  settings_.partitionMaxBytes = 9000;
  startSession();
  const Buffer small = makeBatch({.baseOffset = 11});
  const Buffer first = joined({batch(2, 9), small});
  ASSERT_TRUE(begin(1, {data(0, first)}));
  ASSERT_EQ(plan().size(), 1U);
  respond(1, {data(0, first)});
  std::vector<std::byte> bad(small.view().begin(), small.view().end());
  bad.back() ^= std::byte{1};
  respond(1, {data(0, joined({Buffer::adopt(bad), batch(12)}))});
  EXPECT_EQ(bufferedPositions(), Offsets{2});
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 12);
}

TEST_F(FetcherTest, RefetchesOverlappingResponseWithAbortedTransactions) {
  settings_.readCommitted = true;
  settings_.partitionMaxBytes = 9000;
  startSession();
  const Buffer first = joined({batch(2, 9), makeBatch({.baseOffset = 11})});
  ASSERT_TRUE(begin(1, {data(0, first)}));
  ASSERT_EQ(plan().size(), 1U);
  respond(1, {data(0, first)});
  auto second = data(0, joined({makeBatch({.baseOffset = 11}), batch(12)}));
  second.abortedTransactions.emplace().push_back({.producerId = 9, .firstOffset = 3});
  respond(1, {second});
  EXPECT_EQ(bufferedPositions(), Offsets{2}) << "should drop the response, as its markers may precede offset 12";
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 12);
}

TEST_F(FetcherTest, LeaderChangeDiscardsBothInFlightFetches) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  ASSERT_EQ(plan().size(), 1U);
  state(0).position.offsetEpoch = 3;
  subscriptions_.onLeaderChanged(state(0), 9,
                                 /*canValidate=*/true);  // the position needs validation; the log may be truncated
  respond(1, {data(0, batch(2))});
  respond(1, {data(0, batch(4))});
  EXPECT_TRUE(buffer_.empty());
  EXPECT_TRUE(plan().empty());
  subscriptions_.onValidated(state(0));
  EXPECT_EQ(plan().at(0).body.topics.at(0).partitions.at(0).fetchOffset, 2);
}

TEST_F(FetcherTest, LostConnectionFailsBothFetchesAndStartsNewSession) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  ASSERT_EQ(plan().size(), 1U);
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(plan().empty());
    EXPECT_FALSE(fetcher().apply(fetcher().validateResponse(1, klamm::fail(ErrorCode::NetworkException), now_),
                                 subscriptions_, buffer_, now_));
  }
  now_ += 100ms;
  const auto again = plan();
  ASSERT_EQ(again.size(), 1U);
  EXPECT_EQ(again[0].body.sessionEpoch, 0);
  EXPECT_EQ(again[0].body.topics.at(0).partitions.at(0).fetchOffset, 2)
      << "should fetch the partially received records again";
}

TEST_F(FetcherTest, RetriesFetchAheadAfterSessionError) {
  startSession();
  ASSERT_TRUE(begin(1, {data(0, batch(2))}));
  ASSERT_EQ(plan().size(), 1U);
  respond(1, {data(0, batch(2))});
  protocol::FetchResponse refusal;
  refusal.errorCode = ErrorCode::InvalidFetchSessionEpoch;
  (void)fetcher().apply(fetcher().validateResponse(1, refusal, now_), subscriptions_, buffer_, now_);
  const auto again = plan();
  ASSERT_EQ(again.size(), 1U);
  EXPECT_EQ(again[0].body.sessionEpoch, 0);
  EXPECT_EQ(again[0].body.topics.at(0).partitions.at(0).fetchOffset, 4);
}

TEST_F(FetcherTest, ClosesSessionsOnShutdown) {
  assign({{"t", 0}});
  (void)plan();
  respond(1, {data(0)});
  const auto requests = fetcher().closeSessions();
  ASSERT_EQ(requests.size(), 1U);
  EXPECT_EQ(requests[0].body.sessionId, 1);
  EXPECT_EQ(requests[0].body.sessionEpoch, -1);
}

TEST(PartitionPhases, MatchTheChart) {
  EXPECT_TRUE(
      klamm::test::chartMatches(PartitionState::kPhases, "libclient/src/consumer/subscription/partition_state.h"));
}

TEST_F(FetcherTest, DoesNotFetchFromAPreferredReplicaThatWasReassigned) {
  auto topic = std::make_shared<client::TopicMetadata>(*cluster_.topics["t"]);
  topic->partitions[0].replicas = {1, 2};
  cluster_.topics["t"] = topic;
  assign({{"t", 0}});
  (void)plan();
  auto preferred = data(0);
  preferred.preferredReadReplica = 3;
  respond(1, {preferred});
  EXPECT_TRUE(plan().empty());
}

}  // namespace
}  // namespace klamm::consumer
