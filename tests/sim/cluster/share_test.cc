// Event sequences that are known to break share groups: state writes that fail, and nodes that die between two steps.

#include <list>

#include "protocol/76_share_group_heartbeat.h"
#include "protocol/78_share_fetch.h"
#include "protocol/79_share_acknowledge.h"
#include "protocol/90_describe_share_group_offsets.h"
#include "protocol/91_alter_share_group_offsets.h"
#include "protocol/92_delete_share_group_offsets.h"
#include "record/batch_builder.h"
#include "sim/cluster/schedule.h"
#include "support/fakes/faulty_disk.h"

namespace klamm::cluster_sim {
namespace {

using testing::IsEmpty;

/// Broker 1 is the group coordinator and broker 2 the share coordinator; each is the other's successor. Broker 1 also
/// has the dead letters. Broker 3 leads "orders", which has three records, with 2 as its successor.
class ShareSchedule : public Schedule {
 protected:
  using Offsets = std::vector<std::int64_t>;
  using Types = std::vector<std::int8_t>;
  static constexpr const char* kGroup = "workers";
  static constexpr const char* kDeadLetters = "dlq.orders";
  static constexpr std::int8_t kAccept = 1, kRelease = 2, kReject = 3;

  /// A share session with a connection of its own.
  struct Session {
    Session(Cluster& cluster, std::int32_t leader, std::string member, std::string group = kGroup)
        : client(cluster, leader), member(std::move(member)), group(std::move(group)) {}
    RawClient client;
    std::string member;
    std::string group;
    std::int32_t epoch = 0;
  };

  explicit ShareSchedule(const char* maxLag = "3000", const char* writeTimeout = "5000")
      : Schedule(Settings{{"group.share.min.record.lock.duration.ms", "1000"},
                          {"replica.lag.time.max.ms", maxLag},
                          {"share.coordinator.write.timeout.ms", writeTimeout},
                          {"share.coordinator.state.topic.num.partitions", "1"}}) {
    protocol::CreateTopicsRequest request;
    request.topics.push_back(
        {.name = kOffsets.topic, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, {1, 2}}}});
    request.topics.push_back(
        {.name = kShareState.topic, .numPartitions = -1, .replicationFactor = -1, .assignments = {{0, {2, 1}}}});
    request.topics.push_back({.name = kDeadLetters,
                              .numPartitions = -1,
                              .replicationFactor = -1,
                              .assignments = {{0, {1}}},
                              .configs = {{"errors.deadletterqueue.group.enable", "true"}}});
    controller().controller.createTopics(request, [](const auto&) {});
    createTopic({3, 2});
    configureGroup("share.auto.offset.reset", "earliest");
    for (const char* value : {"a", "b", "c"}) produce(3, value);
  }

  void configureGroup(const std::string& key, const std::string& value) { configure(32, kGroup, key, value); }
  Uuid topicId() { return cluster.image()->topic("orders")->id; }
  template <class Request>
  auto callCoordinator(const Request& request) {
    cluster.pass(100ms);
    return RawClient(cluster, cluster.image()->partition(kOffsets.topic, 0)->leader).call(request).value();
  }
  static protocol::ShareGroupHeartbeatRequest heartbeat(std::int32_t epoch, const std::string& group = kGroup) {
    return {.groupId = group,
            .memberId = "first",
            .memberEpoch = epoch,
            .rackId = std::nullopt,
            .subscribedTopicNames = std::vector<std::string>{"orders"}};
  }
  void join(const std::string& group = kGroup) {
    std::int32_t epoch = 0;
    await("the member has the partition", [&] {
      const auto response = callCoordinator(heartbeat(epoch, group));
      if (response.errorCode == ErrorCode::None) epoch = response.memberEpoch;
      return response.assignment && !response.assignment->topicPartitions.empty();
    });
  }
  std::int64_t storedStartOffset() {
    const protocol::DescribeShareGroupOffsetsRequest request{{{kGroup, {{{"orders", {0}}}}}}};
    const auto group = callCoordinator(request).groups.at(0);
    return group.topics.empty() ? -1 : group.topics[0].partitions.at(0).startOffset;
  }

