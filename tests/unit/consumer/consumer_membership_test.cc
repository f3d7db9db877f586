// The consumer group protocol (KIP-848), through the whole consumer.

#include "consumer/group/consumer_membership.h"

#include <stdexcept>

#include "consumer_fixture.h"
#include "support/fixtures/state_chart.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;
using Lines = std::vector<std::string>;
using Heartbeat = protocol::ConsumerGroupHeartbeatRequest;
using ById = std::map<Uuid, std::vector<std::int32_t>>;

constexpr Uuid kFirstId{1, 1};
constexpr Uuid kSecondId{2, 2};

std::optional<ById> ownedIn(const Heartbeat& heartbeat) {
  if (!heartbeat.topicPartitions) return std::nullopt;
  ById owned;
  for (const auto& topic : *heartbeat.topicPartitions) owned[topic.topicId] = topic.partitions;
  return owned;
}

/// A consumer whose heartbeats the test answers. Topic t has kFirstId.
struct ConsumerProtocolMember : ConsumerFixture {
  explicit ConsumerProtocolMember(std::optional<std::string> instanceId = {})
      : ConsumerFixture(settingsWith(std::move(instanceId))) {
    createTopic("t", kFirstId);
  }
  static ConsumerSettings settingsWith(std::optional<std::string> instanceId) {
    ConsumerSettings settings = earliest();
    settings.autoCommit = false;
    settings.group.protocol = GroupProtocol::Consumer;
    settings.group.instanceId = std::move(instanceId);
    settings.group.rack = "east";
    settings.group.remoteAssignor = "range";
    return settings;
  }
  void createTopic(const std::string& name, Uuid id) {
    metadata.topicId_ = id;
    metadata.setTopic(name, 4);
  }
  /// Joins, and owns t-0 and t-1 in epoch 1.
  void join() {
    ASSERT_TRUE(backend->subscribe({"t"}, listener));
    (void)poll();
    (void)respond(1, ById{{kFirstId, {0, 1}}});
    (void)poll();
    (void)respond(1);
    ASSERT_EQ(std::exchange(listener->lines, {}), Lines{"assigned t-0 t-1"});
  }
  test::MockNetworkClient::TakenCall<Heartbeat> next() {
    run();
    if (broker.heartbeats.empty()) throw std::runtime_error("the member has sent no heartbeat");
    auto call = std::move(broker.heartbeats.front());
    broker.heartbeats.pop_front();
    return call;
  }
  /// Answers the oldest heartbeat, and returns it.
  Heartbeat respond(std::int32_t epoch, const std::optional<ById>& assignment = {}, ErrorCode code = ErrorCode::None) {
    auto call = next();
    const Heartbeat request = call.request;
    protocol::ConsumerGroupHeartbeatResponse response{
        .errorCode = code, .memberEpoch = epoch, .heartbeatIntervalMs = 500};
    if (assignment) response.assignment = protocol::ConsumerGroupHeartbeatResponse::Assignment{};
    for (const auto& [id, partitions] : assignment.value_or(ById()))
      response.assignment->topicPartitions.push_back({.topicId = id, .partitions = partitions});
    call.respond(response);
    run();
    return request;
  }
  Heartbeat respondLater(std::int32_t epoch, const std::optional<ById>& assignment = {},
                         ErrorCode code = ErrorCode::None) {
    advance(500ms);
    return respond(epoch, assignment, code);
  }
  bool isQuiet() {
    run();
    return broker.heartbeats.empty();
  }
  std::int32_t epoch() {
    ConsumerGroupMetadata member = valueOrThrow(backend->groupMetadata());
    return member.generationId;
  }
  std::shared_ptr<Listener> listener = std::make_shared<Listener>();
};

TEST(InheritedAssignment, LacksTheTopicsOutsideThePattern) {
  for (const bool onBroker : {false, true}) {
    ConsumerProtocolMember member("instance");
    member.createTopic("old", kSecondId);
    ASSERT_TRUE(onBroker ? member.backend->subscribeOnBroker({"t.*"}, member.listener)
                         : member.backend->subscribePattern("t.*", member.listener));
    (void)member.poll();
    (void)member.respond(1, ById{{kFirstId, {0}}, {kSecondId, {0}}});
    (void)member.poll();
    EXPECT_EQ(member.listener->lines, Lines{"assigned t-0"});
    EXPECT_EQ(ownedIn(member.respond(1)), (ById{{kFirstId, {0}}}));
  }
}

