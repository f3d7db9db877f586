#include "controller/configs_control.h"

#include <ctime>

#include "config/group_keys.h"
#include "controller/effective_config.h"
#include "controller/topics_control.h"
#include "protocol/records/config_record.h"
#include "protocol/records/delegation_token_record.h"
#include "support/fixtures/slowdown.h"
#include "unit/controller/cluster_fixture.h"

namespace klamm::broker::controller {
namespace {

enum Op : std::int8_t { kSet = 0, kDelete = 1, kAppend = 2, kSubtract = 3 };

class ConfigsControl : public ClusterTest {
 protected:
  ConfigsControl() {
    protocol::CreateTopicsRequest request;
    request.topics.emplace_back();
    request.topics[0].name = "t";
    request.topics[0].numPartitions = 1;
    request.topics[0].replicationFactor = 1;
    apply(createTopics(context(), request).records);
  }
  ErrorCode alter(image::ConfigResource resource, Op op, const std::string& key, std::optional<std::string> value) {
    protocol::IncrementalAlterConfigsRequest request;
    request.resources.emplace_back();
    request.resources[0].resourceType = static_cast<std::int8_t>(resource.type);
    request.resources[0].resourceName = resource.name;
    request.resources[0].configs.push_back(
        {.name = key, .configOperation = op, .value = std::move(value), .unknownTaggedFields = {}});
    const auto outcome = incrementalAlterConfigs(context(), request);
    apply(outcome.records);
    return outcome.response.responses[0].errorCode;
  }
  ErrorCode alterTopic(Op op, const std::string& key, std::optional<std::string> value) {
    return alter({image::ConfigResourceType::Topic, "t"}, op, key, std::move(value));
  }
  /// Stores a broker's setting without any check, as an older version might have.
  void store(const std::string& broker, const std::string& key, const std::string& value) {
    RecordList records;
    ASSERT_TRUE(records.add(
        protocol::ConfigRecord{.resourceType = 4, .resourceName = broker, .name = key, .value = value}, /*version=*/0));
    apply(records);
  }
  EffectiveConfig effective(const char* key) {
    const ConfigView view(config_, *image_, 1);
    return view.topicConfig(*config::findTopicRow(key), image_->topicConfigs("t"));
  }
};

TEST_F(ConfigsControl, SetsAndDeletes) {
  ASSERT_EQ(alterTopic(kSet, "segment.ms", "60000"), ErrorCode::None);
  EXPECT_EQ(effective("segment.ms").value, "60000");
  EXPECT_EQ(effective("segment.ms").source, ConfigSource::Topic);
  ASSERT_EQ(alterTopic(kDelete, "segment.ms", std::nullopt), ErrorCode::None);
  EXPECT_EQ(effective("segment.ms").source, ConfigSource::Default);
}

TEST_F(ConfigsControl, NamesEachChangeThatHasNoEffectOnce) {
  for (const char* key : {"local.retention.ms", "local.retention.ms", "segment.ms"})
    ASSERT_EQ(alterTopic(kSet, key, "1"), ErrorCode::None);
  for (const char* key : {"max.connections", "plugin.secret", "num.io.threads", "log.roll.ms"})
    ASSERT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kSet, key, "7"), ErrorCode::None);
  warnAboutIgnoredMetadata(log_, *image_);
  EXPECT_EQ(warnings_,
            (std::vector<std::string>{
                "topic t: these settings have no effect yet: local.retention.ms=1",
                "broker 1: these settings have no effect when they are set dynamically: max.connections",
                "broker 1: these settings have no effect when they are set dynamically: plugin.secret",
                "these settings in the cluster's metadata have no effect: local.retention.ms, max.connections, "
                "plugin.secret"}));
}

TEST_F(ConfigsControl, NamesTheSettingsOfAGroupThatHaveNoEffect) {
  for (const char* key : {"consumer.session.timeout.ms", "streams.session.timeout.ms"})
    ASSERT_EQ(alter({image::ConfigResourceType::Group, "g"}, kSet, key, "50000"), ErrorCode::None);
  EXPECT_EQ(warnings_,
            std::vector<std::string>{"group g: these settings have no effect yet: streams.session.timeout.ms=50000"});
}

