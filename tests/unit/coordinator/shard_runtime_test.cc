// Tests the shard runtime: responses that wait for a commit, rejected and lost writes, loading and leadership changes.

#include "record/batch_builder.h"
#include "support/fixtures/state_chart.h"
#include "unit/coordinator/group_fixture.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

class Runtime : public GroupFixture {};

TEST_F(Runtime, ParksAResponseUntilItsRecordsAreCommitted) {
  writer_.autoCommit = false;
  const auto call = commit("", -1, 5);
  EXPECT_FALSE(call.hasResponse());
  EXPECT_EQ(runtime_->parkedCount(), 1U);
  writer_.commitAll();
  ASSERT_TRUE(call.hasResponse());
  EXPECT_EQ(commitError(call), ErrorCode::None);
}

TEST_F(Runtime, AHugeRetentionCheckIntervalDoesNotOverflow) {
  const auto config = config::BrokerConfig::make({{"offsets.retention.check.interval.ms", "9223372036854775807"}});
  config_ = GroupConfig::from(config.value());
  start();
  advance(1ms);
  const auto next = runtime_->nextDeadline();
  EXPECT_TRUE(!next || *next > clock_.now() + 24h);
}

TEST_F(Runtime, ReadsSeeUncommittedWritesButRespondOnlyAfterTheCommit) {
  writer_.autoCommit = false;
  const auto first = commit("", -1, 5);
  protocol::OffsetFetchRequest::OffsetFetchRequestGroup request;
  request.groupId = "g";
  request.topics.reset();
  Call<FetchedGroup> read;
  runtime_->run(
      [&](GroupShard& shard, Moment) { return shard.offsetManager().fetchOffsets(request, read.callback()); });
  EXPECT_FALSE(read.hasResponse());
  writer_.commitAll();
  ASSERT_TRUE(read.hasResponse());
  EXPECT_EQ(read->topics.front().partitions.front().committedOffset, 5);
}

TEST_F(Runtime, ASyncCompletesWhenTheAssignmentIsCommitted) {
  const auto joined = joinRetryingWithMemberId({});
  writer_.autoCommit = false;
  const auto synced = sync(joined->memberId, 1, {{joined->memberId, "A"}});
  EXPECT_FALSE(synced.hasResponse());
  writer_.commitAll();
  ASSERT_TRUE(synced.hasResponse());
  EXPECT_EQ(synced->assignment.text(), "A");
}

TEST_F(Runtime, ReturnsAnErrorAndChangesNothingWhenTheAppendFails) {
  for (const auto& [refused, reported] :
       std::vector<std::pair<ErrorCode, ErrorCode>>{{ErrorCode::NotEnoughReplicas, ErrorCode::CoordinatorNotAvailable},
                                                    {ErrorCode::NotLeaderOrFollower, ErrorCode::NotCoordinator},
                                                    {ErrorCode::MessageTooLarge, ErrorCode::UnknownServerError},
                                                    {ErrorCode::IoFailed, ErrorCode::UnknownServerError}}) {
    writer_.refuseWith = refused;
    EXPECT_EQ(commitError(commit("", -1, 5)), reported);
    writer_.refuseWith.reset();
    EXPECT_EQ(fetchOffset(), -1);
    EXPECT_EQ(group(), nullptr);
  }
}

TEST_F(Runtime, ANewGroupWhoseRecordIsRejectedIsNotCreated) {
  writer_.refuseWith = ErrorCode::NotEnoughReplicas;
  EXPECT_EQ(join({})->errorCode, ErrorCode::CoordinatorNotAvailable);
  EXPECT_EQ(group(), nullptr);
  const auto old = join({.version = 3});
  ASSERT_TRUE(old.hasResponse());
  EXPECT_EQ(old->errorCode, ErrorCode::CoordinatorNotAvailable);
  EXPECT_EQ(group(), nullptr);
  writer_.refuseWith.reset();
  EXPECT_EQ(join({.version = 3})->errorCode, ErrorCode::None);
}

