// Share groups under fault commands and in the explorer.
#include <gmock/gmock.h>
#include <klamm/admin.h>
#include <klamm/broker/explore.h>
#include <klamm/producer.h>
#include <klamm/share_consumer.h>

#include "fixture.h"
#include "protocol/76_share_group_heartbeat.h"

namespace klamm::broker {
namespace {

using Worker = ShareConsumer<std::string, std::string>;

void resetQueue(const Embedded& kafka, const std::string& group = "g") { kafka.createShareGroup(group, {"jobs"}); }

void configureGroup(const Embedded& kafka, const std::vector<AlterConfigOp>& settings, const std::string& group = "g") {
  Admin(kafka.clientConfig()).incrementalAlterConfigs({{{ConfigResource::Type::Group, group}, settings}}).all.get();
}

Worker startWorker(const Embedded& kafka, const std::string& group = "g") {
  Config config = kafka.clientConfig().set("group.id", group).set("client.id", "worker").set("max.poll.records", "1");
  Worker worker(config.set("share.acquire.mode", "record_limit").set("share.acknowledgement.mode", "explicit"));
  worker.subscribe({"jobs"});
  return worker;
}

/// Returns the next record's offset and delivery count, such as "0#1", and acknowledges it without a commit.
std::string take(Worker& worker, AcknowledgeType type = AcknowledgeType::Accept) {
  std::string taken;
  for (const auto& record : worker.poll(20s)) {
    worker.acknowledge(record, type);
    taken += formatted("{}#{}", record.offset, record.deliveryCount.value());
  }
  return taken;
}

ErrorCode commit(Worker& worker) { return worker.commitSync().at({"jobs", 0}).code(); }

Embedded startQueue(std::size_t jobs) {
  Embedded kafka = Embedded::start({.config = {{"share.coordinator.state.topic.num.partitions", "1"},
                                               {"share.coordinator.snapshot.update.records.per.snapshot", "1"}},
                                    .faultPort = 0});
  kafka.produce("jobs", Values(jobs, "job"));
  resetQueue(kafka);
  return kafka;
}

/// Gives each partition one batch.
void produceLargeBatches(const Embedded& kafka, int partitions, std::size_t jobsEach) {
  Producer<std::string, std::string> producer(kafka.clientConfig().set("linger.ms", "20000"));
  for (int partition = 0; partition < partitions; ++partition) {
    for (std::size_t job = 0; job < jobsEach; ++job)
      producer.send({.topic = "jobs", .partition = partition, .value = "job"}, nullptr);
  }
  producer.flush();
}

/// Has no jobs yet.
Embedded startQueueWithPartitions(int partitions) {
  Embedded kafka = Embedded::start(
      {.config = {{"share.coordinator.state.topic.num.partitions", "1"}, {"offsets.topic.num.partitions", "1"}}});
  kafka.createTopic("jobs", {.partitions = partitions});
  resetQueue(kafka);
  return kafka;
}

TEST(ShareFaults, EveryPartitionGetsItsTurnWhenEachPollIsCommitted) {
  const Embedded kafka = startQueueWithPartitions(4);
  produceLargeBatches(kafka, 4, 100);
  Worker worker = startWorker(kafka);
  std::vector<int> turns(4);
  for (int poll = 0; poll < 40; ++poll) {
    for (const auto& job : worker.poll(20s)) {
      worker.acknowledge(job);
      ++turns.at(static_cast<std::size_t>(job.partition));
    }
    (void)worker.commitSync();
  }
  EXPECT_THAT(turns, testing::Each(testing::Ge(5)));  // a partition that loads late misses some of its ten
}

/// Polls until it has had `jobs` jobs, and returns how many came from each partition.
std::map<int, int> jobsByPartition(Worker& worker, int jobs) {
  std::map<int, int> counts;
  for (int taken = 0; taken < jobs;) {
    const auto records = worker.poll(20s);
    if (records.empty()) break;
    for (const auto& record : records) ++counts[record.partition];
    taken += static_cast<int>(records.count());
  }
  return counts;
}

TEST(ShareFaults, TheRestOfAResponseIsNoTurn) {
  const Embedded kafka = startQueueWithPartitions(2);
  configureGroup(kafka, {{"share.partition.max.record.locks", "100"}});
  Producer<std::string, std::string> producer(kafka.clientConfig().set("batch.size", "1"));  // the window then binds
  for (int job = 0; job < 2'000; ++job) producer.send({.topic = "jobs", .partition = job % 2, .value = "job"}, nullptr);
  producer.flush();
  Worker worker(kafka.clientConfig().set("group.id", "g").set("max.poll.records", "101"));
  worker.subscribe({"jobs"});
  const auto hasItsShare = testing::Pair(testing::_, testing::Ge(200));
  EXPECT_THAT(jobsByPartition(worker, 1'000), testing::ElementsAre(hasItsShare, hasItsShare));
}

TEST(ShareFaults, ALastDeliveryIsNoTurn) {
  const Embedded kafka = startQueueWithPartitions(2);
  configureGroup(kafka, {{"share.delivery.count.limit", "2"}});
  produceLargeBatches(kafka, 2, 1'000);
  const Config config = kafka.clientConfig().set("group.id", "g").set("max.poll.records", "50");
  Worker closing(config), successor(config);
  closing.subscribe({"jobs"});
  ASSERT_EQ(closing.poll(20s).count(), 50U);
  closing.close();
  successor.subscribe({"jobs"});
  const auto hasItsShare = testing::Pair(testing::_, testing::Ge(100));
  EXPECT_THAT(jobsByPartition(successor, 600), testing::ElementsAre(hasItsShare, hasItsShare));
}

TEST(ShareFaults, APartitionWithFewJobsDoesNotHoldUpALastDelivery) {
  const Embedded kafka = startQueueWithPartitions(2);
  configureGroup(kafka, {{"share.delivery.count.limit", "2"}});
  produceLargeBatches(kafka, 1, 1'000);
  Producer<std::string, std::string> producer(kafka.clientConfig());
  Worker worker(kafka.clientConfig().set("group.id", "g").set("share.acknowledgement.mode", "explicit"));
  worker.subscribe({"jobs"});
  int backlog = 1'000;
  for (int poll = 0; poll < 30 && backlog > 0; ++poll) {
    producer.send({.topic = "jobs", .partition = 1, .value = "job"}, nullptr);
    producer.flush();
    for (const auto& job : worker.poll(20s)) {
      const bool fails = job.partition == 0 && job.offset == 0;
      worker.acknowledge(job, fails ? AcknowledgeType::Release : AcknowledgeType::Accept);
      if (job.partition == 0 && job.deliveryCount == 1) --backlog;
    }
    (void)worker.commitSync();
  }
  EXPECT_EQ(backlog, 0);
}

TEST(ShareFaults, ALastDeliveryHasItsOwnResponse) {
  const Embedded kafka = startQueueWithPartitions(3);
  produceLargeBatches(kafka, 3, 4);
  for (const int limit : {2, 5}) {
    const std::string group = formatted("limit-{}", limit);
    resetQueue(kafka, group);
    configureGroup(kafka, {{"share.delivery.count.limit", std::to_string(limit)}}, group);
    Worker worker(kafka.clientConfig().set("group.id", group).set("share.acknowledgement.mode", "explicit"));
    worker.subscribe({"jobs"});
    for (int lastDeliveries = 0; lastDeliveries < 3 * 4;) {
      const auto jobs = worker.poll(20s);
      ASSERT_FALSE(jobs.empty());
      for (const auto& job : jobs) {
        worker.acknowledge(job, AcknowledgeType::Release);
        if (job.deliveryCount < limit) continue;
        ASSERT_EQ(jobs.count(), 1U) << group;
        ++lastDeliveries;
      }
    }
  }
}

TEST(ShareFaults, AFailedAcknowledgementKeepsTheSessionAndAdvanceEndsItsLock) {
  Embedded kafka = startQueue(3);
  Worker worker = startWorker(kafka);
  std::vector<ErrorCode> outcomes;
  worker.setAcknowledgementCommitCallback([&](const auto&, const Error& error) { outcomes.push_back(error.code()); });
  kafka.failRequests("ShareAcknowledge", ErrorCode::InvalidRecordState, {.count = 2, .topic = "jobs", .group = "g"});
  EXPECT_EQ(take(worker), "0#1");
  EXPECT_EQ(take(worker), "1#1");  // its ShareFetch carried the first acknowledgement
  EXPECT_EQ(commit(worker), ErrorCode::InvalidRecordState);
  kafka.advance(30s);
  EXPECT_EQ(take(worker), "0#2");
  EXPECT_EQ(outcomes, std::vector(2, ErrorCode::InvalidRecordState));
  EXPECT_EQ(commit(worker), ErrorCode::None);
  for (const RecordedRequest& request : kafka.requests("ShareFetch"))
    EXPECT_NE(request.error, "INVALID_SHARE_SESSION_EPOCH");
  kafka.failRequests("ShareFetch", ErrorCode::TopicAuthorizationFailed,
                     {.topic = "jobs"});  // only its session names it
  EXPECT_THROW((void)worker.poll(20s), TopicAuthorizationException);
}

TEST(ShareFaults, TheKitWaitsUntilEveryRecordIsAcknowledged) {
  const Embedded kafka = startQueue(1);
  Worker worker = startWorker(kafka);
  EXPECT_EQ(take(worker), "0#1");
  EXPECT_THROW(kafka.awaitAcknowledged("g", "jobs", 0s), TimeoutException);
  EXPECT_THROW(kafka.awaitAcknowledged("absent", "jobs", 0s), TimeoutException);
  EXPECT_THROW(kafka.createShareGroup("g", {"jobs"}), GroupNotEmptyException);
  worker.commitAsync();
  kafka.awaitAcknowledged("g", "jobs");
}

TEST(ShareFaults, TheKitWaitsOnlyForRecordsThatTheGroupWouldGet) {
  const Embedded kafka = startQueueWithPartitions(1);
  Producer<std::string, std::string> producer(kafka.clientConfig().set("transactional.id", "source"));
  producer.initTransactions();
  producer.beginTransaction();
  producer.send({.topic = "jobs", .value = "committed"}).get();
  producer.commitTransaction();
  (void)kafka.values("jobs");  // waits for the marker
  Worker worker = startWorker(kafka);
  EXPECT_EQ(take(worker), "0#1");
  EXPECT_THROW(kafka.awaitAcknowledged("g", "jobs", 0s), TimeoutException);
  EXPECT_EQ(commit(worker), ErrorCode::None);
  kafka.awaitAcknowledged("g", "jobs", 0s);

  configureGroup(kafka, {{"share.isolation.level", "read_committed"}});
  producer.beginTransaction();
  producer.send({.topic = "jobs", .value = "aborted"}).get();
  EXPECT_THROW(kafka.awaitAcknowledged("g", "jobs", 0s), TimeoutException) << "it may still commit";
  producer.abortTransaction();
  kafka.awaitAcknowledged("g", "jobs", 10s);
  configureGroup(kafka, {{"share.isolation.level", "read_uncommitted"}});
  EXPECT_THROW(kafka.awaitAcknowledged("g", "jobs", 0s), TimeoutException);
}

TEST(ShareFaults, AResetReachesALeaderThatAnExpiredMemberStillUses) {
  Embedded kafka = startQueue(1);
  Worker stalled = startWorker(kafka);
  EXPECT_EQ(take(stalled), "0#1");
  EXPECT_EQ(commit(stalled), ErrorCode::None);
  kafka.holdRequests("ShareGroupHeartbeat");
  kafka.awaitHeld("ShareGroupHeartbeat");
  kafka.expireMembers("g");
  resetQueue(kafka);
  Worker next = startWorker(kafka);
  EXPECT_EQ(take(next), "0#1");
  kafka.heal();
}

TEST(ShareFaults, ALockOnADeletedRecordDoesNotHoldThePartitionBack) {
  Embedded kafka = startQueue(2'501);
  Worker stalled = startWorker(kafka), other = startWorker(kafka);
  EXPECT_EQ(take(stalled), "0#1");
  Admin(kafka.clientConfig()).deleteRecords({{{"jobs", 0}, RecordsToDelete{2'500}}}).values.at({"jobs", 0}).get();
  EXPECT_EQ(take(other), "2500#1");
}

TEST(ShareFaults, ADeadLetterThatTheTopicRejectsSparesItsNeighbours) {
  Embedded kafka = startQueue(1);  // without a key
  kafka.produce("jobs", {"a", "accepted", std::string(1'900, 'x'), "b"}, {.key = "k"});
  kafka.produce("jobs", {"c"}, {.key = "k"});
  kafka.createTopic("dlq.jobs", {.configs = {{"errors.deadletterqueue.group.enable", "true"},
                                             {"cleanup.policy", "compact"},
                                             {"max.message.bytes", "2000"}}});
  configureGroup(kafka, {{"errors.deadletterqueue.topic.name", "dlq.jobs"},
                         {"errors.deadletterqueue.copy.record.enable", "true"}});
  Worker worker(kafka.clientConfig().set("group.id", "g").set("share.acknowledgement.mode", "explicit"));
  worker.subscribe({"jobs"});
  for (const auto& job : worker.poll(20s))
    worker.acknowledge(job, job.offset == 2 ? AcknowledgeType::Accept : AcknowledgeType::Reject);
  EXPECT_EQ(commit(worker), ErrorCode::None);
  EXPECT_EQ(kafka.values("dlq.jobs", {.atLeast = 3}), (Values{"a", "b", "c"}));
}

class ShareCluster : public ClusterTest {};

TEST_F(ShareCluster, OnFiveNodesTheProducersBatchesDoNotDecideHowMuchAWorkerLocks) {
  constexpr std::size_t kJobsPerPartition = 300;
  startCluster(5, /*asProcesses=*/false,
               {{"share.coordinator.state.topic.num.partitions", "1"}, {"offsets.topic.num.partitions", "1"}});
  embedded->createTopic("jobs", {.partitions = 5});
  resetQueue(*embedded);
  produceLargeBatches(*embedded, 5, kJobsPerPartition);
  Worker worker(embedded->clientConfig().set("group.id", "g").set("max.poll.records", "100"));
  worker.subscribe({"jobs"});
  std::set<std::pair<int, std::int64_t>> done;
  while (done.size() < 5 * kJobsPerPartition) {
    const auto jobs = worker.poll(20s);
    ASSERT_THAT(jobs.count(), testing::AllOf(testing::Gt(0U), testing::Le(100U)));
    for (const auto& job : jobs) {
      ASSERT_EQ(job.deliveryCount, 1);
      done.emplace(job.partition, job.offset);
    }
  }
}

/// Node 1 leads the jobs. Node 2 has the share group's state, and node 3 its dead letters.
class LastDelivery : public ShareCluster {
 protected:
  /// Lets a worker hold the last delivery of the only job.
  void SetUp() override {
    startCluster(3, /*asProcesses=*/false,
                 {{"share.coordinator.state.topic.num.partitions", "1"}, {"offsets.topic.num.partitions", "1"}});
    embedded->createTopic("jobs");
    embedded->createTopic("dlq.jobs",
                          {.configs = {{"errors.deadletterqueue.group.enable", "true"}, {"min.insync.replicas", "3"}}});
    resetQueue(*embedded);
    configureGroup(*embedded, {{"errors.deadletterqueue.topic.name", "dlq.jobs"}, {"share.delivery.count.limit", "2"}});
    cluster().moveLeader("jobs", 0, 1);
    cluster().moveLeader("__share_group_state", 0, 2);
    cluster().moveLeader("dlq.jobs", 0, 3);
    embedded->produce("jobs", {"stuck"});
    worker.emplace(startWorker(*embedded));
    ASSERT_EQ(take(*worker, AcknowledgeType::Release), "0#1");
    ASSERT_EQ(worker->poll(20s).count(), 1U);
  }
  std::optional<std::int64_t> lag() {
    Admin admin(embedded->clientConfig());
    return admin.listShareGroupOffsets({{"g", std::nullopt}}).values.at("g").get().at({"jobs", 0}).lag;
  }

  std::optional<Worker> worker;
};

TEST_F(LastDelivery, AdvanceWaitsForTheDeadLetterAndTheArchiving) {
  cluster().delay(1, 2, 50ms);
  cluster().delay(1, 3, 50ms);
  cluster().advance(31s);
  EXPECT_EQ(lag(), 0);
  EXPECT_EQ(embedded->records("dlq.jobs").size(), 1U);
}

TEST_F(LastDelivery, AdvanceDoesNotWaitForADeadLetterThatNeedsAStoppedNode) {
  cluster().stop(2);
  cluster().advance(31s, 10s);
  cluster().start(2);
  embedded->awaitAcknowledged("g", "jobs");
}

TEST_F(ShareCluster, NobodyJoinsDuringADeletion) {
  startCluster(3, /*asProcesses=*/false,
               {{"share.coordinator.state.topic.num.partitions", "1"}, {"offsets.topic.num.partitions", "1"}});
  embedded->createTopic("jobs");
  resetQueue(*embedded);
  const int node = cluster().coordinator("g");
  cluster().moveLeader("__share_group_state", 0, node % 3 + 1);
  cluster().holdRequests("DeleteShareGroupState", {.clientId = formatted("node-{}", node)});
  Admin admin(embedded->clientConfig());
  const auto deleted = admin.deleteShareGroups({"g"});
  cluster().awaitHeld("DeleteShareGroupState");
  const protocol::ShareGroupHeartbeatRequest join{.groupId = "g",
                                                  .memberId = "member",
                                                  .memberEpoch = 0,
                                                  .rackId = {},
                                                  .subscribedTopicNames = std::vector<std::string>{"jobs"}};
  EXPECT_EQ(send(node, join).get().errorCode, ErrorCode::CoordinatorLoadInProgress);
  cluster().heal();
  EXPECT_NO_THROW(deleted.values.at("g").get());
}

TEST(ShareFaults, PruningKeepsTheStateOfAnIdleGroup) {
  Embedded kafka = startQueue(100);
  resetQueue(kafka, "idle");
  {
    Worker idle = startWorker(kafka, "idle"), busy = startWorker(kafka);
    take(idle);
    take(idle, AcknowledgeType::Release);
    EXPECT_EQ(commit(idle), ErrorCode::None);
    for (int i = 0; i < 100; ++i) ASSERT_NE(take(busy), "");
  }
  const TimePoint deadline = systemClock().now() + 30s;
  while (kafka.records("__share_group_state").front().offset < 10) ASSERT_LT(systemClock().now(), deadline);
  kafka.restart(1);
  Worker idle = startWorker(kafka, "idle");
  EXPECT_EQ(take(idle), "1#2");
}

TEST(ShareFaults, TheExplorerFindsAJobThatRunsTwice) {
  int runs = 0;
  const auto setup = [&](const TestRun& run) {
    runs = 0;
    run.kafka.produce("jobs", {"pay"});
    resetQueue(run.kafka);
  };
  const auto work = [&](const TestRun& run) {
    Worker worker = startWorker(run.kafka);
    while (!take(worker).empty()) {
      ++runs;
      if (commit(worker) == ErrorCode::None) break;
    }
  };
  ExploreOptions options{
      .setup = setup, .program = work, .check = [&](const TestRun& run) { run.require(runs == 1, "twice"); }};
  options.faults = {"lose-request", "evict"};
  options.repeat = 1;
  const ExploreReport report = explore(options);
  EXPECT_EQ(report.findings, (std::vector<std::string>{"lose-request ShareAcknowledge#1 client=worker",
                                                       "evict ShareAcknowledge#1 client=worker"}))
      << report.text;
}

}  // namespace

}  // namespace klamm::broker
