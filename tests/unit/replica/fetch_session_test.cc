#include "replica/fetch_session.h"

#include <gmock/gmock.h>

namespace klamm::broker {
namespace {

using Kind = FetchContext::Kind;
using testing::ElementsAre;

constexpr TimePoint at(int seconds) { return TimePoint(std::chrono::seconds(seconds)); }

protocol::FetchRequest request(std::int32_t id, std::int32_t epoch,
                               const std::vector<std::pair<std::int32_t, std::int64_t>>& partitions) {
  protocol::FetchRequest fetch;
  fetch.sessionId = id;
  fetch.sessionEpoch = epoch;
  if (!partitions.empty()) fetch.topics.emplace_back().topic = "orders";
  for (const auto& [partition, offset] : partitions) {
    auto& requested = fetch.topics.back().partitions.emplace_back();
    requested.partition = partition;
    requested.fetchOffset = offset;
    requested.partitionMaxBytes = 1000;
  }
  return fetch;
}

class FetchSessionTest : public testing::Test {
 protected:
  struct Finished : SessionOutcome {
    std::vector<bool> included = {};
  };
  Finished finish(FetchContext context, const std::vector<PartitionOutcome>& responses, TimePoint now) {
    Finished result{sessions_.finish(context, now)};
    for (std::size_t i = 0; i < responses.size() && result.error == ErrorCode::None; ++i)
      result.included.push_back(sessions_.report(context, context.partitions[i].key, responses[i]));
    return result;
  }
  /// Runs a full fetch of these partitions and returns its session id.
  std::int32_t open(const std::vector<std::pair<std::int32_t, std::int64_t>>& partitions, int seconds = 0) {
    const FetchContext context = sessions_.begin(request(0, 0, partitions), /*usesTopicIds=*/false, at(seconds));
    EXPECT_EQ(context.kind, Kind::Full);
    return finish(context, std::vector<PartitionOutcome>(context.partitions.size(), quiet_), at(seconds)).sessionId;
  }
  static std::vector<std::int32_t> numbers(const FetchContext& context) {
    std::vector<std::int32_t> all;
    for (const SessionPartition& partition : context.partitions) all.push_back(partition.key.partition);
    return all;
  }
  std::unique_ptr<Random> random_ = seededRandom(7);
  FetchSessions sessions_{3, *random_};
  PartitionOutcome quiet_{.highWatermark = 10, .logStartOffset = 0};
};

TEST_F(FetchSessionTest, AnIncrementalFetchReadsAllAndReportsOnlyWhatChanged) {
  const std::int32_t id = open({{0, 10}, {1, 10}, {2, 10}});
  ASSERT_NE(id, 0);
  FetchContext context = sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/false, at(1));
  EXPECT_EQ(context.kind, Kind::Incremental);
  EXPECT_THAT(numbers(context), ElementsAre(0, 1, 2));
  PartitionOutcome records = quiet_;
  records.hasRecords = true;
  records.highWatermark = 20;
  Finished response = finish(context, {quiet_, records, quiet_}, at(1));
  EXPECT_EQ(response.sessionId, id);
  EXPECT_THAT(response.included, ElementsAre(false, true, false));

