#include <gtest/gtest.h>

#include <new>

#include "base/encoding.h"
#include "security/oauth/jwt.h"
#include "support/process/allocations.h"

namespace klamm::security {
namespace {

TEST(Jwt, ALackOfMemoryThrowsInsteadOfAborting) {
  const std::string part = toBase64Url(R"({"alg":"ES256"})") + '.' + toBase64Url(R"({"aud":["a","b"],"x":{"y":1}})");
  const std::string token = part + ".c2ln";
  std::string printed;
  for (int after = 0; printed.empty(); ++after) {
    test::failAllocations(after, 1000);
    try {
      const SignedJwt jwt = SignedJwt::parse(token).value();
      printed = signedPartOf(jwt.header, jwt.claims);
    } catch (const std::bad_alloc&) {
      printed.clear();
    }
    test::stopFailingAllocations();
  }
  EXPECT_EQ(printed, part);
}

}  // namespace
}  // namespace klamm::security
