// Tests committing, fetching, deleting and expiring offsets, and describing, listing and deleting groups.

#include <limits>

#include "base/bytes.h"
#include "unit/coordinator/group_fixture.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;
using protocol::ListGroupsRequest;
using protocol::ListGroupsResponse;
using protocol::OffsetDeleteRequest;
using protocol::OffsetDeleteResponse;

class Offsets : public GroupFixture {
 protected:
  OffsetDeleteResponse deleteOffset(const std::string& group, const std::string& topic = "t") {
    OffsetDeleteRequest request;
    request.groupId = group;
    request.topics.emplace_back();
    request.topics.back().name = topic;
    request.topics.back().partitions.emplace_back();
    Call<OffsetDeleteResponse> call;
    runtime_->run(
        [&](GroupShard& shard, Moment) { return shard.offsetManager().deleteOffsets(request, call.callback()); });
    return *call;
  }
  std::vector<std::string> list(std::vector<std::string> states = {}, std::vector<std::string> types = {}) {
    ListGroupsRequest request;
    request.statesFilter = std::move(states);
    request.typesFilter = std::move(types);
    Call<ListGroupsResponse> call;
    std::string from;
    runtime_->run([&](GroupShard& shard, Moment) { return shard.list(GroupFilter(request), from, call.callback()); });
    EXPECT_TRUE(from.empty());
    std::vector<std::string> listed;
    for (const auto& group : call->groups)
      listed.push_back(group.groupId + ":" + group.protocolType + ":" + group.groupState + ":" + group.groupType);
    return listed;
  }
};

TEST_F(Offsets, CommitRequiresAMemberOfTheCurrentGeneration) {
  const JoinedMember member = stableMember();
  EXPECT_EQ(commitError(commit(member.id, member.generation, 42)), ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 42);
  EXPECT_EQ(commitError(commit(member.id, member.generation + 1)), ErrorCode::IllegalGeneration);
  EXPECT_EQ(commitError(commit("ghost", member.generation)), ErrorCode::UnknownMemberId);
  EXPECT_EQ(commitError(commit("", -1)), ErrorCode::UnknownMemberId);
  EXPECT_EQ(commitError(commit(member.id, -1)), ErrorCode::IllegalGeneration);
  EXPECT_EQ(fetchOffset(), 42);
}

TEST_F(Offsets, CommitIsRejectedInCompletingRebalanceButAcceptedInPreparingRebalance) {
  const auto joined = joinRetryingWithMemberId({});
  EXPECT_EQ(commitError(commit(joined->memberId, 1)), ErrorCode::RebalanceInProgress);
  EXPECT_EQ(sync(joined->memberId, 1)->errorCode, ErrorCode::None);
  const auto other = joinRetryingWithMemberId({});
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  EXPECT_EQ(commitError(commit(joined->memberId, 1, 7)), ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 7);
}

TEST_F(Offsets, CommitFromAMemberThatLeftIsRejected) {
  const JoinedMember member = stableMember();
  leave(member.id);
  EXPECT_EQ(commitError(commit(member.id, member.generation)), ErrorCode::UnknownMemberId);
  EXPECT_EQ(commitError(commit(member.id, -1)), ErrorCode::None);
  EXPECT_EQ(commitError(commit("", -1)), ErrorCode::None);
}

TEST_F(Offsets, AreKeptForAGroupWithoutMembers) {
  EXPECT_EQ(commitError(commit("", -1, 9)), ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 9);
  EXPECT_EQ(describe().groupState, "Empty");
  EXPECT_EQ(describe().protocolType, "");
  EXPECT_EQ(list(), std::vector<std::string>{"g::Empty:classic"});
  restart();
  EXPECT_EQ(fetchOffset(), 9);
  EXPECT_EQ(list(), std::vector<std::string>{"g::Empty:classic"});
}