  context = sessions_.begin(request(id, 2, {{1, 20}}), /*usesTopicIds=*/false, at(2));
  EXPECT_THAT(numbers(context), ElementsAre(0, 2, 1)) << "a partition that returned records should move to the end";
  EXPECT_EQ(context.partitions.back().fetchOffset, 20);
}

TEST_F(FetchSessionTest, AnIncrementalFetchUpdatesEveryFieldOfAPartition) {
  const std::int32_t id = open({{0, 10}});
  protocol::FetchRequest changed = request(id, 1, {{0, 20}});
  changed.topics[0].partitions[0].partitionMaxBytes = 77;
  changed.topics[0].partitions[0].currentLeaderEpoch = 5;
  changed.topics[0].partitions[0].lastFetchedEpoch = 4;
  for (const auto& fetch : {changed, request(id, 2, {})}) {
    const SessionPartition partition = sessions_.begin(fetch, /*usesTopicIds=*/false, at(1)).partitions.at(0);
    EXPECT_EQ(partition.fetchOffset, 20);
    EXPECT_EQ(partition.maxBytes, 77);
    EXPECT_EQ(partition.currentLeaderEpoch, 5);
    EXPECT_EQ(partition.lastFetchedEpoch, 4);
  }
}

TEST_F(FetchSessionTest, AFullFetchUsesTheLastEntryOfADuplicatePartition) {
  const FetchContext context =
      sessions_.begin(request(0, 0, {{1, 5}, {0, 1}, {1, 7}, {2, 3}}), /*usesTopicIds=*/false, at(0));
  EXPECT_THAT(numbers(context), ElementsAre(1, 0, 2));
  EXPECT_EQ(context.partitions.front().fetchOffset, 7);
}

TEST_F(FetchSessionTest, ASessionMayBeginWithoutPartitions) {
  const std::int32_t id = open({});
  ASSERT_NE(id, 0);
  EXPECT_THAT(numbers(sessions_.begin(request(id, 1, {{3, 0}}), /*usesTopicIds=*/false, at(1))), ElementsAre(3));
}

TEST_F(FetchSessionTest, APartitionListedAndForgottenInOneRequestIsReadOnceMore) {
  const std::int32_t id = open({{0, 10}});
  protocol::FetchRequest last = request(id, 1, {{0, 20}});
  last.forgottenTopicsData.emplace_back().topic = "orders";
  last.forgottenTopicsData.back().partitions = {0};
  const FetchContext context = sessions_.begin(last, /*usesTopicIds=*/false, at(1));
  EXPECT_EQ(context.kind, Kind::Sessionless);
  EXPECT_THAT(numbers(context), ElementsAre(0));
  EXPECT_EQ(sessions_.size(), 0U);
}

TEST_F(FetchSessionTest, IncludesPartitionsWithANewHighWatermarkLogStartOffsetOrError) {
  const std::int32_t id = open({{0, 10}, {1, 10}, {2, 10}, {3, 10}});
  FetchContext context = sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/false, at(1));
  PartitionOutcome moved = quiet_;
  moved.highWatermark = 11;
  PartitionOutcome trimmed = quiet_;
  trimmed.logStartOffset = 3;
  PartitionOutcome failed{.failed = true};
  EXPECT_THAT(finish(context, {moved, trimmed, failed, quiet_}, at(1)).included, ElementsAre(true, true, true, false));
  context = sessions_.begin(request(id, 2, {}), /*usesTopicIds=*/false, at(2));
  EXPECT_THAT(finish(context, {moved, trimmed, quiet_, quiet_}, at(2)).included, ElementsAre(false, false, true, false))
      << "after an error, the partition should be included once more";
}

TEST_F(FetchSessionTest, PartitionsAreAddedAndForgotten) {
  const std::int32_t id = open({{0, 10}, {1, 10}});
  protocol::FetchRequest change = request(id, 1, {{5, 50}});
  change.forgottenTopicsData.emplace_back().topic = "orders";
  change.forgottenTopicsData.back().partitions = {0};
  const FetchContext context = sessions_.begin(change, /*usesTopicIds=*/false, at(1));
  EXPECT_THAT(numbers(context), ElementsAre(1, 5));
}

TEST_F(FetchSessionTest, ForgettingTheLastPartitionEndsTheSession) {
  const std::int32_t id = open({{0, 10}});
  protocol::FetchRequest change = request(id, 1, {});
  change.forgottenTopicsData.emplace_back().topic = "orders";
  change.forgottenTopicsData.back().partitions = {0};
  EXPECT_EQ(sessions_.begin(change, /*usesTopicIds=*/false, at(1)).kind, Kind::Sessionless);
  EXPECT_EQ(sessions_.size(), 0U);
}

TEST_F(FetchSessionTest, AFetchWithTooManyPartitionsGetsNoSession) {
  const auto many = [](std::size_t count) {
    std::vector<std::pair<std::int32_t, std::int64_t>> partitions(count);
    for (std::size_t i = 0; i < count; ++i) partitions[i].first = static_cast<std::int32_t>(i);
    return partitions;
  };
  EXPECT_EQ(open(many(FetchSessions::kMaxSessionPartitions + 1)), 0);
  const std::int32_t id = open(many(FetchSessions::kMaxSessionPartitions));
  ASSERT_NE(id, 0);
  EXPECT_EQ(sessions_.begin(request(id, 1, {{0, 1}}), /*usesTopicIds=*/false, at(1)).kind, Kind::Incremental);
  EXPECT_EQ(
      sessions_.begin(request(id, 2, many(FetchSessions::kMaxSessionPartitions + 1)), /*usesTopicIds=*/false, at(1))
          .error,
      ErrorCode::FetchSessionIdNotFound)
      << "an existing session should not grow past the limit either";
  EXPECT_EQ(sessions_.size(), 0U);
  protocol::FetchRequest forgetful = request(0, 0, {{0, 1}});
  forgetful.forgottenTopicsData.emplace_back().partitions.resize(FetchSessions::kMaxFetchPartitions);
  EXPECT_EQ(sessions_.begin(forgetful, /*usesTopicIds=*/false, at(1)).error, ErrorCode::InvalidRequest);
  EXPECT_EQ(
      sessions_.begin(request(0, 0, many(FetchSessions::kMaxFetchPartitions + 1)), /*usesTopicIds=*/false, at(1)).error,
      ErrorCode::InvalidRequest);
}

