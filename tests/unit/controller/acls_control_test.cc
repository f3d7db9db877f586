#include "controller/acls_control.h"

#include "protocol/records/feature_level_record.h"
#include "unit/controller/cluster_fixture.h"

namespace klamm::broker::controller {
namespace {

// system.security.acls_kafka compares the validation and the filters with Apache Kafka's.
class AclsControl : public ClusterTest {
 protected:
  /// Allows reading the topics `first`, `first` + 1, ...
  ErrorCode create(std::size_t first, std::size_t count, const std::string& host = "*") {
    protocol::CreateAclsRequest request;
    for (std::size_t i = first; i < first + count; ++i)
      request.creations.push_back({.resourceType = 2,
                                   .resourceName = std::to_string(i),
                                   .resourcePatternType = 3,
                                   .principal = "User:alice",
                                   .host = host,
                                   .operation = 3,
                                   .permissionType = 3});
    request.creations.push_back(request.creations.front());
    const auto outcome = changeAtOnce<AclCreation>(context(), request);
    apply(outcome.records);
    EXPECT_EQ(outcome.response.results.size(), request.creations.size());
    return outcome.response.results.front().errorCode;
  }
  ErrorCode remove(std::optional<std::string> name) {
    protocol::DeleteAclsRequest request;
    request.filters.push_back({.resourceTypeFilter = 1,
                               .resourceNameFilter = std::move(name),
                               .patternTypeFilter = 1,
                               .principalFilter = std::nullopt,
                               .hostFilter = std::nullopt,
                               .operation = 1,
                               .permissionType = 1});
    const auto outcome = changeAtOnce<AclDeletion>(context(), request);
    apply(outcome.records);
    return outcome.response.filterResults.at(0).errorCode;
  }
  [[nodiscard]] std::size_t count() const { return image_->acls().all().size(); }
};

TEST_F(AclsControl, StoresARepeatedAclOnce) {
  EXPECT_EQ(create(0, 2), ErrorCode::None);
  EXPECT_EQ(create(1, 2), ErrorCode::None);
  EXPECT_EQ(count(), 3U);
}

TEST_F(AclsControl, ARequestBeyondTheLimitChangesNothing) {
  EXPECT_EQ(create(0, kMaxAclsPerRequest + 1), ErrorCode::PolicyViolation);
  EXPECT_EQ(count(), 0U);
  EXPECT_EQ(create(0, kMaxAclsPerRequest), ErrorCode::None);
  EXPECT_EQ(create(kMaxAclsPerRequest, 1), ErrorCode::None);
  EXPECT_EQ(remove(std::nullopt), ErrorCode::PolicyViolation);
  EXPECT_EQ(remove("7"), ErrorCode::None);
  EXPECT_EQ(count(), kMaxAclsPerRequest);
}

TEST_F(AclsControl, ASubnetNeedsAMetadataVersionInWhichEveryNodeKnowsSubnets) {
  for (const auto& [level, expected] : {std::pair{31, ErrorCode::UnsupportedVersion}, {32, ErrorCode::None}}) {
    RecordList records;
    ASSERT_TRUE(
        records.add(protocol::FeatureLevelRecord{"metadata.version", static_cast<std::int16_t>(level)}, /*version=*/0));
    apply(records);
    EXPECT_EQ(create(0, 1, "10.0.0.0/8"), expected);
  }
}

TEST_F(AclsControl, CodeZeroIsInvalidLikeAnyUnknownCode) {
  const protocol::CreateAclsRequest request{.creations = {{.resourceType = 2,
                                                           .resourceName = "t",
                                                           .resourcePatternType = 3,
                                                           .principal = "User:alice",
                                                           .host = "*",
                                                           .operation = 0,
                                                           .permissionType = 3}}};
  EXPECT_EQ(changeAtOnce<AclCreation>(context(), request).response.results.at(0).errorCode, ErrorCode::InvalidRequest);
}

TEST_F(AclsControl, FiltersThatMatchTheSameAclsListThemOnlyUpToALimit) {
  constexpr std::size_t kAcls = 100;
  ASSERT_EQ(create(0, kAcls), ErrorCode::None);
  protocol::DeleteAclsRequest request;
  request.filters.assign(1000, {.resourceTypeFilter = 1,
                                .resourceNameFilter = std::nullopt,
                                .patternTypeFilter = 1,
                                .principalFilter = std::nullopt,
                                .hostFilter = std::nullopt,
                                .operation = 1,
                                .permissionType = 1});
  request.filters.push_back({.resourceTypeFilter = 1,
                             .resourceNameFilter = std::nullopt,
                             .patternTypeFilter = 1,
                             .principalFilter = "User:alice",
                             .hostFilter = std::nullopt,
                             .operation = 1,
                             .permissionType = 1});
  const auto outcome = changeAtOnce<AclDeletion>(context(), request);
  apply(outcome.records);
  EXPECT_EQ(count(), 0U);
  const auto& results = outcome.response.filterResults;
  ASSERT_EQ(results.size(), request.filters.size());
  for (const auto& result : results) EXPECT_EQ(result.errorCode, ErrorCode::None);
  EXPECT_EQ(results[0].matchingAcls.size(), kAcls);
  EXPECT_EQ(results[10].matchingAcls, results[0].matchingAcls);
  EXPECT_EQ(results[999].matchingAcls.size(), 0U);
  EXPECT_EQ(results[1000].matchingAcls.size(), 0U);
}

}  // namespace
}  // namespace klamm::broker::controller