TEST_F(ConfigsControl, AGroupTakesItsLimitsAndDefaultsFromTheBroker) {
  const auto file = config::BrokerConfig::make({{"group.consumer.min.session.timeout.ms", "1000"},
                                                {"group.consumer.heartbeat.interval.ms", "6000"}})
                        .value();
  const auto accepts = [&](const image::ConfigMap& own) {
    return config::checkGroupConfigsTogether(own, file).has_value();
  };
  EXPECT_TRUE(accepts({{"consumer.session.timeout.ms", "6001"}}));
  EXPECT_FALSE(accepts({{"consumer.session.timeout.ms", "6000"}})) << "must exceed the broker's heartbeat interval";
  EXPECT_TRUE(accepts({{"consumer.session.timeout.ms", "6000"}, {"consumer.heartbeat.interval.ms", "5000"}}));
  const EffectiveConfig heartbeat = ConfigView(file, *image_, 1).groupConfigs({}).at(1);
  EXPECT_EQ(heartbeat.value, "6000");
  EXPECT_EQ(heartbeat.source, ConfigSource::StaticBroker);
}

TEST_F(ConfigsControl, RejectsDynamicSecuritySettings) {
  for (const char* key : {"listener.name.ssl.ssl.client.auth", "ssl.keystore.location", "listeners",
                          "listener.name.a.plain.sasl.jaas.config", "principal.builder.class"}) {
    EXPECT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kSet, key, "required"), ErrorCode::InvalidRequest) << key;
    EXPECT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kDelete, key, {}), ErrorCode::None) << key;
  }
}

TEST_F(ConfigsControl, ASecuritySettingThatKafkaStoredMustAlsoBeInTheFile) {
  const std::string key = "listener.name.ssl.ssl.client.auth";
  store("1", key, "required");
  const auto check = [&](const std::string& value, std::int32_t node) {
    return checkStoredSecurity(*image_, config::BrokerConfig::make({{key, value}}).value(), node).has_value();
  };
  EXPECT_FALSE(check("none", 1));
  EXPECT_TRUE(check("required", 1));
  EXPECT_TRUE(check("none", 2));
  const std::string advice = checkStoredSecurity(*image_, config::BrokerConfig::make({}).value(), 1).error().context();
  EXPECT_TRUE(advice.ends_with("set the same value there")) << "an empty value is not valid for this key: " << advice;
}

TEST_F(ConfigsControl, NamesAKeyOfTheFileThatTheMetadataOverrides) {
  store("", "min.insync.replicas", "1");
  for (const char* value : {"1", "2"})
    warnAboutOverriddenKeys(log_, *image_, config::BrokerConfig::make({{"min.insync.replicas", value}}).value(), 1);
  EXPECT_EQ(warnings_.size(), 1U);
}

TEST_F(ConfigsControl, SaysThatKafkasTokensAreNotEnforced) {
  RecordList records;
  ASSERT_TRUE(records.add(protocol::DelegationTokenRecord(), /*version=*/0));
  apply(records);
  warnAboutIgnoredMetadata(log_, *image_);
  ASSERT_EQ(warnings_.size(), 1U);
  EXPECT_TRUE(warnings_[0].ends_with("not enforced"));
}

TEST_F(ConfigsControl, ValuesAreTrimmed) {
  ASSERT_EQ(alterTopic(kSet, "segment.bytes", " +2000000"), ErrorCode::None);
  ASSERT_EQ(alterTopic(kSet, "message.timestamp.type", " LogAppendTime"), ErrorCode::None);
  const ConfigView view(config_, *image_, 1);
  EXPECT_EQ(view.topicNumber("segment.bytes", image_->topicConfigs("t")), 2'000'000);
  EXPECT_EQ(view.topicText("message.timestamp.type", image_->topicConfigs("t")), "LogAppendTime");
  EXPECT_EQ(effective("segment.bytes").value, "2000000");
  EXPECT_EQ(alterTopic(kSet, "remote.storage.enable", " True"), ErrorCode::InvalidConfig);
  ASSERT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "message.max.bytes", " 5000"), ErrorCode::None);
  EXPECT_EQ(ConfigView(config_, *image_, 1).topicNumber("max.message.bytes", {}), 5'000);
}