  /// Returns the offsets that one request acquires.
  Offsets fetch(Session& session) {
    protocol::ShareFetchRequest request{session.group, session.member, session.epoch};
    ++session.epoch;
    request.maxWaitMs = 100;
    request.maxRecords = 100;
    request.batchSize = 100;
    request.minBytes = 1;
    request.topics.push_back({topicId(), {{0}}});
    const auto response = session.client.call(request).value();
    EXPECT_EQ(response.errorCode, ErrorCode::None);
    Offsets offsets;
    for (const auto& topic : response.responses) {
      for (const auto& range : topic.partitions.at(0).acquiredRecords)
        for (std::int64_t offset = range.firstOffset; offset <= range.lastOffset; ++offset) offsets.push_back(offset);
    }
    return offsets;
  }
  /// Fetches until the session has acquired `last`.
  Offsets fetchUpTo(Session& session, std::int64_t last) {
    std::set<std::int64_t> offsets;
    await(formatted("offset {} is delivered", last), [&] {
      for (const std::int64_t offset : fetch(session)) offsets.insert(offset);
      return offsets.contains(last);
    });
    return {offsets.begin(), offsets.end()};
  }
  /// Returns a function that waits for the result.
  std::function<ErrorCode()> startAcknowledging(Session& session, std::int64_t first, const Types& types) {
    protocol::ShareAcknowledgeRequest request{session.group, session.member, session.epoch};
    ++session.epoch;
    const std::int64_t last = first + std::ssize(types) - 1;
    request.topics.push_back(
        {.topicId = topicId(),
         .partitions = {
             {.partitionIndex = 0,
              .acknowledgementBatches = {{.firstOffset = first, .lastOffset = last, .acknowledgeTypes = types}}}}});
    return [response = session.client.send(request)] {
      return response().value().responses.at(0).partitions.at(0).errorCode;
    };
  }

  /// Holds the messages of one kind between brokers, and waits for the first.
  void awaitHeld(ApiKey api, bool isResponse) {
    const auto isHeld = std::make_shared<bool>(false);
    cluster.network.hold([=](const Network::Message& message) {
      const bool matches = message.api == api && message.isResponse == isResponse;
      *isHeld |= matches;
      return matches;
    });
    await("a message is held", [&] { return *isHeld; });
  }
};

/// The parameters are the coordinator that dies, and whether the share coordinator has done its part by then.
class HalfInitialized : public ShareSchedule, public testing::WithParamInterface<std::tuple<std::int32_t, bool>> {
 protected:
  /// Sends a request to the group coordinator, and kills a coordinator during the `step` between the two.
  template <class Request>
  void interrupt(const Request& request, ApiKey step) {
    const auto [victim, isStored] = GetParam();
    RawClient client(cluster, 1);
    (void)client.send(request);
    awaitHeld(step, isStored);
    cluster.kill(victim);
    cluster.network.reset(3 - victim);
    cluster.network.heal();
    cluster.start(victim);
    awaitStable();
  }
  /// Leaves the group empty, and the old state in the leader's memory.
  void acceptAllAndLeave() {
    join();
    Session session(cluster, 3, "first");
    ASSERT_THAT(fetchUpTo(session, 2), ElementsAre(0, 1, 2));
    ASSERT_EQ(startAcknowledging(session, 0, Types(3, kAccept))(), ErrorCode::None);
    ASSERT_EQ(callCoordinator(heartbeat(-1)).errorCode, ErrorCode::None);
  }
  void expectDeliveries(const Offsets& offsets) {
    join();
    Session session(cluster, 3, "first");
    EXPECT_EQ(fetchUpTo(session, 2), offsets);
    EXPECT_EQ(startAcknowledging(session, offsets.at(0), Types(offsets.size(), kAccept))(), ErrorCode::None);
  }
};
INSTANTIATE_TEST_SUITE_P(Share, HalfInitialized, testing::Combine(testing::Values(1, 2), testing::Bool()));

TEST_P(HalfInitialized, CreationResumes) {
  interrupt(heartbeat(0), ApiKey::InitializeShareGroupState);
  expectDeliveries({0, 1, 2});
}

