// ShareFetch, key 78.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using ShareFetch = ShareGroups;

TEST_F(ShareFetch, OnlyRecordLimitSplitsABatch) {
  createGroupWithTenRecords();
  appendBatch(/*records=*/10);
  EXPECT_THAT(acquire(alice_, /*maxRecords=*/3, BatchOptimized), ElementsAre(offsets(0, 9)));
  EXPECT_THAT(acquire(bob_, /*maxRecords=*/3, RecordLimit), ElementsAre(offsets(10, 12)));
}

TEST_F(ShareFetch, RejectsAcknowledgementsInEpochZeroAndRenewalsWithLimits) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  auto request = nextRequest<protocol::ShareFetchRequest>(bob_, {{0, 9, {Accept}}});
  EXPECT_EQ(bob_.connection.call(request, /*version=*/2).errorCode, ErrorCode::InvalidRequest);
  request = nextRequest<protocol::ShareFetchRequest>(alice_, {{0, 9, {Renew}}});
  request.isRenewAck = true;
  EXPECT_EQ(alice_.connection.call(request, /*version=*/2).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(ShareFetch, LocksOutlastTheMembershipAndAReopenedSession) {
  createGroupWithTenRecords();
  ASSERT_EQ(shareHeartbeat("alice", kJoinEpoch).errorCode, ErrorCode::None);
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_EQ(shareHeartbeat("alice", kLeaveEpoch).errorCode, ErrorCode::None);
  alice_.epoch = kOpenSessionEpoch;
  EXPECT_TRUE(acquiresNothing(alice_));
  EXPECT_EQ(acknowledge(alice_, {accept(0, 9)}), ErrorCode::None);
}

TEST_F(ShareFetch, TheEndOfASessionReleasesItsRecordsToAWaitingFetch) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_TRUE(acquiresNothing(bob_));
  sendFetch(bob_, /*waitMs=*/isKafka() ? 2'000 : 60'000);  // Kafka notices a release only at the fetch's deadline
  dropConnection(alice_);
  EXPECT_THAT(receiveFetch(bob_), ElementsAre(offsets(0, 9).onDelivery(2)));
  bob_.epoch = kCloseSessionEpoch;
  EXPECT_EQ(acknowledge(bob_, {accept(0, 3)}), ErrorCode::None);
  EXPECT_THAT(acquire(alice_), ElementsAre(offsets(4, 9).onDelivery(3)));
}

TEST_F(ShareFetch, TheWaitingFetchOfAClosedConnectionUsesUpNoDelivery) {
  if (isKafka()) return;  // see docs/deviations.md
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  ASSERT_TRUE(acquiresNothing(bob_));
  sendFetch(bob_, /*waitMs=*/20'000);
  ASSERT_TRUE(acquiresNothing(alice_));
  dropConnection(bob_);
  appendBatch(/*records=*/1);
  EXPECT_THAT(acquire(alice_), ElementsAre(offsets(10, 10)));
}

TEST_F(ShareFetch, OldConnection) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  Session reconnected{"alice"};
  ASSERT_TRUE(acquiresNothing(reconnected));
  dropConnection(alice_);
  EXPECT_TRUE(acquiresNothing(bob_));
  EXPECT_EQ(acknowledge(reconnected, {accept(0, 9)}), ErrorCode::None);
}

TEST_F(ShareFetch, LateDeliveriesShrinkToOneRecord) {
  createGroupWithTenRecords();
  for (const Delivered& range :
       {offsets(0, 9), offsets(0, 9).onDelivery(2), offsets(0, 9).onDelivery(3), offsets(0, 4).onDelivery(4),
        offsets(0, 0).onDelivery(5), offsets(1, 1).onDelivery(5), offsets(2, 2).onDelivery(5),
        offsets(3, 3).onDelivery(5), offsets(4, 4).onDelivery(5), offsets(5, 9).onDelivery(4)}) {
    ASSERT_THAT(acquire(alice_), ElementsAre(range));
    ASSERT_EQ(acknowledge(alice_, {release(range.first, range.last)}), ErrorCode::None);
  }
}

TEST_F(ShareFetch, LatestSkipsTheRecordsBeforeTheFirstFetch) {
  joinShareGroup("alice");
  appendBatch(/*records=*/10);
  std::vector<Delivered> ranges;
  ASSERT_TRUE(eventually([&] {
    append();
    sendFetch(alice_, /*waitMs=*/50);
    ranges = receiveFetch(alice_);
    return !ranges.empty();
  }));
  EXPECT_GT(ranges.front().first, 10);
}

TEST_F(ShareFetch, SkipsDeletedRecords) {
  createGroupWithTenRecords();
  ASSERT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  appendBatch(/*records=*/10);
  ASSERT_EQ(deleteBefore(13).errorCode, ErrorCode::None);
  EXPECT_THAT(acquire(bob_), ElementsAre(isKafka() ? offsets(10, 19) : offsets(13, 19)));  // see docs/deviations.md
}

TEST_F(ShareFetch, ByDurationSkipsOlderRecords) {
  configure("share.auto.offset.reset", "by_duration:PT1H");
  append(nowMillis() - 7'200'000);
  append();
  joinShareGroup("alice");
  EXPECT_THAT(acquire(alice_), ElementsAre(offsets(1, 1)));
}

TEST_F(ShareFetch, ReadCommittedWaitsForOpenTransactionsAndSkipsAbortedOnes) {
  configure("share.isolation.level", "read_committed");
  createGroupWithTenRecords();
  ASSERT_EQ(produceTransactional(producer_), ErrorCode::None);
  append();
  EXPECT_THAT(acquire(alice_), ElementsAre(offsets(0, 9)));
  EXPECT_TRUE(acquiresNothing(alice_));
  completeTransaction(producer_, kAbort);
  EXPECT_THAT(acquire(alice_), ElementsAre(offsets(11, 12)));  // with the marker
  ASSERT_EQ(produceTransactional(producer_), ErrorCode::None);
  completeTransaction(producer_, kCommit);
  EXPECT_THAT(acquire(alice_), ElementsAre(offsets(13, 14)));
}

}  // namespace
}  // namespace klamm::conformance