TEST_F(ConfigsControl, AppendAndSubtractApplyToTheEffectiveList) {
  ASSERT_EQ(alterTopic(kAppend, "cleanup.policy", "compact"), ErrorCode::None);
  EXPECT_EQ(effective("cleanup.policy").value, "delete,compact");
  ASSERT_EQ(alterTopic(kSubtract, "cleanup.policy", "delete"), ErrorCode::None);
  EXPECT_EQ(effective("cleanup.policy").value, "compact");
  EXPECT_EQ(alterTopic(kAppend, "segment.ms", "1"), ErrorCode::InvalidConfig);
}

TEST_F(ConfigsControl, SubtractingNeverTurnsDeletionOn) {
  ASSERT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "log.cleanup.policy", "compact"), ErrorCode::None);
  ASSERT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kSubtract, "log.cleanup.policy", "compact"),
            ErrorCode::None);
  EXPECT_EQ(effective("cleanup.policy").value, "");
  ASSERT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kDelete, "log.cleanup.policy", {}), ErrorCode::None);
  for (const char* less : {"compact", "delete"}) {
    ASSERT_EQ(alterTopic(kSubtract, "cleanup.policy", less), ErrorCode::None);
    EXPECT_EQ(effective("cleanup.policy").value, "");
    EXPECT_EQ(effective("cleanup.policy").source, ConfigSource::Topic);
  }
  ASSERT_EQ(alterTopic(kSet, "cleanup.policy", "compact, delete"), ErrorCode::None);
  ASSERT_EQ(alterTopic(kSubtract, "cleanup.policy", "delete"), ErrorCode::None);
  EXPECT_EQ(effective("cleanup.policy").value, "compact");
}

TEST_F(ConfigsControl, AListDoesNotInheritFromTheControllersOwnSetting) {
  store("1", "log.cleanup.policy", "compact");
  for (const char* broker : {"2", ""}) {
    const image::ConfigResource resource{image::ConfigResourceType::Broker, broker};
    ASSERT_EQ(alter(resource, kAppend, "log.cleanup.policy", "delete"), ErrorCode::None);
    EXPECT_EQ(image_->configs(resource).at("log.cleanup.policy"), "delete");
  }
}

TEST_F(ConfigsControl, RejectsTheValuesThatTheFileMayNotHave) {
  for (const auto& [key, value] :
       {std::pair("log.retention.ms", " -0"), {"log.roll.ms", "0"}, {"log.roll.jitter.ms", "-1"}})
    for (const char* broker : {"", "1"})
      EXPECT_EQ(alter({image::ConfigResourceType::Broker, broker}, kSet, key, value), ErrorCode::InvalidRequest) << key;
}

TEST_F(ConfigsControl, ABrokerChecksAChangeTogetherWithItsFile) {
  const auto accepts = [&](const std::string& key, const std::string& value, const std::string& buffer) {
    const auto file = config::BrokerConfig::make({{"log.cleaner.dedupe.buffer.size", buffer}}).value();
    const protocol::AlterConfigsRequest::AlterConfigsResource change{4, "", {{key, value}}};
    return checkWithFile(*image_, file, 1, change).has_value();
  };
  EXPECT_TRUE(accepts("log.cleaner.threads", "2", "3000000"));
  EXPECT_FALSE(accepts("log.cleaner.threads", "2", "2000000"));
  store("1", "log.cleaner.threads", "2");
  EXPECT_TRUE(accepts("log.retention.ms", "1000", "2000000")) << "an older mistake must not block other changes";
  store("1", "log.cleaner.min.compaction.lag.ms", "9");
  store("1", "log.cleaner.max.compaction.lag.ms", "5");
  EXPECT_TRUE(accepts("log.cleaner.max.compaction.lag.ms", "10", "2000000")) << "nor the repair of another";
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "log.cleaner.dedupe.buffer.size", "0"),
            ErrorCode::InvalidRequest);
}