TEST_P(HalfInitialized, AResetCanBeRepeated) {
  acceptAllAndLeave();
  const protocol::AlterShareGroupOffsetsRequest request{kGroup, {{"orders", {{0, 1}}}}};
  interrupt(request, ApiKey::InitializeShareGroupState);
  await("the reset succeeds", [&] {
    const auto response = callCoordinator(request);
    return response.errorCode == ErrorCode::None &&
           response.responses.at(0).partitions.at(0).errorCode == ErrorCode::None;
  });
  expectDeliveries({1, 2});
}

TEST_P(HalfInitialized, ADeletionCanBeRepeated) {
  acceptAllAndLeave();
  const protocol::DeleteShareGroupOffsetsRequest request{kGroup, {{"orders"}}};
  interrupt(request, ApiKey::DeleteShareGroupState);
  await("the state is gone",
        [&] { return callCoordinator(request).errorCode == ErrorCode::None && storedStartOffset() == -1; });
  expectDeliveries({0, 1, 2});
}

class CrashWhileArchiving : public ShareSchedule {
 protected:
  /// Rejects the first record, and kills the leader while its dead letter or the response to it is on the way.
  void rejectAndCrash(bool isWritten) {
    configureGroup("errors.deadletterqueue.topic.name", kDeadLetters);
    configureGroup("errors.deadletterqueue.copy.record.enable", "true");
    join();
    Session session(cluster, 3, "first");
    ASSERT_THAT(fetchUpTo(session, 2), ElementsAre(0, 1, 2));
    (void)startAcknowledging(session, 0, {kReject, kAccept});
    awaitHeld(ApiKey::Produce, isWritten);
    cluster.kill(3);
    cluster.network.reset(1);
    cluster.network.heal();
    awaitLeader(2);
  }
  void expectArchived() {
    Session session(cluster, 2, "first");
    EXPECT_THAT(fetchUpTo(session, 2), ElementsAre(2));
    await("the record is archived", [this] { return storedStartOffset() == 2; });
  }
  std::size_t letters() { return invariants.history({kDeadLetters, 0}).find("a").size(); }
};

TEST_F(CrashWhileArchiving, TheNextLeaderWritesTheDeadLetter) {
  rejectAndCrash(/*isWritten=*/false);
  ASSERT_EQ(letters(), 0U);
  expectArchived();
  EXPECT_EQ(letters(), 1U);
}

TEST_F(CrashWhileArchiving, TheNextLeaderRepeatsAnUnconfirmedDeadLetter) {
  rejectAndCrash(/*isWritten=*/true);
  expectArchived();
  EXPECT_EQ(letters(), 2U);
}

TEST_F(CrashWhileArchiving, TheRecordIsArchivedEvenIfItsDeadLetterFails) {
  rejectAndCrash(/*isWritten=*/false);
  stop(1);
  expectArchived();
  EXPECT_EQ(letters(), 0U);
}

/// Broker 2 follows the dead letters. The session holds all three records.
class SlowShare : public ShareSchedule {
 protected:
  explicit SlowShare(const char* writeTimeout = "5000") : ShareSchedule(/*maxLag=*/"30000", writeTimeout) {
    controller().controller.alterPartitionReassignments({5000, true, {{kDeadLetters, {{0, Ids{1, 2}}}}}},
                                                        [](const auto&) {});
    configureGroup("errors.deadletterqueue.topic.name", kDeadLetters);
    awaitStable();
    join();
    EXPECT_THAT(fetchUpTo(session, 2), ElementsAre(0, 1, 2));
  }
  std::int64_t letters() { return cluster.replica(2, {kDeadLetters, 0})->logEndOffset(); }

  Session session{cluster, 3, "first"};
};

TEST_F(SlowShare, ADeadLetterWaitsForASlowFollower) {
  delayResponses(1, 2, 8s);
  (void)startAcknowledging(session, 0, {kReject});
  cluster.pass(25s);
  EXPECT_EQ(letters(), 1);
}

TEST_F(SlowShare, ADeadLetterIsRetriedAfterARequestThatGetsNoResponse) {
  (void)startAcknowledging(session, 0, {kReject});
  awaitHeld(ApiKey::Produce, /*isResponse=*/false);
  cluster.network.hold([now = cluster.scheduler.now()](const auto& message) {
    return message.api == ApiKey::Produce && message.sent <= now;
  });
  cluster.pass(35s);
  EXPECT_EQ(letters(), 1);
}

