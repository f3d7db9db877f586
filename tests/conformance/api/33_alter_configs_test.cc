// AlterConfigs, key 33.

#include "protocol/33_alter_configs.h"

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class AlterConfigs : public Topics {
 protected:
  ErrorCode alter(const std::string& topic, const std::string& key, const std::string& value,
                  std::int16_t version = 2) {
    protocol::AlterConfigsRequest request;
    request.resources.push_back({kTopicResource, topic, {{key, value}}});
    return client_.call(request, version).responses.at(0).errorCode;
  }
};

TEST_F(AlterConfigs, ReplacesAllOverridesInEveryVersion) {
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    const std::string key = version == 1 ? "segment.ms" : "retention.ms";
    EXPECT_EQ(alter(topic_, key, "900000", version), ErrorCode::None);
    EXPECT_TRUE(eventually([&] { return overridesOf(topic_) == std::vector{key + "=900000"}; }));
  }
}

TEST_F(AlterConfigs, ReplacesAllSettingsOfAGroup) {
  const std::string group = uniqueName("group");
  for (const std::string key : {"consumer.session.timeout.ms", "share.session.timeout.ms"}) {
    protocol::AlterConfigsRequest request;
    request.resources.push_back({kGroupResource, group, {{key, "50000"}}});
    EXPECT_EQ(client_.call(request, /*version=*/2).responses.at(0).errorCode, ErrorCode::None);
    EXPECT_TRUE(eventually([&] { return overridesOf(group, kGroupResource) == std::vector{key + "=50000"}; }));
  }
}

TEST_F(AlterConfigs, RejectsInvalidChanges) {
  EXPECT_EQ(alter(topic_, "retention.ms", "soon"), ErrorCode::InvalidConfig);
  EXPECT_EQ(alter(topic_, "unknown", "1"), ErrorCode::InvalidConfig);
  EXPECT_EQ(alter(uniqueName("unknown"), "retention.ms", "1"), ErrorCode::UnknownTopicOrPartition);
}

}  // namespace
}  // namespace klamm::conformance
