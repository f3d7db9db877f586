#include "replica/follower.h"

#include "support/fixtures/log_fixture.h"

namespace klamm::broker {
namespace {

/// A follower has three records of producer 7 in epoch 0. The leader's log starts right after them.
class FollowerAtLogStart : public testing::Test {
 protected:
  FollowerAtLogStart() {
    EXPECT_FALSE(log_.append(log::test::idempotent(7, 0, 0, 3)).error);
    response_.logStartOffset = response_.highWatermark = 3;
  }
  Followed apply(std::int32_t leaderEpoch, bool hasMatched) {
    return follow(*log_.log, leaderEpoch, hasMatched, response_, 0).value();
  }
  bool knowsProducer() { return log_->producers().all().contains(7); }

  klamm::test::MemoryDisk disk_;
  log::test::LogUnderTest log_{disk_};
  protocol::FetchResponse::PartitionData response_;
};

TEST_F(FollowerAtLogStart, ForgetsProducersThatANewLeaderCannotConfirm) {
  EXPECT_EQ(apply(1, false), Followed::Truncated);
  EXPECT_FALSE(knowsProducer());
  EXPECT_EQ(log_->logEndOffset(), 3);
  EXPECT_EQ(apply(1, false), Followed::Appended) << "the log should be truncated only once";
}

TEST_F(FollowerAtLogStart, KeepsProducersIfItsLogMatchedBeforeTheDeletion) {
  EXPECT_EQ(apply(1, true), Followed::Appended);
  EXPECT_TRUE(knowsProducer());
}

TEST_F(FollowerAtLogStart, KeepsProducersIfItsLastRecordCameFromThisLeader) {
  EXPECT_EQ(apply(0, false), Followed::Appended);
  EXPECT_TRUE(knowsProducer());
}

TEST_F(FollowerAtLogStart, AnOldSnapshotDoesNotRestoreForgottenProducers) {
  ASSERT_TRUE(log_->close());
  log_.log = log::test::LogUnderTest(disk_, {}, true).log;
  ASSERT_TRUE(knowsProducer());
  ASSERT_EQ(apply(1, false), Followed::Truncated);
  log_.log = log::test::LogUnderTest(disk_).log;
  EXPECT_FALSE(knowsProducer());
}

}  // namespace
}  // namespace klamm::broker
