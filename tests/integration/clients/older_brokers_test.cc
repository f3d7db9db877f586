// What only older releases of Apache Kafka show. isRefusedBefore() checks the missing features in the other files.

#include "integration/clients/client_test.h"
#include "protocol/releases.h"

namespace klamm::test {
namespace {

class OlderBrokers : public ClientTest {
 protected:
  /// Writes 40 records in an old format, ten for each codec. Adds ten in format v2 if the broker can switch to that.
  void readsMessageFormat(const std::string& format, TimestampType timestampType) {
    if (!isBefore("3.0")) GTEST_SKIP() << "needs a broker that writes the old formats";
    const std::string topic = makeTopic("format", 1, {{"message.format.version", format}});
    EXPECT_THAT(thrownBy([&] { produceNumbers(topic, 1); }), ::testing::HasSubstr("set enable.idempotence=false"));
    int count = 0;
    for (const char* codec : {"none", "gzip", "snappy", "lz4"}) {
      produceNumbers(topic, 10, 0, count,
                     config({{"enable.idempotence", "false"}, {"compression.type", codec}, {"linger.ms", "60000"}}));
      count += 10;
    }
    if (!isBefore("2.3")) {
      admin().incrementalAlterConfigs({{{.name = topic}, {{"message.format.version", "2.1"}}}}).all.get();
      eventually("the topic has format v2",
                 [&] { return thrownBy([&] { produceNumbers(topic, 10, 0, 40); }) == "nothing"; });
      count += 10;
    }
    TextConsumer consumer(consumerConfig("", {{"max.partition.fetch.bytes", "150"}}));  // cuts most responses short
    consumer.assign({{topic, 0}});
    EXPECT_EQ(pollValues(consumer, static_cast<std::size_t>(count)), numbers(0, count));
    consumer.seek({topic, 0}, 35);
    const auto records = consumer.poll(kTestTimeout);
    ASSERT_FALSE(records.empty());
    const auto inner = *records.begin();
    EXPECT_EQ(inner.offset, 35);
    EXPECT_EQ(inner.key, "k35");
    EXPECT_EQ(inner.timestampType, timestampType);
    EXPECT_EQ(inner.timestamp, timestampType == TimestampType::CreateTime ? firstTimestamp() + 35 : -1);
  }
};

TEST_F(OlderBrokers, ReadsFormatV0) { readsMessageFormat("0.9.0", TimestampType::NoTimestampType); }

TEST_F(OlderBrokers, ReadsFormatV1) { readsMessageFormat("0.10.2", TimestampType::CreateTime); }

TEST_F(OlderBrokers, TheTableOfReleasesMatchesWhatTheBrokerAdvertises) {
  if (!isBefore("4.4")) GTEST_SKIP() << "needs a broker whose release is known";
  const FeatureMetadata features = admin().describeFeatures().get();
  int compared = 0;
  for (const auto& [api, range] : features.apiVersions) {
    for (const int version : {int{range.max}, range.max + 1}) {
      const std::string releases =
          protocol::releasesWith(static_cast<protocol::ApiKey>(api), static_cast<std::int16_t>(version));
      if (releases.empty()) continue;
      EXPECT_EQ(isBefore(releases.substr(releases.find(' ') + 1)), version > range.max) << api << " v" << version;
      ++compared;
    }
  }
  EXPECT_GT(compared, 30);
}

}  // namespace
}  // namespace klamm::test
