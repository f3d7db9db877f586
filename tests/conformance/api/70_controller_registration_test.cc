// ControllerRegistration, key 70.

#include "protocol/70_controller_registration.h"

#include "conformance/api/controller.h"
#include "protocol/94_unregister_controller.h"

namespace klamm::conformance {
namespace {

class ControllerRegistration : public Controller {};

TEST_F(ControllerRegistration, LastsUntilTheControllerIsUnregistered) {
  const auto node = registration();
  protocol::ControllerRegistrationRequest request{78, node.incarnationId};
  request.listeners.push_back({"CONTROLLER", "127.0.0.1", 1});
  for (const auto& feature : node.features)
    request.features.push_back({feature.name, feature.minSupportedVersion, feature.maxSupportedVersion});
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::None);
  EXPECT_EQ(client_.call(request, /*version=*/0).errorCode, ErrorCode::None) << "a retry should succeed";
  EXPECT_EQ(client_.call(protocol::UnregisterControllerRequest{78}, /*version=*/0).errorCode, ErrorCode::None);
  EXPECT_EQ(client_.call(protocol::UnregisterControllerRequest{78}, /*version=*/0).errorCode,
            ErrorCode::ControllerIdNotRegistered);
}

}  // namespace
}  // namespace klamm::conformance