TEST_F(Runtime, AWriteThatTimesOutReturnsAnErrorButIsNotRolledBack) {
  writer_.autoCommit = false;
  const auto call = commit("", -1, 5);
  advance(4'999ms);
  EXPECT_FALSE(call.hasResponse());
  EXPECT_EQ(runtime_->nextDeadline(), clock_.now() + 1ms);
  advance(1ms);
  ASSERT_TRUE(call.hasResponse());
  EXPECT_EQ(commitError(call), ErrorCode::CoordinatorNotAvailable);
  EXPECT_EQ(runtime_->state(), ShardRuntime<GroupShard>::State::Active);
  writer_.commitAll();
  EXPECT_EQ(fetchOffset(), 5);
}

TEST_F(Runtime, FailsPendingRequestsAndUnloadsWhenTheLogIsLost) {
  const JoinedMember member = stableMember();
  const auto waiting = joinRetryingWithMemberId({});
  writer_.autoCommit = false;
  const auto parked = commit(member.id, member.generation, 5);
  writer_.lose(kPartition);
  ASSERT_TRUE(parked.hasResponse() && waiting.hasResponse());
  EXPECT_EQ(commitError(parked), ErrorCode::NotCoordinator);
  EXPECT_EQ(waiting->errorCode, ErrorCode::NotCoordinator);
  EXPECT_EQ(runtime_->availability(), ErrorCode::NotCoordinator);
  EXPECT_EQ(group(), nullptr);
}

TEST_F(Runtime, IgnoresCommitsAfterResignationOrDestruction) {
  writer_.autoCommit = false;
  const auto call = commit("", -1, 5);
  runtime_->resign();
  ASSERT_TRUE(call.hasResponse());
  EXPECT_EQ(commitError(call), ErrorCode::NotCoordinator);
  writer_.commitAll();
  start();
  const auto next = commit("", -1, 6);
  runtime_.reset();
  writer_.commitAll();
  EXPECT_FALSE(next.hasResponse());
}

TEST_F(Runtime, IsNotAvailableWhileItLoads) {
  config_.loadChunkBytes = 1;
  for (int i = 0; i < 5; ++i) commit("", -1, i);
  runtime_->resign();
  EXPECT_EQ(runtime_->availability(), ErrorCode::NotCoordinator);
  runtime_->elect();
  int chunks = 0;
  while (runtime_->load()) {
    EXPECT_EQ(runtime_->availability(), ErrorCode::CoordinatorLoadInProgress);
    ++chunks;
  }
  EXPECT_EQ(chunks, 5);
  EXPECT_EQ(runtime_->availability(), ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 4);
}

TEST_F(Runtime, ResponsesWaitUntilLoadedRecordsAreCommitted) {
  writer_.autoCommit = false;
  commit("", -1, 5);
  restart();
  protocol::OffsetFetchRequest::OffsetFetchRequestGroup request;
  request.groupId = "g";
  request.topics.reset();
  Call<FetchedGroup> read;
  runtime_->run(
      [&](GroupShard& shard, Moment) { return shard.offsetManager().fetchOffsets(request, read.callback()); });
  EXPECT_FALSE(read.hasResponse());
  writer_.commitAll();
  EXPECT_TRUE(read.hasResponse());
}

TEST_F(Runtime, MembersContinueAfterARestart) {
  const auto [leader, follower] = stablePair();
  commit(leader.id, leader.generation, 11);
  restart();
  EXPECT_EQ(heartbeat(leader.id, leader.generation), ErrorCode::None);
  EXPECT_EQ(heartbeat(follower.id, follower.generation), ErrorCode::None);
  EXPECT_EQ(sync(follower.id, follower.generation)->assignment.text(), "B");
  EXPECT_EQ(commitError(commit(follower.id, follower.generation, 12)), ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 12);
  EXPECT_EQ(describe().members.size(), 2U);
  EXPECT_EQ(join({.memberId = follower.id})->generationId, follower.generation);
}

TEST_F(Runtime, MembersThatStaySilentAfterARestartAreRemoved) {
  const auto [leader, follower] = stablePair();
  restart();
  advance(6s);
  EXPECT_EQ(heartbeat(leader.id, leader.generation), ErrorCode::None);
  advance(4s);
  EXPECT_EQ(heartbeat(leader.id, leader.generation), ErrorCode::RebalanceInProgress);
  EXPECT_EQ(group()->members().size(), 1U);
}

TEST_F(Runtime, ARestartDuringARebalanceRestoresThePreviousGeneration) {
  const JoinedMember member = stableMember();
  const auto other = joinRetryingWithMemberId({});
  restart();
  ASSERT_TRUE(other.hasResponse());
  EXPECT_EQ(other->errorCode, ErrorCode::NotCoordinator);
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(heartbeat(member.id, member.generation), ErrorCode::None);
}

TEST_F(Runtime, AnOversizedGroupIsRebalancedAfterLoading) {
  const auto [leader, follower] = stablePair();
  config_.maxSize = 1;
  restart();
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  const auto first = join({.memberId = leader.id});
  EXPECT_EQ(join({.memberId = follower.id})->errorCode, ErrorCode::GroupMaxSizeReached);
  ASSERT_TRUE(first.hasResponse());
  EXPECT_EQ(first->members.size(), 1U);
}

TEST_F(Runtime, ADamagedRecordIsSkippedWhileLoading) {
  commit("", -1, 5);
  record::BatchBuilder builder;
  const std::string key = std::string("\0\1\0\xFFtoo short", 13);
  ASSERT_TRUE(builder.append(0, asBytes(key), std::nullopt));
  const std::string unknownType = std::string("\0\x7Fwhatever", 10);
  ASSERT_TRUE(builder.append(0, asBytes(unknownType), asBytes("value")));
  ASSERT_TRUE(builder.append(0, std::nullopt, asBytes("no key")));
  ASSERT_TRUE(builder.append(0, asBytes("x"), asBytes("one byte of key")));
  ASSERT_TRUE(writer_.append(kPartition, *builder.close({})));
  commit("", -1, 6);
  restart();
  EXPECT_EQ(runtime_->state(), ShardRuntime<GroupShard>::State::Active);
  EXPECT_EQ(fetchOffset(), 6);
}

TEST_F(Runtime, ACorruptBatchPreventsTheShardFromLoading) {
  commit("", -1, 5);
  const Buffer& batch = writer_.batches(kPartition).back();
  for (std::size_t at = record::BatchHeader::kSize; at < batch.size(); ++at) {
    std::vector<std::byte> bytes(batch.data(), batch.data() + batch.size());
    bytes[at] ^= std::byte{1};
    auto writer = std::make_unique<klamm::test::MemoryPartitionWriter>();
    ASSERT_TRUE(writer->append(kPartition, Buffer::adopt(std::move(bytes))));
    std::vector<std::string> lines;
    ShardRuntime<GroupShard> damaged(kPartition, *writer, config_, clock_, *random_,
                                     Log([&lines](LogLevel, std::string_view line) { lines.emplace_back(line); }));
    damaged.elect();
    while (damaged.load()) {
    }
    ASSERT_EQ(damaged.availability(), ErrorCode::NotCoordinator) << at;
    ASSERT_EQ(lines.size(), 1U);
    EXPECT_NE(lines[0].find("the batch at offset 0 is corrupt"), std::string::npos) << lines[0];
  }
}

TEST_F(Runtime, AResponseCallbackMayReenterTheRuntime) {
  std::optional<ErrorCode> inner;
  OffsetCommitRequest request;
  request.groupId = "g";
  request.topics.emplace_back();
  request.topics.back().name = "t";
  request.topics.back().partitions.emplace_back();
  runtime_->run([&](GroupShard& shard, Moment now) {
    return shard.offsetManager().commitOffsets(
        {.version = 9}, request, [&](const OffsetCommitResponse&) { inner = commitError(commit("", -1, 77)); }, now);
  });
  EXPECT_EQ(inner, ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 77);
}

TEST(ShardStates, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(kShardStates, "broker-ref/src/coordinator/shard_runtime.h"));
}

}  // namespace
}  // namespace klamm::broker::coordinator
