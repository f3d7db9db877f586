#include "coordinator/transaction/transaction_shard.h"

#include "support/fixtures/state_chart.h"
#include "unit/coordinator/group_fixture.h"

namespace klamm::broker::coordinator {
namespace {

class TransactionShardTest : public ::testing::Test {
 protected:
  TransactionShardTest() {
    config_.newProducerId = [this] { return std::optional(nextId_++); };
    runtime_.onEffect([this](PreparedTransaction order) { prepared_.push_back(std::move(order.transaction)); });
    move();
  }
  /// Moves the shard to another broker.
  void move() {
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
  Call<TransactionResponse> init(ProducerIdentity producer = {}) {
    return send([&](auto& shard, Moment now, auto& result) {
      return shard.initProducer({"t", producer}, 60'000, now, result);
    });
  }
  Call<TransactionResponse> add(ProducerIdentity producer, std::int32_t partition = 0) {
    return send([&](auto& shard, Moment now, auto& result) {
      return shard.addPartitions({"t", producer, isV2_}, PartitionSet{TopicPartition{"orders", partition}}, now,
                                 result);
    });
  }
  Call<TransactionResponse> end(ProducerIdentity producer, bool isCommit) {
    return send([&](auto& shard, Moment now, auto& result) {
      return shard.endTransaction({"t", producer, isV2_}, isCommit, now, result);
    });
  }
  ProducerIdentity begin() {
    const ProducerIdentity producer = init()->producer;
    EXPECT_EQ(add(producer)->error, ErrorCode::None);
    return producer;
  }
  void markersWritten() {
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
  const ProducerIdentity first = begin();
  const ProducerIdentity next = end(first, true)->producer;
  EXPECT_EQ(add(next)->error, ErrorCode::ConcurrentTransactions);
  markersWritten();
  EXPECT_EQ(add(next)->error, ErrorCode::None);
  EXPECT_EQ(end(first, true)->error, ErrorCode::ProducerFenced);
}

TEST_F(TransactionShardTest, ARetriedEndTxnIsRecognizedAfterFailoverEvenAtTheMaximumEpoch) {
  for (const std::int16_t epoch : {std::int16_t{5}, kLastProducerEpoch}) {
    const ProducerIdentity sent{7, epoch};
    runtime_.shard().replay({"t", Transaction{.producer = sent, .timeoutMs = 60'000}});
    add(sent);
    const ProducerIdentity next = end(sent, true)->producer;
    EXPECT_EQ(next, epoch == 5 ? (ProducerIdentity{7, 6}) : (ProducerIdentity{100, 0}));
    prepared_.clear();
    move();
    ASSERT_EQ(prepared_.size(), 1U);
    EXPECT_EQ(prepared_[0].producer, (ProducerIdentity{7, static_cast<std::int16_t>(epoch + 1)}));
    EXPECT_EQ(end(sent, true)->error, ErrorCode::ConcurrentTransactions);
    markersWritten();
    move();
    EXPECT_EQ(end(sent, true)->producer, next);
    EXPECT_EQ(end(sent, false)->error, ErrorCode::InvalidTxnState);
    EXPECT_EQ(end(next, false)->producer.epoch, next.epoch + 1);
  }
}

TEST_F(TransactionShardTest, ANegativeProducerIdCannotReviveAFencedProducer) {
  const ProducerIdentity fenced = init()->producer;
  init();
  EXPECT_EQ(init({-5, fenced.epoch})->error, ErrorCode::ProducerFenced);
  EXPECT_EQ(init(fenced)->error, ErrorCode::ProducerFenced);
}

TEST_F(TransactionShardTest, AbortingAtTheLargestStoredEpochDoesNotOverflow) {
  for (const std::int16_t level : {std::int16_t{1}, std::int16_t{2}}) {
    config_.featureLevel = level;
    runtime_.shard().replay(
        {"t", Transaction{.producer = {7, INT16_MAX}, .timeoutMs = 60'000, .state = TransactionState::Ongoing}});
    EXPECT_EQ(init()->error, ErrorCode::ConcurrentTransactions);
    EXPECT_EQ(prepared_.back().producer, (ProducerIdentity{7, INT16_MAX}));
    markersWritten();
    EXPECT_GE(init()->producer.id, 100);
  }
}

TEST_F(TransactionShardTest, MarkersWaitForTheCommitEvenIfTheReplyDoesNot) {
  const ProducerIdentity producer = begin();
  writer_.autoCommit = false;
  const auto reply = end(producer, true);
  advance(config_.commitTimeout);
  EXPECT_EQ(reply->error, ErrorCode::CoordinatorNotAvailable);
  move();
  advance(Millis(100'000));
  EXPECT_TRUE(prepared_.empty());
  writer_.commitAll();
  EXPECT_EQ(prepared_.size(), 1U);
}

TEST_F(TransactionShardTest, AfterATimeoutV2AbortsAndContinuesButV1IsFenced) {
  for (const bool isV2 : {true, false}) {
    isV2_ = isV2;
    config_.featureLevel = isV2 ? 2 : 0;
    const ProducerIdentity producer = begin();
    advance(Millis(59'999));
    move();
    EXPECT_EQ(state(), TransactionState::Ongoing);
    advance(Millis(10'001));
    EXPECT_EQ(state(), TransactionState::PrepareAbort);
    markersWritten();
    EXPECT_EQ(end(producer, false)->error, isV2 ? ErrorCode::None : ErrorCode::ProducerFenced);
  }
}

TEST_F(TransactionShardTest, ANewProducerAbortsTheOpenTransactionAndFencesTheOldProducer) {
  const ProducerIdentity old = begin();
  EXPECT_EQ(init()->error, ErrorCode::ConcurrentTransactions);
  markersWritten();
  EXPECT_EQ(end(old, false)->error, ErrorCode::ProducerFenced);
  EXPECT_EQ(init(old)->error, ErrorCode::ProducerFenced);
  begin();
  EXPECT_EQ(init(old)->error, ErrorCode::ProducerFenced);
  EXPECT_EQ(state(), TransactionState::Ongoing);
}

TEST_F(TransactionShardTest, AFencedV2ProducerCannotTakeTheEpochOfItsV1Successor) {
  const ProducerIdentity old = init()->producer;
  isV2_ = false;
  EXPECT_EQ(end(begin(), false)->error, ErrorCode::None);
  markersWritten();
  isV2_ = true;
  EXPECT_EQ(end(old, false)->error, ErrorCode::ProducerFenced);
}

TEST_F(TransactionShardTest, ATransactionAtTheSizeLimitCanStillTimeOut) {
  isV2_ = false;
  config_.featureLevel = 2;
  writer_.maxBytes = 300;
  const ProducerIdentity producer = begin();
  for (std::int32_t number = 1; add(producer, number)->error == ErrorCode::None; ++number) ASSERT_LT(number, 100);
  advance(Millis(70'000));
  EXPECT_EQ(state(), TransactionState::PrepareAbort);
}

TEST_F(TransactionShardTest, AddingAPartitionDoesNotRestartTheTimeout) {
  const ProducerIdentity producer = begin();
  advance(Millis(50'000));
  EXPECT_EQ(add(producer, 1)->error, ErrorCode::None);
  advance(Millis(20'000));
  EXPECT_EQ(state(), TransactionState::PrepareAbort);
}

TEST_F(TransactionShardTest, ARetriedInitBumpsTheEpochOnlyOnce) {
  const ProducerIdentity first = init()->producer;
  EXPECT_EQ(init(first)->producer.epoch, 1);
  EXPECT_EQ(init(first)->producer.epoch, 1);
}

TEST_F(TransactionShardTest, RejectedWritesAreRetriedAndAnIdleIdExpires) {
  const ProducerIdentity producer = begin();
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(end(producer, true)->error, ErrorCode::CoordinatorNotAvailable);
  advance(Millis(70'000));
  EXPECT_TRUE(prepared_.empty());
  writer_.refuseWith.reset();
  advance(Millis(10'000));
  EXPECT_EQ(state(), TransactionState::PrepareAbort);
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  markersWritten();
  writer_.refuseWith.reset();
  advance(Millis(1'000));
  EXPECT_EQ(state(), TransactionState::CompleteAbort);
  advance(config_.idExpiration + config_.expirationCheckInterval);
  move();
  EXPECT_EQ(add(producer)->error, ErrorCode::InvalidProducerIdMapping);
}

TEST(PendingOffsets, TheLaterRecordWins) {
  const auto offset = [](std::int64_t value) { return OffsetRecord{"g", "t", 0, OffsetAndMetadata{value}}; };
  PendingOffsets pending;
  pending.add(offset(10), 1);
  pending.supersede(offset(20));
  EXPECT_TRUE(pending.has("g", "t", 0));
  EXPECT_TRUE(pending.end(1, true).empty());
  for (const std::int64_t producer : {2, 3, 4}) pending.add(offset(producer * 100), producer);
  EXPECT_TRUE(pending.end(4, false).empty());
  EXPECT_EQ(pending.end(3, true), std::vector{offset(300)});
  EXPECT_TRUE(pending.end(2, true).empty());
  EXPECT_FALSE(pending.has("g"));
}

}  // namespace
}  // namespace klamm::broker::coordinator
