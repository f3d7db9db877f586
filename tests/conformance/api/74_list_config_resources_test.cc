// ListConfigResources, key 74.

#include "protocol/74_list_config_resources.h"

#include "conformance/api/topics.h"
#include "protocol/33_alter_configs.h"

namespace klamm::conformance {
namespace {

class ListConfigResources : public Topics {
 protected:
  std::vector<std::string> list(const std::vector<std::int8_t>& types, std::int16_t version = 1) {
    std::vector<std::string> names;
    for (const auto& resource : client_.call(protocol::ListConfigResourcesRequest{types}, version).configResources)
      names.push_back(resource.resourceName);
    return names;
  }
};

TEST_F(ListConfigResources, FiltersByType) {
  EXPECT_THAT(list({}, /*version=*/0), IsEmpty()) << "version 0 lists only client metrics";
  EXPECT_THAT(list({}), Contains(topic_));
  EXPECT_THAT(list({kTopicResource}), Contains(topic_));
  EXPECT_THAT(list({4}), ElementsAre("1"));
  EXPECT_EQ(client_.call(protocol::ListConfigResourcesRequest{.resourceTypes = {3}}, /*version=*/1).errorCode,
            ErrorCode::UnsupportedVersion);
}

TEST_F(ListConfigResources, ListsAGroupWhileItHasSettings) {
  const std::string group = uniqueName("group");
  const auto isListed = [&] { return std::ranges::count(list({kGroupResource}), group) == 1; };
  protocol::AlterConfigsRequest request;
  request.resources.push_back({kGroupResource, group, {{"consumer.session.timeout.ms", "50000"}}});
  client_.call(request, /*version=*/2);
  EXPECT_TRUE(eventually(isListed));
  EXPECT_THAT(list({kTopicResource}), ::testing::Not(Contains(group)));
  request.resources[0].configs.clear();
  client_.call(request, /*version=*/2);
  EXPECT_TRUE(eventually([&] { return !isListed(); }));
}

}  // namespace
}  // namespace klamm::conformance