TEST_F(ConfigsControl, AnInvalidValueThatWasStoredIsIgnoredAndNamed) {
  store("", "log.retention.ms", "0");
  EXPECT_EQ(effective("retention.ms").value, "604800000");
  warnAboutIgnoredMetadata(log_, *image_);
  EXPECT_EQ(warnings_,
            std::vector<std::string>{"these settings in the cluster's metadata have no effect: log.retention.ms"});
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "log.retention.ms", "0"), ErrorCode::InvalidRequest);
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "log.roll.ms", "1"), ErrorCode::None);
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, ""}, kDelete, "log.retention.ms", {}), ErrorCode::None);
}

TEST_F(ConfigsControl, AppendingCannotMakeAValueTooLongToDescribe) {
  const std::string key = "leader.replication.throttled.replicas";
  ASSERT_EQ(alterTopic(kSet, key, "0:" + std::string(INT16_MAX - 2, '0')), ErrorCode::None);
  EXPECT_EQ(alterTopic(kAppend, key, "1:1"), ErrorCode::InvalidConfig);
}

TEST_F(ConfigsControl, AlteringALongListIsNotQuadratic) {
  std::string many;
  for (int i = 100'000; i < 200'000; ++i) many += std::to_string(i) + ",";
  const std::clock_t before = std::clock();
  (void)alterTopic(kAppend, "leader.replication.throttled.replicas", many);
  (void)alterTopic(kSubtract, "leader.replication.throttled.replicas", many);
  EXPECT_LT(std::clock() - before, 2 * CLOCKS_PER_SEC * kSlowdown) << "should not take quadratic time";
}

TEST_F(ConfigsControl, RefusesTooManySettings) {
  protocol::AlterConfigsRequest request;
  request.resources.push_back({.resourceType = 4, .resourceName = "1"});  // a broker accepts unknown keys
  for (std::size_t i = 0; i <= kMaxConfigs; ++i) request.resources[0].configs.push_back({std::to_string(i), "1", {}});
  EXPECT_EQ(alterConfigs(context(), request).response.responses.at(0).errorCode, ErrorCode::InvalidRequest);
  request.resources[0].configs.resize(kMaxConfigs);
  EXPECT_EQ(alterConfigs(context(), request).response.responses.at(0).errorCode, ErrorCode::None);
}

TEST_F(ConfigsControl, RejectsBadValuesUnknownKeysAndMissingResources) {
  EXPECT_EQ(alterTopic(kSet, "segment.ms", "0"), ErrorCode::InvalidConfig);
  for (const char* odd : {"1d", "0x1p-1", "1e-400"})
    EXPECT_EQ(alterTopic(kSet, "min.cleanable.dirty.ratio", odd), ErrorCode::InvalidConfig) << odd;
  EXPECT_EQ(alterTopic(kSet, "segment.mss", "1"), ErrorCode::InvalidConfig);
  EXPECT_EQ(alterTopic(kSet, "segment.ms", std::nullopt), ErrorCode::InvalidRequest);
  EXPECT_EQ(alterTopic(static_cast<Op>(9), "segment.ms", "1"), ErrorCode::InvalidRequest);
  EXPECT_EQ(alter({image::ConfigResourceType::Topic, "missing"}, kSet, "segment.ms", "1"),
            ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(alter({static_cast<image::ConfigResourceType>(99), "t"}, kSet, "segment.ms", "1"),
            ErrorCode::InvalidRequest);
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, "one"}, kSet, "log.segment.bytes", "1048576"),
            ErrorCode::InvalidRequest);
  EXPECT_TRUE(image_->topicConfigs("t").empty());
}

