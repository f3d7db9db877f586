// ShareFetch, key 78.

#include "conformance/api/share_groups.h"

namespace klamm::conformance {
namespace {

using ShareFetch = ShareGroups;

TEST_F(ShareFetch, OnlyRecordLimitSplitsABatch) {
  startWithTen();
  appendBatch(10);
  EXPECT_EQ(acquire(a_, 3, BatchOptimized), "0-9#1");
  EXPECT_EQ(acquire(b_, 3, RecordLimit), "10-12#1");
}

TEST_F(ShareFetch, RejectsAcknowledgementsInEpochZeroAndRenewalsWithLimits) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  auto request = nextIn<protocol::ShareFetchRequest>(b_, {{0, 9, {Accept}}});
  EXPECT_EQ(b_.connection.call(request, 2).errorCode, ErrorCode::InvalidRequest);
  request = nextIn<protocol::ShareFetchRequest>(a_, {{0, 9, {Renew}}});
  request.isRenewAck = true;
  EXPECT_EQ(a_.connection.call(request, 2).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(ShareFetch, LocksOutlastTheMembershipAndAReopenedSession) {
  startWithTen();
  ASSERT_EQ(beat("a", 0).errorCode, ErrorCode::None);
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_EQ(beat("a", -1).errorCode, ErrorCode::None);
  a_.epoch = 0;
  EXPECT_TRUE(getsNothing(a_));
  EXPECT_EQ(acknowledge(a_, {{0, 9, {Accept}}}), ErrorCode::None);
}

TEST_F(ShareFetch, TheEndOfASessionReleasesItsRecordsToAWaitingFetch) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  ASSERT_TRUE(getsNothing(b_));
  sendFetch(b_, isKafka() ? 2'000 : 60'000);  // Kafka notices a release only at the fetch's deadline
  a_ = {"a"};
  EXPECT_EQ(receiveFetch(b_), "0-9#2");
  b_.epoch = -1;
  EXPECT_EQ(acknowledge(b_, {{0, 3, {Accept}}}), ErrorCode::None);
  EXPECT_EQ(acquire(a_), "4-9#3");
}

TEST_F(ShareFetch, OldConnection) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  Session reconnected{"a"};
  ASSERT_TRUE(getsNothing(reconnected));
  a_ = {"a"};
  EXPECT_TRUE(getsNothing(b_));
  EXPECT_EQ(acknowledge(reconnected, {{0, 9, {Accept}}}), ErrorCode::None);
}

TEST_F(ShareFetch, LateDeliveriesShrinkToOneRecord) {
  startWithTen();
  for (const std::string range :
       {"0-9#1", "0-9#2", "0-9#3", "0-4#4", "0-0#5", "1-1#5", "2-2#5", "3-3#5", "4-4#5", "5-9#4"}) {
    ASSERT_EQ(acquire(a_), range);
    ASSERT_EQ(acknowledge(a_, {{range[0] - '0', range[2] - '0', {Release}}}), ErrorCode::None);
  }
}

TEST_F(ShareFetch, LatestSkipsTheRecordsBeforeTheFirstFetch) {
  joinShare("a");
  appendBatch(10);
  std::string ranges;
  ASSERT_TRUE(eventually([&] {
    append();
    sendFetch(a_, 50);
    ranges = receiveFetch(a_);
    return !ranges.empty();
  }));
  EXPECT_GT(std::stoi(ranges), 10);
}

TEST_F(ShareFetch, SkipsDeletedRecords) {
  startWithTen();
  ASSERT_EQ(acquire(a_), "0-9#1");
  appendBatch(10);
  ASSERT_EQ(deleteBefore(13).errorCode, ErrorCode::None);
  EXPECT_EQ(acquire(b_), isKafka() ? "10-19#1" : "13-19#1");  // see docs/deviations.md
}

TEST_F(ShareFetch, ByDurationSkipsOlderRecords) {
  configure("share.auto.offset.reset", "by_duration:PT1H");
  append(nowMillis() - 7'200'000);
  append();
  joinShare("a");
  EXPECT_EQ(acquire(a_), "1-1#1");
}

TEST_F(ShareFetch, ReadCommittedWaitsForOpenTransactionsAndSkipsAbortedOnes) {
  configure("share.isolation.level", "read_committed");
  startWithTen();
  ASSERT_EQ(write(producer_), ErrorCode::None);
  append();
  EXPECT_EQ(acquire(a_), "0-9#1");
  EXPECT_TRUE(getsNothing(a_));
  finish(producer_, kAbort);
  EXPECT_EQ(acquire(a_), "11-12#1");  // with the marker
  ASSERT_EQ(write(producer_), ErrorCode::None);
  finish(producer_, kCommit);
  EXPECT_EQ(acquire(a_), "13-14#1");
}

}  // namespace
}  // namespace klamm::conformance
