// DescribeConfigs, key 32.

#include "conformance/api/topics.h"

namespace klamm::conformance {
namespace {

class DescribeConfigs : public Topics {
 protected:
  auto describe(std::int8_t type, const std::string& name, std::int16_t version = 4) {
    protocol::DescribeConfigsRequest request{.includeSynonyms = true};
    request.resources.push_back({type, name, std::vector<std::string>{"cleanup.policy", "unknown"}});
    return client_.call(request, version).results.at(0);
  }
};

TEST_F(DescribeConfigs, ReturnsTheKnownKeysInEveryVersion) {
  for (std::int16_t version = 1; version <= 4; ++version) {
    SCOPED_TRACE(version);
    const auto configs = describe(kTopicResource, topic_, version).configs;
    ASSERT_EQ(configs.size(), 1U);
    EXPECT_EQ(configs[0].value, "delete");
    EXPECT_EQ(configs[0].configSource, 5) << "the source should be DEFAULT_CONFIG";
    EXPECT_EQ(configs[0].configType, version < 3 ? 0 : 7) << "the type should be LIST from version 3";
    EXPECT_EQ(configs[0].synonyms.at(0).name, "log.cleanup.policy");
  }
}

TEST_F(DescribeConfigs, AGroupThatDoesNotExistHasDefaults) {
  protocol::DescribeConfigsRequest request{.includeSynonyms = true};
  for (const char* key : {"consumer.session.timeout.ms", "share.isolation.level", "streams.assignor.name"})
    request.resources.push_back({kGroupResource, uniqueName("group"), std::vector<std::string>{key, "retention.ms"}});
  std::vector<std::string> found;
  for (const auto& result : client_.call(request, /*version=*/4).results) {
    ASSERT_EQ(result.configs.size(), 1U);
    EXPECT_EQ(result.configs[0].configSource, 5) << "the source should be DEFAULT_CONFIG";
    EXPECT_FALSE(result.configs[0].readOnly);
    for (const auto& synonym : result.configs[0].synonyms) found.push_back(synonym.name + "=" + synonym.value.value());
  }
  EXPECT_THAT(found, ElementsAre("group.consumer.session.timeout.ms=45000", "share.isolation.level=read_uncommitted",
                                 "group.streams.assignors=sticky"));
}

TEST_F(DescribeConfigs, RejectsUnknownResources) {
  EXPECT_EQ(describe(kTopicResource, uniqueName("unknown")).errorCode, ErrorCode::UnknownTopicOrPartition);
  EXPECT_EQ(describe(kTopicResource, "not a topic").errorCode, ErrorCode::InvalidTopicException);
  EXPECT_EQ(describe(kGroupResource, "").errorCode, ErrorCode::InvalidRequest);
  EXPECT_EQ(describe(4, "9").errorCode, ErrorCode::InvalidRequest)
      << "should reject a request for another broker's settings";
}

}  // namespace
}  // namespace klamm::conformance
