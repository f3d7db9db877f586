// Tests the options users, acls and tls of Embedded.

#include <gtest/gtest.h>
#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/producer.h>

#include <thread>

namespace klamm::broker {
namespace {

using namespace std::chrono_literals;
using StringProducer = Producer<std::string, std::string>;

const std::string kOddPassword = "a \"b\";\\\n";

TEST(Secured, AClusterWithEverythingOnReplicatesAndObeysFaults) {
  auto cluster =
      Embedded::start({.nodes = 3, .users = {{"admin", kOddPassword}, {"bob", "b"}}, .acls = true, .tls = true});
  Admin(cluster.clientConfig("admin")).createTopics({{"t", 1, 3}}).all.get();
  StringProducer producer(cluster.clientConfig("admin").set("sasl.mechanism", "SCRAM-SHA-512"));
  EXPECT_EQ(producer.send({.topic = "t", .value = "a"}).get().offset, 0);
  cluster.moveLeader("t", 0, 2);
  cluster.kill(2);
  EXPECT_EQ(producer.send({.topic = "t", .value = "b"}).get().offset, 1);
  cluster.restart();
  EXPECT_EQ(producer.send({.topic = "t", .value = "c"}).get().offset, 2);
  EXPECT_THROW(StringProducer(cluster.clientConfig("bob")).send({.topic = "t", .value = "d"}).get(),
               TopicAuthorizationException);
}

TEST(Secured, TheNodesServeFaultRequests) {
  auto cluster = Embedded::start({.users = {{"admin", "a"}}, .acls = true, .tls = true});
  cluster.createTopic("t");
  cluster.produce("t", {"old"});
  cluster.advance(std::chrono::days(8));
  EXPECT_TRUE(cluster.values("t").empty());
  EXPECT_NO_THROW(cluster.expireMembers("g"));
}

TEST(Secured, EachOptionWorksAlone) {
  const auto encrypted = Embedded::start({.tls = true});
  EXPECT_EQ(StringProducer(encrypted.clientConfig()).send({.topic = "t", .value = "a"}).get().offset, 0);
  const auto closed = Embedded::start({.users = {{"alice", "a"}}});
  for (const char* mechanism : {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}) {
    Config config = closed.clientConfig("alice").set("sasl.mechanism", mechanism).setLogger(nullptr);
    StringProducer(config).send({.topic = "t", .value = "a"}).get();
    config.set("sasl.jaas.config", "M required username=alice password=b;");
    EXPECT_THROW(StringProducer(config).send({.topic = "t", .value = "a"}).get(), SaslAuthenticationException);
  }
  EXPECT_EQ(closed.clientProperties(), closed.clientProperties("alice"));
  EXPECT_THROW((void)closed.clientConfig("bob"), IllegalArgumentException);
}

TEST(Secured, OptionsThatWouldLeaveItOpenOrUselessAreRefused) {
  for (const EmbeddedOptions& options :
       {EmbeddedOptions{.acls = true}, EmbeddedOptions{.users = {{"a", ""}}},
        EmbeddedOptions{.config = {{"listeners", "PLAINTEXT://:0"}}, .users = {{"a", "a"}}}})
    EXPECT_THROW((void)Embedded::start(options), InvalidConfigurationException);
}

/// As in Java, the producer keeps what it has accepted.
TEST(Secured, RecordsOutlastARefusedLogin) {
  std::atomic<int> refusals = 0;
  auto cluster = Embedded::start({.users = {{"admin", "a"}, {"alice", "a"}}});
  const auto setPassword = [&](const std::string& password) {
    Admin(cluster.clientConfig("admin"))
        .alterUserScramCredentials(
            {UserScramCredentialUpsertion{"alice", {ScramMechanism::ScramSha256, 4096}, password}})
        .all.get();
  };
  StringProducer producer(
      cluster.clientConfig("alice")
          .set("sasl.mechanism", "SCRAM-SHA-256")
          .set("retries", 1)
          .setLogger([&](LogLevel, std::string_view line) { refusals += line.starts_with("cannot log in") ? 1 : 0; }));
  producer.send({.topic = "t", .value = "a"}).get();
  setPassword("other");
  cluster.stop();
  cluster.restart();
  auto second = producer.send({.topic = "t", .value = "b"});
  while (refusals < 6) std::this_thread::sleep_for(5ms);
  setPassword("a");
  EXPECT_EQ(second.get().offset, 1);
}

}  // namespace
}  // namespace klamm::broker