TEST_F(SlowShare, AStateWriteIsRetriedAfterARequestThatGetsNoResponse) {
  const auto result = startAcknowledging(session, 0, {kAccept});
  awaitHeld(ApiKey::WriteShareGroupState, /*isResponse=*/false);
  cluster.network.hold([now = cluster.scheduler.now()](const auto& message) {
    return message.api == ApiKey::WriteShareGroupState && message.sent <= now;
  });
  EXPECT_EQ(result(), ErrorCode::None);
}

class SlowShareWithLongTimeout : public SlowShare {
 protected:
  SlowShareWithLongTimeout() : SlowShare(/*writeTimeout=*/"30000") {}
};

TEST_F(SlowShareWithLongTimeout, AnAcknowledgementWaitsForADistantCoordinator) {
  delayResponses(2, 3, 8s);
  EXPECT_EQ(startAcknowledging(session, 0, {kAccept})(), ErrorCode::None);
}

TEST_F(SlowShare, AnAcknowledgementLeavesAFrozenCoordinatorAsSoonAsItIsFenced) {
  cluster.freeze(2, 60s);
  const TimePoint start = cluster.scheduler.now();
  const auto result = startAcknowledging(session, 0, {kAccept});
  cluster.pass(100ms);
  cluster.fence(2);
  EXPECT_EQ(result(), ErrorCode::None);
  EXPECT_LT(cluster.scheduler.now() - start, 1s);
}

