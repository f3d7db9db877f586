#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/config.h>
#include <unistd.h>

#include <fstream>
#include <map>
#include <unordered_map>

#include "client/config/client_config.h"
#include "client/config/config_table.h"

namespace klamm {
namespace {

using std::chrono_literals::operator""ms;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string refusal(std::string_view name, std::string_view value) {
  Config config;
  try {
    config.set(name, value);
  } catch (const ConfigException& e) {
    return e.error().context();
  }
  return "accepted";
}

template <class Key, class Value>
concept Settable = requires(Config config, Key key, Value value) { config.set(key, value); };
static_assert(!Settable<const char*, std::nullptr_t> && !Settable<const char*, std::chrono::microseconds>);
static_assert(!Settable<ConfigKey<bool>, const char*>, "\"false\" would convert to true");

TEST(Config, TakesNumbersBoolsAndDurations) {
  Config config{{"retries", 0}, {"linger.ms", std::chrono::seconds(2)}, {"enable.idempotence", false}};
  config.set("batch.size", 100U).set("sasl.login.refresh.buffer.seconds", std::chrono::minutes(1));
  EXPECT_EQ(config.properties(), (Config::Map{{"retries", "0"},
                                              {"linger.ms", "2000"},
                                              {"enable.idempotence", "false"},
                                              {"batch.size", "100"},
                                              {"sasl.login.refresh.buffer.seconds", "60"}}));
  EXPECT_THROW(config.set("batch.size", std::chrono::seconds(1)), ConfigException);
  EXPECT_THROW(config.set("client.id", static_cast<const char*>(nullptr)), ConfigException);
}

TEST(Config, ConvertsFromAMapAndListsAllInvalidValues) {
  const Config config = std::unordered_map<std::string, std::string>{{"acks", "1"}, {"retries", "3"}};
  EXPECT_EQ(config.properties(), (Config::Map{{"acks", "1"}, {"retries", "3"}}));
  const std::map<std::string, std::string> invalid{{"acks", "some"}, {"retries", "many"}};
  EXPECT_THAT([&] { return Config(invalid); },
              testing::ThrowsMessage<ConfigException>(AllOf(HasSubstr("acks=some"), HasSubstr("retries=many"))));
}

TEST(Config, UsesKafkaDefaultsForEachClientType) {
  const Config config;
  EXPECT_EQ(config.get(config::lingerMs, ClientKind::Producer), 5ms);
  EXPECT_EQ(config.get(config::acks, ClientKind::Producer), Acks::All);
  EXPECT_EQ(config.get(config::connectionsMaxIdleMs, ClientKind::Producer), 540000ms);
  EXPECT_EQ(config.get(config::connectionsMaxIdleMs, ClientKind::Admin), 300000ms);
  EXPECT_EQ(config.get(config::receiveBufferBytes, ClientKind::Producer), 32768);
  EXPECT_EQ(config.get(config::receiveBufferBytes, ClientKind::Consumer), 65536);
  EXPECT_EQ(config.get(config::transactionalId, ClientKind::Producer), "");
}

TEST(ClientSettings, AcceptsBootstrapControllersOnlyForAdminWithoutBootstrapServers) {
  const auto controllers = client::clientSettings({{"bootstrap.controllers", "localhost:1"}}, ClientKind::Admin, "id");
  ASSERT_TRUE(controllers);
  EXPECT_TRUE(controllers->toControllers);
  EXPECT_EQ(controllers->bootstrap.size(), 1U);
  EXPECT_FALSE(client::clientSettings({{"bootstrap.controllers", "localhost:1"}, {"bootstrap.servers", "localhost:2"}},
                                      ClientKind::Admin, "id"));
  EXPECT_FALSE(client::clientSettings({{"bootstrap.controllers", "localhost:1"}}, ClientKind::Producer, "id"));
}

TEST(ClientSettings, UsesSystemSocketBufferSizesByDefault) {
  const auto settings = client::clientSettings({{"bootstrap.servers", "localhost:1"}}, ClientKind::Producer, "id");
  ASSERT_TRUE(settings);
  EXPECT_EQ(settings->sendBuffer, -1);
  EXPECT_EQ(settings->receiveBuffer, -1);
  const auto set = client::clientSettings(
      {{"bootstrap.servers", "localhost:1"}, {"send.buffer.bytes", "1000"}, {"receive.buffer.bytes", "2000"}},
      ClientKind::Consumer, "id");
  ASSERT_TRUE(set);
  EXPECT_EQ(set->sendBuffer, 1000);
  EXPECT_EQ(set->receiveBuffer, 2000);
}

TEST(Config, AcceptsTypedAndStringValues) {
  Config config{{"linger.ms", " 7 "}};
  EXPECT_EQ(config.get(config::lingerMs, ClientKind::Producer), 7ms);
  config.set(config::lingerMs, 9ms).set(config::acks, Acks::Leader).set(config::bootstrapServers, {"a:1", "b:2"});
  EXPECT_EQ(config.find("linger.ms"), "9");
  EXPECT_EQ(config.find("acks"), "1");
  EXPECT_EQ(config.get(config::bootstrapServers, ClientKind::Producer), (std::vector<std::string>{"a:1", "b:2"}));
}

TEST(Config, ErrorNamesKeyValueAndAllowedValues) {
  EXPECT_EQ(refusal("linger.ms", "soon"), "linger.ms=soon is invalid: the value must be an integer, 0 or more");
  EXPECT_EQ(refusal("linger.ms", "-1"), "linger.ms=-1 is invalid: the value must be an integer, 0 or more");
  EXPECT_EQ(refusal("batch.size", "99999999999"),
            "batch.size=99999999999 is invalid: the value must fit in a signed 32-bit integer");
  EXPECT_EQ(refusal("compression.type", "brotli"),
            "compression.type=brotli is invalid: the value must be one of: none, gzip, snappy, lz4, zstd");
  EXPECT_EQ(refusal("enable.idempotence", "yes"), "enable.idempotence=yes is invalid: the value must be true or false");
  EXPECT_EQ(refusal("compression.gzip.level", "0"),
            "compression.gzip.level=0 is invalid: the value must be an integer from 1 to 9, or -1");
  EXPECT_EQ(refusal("compression.gzip.level", "-1"), "accepted");
  EXPECT_EQ(refusal("security.protocol", "ssl"), "accepted");
  EXPECT_EQ(refusal("auto.offset.reset", "by_duration:PT1H"), "accepted");
  EXPECT_EQ(
      refusal("auto.offset.reset", "by_duration:"),
      "auto.offset.reset=by_duration: is invalid: the value must be one of: latest, earliest, none, by_duration:*");
}

TEST(Config, RejectsEmptyListEntriesExceptInBootstrapServers) {
  Config config;
  EXPECT_NO_THROW(config.set("ssl.enabled.protocols", "TLSv1.2, TLSv1.3")
                      .set("ssl.cipher.suites", "")
                      .set("bootstrap.servers", "a:1,,a:1,"));
  for (const char* list : {"TLSv1.2,", ",TLSv1.2", "TLSv1.2,,TLSv1.3"}) {
    EXPECT_THROW(config.set("ssl.enabled.protocols", list), ConfigException) << list;
  }
}

TEST(Config, DropsDuplicateListEntries) {
  Config config;
  config.set("ssl.enabled.protocols", "TLSv1.3,TLSv1.2, TLSv1.3");
  EXPECT_EQ(config.get(config::sslEnabledProtocols, ClientKind::Producer),
            (std::vector<std::string>{"TLSv1.3", "TLSv1.2"}));
}

TEST(Config, ReadsAPropertiesFileAndNamesTheLineOfABadValue) {
  const std::string path = ::testing::TempDir() + "klamm_config_test_" + std::to_string(::getpid());
  std::ofstream(path) << "# comment\nbootstrap.servers = localhost:9092\nacks=1\n";
  EXPECT_EQ(Config::fromFile(path).find("acks"), "1");
  std::ofstream(path) << "acks=all\nlinger.ms=x\n=y\n";
  try {
    static_cast<void>(Config::fromFile(path));
    FAIL() << "a bad value was accepted";
  } catch (const ConfigException& e) {
    EXPECT_EQ(e.error().context(), path + ":2: linger.ms=x is invalid: the value must be an integer, 0 or more\n" +
                                       path + ":3: a configuration key is empty");
  }
  EXPECT_THROW(static_cast<void>(Config::fromFile("/no/such/file")), ConfigException);
}

class CheckConfig : public ::testing::Test {
 protected:
  std::string linesFor(const Config& config, ClientKind client = ClientKind::Producer) {
    std::string lines;
    const Log log([&lines](LogLevel, std::string_view line) { lines.append(line).append("\n"); });
    const Status status = client::checkConfig(config, client, log);
    return status ? lines : "refused: " + status.error().context();
  }
};

TEST_F(CheckConfig, SuggestsClosestMatchForUnknownKey) {
  EXPECT_EQ(linesFor({{"linger.sm", "5"}}),
            "unknown configuration key linger.sm is ignored; did you mean linger.ms?\n");
  EXPECT_EQ(linesFor({{"compresion.type", "x"}}),
            "unknown configuration key compresion.type is ignored; did you mean compression.type?\n");
  EXPECT_EQ(linesFor({{"something.entirely.else", "x"}}),
            "unknown configuration key something.entirely.else is ignored\n");
}

TEST_F(CheckConfig, SuggestsReplacementForObsoleteKey) {
  EXPECT_EQ(linesFor({{"broker.list", "x"}}),
            "unknown configuration key broker.list is ignored; use bootstrap.servers\n");
}

TEST_F(CheckConfig, RefusesLibrdkafkaKeysThatChangeDeliveryOrSecurity) {
  EXPECT_EQ(linesFor({{"auto.commit.enable", "0"}}, ClientKind::Consumer),
            "refused: auto.commit.enable is a librdkafka key that cannot be ignored safely; use enable.auto.commit");
  for (const char* key :
       {"topic.queuing.strategy", "test.mock.num.brokers", "ssl.crl.location", "sasl.oauthbearer.config"})
    EXPECT_THAT(linesFor({{key, "secret"}}), AllOf(StartsWith("refused: "), Not(HasSubstr("secret"))));
  EXPECT_THAT(linesFor({{"enable.auto.offset.store", "false"}}, ClientKind::Consumer), StartsWith("refused: "));
  EXPECT_THAT(linesFor({{"enable.auto.offset.store", false}, {"enable.auto.commit", false}}, ClientKind::Consumer),
              testing::Not(StartsWith("refused: ")));
  EXPECT_THAT(linesFor({{"ssl.engine.location", "hsm.so"}}, ClientKind::Admin), StartsWith("refused: "));
}

TEST_F(CheckConfig, OnlyWarnsAboutLibrdkafkaKeysThatChangeNothing) {
  for (const Config& config : {Config{{"queue.buffering.max.messages", "1"}},
                               Config{{"enable.gapless.guarantee", "1"}, {"transactional.id", "t"}},
                               Config{{"enable.auto.offset.store", "false"}}})
    EXPECT_THAT(linesFor(config), AllOf(StartsWith("librdkafka's key "), HasSubstr(" is ignored; ")));
}

TEST(ConfigTable, TranslatesLibrdkafkaValues) {
  EXPECT_EQ((Config{{"auto.offset.reset", "smallest"}, {"enable.auto.commit", "0"}, {"check.crcs", "T"}}.properties()),
            (Config::Map{{"auto.offset.reset", "earliest"}, {"enable.auto.commit", "false"}, {"check.crcs", "true"}}));
}

TEST_F(CheckConfig, WarnsAboutValuesThatMeanSomethingElseInLibrdkafka) {
  EXPECT_THAT(linesFor({{"auto.commit.interval.ms", 0}}, ClientKind::Consumer), HasSubstr("has Java's meaning"));
  EXPECT_EQ(linesFor({{"allow.auto.create.topics", false}}), "");
  EXPECT_EQ(linesFor({{"allow.auto.create.topics", false}, {"auto.commit.interval.ms", 1}}, ClientKind::Consumer), "");
}

TEST_F(CheckConfig, DoesNotWarnAboutKeysOfOtherClientTypes) { EXPECT_EQ(linesFor({{"group.id", "g"}}), ""); }

TEST_F(CheckConfig, AcceptsNoOpJavaClassesAndRejectsOthersWithAdvice) {
  EXPECT_EQ(linesFor({{"key.serializer", "org.apache.kafka.common.serialization.StringSerializer"}}), "");
  EXPECT_THAT(linesFor({{"key.serializer", "com.example.Avro"}}), HasSubstr("pass a key serializer"));
  EXPECT_THAT(linesFor({{"interceptor.classes", "com.example.Audit"}}), HasSubstr("as objects in their options"));
  EXPECT_EQ(linesFor({{"interceptor.classes", ""}}), "");
}

TEST(ConfigTable, EveryDefaultValueIsValid) {
  for (const client::ConfigRow& row : client::configRows()) {
    if (row.defaultValue == nullptr) continue;
    Config config;
    EXPECT_FALSE(config.trySet(row.name, row.defaultValue)) << row.name;
  }
}

TEST(Exceptions, FollowKafkaNamesAndHierarchy) {
  EXPECT_THROW(throwError(ErrorCode::RequestTimedOut), TimeoutException);
  EXPECT_THROW(throwError(ErrorCode::RequestTimedOut), RetriableException);
  EXPECT_THROW(throwError(ErrorCode::InvalidClientConfig), ConfigException);
  EXPECT_THROW(throwError(ErrorCode::ResolveFailed), NetworkException);
  EXPECT_THROW(throwIfError(Error(ErrorCode::Closed, "x")), IllegalStateException);
  EXPECT_NO_THROW(throwIfError(Error()));
}

}  // namespace
}  // namespace klamm