void expectAllFields(const Heartbeat& heartbeat) {
  EXPECT_EQ(heartbeat.rackId, "east");
  EXPECT_EQ(heartbeat.serverAssignor, "range");
  EXPECT_EQ(heartbeat.rebalanceTimeoutMs, 300'000);
  EXPECT_EQ(heartbeat.subscribedTopicNames, Lines{"t"});
  EXPECT_TRUE(heartbeat.topicPartitions);
}

TEST(ConsumerMembership, JoinsInsidePollAndThenSendsOnlyWhatChanges) {
  ConsumerProtocolMember member;
  ASSERT_TRUE(member.backend->subscribe({"t"}, member.listener));
  EXPECT_TRUE(member.isQuiet());
  (void)member.poll();
  const Heartbeat first = member.respond(1, ById{{kFirstId, {0}}});
  expectAllFields(first);
  EXPECT_EQ(first.memberEpoch, 0);
  EXPECT_EQ(ownedIn(first), ById());
  EXPECT_TRUE(member.isQuiet()) << "only poll() applies an assignment";
  (void)member.poll();
  const Heartbeat acknowledgement = member.respond(1);
  EXPECT_EQ(ownedIn(acknowledgement), (ById{{kFirstId, {0}}}));
  EXPECT_FALSE(acknowledgement.subscribedTopicNames);
  member.advance(499ms);
  EXPECT_TRUE(member.isQuiet());
  EXPECT_FALSE(member.respondLater(2).topicPartitions);
  EXPECT_EQ(member.epoch(), 2) << "a transaction needs the current epoch";
  ASSERT_TRUE(member.backend->subscribe({"t", "u"}, member.listener));
  (void)member.poll();
  EXPECT_EQ(member.respond(2).subscribedTopicNames, (Lines{"t", "u"}));
}

TEST(ConsumerMembership, LostHeartbeatResponse) {
  ConsumerProtocolMember member;
  member.join();
  member.advance(500ms);
  member.next().fail(ErrorCode::NetworkException);
  member.advance(200ms);
  const Heartbeat again = member.respond(2);
  expectAllFields(again);
  EXPECT_EQ(again.memberEpoch, 1);
  EXPECT_EQ(ownedIn(again), (ById{{kFirstId, {0, 1}}}));
  EXPECT_EQ(member.coordinators.forgotten_, 1);
}

TEST(ConsumerMembership, SlowRevocation) {
  ConsumerProtocolMember member;
  member.join();
  (void)member.respondLater(1, ById{{kFirstId, {0}}});
  member.listener->inRevoked = [&] {
    EXPECT_FALSE(member.respondLater(1).topicPartitions);
    (void)member.respondLater(1, {}, ErrorCode::CoordinatorLoadInProgress);
    EXPECT_EQ(ownedIn(member.respondLater(1)), (ById{{kFirstId, {0, 1}}})) << "t-1 is not released yet";
  };
  (void)member.poll();
  member.listener->inRevoked = nullptr;
  EXPECT_EQ(member.listener->lines, (Lines{"revoked t-1", "assigned"}));
  EXPECT_EQ(ownedIn(member.respond(2)), (ById{{kFirstId, {0}}}));
}

TEST(ConsumerMembership, ClaimsAPartitionThatItsListenerIsStillTaking) {
  ConsumerProtocolMember member;
  member.join();
  (void)member.respondLater(2, ById{{kFirstId, {0, 1, 2}}});
  (void)member.respondLater(2, ById{{kFirstId, {0, 1}}});
  (void)member.respondLater(2, {}, ErrorCode::NotCoordinator);
  EXPECT_EQ(ownedIn(member.respondLater(2)), (ById{{kFirstId, {0, 1, 2}}})) << "another member must not get t-2 yet";
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, (Lines{"assigned t-2", "revoked t-2", "assigned"}));
}

