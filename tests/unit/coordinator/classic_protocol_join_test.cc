// Tests JoinGroup: which members are admitted, which ids they get, and when the join phase ends.

#include "support/fixtures/state_chart.h"
#include "unit/coordinator/group_fixture.h"

namespace klamm::broker::coordinator {
namespace {

using namespace std::chrono_literals;

class Join : public GroupFixture {};

TEST_F(Join, AssignsAMemberIdFirstAndAdmitsTheMemberOnItsSecondJoin) {
  const auto first = join({});
  ASSERT_TRUE(first.hasResponse());
  EXPECT_EQ(first->errorCode, ErrorCode::MemberIdRequired);
  EXPECT_EQ(first->memberId.rfind("client-", 0), 0U);
  EXPECT_EQ(first->memberId.size(), std::string("client-").size() + 36);
  EXPECT_EQ(state(), GroupState::Empty);

  const auto second = join({.memberId = first->memberId});
  ASSERT_TRUE(second.hasResponse());
  EXPECT_EQ(second->errorCode, ErrorCode::None);
  EXPECT_EQ(second->generationId, 1);
  EXPECT_EQ(second->leader, first->memberId);
  EXPECT_EQ(second->protocolName, "range");
  EXPECT_EQ(second->protocolType, "consumer");
  ASSERT_EQ(second->members.size(), 1U);
  EXPECT_EQ(second->members.front().metadata.text(), "m");
  EXPECT_EQ(state(), GroupState::CompletingRebalance);
}

TEST_F(Join, AdmitsAnOldClientOnItsFirstJoin) {
  const auto joined = join({.version = 3});
  ASSERT_TRUE(joined.hasResponse());
  EXPECT_EQ(joined->errorCode, ErrorCode::None);
  EXPECT_EQ(joined->generationId, 1);
}

TEST_F(Join, StoresANewGroupBeforeItsFirstMemberJoins) {
  EXPECT_EQ(join({})->errorCode, ErrorCode::MemberIdRequired);
  EXPECT_EQ(writer_.appends, 1U);
  restart();
  EXPECT_EQ(state(), GroupState::Empty);
}

TEST_F(Join, RejectsAnUnknownMemberId) {
  EXPECT_EQ(join({.memberId = "ghost"})->errorCode, ErrorCode::UnknownMemberId);
  EXPECT_EQ(group(), nullptr);
  EXPECT_EQ(join({})->errorCode, ErrorCode::MemberIdRequired);
  const auto ghost = join({.memberId = "ghost"});
  EXPECT_EQ(ghost->errorCode, ErrorCode::UnknownMemberId);
  EXPECT_EQ(ghost->memberId, "ghost");
}

TEST_F(Join, RejectsAMemberWithoutProtocolsOrType) {
  EXPECT_EQ(join({.protocols = {}})->errorCode, ErrorCode::InconsistentGroupProtocol);
  EXPECT_EQ(join({.type = ""})->errorCode, ErrorCode::InconsistentGroupProtocol);
}

TEST_F(Join, AGroupWithOnlyAPendingMemberKeepsItsProtocolType) {
  ASSERT_TRUE(join({.instance = "a"}).hasResponse());
  ASSERT_FALSE(join({.instance = "b"}).hasResponse()) << "should wait for the first member";
  ASSERT_EQ(join({})->errorCode, ErrorCode::MemberIdRequired);
  for (const char* instance : {"a", "b"}) ASSERT_EQ(leave("", instance)->errorCode, ErrorCode::None);
  ASSERT_EQ(state(), GroupState::PreparingRebalance);
  EXPECT_EQ(join({.version = 3, .type = "connect"})->errorCode, ErrorCode::InconsistentGroupProtocol);
  EXPECT_FALSE(join({.version = 3, .protocols = {{"sticky", ""}}}).hasResponse());
}

TEST_F(Join, RejectsAMemberWithIncompatibleProtocols) {
  stableMember();
  EXPECT_EQ(join({.version = 3, .protocols = {{"sticky", ""}}})->errorCode, ErrorCode::InconsistentGroupProtocol);
  EXPECT_EQ(join({.version = 3, .type = "connect"})->errorCode, ErrorCode::InconsistentGroupProtocol);
  EXPECT_EQ(state(), GroupState::Stable);
}

TEST_F(Join, ChoosesTheProtocolThatMostMembersPrefer) {
  const JoinedMember first = stableMember({.protocols = {{"a", ""}, {"b", ""}}});
  const auto second = joinRetryingWithMemberId({.protocols = {{"b", ""}, {"a", ""}}});
  const auto third = joinRetryingWithMemberId({.protocols = {{"b", ""}, {"a", ""}, {"c", ""}}});
  const auto again = join({.memberId = first.id, .protocols = {{"a", ""}, {"b", ""}}});
  EXPECT_EQ(again->protocolName, "b");
  EXPECT_EQ(second->protocolName, "b");
  EXPECT_EQ(third->protocolName, "b");
}

TEST_F(Join, WaitsForAllMembersAndSendsTheMemberListOnlyToTheLeader) {
  const JoinedMember first = stableMember();
  const auto second = joinRetryingWithMemberId({});
  EXPECT_FALSE(second.hasResponse());
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
  EXPECT_EQ(heartbeat(first.id, first.generation), ErrorCode::RebalanceInProgress);
  const auto again = join({.memberId = first.id});
  ASSERT_TRUE(second.hasResponse() && again.hasResponse());
  EXPECT_EQ(again->generationId, 2);
  EXPECT_EQ(second->generationId, 2);
  EXPECT_EQ(again->leader, first.id);
  EXPECT_EQ(second->leader, first.id);
  EXPECT_EQ(again->members.size(), 2U);
  EXPECT_TRUE(second->members.empty());
}

TEST_F(Join, RemovesAMemberThatDoesNotRejoinWithinTheRebalanceTimeout) {
  const JoinedMember first = stableMember({.session = 100'000, .rebalance = 30'000});
  const auto second = joinRetryingWithMemberId({.session = 100'000, .rebalance = 20'000});
  advance(29s);
  EXPECT_FALSE(second.hasResponse());
  advance(1s);
  ASSERT_TRUE(second.hasResponse());
  EXPECT_EQ(second->leader, second->memberId);
  EXPECT_EQ(second->members.size(), 1U);
  EXPECT_EQ(heartbeat(first.id, first.generation), ErrorCode::UnknownMemberId);
}

TEST_F(Join, WaitsForAPendingMemberUntilItsSessionExpires) {
  const JoinedMember first = stableMember({.session = 100'000});
  const auto pending = join({.session = 8'000});
  ASSERT_EQ(pending->errorCode, ErrorCode::MemberIdRequired);
  const auto again = join({.memberId = first.id, .session = 100'000});  // the leader forces a rebalance
  EXPECT_FALSE(again.hasResponse());
  advance(8s);
  ASSERT_TRUE(again.hasResponse());
  EXPECT_EQ(again->generationId, 2);
  EXPECT_EQ(join({.memberId = pending->memberId})->errorCode, ErrorCode::UnknownMemberId);
}

TEST_F(Join, ARetryAfterALostResponseGetsTheSameGeneration) {
  const JoinedMember first = stableMember();
  const auto second = joinRetryingWithMemberId({});
  const auto again = join({.memberId = first.id});
  const auto lost = join({.memberId = second->memberId});
  ASSERT_TRUE(lost.hasResponse());
  EXPECT_EQ(lost->generationId, 2);
  EXPECT_TRUE(lost->members.empty());
  const auto lostByLeader = join({.memberId = first.id});
  EXPECT_EQ(lostByLeader->members.size(), 2U);
  EXPECT_EQ(state(), GroupState::CompletingRebalance);
}

TEST_F(Join, AFollowerRejoiningWithUnchangedMetadataTriggersNoRebalance) {
  const auto [leader, follower] = stablePair();
  const auto again = join({.memberId = follower.id});
  ASSERT_TRUE(again.hasResponse());
  EXPECT_EQ(again->generationId, follower.generation);
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_FALSE(join({.memberId = follower.id, .protocols = {{"range", "other topics"}}}).hasResponse());
  EXPECT_EQ(state(), GroupState::PreparingRebalance);
}

TEST_F(Join, ALeaderRejoiningAStableGroupTriggersARebalance) {
  const auto [leader, follower] = stablePair();
  const auto again = join({.memberId = leader.id});
  EXPECT_FALSE(again.hasResponse());
  EXPECT_EQ(heartbeat(follower.id, follower.generation), ErrorCode::RebalanceInProgress);
}

TEST_F(Join, FailsTheOlderRequestWhenAMemberJoinsTwice) {
  const JoinedMember first = stableMember();
  const auto waiting = joinRetryingWithMemberId({});
  std::string id;
  for (const auto& [memberId, member] : group()->members())
    if (memberId != first.id) id = memberId;
  const auto newer = join({.memberId = id});
  ASSERT_TRUE(waiting.hasResponse());
  EXPECT_EQ(waiting->errorCode, ErrorCode::RebalanceInProgress);
  EXPECT_FALSE(newer.hasResponse());
  const auto leader = join({.memberId = first.id});
  ASSERT_TRUE(newer.hasResponse());
  EXPECT_EQ(newer->errorCode, ErrorCode::None);
}

TEST_F(Join, KeepsAGroupWithinItsMaximumSize) {
  config_.maxSize = 2;
  const auto [leader, follower] = stablePair();
  const auto third = joinRetryingWithMemberId({});
  EXPECT_EQ(third->errorCode, ErrorCode::GroupMaxSizeReached);
  EXPECT_EQ(third->memberId, "");
  EXPECT_EQ(state(), GroupState::Stable);
  EXPECT_EQ(heartbeat(leader.id, leader.generation), ErrorCode::None);
}

TEST_F(Join, EnforcesTheMaximumSizeDuringARebalance) {
  config_.maxSize = 2;
  config_.initialRebalanceDelay = 3s;
  const auto first = join({.version = 3});
  const auto second = join({.version = 3});
  const auto third = join({.version = 3});
  ASSERT_TRUE(third.hasResponse());
  EXPECT_EQ(third->errorCode, ErrorCode::GroupMaxSizeReached);
  advance(3s);
  advance(3s);
  EXPECT_EQ(first->errorCode, ErrorCode::None);
  EXPECT_EQ(second->errorCode, ErrorCode::None);
  EXPECT_EQ(group()->members().size(), 2U);
}

TEST_F(Join, LimitsTheBytesOfMemberMetadataPerGroup) {
  config_.maxGroupBytes = 1'000;
  const JoinedMember first = stableMember({.protocols = {{"range", std::string(600, 'x')}}});
  const auto second = join({.version = 3, .protocols = {{"range", std::string(600, 'x')}}});
  EXPECT_EQ(second->errorCode, ErrorCode::GroupMaxSizeReached);
  EXPECT_EQ(heartbeat(first.id, first.generation), ErrorCode::None);
}

TEST_F(Join, LimitsTheNumberOfPendingMembers) {
  config_.maxPendingMembers = 2;
  EXPECT_EQ(join({})->errorCode, ErrorCode::MemberIdRequired);
  EXPECT_EQ(join({})->errorCode, ErrorCode::MemberIdRequired);
  EXPECT_EQ(join({})->errorCode, ErrorCode::GroupMaxSizeReached);
  advance(10s);
  EXPECT_EQ(join({})->errorCode, ErrorCode::MemberIdRequired);
}

TEST_F(Join, LimitsTheNumberOfGroups) {
  config_.maxGroups = 1;
  EXPECT_EQ(join({.group = "a"})->errorCode, ErrorCode::MemberIdRequired);
  EXPECT_EQ(join({.group = "b"})->errorCode, ErrorCode::CoordinatorNotAvailable);
}

TEST_F(Join, ExtendsTheInitialRebalanceDelayWhileMembersKeepJoining) {
  config_.initialRebalanceDelay = 3s;
  const auto first = join({.version = 3, .rebalance = 7'000});
  advance(2s);
  const auto second = join({.version = 3, .rebalance = 7'000});
  advance(1s);  // a member joined during the delay, which extends it by 3 s
  EXPECT_FALSE(first.hasResponse());
  const auto third = join({.version = 3, .rebalance = 7'000});
  advance(3s);  // extended again, but only 1 s of the rebalance timeout is left
  EXPECT_FALSE(first.hasResponse());
  advance(1s);
  ASSERT_TRUE(first.hasResponse() && second.hasResponse() && third.hasResponse());
  EXPECT_EQ(first->generationId, 1);
  EXPECT_EQ(first->members.size(), 3U);
}

TEST_F(Join, RemovesANewMemberWhoseJoinIsPendingForFiveMinutes) {
  const JoinedMember first = stableMember({.session = 1'000'000, .rebalance = 1'000'000});
  const auto second = joinRetryingWithMemberId({.session = 1'000'000, .rebalance = 1'000'000});
  advance(299s);
  EXPECT_FALSE(second.hasResponse());
  advance(1s);
  ASSERT_TRUE(second.hasResponse());
  EXPECT_EQ(second->errorCode, ErrorCode::UnknownMemberId);
  EXPECT_EQ(group()->members().size(), 1U);
}

TEST_F(Join, APendingJoinKeepsTheSessionAlive) {
  const auto [leader, follower] = stablePair();
  const auto again = join({.memberId = leader.id, .session = 10'000});
  advance(9s);
  EXPECT_EQ(heartbeat(follower.id, follower.generation), ErrorCode::RebalanceInProgress);
  advance(9s);  // the leader has sent nothing for 18 s, but its JoinGroup is still pending
  EXPECT_FALSE(again.hasResponse());
  EXPECT_EQ(group()->members().size(), 2U);
}

TEST_F(Join, SanitizesClientStringsForLogging) {
  EXPECT_EQ(printable("plain", 10), "plain");
  EXPECT_EQ(printable("two\nlines\x1B[31m", 100), "two?lines?[31m");
  EXPECT_EQ(printable("long text", 7), "long...");
}

TEST(GroupStates, MatchTheChart) {
  EXPECT_TRUE(klamm::test::chartMatches(kGroupStates, "broker-ref/src/coordinator/group/state/classic_group.h"));
}

}  // namespace
}  // namespace klamm::broker::coordinator