TEST_F(Offsets, CommitToAnUnknownGroupFailsWithAVersionSpecificError) {
  EXPECT_EQ(commitError(commit("m", /*generation=*/1, /*offset=*/5, /*version=*/8)), ErrorCode::IllegalGeneration);
  EXPECT_EQ(commitError(commit("m", /*generation=*/1, /*offset=*/5, /*version=*/9)), ErrorCode::GroupIdNotFound);
  EXPECT_EQ(group(), nullptr);
}

TEST_F(Offsets, OversizedMetadataIsRejectedPerPartition) {
  OffsetCommitRequest request;
  request.groupId = "g";
  request.topics.emplace_back();
  request.topics.back().name = "t";
  request.topics.back().partitions.resize(3);
  request.topics.back().partitions[0].committedMetadata = std::string(4097, 'x');
  request.topics.back().partitions[1].partitionIndex = 1;
  request.topics.back().partitions[1].committedMetadata = std::string(4096, 'x');
  request.topics.back().partitions[2].partitionIndex = 2;
  // U+1F600 is four bytes and two UTF-16 units: 2048 of them are allowed.
  for (int i = 0; i < 2048; ++i)
    request.topics.back().partitions[2].committedMetadata =
        request.topics.back().partitions[2].committedMetadata.value_or("") + "\xF0\x9F\x98\x80";
  const auto call = commit(request, /*version=*/9);
  EXPECT_EQ(call->topics.front().partitions[0].errorCode, ErrorCode::OffsetMetadataTooLarge);
  EXPECT_EQ(call->topics.front().partitions[1].errorCode, ErrorCode::None);
  EXPECT_EQ(call->topics.front().partitions[2].errorCode, ErrorCode::None);
}

TEST_F(Offsets, CommitTooLargeForABatchIsRejectedEntirely) {
  writer_.maxBytes = 200;
  EXPECT_EQ(commitError(commit("", -1, 5, /*version=*/9, std::string(300, 'x'))), ErrorCode::UnknownServerError);
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(group(), nullptr);
}

