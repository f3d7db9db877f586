// Tests the methods of Embedded that create topics, and write and read records.
#include <gmock/gmock.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/producer.h>

#include <future>

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;

auto timesOutWith(const std::string& text) {
  return testing::ThrowsMessage<TimeoutException>(testing::HasSubstr(text));
}

TEST(Kit, WritesAndReadsASecuredClusterWithoutTouchingTheFaults) {
  auto kafka = Embedded::start({.users = {{"abe", "a"}, {"admin", "b"}}, .acls = true, .tls = true});
  kafka.cut(kClients, 1);
  for (const char* api : {"CreateTopics", "Produce", "Fetch"}) kafka.failRequests(api, ErrorCode::PolicyViolation);
  kafka.createTopic("t", {.partitions = 3, .configs = {{"max.message.bytes", "1000"}}});
  EXPECT_THROW(kafka.createTopic("t"), TopicExistsException);
  EXPECT_EQ(kafka.values("t"), Values());
  const StoredHeaders headers{{"h", "1"}, {"h", std::nullopt}};
  kafka.produce("t", {"", nullptr}, {.key = "k", .partition = 2, .headers = headers});
  kafka.produce("t", {"a", "b"}, {.partition = 0});
  EXPECT_THROW(kafka.produce("t", {std::string(2000, 'x')}), RecordTooLargeException);
  EXPECT_EQ(kafka.values("t"), (Values{"a", "b", "", std::nullopt}));
  const StoredRecord last = kafka.records("t").at(3);
  EXPECT_THAT(last, testing::FieldsAre(2, 1, testing::Gt(0), "k", std::nullopt, headers));

  kafka.healLink(kClients, 1);
  EXPECT_THROW(Admin(kafka.clientConfig("admin")).createTopics({{"u"}}).all.get(), PolicyViolationException);
}

TEST(Kit, TopicsAreReplicatedByDefault) {
  auto kafka = Embedded::start({.nodes = 3});
  kafka.createTopic("single", {.replicationFactor = 1});
  EXPECT_THROW(kafka.moveLeader("single", 0, kafka.leader("single", 0) % 3 + 1), IllegalStateException);
  kafka.produce("t", {"a"});
  kafka.kill(kafka.leader("t", 0));
  EXPECT_EQ(kafka.values("t"), Values{"a"});
}

TEST(Kit, ReadingWaitsForTheTopicForRecordsAndForTransactions) {
  const auto kafka = Embedded::start();
  EXPECT_THAT([&] { return kafka.values("t", {.timeout = 50ms}); }, timesOutWith("topic t does not exist"));
  auto awaited = std::async(std::launch::async, [&] { return kafka.values("t", {.atLeast = 1}); });
  kafka.createTopic("t");
  EXPECT_THAT(([&] { return kafka.values("t", {.atLeast = 1, .timeout = 50ms}); }), timesOutWith("has 0 of 1 records"));

  Producer<std::string, std::string> producer(kafka.clientConfig().set("transactional.id", "x"));
  producer.initTransactions();
  producer.beginTransaction();
  (void)producer.send({.topic = "t", .value = "aborted"}).get();
  EXPECT_THAT([&] { return kafka.values("t", {.timeout = 200ms}); }, timesOutWith("a transaction may be open"));
  EXPECT_EQ(kafka.values("t", {.uncommitted = true}), Values{"aborted"});
  producer.abortTransaction();
  EXPECT_EQ(kafka.values("t"), Values());
  kafka.produce("t", {"a"});
  EXPECT_EQ(awaited.get(), Values{"a"});
}

TEST(Kit, WaitsForACommittedOffset) {
  const auto kafka = Embedded::start({.config = {{"offsets.topic.num.partitions", "1"}}});
  kafka.createTopic("t", {.partitions = 2});
  auto awaited = std::async(std::launch::async, [&] { return kafka.awaitCommitted("g", "t", 1, 5); });
  Admin admin(kafka.clientConfig());
  admin.alterConsumerGroupOffsets("g", {{{"t", 1}, {.offset = 4}}}).all.get();
  EXPECT_EQ(kafka.awaitCommitted("g", "t", 1, 4), 4);
  EXPECT_THAT([&] { kafka.awaitCommitted("g", "t", 1, 5, 50ms); }, timesOutWith("g has committed 4 for t-1, not 5"));
  EXPECT_THAT([&] { kafka.awaitCommitted("g", "t", 0, 0, 0ms); }, timesOutWith("committed nothing"));
  admin.alterConsumerGroupOffsets("g", {{{"t", 1}, {.offset = 6}}}).all.get();
  EXPECT_EQ(awaited.get(), 6);
}

}  // namespace
}  // namespace klamm::broker
