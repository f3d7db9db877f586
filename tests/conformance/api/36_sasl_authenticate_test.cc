// SaslAuthenticate, key 36.

#include "protocol/36_sasl_authenticate.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(SaslAuthenticate, IsIllegalOnAListenerWithoutSasl) {
  RawClient client;
  for (std::int16_t version = 0; version <= 2; ++version) {
    SCOPED_TRACE(version);
    EXPECT_EQ(client.call(protocol::SaslAuthenticateRequest{Buffer::copyOf("token")}, version).errorCode,
              ErrorCode::IllegalSaslState);
  }
}

}  // namespace
}  // namespace klamm::conformance
