#include "client/network/node_versions.h"

#include <gtest/gtest.h>

namespace klamm::client {
namespace {

TEST(NodeVersions, ChoosesHighestCommonVersion) {
  protocol::ApiVersionsResponse response;
  auto& metadata = response.apiKeys.emplace_back();
  metadata.apiKey = 3;
  metadata.minVersion = 2;
  metadata.maxVersion = 7;
  response.apiKeys.emplace_back().apiKey = 30'000;  // a future API, or a hostile broker
  response.apiKeys.emplace_back().apiKey = -1;
  const NodeVersions versions(response);
  EXPECT_EQ(*versions.choose(protocol::ApiKey::Metadata), 7);
  EXPECT_EQ(*versions.choose(protocol::ApiKey::Metadata, 0, 5), 5);
  EXPECT_EQ(
      versions.choose(protocol::ApiKey::Metadata, 8, 13).error().context(),
      "the broker supports Metadata versions 2 to 7, but the client needs 8 to 13; this needs Kafka 2.3 or later");
  EXPECT_EQ(versions.choose(protocol::ApiKey::Metadata, 0, 1).error().code(), ErrorCode::UnsupportedVersion);
  EXPECT_EQ(versions.choose(protocol::ApiKey::Fetch).error().context(), "the broker does not support Fetch");
}

}  // namespace
}  // namespace klamm::client