TEST(ConsumerMembership, RejoinAfterFence) {
  for (const ErrorCode code : {ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId, ErrorCode::GroupIdNotFound}) {
    ConsumerProtocolMember member;
    member.join();
    member.broker.append(kT0, 1);
    const std::string id = member.respondLater(0, {}, code).memberId;
    EXPECT_NE(member.warnings.find("group.consumer.session.timeout.ms"), std::string::npos) << member.warnings;
    member.listener->inLost = [&] {
      member.advance(1min);
      EXPECT_TRUE(member.isQuiet());
    };
    EXPECT_TRUE(member.poll().empty());
    EXPECT_EQ(member.listener->lines, Lines{"lost t-0 t-1"});
    const Heartbeat rejoin = member.respond(7, ById());
    expectAllFields(rejoin);
    EXPECT_EQ(rejoin.memberId, id);
    EXPECT_EQ(rejoin.memberEpoch, 0);
    EXPECT_EQ(ownedIn(rejoin), ById());
    EXPECT_EQ(member.epoch(), 1) << "a transaction on the lost partitions must stay fenced";
  }
}

TEST(ConsumerMembership, LeaveBeforeFirstResponse) {
  ConsumerProtocolMember member;
  member.broker.holdsGroup = true;
  ASSERT_TRUE(member.backend->subscribe({"t"}, member.listener));
  (void)member.poll();
  ASSERT_TRUE(member.backend->unsubscribe());
  ASSERT_TRUE(member.backend->subscribe({"t"}, member.listener));
  (void)member.poll();
  const Heartbeat join = member.respond(1, ById{{kFirstId, {0}}});
  const Heartbeat leave = member.respond(-1);
  EXPECT_FALSE(join.memberId.empty());
  EXPECT_EQ(leave.memberId, join.memberId);
  EXPECT_EQ(leave.memberEpoch, -1);
  EXPECT_EQ(member.respond(3, ById{{kFirstId, {1}}}).memberEpoch, 0);
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, Lines{"assigned t-1"});
  member.broker.holdsGroup = false;
}

TEST(ConsumerMembership, NamesNoMemberForATransactionAfterItUnsubscribes) {
  ConsumerProtocolMember member;
  member.join();
  ASSERT_TRUE(member.backend->unsubscribe());
  ConsumerGroupMetadata former = valueOrThrow(member.backend->groupMetadata());
  EXPECT_EQ(former.generationId, -1);
  EXPECT_EQ(former.memberId, "");
}

TEST(ConsumerMembership, GoesOnAfterItsListenerThrows) {
  ConsumerProtocolMember member;
  member.join();
  (void)member.respondLater(1, ById{{kFirstId, {0}}});
  member.listener->inRevoked = [] { throw std::runtime_error("listener"); };
  EXPECT_THROW((void)member.pollError(), std::runtime_error);
  member.listener->inRevoked = nullptr;
  EXPECT_EQ(ownedIn(member.respond(2)), (ById{{kFirstId, {0}}})) << "should release t-1 without another poll";
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, (Lines{"revoked t-1", "assigned"}));
}

TEST(ConsumerMembership, AnInterruptedCommitIsNotSentForLostPartitions) {
  ConsumerProtocolMember member;
  member.join();
  member.advance(6min);  // max.poll.interval.ms
  member.delaysTasks = true;
  member.backend->wakeup();
  EXPECT_EQ(errorCodeOf(member.backend->commitSync(OffsetMap{{kT0, {.offset = 5}}}, 1h)), ErrorCode::Wakeup);
  EXPECT_TRUE(member.broker.commits.empty());
}

