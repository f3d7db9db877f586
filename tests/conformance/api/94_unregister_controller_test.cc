// UnregisterController, key 94.

#include "protocol/94_unregister_controller.h"

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class UnregisterController : public Controller {};

TEST_F(UnregisterController, RejectsUnknownControllersAndTheActiveOne) {
  EXPECT_EQ(client_.call(protocol::UnregisterControllerRequest{9}, /*version=*/0).errorCode,
            ErrorCode::ControllerIdNotRegistered);
  EXPECT_EQ(client_.call(protocol::UnregisterControllerRequest{1}, /*version=*/0).errorCode, ErrorCode::InvalidRequest);
}

}  // namespace
}  // namespace klamm::conformance
