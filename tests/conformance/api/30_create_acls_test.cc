// CreateAcls, key 30.

#include "protocol/30_create_acls.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(CreateAcls, FailsEachCreationWithoutAnAuthorizer) {
  RawClient client;
  protocol::CreateAclsRequest request;
  request.creations.assign(2, {.resourceType = 2,
                               .resourceName = "orders",
                               .principal = "User:ann",
                               .host = "*",
                               .operation = 3,
                               .permissionType = 3});
  for (std::int16_t version = 1; version <= 3; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(client.call(request, version).results.at(1).errorCode, ErrorCode::SecurityDisabled);
  }
}

}  // namespace
}  // namespace klamm::conformance
