// What the clients log during each kind of fault. The expected lines are those that docs/guide/production.md quotes.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/consumer.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <functional>
#include <iterator>
#include <regex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/clients/fake_broker/cluster.h"
#include "sim/core/world.h"

namespace klamm::sim {
namespace {

/// Returns true if the line begins like the pattern, in which "..." matches any text.
bool beginsLike(std::string_view line, std::string_view pattern) {
  for (bool isFirst = true;; isFirst = false) {
    const std::size_t gap = pattern.find("...");
    const std::string_view piece = pattern.substr(0, gap);
    const std::size_t at = line.find(piece);
    if (at == std::string_view::npos || (isFirst && at != 0)) return false;
    if (gap == std::string_view::npos) return true;
    line.remove_prefix(at + piece.size());
    pattern.remove_prefix(gap + 3);
  }
}

/// Threading: only the simulation's thread.
class ClientLogs : public ::testing::Test {
 protected:
  using Reader = Consumer<std::string, std::string>;
  using Writer = Producer<std::string, std::string>;
  using Api = protocol::ApiKey;
  using Seconds = std::chrono::seconds;

  ClientLogs() { cluster_.createTopic("orders", 1); }

  void play(std::function<void()> application) {
    world_.start("application", [&] {
      world_.sleep(Millis(100));
      application();
    });
    EXPECT_EQ(world_.run(std::chrono::hours(1)), World::StopReason::AllDone) << world_.waitingThreadNames();
  }
  Config config() {
    const auto sink = [this](LogLevel level, std::string_view line) {
      auto& lines = level >= LogLevel::Warn ? warnings_ : others_;
      lines.emplace_back(line);
    };
    return Config{{"bootstrap.servers", cluster_.bootstrap()}, {"client.id", "shop"}}.setLogger(sink, LogLevel::Debug);
  }
  Config member() { return config().set("group.id", "billing").set("auto.offset.reset", "earliest"); }
  Broker& leader() { return cluster_.broker(cluster_.image().topic("orders")->partitions.front().leader); }
  static void send(Writer& writer, const std::string& topic = "orders") {
    writer.send({.topic = topic, .value = std::string(1000, 'x')}, [](const RecordMetadata&, const Error&) {});
  }
  void read(Reader& reader, int seconds) {
    for (const TimePoint end = world_.now() + Seconds(seconds); world_.now() < end;) (void)reader.poll(Millis(200));
  }
  /// Makes the brokers give this error for the next `seconds`.
  void deny(Api api, ErrorCode error, int seconds) {
    cluster_.denials[api] = error;
    world_.in(Seconds(seconds), [this] { cluster_.denials.clear(); });
  }

  static std::ptrdiff_t count(const std::vector<std::string>& lines, std::string_view pattern) {
    return std::count_if(lines.begin(), lines.end(), [&](const auto& line) { return beginsLike(line, pattern); });
  }
  static void expectInGuide(const std::string& pattern) {
    std::ifstream file(KLAMM_SOURCE_DIR "/docs/guide/production.md");
    const std::string guide(std::istreambuf_iterator<char>(file), {});
    EXPECT_NE(guide.find("`" + pattern + "`"), std::string::npos) << "the guide does not quote " << pattern;
  }
  void expectWarning(const std::string& pattern, std::ptrdiff_t times = 1) {
    EXPECT_EQ(count(warnings_, pattern), times) << pattern << " in " << ::testing::PrintToString(warnings_);
    expectInGuide(pattern);
  }
  void expectOther(const std::string& pattern) {
    EXPECT_GT(count(others_, pattern), 0) << pattern;
    expectInGuide(pattern);
  }