TEST_F(ShareSchedule, ABatchOfDeadLettersFitsIntoASegment) {
  configureGroup("errors.deadletterqueue.topic.name", kDeadLetters);
  configureGroup("errors.deadletterqueue.copy.record.enable", "true");
  configure(2, kDeadLetters, "max.message.bytes", "10000000");
  configure(2, kDeadLetters, "segment.bytes", "1048576");
  for (const char filler : {'d', 'e'}) produce(3, std::string(600'000, filler));
  join();
  Session session(cluster, 3, "first");
  ASSERT_EQ(fetchUpTo(session, 4).size(), 5U);
  (void)startAcknowledging(session, 3, {kReject, kReject});
  cluster.pass(1s);
  EXPECT_EQ(cluster.replica(1, {kDeadLetters, 0})->logEndOffset(), 2);
}

TEST_F(ShareSchedule, ABatchIsReadOnceForAllOfItsDeadLettersAndTheirRetries) {
  constexpr int kJobs = 40;
  configureGroup("errors.deadletterqueue.topic.name", kDeadLetters);
  configureGroup("errors.deadletterqueue.copy.record.enable", "true");
  const auto valueOf = [](int job) { return formatted("{:10000}", job); };
  record::BatchBuilder builder;
  for (int job = 0; job < kJobs; ++job) {
    // Letters with and without a key go into separate batches.
    const auto key = job % 4 < 2 ? std::optional(asBytes("key")) : std::nullopt;
    const std::string value = valueOf(job);
    ASSERT_TRUE(builder.append(cluster.scheduler.clock().wallMillis(), key, asBytes(value)));
  }
  const Buffer batch = builder.close({}).value();
  cluster.node(3)->context().replicas.append(kOrders, batch, {}, [](const auto&) {});
  join();
  Session session(cluster, 3, "first");
  ASSERT_EQ(fetchUpTo(session, 2 + kJobs).size(), 3U + kJobs);

  const auto& disk = dynamic_cast<const test::FaultyDisk&>(cluster.disk(3));
  const std::uint64_t before = disk.bytesRead();
  (void)startAcknowledging(session, 3, Types(kJobs, kReject));
  awaitHeld(ApiKey::Produce, /*isResponse=*/false);
  cluster.network.reset(1);
  cluster.network.heal();
  const PartitionHistory& letters = invariants.history({kDeadLetters, 0});
  await("the last letter is written", [&] { return !letters.find(valueOf(kJobs - 1)).empty(); });
  for (int job = 0; job < kJobs; ++job) EXPECT_EQ(letters.find(valueOf(job)).size(), 1U) << job;
  EXPECT_LT(disk.bytesRead() - before, 2 * batch.size());
}

/// "orders" ends with a batch of 20 MB. The dead-letter writers of a broker have room for only two copies of it.
class LargeOriginals : public ShareSchedule {
 protected:
  static constexpr int kJobs = 40;
  static constexpr const char* kLocalLetters = "dlq.local";  ///< on broker 3, so its letters need no network

  LargeOriginals() {
    protocol::CreateTopicsRequest request;
    request.topics.push_back({.name = kLocalLetters,
                              .numPartitions = -1,
                              .replicationFactor = -1,
                              .assignments = {{0, {3}}},
                              .configs = {{"errors.deadletterqueue.group.enable", "true"}}});
    controller().controller.createTopics(request, [](const auto&) {});
    record::BatchBuilder builder;
    for (int job = 0; job <= kJobs; ++job) {
      const auto key = job % 2 == 0 ? std::optional(asBytes("key")) : std::nullopt;  // each letter needs its own batch
      const std::string value = job < kJobs ? valueOf(job) : std::string(20'000'000, ' ');
      EXPECT_TRUE(builder.append(cluster.scheduler.clock().wallMillis(), key, asBytes(value)));
    }
    batch = builder.close({.compression = {compress::CompressionType::Zstd}}).value();
    cluster.node(3)->context().replicas.append(kOrders, batch, {}, [](const auto&) {});
  }

  static std::string valueOf(int job) { return formatted("job {:02}", job); }
  /// Adds a group, and returns a session that holds all jobs.
  Session& addGroup(const std::string& deadLetterTopic) {
    const std::string group = formatted("group-{}", sessions.size());
    configure(32, group, "share.auto.offset.reset", "earliest");
    configure(32, group, "errors.deadletterqueue.topic.name", deadLetterTopic);
    configure(32, group, "errors.deadletterqueue.copy.record.enable", "true");
    join(group);
    Session& session = sessions.emplace_back(cluster, 3, "first", group);
    EXPECT_EQ(fetchUpTo(session, 3 + kJobs).size(), 4U + kJobs);
    return session;
  }
  void rejectJobs(Session& session) { (void)startAcknowledging(session, 3, Types(kJobs, kReject)); }
  std::size_t lettersOf(const std::string& topic, int job) {
    return invariants.history({topic, 0}).find(valueOf(job)).size();
  }

  Buffer batch;
  std::list<Session> sessions;
};

TEST_F(LargeOriginals, DeadLetterWritersTakeTurns) {
  constexpr std::size_t kGroups = 5;
  while (sessions.size() < kGroups) addGroup(kDeadLetters);
  const auto& disk = dynamic_cast<const test::FaultyDisk&>(cluster.disk(3));
  const std::uint64_t before = disk.bytesRead();
  for (Session& session : sessions) rejectJobs(session);
  awaitHeld(ApiKey::Produce, /*isResponse=*/false);
  cluster.pass(500ms);  // all writers start
  cluster.network.heal();
  await("the last letters are written", [&] { return lettersOf(kDeadLetters, kJobs - 1) == kGroups; });
  for (int job = 0; job < kJobs; ++job) EXPECT_EQ(lettersOf(kDeadLetters, job), kGroups) << job;
  EXPECT_LT(disk.bytesRead() - before, 3 * kGroups * batch.size());
}

TEST_F(LargeOriginals, StuckWritersDelayAnotherForAtMostTenSeconds) {
  Session& healthy = addGroup(kLocalLetters);
  Session& first = addGroup(kDeadLetters);
  Session& second = addGroup(kDeadLetters);
  rejectJobs(first);
  rejectJobs(second);
  awaitHeld(ApiKey::Produce, /*isResponse=*/false);
  cluster.pass(500ms);
  rejectJobs(healthy);
  cluster.pass(9s);
  ASSERT_EQ(lettersOf(kLocalLetters, 0), 0U) << "the stuck writers keep their batches";
  cluster.pass(2s);
  EXPECT_EQ(lettersOf(kLocalLetters, 0), 1U);
}

TEST_F(LargeOriginals, WritersWithoutALeaderDelayNobody) {
  Session& healthy = addGroup(kLocalLetters);
  Session& first = addGroup(kDeadLetters);
  Session& second = addGroup(kDeadLetters);
  stop(1);
  await("the dead letters have no leader", [&] { return cluster.image()->partition(kDeadLetters, 0)->leader < 0; });
  rejectJobs(first);
  rejectJobs(second);
  cluster.pass(500ms);
  rejectJobs(healthy);
  cluster.pass(2s);
  EXPECT_EQ(lettersOf(kLocalLetters, kJobs - 1), 1U);
}

TEST_F(ShareSchedule, SessionsOfOneFetchDoNotAllStartAtTheSamePartition) {
  protocol::CreatePartitionsRequest growth{.topics = {{.name = "orders", .count = 2}}};
  growth.topics[0].assignments = {{{.brokerIds = {3, 2}}}};
  controller().controller.createPartitions(growth, [](const auto&) {});
  await("the partition exists", [&] { return cluster.replica(3, {"orders", 1}) != nullptr; });
  awaitStable();
  cluster.produce(3, {"orders", 1}, "d", [](const auto&) {});
  const protocol::AlterShareGroupOffsetsRequest reset{kGroup, {{"orders", {{0, 0}, {1, 0}}}}};
  std::set<std::int32_t> served;
  for (int member = 0; member < 10; ++member) {
    await("the group is reset", [&] { return callCoordinator(reset).errorCode == ErrorCode::None; });
    Session session(cluster, 3, formatted("member-{}", member));
    protocol::ShareFetchRequest request{.groupId = kGroup,
                                        .memberId = session.member,
                                        .maxWaitMs = 1000,
                                        .minBytes = 1,
                                        .maxRecords = 1,
                                        .batchSize = 1,
                                        .topics = {{topicId(), {{0}, {1}}}}};
    const auto response = session.client.call(request).value();
    for (const auto& partition : response.responses.at(0).partitions)
      if (!partition.acquiredRecords.empty()) served.insert(partition.partitionIndex);
  }
  EXPECT_THAT(served, ElementsAre(0, 1));
}

class WriteInFlight : public ShareSchedule {
 protected:
  /// Holds the write of an acknowledgement during `meanwhile`, and then fails it. The leader must repeat the write.
  void failWrite(const std::function<void()>& meanwhile, const Offsets& released) {
    join();
    Session first(cluster, 3, "first");
    Session second(cluster, 3, "second");
    EXPECT_THAT(fetchUpTo(first, 2), ElementsAre(0, 1, 2));
    const auto result = startAcknowledging(first, 0, {kRelease, kAccept, kRelease});
    awaitHeld(ApiKey::WriteShareGroupState, /*isResponse=*/false);
    meanwhile();
    EXPECT_THAT(fetch(second), IsEmpty());
    for (const std::int32_t id : {1, 2}) cluster.kill(id);
    cluster.network.heal();
    EXPECT_NE(result(), ErrorCode::None);
    for (const std::int32_t id : {1, 2}) cluster.start(id);
    awaitStable();
    EXPECT_EQ(fetchUpTo(second, 2), released);
    for (const std::int64_t offset : released)
      EXPECT_EQ(startAcknowledging(second, offset, {kAccept})(), ErrorCode::None);
    EXPECT_EQ(storedStartOffset(), 3);
  }
};

TEST_F(WriteInFlight, ReleasedRecordsReturnOnlyOnceTheyAreStored) {
  failWrite([] {}, {0, 2});
}

TEST_F(WriteInFlight, TheEndOfTheLockChangesNoOutcome) {
  configureGroup("share.record.lock.duration.ms", "1000");
  failWrite([this] { cluster.pass(1500ms); }, {0, 2});
}

TEST_F(WriteInFlight, RecordsThatAreDeletedMeanwhileDoNotReturn) {
  const auto deleteFirst = [this] {
    invariants.history(kOrders).allowDeletionBelow(1);
    ASSERT_TRUE(cluster.node(3)->context().replicas.deleteRecords(kOrders, 1));
  };
  failWrite(deleteFirst, {2});
}

}  // namespace
}  // namespace klamm::cluster_sim
