#include "client/config/checked_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/detail/producer_backend.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "producer/settings.h"
#include "security/jaas_config.h"

namespace klamm::client {
namespace {

class Checked : public ::testing::Test {
 protected:
  Checked() { ::setenv("KLAMM_TEST_SECRET", "Hunter2${env:HOME}", 1); }

  Config base() {
    return Config{{"bootstrap.servers", "a:1"},
                  {"config.providers", "env"},
                  {"config.providers.env.class", "org.apache.kafka.common.config.provider.EnvVarConfigProvider"}}
        .setLogger([this](LogLevel, std::string_view line) { log_.append(line).append("\n"); });
  }
  Config translated(const Config& more) {
    const CheckedConfig checked(base().merge(more), ClientKind::Producer);
    EXPECT_TRUE(checked.status()) << checked.status().error();
    EXPECT_EQ(CheckedConfig(checked.config()).config().properties(), checked.config().properties());
    return checked.config();
  }
  ConfigEntries login(const Config& more) {
    const Config config = translated(Config(more).set("security.protocol", "sasl_plaintext"));
    return security::JaasConfig::parse(config.find("sasl.jaas.config").value_or("")).value().options;
  }
  std::string producerProblems(const Config& more) {
    return detail::makeProducerBackend(base().merge(more), nullptr).error_or({}).context();
  }
  static void expectLines(const std::string& error, const std::vector<std::string>& parts) {
    EXPECT_EQ(static_cast<std::size_t>(std::count(error.begin(), error.end(), '\n')) + 1, parts.size()) << error;
    for (const std::string& part : parts) EXPECT_THAT(error, ::testing::HasSubstr(part));
  }

