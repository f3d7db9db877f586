#include <klamm/table.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <map>
#include <random>
#include <stop_token>
#include <thread>

#include "reading_fixture.h"

namespace klamm::reading_test {
namespace {

using namespace std::chrono_literals;
using TextTable = Table<std::string, std::string>;
using Contents = std::map<std::string, std::string>;

Contents caughtUp(TextTable& table) {
  table.waitUntilCaughtUp(30s);
  const auto entries = table.snapshot();
  EXPECT_EQ(entries.size(), table.size());
  return {entries.begin(), entries.end()};
}

/// Repeats a short wait until it names the cause, because a stall could end the first before the table knows it.
std::string timeoutOf(TextTable& table, std::string_view expected) {
  std::string cause;
  for (int attempt = 0; attempt < 100 && !cause.contains(expected); ++attempt) {
    try {
      table.waitUntilCaughtUp(200ms);
      return "it has caught up";
    } catch (const TimeoutException& timeout) {
      cause = timeout.what();
    }
  }
  return cause.contains(expected) ? std::string(expected) : cause;
}

class TableRead : public ReadingFixture {};

TEST_F(TableRead, IsHealthyOnlyWhileItCanBeRead) {
  TextTable table(config, "t");
  EXPECT_FALSE(table.health().isHealthy());
  createTopic(1);
  table.waitUntilCaughtUp(30s);
  EXPECT_EQ(table.health().problem, "");
  table.close();
  EXPECT_FALSE(table.health().isHealthy());
}

TEST_F(TableRead, MatchesAMapWhileItLoadsAndFollows) {
  createTopic(3);
  Contents expected;
  std::minstd_rand random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  const auto write = [&] {
    for (int i = 0; i < 3000; ++i) {
      const std::string key = std::to_string(random() % 700);
      const auto value = random() % 3 == 0 ? std::nullopt : std::optional(std::to_string(i));
      producer.send({.topic = "t", .key = key, .value = value}, nullptr);
      if (value)
        expected[key] = *value;
      else
        expected.erase(key);
    }
    producer.flush();
  };
  write();
  TextTable table(config, "t");
  ASSERT_EQ(caughtUp(table), expected);

  const std::jthread reader([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) EXPECT_LE(table.snapshot().size(), 700U);
  });
  write();
  ASSERT_EQ(caughtUp(table), expected);
  for (int i = 0; i < 700; ++i) {
    const auto entry = expected.find(std::to_string(i));
    EXPECT_EQ(table.get(std::to_string(i)), entry == expected.end() ? std::nullopt : std::optional(entry->second));
  }
}

TEST_F(TableRead, FollowsAnEmptyTopicWithoutAWait) {
  createTopic(2);
  TextTable table(config, "t");
  EXPECT_EQ(caughtUp(table), Contents());
  cluster.produce("t", {"without a key"}, {.partition = 0});
  put("", "");
  for (int attempt = 0; attempt < 3000 && !table.get(""); ++attempt) std::this_thread::sleep_for(10ms);
  EXPECT_EQ(table.get(""), "");
  EXPECT_EQ(table.size(), 1U);
}

TEST_F(TableRead, IsNotReadyBehindAnOpenTransaction) {
  createTopic(1);
  TextProducer slow = beginTransaction("aborted", "1");
  put("tea", "3");
  TextTable table(Config(config).set("isolation.level", "read_uncommitted"), "t");
  EXPECT_EQ(timeoutOf(table, "an open transaction holds t-0"), "an open transaction holds t-0");
  EXPECT_FALSE(table.isReady());
  EXPECT_THAT([&] { return table.get("tea"); }, throwsWith<IllegalStateException>("still loading"));

  slow.abortTransaction();
  awaitMarkers();
  EXPECT_EQ(caughtUp(table), (Contents{{"tea", "3"}}));
  EXPECT_TRUE(table.isReady());
}

TEST_F(TableRead, IsUnhealthyBehindAHangingTransaction) {
  createTopic(1);
  TextTable table(config, "t", {.reloadAfter = 1s});
  table.waitUntilCaughtUp(30s);
  TextProducer slow = beginTransaction("tea", "3");
  for (int checks = 0; checks < 3000 && !table.health().problem.contains("transaction"); ++checks)
    std::this_thread::sleep_for(10ms);
  EXPECT_THAT(table.health().problem, testing::HasSubstr("an open transaction holds t-0"));
  EXPECT_TRUE(table.isReady());
  slow.commitTransaction();
  EXPECT_EQ(caughtUp(table), (Contents{{"tea", "3"}}));
  EXPECT_EQ(table.health().problem, "");
}

TEST_F(TableRead, WaitsForAMissingTopicWithoutCreatingItOrUsingTheGroup) {
  config.set("group.id", "g").set("group.instance.id", "i").set("enable.auto.commit", true);
  config.set("partition.assignment.strategy", "the-services-own");
  TextTable table(config.set("allow.auto.create.topics", true).set("auto.offset.reset", "latest"), "t");
  EXPECT_EQ(timeoutOf(table, "topic 't' does not exist"), "topic 't' does not exist");
  EXPECT_FALSE(table.isReady());

  createTopic(1);  // throws if it exists
  put("tea", "3");
  EXPECT_EQ(caughtUp(table), (Contents{{"tea", "3"}}));
  table.close();
  for (const broker::RecordedRequest& request : cluster.requests()) EXPECT_EQ(request.group, "") << request.api;
}

TEST_F(TableRead, ReadsAddedPartitionsAndKeepsTheLaterRecordOfAMovedKey) {
  createTopic(1);
  put("tea", "old", 0, 10);
  put("milk", "old", 0, 10);
  put("rum", "new", 0, 30);
  TextTable following(config, "t");
  following.waitUntilCaughtUp(30s);

  admin.createPartitions({{"t", NewPartitions{.totalCount = 2}}}).all.get();
  static_cast<void>(cluster.leader("t", 1));
  producer = TextProducer(config);
  put("tea", "new", 1, 20);
  put("milk", std::nullopt, 1, 20);
  put("rum", "old", 1, 20);
  put("gin", std::nullopt, 0, 30);  // this tombstone is read before the value that it deletes
  put("gin", "old", 1, 20);
  TextTable loaded(config, "t");
  EXPECT_EQ(caughtUp(loaded), (Contents{{"tea", "new"}, {"rum", "new"}}));
  put("gin", std::nullopt, 1, 40);
  EXPECT_EQ(caughtUp(following), caughtUp(loaded));
}

TEST_F(TableRead, ABadRecordFailsOnlyTheReadsThatIncludeIt) {
  createTopic(1);
  put("good", "g");
  put("bad", "too long");
  Table<std::string, char> table(config, "t");
  table.waitUntilCaughtUp(30s);
  EXPECT_EQ(table.get("good"), 'g');
  EXPECT_THAT([&] { return table.get("bad"); }, throwsWith<SerializationException>("value of t-0 at offset 1"));
  EXPECT_THROW(static_cast<void>(table.snapshot()), SerializationException);
  put("bad", "b");
  table.waitUntilCaughtUp(30s);
  EXPECT_EQ(table.snapshot().size(), 2U);
}

TEST_F(TableRead, ForgetsADeletedTopic) {
  createTopic(1);
  for (const char* key : {"a", "b", "c"}) put(key, "old");
  TextTable table(config, "t");
  table.waitUntilCaughtUp(30s);

  // The new log is shorter than the old position, and no fetch can tell the consumer.
  cluster.holdRequests("Fetch", {.count = broker::kAllRequests});
  cluster.awaitHeld("Fetch");
  admin.deleteTopics({"t"}).all.get();
  createTopic(1);
  cluster.produce("t", {"new"}, {.key = "d"});
  EXPECT_THROW(table.waitUntilCaughtUp(300ms), TimeoutException);
  cluster.release("Fetch");
  EXPECT_EQ(caughtUp(table), (Contents{{"d", "new"}}));

  admin.deleteTopics({"t"}).all.get();
  EXPECT_EQ(timeoutOf(table, "does not exist"), "does not exist");
  EXPECT_THROW(static_cast<void>(table.get("d")), UnknownTopicOrPartitionException);
}

TEST_F(TableRead, LoadsAgainIfRecordsWereDeletedUnread) {
  createTopic(1);
  put("tea", "3");
  TextTable table(config, "t");
  table.waitUntilCaughtUp(30s);
  cluster.holdRequests("Fetch", {.count = broker::kAllRequests});
  cluster.awaitHeld("Fetch");
  put("tea", std::nullopt);
  put("milk", "1");
  admin.deleteRecords({{{"t", 0}, RecordsToDelete::beforeOffset(2)}}).all.get();
  cluster.release("Fetch");
  EXPECT_EQ(caughtUp(table), (Contents{{"milk", "1"}}));
}

TEST_F(TableRead, LoadsAgainAfterALagThatOutlastsTombstones) {
  createTopic(1, /*isCompacted=*/true);
  put("milk", "1");
  put("tea", "3");
  TextTable table(Config(config).set("client.id", "table"), "t", {.reloadAfter = 1s});
  table.waitUntilCaughtUp(30s);
  cluster.holdRequests("Fetch", {.count = broker::kAllRequests, .clientId = "table"});
  cluster.awaitHeld("Fetch");
  compactTeaAway();
  EXPECT_THROW(table.waitUntilCaughtUp(1100ms), TimeoutException);
  EXPECT_EQ(table.get("tea"), "3");
  cluster.release("Fetch");
  EXPECT_EQ(caughtUp(table), (Contents{{"milk", "1"}, {"last", "2"}}));
}

TEST_F(TableRead, ServesThroughAnOutageButNotThroughARefusal) {
  createTopic(1);
  put("tea", "3");
  TextTable table(config, "t");
  table.waitUntilCaughtUp(30s);
  cluster.stop();
  EXPECT_EQ(timeoutOf(table, "Connection refused"), "Connection refused");
  EXPECT_EQ(table.get("tea"), "3");
  cluster.restart();

  cluster.failRequests("ListOffsets", ErrorCode::TopicAuthorizationFailed, {.count = broker::kAllRequests});
  EXPECT_THROW(table.waitUntilCaughtUp(30s), TopicAuthorizationException);
  EXPECT_THROW(static_cast<void>(table.get("tea")), TopicAuthorizationException);
  cluster.heal();
  EXPECT_EQ(caughtUp(table), (Contents{{"tea", "3"}}));
}

TEST_F(TableRead, ClosesWithoutAWarning) {
  createTopic(1);
  put("tea", "3");
  std::atomic<int> warnings = 0;
  TextTable table(config.setLogger([&](LogLevel, std::string_view) { ++warnings; }, LogLevel::Warn), "t");
  table.waitUntilCaughtUp(30s);
  table.close();
  EXPECT_EQ(warnings, 0);
}

TEST_F(TableRead, AStopOrACloseEndsAWait) {
  TextTable table(config, "t");
  std::jthread stopped([&](const std::stop_token& stop) {
    EXPECT_THROW(table.waitUntilCaughtUp(Millis::max(), stop), WakeupException);
  });
  const std::jthread closed([&] { EXPECT_THROW(table.waitUntilCaughtUp(Millis::max()), IllegalStateException); });
  EXPECT_THROW(table.waitUntilCaughtUp(50ms), TimeoutException);
  stopped = {};
  table.close();
  EXPECT_THAT([&] { return table.size(); }, throwsWith<IllegalStateException>("closed"));
  EXPECT_FALSE(table.metrics().empty());
  EXPECT_THROW(TextTable(config, "no spaces"), ConfigException);
  EXPECT_THROW(TextTable(config, "t", {.reloadAfter = 0s}), ConfigException);
}

TEST_F(TableRead, AForkedChildCanOnlyDestroyIt) {
  createTopic(1);
  std::optional<TextTable> table(std::in_place, config, "t");
  table->waitUntilCaughtUp(30s);
  const pid_t child = ::fork();
  if (child == 0) {
    const bool isReady = table->isReady();
    table.reset();
    ::_exit(isReady ? 1 : 0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  put("tea", "3");
  EXPECT_EQ(caughtUp(*table), (Contents{{"tea", "3"}}));
}

}  // namespace
}  // namespace klamm::reading_test