TEST_F(ConfigsControl, AltersOnlyDynamicBrokerConfigs) {
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kSet, "node.id", "2"), ErrorCode::InvalidRequest);
  EXPECT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "log.segment.bytes", "2097152"), ErrorCode::None);
  EXPECT_EQ(effective("segment.bytes").value, "2097152");
  EXPECT_EQ(effective("segment.bytes").source, ConfigSource::DynamicDefaultBroker);
}

TEST_F(ConfigsControl, ListsSynonymsInOrderOfPrecedence) {
  config_.set("log.segment.bytes", "3145728");
  ASSERT_EQ(alter({image::ConfigResourceType::Broker, ""}, kSet, "log.segment.bytes", "2097152"), ErrorCode::None);
  ASSERT_EQ(alter({image::ConfigResourceType::Broker, "1"}, kSet, "log.segment.bytes", "4194304"), ErrorCode::None);
  ASSERT_EQ(alterTopic(kSet, "segment.bytes", "1048576"), ErrorCode::None);
  std::vector<std::string> synonyms;
  for (const auto& place : effective("segment.bytes").synonyms) synonyms.push_back(place.name + "=" + place.value);
  EXPECT_EQ(synonyms,
            (std::vector<std::string>{"segment.bytes=1048576", "log.segment.bytes=4194304", "log.segment.bytes=2097152",
                                      "log.segment.bytes=3145728", "log.segment.bytes=1073741824"}));
}

TEST_F(ConfigsControl, RetentionFallsBackToMinutesThenHours) {
  config_.set("log.retention.hours", "2");
  EXPECT_EQ(effective("retention.ms").value, "7200000");
  config_.set("log.retention.minutes", "3");
  EXPECT_EQ(effective("retention.ms").value, "180000");
  config_.set("log.retention.ms", "5");
  EXPECT_EQ(effective("retention.ms").value, "5");
}

TEST_F(ConfigsControl, LegacyAlterConfigsReplacesAllOverrides) {
  ASSERT_EQ(alterTopic(kSet, "segment.ms", "60000"), ErrorCode::None);
  protocol::AlterConfigsRequest request;
  request.resources.emplace_back();
  request.resources[0].resourceType = 2;
  request.resources[0].resourceName = "t";
  request.resources[0].configs.push_back({"retention.ms", "1000", {}});
  const auto outcome = alterConfigs(context(), request);
  EXPECT_EQ(outcome.response.responses[0].errorCode, ErrorCode::None);
  apply(outcome.records);
  EXPECT_EQ(image_->topicConfigs("t"), (image::ConfigMap{{"retention.ms", "1000"}}));
}

TEST_F(ConfigsControl, RejectsAResourceThatAppearsTwice) {
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.resize(2);
  for (auto& resource : request.resources) {
    resource.resourceType = 2;
    resource.resourceName = "t";
    resource.configs.push_back(
        {.name = "segment.ms", .configOperation = kSet, .value = "60000", .unknownTaggedFields = {}});
  }
  const auto outcome = incrementalAlterConfigs(context(), request);
  for (const auto& response : outcome.response.responses) EXPECT_EQ(response.errorCode, ErrorCode::InvalidRequest);
  EXPECT_TRUE(outcome.records.empty());
}

TEST_F(ConfigsControl, AllocatesDisjointProducerIdBlocks) {
  protocol::AllocateProducerIdsRequest request;
  request.brokerId = 1;
  request.brokerEpoch = image_->broker(1)->epoch;
  const auto first = allocateProducerIds(context(), request);
  EXPECT_EQ(first.response.producerIdStart, 0);
  EXPECT_EQ(first.response.producerIdLen, 1000);
  apply(first.records);
  EXPECT_EQ(allocateProducerIds(context(), request).response.producerIdStart, 1000);
  request.brokerEpoch = -5;
  EXPECT_EQ(allocateProducerIds(context(), request).response.errorCode, ErrorCode::StaleBrokerEpoch);
  request.brokerId = 9;
  EXPECT_EQ(allocateProducerIds(context(), request).response.errorCode, ErrorCode::BrokerIdNotRegistered);
}

}  // namespace
}  // namespace klamm::broker::controller
