// DescribeCluster, key 60.

#include "protocol/60_describe_cluster.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(DescribeCluster, ListsTheBrokerInEveryVersion) {
  RawClient client;
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    const auto cluster = client.call(protocol::DescribeClusterRequest(), version);
    EXPECT_EQ(cluster.clusterId.size(), 22U);
    EXPECT_EQ(cluster.controllerId, 1);
    EXPECT_TRUE(bootstrap().ends_with(":" + std::to_string(cluster.brokers.at(0).port)));
  }
}

TEST(DescribeCluster, ABrokerRejectsOtherEndpointTypes) {
  RawClient client;
  EXPECT_EQ(client.call(protocol::DescribeClusterRequest{.endpointType = 2}, /*version=*/1).errorCode,
            ErrorCode::MismatchedEndpointType);
  EXPECT_EQ(client.call(protocol::DescribeClusterRequest{.endpointType = 9}, /*version=*/1).errorCode,
            ErrorCode::UnsupportedEndpointType);
}

}  // namespace
}  // namespace klamm::conformance
