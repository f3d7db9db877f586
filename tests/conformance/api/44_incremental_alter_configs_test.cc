// IncrementalAlterConfigs, key 44.

#include "protocol/44_incremental_alter_configs.h"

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
  bool becomes(const std::vector<std::string>& expected) {
    return eventually([&] { return overridesOf(topic_) == expected; });
  }
};

TEST_F(IncrementalAlterConfigs, AppliesEachOperation) {
  EXPECT_EQ(alter({{"retention.ms", Set, "900000"}}, 0), ErrorCode::None);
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

}  // namespace
}  // namespace klamm::conformance