TEST(ConsumerMembership, CommitWithOlderEpoch) {
  ConsumerProtocolMember member;
  member.join();
  const auto commit = [&](Error& result) {
    member.broker.commitErrors = {ErrorCode::StaleMemberEpoch};
    member.driver().commit({.offsets = {{kT0, {.offset = 5}}, {{"t", 1}, {.offset = 5}}},
                            .untilDeadline = true,
                            .committer = OffsetCommits::Committer::AssignedMember,
                            .deadline = member.clock.now() + 1min,
                            .done = [&result](const Error& why) { result = why; }});
  };
  Error result(ErrorCode::Cancelled);
  commit(result);
  (void)member.respond(2);  // sent early, because of the refusal
  member.advance(100ms);
  EXPECT_FALSE(result) << result.message();
  EXPECT_EQ(member.broker.commits.back().size(), 2U);

  commit(result);
  (void)member.respond(2, ById{{kFirstId, {0}}});
  (void)member.poll();
  (void)member.respond(4, ById{{kFirstId, {0, 1}}});  // another member has owned t-1 in between
  (void)member.poll();
  member.advance(100ms);
  EXPECT_EQ(result.code(), ErrorCode::CommitFailed);
  EXPECT_EQ(member.broker.commits.back().size(), 1U);
  EXPECT_TRUE(member.broker.commits.back().contains(kT0));
}

TEST(ConsumerMembership, LooksUpOffsetsWithItsEpoch) {
  ConsumerProtocolMember member;
  member.join();
  (void)member.respondLater(2, ById{{kFirstId, {0, 1, 2}}});
  member.broker.silent = true;
  (void)member.poll();
  auto lookup = member.network.find<protocol::OffsetFetchRequest>();
  ASSERT_TRUE(lookup);
  EXPECT_EQ(lookup.request.groups.at(0).memberEpoch, 2);
  protocol::OffsetFetchResponse stale;
  stale.groups.emplace_back().errorCode = ErrorCode::StaleMemberEpoch;
  lookup.respond(stale);
  member.advance(100ms);
  EXPECT_FALSE(member.pollError());
  EXPECT_EQ(member.network.find<protocol::OffsetFetchRequest>().request.groups.size(), 1U);
}

TEST(ConsumerMembership, UnknownTopicId) {
  ConsumerProtocolMember member;
  member.join();
  ASSERT_TRUE(member.backend->subscribe({"t", "u"}, member.listener));
  (void)member.poll();
  (void)member.respond(1);
  const int updates = member.metadata.updates_;
  (void)member.respondLater(2, ById{{kFirstId, {0, 1, 2}}, {kSecondId, {3}}});
  (void)member.poll();
  EXPECT_EQ(ownedIn(member.respond(2)), (ById{{kFirstId, {0, 1, 2}}}));
  EXPECT_GT(member.metadata.updates_, updates);
  member.createTopic("u", kSecondId);
  (void)member.poll();
  EXPECT_EQ(ownedIn(member.respond(2)), (ById{{kFirstId, {0, 1, 2}}, {kSecondId, {3}}}));
  EXPECT_EQ(std::exchange(member.listener->lines, {}), (Lines{"assigned t-2", "assigned u-3"}));

  constexpr Uuid kRecreated{3, 3};
  member.createTopic("u", kRecreated);
  (void)member.respondLater(3, ById{{kFirstId, {0, 1, 2}}, {kRecreated, {3}}});
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, (Lines{"revoked u-3", "assigned u-3"}));
}

TEST(ConsumerMembership, ReleasesAPartitionThatItNeverResolved) {
  ConsumerProtocolMember member;
  member.join();
  (void)member.respondLater(2, ById{{kFirstId, {0, 1}}, {kSecondId, {3}}});
  (void)member.respond(2, ById{{kFirstId, {0, 1}}});
  EXPECT_EQ(ownedIn(member.respond(3)), (ById{{kFirstId, {0, 1}}}));
  EXPECT_TRUE(member.isQuiet());
}

TEST(ConsumerMembership, StaticRestart) {
  ConsumerProtocolMember second("instance");
  ASSERT_TRUE(second.backend->subscribe({"t"}, {}));
  (void)second.poll();
  EXPECT_EQ(second.respond(0, {}, ErrorCode::UnreleasedInstanceId).instanceId, "instance");
  EXPECT_EQ(second.pollError().code(), ErrorCode::UnreleasedInstanceId);
  EXPECT_EQ(second.respondLater(1, ById()).memberEpoch, 0) << "the first process may have stopped by now";

  ConsumerProtocolMember first("instance");
  first.join();
  (void)first.respondLater(0, {}, ErrorCode::FencedInstanceId);
  for (int polls = 0; polls < 3; ++polls) {
    EXPECT_EQ(first.pollError().code(), ErrorCode::FencedInstanceId);
    first.advance(1s);
  }
  EXPECT_EQ(first.listener->lines, Lines{"lost t-0 t-1"});
  EXPECT_TRUE(first.isQuiet());
}