TEST_F(Offsets, OversizedCommitIsRejectedBeforeRecordsAreBuilt) {
  OffsetCommitRequest request;
  request.groupId = "g";
  request.topics.emplace_back();
  request.topics.back().name = "t";
  request.topics.back().partitions.resize(100);
  Call<OffsetCommitResponse> call;
  runtime_->run([&](GroupShard& shard, Moment now) {
    GroupResult result = shard.offsetManager().commitOffsets({.version = 9}, request, call.callback(), now, 4'000);
    EXPECT_TRUE(result.records.empty());
    return result;
  });
  EXPECT_EQ(commitError(call), ErrorCode::UnknownServerError);
  EXPECT_EQ(group(), nullptr);
}

TEST_F(Offsets, FetchReturnsMinusOneIfNothingWasCommitted) {
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(fetchOffset("other"), -1);
}

TEST_F(Offsets, FetchWithoutATopicListReturnsAllTopics) {
  commit("", -1, 3);
  protocol::OffsetFetchRequest::OffsetFetchRequestGroup request;
  request.groupId = "g";
  request.topics.reset();
  Call<FetchedGroup> call;
  runtime_->run(
      [&](GroupShard& shard, Moment) { return shard.offsetManager().fetchOffsets(request, call.callback()); });
  ASSERT_EQ(call->topics.size(), 1U);
  EXPECT_EQ(call->topics.front().name, "t");
  EXPECT_EQ(call->topics.front().partitions.front().committedOffset, 3);
}

TEST_F(Offsets, DeleteSucceedsUnlessAMemberSubscribesToTheTopic) {
  const JoinedMember member = stableMember({.protocols = {{"range", subscriptionTo({"t"})}}});
  commit(member.id, member.generation, 5);
  EXPECT_EQ(deleteOffset("g").topics.front().partitions.front().errorCode, ErrorCode::GroupSubscribedToTopic);
  EXPECT_EQ(deleteOffset("g", "u").topics.front().partitions.front().errorCode, ErrorCode::None);
  EXPECT_EQ(fetchOffset(), 5);
  leave(member.id);
  EXPECT_EQ(deleteOffset("g").topics.front().partitions.front().errorCode, ErrorCode::None);
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(deleteOffset("none").errorCode, ErrorCode::GroupIdNotFound);
}

TEST_F(Offsets, DeleteProtectsTheNewTopicsOfAStaticMemberThatReturns) {
  (void)stableMember({.instance = "i", .protocols = {{"range", subscriptionTo({"t"})}}});
  ASSERT_TRUE(join({.instance = "i", .protocols = {{"range", subscriptionTo({"u"})}}}).hasResponse());
  ASSERT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(deleteOffset("g", "u").topics.front().partitions.front().errorCode, ErrorCode::GroupSubscribedToTopic);
  EXPECT_EQ(deleteOffset("g", "t").topics.front().partitions.front().errorCode, ErrorCode::None);
}

TEST_F(Offsets, DeleteIsRejectedIfASubscriptionCannotBeParsed) {
  stableMember();
  EXPECT_EQ(deleteOffset("g").topics.front().partitions.front().errorCode, ErrorCode::GroupSubscribedToTopic);
}

TEST_F(Offsets, DeleteIsRejectedIfSubscriptionsAreTooLargeToCheck) {
  writer_.maxBytes = 64 * 1024 * 1024;
  const auto withTopics = [this](std::size_t count) {
    const std::string subscription = subscriptionTo(std::vector<std::string>(count, "x"));
    const JoinedMember member = stableMember({.protocols = {{"range", subscription}}});
    const ErrorCode error = deleteOffset("g").topics.front().partitions.front().errorCode;
    leave(member.id);
    return error;
  };
  EXPECT_EQ(withTopics(100'000), ErrorCode::None);
  EXPECT_EQ(withTopics(1'000'000), ErrorCode::GroupSubscribedToTopic)
      << "checking the subscriptions would block the loop for too long";
}

TEST_F(Offsets, DeleteIsRejectedForANonConsumerGroupWithMembers) {
  stableMember({.type = "connect"});
  EXPECT_EQ(deleteOffset("g").errorCode, ErrorCode::NonEmptyGroup);
}

// --- retention -------------------------------------------------------------------------------------------------------

TEST_F(Offsets, ExpireWithTheirGroupAfterTheRetentionPeriod) {
  config_.offsetsRetention = 1h;
  start();
  commit("", -1, 5);
  advance(59min);
  EXPECT_EQ(fetchOffset(), 5);
  advance(10min);
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(group(), nullptr);
}

TEST_F(Offsets, RetentionStartsWhenTheLastMemberLeaves) {
  config_.offsetsRetention = 1h;
  start();
  const JoinedMember member = stableMember({.session = 1'800'000});
  commit(member.id, member.generation, 5);
  for (int i = 0; i < 6; ++i) {
    advance(29min);
    EXPECT_EQ(heartbeat(member.id, member.generation), ErrorCode::None);
  }
  EXPECT_EQ(fetchOffset(), 5);
  leave(member.id);
  advance(50min);
  EXPECT_EQ(fetchOffset(), 5);
  advance(20min);
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(group(), nullptr);
}

TEST_F(Offsets, ExpireInAnActiveGroupIfNoMemberSubscribesToTheTopic) {
  config_.offsetsRetention = 1h;
  start();
  const JoinedMember member = stableMember({.session = 1'800'000, .protocols = {{"range", subscriptionTo({"u"})}}});
  commit(member.id, member.generation, 5);
  for (int i = 0; i < 3; ++i) {
    advance(29min);
    EXPECT_EQ(heartbeat(member.id, member.generation), ErrorCode::None);
  }
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(state(), GroupState::Stable);
}

TEST_F(Offsets, PerCommitRetentionSurvivesARestart) {
  OffsetCommitRequest request;
  request.groupId = "g";
  request.retentionTimeMs = 1'000;
  request.topics.emplace_back();
  request.topics.back().name = "t";
  request.topics.back().partitions.emplace_back();
  request.topics.back().partitions.back().committedOffset = 5;
  EXPECT_EQ(commitError(commit(request, /*version=*/2)), ErrorCode::None);
  restart();
  EXPECT_EQ(fetchOffset(), 5);
  advance(10min);
  EXPECT_EQ(fetchOffset(), -1);
}

TEST_F(Offsets, NeverExpireWithUnlimitedRetention) {
  OffsetCommitRequest request;
  request.groupId = "g";
  request.retentionTimeMs = std::numeric_limits<std::int64_t>::max();
  request.topics.emplace_back();
  request.topics.back().name = "t";
  request.topics.back().partitions.emplace_back();
  request.topics.back().partitions.back().committedOffset = 5;
  EXPECT_EQ(commitError(commit(request, /*version=*/2)), ErrorCode::None);
  advance(10min);
  EXPECT_EQ(fetchOffset(), 5);
}

// --- describe, list, delete ------------------------------------------------------------------------------------------

TEST_F(Offsets, DescribeReturnsMemberMetadataOnlyForAStableGroup) {
  EXPECT_EQ(describe("none", /*version=*/6).errorCode, ErrorCode::GroupIdNotFound);
  EXPECT_EQ(describe("none", /*version=*/6).errorMessage, "Group none not found.");
  EXPECT_EQ(describe("none", /*version=*/5).errorCode, ErrorCode::None);
  EXPECT_EQ(describe("none", /*version=*/5).groupState, "Dead");
  const auto joined = joinRetryingWithMemberId({});
  EXPECT_EQ(describe().groupState, "CompletingRebalance");
  EXPECT_EQ(describe().protocolData, "");
  EXPECT_TRUE(describe().members.front().memberMetadata.empty());
  sync(joined->memberId, 1, {{joined->memberId, "A"}});
  const DescribedGroup stable = describe();
  EXPECT_EQ(stable.groupState, "Stable");
  EXPECT_EQ(stable.protocolType, "consumer");
  EXPECT_EQ(stable.protocolData, "range");
  ASSERT_EQ(stable.members.size(), 1U);
  EXPECT_EQ(stable.members.front().memberMetadata.text(), "m");
  EXPECT_EQ(stable.members.front().memberAssignment.text(), "A");
  EXPECT_EQ(stable.members.front().clientId, "client");
  EXPECT_EQ(stable.members.front().clientHost, "/127.0.0.1");
  const auto other = joinRetryingWithMemberId({});
  EXPECT_EQ(describe().groupState, "PreparingRebalance");
}

TEST_F(Offsets, ListFiltersByStateAndTypeIgnoringCase) {
  stableMember();
  OffsetCommitRequest request;
  request.groupId = "h";
  request.topics.emplace_back();
  request.topics.back().partitions.emplace_back();
  commit(request, /*version=*/9);
  EXPECT_EQ(list(), (std::vector<std::string>{"g:consumer:Stable:classic", "h::Empty:classic"}));
  EXPECT_EQ(list({"stable"}), std::vector<std::string>{"g:consumer:Stable:classic"});
  EXPECT_EQ(list({"EMPTY", "Dead"}), std::vector<std::string>{"h::Empty:classic"});
  EXPECT_TRUE(list({"bogus"}).empty());
  EXPECT_EQ(list({}, {"Classic"}).size(), 2U);
  EXPECT_TRUE(list({}, {"consumer"}).empty());
}

TEST_F(Offsets, ADeletedGroupAndItsOffsetsStayDeletedAfterARestart) {
  const JoinedMember member = stableMember();
  commit(member.id, member.generation, 5);
  EXPECT_EQ(deleteGroup(), ErrorCode::NonEmptyGroup);
  leave(member.id);
  EXPECT_EQ(deleteGroup(), ErrorCode::None);
  EXPECT_EQ(group(), nullptr);
  EXPECT_EQ(fetchOffset(), -1);
  EXPECT_EQ(deleteGroup(), ErrorCode::GroupIdNotFound);
  restart();
  EXPECT_EQ(group(), nullptr);
  EXPECT_EQ(fetchOffset(), -1);
}

}  // namespace
}  // namespace klamm::broker::coordinator