  std::string log_;
};

TEST_F(Checked, PasswordsSurviveTranslation) {
  for (const std::string password : {R"( a"b\n\'; /* x=")", "${file:/etc/passwd:root}${", "two\nlines\xc3\xa4"}) {
    EXPECT_EQ(
        login({{"sasl.mechanisms", "PLAIN"}, {"sasl.username", "$ConnectionString"}, {"sasl.password", password}}),
        (ConfigEntries{{"username", "$ConnectionString"}, {"password", password}}));
  }
  EXPECT_EQ(login({{"sasl.mechanism", "PLAIN"}, {"sasl.password", "${env:KLAMM_TEST_SECRET}"}}).at("password"),
            "Hunter2${env:HOME}");
  EXPECT_EQ(log_, "");
}

TEST_F(Checked, TranslatesKerberosAndOidcLogins) {
  EXPECT_EQ(login({{"sasl.kerberos.principal", "a@R"}, {"sasl.kerberos.keytab", "a.keytab"}}),
            (ConfigEntries{{"principal", "a@R"}, {"keyTab", "a.keytab"}, {"useKeyTab", "true"}}));
  EXPECT_EQ(login({{"sasl.mechanisms", "GSSAPI"}}), (ConfigEntries{{"useTicketCache", "true"}}));
  EXPECT_EQ(login({{"sasl.mechanisms", "OAUTHBEARER"}, {"sasl.oauthbearer.extensions", "a=1,b=x=y"}}),
            (ConfigEntries{{"extension_a", "1"}, {"extension_b", "x=y"}}));
}

TEST_F(Checked, TranslatesTlsKeysWithoutAWarning) {
  const Config config = translated({{"security.protocol", "ssl"},
                                    {"metadata.broker.list", "a:1"},
                                    {"ssl.ca.location", "probe"},
                                    {"ssl.key.pem", "KEY"},
                                    {"sasl.password", ""},
                                    {"ssl.endpoint.identification.algorithm", "none"},
                                    {"socket.keepalive.enable", true}});
  EXPECT_EQ(config.properties(), (ConfigEntries{{"bootstrap.servers", "a:1"},
                                                {"security.protocol", "ssl"},
                                                {"ssl.keystore.key", "KEY"},
                                                {"ssl.endpoint.identification.algorithm", ""}}));
  EXPECT_EQ(log_, "");
}

TEST_F(Checked, IgnoresTheKeysOfOtherMechanismsOnlyIfOneIsChosen) {
  EXPECT_EQ(login({{"sasl.mechanisms", "PLAIN"}, {"sasl.username", "a"}, {"sasl.kerberos.principal", "b"}}),
            (ConfigEntries{{"username", "a"}}));
  EXPECT_THAT(log_, ::testing::HasSubstr("sasl.kerberos.principal is ignored"));
  EXPECT_THAT(producerProblems({{"security.protocol", "sasl_plaintext"}, {"sasl.username", "a"}}),
              ::testing::HasSubstr("sasl.username needs sasl.mechanism=PLAIN"));
}

TEST_F(Checked, RenamedKeysKeepTheMeaningOfSpecialValues) {
  const char* const rows[][4] = {
      {"topic.request.required.acks", "0", "acks", "0"},
      {"topic.delivery.timeout.ms", "0", "delivery.timeout.ms", "2147483647"},
      {"queue.buffering.max.ms", "0.5", "linger.ms", "0"},
      {"message.timeout.ms", "0", "max.block.ms", "2147483647"},
      {"max.in.flight", "1", "max.in.flight.requests.per.connection", "1"},
      {"max.in.flight", "1000000", "max.in.flight.requests.per.connection", "5"},
      {"socket.send.buffer.bytes", "0", "send.buffer.bytes", "-1"},
      {"topic.metadata.refresh.interval.ms", "0", "metadata.max.age.ms", "9223372036854775807"},
      {"topic.compression.codec", "inherit", "compression.type", "unset"},
      {"enable.ssl.certificate.verification", "1", "enable.ssl.certificate.verification", "unset"},
  };
  for (const auto& [name, value, target, expected] : rows)
    EXPECT_EQ(translated({{name, value}}).find(target).value_or("unset"), expected) << name;
  EXPECT_EQ(log_, "");
  expectLines(producerProblems({{"topic.acks", 2},
                                {"queue.buffering.max.ms", -0.5},
                                {"security.protocol", "ssl"},
                                {"ssl.cipher.suites", "HIGH:!aNULL"}}),
              {"(set by topic.acks)", "(set by queue.buffering.max.ms)", "separate the names with commas"});
}

TEST_F(Checked, JavasKeyTakesPrecedenceButLibrdkafkasKeysMustAgree) {
  EXPECT_EQ(translated({{"request.required.acks", 1}, {"acks", "all"}}).find("acks"), "all");
  EXPECT_EQ(log_, "librdkafka's key request.required.acks is ignored; acks takes precedence\n");
  expectLines(producerProblems({{"request.required.acks", 1}, {"topic.acks", 0}}),
              {"topic.acks conflicts with request.required.acks"});
}

TEST_F(Checked, OnlyLibrdkafkasMessageTimeoutShortensRequests) {
  const auto settings = producer::producerSettings(translated({{"topic.message.timeout.ms", 1000}}), {}).value();
  EXPECT_EQ(settings.deliveryTimeout, Millis(1000));
  EXPECT_EQ(settings.requestTimeout, Millis(1000));
  expectLines(producerProblems({{"delivery.timeout.ms", 1000}, {"message.timeout.ms", 2000}}),
              {"delivery.timeout.ms must be at least"});
}

TEST_F(Checked, TheMessageTimeoutDoesNotLimitTheCallsOfATransaction) {
  EXPECT_FALSE(translated({{"message.timeout.ms", 500}, {"transactional.id", "x"}}).has("max.block.ms"));
}

TEST_F(Checked, ProducerKeysDoNotChangeOtherClients) {
  EXPECT_FALSE(CheckedConfig({{"message.send.max.retries", 0}}, ClientKind::Admin).config().has("retries"));
}

TEST_F(Checked, RefusesConflictsAndSecurityKeysThatItWouldIgnore) {
  expectLines(
      producerProblems({{"metadata.broker.list", "b:2"},
                        {"security.protocol", "SASL_SSL"},
                        {"sasl.mechanism", "PLAIN"},
                        {"sasl.jaas.config", "PlainLoginModule required username=a password=b;"},
                        {"sasl.username", "a"},
                        {"sasl.password", "c"},
                        {"ssl.ca.location", "probe"},
                        {"ssl.truststore.location", "trust.jks"},
                        {"enable.ssl.certificate.verification", false}}),
      {"metadata.broker.list conflicts with bootstrap.servers", "sasl.password conflicts with sasl.jaas.config",
       "ssl.ca.location conflicts with ssl.truststore", "enable.ssl.certificate.verification is a librdkafka key"});
  expectLines(producerProblems({{"sasl.password", "c"}, {"ssl.ca.location", "ca.pem"}}),
              {"security.protocol is not set, so sasl.password, ssl.ca.location would be ignored"});
}

TEST_F(Checked, RefusesTlsSettingsOnlyWithoutAProtocol) {
  const std::pair<const char*, const char*> kSettings[] = {
      {"ssl.truststore.location", "trust.jks"},           {"ssl.keystore.key", "text"},
      {"ssl.endpoint.identification.algorithm", "https"}, {"bootstrap.servers", "SSL://a:1"},
      {"bootstrap.servers", "a:1,SASL_SSL://b:1"},        {"bootstrap.controllers", "ssl://a:1"}};
  for (const auto& [key, value] : kSettings) {
    Config config = Config{{key, value}}.setLogger(nullptr);
    const Status refused = CheckedConfig(config).status();
    ASSERT_FALSE(refused) << key;
    EXPECT_THAT(refused.error().message(),
                ::testing::AllOf(::testing::HasSubstr(key), ::testing::HasSubstr("security.protocol")));
    EXPECT_TRUE(CheckedConfig(config.set("security.protocol", "PLAINTEXT")).status()) << key;
  }
  // A template often leaves a key empty.
  EXPECT_TRUE(CheckedConfig({{"ssl.truststore.location", ""}, {"bootstrap.servers", "PLAINTEXT://a:1"}}).status());
}

TEST_F(Checked, ReportsAllProblemsInOneError) {
  try {
    const Config config{{"linger.ms", "soon"}, {"client.id", "fine"}, {"acks", "most"}};
    ADD_FAILURE() << "invalid values were accepted";
  } catch (const ConfigException& invalid) {
    expectLines(invalid.error().context(), {"linger.ms=soon", "acks=most"});
  }
  expectLines(producerProblems({{"bootstrap.servers", "a:b"},
                                {"batch.size", "${env:KLAMM_TEST_UNSET}"},
                                {"message.timeout.ms", 1},
                                {"partitioner", "crc"},
                                {"enable.idempotence", true},
                                {"acks", 1},
                                {"security.protocol", "SASL_SSL"},
                                {"sasl.mechanisms", "PLAIN"},
                                {"ssl.ca.location", "/no/ca.pem"}}),
              {"'a:b'", "batch.size=${env:KLAMM_TEST_UNSET} is invalid", "message.timeout.ms", "partitioner=crc",
               "acks must be all", "PLAIN needs a user name", "ssl.ca.location: cannot read /no/ca.pem"});
  const Error error = detail::makeConsumerBackend({{"group.id", ""}, {"session.timeout.ms", 1}}).error_or({});
  expectLines(error.context(), {"bootstrap.servers is missing", "group.id is empty", "heartbeat.interval.ms"});
}

TEST_F(Checked, NeverPrintsAnExpandedValue) {
  Config config{{"security.protocol", "SASL_SSL"}, {"bootstrap.servers", "b:1,a/${env:KLAMM_TEST_SECRET}"}};
  for (const char* key : {"linger.ms", "sasl.mechanisms", "ssl.endpoint.identification.algorithm", "partitioner",
                          "interceptor.classes", "no.such.key"})
    config.set(key, "${env:KLAMM_TEST_SECRET}");
  const std::string error = producerProblems(config);
  expectLines(error, {"linger.ms=[hidden] is invalid", "mechanism [hidden]", "Invalid value [hidden]",
                      "partitioner=[hidden]", "interceptor.classes=[hidden]", "bootstrap.servers: '[hidden]'"});
  EXPECT_THAT(log_, ::testing::HasSubstr("no.such.key"));
  EXPECT_THAT(error + log_, ::testing::Not(::testing::HasSubstr("unter2")));
}

}  // namespace
}  // namespace klamm::client
