// DescribeAcls, key 29.

#include "protocol/29_describe_acls.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(DescribeAcls, FailsWithoutAnAuthorizer) {
  RawClient client;
  const protocol::DescribeAclsRequest anything{.resourceTypeFilter = 1, .operation = 1, .permissionType = 1};
  for (std::int16_t version = 1; version <= 3; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(client.call(anything, version).errorCode, ErrorCode::SecurityDisabled);
  }
}

}  // namespace
}  // namespace klamm::conformance
