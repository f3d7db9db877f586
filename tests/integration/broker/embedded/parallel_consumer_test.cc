#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <latch>
#include <thread>

#include "base/clock.h"

namespace klamm::parallel_test {
namespace {

using namespace std::chrono_literals;
using Parallel = ParallelConsumer<std::string, std::string>;

class ParallelRun : public testing::Test {
 protected:
  ParallelRun() {
    send("first", 1);
    admin.alterConsumerGroupOffsets("g", {{jobs, {.offset = 0}}}).all.get();  // auto.offset.reset stays unset
  }
  void send(const std::string& value, std::int64_t timestamp = systemClock().wallMillis()) {
    producer.send({.topic = "jobs", .timestamp = timestamp, .key = "k", .value = value, .headers = {{"trace", "7"}}})
        .get();
  }
  std::int64_t committed() { return reader.committed({jobs}).at(jobs).offset; }
  Parallel::Record firstOf(const std::string& topic) {
    reader.assign({{topic, 0}});
    reader.seek({topic, 0}, 0);
    for (const auto& record : reader.poll(30s)) return record;
    throw std::runtime_error(topic + " is empty");
  }
  static double metric(const Parallel& consumer, std::string_view name) {
    for (const Metric& candidate : consumer.metrics()) {
      if (candidate.name == name) return candidate.value;
    }
    return -1;
  }
  static void awaitAbandonment(const Attempt& attempt) {
    std::latch stopped(1);
    const std::stop_callback onStop(attempt.stopToken(), [&] { stopped.count_down(); });
    stopped.wait();
  }

