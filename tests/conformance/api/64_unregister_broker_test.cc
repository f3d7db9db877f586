// UnregisterBroker, key 64.

#include "conformance/api/controller.h"

namespace klamm::conformance {
namespace {

class UnregisterBroker : public Controller {};

TEST_F(UnregisterBroker, RemovesARegistrationOnce) {
  const std::int64_t epoch = registerBroker();
  EXPECT_EQ(unregisterBroker(), ErrorCode::None);
  EXPECT_EQ(unregisterBroker(), ErrorCode::BrokerIdNotRegistered);
  EXPECT_GT(registerBroker(), epoch);
}

}  // namespace
}  // namespace klamm::conformance
