// IncrementalAlterConfigs, key 44.

#include "protocol/44_incremental_alter_configs.h"

#include <array>

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class IncrementalAlterConfigs : public Topics {
 protected:
  enum Operation : std::int8_t { Set, Delete, Append, Subtract };

  ErrorCode alter(const std::vector<protocol::IncrementalAlterConfigsRequest::AlterableConfig>& changes,
                  std::int16_t version = 1) {
    protocol::IncrementalAlterConfigsRequest request;
    request.resources.push_back({kTopicResource, topic_, changes});
    return client_.call(request, version).responses.at(0).errorCode;
  }
  auto alterGroup(const std::string& group,
                  const std::vector<protocol::IncrementalAlterConfigsRequest::AlterableConfig>& changes) {
    protocol::IncrementalAlterConfigsRequest request;
    request.resources.push_back({kGroupResource, group, changes});
    return client_.call(request, /*version=*/1).responses.at(0);
  }
  bool becomes(const std::vector<std::string>& expected) {
    return eventually([&] { return overridesOf(topic_) == expected; });
  }
};

TEST_F(IncrementalAlterConfigs, AppliesEachOperation) {
  EXPECT_EQ(alter({{"retention.ms", Set, "900000"}}, /*version=*/0), ErrorCode::None);
  EXPECT_EQ(alter({{"cleanup.policy", Append, "compact"}}), ErrorCode::None);
  EXPECT_TRUE(becomes({"cleanup.policy=delete,compact", "retention.ms=900000"}));
  EXPECT_EQ(alter({{"retention.ms", Delete}, {"cleanup.policy", Subtract, "delete"}}), ErrorCode::None);
  EXPECT_TRUE(becomes({"cleanup.policy=compact"}));
}

TEST_F(IncrementalAlterConfigs, RejectsInvalidChanges) {
  EXPECT_EQ(alter({{"retention.ms", Append, "1"}}), ErrorCode::InvalidConfig);
  EXPECT_EQ(alter({{"retention.ms", Set, std::nullopt}}), ErrorCode::InvalidRequest);
  EXPECT_EQ(alter({{"retention.ms", Set, "1"}, {"retention.ms", Delete}}), ErrorCode::InvalidRequest);
}

TEST_F(IncrementalAlterConfigs, ChangesTheSettingsOfAGroup) {
  const std::string group = uniqueName("group");
  const std::string tags = "streams.rack.aware.assignment.tags";
  EXPECT_EQ(alterGroup(group, {{"consumer.session.timeout.ms", Set, " 60000"}, {tags, Set, "a"}}).errorCode,
            ErrorCode::None);
  EXPECT_EQ(alterGroup(group, {{"share.auto.offset.reset", Set, "by_duration:PT1H"}, {tags, Delete}}).errorCode,
            ErrorCode::None);
  const std::vector<std::string> expected = {"consumer.session.timeout.ms=60000",
                                             "share.auto.offset.reset=by_duration:PT1H"};
  EXPECT_TRUE(eventually([&] { return overridesOf(group, kGroupResource) == expected; }));
  EXPECT_EQ(alterGroup(group, {{tags, Append, "a"}}).errorCode, ErrorCode::InvalidConfig);
  EXPECT_EQ(alterGroup("", {{tags, Set, "a"}}).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(IncrementalAlterConfigs, RejectsInvalidSettingsOfAGroup) {
  const std::array<const char*, 3> cases[] = {
      {"retention.ms", "1", "Unknown group config name: retention.ms"},
      {"consumer.session.timeout.ms", "soon", "Not a number of type INT"},
      {"consumer.session.timeout.ms", "60001", " to 60000 inclusive."},
      {"consumer.heartbeat.interval.ms", "1", " to 15000 inclusive."},
      {"consumer.assignment.interval.ms", "15001", "must be in the range 0 to 15000 inclusive."},
      {"share.delivery.count.limit", "11", "must be in the range 2 to 10 inclusive."},
      {"share.partition.max.record.locks", "4001", "must be in the range 100 to 4000 inclusive."},
      {"share.record.lock.duration.ms", "60001", " to 60000 inclusive."},
      {"share.auto.offset.reset", "by_duration:PT-1H", "for configuration share.auto.offset.reset"},
      {"streams.num.standby.replicas", "3", "must be less than or equal to 2"},
      {"streams.assignor.name", "range", "Registered assignors are: [sticky]."},
      {"streams.rack.aware.assignment.tags", "a, a", "must not contain duplicate"},
      {"errors.deadletterqueue.topic.name", "__dead", "must not start with '__'"}};
  for (const auto& [key, value, message] : cases) {
    const auto result = alterGroup(uniqueName("group"), {{key, Set, value}});
    EXPECT_EQ(result.errorCode, ErrorCode::InvalidConfig) << key;
    EXPECT_THAT(result.errorMessage.value_or(""), ::testing::HasSubstr(message));
  }
  EXPECT_EQ(alterGroup(uniqueName("group"), {{"consumer.assignor.offload.enable", Set, "false"}}).errorCode,
            isKafka() ? ErrorCode::None : ErrorCode::InvalidConfig);
}

}  // namespace
}  // namespace klamm::conformance
