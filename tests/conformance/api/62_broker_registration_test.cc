// BrokerRegistration, key 62.

#include "base/random.h"
#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class BrokerRegistration : public Controller {};

TEST_F(BrokerRegistration, ARetryKeepsTheEpoch) {
  for (std::int16_t version = 2; version <= 4; ++version) {
    SCOPED_TRACE(version);
    const auto request = registration();
    const std::int64_t epoch = client_.call(request, version).brokerEpoch;
    EXPECT_GT(epoch, 0);
    EXPECT_EQ(client_.call(request, version).brokerEpoch, epoch);
    EXPECT_EQ(unregisterBroker(), ErrorCode::None);
  }
}

TEST_F(BrokerRegistration, RejectsOtherClustersAndUnsupportedFeatureLevels) {
  for (std::int16_t version = 0; version <= 4; ++version) {
    SCOPED_TRACE(version);
    expectRejectsOtherCluster<protocol::BrokerRegistrationRequest>(version);
  }
  auto request = registration();
  for (auto& feature : request.features) feature.maxSupportedVersion = feature.minSupportedVersion;
  EXPECT_EQ(client_.call(request, /*version=*/4).errorCode, ErrorCode::UnsupportedVersion);
}

TEST_F(BrokerRegistration, RejectsReservedAndRepeatedDirectoryIds) {
  auto request = registration();
  request.logDirs.push_back(request.logDirs[0]);
  EXPECT_EQ(client_.call(request, /*version=*/4).errorCode, ErrorCode::InvalidRegistration);
  request.logDirs = {Uuid{0, 2}};
  EXPECT_EQ(client_.call(request, /*version=*/4).errorCode, ErrorCode::InvalidRegistration);
}

TEST_F(BrokerRegistration, RejectsACopyOfAnotherBrokersDirectory) {
  auto request = registration();
  ASSERT_EQ(client_.call(request, /*version=*/4).errorCode, ErrorCode::None);
  ++request.brokerId;
  request.incarnationId = Uuid::random(systemRandom());
  EXPECT_EQ(client_.call(request, /*version=*/4).errorCode, ErrorCode::InvalidRegistration);
}

}  // namespace
}  // namespace klamm::conformance
