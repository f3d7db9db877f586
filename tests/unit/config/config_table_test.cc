#include "config/config_table.h"

#include <gtest/gtest.h>

#include "config/broker_config.h"
#include "config/provided_values.h"

namespace klamm::broker::config {
namespace {

std::string rejection(const ConfigRow* row, std::string_view value) {
  const Status status = checkValue(*row, value);
  return status ? "" : status.error().context();
}

TEST(ConfigTable, IsSortedByNameForBinarySearch) {
  for (const auto rows : {brokerRows(), topicRows()}) {
    for (std::size_t i = 1; i < rows.size(); ++i) EXPECT_LT(rows[i - 1].name, rows[i].name);
  }
}

TEST(ConfigTable, AcceptsAllItsOwnDefaults) {
  for (const auto rows : {brokerRows(), topicRows()}) {
    for (const ConfigRow& row : rows) {
      if (row.defaultValue != nullptr) {
        EXPECT_TRUE(checkValue(row, row.defaultValue)) << row.name;
      }
      EXPECT_FALSE(row.doc.empty()) << row.name;
    }
  }
}

TEST(ConfigTable, EveryTopicSynonymIsAKnownBrokerKey) {
  for (const ConfigRow& row : topicRows()) {
    if (row.synonym.empty()) continue;
    EXPECT_NE(findBrokerRow(row.synonym), nullptr) << row.name;
  }
}

TEST(ConfigTable, UsesKafkasErrorMessages) {
  EXPECT_EQ(rejection(findTopicRow("segment.bytes"), "zero"),
            "Invalid value zero for configuration segment.bytes: Not a number of type INT");
  EXPECT_EQ(rejection(findTopicRow("segment.bytes"), "1"),
            "Invalid value 1 for configuration segment.bytes: Value must be at least 1048576");
  EXPECT_EQ(rejection(findTopicRow("min.cleanable.dirty.ratio"), "1.5"),
            "Invalid value 1.5 for configuration min.cleanable.dirty.ratio: Value must be no more than 1");
  EXPECT_EQ(rejection(findTopicRow("compression.type"), "lzma"),
            "Invalid value lzma for configuration compression.type: String must be one of: uncompressed, zstd, lz4, "
            "snappy, gzip, producer");
  EXPECT_EQ(rejection(findTopicRow("cleanup.policy"), "delete,shred"),
            "Invalid value shred for configuration cleanup.policy: String must be one of: compact, delete");
  EXPECT_EQ(rejection(findTopicRow("compression.gzip.level"), "0"),
            "Invalid value 0 for configuration compression.gzip.level: Value must be between 1 and 9 or equal to -1");
  EXPECT_EQ(rejection(findTopicRow("preallocate"), "yes"),
            "Invalid value yes for configuration preallocate: Expected value to be either true or false");
}

TEST(ConfigTable, AcceptedValuesAreTrimmed) {
  const std::string number = " \t+2000000\n";
  EXPECT_EQ(rejection(findTopicRow("segment.bytes"), number), "");
  EXPECT_EQ(plainValue(*findTopicRow("segment.bytes"), number), "2000000");
  EXPECT_EQ(plainValue(*findTopicRow("preallocate"), " TRUE"), "true");
  EXPECT_EQ(plainValue(*findTopicRow("message.timestamp.type"), " LogAppendTime "), "LogAppendTime");
  const auto config = BrokerConfig::make({{"num.partitions", "\t+7"}});
  ASSERT_TRUE(config);
  EXPECT_EQ(config->number("num.partitions"), 7);
}

TEST(ConfigTable, DropsDuplicateListEntries) {
  EXPECT_EQ(rejection(findTopicRow("cleanup.policy"), "delete, delete"), "");
  EXPECT_EQ(plainValue(*findTopicRow("cleanup.policy"), "delete,compact, delete"), "delete,compact");
  EXPECT_EQ(plainValue(*findTopicRow("leader.replication.throttled.replicas"), "0:1,0:1"), "0:1,0:1")
      << "Kafka keeps duplicates in this list";
  const auto config = BrokerConfig::make({{"log.dirs", "/b,/a,/b"}});
  ASSERT_TRUE(config);
  EXPECT_EQ(config->list("log.dirs"), (std::vector<std::string>{"/b", "/a"}));
}

TEST(ConfigTable, RejectsEmptyListEntries) {
  EXPECT_EQ(rejection(findBrokerRow("log.dirs"), "/a,,/b"), "Configuration 'log.dirs' values must not be empty.");
  EXPECT_EQ(rejection(findBrokerRow("log.dirs"), "/a,"), "Configuration 'log.dirs' values must not be empty.");
  EXPECT_EQ(rejection(findBrokerRow("log.dirs"), " "),
            "Configuration 'log.dirs' must not be empty. Valid values include: any non-empty value");
  EXPECT_EQ(rejection(findBrokerRow("process.roles"), ""),
            "Configuration 'process.roles' must not be empty. Valid values include: [broker, controller]");
  EXPECT_EQ(rejection(findBrokerRow("metric.reporters"), ""), "") << "this list may be empty";
  EXPECT_EQ(rejection(findTopicRow("leader.replication.throttled.replicas"), "0:1,0:1"), "");
  EXPECT_EQ(rejection(findBrokerRow("remote.log.storage.manager.class.name"), ""),
            "Invalid value  for configuration remote.log.storage.manager.class.name: String must be non-empty");
}

TEST(ConfigTable, AcceptsWhatKafkaAccepts) {
  EXPECT_EQ(rejection(findTopicRow("preallocate"), " TRUE "), "");
  EXPECT_EQ(rejection(findTopicRow("segment.bytes"), " 1048576 "), "");
  EXPECT_EQ(rejection(findTopicRow("leader.replication.throttled.replicas"), "0:1, 1:2"), "");
  EXPECT_EQ(rejection(findTopicRow("leader.replication.throttled.replicas"), "*"), "");
  EXPECT_NE(rejection(findTopicRow("leader.replication.throttled.replicas"), "x"), "");
  EXPECT_NE(rejection(findTopicRow("leader.replication.throttled.replicas"), "-1:1"), "");
  EXPECT_EQ(rejection(findTopicRow("cleanup.policy"), "delete, compact"), "");
  EXPECT_EQ(rejection(findTopicRow("compression.gzip.level"), "-1"), "");
  EXPECT_NE(rejection(findTopicRow("compression.gzip.level"), "0"), "");
  EXPECT_EQ(rejection(findTopicRow("retention.ms"), "-1"), "");
  EXPECT_NE(rejection(findTopicRow("segment.bytes"), "99999999999"), "") << "the value does not fit in an INT";
  EXPECT_NE(rejection(findTopicRow("segment.bytes"), ""), "");
}

TEST(ConfigTable, SuggestsTheNearestName) {
  EXPECT_EQ(nearestName(brokerRows(), "num.partition"), "num.partitions");
  EXPECT_EQ(nearestName(brokerRows(), "log.retention.hour"), "log.retention.hours");
  EXPECT_EQ(nearestName(topicRows(), "retention.bytse"), "retention.bytes");
  EXPECT_EQ(nearestName(brokerRows(), "completely.unlike.anything.there.is"), "");
}

TEST(BrokerConfig, ReturnsConfiguredValuesAndDefaults) {
  const auto config =
      BrokerConfig::make({{"num.partitions", "many"}, {"num.partitions", "5"}, {"auto.create.topics.enable", "False"}});
  ASSERT_TRUE(config);
  EXPECT_EQ(config->number("num.partitions"), 5) << "the later entry should win";
  EXPECT_FALSE(config->flag("auto.create.topics.enable"));
  EXPECT_TRUE(config->flag("delete.topic.enable"));
  EXPECT_EQ(config->number("socket.request.max.bytes"), 104857600);
  EXPECT_TRUE(config->text("advertised.listeners").empty());
  EXPECT_EQ(config->list("process.roles").size(), 0U);
}

TEST(BrokerConfig, ExpandsVariablesOnlyOnRequestAndHidesTheirValues) {
  ::setenv("KLAMM_TEST_SECRET", "hunter2", 1);
  const BrokerConfig::Entries entries{
      {"config.providers", "env"},
      {"config.providers.env.class", "org.apache.kafka.common.config.provider.EnvVarConfigProvider"},
      {"num.partitions", "${env:KLAMM_TEST_SECRET}"}};
  EXPECT_TRUE(BrokerConfig::make(entries).error().context().starts_with("num.partitions=${env:"));
  EXPECT_TRUE(makeExpanded(entries).error().context().starts_with("num.partitions=[hidden] is invalid"));
}

TEST(BrokerConfig, InvalidValueErrorNamesKeyValueAndRange) {
  const auto config = BrokerConfig::make({{"num.partitions", "0"}});
  ASSERT_FALSE(config);
  EXPECT_EQ(config.error().context(), "num.partitions=0 is invalid: the value must be an integer, 1 or more");
}

}  // namespace
}  // namespace klamm::broker::config
