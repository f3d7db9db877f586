#include "replica/follower.h"

#include "support/fixtures/keyed_log.h"

namespace klamm::broker {
namespace {

/// A follower has three records of producer 7 in epoch 0. The leader's log starts right after them.
class FollowerAtLogStart : public testing::Test {
 protected:
  FollowerAtLogStart() {
    EXPECT_FALSE(log_.append(log::test::idempotent(7, 0, 0, 3)).error);
    response_.logStartOffset = 3;
    response_.highWatermark = 3;
  }
  FollowResult apply(std::int32_t leaderEpoch, bool hasMatched) {
    return follow(*log_.log, leaderEpoch, hasMatched, response_, 0).value();
  }
  bool knowsProducer() { return log_->producers().all().contains(7); }

  klamm::test::MemoryDisk disk_;
  log::test::LogUnderTest log_{disk_};
  protocol::FetchResponse::PartitionData response_;
};

TEST_F(FollowerAtLogStart, ForgetsProducersThatANewLeaderCannotConfirm) {
  EXPECT_EQ(apply(1, /*hasMatched=*/false), FollowResult::Truncated);
  EXPECT_FALSE(knowsProducer());
  EXPECT_EQ(log_->logEndOffset(), 3);
  EXPECT_EQ(apply(1, /*hasMatched=*/false), FollowResult::Appended) << "the log should be truncated only once";
}

TEST_F(FollowerAtLogStart, KeepsProducersIfItsLogMatchedBeforeTheDeletion) {
  EXPECT_EQ(apply(1, /*hasMatched=*/true), FollowResult::Appended);
  EXPECT_TRUE(knowsProducer());
}

TEST_F(FollowerAtLogStart, KeepsProducersIfItsLastRecordCameFromThisLeader) {
  EXPECT_EQ(apply(0, /*hasMatched=*/false), FollowResult::Appended);
  EXPECT_TRUE(knowsProducer());
}

TEST_F(FollowerAtLogStart, AdoptsTheLogStartEvenIfItsDiskIsFull) {
  response_.records = BufferChain(log::test::keyed("a=1", {.baseOffset = 3, .partitionLeaderEpoch = 0}));
  disk_.setSpace(0);
  EXPECT_EQ(follow(*log_.log, 0, /*hasMatched=*/true, response_, 0).error().code(), ErrorCode::KafkaStorageError);
  EXPECT_EQ(log_->logStartOffset(), 3);
}

TEST_F(FollowerAtLogStart, StartsOverOnlyIfTheTruncatedRecordsMayHaveReplacedOthers) {
  log_->setConfig(log::test::compacted());
  for (const char* batch : {"a=1", "a=2"}) {
    log::test::store(*log_.log, log::test::keyed(batch));
    ASSERT_TRUE(log_->roll(0));
  }
  (void)log_->planCleaning(4, /*isFullyReplicated=*/true, 0);
  response_.logStartOffset = 0;
  response_.divergingEpoch.epoch = 0;
  for (const auto& [end, kept] : {std::pair(4, 4), std::pair(3, 0)}) {
    response_.divergingEpoch.endOffset = end;
    EXPECT_EQ(apply(1, /*hasMatched=*/false), FollowResult::Truncated);
    EXPECT_EQ(log_->logEndOffset(), kept);
  }
}

/// The leader's next batch is at offset 5.
class FollowerAtGap : public FollowerAtLogStart {
 protected:
  FollowResult fetch(std::int64_t deletionsGoneBelow, bool mayMissDeletions = true) {
    response_.logStartOffset = 0;
    response_.highWatermark = 9;
    response_.snapshotId.endOffset = deletionsGoneBelow;
    response_.records = BufferChain(log::test::keyed("a=1", {.baseOffset = 5, .partitionLeaderEpoch = 0}));
    return follow(*log_.log, 0, /*hasMatched=*/true, response_, 0, mayMissDeletions).value();
  }
};

TEST_F(FollowerAtGap, KeepsItsLogIfItHasEveryDeletionThatIsGone) {
  EXPECT_EQ(fetch(3), FollowResult::Postponed) << "a crash must not forget that the log has gaps";
  EXPECT_EQ(fetch(3), FollowResult::Appended);
  EXPECT_EQ(log_->compactionHistory().replacedBelow, 9);
  EXPECT_EQ(log_->compactionHistory().deletionsGoneBelow, 0);
}

TEST_F(FollowerAtGap, AnyGapMayHideADeletionIfItLeadsWithoutTheRecordsThatCausedTheGap) {
  ASSERT_EQ(fetch(0), FollowResult::Postponed);
  ASSERT_EQ(fetch(0), FollowResult::Appended);
  ASSERT_TRUE(log_->startLeaderEpoch(1));
  EXPECT_EQ(log_->compactionHistory().deletionsGoneBelow, 6);
}

TEST_F(FollowerAtGap, StartsOverIfItLacksOne) { EXPECT_EQ(fetch(4), FollowResult::Emptied); }

TEST_F(FollowerAtGap, StartsOverIfTheLeaderDoesNotSay) { EXPECT_EQ(fetch(-1), FollowResult::Emptied); }

TEST_F(FollowerAtGap, AFreshCopyNotesTheMissingDeletionsBeforeItAppends) {
  EXPECT_EQ(fetch(4, /*mayMissDeletions=*/false), FollowResult::Postponed);
  EXPECT_EQ(log_->logEndOffset(), 3);
  EXPECT_EQ(log_->compactionHistory().deletionsGoneBelow, 4);
  EXPECT_EQ(fetch(4, /*mayMissDeletions=*/false), FollowResult::Appended);
}

TEST_F(FollowerAtLogStart, RejectsImpossibleOffsetsFromTheLeader) {
  const auto expectRejected = [this](const protocol::FetchResponse::PartitionData& response) {
    EXPECT_FALSE(follow(*log_.log, 0, /*hasMatched=*/true, response, 0));
    EXPECT_EQ(log_->logStartOffset(), 0);
    EXPECT_EQ(log_->logEndOffset(), 3);
  };
  protocol::FetchResponse::PartitionData response;
  response.errorCode = ErrorCode::OffsetOutOfRange;
  response.logStartOffset = INT64_MAX;
  expectRejected(response);
  for (const std::int64_t end : {-5, 4}) {
    response = {};
    response.divergingEpoch.epoch = 7;
    response.divergingEpoch.endOffset = end;
    expectRejected(response);
  }
  using Offsets = std::pair<std::int64_t, std::int32_t>;
  for (const auto& [base, delta] : {Offsets{INT64_MAX, 1}, Offsets{3, -3}}) {
    const Buffer batch = log::test::batchOf({});
    std::vector<std::byte> bytes(batch.view().begin(), batch.view().end());
    record::BatchHeader header = record::BatchHeader::parse(batch).value();
    header.baseOffset = base;
    header.lastOffsetDelta = delta;
    header.partitionLeaderEpoch = 0;
    header.store(bytes.data());
    header.crc = record::computeCrc(bytes);
    header.store(bytes.data());
    response = {};
    response.records = BufferChain(Buffer::adopt(std::move(bytes)));
    expectRejected(response);
  }
}

TEST_F(FollowerAtLogStart, FollowsAJumpThatNoIndexCanSpan) {
  constexpr std::int64_t kJump = std::int64_t{1} << 32;
  const Buffer batch = log::test::batchOf({});
  std::vector<std::byte> bytes(batch.view().begin(), batch.view().end());
  record::BatchHeader header = record::BatchHeader::parse(batch).value();
  header.baseOffset = kJump;
  header.partitionLeaderEpoch = 0;
  header.store(bytes.data());
  protocol::FetchResponse::PartitionData response;
  response.records = BufferChain(Buffer::adopt(std::move(bytes)));
  EXPECT_EQ(follow(*log_.log, 0, /*hasMatched=*/true, response, 0), FollowResult::Appended);
  EXPECT_EQ(log_->logEndOffset(), header.nextOffset());
  EXPECT_TRUE(disk_.has(formatted("{}/{:020}.log", log_->directory(), kJump)));
}

TEST_F(FollowerAtLogStart, KeepsItsOffsetsInOrderWhateverTheLeaderReports) {
  response_.logStartOffset = INT64_MAX;
  response_.highWatermark = INT64_MAX;
  ASSERT_EQ(apply(0, /*hasMatched=*/true), FollowResult::Appended);
  response_.logStartOffset = INT64_MIN;
  response_.highWatermark = INT64_MIN;
  ASSERT_EQ(apply(0, /*hasMatched=*/true), FollowResult::Appended);
  EXPECT_EQ(log_->logStartOffset(), 3);
  EXPECT_EQ(log_->highWatermark(), 3);
  response_.divergingEpoch.epoch = 0;
  response_.divergingEpoch.endOffset = 1;
  ASSERT_EQ(apply(0, /*hasMatched=*/true), FollowResult::Truncated);
  EXPECT_EQ(log_->logStartOffset(), 0);
  EXPECT_EQ(log_->logEndOffset(), 0);
}

TEST_F(FollowerAtLogStart, AnOldSnapshotDoesNotRestoreForgottenProducers) {
  ASSERT_TRUE(log_->close());
  log_.log = log::test::LogUnderTest(disk_, {}, /*clean=*/true).log;
  ASSERT_TRUE(knowsProducer());
  ASSERT_EQ(apply(1, /*hasMatched=*/false), FollowResult::Truncated);
  log_.log = log::test::LogUnderTest(disk_).log;
  EXPECT_FALSE(knowsProducer());
}

}  // namespace
}  // namespace klamm::broker
