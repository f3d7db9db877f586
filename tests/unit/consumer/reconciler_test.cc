// Cooperative rebalances and the application's assignors, through the whole consumer.

#include <klamm/exceptions.h>

#include <stdexcept>

#include "consumer/assignors/built_in.h"
#include "consumer_fixture.h"

namespace klamm::consumer {
namespace {

using namespace std::chrono_literals;
using Offsets = std::vector<std::int64_t>;
using Lines = std::vector<std::string>;
using protocol::JoinGroupRequest;
using protocol::OffsetCommitRequest;
using protocol::SyncGroupRequest;

/// A cooperative assignor under the name that the fake broker selects.
struct ScriptedAssignor final : PartitionAssignor {
  std::string_view name() const override { return "range"; }
  bool supportsCooperative() const override { return true; }
  Bytes subscriptionUserData(const std::vector<std::string>& topics) override {
    return Bytes(topics.size(), std::byte{7});
  }
  MemberAssignments assign(const PartitionsByTopic& topics, const MemberSubscriptions& members) override {
    return script(topics, members);
  }
  void onAssignment(const MemberAssignment& assignment, const ConsumerGroupMetadata& member) override {
    received = assignment.userData;
    generation = member.generationId;
  }
  std::function<MemberAssignments(const PartitionsByTopic&, const MemberSubscriptions&)> script;
  Bytes received;
  std::int32_t generation = -1;
};

/// A member that owns t-0 and t-1, and has read two of the four records in each. The test answers its later joins.
struct CooperativeMember : ConsumerFixture {
  explicit CooperativeMember(Assignors others = {}) : ConsumerFixture(settingsWith(std::move(others))) {
    metadata.setTopic("t", 4);
    broker.assignment = {kT0, {"t", 1}};
    for (const TopicPartition& partition : broker.assignment) broker.append(partition, 2);
    EXPECT_TRUE(backend->subscribe({"t"}, listener));
    EXPECT_EQ(poll().size(), 4U);
    for (const TopicPartition& partition : broker.assignment) broker.append(partition, 2);
    run();
    broker.holdsGroup = true;
    listener->lines.clear();
  }
  static ConsumerSettings settingsWith(Assignors assignors) {
    ConsumerSettings settings = earliest();
    assignors.insert(assignors.begin(), std::make_shared<ScriptedAssignor>());
    settings.assignors = std::move(assignors);
    return settings;
  }
  ScriptedAssignor& assignor() { return static_cast<ScriptedAssignor&>(*settings.assignors.front()); }
  /// Makes the member rejoin, and returns the records of that poll.
  Offsets beginRebalance() {
    broker.heartbeat = ErrorCode::RebalanceInProgress;
    advance(3s);
    return poll();
  }
  /// Answers the pending JoinGroup, and returns its subscription.
  MemberSubscription answerJoin(ErrorCode code = ErrorCode::None, const std::string& leader = "other") {
    auto call = network.find<JoinGroupRequest>();
    if (!call) throw std::runtime_error("the member has not rejoined");
    const Buffer mine = call.request.protocols.at(0).metadata;
    protocol::JoinGroupResponse response;
    response.errorCode = code;
    response.generationId = ++broker.generation;
    response.protocolName = "range";
    response.memberId = "m1";
    response.leader = leader;
    response.members = {{.memberId = "m1", .metadata = mine},
                        {.memberId = "m2", .metadata = *encodeSubscription({.topics = {"t"}})}};
    call.respond(response);
    return *decodeSubscription(mine);
  }
  void answerSync(const TopicPartitions& partitions, ErrorCode code = ErrorCode::None) {
    auto call = network.find<SyncGroupRequest>();
    if (!call) throw std::runtime_error("the member has not sent SyncGroup");
    call.respond({.errorCode = code, .assignment = *encodeAssignment({partitions})});
  }
  std::shared_ptr<Listener> listener = std::make_shared<Listener>();
};

const TopicPartitions kBoth{kT0, {"t", 1}};

TEST(CooperativeRebalance, ReportsOnlyThePartitionsThatMoveAndRejoinsToHandThemOver) {
  CooperativeMember member;
  EXPECT_EQ(member.beginRebalance().size(), 4U) << "both partitions should keep delivering";
  EXPECT_EQ(member.answerJoin().ownedPartitions, kBoth);
  member.answerSync({kT0, {"t", 2}});
  (void)member.poll();
  EXPECT_EQ(member.answerJoin().ownedPartitions, (TopicPartitions{kT0, {"t", 2}}));
  member.answerSync({kT0, {"t", 2}});
  (void)member.poll();
  EXPECT_EQ(member.listener->lines, (Lines{"revoked t-1", "assigned t-2", "assigned"}));
  EXPECT_FALSE(member.network.find<JoinGroupRequest>());
}

TEST(CooperativeRebalance, ATransactionalLoopGetsNoRecordsUntilItHasTheNewGeneration) {
  CooperativeMember member;
  ASSERT_TRUE(member.backend->holdForTransactions(/*holds=*/true));
  OffsetMap resets = valueOrThrow(member.backend->heldResets());
  ASSERT_TRUE(member.backend->releaseResets(resets));
  EXPECT_EQ(member.beginRebalance(), Offsets{});
  member.answerJoin();
  member.expireFetches();
  EXPECT_EQ(member.poll(), Offsets{});
  member.answerSync(kBoth);
  Offsets offsets = member.poll();
  member.expireFetches();
  EXPECT_EQ(offsets.size() + member.poll().size(), 4U);
}

TEST(CooperativeRebalance, GivesUpAnUnsubscribedTopicBeforeItJoins) {
  CooperativeMember member;
  ASSERT_TRUE(member.backend->subscribe({"u"}, member.listener));
  EXPECT_TRUE(member.poll().empty());
  EXPECT_EQ(member.listener->lines, Lines{"revoked t-0 t-1"});
  EXPECT_TRUE(member.answerJoin().ownedPartitions.empty());
}

TEST(CooperativeRebalance, MissedSync) {
  CooperativeMember member;
  (void)member.beginRebalance();
  (void)member.answerJoin();
  member.answerSync({}, ErrorCode::RebalanceInProgress);
  member.broker.append(kT0, 1);
  member.broker.heartbeat = ErrorCode::RebalanceInProgress;
  member.advance(3s);
  EXPECT_EQ(member.broker.heartbeat, ErrorCode::None) << "heartbeats should continue while the application is busy";
  EXPECT_EQ(member.poll(), Offsets{4});
  EXPECT_EQ(member.answerJoin().ownedPartitions, kBoth);
  EXPECT_EQ(member.listener->lines, Lines{});
}

TEST(CooperativeRebalance, LostWhileJoining) {
  for (const bool inSync : {false, true}) {
    CooperativeMember member;
    (void)member.beginRebalance();
    (void)member.answerJoin(inSync ? ErrorCode::None : ErrorCode::UnknownMemberId);
    if (inSync) member.answerSync({}, ErrorCode::IllegalGeneration);
    member.broker.append(kT0, 1);
    member.run();
    member.listener->inLost = [&] { EXPECT_FALSE(member.network.find<JoinGroupRequest>()); };
    EXPECT_TRUE(member.poll().empty());
    EXPECT_EQ(member.listener->lines, Lines{"lost t-0 t-1"});
    const MemberSubscription claim = member.answerJoin();
    EXPECT_TRUE(claim.ownedPartitions.empty());
    EXPECT_EQ(claim.generationId, -1);
  }
}

TEST(CooperativeRebalance, CommitDuringJoin) {
  CooperativeMember member;
  member.broker.holdsCommits = true;
  Error result;
  ASSERT_TRUE(member.backend->commitAsync(std::nullopt, [&](const OffsetMap&, const Error& why) { result = why; }));
  (void)member.beginRebalance();
  member.broker.commitErrors = {ErrorCode::IllegalGeneration};
  member.broker.holdsCommits = false;
  member.broker.append(kT0, 1);
  member.run();
  EXPECT_EQ(member.poll(), Offsets{4});
  EXPECT_EQ(result.code(), ErrorCode::RebalanceInProgress);
  EXPECT_EQ(member.listener->lines, Lines{});
}

TEST(CooperativeRebalance, RevokedStopsFirst) {
  CooperativeMember member;
  (void)member.beginRebalance();
  for (const TopicPartition& partition : kBoth) member.broker.append(partition, partition.partition + 1);
  member.run();  // buffers one record of t-0 and two of t-1
  (void)member.answerJoin();
  member.answerSync({kT0});
  member.broker.holdsCommits = true;
  member.listener->inRevoked = [&] {
    EXPECT_EQ(member.broker.committed.at({"t", 1}).offset, 4);
    throw std::runtime_error("listener");
  };
  EXPECT_EQ(member.poll(), Offsets{4}) << "only t-0 should deliver while the commit is held";
  EXPECT_EQ(member.listener->lines, Lines{});
  member.broker.holdsCommits = false;
  member.run();
  EXPECT_THROW((void)member.pollError(), std::runtime_error);
  EXPECT_EQ(member.listener->lines, (Lines{"revoked t-1", "assigned"}));
  EXPECT_EQ(member.answerJoin().ownedPartitions, TopicPartitions{kT0}) << "should rejoin without another poll";
  member.listener->inRevoked = nullptr;
}

TEST(CooperativeRebalance, DoesNotWaitToCommitTheOffsetsOfADeletedTopic) {
  for (const ErrorCode code : {ErrorCode::UnknownTopicId, ErrorCode::UnknownTopicOrPartition}) {
    CooperativeMember member;
    (void)member.beginRebalance();
    (void)member.answerJoin();
    member.answerSync({});
    member.broker.commitErrors = {code};
    (void)member.poll();
    EXPECT_EQ(member.listener->lines, (Lines{"revoked t-0 t-1", "assigned"}));
  }
}

TEST(CooperativeRebalance, MixedAssignors) {
  CooperativeMember member({makeBuiltInAssignor("roundrobin")});
  EXPECT_TRUE(member.beginRebalance().empty());
  EXPECT_EQ(member.listener->lines, Lines{"revoked t-0 t-1"}) << "though the group uses the cooperative assignor";
  EXPECT_TRUE(member.answerJoin().ownedPartitions.empty());
}

TEST(CooperativeRebalance, CommitsWithTheNewGenerationBeforeThePollThatAppliesIt) {
  CooperativeMember member;
  (void)member.beginRebalance();
  EXPECT_EQ(errorCodeOf(member.backend->commitSync(std::nullopt, {})), ErrorCode::RebalanceInProgress);
  (void)member.answerJoin();
  member.answerSync({kT0});
  EXPECT_TRUE(member.backend->commitSync(std::nullopt, {}));
  EXPECT_EQ(member.broker.committed.at({"t", 1}).offset, 4);
}

TEST(CooperativeRebalance, ClosingDuringAJoinReportsThePartitionsAsLost) {
  CooperativeMember member;
  (void)member.beginRebalance();
  EXPECT_TRUE(member.backend->close(1s));
  EXPECT_EQ(member.listener->lines, Lines{"lost t-0 t-1"});
}

/// A new member whose listener goes back ten records from the end. A wakeup has interrupted it before its seek.
struct InterruptedListener : ::testing::Test {
  InterruptedListener() {
    fixture.broker.append(kT0, 30);
    listener->inAssigned = [this] {
      std::int64_t end = valueOrThrow(fixture.backend->position(kT0, {}));
      if (listener->lines.size() == 1) fixture.backend->wakeup();
      OffsetMap committed = valueOrThrow(fixture.backend->committed({kT0}, {}));
      throwIfError(fixture.backend->seek(kT0, {.offset = end - 10}));
    };
    EXPECT_TRUE(fixture.backend->subscribe({"t"}, listener));
    EXPECT_THROW((void)fixture.poll(), WakeupException);
  }
  std::shared_ptr<Listener> listener = std::make_shared<Listener>();
  ConsumerFixture fixture;
};

TEST_F(InterruptedListener, RunsAgainInTheNextPoll) {
  EXPECT_EQ(fixture.poll().size(), 10U);
  EXPECT_EQ(listener->lines, (Lines{"assigned t-0", "assigned t-0"}));
  EXPECT_TRUE(fixture.backend->close(1s));
  EXPECT_EQ(fixture.broker.committed[kT0].offset, 30);
}

TEST_F(InterruptedListener, KeepsItsPartitionsOutOfTheLastCommits) {
  ASSERT_TRUE(fixture.backend->holdForTransactions(/*holds=*/true));
  OffsetMap resets = valueOrThrow(fixture.backend->heldResets());
  EXPECT_TRUE(resets.empty()) << "the exactly-once loop would commit them";
  EXPECT_TRUE(fixture.backend->commitSync(std::nullopt, {}));
  EXPECT_TRUE(fixture.backend->close(1s));
  EXPECT_TRUE(fixture.broker.commits.empty());
}

TEST(PatternSubscription, JoinsOnlyOnceTheMetadataHasAllTopics) {
  ConsumerFixture fixture;
  fixture.broker.assignment = {{"t1", 0}};
  fixture.metadata.hasAllTopics_ = false;
  fixture.metadata.setTopic("t1", 1);  // from an earlier call about this topic
  ASSERT_TRUE(fixture.backend->subscribePattern("t[12]", {}));
  (void)fixture.poll();
  EXPECT_EQ(fixture.broker.joins, 0);
  fixture.metadata.hasAllTopics_ = true;
  fixture.metadata.setTopic("t2", 1);
  (void)fixture.poll();
  EXPECT_EQ(fixture.broker.joins, 1);
}

TEST(OwnAssignor, ExchangesUserDataInsidePoll) {
  CooperativeMember member;
  member.assignor().script = [](const PartitionsByTopic& topics, const MemberSubscriptions& members) {
    EXPECT_EQ(topics.at("t").size(), 4U);
    EXPECT_EQ(members.at("m1").userData, Bytes{std::byte{7}});
    return MemberAssignments{{"m1", {kBoth, {std::byte{9}}}}};
  };
  (void)member.beginRebalance();
  (void)member.answerJoin(ErrorCode::None, "m1");
  EXPECT_FALSE(member.network.find<SyncGroupRequest>()) << "the assignor must not run on the I/O thread";
  (void)member.poll();
  auto sync = member.network.find<SyncGroupRequest>();
  ASSERT_TRUE(sync);
  ASSERT_EQ(sync.request.assignments.size(), 2U) << "an omitted member needs an empty assignment";
  sync.respond({.assignment = Buffer(sync.request.assignments[0].assignment)});
  (void)member.poll();
  EXPECT_EQ(member.assignor().received, Bytes{std::byte{9}});
  EXPECT_EQ(member.assignor().generation, 2);
}

TEST(OwnAssignor, AMistakeFailsTheRebalanceAndTheNextPollJoinsAgain) {
  const std::vector<std::pair<MemberAssignments, std::string>> mistakes = {
      {{{"m1", {kBoth}}, {"m2", {{kT0}}}}, "assigned t-0 twice, to 'm1' and to 'm2'"},
      {{{"m3", {}}}, "'m3', which is not a member"},
      {{{"m2", {{kT0}}}}, "gave t-0 to 'm2' while 'm1' still owns it"},
      {{}, "thrown"},
  };
  CooperativeMember member;
  (void)member.beginRebalance();
  for (const auto& mistake : mistakes) {
    member.assignor().script = [&](const auto&, const auto&) {
      return mistake.first.empty() ? throw std::runtime_error("thrown") : mistake.first;
    };
    EXPECT_EQ(member.answerJoin(ErrorCode::None, "m1").ownedPartitions, kBoth);
    std::string message;
    try {
      message = member.pollError().message();
    } catch (const std::runtime_error& thrown) {
      message = thrown.what();
    }
    EXPECT_NE(message.find(mistake.second), std::string::npos) << message;
    EXPECT_FALSE(member.network.find<SyncGroupRequest>());
    (void)member.poll();
    member.advance(1s);
  }
}

TEST(AssignmentMetadata, ChangesWithTheRacksOfAPartitionButNotWhenABrokerIsDown) {
  const auto clusterWith = [](std::vector<client::NodeId> replicas, client::NodeId down = -1) {
    client::ClusterSnapshot cluster;
    for (const auto& [id, rack] : {std::pair(1, "a"), std::pair(2, "b"), std::pair(3, "b")})
      if (id != down) cluster.nodes[id] = {.id = id, .host = "host", .port = 1, .rack = rack};
    cluster.topics["t"] = std::make_shared<client::TopicMetadata>(
        client::TopicMetadata{.name = "t", .partitions = {{.replicas = std::move(replicas)}}});
    return cluster;
  };
  const AssignmentMetadata layout(clusterWith({1, 2}), {"t"}, /*watchesRacks=*/true);
  EXPECT_FALSE(layout.differsFrom(clusterWith({3, 1})));
  EXPECT_FALSE(layout.differsFrom(clusterWith({1, 2}, /*down=*/2)));
  EXPECT_FALSE(AssignmentMetadata(clusterWith({1, 2}, /*down=*/2), {"t"}, /*watchesRacks=*/true)
                   .differsFrom(clusterWith({1, 2})));
  EXPECT_TRUE(layout.differsFrom(clusterWith({2, 3})));
  EXPECT_FALSE(AssignmentMetadata(clusterWith({1, 2}), {"t"}, /*watchesRacks=*/false).differsFrom(clusterWith({2, 3})));
}

TEST(AssignorSettings, NamesBuiltInAndOwnAssignors) {
  const auto namesFor = [](const Config& more, const Assignors& own = {}) {
    const auto settings = ConsumerSettings::from(Config(more).set("bootstrap.servers", "a:1"), own);
    if (!settings) return settings.error().context();
    std::string names;
    for (const auto& assignor : settings->assignors)
      names.append(assignor->name()).append(assignor->supportsCooperative() ? "* " : " ");
    return names;
  };
  const auto strategy = [](const char* value) { return Config{{"partition.assignment.strategy", value}}; };
  const Assignors own{std::make_shared<ScriptedAssignor>()};
  EXPECT_EQ(namesFor({}), "range cooperative-sticky* ");
  EXPECT_EQ(namesFor(strategy("org.apache.kafka.clients.consumer.StickyAssignor,roundrobin")), "sticky roundrobin ");
  EXPECT_EQ(namesFor({}, own), "range* ");
  EXPECT_EQ(namesFor(strategy("sticky,range"), own), "sticky range* ");
  for (const auto& [message, part] : std::vector<std::pair<std::string, std::string>>{
           {namesFor(strategy("range,stiky")), "'stiky': use range, roundrobin, sticky, cooperative-sticky"},
           {namesFor(strategy("sticky"), own), "does not name your assignor"},
           {namesFor(strategy("range,RangeAssignor")), "twice"},
           {namesFor({{"group.protocol", "consumer"}}, own), "use group.protocol=classic"},
           {namesFor(strategy("range").set("group.protocol", "consumer")), "use group.remote.assignor"},
           {namesFor({{"group.protocol", "consumer"}, {"session.timeout.ms", "6000"}}), "consumer.session.timeout.ms"},
           {namesFor({{"group.protocol", "consumer"}, {"heartbeat.interval.ms", "1"}}), "consumer.heartbeat"}})
    EXPECT_NE(message.find(part), std::string::npos) << message;
}

}  // namespace
}  // namespace klamm::consumer
