// DeleteAcls, key 31.

#include "protocol/31_delete_acls.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(DeleteAcls, FailsEachFilterWithoutAnAuthorizer) {
  RawClient client;
  protocol::DeleteAclsRequest request;
  request.filters.assign(2, {.resourceTypeFilter = 1, .operation = 1, .permissionType = 1});
  for (std::int16_t version = 1; version <= 3; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(client.call(request, version).filterResults.at(1).errorCode, ErrorCode::SecurityDisabled);
  }
}

}  // namespace
}  // namespace klamm::conformance
