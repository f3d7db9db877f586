#include <gtest/gtest.h>

#include "client/client.h"

namespace klamm::client {
namespace {

using net::Endpoint;

TEST(Bootstrap, AcceptsSameFormatsAsKafka) {
  EXPECT_EQ(*parseBootstrap("a:1,b:2"), (std::vector<Endpoint>{{"a", 1}, {"b", 2}}));
  EXPECT_EQ(*parseBootstrap("  a:1 , , b:2 ,"), (std::vector<Endpoint>{{"a", 1}, {"b", 2}}));
  EXPECT_EQ(*parseBootstrap("a"), (std::vector<Endpoint>{{"a", 9092}}));
  EXPECT_EQ(*parseBootstrap("[::1]:19092,[fe80::2]"), (std::vector<Endpoint>{{"::1", 19092}, {"fe80::2", 9092}}));
  EXPECT_EQ(*parseBootstrap("fe80::2"), (std::vector<Endpoint>{{"fe80::2", 9092}}));
  EXPECT_EQ(*parseBootstrap("PLAINTEXT://a:1"), (std::vector<Endpoint>{{"a", 1}}));
  EXPECT_EQ(*parseBootstrap(":1,SSL://:2"), (std::vector<Endpoint>{{"localhost", 1}, {"localhost", 2}}));
  EXPECT_EQ(*parseBootstrap("::1:19092,::1"), (std::vector<Endpoint>{{"::1", 19092}, {"::1", 9092}}));
}

TEST(Bootstrap, RejectsInvalidAddressesWithReason) {
  for (const char* bad : {"", " , ", "a:b", "a:70000", "a:-1", "[::1", "[::1]x", ":", "a b:1", "http://a/b"}) {
    const auto result = parseBootstrap(bad);
    ASSERT_FALSE(result) << bad;
    EXPECT_EQ(result.error().code(), ErrorCode::InvalidClientConfig);
  }
  EXPECT_EQ(parseBootstrap("a:b").error().context(),
            "bootstrap.servers: 'a:b' has a port that is not a number from 0 to 65535");
}

}  // namespace
}  // namespace klamm::client