TEST(ConsumerMembership, LeavesWhenNoPollComesInTime) {
  ConsumerProtocolMember member;
  member.join();
  member.advance(5min);
  EXPECT_EQ(member.broker.leavingEpochs, std::vector{-1});
  EXPECT_TRUE(member.isQuiet());
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, Lines{"lost t-0 t-1"});
  EXPECT_EQ(member.respond(3, ById()).memberEpoch, 0);
}

TEST(ConsumerMembership, ABrokerPatternUsesIdsSoThatItCreatesNoTopic) {
  ConsumerProtocolMember member;
  ASSERT_TRUE(member.backend->subscribeOnBroker({"t["}, member.listener));
  (void)member.poll();
  (void)member.respond(0, {}, ErrorCode::InvalidRegularExpression);
  EXPECT_EQ(member.pollError().code(), ErrorCode::InvalidRegularExpression);
  (void)member.respondLater(0, {}, ErrorCode::InvalidRegularExpression);
  ASSERT_TRUE(member.backend->subscribeOnBroker({"t.*"}, member.listener));
  EXPECT_FALSE(member.pollError()) << "the error was about the old pattern";
  EXPECT_EQ(member.respondLater(1, ById{{kFirstId, {0}}}).subscribedTopicRegex, "t.*");
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, Lines{"assigned t-0"});
  EXPECT_EQ(member.metadata.ids_, std::vector{kFirstId});
  EXPECT_TRUE(member.metadata.topics_.empty() && !member.metadata.all_);
  EXPECT_EQ(errorCodeOf(ConsumerFixture().backend->subscribeOnBroker({"t.*"}, {})), ErrorCode::IllegalState);
}

TEST(ConsumerMembership, DoesNotRejoinWhenItsPatternMatchesMoreWhileItCloses) {
  ConsumerProtocolMember member;
  ASSERT_TRUE(member.backend->subscribePattern("t.*", {}));
  (void)member.poll();
  (void)member.respond(1, ById());
  member.driver().close(GroupMembershipOperation::Default, [] {});
  member.createTopic("t2", kSecondId);
  EXPECT_TRUE(member.isQuiet());
}

TEST(CloseOptions, DecideWhetherTheMemberLeavesInBothProtocols) {
  using enum GroupMembershipOperation;
  struct Case {
    bool isStatic;
    GroupMembershipOperation operation;
    std::vector<std::int32_t> epochs;
  };
  for (const Case& testCase :
       {Case{false, Default, {-1}}, Case{false, LeaveGroup, {-1}}, Case{false, RemainInGroup, {}},
        Case{true, Default, {-2}}, Case{true, LeaveGroup, {-1}}, Case{true, RemainInGroup, {-2}}}) {
    const auto instanceId = testCase.isStatic ? std::optional<std::string>("instance") : std::nullopt;
    ConsumerProtocolMember member(instanceId);
    member.join();
    EXPECT_TRUE(member.backend->close(CloseOptions{.groupMembershipOperation = testCase.operation}));
    EXPECT_EQ(member.broker.leavingEpochs, testCase.epochs);
    EXPECT_EQ(member.listener->lines, Lines{"revoked t-0 t-1"});

    ConsumerSettings settings;
    settings.group.instanceId = instanceId;
    ConsumerFixture classic(settings);
    ASSERT_TRUE(classic.backend->subscribe({"t"}, {}));
    (void)classic.poll();
    EXPECT_TRUE(classic.backend->close(CloseOptions{.groupMembershipOperation = testCase.operation}));
    EXPECT_EQ(classic.broker.left.has_value(), testCase.epochs == std::vector{-1});
  }
}

TEST(MembershipStates, MatchTheChartOfTheConsumerProtocol) {
  EXPECT_TRUE(
      klamm::test::chartMatches(ConsumerMembership::kStates, "libclient/src/consumer/group/consumer_membership.h"));
}

}  // namespace
}  // namespace klamm::consumer
