// A unit test with an embedded broker, in an external project.

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/broker/explore.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <klamm/version.h>

#include <optional>
#include <string>

#ifdef PACKAGE_VERSION
TEST(Version, IsThatOfThePackage) { EXPECT_EQ(klamm::version(), PACKAGE_VERSION); }
#endif

TEST(Orders, ComeBackFromTheBrokerInside) {
  auto kafka = klamm::broker::Embedded::start();
  const klamm::Config config{{"bootstrap.servers", kafka.bootstrapServers()}};
  klamm::Producer<std::string, std::string> producer(config);
  producer.send({.topic = "orders", .value = "first"}, nullptr);
  producer.flush();
  klamm::Consumer<std::string, std::string> consumer(config);
  consumer.assign({{"orders", 0}});
  consumer.seekToBeginning();
  std::string value;
  for (int polls = 0; value.empty() && polls < 100; ++polls) {
    for (const auto& record : consumer.poll(std::chrono::milliseconds(100))) value = record.value.value_or("null");
  }
  EXPECT_EQ(value, "first");
}

TEST(Orders, SurviveALostResponse) {
  const auto order = [](const klamm::broker::TestRun& run) {
    klamm::Producer<std::string, std::string> producer(run.kafka.clientConfig());
    run.require(producer.send({.topic = "orders", .value = "tea"}).get().offset == 0, "it was stored twice");
  };
  const auto report = klamm::broker::explore({.program = order, .faults = {"lose-response"}});
  EXPECT_TRUE(report.passed) << report.text;
}

// The unit tests usually run with Clang, but GCC chooses other operators.
TEST(Records, HaveNullKeysThatEqualAnEmptyOptional) {
  const klamm::ProducerRecord<std::string, std::string> record{.key = nullptr};
  const std::optional<std::string> none;
  EXPECT_TRUE(none == record.key && record.key == none);
  EXPECT_FALSE(none != record.key || record.key != none);
}

TEST(Broker, SaysWhichSettingItRefuses) {
  EXPECT_THROW((void)klamm::broker::Embedded::start({.config = {{"num.partitions", "many"}}}), klamm::KafkaException);
}

TEST(Broker, TakesFaultCommandsDirectlyAndOverHttp) {
  auto kafka = klamm::broker::Embedded::start({.faultPort = 0});
  klamm::broker::RemoteFaults(kafka.faultUrl()).kill(1);
  EXPECT_FALSE(kafka.isRunning());
  kafka.restart(1);
}