  World world_{1};
  Cluster cluster_{world_, {}};
  std::vector<std::string> warnings_;
  std::vector<std::string> others_;
};

TEST_F(ClientLogs, HaveNoWarningForTopicCreationRebalancesARollingRestartAndClose) {
  play([&] {
    Writer writer(config());
    Writer transactional(config().set("transactional.id", "payments"));
    Reader first(member());
    first.subscribe({"orders", "new"});
    world_.in(Seconds(2), [&] { cluster_.createTopic("new", 6); });
    read(first, 1);
    send(writer, "new");
    transactional.initTransactions();
    Reader second(member());
    second.subscribe({"orders", "new"});
    for (int round = 0; round < 90; ++round) {
      const int broker = round / 15 % 3 + 1;
      if (round % 15 == 10) {
        cluster_.crash(broker);
        world_.in(Seconds(3), [this, broker] { cluster_.restart(broker); });
      }
      send(writer, "new");
      transactional.beginTransaction();
      send(transactional);
      transactional.commitTransaction();
      (void)first.poll(Millis(500));
      (void)second.poll(Millis(500));
      world_.sleep(Millis(500));
      EXPECT_EQ(writer.health().problem + transactional.health().problem + first.health().problem, "");
    }
    EXPECT_FALSE(first.assignment().empty() || second.assignment().empty());
  });
  EXPECT_EQ(warnings_, std::vector<std::string>());
  EXPECT_EQ(count(others_, "...(bootstrap)...left the cluster"), 0);
  expectOther("shop: sent Fetch v... #... to node ..., ... bytes");
  expectOther("shop: received Fetch v... #... from node ... after ... ms, ... bytes");
  expectOther("orders-0 has no committed offset, so auto.offset.reset applies");
  expectOther("orders-0 starts at offset ...");
  expectOther("group 'billing': joining: ...");
  expectOther("group 'billing': assigned in generation ...");
  EXPECT_GT(count(others_, "the leader of new-... has changed"), 0);
  EXPECT_GT(count(others_, "group 'billing': ... -> Stable"), 0);
  EXPECT_GT(count(others_, "transactional id 'payments': Open -> Committing"), 0);
}

TEST_F(ClientLogs, SummarizeFailingFetchesOnceAMinuteAndReportTheRecovery) {
  cluster_.addPartitions("orders", 11);
  play([&] {
    Reader reader(member());
    reader.subscribe({"orders"});
    read(reader, 10);
    deny(Api::Fetch, ErrorCode::UnknownServerError, 70);
    read(reader, 4);
    EXPECT_EQ(warnings_, std::vector<std::string>());
    EXPECT_EQ(reader.health().problem, "");
    read(reader, 60);
    EXPECT_PRED2(beginsLike, reader.health().problem, "cannot fetch orders-0, orders-1, orders-2 and 9 more for 6");
    read(reader, 10);
    EXPECT_EQ(reader.health().problem, "");
  });
  expectWarning("cannot fetch orders-0, orders-1, orders-2 and 9 more for ... s: broker ...", 2);
  EXPECT_EQ(warnings_.size(), 2U);
  expectOther("can fetch orders-... again after ... s");
  EXPECT_GT(count(others_, "shop: received Fetch ...: UNKNOWN_SERVER_ERROR"), 0);
}

TEST_F(ClientLogs, NameEachStalledStepOfAConsumer) {
  const std::pair<Api, ErrorCode> steps[] = {{Api::FindCoordinator, ErrorCode::CoordinatorNotAvailable},
                                             {Api::JoinGroup, ErrorCode::CoordinatorLoadInProgress},
                                             {Api::OffsetFetch, ErrorCode::UnstableOffsetCommit},
                                             {Api::ListOffsets, ErrorCode::KafkaStorageError},
                                             {Api::Heartbeat, ErrorCode::NotCoordinator},
                                             {Api::OffsetCommit, ErrorCode::CoordinatorLoadInProgress}};
  play([&] {
    Reader reader(member().set("heartbeat.interval.ms", 500).set("auto.commit.interval.ms", 500));
    reader.subscribe({"orders"});
    for (const auto& [api, error] : steps) {
      cluster_.denials = {{api, error}};
      read(reader, 12);
    }
    deny(Api::ListOffsets, ErrorCode::KafkaStorageError, 7);
    (void)reader.endOffsets({{"orders", 0}});
  });
  expectWarning("cannot find the coordinator of group 'billing' for ...");
  expectWarning("cannot join group 'billing' for ...");
  expectWarning("cannot look up the committed offsets of group 'billing' for ...");
  expectWarning("cannot find the position in orders-0 for ...");
  expectWarning("cannot send heartbeats to group 'billing' for ...");
  expectWarning("cannot commit the offsets of group 'billing' for ...");
  expectWarning("cannot list the offsets of orders-0 for ...");
}

TEST_F(ClientLogs, NameAMissingTopicOrPartition) {
  play([&] {
    Reader reader(config());
    reader.assign({{"ordres", 0}, {"orders", 7}});
    read(reader, 8);
    Writer writer(config().set("max.block.ms", 8000));
    writer.send({.topic = "orders", .partition = 7, .value = "x"}, [](const RecordMetadata&, const Error&) {});
  });
  expectWarning("cannot find topic ordres for ...");
  expectWarning("cannot fetch orders-7 for ... s: topic 'orders' has 1 partitions and no partition 7");
  expectWarning("cannot send to orders-7 for ... (UNKNOWN_TOPIC_OR_PARTITION)");
}

TEST_F(ClientLogs, NameBrokersThatAreDownAndPartitionsWithoutALeader) {
  play([&] {
    Writer writer(config());
    Reader reader(member());
    reader.assign({{"orders", 0}});
    send(writer);
    read(reader, 2);
    for (int broker = 1; broker <= 3; ++broker) cluster_.crash(broker);
    send(writer);
    read(reader, 40);
    for (int broker = 1; broker <= 3; ++broker) cluster_.restart(broker);
    read(reader, 5);
  });
  EXPECT_GT(count(warnings_, "cannot reach broker-...:9092... for ... s: "), 0);
  expectWarning("cannot fetch orders-0 for ... (NETWORK_EXCEPTION)");
  expectWarning("cannot send to orders-0 for ... (NETWORK_EXCEPTION)");
}

TEST_F(ClientLogs, HealthIsBadThroughoutAnOutageEvenWithoutALoggerAndThenRecovers) {
  const auto outage = [&](void (Cluster::*begin)(int), void (Cluster::*end)(int)) {
    Writer writer(config().setLogger(nullptr));
    Reader reader(member().setLogger(nullptr));
    Admin admin(config().setLogger(nullptr));
    reader.subscribe({"orders"});
    const auto workAndCountProblems = [&] {
      writer.sendOrQueue({.topic = "orders", .value = "x"}, [](const RecordMetadata&, const Error&) {});
      (void)admin.listTopics();
      read(reader, 1);
      return std::ranges::count(std::array{writer.health(), reader.health(), admin.health()}, false,
                                &Health::isHealthy);
    };
    for (int second = 0; second < 10; ++second) EXPECT_EQ(workAndCountProblems(), 0);

    for (int broker = 1; broker <= 3; ++broker) (cluster_.*begin)(broker);
    for (int second = 0; second < 10; ++second) workAndCountProblems();
    for (int second = 10; second < 300; ++second) ASSERT_EQ(workAndCountProblems(), 3) << "after " << second << " s";

    for (int broker = 1; broker <= 3; ++broker) (cluster_.*end)(broker);
    for (int second = 0; second < 30; ++second) workAndCountProblems();
    EXPECT_EQ(writer.health().problem + reader.health().problem + admin.health().problem, "");
  };
  play([&] {
    outage(&Cluster::freeze, &Cluster::thaw);
    outage(&Cluster::crash, &Cluster::restart);
  });
}

TEST_F(ClientLogs, HealthForgetsWorkThatIsNoLongerTried) {
  play([&] {
    Reader reader(config());
    reader.assign({{"ordres", 0}});
    read(reader, 8);
    EXPECT_PRED2(beginsLike, reader.health().problem, "cannot find topic ordres for ");
    reader.assign({{"orders", 0}});
    read(reader, 17);
    EXPECT_EQ(reader.health().problem, "");
  });
}

TEST_F(ClientLogs, AndErrorsPutEachCodeAfterTheWordsThatItDescribes) {
  std::vector<std::string> messages;
  const auto keepError = [&](const std::function<void()>& call) {
    try {
      call();
      ADD_FAILURE() << "the call should have failed";
    } catch (const KafkaException& error) {
      messages.emplace_back(error.what());
    }
  };
  play([&] {
    Writer writer(config().set("transactional.id", "payments"));
    Reader reader(member());
    Admin admin(config());
    writer.initTransactions();
    writer.beginTransaction();
    writer.send({.topic = "orders", .value = "x"}).get();
    reader.assign({{"orders", 0}});
    read(reader, 2);
    for (int broker = 1; broker <= 3; ++broker) cluster_.crash(broker);
    SendFuture lost = writer.send({.topic = "orders", .value = "x"});
    keepError([&] { writer.commitTransaction(); });
    keepError([&] { lost.get(); });
    keepError([&] { writer.commitTransaction(); });
    keepError([&] { writer.abortTransaction(); });
    keepError([&] { reader.commitSync(); });
    keepError([&] { (void)reader.endOffsets({{"orders", 0}}); });
    keepError([&] { (void)reader.partitionsFor("new"); });
    auto topics = admin.listTopics();
    world_.sleep(Seconds(61));
    keepError([&] { (void)topics.get(); });
  });
  messages.insert(messages.end(), warnings_.begin(), warnings_.end());
  messages.insert(messages.end(), others_.begin(), others_.end());
  const std::regex twoCodes(R"(\([A-Z_]+\) \([A-Z_]+\))");
  for (const std::string& message : messages) {
    EXPECT_FALSE(std::regex_search(message, twoCodes)) << message;
    EXPECT_EQ(message.find("refused (REQUEST_TIMED_OUT)"), std::string::npos) << message;
  }
  EXPECT_GT(count(messages, "1 record(s) for orders-0 expired: ... (REQUEST_TIMED_OUT); cause: ...refused"), 0);
}

TEST_F(ClientLogs, HaveNoWarningForTheRecordsOfATransactionThatFails) {
  play([&] {
    Writer writer(config().set("transactional.id", "payments").set("linger.ms", 5000));
    writer.initTransactions();
    writer.beginTransaction();
    writer.send({.topic = "orders", .value = "no callback"}, nullptr);
    (void)writer.send({.topic = "orders", .value = "an unread future"});
    deny(Api::TxnOffsetCommit, ErrorCode::UnknownMemberId, 1);
    EXPECT_THROW(writer.sendOffsetsToTransaction({{{"orders", 0}, {.offset = 1}}}, {.groupId = "billing"}),
                 CommitFailedException);
    writer.abortTransaction();
  });
  EXPECT_EQ(warnings_, std::vector<std::string>());
}

TEST_F(ClientLogs, ExplainWhySendsWait) {
  play([&] {
    Writer writer(config().set("buffer.memory", 40'000));
    deny(Api::InitProducerId, ErrorCode::CoordinatorLoadInProgress, 8);
    send(writer);
    writer.flush();
    deny(Api::Produce, ErrorCode::NotEnoughReplicas, 10);
    for (int i = 0; i < 100; ++i) send(writer);
    writer.flush();
  });
  expectWarning("cannot get a producer id for ...");
  expectWarning("cannot send to orders-0 for ... (NOT_ENOUGH_REPLICAS)");
  expectWarning("cannot accept records for ... s: buffer.memory is full");
  EXPECT_EQ(warnings_.size(), 3U);
}

TEST_F(ClientLogs, NameABrokerThatDoesNotRespondButNotALongPoll) {
  play([&] {
    Reader reader(config().set("fetch.max.wait.ms", 20'000));
    reader.assign({{"orders", 0}});
    read(reader, 25);
    EXPECT_EQ(warnings_, std::vector<std::string>());
    reader.close();
    Writer writer(config());
    send(writer);
    writer.flush();
    Link& link = leader().link();
    link.cut();
    world_.in(Seconds(8), [&link] { link.heal(); });
    send(writer);
    writer.flush();
  });
  expectWarning("cannot get a response to Produce from ... for ... s");
  EXPECT_EQ(count(others_, "can get a response to Produce"), 1);
}

TEST_F(ClientLogs, NameAQuota) {
  play([&] {
    Writer writer(config());
    leader().condition = {.throttleOnceIn = 1, .throttleFor = Millis(2000)};
    for (int i = 0; i < 15; ++i) {
      send(writer);
      writer.flush();
    }
  });
  expectWarning("cannot use the full speed of ... s: the client exceeds its quota");
  EXPECT_EQ(warnings_.size(), 1U);
}

TEST_F(ClientLogs, TellAThrottledConsumerOfTheLargestBatchThatItCanGet) {
  play([&] {
    Reader reader(config());
    reader.assign({{"orders", 0}});
    read(reader, 1);
    leader().condition = {.throttleOnceIn = 1, .throttleFor = Millis(2000)};
    read(reader, 30);
  });
  expectWarning("cannot use the full speed of ... never returns a batch larger than ten seconds of that quota");
}

TEST_F(ClientLogs, ExplainALostMembership) {
  play([&] {
    Reader reader(member().set("max.poll.interval.ms", 10'000));
    reader.subscribe({"orders"});
    read(reader, 5);
    world_.sleep(Seconds(11));
    read(reader, 5);
    cluster_.denials[Api::Heartbeat] = ErrorCode::UnknownMemberId;
    while (!reader.assignment().empty()) {
      (void)reader.poll(Millis(0));
      world_.sleep(Millis(10));
    }
  });
  expectWarning("lost the membership of group 'billing': poll() was not called within max.poll.interval.ms");
  expectWarning("lost the membership of group 'billing': ...UNKNOWN_MEMBER_ID...session.timeout.ms");
}

TEST_F(ClientLogs, ExplainARebalanceThatWaitsForABusyMember) {
  play([&] {
    Reader busy(member());
    busy.subscribe({"orders"});
    read(busy, 5);
    Reader joiner(member());
    joiner.subscribe({"orders"});
    read(joiner, 15);
    EXPECT_EQ(warnings_, std::vector<std::string>());
    read(joiner, 10);
  });
  expectWarning("cannot finish the rebalance at ... s: the coordinator waits for another member");
}

TEST_F(ClientLogs, NameTheOffsetsThatAResetSkipsButNotThoseOfASeek) {
  play([&] {
    Writer writer(config());
    send(writer);
    writer.flush();
    Reader reader(config());
    reader.assign({{"orders", 0}});
    reader.seek({"orders", 0}, 500);
    read(reader, 2);
    reader.seekToBeginning({{"orders", 0}});
    read(reader, 2);
  });
  expectWarning(
      "resetting a position, so records may be missed: orders-0 no longer has offset 500, and continues at offset 1");
  EXPECT_EQ(warnings_.size(), 1U);
}

TEST_F(ClientLogs, ExplainAStalledTransactionAndAFencedProducer) {
  play([&] {
    Writer writer(config().set("transactional.id", "payments"));
    writer.initTransactions();
    const auto transact = [&] {
      writer.beginTransaction();
      send(writer);
      writer.commitTransaction();
    };
    deny(Api::EndTxn, ErrorCode::ConcurrentTransactions, 8);
    transact();
    deny(Api::EndTxn, ErrorCode::ProducerFenced, 8);
    EXPECT_THROW(transact(), KafkaException);
  });
  expectWarning("cannot continue with transactional id 'payments' for ...");
  expectWarning("the transactional producer has failed: ... (PRODUCER_FENCED)");
}

TEST_F(ClientLogs, NameAStalledAdminCall) {
  play([&] {
    Admin admin(config());
    deny(Api::ListOffsets, ErrorCode::KafkaStorageError, 8);
    const auto offsets = admin.listOffsets({{{"orders", 0}, OffsetSpec::latest()}});
    deny(Api::CreateTopics, ErrorCode::NotController, 8);
    const auto created = admin.createTopics({{.name = "new", .partitions = 1, .replicationFactor = 1}});
    world_.sleep(Seconds(10));
  });
  expectWarning("cannot finish creating topics for ...");
  EXPECT_EQ(count(warnings_, "cannot finish listing offsets for "), 1);
}

TEST_F(ClientLogs, NameAHandlerThatHoldsUpItsPartition) {
  play([&] {
    Writer writer(config());
    for (int i = 0; i < 2; ++i) send(writer);
    writer.flush();
    ParallelConsumer<std::string, std::string> consumer(member(), {.ordering = Ordering::Partition});
    consumer.run({"orders"}, [&](const auto& record) {
      world_.sleep(Seconds(record.offset == 0 ? 50 : 80));
      if (record.offset == 1) consumer.stop();
    });
  });
  expectWarning("cannot process orders-0 at offset 1 for ... s: its handler has not finished");
  EXPECT_EQ(warnings_.size(), 1U);
}

TEST_F(ClientLogs, NameAnOutageOfTheHandlers) {
  play([&] {
    Writer writer(config());
    for (int i = 0; i < 20; ++i) send(writer);
    writer.flush();
    ParallelConsumer<std::string, std::string> consumer(member(), {.ordering = Ordering::None});
    const TimePoint end = world_.now() + Seconds(8);
    consumer.run({"orders"}, [&](const auto&) {
      if (world_.now() < end) throw std::runtime_error("the database is down");
      consumer.stop();
    });
  });
  expectWarning("no record has succeeded for ... s, so one is tried at a time: ...");
}

TEST_F(ClientLogs, HandlersThatKeepFailingOrHangAreAProblem) {
  play([&] {
    Writer writer(config());
    for (int i = 0; i < 2; ++i) send(writer);
    writer.flush();
    ParallelConsumer<std::string, std::string> consumer(
        member().set("auto.commit.interval.ms", 600'000),
        {.ordering = Ordering::Partition, .retry = {.attempts = 8, .outagePause = Millis(0)}});
    consumer.run({"orders"}, [&](const auto& record, Attempt& attempt) {
      if (record.offset == 0) {
        EXPECT_EQ(consumer.health().problem.starts_with("no record has succeeded for"), attempt.number() == 8);
        if (attempt.number() < 8) throw std::runtime_error("the database is down");
        return;
      }
      EXPECT_EQ(consumer.health().problem, "");
      world_.sleep(Seconds(75));
      for (int i = 0; i < 60; ++i) {
        EXPECT_TRUE(consumer.health().problem.contains("its handler has not finished")) << i;
        world_.sleep(Seconds(1));
      }
      consumer.stop();
    });
  });
}

TEST_F(ClientLogs, ExplainAnOffsetFromAnUnknownLeaderEpoch) {
  play([&] {
    cluster_.crash(leader().id() % 3 + 1);
    Reader reader(config());
    reader.assign({{"orders", 0}});
    reader.seek({"orders", 0}, OffsetAndMetadata{0, 7});
    read(reader, 35);
  });
  expectWarning(
      "cannot find the position in orders-0 for ...: its offset is from a newer leader epoch than the metadata");
  expectWarning("cannot check the position in orders-0, and continuing at offset 0: no broker knows leader epoch 7");
}

}  // namespace
}  // namespace klamm::sim
