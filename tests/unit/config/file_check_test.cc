// conformance.golden.configs compares many more files with Apache Kafka.

#include "config/file_check.h"

#include <gtest/gtest.h>

namespace klamm::broker::config {
namespace {

using Entries = BrokerConfig::Entries;
using Lines = std::vector<std::string>;

Entries operator+(Entries entries, const Entries& more) {
  entries.insert(entries.end(), more.begin(), more.end());
  return entries;
}

/// Returns the error, or else the warnings.
Lines messages(const Entries& entries) {
  Lines warnings;
  const auto config = makeChecked(entries, warnings);
  return config ? warnings : Lines{"error: " + config.error().context()};
}

const Entries kMember{{"process.roles", "broker,controller"},
                      {"node.id", "1"},
                      {"controller.quorum.voters", "1@a:9093,2@b:9093"},
                      {"controller.listener.names", "CONTROLLER"},
                      {"listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"}};
const Entries kBrokerOnly =
    kMember + Entries{{"process.roles", "broker"}, {"node.id", "3"}, {"listeners", "PLAINTEXT://:1"}};
const Entries kTls{{"listeners", "SSL://:1,PLAINTEXT://:2"}};

/// A mistake, a part of its error message, and the change that the message advises.
struct Advice {
  Entries mistake;
  std::string message;
  Entries change;
};

void follow(const Advice& advice) {
  const Lines before = messages(advice.mistake);
  ASSERT_EQ(before.size(), 1U) << advice.message;
  EXPECT_TRUE(before[0].starts_with("error: ") && before[0].find(advice.message) != std::string::npos) << before[0];
  EXPECT_EQ(messages(advice.mistake + advice.change), Lines()) << advice.message;
}

TEST(FileCheck, ChecksTheSettingsOfConsumerGroups) {
  follow({{{"group.consumer.assignors", "com.example.Mine"}},
          "assignors are uniform and range",
          {{"group.consumer.assignors", "org.apache.kafka.coordinator.group.assignor.RangeAssignor"}}});
  follow({{{"group.consumer.session.timeout.ms", "1000"}},
          "group.consumer.min.session.timeout.ms (45000)",
          {{"group.consumer.min.session.timeout.ms", "1000"}}});
  follow({{{"group.consumer.session.timeout.ms", "500"}, {"group.consumer.min.session.timeout.ms", "500"}},
          "less than group.consumer.session.timeout.ms",
          {{"group.consumer.session.timeout.ms", "501"}}});
  follow({{{"group.coordinator.rebalance.protocols", "consumer"}},
          "must contain classic",
          {{"group.coordinator.rebalance.protocols", "classic"}}});
}

TEST(FileCheck, RejectsSecuritySettingsThatDoNotWork) {
  for (const char* key :
       {"authorizer.class.name", "principal.builder.class", "client.quota.callback.class",
        "create.topic.policy.class.name", "alter.config.policy.class.name", "ssl.trustmanager.algorithm",
        "listener.name.ssl.ssl.engine.factory.class", "listener.name.ssl.principal.builder.class"})
    follow({kTls + Entries{{key, "x"}}, std::string(key) + "=x is not supported", {{key, ""}}});
  follow({{{"delegation.token.secret.key", "x"}}, "key=[hidden]", {{"delegation.token.secret.key", ""}}});
  follow({kBrokerOnly + Entries{{"listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"},
                                {"listener.name.plaintext.sasl.enabled.mechanisms", "PLAIN"}},
          "sasl.mechanism.inter.broker.protocol: it must be one of",
          {{"sasl.mechanism.inter.broker.protocol", "PLAIN"}}});
  follow({kBrokerOnly + kTls,  // the controller listener must not be plaintext by accident
          "add CONTROLLER:PLAINTEXT or CONTROLLER:SSL",
          {{"listener.security.protocol.map", "PLAINTEXT: PLAINTEXT, SSL : SSL, CONTROLLER:SSL"}}});
}

TEST(FileCheck, ChecksTheAuthorizersSettings) {
  const Entries on{{"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}};
  follow({on + Entries{{"super.users", "User:a;b"}}, "write User:b", {{"super.users", "User:a; User:b;"}}});
  follow({on + Entries{{"early.start.listeners", "X"}},
          "no listener has the name X",
          {{"early.start.listeners", "PLAINTEXT"}}});
  EXPECT_EQ(messages({{"super.users", "User:a"}}), Lines{"these settings have no effect: super.users"});
}

TEST(FileCheck, AcceptsSecuritySettingsThatProtectNothingInKafkaEither) {
  EXPECT_EQ(messages(kTls + Entries{{"ssl.principal.mapping.rules", "DEFAULT"},
                                    {"ssl.keymanager.algorithm", "PKIX"},
                                    {"listener.name.SSL.ssl.client.auth", "required"}}),
            Lines());
  EXPECT_EQ(
      messages({{"ssl.client.auth", "required"}, {"ssl.principal.mapping.rules", "x"}, {"sasl.jaas.config", "x"}}),
      Lines{"these settings have no effect: sasl.jaas.config, ssl.client.auth, ssl.principal.mapping.rules"});
}

TEST(FileCheck, NamesKeysWithoutEffectInOneLineAndEachTypoInItsOwn) {
  EXPECT_EQ(messages({{"num.io.threads", "8"},
                      {"log.local.retention.ms", "1"},
                      {"log.local.retention.ms", "168"},
                      {"max.connections", "4"},
                      {"listener.name.plaintext.max.connections", "4"},
                      {"listener.name.outsied.ssl.client.auth", "required"},
                      {"rsm.config.bucket", "b"},
                      {"num.partitoins", "3"},
                      {"zzz.zzz", "1"},
                      {"hunter_2", ""}}),
            (Lines{"unknown configuration key [hidden] is ignored",
                   "configuration key listener.name.outsied.ssl.client.auth is ignored: no listener has the name "
                   "outsied (see listeners)",
                   "unknown configuration key num.partitoins is ignored; did you mean num.partitions?",
                   "unknown configuration key zzz.zzz is ignored",
                   "these settings have no effect: listener.name.plaintext.max.connections, log.local.retention.ms, "
                   "rsm.config.bucket"}));
}

TEST(FileCheck, KnowsWhichKeysEachRoleReads) {
  const Entries protection{{"delete.topic.enable", "false"}};
  EXPECT_EQ(messages(kMember + protection), Lines());
  EXPECT_EQ(messages(kBrokerOnly + protection),
            Lines{"delete.topic.enable has no effect without the controller role: set it on the controllers"});
  const Entries controllerOnly =
      kMember + Entries{{"process.roles", "controller"}, {"listeners", "CONTROLLER://:9093"}};
  EXPECT_EQ(
      messages(controllerOnly + Entries{{"log.retention.ms", "-1"}, {"log.dirs", "/data"}, {"num.partitions", "2"}}),
      Lines{"log.retention.ms has no effect without the broker role: set it on the brokers"});
  EXPECT_EQ(messages(kMember + Entries{{"process.roles", "controller"},
                                       {"listeners", "CONTROLLER://:9093"},
                                       {"inter.broker.listener.name", "INSIDE"},
                                       {"listener.security.protocol.map", "CONTROLLER:PLAINTEXT,INSIDE:SSL"},
                                       {"ssl.truststore.type", "PEM"},
                                       {"listener.name.inside.ssl.truststore.location", "ca.pem"}}),
            Lines());
}

TEST(FileCheck, TheAdviceInEachErrorWorks) {
  const char* const advertised = "advertised.listeners";
  const Entries listeners{kMember.back()};
  follow({{{advertised, "PLAINTEXT://a b:1"}}, "NAME://host:port", {{advertised, "PLAINTEXT://a:1"}}});
  follow({{{advertised, "PLAINTEXT://a:1,PLAINTEXT://b:1"}}, "appears twice", {{advertised, "PLAINTEXT://a:1"}}});
  follow({{{advertised, "PLAINTEXT://0.0.0.0:1"}}, "replace the nonroutable", {{advertised, "PLAINTEXT://a:1"}}});
  follow({{{advertised, "PLAINTEXT://a:1,SSL://a:2"}}, "add it to listeners", kTls});
  follow({kMember + Entries{{"listeners", "PLAINTEXT://:1,CONTROLLER://:1"}}, "different ports", listeners});
  follow({kMember + Entries{{"listeners", "PLAINTEXT://:1"}}, "add CONTROLLER://HOST:PORT to listeners", listeners});
  follow({kBrokerOnly + listeners, "remove the controller listener CONTROLLER", {{"listeners", "PLAINTEXT://:1"}}});
  follow(
      {kMember + Entries{{"process.roles", "controller"}}, "keep only CONTROLLER", {{"listeners", "CONTROLLER://:1"}}});
  follow({kBrokerOnly + Entries{{"node.id", "2"}}, "a node.id that is not in the list", {{"node.id", "3"}}});
  follow({kBrokerOnly + Entries{{"controller.quorum.voters", ""}},
          "some of them in controller.quorum.bootstrap.servers",
          {{"controller.quorum.bootstrap.servers", "a:9093"}}});
  follow({kMember + Entries{{"node.id", "3"}}, "must be in the list", {{"controller.quorum.voters", "1@a:1,3@c:1"}}});
  follow({{{"replica.lag.time.max.ms", "100"}}, "which is 500", {{"replica.lag.time.max.ms", "500"}}});
  follow({{{"max.connections.per.ip", "0"}}, "overrides is set", {{"max.connections.per.ip.overrides", "::1 : 5"}}});
  EXPECT_EQ(messages(kMember + Entries{{"broker.id", "0"}}),
            Lines{"error: Invalid value 0 for configuration broker.id: remove this key and set only node.id"});
  EXPECT_EQ(messages(kMember), Lines());
}

}  // namespace
}  // namespace klamm::broker::config
