// Sessions skip idle partitions. These tests check that no change and no sign of life gets lost that way.

#include "replica/fetch_service.h"

#include "unit/coordinator/test_topics.h"
#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

using coordinator::TestTopics;
using testing::IsEmpty;

class IdlePartitions : public ReplicaManagerTest {
 protected:
  static constexpr std::int32_t kCount = 150;  // more than a waiting fetch reads in place
  static constexpr Millis kMaxLag{2'000};
  using Offsets = std::map<std::int32_t, std::int64_t>;

  IdlePartitions() {
    topics_.add("orders", 1, kCount);
    for (std::int32_t i = 0; i < kCount; ++i) assign(i, {1, 2});
    Offsets all;
    for (std::int32_t i = 0; i < kCount; ++i) all[i] = 0;
    poll(all);
    poll();
  }
  void assign(std::int32_t index, std::vector<std::int32_t> isr, std::int32_t leaderEpoch = 0) {
    const TopicPartition name{"orders", index};
    ++partitionEpoch_;
    ASSERT_TRUE(manager_->apply({.partition = name,
                                 .topicId = TestTopics::idOf(1),
                                 .leader = 1,
                                 .leaderEpoch = leaderEpoch,
                                 .partitionEpoch = partitionEpoch_,
                                 .replicas = {1, 2},
                                 .isr = isr},
                                {}));
  }
  void write(std::int32_t index) {
    manager_->append({"orders", index}, batchOf({.records = 1}), {.requiredAcks = 1}, [](const log::AppendResult&) {});
  }
  /// Sends the session's next request, which lists these partitions.
  void send(const Offsets& listed = {}, std::vector<std::int32_t> forgotten = {}) {
    protocol::FetchRequest request;
    request.sessionId = sessionId_;
    request.sessionEpoch = sessionEpoch_++;
    request.topics.emplace_back().topicId = TestTopics::idOf(1);
    request.forgottenTopicsData.emplace_back().topicId = TestTopics::idOf(1);
    request.forgottenTopicsData[0].partitions = std::move(forgotten);
    for (const auto& [index, offset] : listed) {
      auto& position = request.topics[0].partitions.emplace_back();
      position.partition = index;
      position.fetchOffset = offset;
      position.currentLeaderEpoch = 0;
      position.logStartOffset = 0;
      position.partitionMaxBytes = 1000;
    }
    examined_ = 0;
    response_.reset();
    const auto mayRead = [this](std::string_view) {
      ++examined_;
      return true;
    };
    service_.fetch({.request = request,
                    .version = 17,
                    .params = params_,
                    .image = topics_.image(),
                    .mayRead = mayRead,
                    .onWaiting = [](Purgatory::Id) {}},
                   [this](FetchResult result) {
                     sessionId_ = result.session.sessionId;
                     response_ = std::move(result.partitions);
                   });
    loop_.runPosted();
  }
  /// Sends a request and lets its wait end.
  void poll(const Offsets& listed = {}, std::vector<std::int32_t> forgotten = {}) {
    send(listed, std::move(forgotten));
    loop_.advance(params_.maxWait);
  }
  /// Returns the partitions of the response, without advancing time.
  std::vector<std::int32_t> returned() {
    loop_.runPosted();
    std::vector<std::int32_t> indexes;
    for (const FetchedPartition& fetched : response_.value()) indexes.push_back(fetched.wanted.partition.partition);
    return indexes;
  }
  bool proposesIsr(std::int32_t index) {
    for (TopicPartition cursor; manager_->dropLaggingFollowers(kMaxLag, /*liveBrokers=*/{1, 2}, cursor);) {
    }
    return manager_->find({"orders", index})->inSync().proposal().has_value();
  }

  TestTopics topics_;
  TimeSlicer slicer_{loop_};
  FetchService service_{*manager_, 10, loop_, slicer_, *random_};
  FetchParams params_{.replicaId = 2, .replicaEpoch = 5, .mayJoinIsr = true};
  std::int32_t partitionEpoch_ = 0;
  std::int32_t sessionId_ = 0;
  std::int32_t sessionEpoch_ = 0;
  int examined_ = 0;  ///< partitions that the last request looked at
  std::optional<std::vector<FetchedPartition>> response_;
};

TEST_F(IdlePartitions, AReplicatedWriteExaminesOnlyItsPartition) {
  send();
  EXPECT_FALSE(response_) << "the fetch should wait, though it has nothing to read";
  write(7);
  EXPECT_THAT(returned(), ElementsAre(7));
  EXPECT_EQ(examined_, 1);
  poll({{7, 1}});
  ASSERT_THAT(returned(), ElementsAre(7));
  EXPECT_EQ(response_->front().highWatermark, 1);
  EXPECT_EQ(examined_, 1);
  poll();
  EXPECT_THAT(returned(), IsEmpty());
  EXPECT_EQ(examined_, 0);
}

TEST_F(IdlePartitions, AConsumerWakesOnlyWhenItsMinBytesAreCommitted) {
  params_ = {.minBytes = static_cast<std::int32_t>(batchOf({.records = 1}).size()) + 1};
  poll();
  send();
  write(3);
  write(9);
  assign(3, {1});
  loop_.runPosted();
  EXPECT_FALSE(response_);
  assign(9, {1});
  EXPECT_THAT(returned(), ElementsAre(3, 9));
  EXPECT_EQ(examined_, 2);
}

TEST_F(IdlePartitions, AFollowerIsCaughtUpUntilItsLastFetch) {
  for (int i = 0; i < 10; ++i) poll();
  write(1);
  EXPECT_FALSE(proposesIsr(1));
  loop_.advance(kMaxLag);
  write(2);
  EXPECT_TRUE(proposesIsr(2));
}

TEST_F(IdlePartitions, AFetchSaysNothingAboutAForgottenPartition) {
  for (int i = 0; i < 10; ++i) poll();
  poll({}, {1, 2});
  write(1);
  EXPECT_FALSE(proposesIsr(1));
  for (int i = 0; i < 4; ++i) poll();
  write(2);
  EXPECT_TRUE(proposesIsr(2));
}

TEST_F(IdlePartitions, AFollowerRejoinsTheIsrWithoutListingThePartition) {
  assign(4, {1});
  params_.mayJoinIsr = false;
  poll();
  EXPECT_FALSE(proposesIsr(4));
  params_.mayJoinIsr = true;
  poll();
  EXPECT_TRUE(proposesIsr(4));
}

TEST_F(IdlePartitions, ANewLogStartOffsetEndsTheWait) {
  write(5);
  poll();
  poll({{5, 1}});
  send();
  ASSERT_TRUE(manager_->deleteRecords({"orders", 5}, 1));
  ASSERT_THAT(returned(), ElementsAre(5));
  EXPECT_EQ(response_->front().logStartOffset, 1);
}

TEST_F(IdlePartitions, ErrorsEndTheWait) {
  const auto errorAfter = [this](std::int32_t index, const std::function<void()>& change) {
    send({}, {index - 1});
    change();
    EXPECT_THAT(returned(), ElementsAre(index));
    return response_->at(0).error;
  };
  EXPECT_EQ(errorAfter(1, [this] { assign(1, {1, 2}, 1); }), ErrorCode::FencedLeaderEpoch);
  EXPECT_EQ(errorAfter(2, [this] { manager_->takeOffline({{"orders", 2}}); }), ErrorCode::KafkaStorageError);
  EXPECT_EQ(errorAfter(3, [this] { (void)manager_->remove({"orders", 3}); }), ErrorCode::UnknownTopicOrPartition);
}

TEST_F(IdlePartitions, AReplacedProcessIsRejectedInEveryPartition) {
  params_.isOtherProcess = true;
  send();
  EXPECT_EQ(returned().size(), kCount);
}

TEST_F(IdlePartitions, PartitionsThatDidNotFitComeBeforeABusyOne) {
  params_.maxBytes = 1;
  for (const std::int32_t index : {1, 2, 3}) write(index);
  for (const std::int32_t index : {1, 2, 3}) {
    send();
    EXPECT_THAT(returned(), ElementsAre(index));
  }
}

TEST_F(IdlePartitions, AnUnreportedChangeIsOnlyLate) {
  const log::AppendOptions now{.nowMillis = loop_.clock().wallMillis()};
  ASSERT_FALSE(manager_->find({"orders", 6})->append(batchOf({.records = 1}), 1, now).error);
  loop_.advance(FetchSessions::kRereadInterval);
  send();
  EXPECT_THAT(returned(), ElementsAre(6));
}

}  // namespace
}  // namespace klamm::broker