  const TopicPartition jobs{"jobs", 0};
  broker::Embedded cluster = broker::Embedded::start({.config = {{"log.retention.ms", "-1"}}});
  Config config = cluster.clientConfig().set("group.id", "g").set("enable.auto.commit", false);
  Admin admin{config};
  Producer<std::string, std::string> producer{config};
  Consumer<std::string, std::string> reader{config};
};

TEST_F(ParallelRun, EachHopReplacesTheErrorHeadersAndGetsTheCurrentTime) {
  const std::int64_t begun = systemClock().wallMillis();
  Parallel consumer(config, {.ordering = Ordering::None,
                             .retry = {.attempts = 2, .backoff = 1ms},
                             .retryTopics = {100ms, 200ms},
                             .deadLetterTopic = "dead"});
  consumer.run({"jobs"}, [&](const auto& record, Attempt& attempt) {
    EXPECT_EQ(record.topic, "jobs");
    EXPECT_EQ(record.timestamp, 1);
    if (attempt.number() == 4) consumer.stop(60s);
    throw std::runtime_error(std::string(100'000, 'x'));
  });
  const auto retry = firstOf("jobs.g.retry-100"), dead = firstOf("dead");
  EXPECT_EQ(retry.headers.size(), firstOf("jobs.g.retry-200").headers.size());
  EXPECT_GE(retry.timestamp, begun);
  EXPECT_GE(dead.timestamp, retry.timestamp + 300);
  EXPECT_EQ(dead.value, "first");
  EXPECT_EQ(dead.headers.size(), 7U);
  EXPECT_TRUE(dead.headers.last("trace"));
  EXPECT_EQ(dead.headers.last("__dlq.errors.message").value().value->size(), 1024U);
  EXPECT_EQ(metric(consumer, "retries-total"), 1);
  EXPECT_EQ(metric(consumer, "retry-topic-records-total"), 2);
  EXPECT_EQ(metric(consumer, "dead-letters-total"), 1);
  EXPECT_GE(metric(consumer, "rebalance-total"), 1);
  EXPECT_GE(metric(consumer, "record-send-total"), 3);
}

TEST_F(ParallelRun, AForkedChildCanDestroyTheRunningConsumer) {
  std::optional<Parallel> consumer(std::in_place, config);
  int status = -1;
  consumer->run({"jobs"}, [&](const auto&) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(20);
      consumer.reset();  // as exit() does with a static one
      ::_exit(0);
    }
    ::waitpid(child, &status, 0);
    consumer->stop();
  });
  EXPECT_EQ(status, 0);
  EXPECT_EQ(committed(), 1);
}

TEST_F(ParallelRun, ARetryTopicIsReadFromItsStartWhateverTheResetPolicy) {
  producer.send({.topic = "jobs.g.retry-1", .value = "waiting"}).get();
  std::stop_source stop;
  const auto handler = [&](const auto& record) {
    if (record.value == "waiting") stop.request_stop();
  };
  Parallel(config, {.ordering = Ordering::None, .retryTopics = {1ms}}).run({"jobs"}, handler, stop.get_token());
}

TEST_F(ParallelRun, AFailedRecordWithNowhereToGoEndsTheRunAndIsNotCommitted) {
  send("bad");
  cluster.failRequests("Produce", ErrorCode::TopicAuthorizationFailed);
  for (const char* deadLetters : {"", "dead"}) {
    Parallel consumer(config, {.retry = {.attempts = 1}, .deadLetterTopic = deadLetters});
    const auto dropsItsHandle = [](const auto& record, Attempt& attempt) {
      if (record.value == "bad") static_cast<void>(attempt.defer());
    };
    EXPECT_THROW(consumer.run({"jobs"}, dropsItsHandle), RecordProcessingException);
    EXPECT_THAT(consumer.health().problem, testing::HasSubstr("jobs-0 at offset 1 failed"));
    EXPECT_EQ(committed(), 1);
  }
}

TEST_F(ParallelRun, AStopAbandonsAHandlerAfterItsTimeout) {
  send("slow");
  Parallel consumer(config);
  consumer.run({"jobs"}, [&](const auto& record, Attempt& attempt) {
    if (record.value != "slow") return;
    EXPECT_EQ(metric(consumer, "records-in-flight"), 1);
    consumer.stop(10ms);
    awaitAbandonment(attempt);
  });
  EXPECT_EQ(committed(), 1);
}

TEST_F(ParallelRun, ARefusedCommitIsLoggedAndTriedAgain) {
  std::atomic<int> warnings = 0;
  config.setLogger(
      [&](LogLevel, std::string_view line) { warnings += line.find("UNKNOWN_SERVER_ERROR") != line.npos; });
  cluster.failRequests("OffsetCommit", ErrorCode::UnknownServerError);
  Parallel consumer(config.set("auto.commit.interval.ms", 10));
  std::jthread running(
      [&](const std::stop_token& stop) { EXPECT_NO_THROW(consumer.run({"jobs"}, [](const auto&) {}, stop)); });
  EXPECT_EQ(cluster.awaitCommitted("g", "jobs", 0, 1), 1);
  EXPECT_EQ(warnings, 1);
}

/// During a join, the commit cannot succeed, and LeaveGroup needs a new connection.
TEST_F(ParallelRun, TheLastCommitLeavesTimeToLeaveTheGroup) {
  config.set("partition.assignment.strategy", "cooperative-sticky").set("heartbeat.interval.ms", 300);
  Parallel consumer(config.set("connections.max.idle.ms", 1000));
  consumer.run({"jobs"}, [&](const auto&) {
    cluster.holdRequests("JoinGroup");
    cluster.failRequests("Heartbeat", ErrorCode::RebalanceInProgress);
    cluster.awaitHeld("JoinGroup");
    consumer.stop();
  });
  EXPECT_TRUE(admin.describeConsumerGroups({"g"}).values.at("g").get().members.empty());
}

TEST_F(ParallelRun, ALossStopsTheHandlerAndItsRecordComesAgain) {
  Parallel consumer(config.set("heartbeat.interval.ms", 50).set("session.timeout.ms", 6000), {.drainTimeout = 1h});
  int calls = 0;
  consumer.run({"jobs"}, [&](const auto&, Attempt& attempt) {
    if (++calls == 2) {
      consumer.stop();
      return;
    }
    cluster.failRequests("Heartbeat", ErrorCode::IllegalGeneration);
    awaitAbandonment(attempt);
  });
  EXPECT_EQ(metric(consumer, "records-abandoned-total"), 1);
  EXPECT_EQ(committed(), 1);
}

TEST_F(ParallelRun, ADelayHoldsARecordButNotUntilATimestampFarAhead) {
  send("now");
  send("ahead", systemClock().wallMillis() + 3'000'000);
  Parallel consumer(config, {.delay = 1h, .topicDelays = {{"jobs", 1s}}});
  consumer.run({"jobs"}, [&](const auto& record) {
    if (record.value == "ahead") {
      consumer.stop();
      return;
    }
    EXPECT_GE(systemClock().wallMillis(), record.timestamp + 1000);
  });
}

TEST_F(ParallelRun, AnExpiredOffsetSkipsNothingThatStillExists) {
  send("kept");
  admin.deleteRecords({{jobs, {1}}}).all.get();
  Parallel consumer(config);
  consumer.run({"jobs"}, [&](const auto&) { consumer.stop(); });
  EXPECT_EQ(metric(consumer, "records-processed-total"), 1);
}

TEST_F(ParallelRun, ACreatedTopicHoldsALargeRecordForLongerThanItsDelay) {
  send(std::string(1'048'400, 'x'));
  const AlterConfigOp oneDay{.name = "retention.ms", .value = "86400000"};
  admin.incrementalAlterConfigs({{{ConfigResource::Type::Topic, "jobs"}, {oneDay}}}).all.get();
  Parallel consumer(config, {.ordering = Ordering::None, .retry = {.attempts = 1}, .retryTopics = {24h * 93}});
  consumer.run({"jobs"}, [&](const auto& record) {
    if (record.offset == 0) return;
    consumer.stop(60s);
    throw std::runtime_error("down");
  });
  EXPECT_EQ(committed(), 2);
  const ConfigResource topic{ConfigResource::Type::Topic, "jobs.g.retry-8035200000"};
  EXPECT_THAT(admin.describeConfigs({topic}).values.at(topic).get(),
              testing::Contains(testing::Field(&ConfigEntry::value, testing::Eq(std::string("8640000000")))));
}

TEST_F(ParallelRun, ANewGroupCommitsWhereItStartsAlsoInAQuietPartition) {
  Parallel consumer(config.set("group.id", "new").set("auto.commit.interval.ms", 3'600'000));
  const std::jthread runner([&](std::stop_token stop) { consumer.run({"jobs"}, [](const auto&) {}, stop); });
  EXPECT_EQ(cluster.awaitCommitted("new", "jobs", 0, 1), 1);
}

TEST_F(ParallelRun, NoHandlerStartsWhileTheSessionMayHaveExpired) {
  auto quick = broker::Embedded::start(
      {.config = {{"group.consumer.min.heartbeat.interval.ms", "50"}, {"group.consumer.heartbeat.interval.ms", "50"}}});
  quick.produce("jobs", {"first", "second"}, {.key = "k"});
  Parallel consumer(
      quick.clientConfig().set("group.id", "g").set("group.protocol", "consumer").set("auto.offset.reset", "earliest"),
      {.sessionTimeout = 500ms});
  std::latch expired(1);
  std::atomic<bool> isHealed = false;
  const std::jthread healer([&] {
    expired.wait();
    std::this_thread::sleep_for(200ms);
    isHealed = true;
    quick.heal();
  });
  consumer.run({"jobs"}, [&](const auto& record) {
    if (record.value == "second") {
      EXPECT_TRUE(isHealed);
      consumer.stop();
      return;
    }
    quick.holdRequests("ConsumerGroupHeartbeat");
    quick.awaitHeld("ConsumerGroupHeartbeat");
    std::this_thread::sleep_for(500ms);
    expired.count_down();
  });
}

TEST_F(ParallelRun, ARefusedOffsetDoesNotStopTheOtherPartitions) {
  cluster.createTopic("gone");
  cluster.produce("gone", {"last"});
  config.set("client.id", "parallel").set("auto.offset.reset", "earliest").set("allow.auto.create.topics", false);
  Parallel consumer(config, {.maxUncommittedRecords = 4});
  const auto handler = [&](const auto& record) {
    if (record.topic != "gone") return;
    // Without new metadata, no rebalance takes the partition away.
    cluster.holdRequests("Metadata", {.count = 1000, .clientId = "parallel"});
    admin.deleteTopics({"gone"}).all.get();
    cluster.produce("jobs", broker::Values(40, "more"));
  };
  const std::jthread runner([&](std::stop_token stop) { consumer.run({"jobs", "gone"}, handler, stop); });
  EXPECT_EQ(cluster.awaitCommitted("g", "jobs", 0, 41), 41);
  cluster.createTopic("gone");  // or the last commit would wait for it
  cluster.heal();
}

TEST_F(ParallelRun, ABacklogOfLargeBatchesIsFetchedOnce) {
  constexpr int kPartitions = 12, kRecords = 100, kSize = 1000;
  cluster.createTopic("backlog", {.partitions = kPartitions});
  for (int partition = 0; partition < kPartitions; ++partition)
    cluster.produce("backlog", broker::Values(kRecords, std::string(kSize, 'x')), {.partition = partition});
  config.set("auto.offset.reset", "earliest").set("fetch.max.bytes", 110'000);
  Parallel consumer(config, {.maxBufferedBytes = 150'000});
  std::atomic<int> handled = 0;
  consumer.run({"backlog"}, [&](const auto&) {
    std::this_thread::sleep_for(1ms);
    if (++handled == kPartitions * kRecords) consumer.stop();
  });
  EXPECT_EQ(metric(consumer, "discarded-bytes-total"), 0);
}

TEST_F(ParallelRun, StuckPartitionsDoNotKeepTheOthersFromFetching) {
  constexpr int kPartitions = 3;
  cluster.createTopic("stuck", {.partitions = kPartitions});
  for (int partition = 0; partition < kPartitions; ++partition)
    cluster.produce("stuck", broker::Values(100, std::string(1000, 'x')), {.partition = partition});
  config.set("auto.offset.reset", "earliest").set("fetch.max.bytes", 1);
  Parallel consumer(config, {.ordering = Ordering::Partition, .maxBufferedBytes = 1000});
  std::atomic<int> started = 0;
  consumer.run({"stuck"}, [&](const auto&, Attempt& attempt) {
    if (++started == kPartitions) consumer.stop(0ms);
    awaitAbandonment(attempt);
  });
  EXPECT_GT(metric(consumer, "discarded-bytes-total"), 0);
}

TEST_F(ParallelRun, TheTopicsForFailedRecordsWaitForTheirSourceAndCopyItsSettings) {
  config.set("auto.offset.reset", "earliest").set("allow.auto.create.topics", false).set("metadata.max.age.ms", 100);
  Parallel consumer(
      config, {.ordering = Ordering::None, .retry = {.attempts = 1}, .retryTopics = {1ms}, .deadLetterTopic = "dead"});
  cluster.holdRequests("JoinGroup");
  const std::jthread creator([&] {
    cluster.awaitHeld("JoinGroup");
    cluster.createTopic("late", {.partitions = 3, .configs = {{"min.insync.replicas", "2"}}});
    cluster.produce("late", {"job"});
    cluster.heal();
  });
  consumer.run({"late"}, [&](const auto&, Attempt& attempt) {
    if (attempt.number() == 1) throw std::runtime_error("down");
    consumer.stop();
  });
  EXPECT_EQ(reader.partitionsFor("late.g.retry-1").size(), 3U);
  for (const char* name : {"late.g.retry-1", "dead"}) {
    const ConfigResource topic{ConfigResource::Type::Topic, name};
    const auto entries = admin.describeConfigs({topic}).values.at(topic).get();
    const auto minIsr = std::ranges::find(entries, "min.insync.replicas", &ConfigEntry::name);
    ASSERT_NE(minIsr, entries.end());
    EXPECT_EQ(minIsr->value, "2");
  }
}

TEST_F(ParallelRun, OnlyTheBadRecordsOfABatchBecomeDeadLetters) {
  struct Numbers final : Deserializer<int> {
    int deserialize(const DeserializationContext&, BytesView bytes) override {
      return std::stoi(std::string(asText(bytes)));
    }
  };
  cluster.produce("jobs", {"1", "2", "-3", "4", "5", "6"}, {.key = "k"});
  ParallelConsumer<std::string, int> consumer(
      config, {.retry = {.backoff = 0ms}, .deadLetterTopic = "dead", .valueDeserializer = std::make_shared<Numbers>()});
  std::vector<std::vector<int>> stored;
  consumer.runBatches({"jobs"}, {.maxRecords = 7, .maxWait = 200ms}, [&](auto records) {
    std::vector<int> rows;
    for (const auto& record : records) rows.push_back(*record.value);
    if (std::ranges::min(rows) < 0) throw std::runtime_error("negative");
    stored.push_back(rows);
    if (rows.back() == 6) consumer.stop();
  });
  EXPECT_EQ(stored, (std::vector<std::vector<int>>{{1, 2}, {4, 5, 6}}));
  EXPECT_THAT(cluster.values("dead"), testing::ElementsAre("first", "-3"));
  EXPECT_EQ(committed(), 7);
}

TEST_F(ParallelRun, AnOutageMakesNoDeadLetters) {
  constexpr int kRecords = 300;
  cluster.produce("jobs", broker::Values(kRecords - 1, "tea"));
  std::atomic<bool> hasWarned = false;
  config.setLogger([&](LogLevel, std::string_view line) {
    if (line.contains("no record has succeeded for") && line.contains("the insert failed")) hasWarned = true;
  });
  Parallel consumer(config, {.retry = {.backoff = 1ms, .maxBackoff = 10ms}, .deadLetterTopic = "dead"});
  std::atomic<int> probes = 0, handled = 0;
  consumer.run({"jobs"}, [&](const auto& record) {
    if (record.offset == 0) return;  // it may be read alone
    if (probes == 40) {
      EXPECT_THAT(consumer.health().problem, testing::HasSubstr("the insert failed"));
    }
    if (!hasWarned || ++probes < 50) throw std::runtime_error("the insert failed");
    if (++handled < kRecords - 1) return;
    EXPECT_EQ(consumer.health().problem, "");
    consumer.stop();
  });
  EXPECT_FALSE(consumer.health().isHealthy());
  EXPECT_EQ(metric(consumer, "dead-letters-total"), 0);
  EXPECT_EQ(committed(), kRecords);
}

TEST_F(ParallelRun, APostponedRecordComesAgainWithItsAttemptUnused) {
  Parallel consumer(config, {.retry = {.attempts = 1}});
  std::vector<TimePoint> calls;
  consumer.run({"jobs"}, [&](const auto&, Attempt& attempt) {
    EXPECT_EQ(attempt.number(), 1);
    calls.push_back(systemClock().now());
    if (calls.size() == 1) {
      attempt.postpone(50ms);
      throw std::runtime_error("too many requests");
    }
    if (calls.size() == 2)
      attempt.defer().postpone(50ms);
    else
      consumer.stop();
  });
  ASSERT_EQ(calls.size(), 3U);
  EXPECT_GE(calls[2] - calls[0], 100ms);
  EXPECT_EQ(committed(), 1);
}

TEST_F(ParallelRun, APausedConsumerStillCommits) {
  send("second");
  Parallel consumer(config.set("auto.commit.interval.ms", 10));
  std::atomic<int> handled = 0;
  const std::jthread runner([&](std::stop_token stop) {
    consumer.run(
        {"jobs"},
        [&](const auto&) {
          if (++handled == 1) consumer.pause();
        },
        stop);
  });
  EXPECT_EQ(cluster.awaitCommitted("g", "jobs", 0, 1), 1);
  EXPECT_EQ(handled, 1);
  consumer.resume();
  EXPECT_EQ(cluster.awaitCommitted("g", "jobs", 0, 2), 2);
}

TEST_F(ParallelRun, UnsafeSettingsAreRefused) {
  EXPECT_THROW(Parallel(config).runBatches({"jobs"}, {.maxRecords = 0}, [](auto) {}), ConfigException);
  EXPECT_THROW(Parallel(Config(config).set("enable.auto.commit", true)), ConfigException);
  EXPECT_THROW(Parallel(Config(config).set("acks", 0), {.deadLetterTopic = "dead"}), ConfigException);
  EXPECT_THROW(Parallel(config, {.retryTopics = {1s}}), ConfigException);
  EXPECT_THROW(Parallel(config, {.deadLetterTopic = "jobs"}).run({"jobs"}, [](const auto&) {}), ConfigException);
}

TEST_F(ParallelRun, OneErrorListsItsOwnProblemsAndThoseOfItsClients) {
  config.set("transactional.id", "a").set("heartbeat.interval.ms", 50'000).set("delivery.timeout.ms", 1);
  try {
    const Parallel refused(config, {.concurrency = 0, .retry = {.attempts = 0}, .deadLetterTopic = "dead"});
    FAIL();
  } catch (const ConfigException& error) {
    for (const char* key :
         {"transactional.id", "heartbeat.interval.ms", "delivery.timeout.ms", "concurrency", "attempts"})
      EXPECT_NE(std::string_view(error.what()).find(key), std::string_view::npos) << key << ": " << error.what();
  }
}

}  // namespace
}  // namespace klamm::parallel_test
