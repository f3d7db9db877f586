// SaslHandshake, key 17.

#include "protocol/17_sasl_handshake.h"

#include "conformance/api/conformance.h"

namespace klamm::conformance {
namespace {

TEST(SaslHandshake, IsIllegalOnAListenerWithoutSasl) {
  RawClient client;
  for (std::int16_t version = 0; version <= 1; ++version) {
    SCOPED_TRACE(version);
    const auto response = client.call(protocol::SaslHandshakeRequest{"PLAIN"}, version);
    EXPECT_EQ(response.errorCode, ErrorCode::IllegalSaslState);
    EXPECT_THAT(response.mechanisms, IsEmpty());
  }
}

}  // namespace
}  // namespace klamm::conformance
