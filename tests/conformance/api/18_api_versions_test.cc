// ApiVersions, key 18.

#include "protocol/18_api_versions.h"

#include "conformance/api/conformance.h"
#include "protocol/60_describe_cluster.h"

namespace klamm::conformance {
namespace {

using protocol::ApiVersionsRequest;
using protocol::ApiVersionsResponse;

class ApiVersions : public ::testing::Test {
 protected:
  ApiVersions() {
    const auto cluster = client_.call(protocol::DescribeClusterRequest(), /*version=*/0);
    clusterId_ = cluster.clusterId;
    nodeId_ = cluster.brokers.front().brokerId;
  }

  ApiVersionsResponse call(std::optional<std::string> clusterId, std::int32_t nodeId) {
    ApiVersionsRequest request;
    request.clientSoftwareName = "1";
    request.clientSoftwareVersion = "1";
    request.clusterId = std::move(clusterId);
    request.nodeId = nodeId;
    return client_.call(request, /*version=*/5);
  }

  RawClient client_;
  std::string clusterId_;
  std::int32_t nodeId_ = 0;
};

TEST_F(ApiVersions, ConfirmsTheClusterAndNodeThatAClientExpects) {
  EXPECT_EQ(call(clusterId_, nodeId_).errorCode, ErrorCode::None);
  EXPECT_EQ(call(std::nullopt, -1).errorCode, ErrorCode::None);
}

TEST_F(ApiVersions, RequiresARebootstrapIfTheClientExpectsAnotherClusterOrNode) {
  for (const auto& response :
       {call("other", nodeId_), call(clusterId_, nodeId_ + 1), call("", nodeId_), call(clusterId_, -2)}) {
    EXPECT_EQ(response.errorCode, ErrorCode::RebootstrapRequired);
    EXPECT_TRUE(response.apiKeys.empty());
  }
  EXPECT_EQ(call(clusterId_, nodeId_).errorCode, ErrorCode::None) << "the connection should stay open";
}

TEST_F(ApiVersions, RequiresClusterIdAndNodeIdTogether) {
  EXPECT_EQ(call(clusterId_, -1).errorCode, ErrorCode::InvalidRequest);
  EXPECT_EQ(call(std::nullopt, nodeId_).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(ApiVersions, AdvertisesTransactionsAndConsumerGroups) {
  const auto response = call(std::nullopt, -1);
  std::vector<std::string> ranges;
  const auto add = [&](const std::string& name, int min, int max) {
    ranges.push_back(name + " " + std::to_string(min) + "-" + std::to_string(max));
  };
  for (const auto& api : response.apiKeys) add(std::to_string(api.apiKey), api.minVersion, api.maxVersion);
  for (const auto& feature : response.supportedFeatures) add(feature.name, feature.minVersion, feature.maxVersion);
  for (const auto& feature : response.finalizedFeatures)
    add("finalized " + feature.name, feature.minVersionLevel, feature.maxVersionLevel);
  for (const char* expected : {"22 0-5", "24 0-5", "25 0-4", "26 0-5", "27 1-2", "28 0-6", "61 0-0", "65 0-0", "66 0-2",
                               "transaction.version 0-2", "finalized transaction.version 2-2", "68 0-1", "69 0-1",
                               "group.version 0-1", "finalized group.version 1-1"})
    EXPECT_THAT(ranges, Contains(expected));
}

}  // namespace
}  // namespace klamm::conformance
