// Checks that the consumer reads every assigned partition and no others.

#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;

TEST(Assignment, PausingFullPartitionImmediatelyUnblocksOthers) {
  ConsumerSettings settings = earliest();
  settings.fetch.partitionMaxBytes = 10;
  ConsumerFixture fixture(settings, /*group=*/false);
  fixture.broker.append(kT0, 100);
  ASSERT_TRUE(fixture.backend->assign({kT0, kT1}));
  fixture.prefetch();  // the buffer is over its limit, so fetching pauses until it is read
  fixture.broker.append(kT1, 1);
  ASSERT_TRUE(fixture.backend->pause({kT0}));
  EXPECT_EQ(fixture.poll(), Offsets{0}) << "should return the record from t-1";
}

TEST(Assignment, FetchAfterResetUsesLeaderEpochNotRecordEpoch) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.metadata.setTopic("t", 1, ErrorCode::None, 9);
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  (void)fixture.poll();
  auto reset = fixture.network.find<protocol::ListOffsetsRequest>();
  ASSERT_TRUE(reset);
  protocol::ListOffsetsResponse response;
  response.topics.emplace_back().name = "t";
  auto& first = response.topics.back().partitions.emplace_back();
  first.offset = 0;
  first.leaderEpoch = 2;
  reset.respond(response);
  auto fetch = fixture.network.find<protocol::FetchRequest>();
  ASSERT_TRUE(fetch);
  EXPECT_EQ(fetch.request.topics.at(0).partitions.at(0).currentLeaderEpoch, 9);
}

TEST(Assignment, PartitionsLostWhileAwaitingRevocationAreReportedAsLost) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 2);
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.broker.heartbeat = ErrorCode::RebalanceInProgress;
  fixture.advance(3000ms);  // revocation is due, but the application is busy
  fixture.broker.heartbeat = ErrorCode::UnknownMemberId;
  fixture.advance(3000ms);  // the group has moved on without this member
  (void)fixture.poll();
  (void)fixture.poll();
  EXPECT_EQ(listener->lines, (std::vector<std::string>{"assigned t-0", "lost t-0", "assigned t-0"}));
  EXPECT_TRUE(fixture.broker.commits.empty());
}

TEST(Assignment, EveryRebalanceStartsWithARevocationEvenWithoutPartitions) {
  ConsumerFixture fixture(earliest());
  fixture.broker.assignment = {};
  auto listener = std::make_shared<Listener>();
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  (void)fixture.poll();
  fixture.broker.heartbeat = ErrorCode::RebalanceInProgress;
  fixture.advance(3000ms);
  (void)fixture.poll();
  (void)fixture.poll();
  ASSERT_TRUE(fixture.backend->unsubscribe());
  EXPECT_EQ(listener->lines, (std::vector<std::string>{"assigned", "revoked", "assigned"}));
}

TEST(Assignment, AssignForgetsTheFormerMember) {
  ConsumerFixture fixture(earliest());
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  (void)fixture.poll();
  ASSERT_TRUE(fixture.backend->unsubscribe());
  ConsumerGroupMetadata metadata = valueOrThrow(fixture.backend->groupMetadata());
  EXPECT_EQ(metadata.memberId, "m1");
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  metadata = valueOrThrow(fixture.backend->groupMetadata());
  EXPECT_EQ(metadata.memberId, "");
}

TEST(Assignment, IsDiscardedIfMadeForPreviousSubscription) {
  ConsumerFixture fixture(earliest());
  auto listener = std::make_shared<Listener>();
  fixture.broker.silent = true;
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  (void)fixture.poll();
  protocol::JoinGroupResponse joined;
  joined.generationId = 1;
  joined.protocolName = "range";
  joined.memberId = "m1";
  joined.leader = "other";
  fixture.network.find<protocol::JoinGroupRequest>().respond(joined);
  auto sync = fixture.network.find<protocol::SyncGroupRequest>();
  ASSERT_TRUE(sync);
  fixture.isBusy = true;
  ASSERT_TRUE(fixture.backend->unsubscribe());
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, listener));
  protocol::SyncGroupResponse assignment;
  assignment.assignment = *encodeAssignment({.partitions = {kT0}});
  sync.respond(assignment);  // the I/O thread does not know yet that the subscription ended
  (void)fixture.poll();
  EXPECT_TRUE(listener->lines.empty());
  fixture.broker.silent = false;
  fixture.runPostedTasks();
  (void)fixture.poll();
  EXPECT_EQ(listener->lines, std::vector<std::string>{"assigned t-0"});
}

TEST(Assignment, UnsubscribedTopicReturnsNoRecords) {
  ConsumerFixture fixture(earliest());
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.broker.append(kT0, 2);
  fixture.run();
  fixture.isBusy = true;  // delays the update to the group
  ASSERT_TRUE(fixture.backend->subscribe({"other"}, {}));
  EXPECT_TRUE(fixture.poll().empty());
  ASSERT_TRUE(fixture.backend->subscribe({"t"}, {}));
  fixture.runPostedTasks();
  fixture.expireFetches();
  EXPECT_EQ(fixture.poll(), (Offsets{2, 3})) << "the partition was never revoked";
}

TEST(Assignment, AssignAutoCommitsReplacedPartitionsIfCommitIsDue) {
  ConsumerSettings settings = earliest();
  settings.autoCommitInterval = 5s;
  ConsumerFixture fixture(settings);
  fixture.broker.append(kT0, 2);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll().size(), 2U);
  fixture.advance(5s);
  ASSERT_TRUE(fixture.backend->assign({kT1}));
  ASSERT_EQ(fixture.broker.commits.size(), 1U);
  EXPECT_EQ(fixture.broker.commits[0].at(kT0).offset, 2);
}

/// Incremental fetch responses omit idle partitions, so they do not report the high watermark again.
TEST(Assignment, ReportsLagOfIdlePartitionAfterReassignment) {
  ConsumerFixture fixture(earliest(), /*group=*/false);
  fixture.broker.append(kT0, 5);
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  EXPECT_EQ(fixture.poll().size(), 5U);
  ASSERT_TRUE(fixture.backend->assign({kT1}));
  ASSERT_TRUE(fixture.backend->assign({kT0}));
  ASSERT_TRUE(fixture.backend->seek(kT0, {.offset = 5}));
  std::optional<std::int64_t> lag =
      valueOrThrow(fixture.backend->currentLag(kT0));  // requests the lag unless it is already known
  lag = valueOrThrow(fixture.backend->currentLag(kT0));
  EXPECT_EQ(lag, 0);
}

}  // namespace
}  // namespace klamm::consumer
