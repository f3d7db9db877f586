#include "coordinator/transaction/transaction_shard.h"

#include "support/fixtures/state_chart.h"
#include "unit/coordinator/group_fixture.h"

namespace klamm::broker::coordinator {
namespace {

class TransactionShardTest : public ::testing::Test {
 protected:
  TransactionShardTest() {
    config_.newProducerId = [this] {
      const std::int64_t id = nextId_++;
      return std::optional(id);
    };
    runtime_.onEffect([this](PreparedTransaction prepared) { prepared_.push_back(std::move(prepared.transaction)); });
    moveCoordinator();
  }
  /// Moves the shard to another broker.
  void moveCoordinator() {
    runtime_.resign();
    runtime_.elect();
    while (runtime_.load()) {
    }
  }
  void advance(Millis by) {
    clock_.advance(by);
    runtime_.runTimers();
  }
  Call<TransactionResponse> send(const auto& handler) {
    Call<TransactionResponse> call;
    runtime_.run([&](TransactionShard& shard, Moment now) {
      TransactionShard::ShardResult result;
      result.reply(call.callback(), handler(shard, now, result));
      return result;
    });
    return call;
  }
  Call<TransactionResponse> initProducer(ProducerIdentity producer = {}) {
    return send([&](auto& shard, Moment now, auto& result) {
      return shard.initProducer({"t", producer}, 60'000, now, result);
    });
  }
  Call<TransactionResponse> addPartition(ProducerIdentity producer, std::int32_t partition = 0) {
    return send([&](auto& shard, Moment now, auto& result) {
      return shard.addPartitions({"t", producer, isV2_}, PartitionSet{TopicPartition{"orders", partition}}, now,
                                 result);
    });
  }
  Call<TransactionResponse> endTransaction(ProducerIdentity producer, bool isCommit) {
    return send([&](auto& shard, Moment now, auto& result) {
      return shard.endTransaction({"t", producer, isV2_}, isCommit, now, result);
    });
  }
  Call<TransactionResponse> commitTransaction(ProducerIdentity producer) {
    return endTransaction(producer, /*isCommit=*/true);
  }
  Call<TransactionResponse> abortTransaction(ProducerIdentity producer) {
    return endTransaction(producer, /*isCommit=*/false);
  }
  ProducerIdentity beginTransaction() {
    const ProducerIdentity producer = initProducer()->producer;
    EXPECT_EQ(addPartition(producer)->error, ErrorCode::None);
    return producer;
  }
  void confirmMarkers() {
    runtime_.run([](TransactionShard& shard, Moment now) { return shard.onMarkersWritten("t", now); });
  }
  TransactionState state() { return runtime_.shard().find("t")->state; }

  bool isV2_ = true;
  std::int64_t nextId_ = 100;
  std::vector<Transaction> prepared_;
  TransactionConfig config_;
  test::ManualClock clock_;
  test::MemoryPartitionWriter writer_;
  ShardRuntime<TransactionShard> runtime_{0, writer_, config_, clock_, systemRandom(), Log()};
};

TEST_F(TransactionShardTest, TheChartMatchesTheTable) {
  EXPECT_TRUE(test::chartMatches(kTransactionStates, "broker-ref/src/coordinator/transaction/transaction_records.h"));
}

TEST_F(TransactionShardTest, TheNextTransactionWaitsForTheMarkers) {
  const ProducerIdentity first = beginTransaction();
  const ProducerIdentity next = commitTransaction(first)->producer;
  EXPECT_EQ(addPartition(next)->error, ErrorCode::ConcurrentTransactions);
  confirmMarkers();
  EXPECT_EQ(addPartition(next)->error, ErrorCode::None);
  EXPECT_EQ(commitTransaction(first)->error, ErrorCode::ProducerFenced);
}

TEST_F(TransactionShardTest, ARetriedEndTxnIsRecognizedAfterFailoverEvenAtTheMaximumEpoch) {
  for (const std::int16_t epoch : {std::int16_t{5}, kLastProducerEpoch}) {
    const ProducerIdentity sent{7, epoch};
    runtime_.shard().replay({"t", Transaction{.producer = sent, .timeoutMs = 60'000}});
    addPartition(sent);
    const ProducerIdentity next = commitTransaction(sent)->producer;
    EXPECT_EQ(next, epoch == 5 ? (ProducerIdentity{7, 6}) : (ProducerIdentity{100, 0}));
    prepared_.clear();
    moveCoordinator();
    ASSERT_EQ(prepared_.size(), 1U);
    EXPECT_EQ(prepared_[0].producer, (ProducerIdentity{7, static_cast<std::int16_t>(epoch + 1)}));
    EXPECT_EQ(commitTransaction(sent)->error, ErrorCode::ConcurrentTransactions);
    confirmMarkers();
    moveCoordinator();
    EXPECT_EQ(commitTransaction(sent)->producer, next);
    EXPECT_EQ(abortTransaction(sent)->error, ErrorCode::InvalidTxnState);
    EXPECT_EQ(abortTransaction(next)->producer.epoch, next.epoch + 1);
  }
}

TEST_F(TransactionShardTest, ANegativeProducerIdCannotReviveAFencedProducer) {
  const ProducerIdentity fenced = initProducer()->producer;
  initProducer();
  EXPECT_EQ(initProducer({-5, fenced.epoch})->error, ErrorCode::ProducerFenced);
  EXPECT_EQ(initProducer(fenced)->error, ErrorCode::ProducerFenced);
}

TEST_F(TransactionShardTest, AbortingAtTheLargestStoredEpochDoesNotOverflow) {
  for (const std::int16_t level : {std::int16_t{1}, std::int16_t{2}}) {
    config_.featureLevel = level;
    runtime_.shard().replay(
        {"t", Transaction{.producer = {7, INT16_MAX}, .timeoutMs = 60'000, .state = TransactionState::Ongoing}});
    EXPECT_EQ(initProducer()->error, ErrorCode::ConcurrentTransactions);
    EXPECT_EQ(prepared_.back().producer, (ProducerIdentity{7, INT16_MAX}));
    confirmMarkers();
    EXPECT_GE(initProducer()->producer.id, 100);
  }
}

TEST_F(TransactionShardTest, MarkersWaitForTheCommitEvenIfTheReplyDoesNot) {
  const ProducerIdentity producer = beginTransaction();
  writer_.autoCommit = false;
  const auto reply = commitTransaction(producer);
  advance(config_.commitTimeout);
  EXPECT_EQ(reply->error, ErrorCode::CoordinatorNotAvailable);
  moveCoordinator();
  advance(Millis(100'000));
  EXPECT_TRUE(prepared_.empty());
  writer_.commitAll();
  EXPECT_EQ(prepared_.size(), 1U);
}

TEST_F(TransactionShardTest, AfterATimeoutV2AbortsAndContinuesButV1IsFenced) {
  for (const bool isV2 : {true, false}) {
    isV2_ = isV2;
    config_.featureLevel = isV2 ? 2 : 0;
    const ProducerIdentity producer = beginTransaction();
    advance(Millis(59'999));
    moveCoordinator();
    EXPECT_EQ(state(), TransactionState::Ongoing);
    advance(Millis(10'001));
    EXPECT_EQ(state(), TransactionState::PrepareAbort);
    confirmMarkers();
    EXPECT_EQ(abortTransaction(producer)->error, isV2 ? ErrorCode::None : ErrorCode::ProducerFenced);
  }
}

TEST_F(TransactionShardTest, ANewProducerAbortsTheOpenTransactionAndFencesTheOldProducer) {
  const ProducerIdentity old = beginTransaction();
  EXPECT_EQ(initProducer()->error, ErrorCode::ConcurrentTransactions);
  confirmMarkers();
  EXPECT_EQ(abortTransaction(old)->error, ErrorCode::ProducerFenced);
  EXPECT_EQ(initProducer(old)->error, ErrorCode::ProducerFenced);
  beginTransaction();
  EXPECT_EQ(initProducer(old)->error, ErrorCode::ProducerFenced);
  EXPECT_EQ(state(), TransactionState::Ongoing);
}

TEST_F(TransactionShardTest, AFencedV2ProducerCannotTakeTheEpochOfItsV1Successor) {
  const ProducerIdentity old = initProducer()->producer;
  isV2_ = false;
  EXPECT_EQ(abortTransaction(beginTransaction())->error, ErrorCode::None);
  confirmMarkers();
  isV2_ = true;
  EXPECT_EQ(abortTransaction(old)->error, ErrorCode::ProducerFenced);
}

TEST_F(TransactionShardTest, ATransactionAtTheSizeLimitCanStillTimeOut) {
  isV2_ = false;
  config_.featureLevel = 2;
  writer_.maxBytes = 300;
  const ProducerIdentity producer = beginTransaction();
  for (std::int32_t number = 1; addPartition(producer, number)->error == ErrorCode::None; ++number)
    ASSERT_LT(number, 100);
  advance(Millis(70'000));
  EXPECT_EQ(state(), TransactionState::PrepareAbort);
}

TEST_F(TransactionShardTest, AddingAPartitionDoesNotRestartTheTimeout) {
  const ProducerIdentity producer = beginTransaction();
  advance(Millis(50'000));
  EXPECT_EQ(addPartition(producer, 1)->error, ErrorCode::None);
  advance(Millis(20'000));
  EXPECT_EQ(state(), TransactionState::PrepareAbort);
}

TEST_F(TransactionShardTest, ARetriedInitBumpsTheEpochOnlyOnce) {
  const ProducerIdentity first = initProducer()->producer;
  EXPECT_EQ(initProducer(first)->producer.epoch, 1);
  EXPECT_EQ(initProducer(first)->producer.epoch, 1);
}

TEST_F(TransactionShardTest, RejectedWritesAreRetriedAndAnIdleIdExpires) {
  const ProducerIdentity producer = beginTransaction();
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(commitTransaction(producer)->error, ErrorCode::CoordinatorNotAvailable);
  advance(Millis(70'000));
  EXPECT_TRUE(prepared_.empty());
  writer_.refuseWith.reset();
  advance(Millis(10'000));
  EXPECT_EQ(state(), TransactionState::PrepareAbort);
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  confirmMarkers();
  writer_.refuseWith.reset();
  advance(Millis(1'000));
  EXPECT_EQ(state(), TransactionState::CompleteAbort);
  advance(config_.idExpiration + config_.expirationCheckInterval);
  moveCoordinator();
  EXPECT_EQ(addPartition(producer)->error, ErrorCode::InvalidProducerIdMapping);
}

TEST(PendingOffsets, TheLaterRecordWins) {
  const auto offset = [](std::int64_t value) {
    return OffsetRecord{.group = "g", .topic = "t", .partition = 0, .value = OffsetAndMetadata{value}};
  };
  PendingOffsets pending;
  pending.add(offset(10), 1);
  pending.supersede(offset(20));
  EXPECT_TRUE(pending.has("g", "t", 0));
  EXPECT_TRUE(pending.end(1, /*isCommit=*/true).empty());
  for (const std::int64_t producer : {2, 3, 4}) pending.add(offset(producer * 100), producer);
  EXPECT_TRUE(pending.end(4, /*isCommit=*/false).empty());
  EXPECT_EQ(pending.end(3, /*isCommit=*/true), std::vector{offset(300)});
  EXPECT_TRUE(pending.end(2, /*isCommit=*/true).empty());
  EXPECT_FALSE(pending.has("g"));
}

}  // namespace
}  // namespace klamm::broker::coordinator
