// UpdateFeatures, key 57.

#include "protocol/57_update_features.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(UpdateFeatures, AcceptsOnlySupportedLevelsInEveryVersion) {
  RawClient client;
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    const auto upgrade = [&](const std::string& feature, std::int16_t level) {
      return client.call(protocol::UpdateFeaturesRequest{.featureUpdates = {{feature, level}}}, version).errorCode;
    };
    EXPECT_EQ(upgrade("transaction.version", 2), ErrorCode::None);
    EXPECT_EQ(upgrade("transaction.version", 1), ErrorCode::InvalidUpdateVersion) << "a downgrade must be explicit";
    EXPECT_EQ(upgrade("transaction.version", 99), ErrorCode::InvalidUpdateVersion);
    EXPECT_EQ(upgrade("unknown.version", 1), ErrorCode::InvalidUpdateVersion);
  }
}

TEST(UpdateFeatures, OnlyTheLastEntryOfARepeatedFeatureCounts) {
  RawClient client;
  const protocol::UpdateFeaturesRequest::FeatureUpdateKey valid{"transaction.version", 2};
  const protocol::UpdateFeaturesRequest::FeatureUpdateKey invalid{"transaction.version", 99};
  const auto accepted = client.call(protocol::UpdateFeaturesRequest{.featureUpdates = {invalid, valid}}, /*version=*/1);
  EXPECT_EQ(accepted.errorCode, ErrorCode::None);
  EXPECT_EQ(accepted.results.size(), 2U);
  const auto rejected = client.call(protocol::UpdateFeaturesRequest{.featureUpdates = {valid, invalid}}, /*version=*/1);
  EXPECT_EQ(rejected.errorCode, ErrorCode::InvalidUpdateVersion);
}

}  // namespace
}  // namespace klamm::conformance