TEST_F(FetchSessionTest, WrongIdsAndEpochsAreRejected) {
  const std::int32_t id = open({{0, 10}});
  EXPECT_EQ(sessions_.begin(request(id + 1, 1, {}), /*usesTopicIds=*/false, at(1)).error,
            ErrorCode::FetchSessionIdNotFound);
  EXPECT_EQ(sessions_.begin(request(id, 2, {}), /*usesTopicIds=*/false, at(1)).error,
            ErrorCode::InvalidFetchSessionEpoch);
  EXPECT_EQ(sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/true, at(1)).error,
            ErrorCode::FetchSessionTopicIdError);
  EXPECT_EQ(sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/false, at(1)).kind, Kind::Incremental);
  EXPECT_EQ(sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/false, at(1)).error,
            ErrorCode::InvalidFetchSessionEpoch)
      << "each epoch should be accepted only once";
}

TEST_F(FetchSessionTest, EpochZeroRestartsTheSessionAndMinusOneClosesIt) {
  const std::int32_t id = open({{0, 10}});
  EXPECT_EQ(sessions_.begin(request(id, -1, {{0, 10}}), /*usesTopicIds=*/false, at(1)).kind, Kind::Sessionless);
  EXPECT_EQ(sessions_.size(), 0U);
  const std::int32_t other = open({{0, 10}});
  EXPECT_EQ(sessions_.begin(request(other, 0, {{0, 10}}), /*usesTopicIds=*/false, at(1)).kind, Kind::Full);
  EXPECT_EQ(sessions_.begin(request(other, 1, {}), /*usesTopicIds=*/false, at(1)).error,
            ErrorCode::FetchSessionIdNotFound);
}

TEST_F(FetchSessionTest, AFullCacheKeepsRecentSessionsAndCreatesNoNewOne) {
  for (int i = 0; i < 3; ++i) ASSERT_NE(open({{0, 10}, {1, 10}}), 0);
  EXPECT_EQ(open({{0, 10}, {1, 10}, {2, 10}}, 1), 0);
  EXPECT_EQ(sessions_.size(), 3U);
}

TEST_F(FetchSessionTest, AFullCacheEvictsASessionIdleForTwoMinutes) {
  const std::int32_t idle = open({{0, 10}}, 0);
  const std::int32_t busy = open({{0, 10}}, 0);
  ASSERT_NE(open({{0, 10}}, 0), 0);
  EXPECT_EQ(sessions_.begin(request(busy, 1, {}), /*usesTopicIds=*/false, at(100)).kind, Kind::Incremental);
  EXPECT_NE(open({{0, 10}}, 121), 0);
  EXPECT_EQ(sessions_.size(), 3U);
  EXPECT_EQ(sessions_.begin(request(busy, 2, {}), /*usesTopicIds=*/false, at(122)).kind, Kind::Incremental);
  (void)idle;
}

TEST_F(FetchSessionTest, ALargerFetchEvictsASmallerSessionInUseForTwoMinutes) {
  std::vector<std::int32_t> ids;
  for (int i = 0; i < 3; ++i) ids.push_back(open({{0, 10}, {1, 10}}, 0));
  for (const std::int32_t id : ids)
    ASSERT_EQ(sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/false, at(110)).kind, Kind::Incremental);
  EXPECT_EQ(open({{0, 10}, {1, 10}, {2, 10}}, 121), 0) << "no session has been in use for two minutes yet";
  ASSERT_EQ(sessions_.begin(request(ids[1], 2, {}), /*usesTopicIds=*/false, at(121)).kind, Kind::Incremental);
  EXPECT_EQ(open({{0, 10}, {1, 10}}, 122), 0) << "a fetch of the same size should not evict a session";
  EXPECT_NE(open({{0, 10}, {1, 10}, {2, 10}}, 122), 0);
  EXPECT_EQ(sessions_.begin(request(ids[1], 3, {}), /*usesTopicIds=*/false, at(122)).error,
            ErrorCode::FetchSessionIdNotFound);
  EXPECT_EQ(sessions_.size(), 3U);
}

TEST_F(FetchSessionTest, AFollowerEvictsEvenALargerAndRecentConsumerButNoRecentFollower) {
  for (int i = 0; i < 3; ++i) ASSERT_NE(open({{0, 10}, {1, 10}}), 0);
  const auto follow = [this] {
    return finish(sessions_.begin(request(0, 0, {{0, 10}}), /*usesTopicIds=*/false, at(1), {.replicaId = 2}), {}, at(1))
        .sessionId;
  };
  for (int i = 0; i < 3; ++i) EXPECT_NE(follow(), 0);
  EXPECT_EQ(follow(), 0);
}

TEST_F(FetchSessionTest, AWaitingFetchFailsIfItsSessionIsReplaced) {
  const std::int32_t id = open({{0, 10}});
  const FetchContext waiting = sessions_.begin(request(id, 1, {}), /*usesTopicIds=*/false, at(1));
  ASSERT_EQ(sessions_.begin(request(id, 0, {{0, 10}}), /*usesTopicIds=*/false, at(1)).kind, Kind::Full);
  const Finished response = finish(waiting, {quiet_}, at(2));
  EXPECT_EQ(response.error, ErrorCode::FetchSessionIdNotFound);
}

}  // namespace
}  // namespace klamm::broker
