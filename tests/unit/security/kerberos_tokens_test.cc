#include "security/kerberos_tokens.h"

#include <gtest/gtest.h>

#include <string>

namespace klamm::security::kerberos {
namespace {

using namespace std::string_literals;

std::string derOf(char tag, const std::string& body) { return std::string{tag, static_cast<char>(body.size())} + body; }
std::string framed(const std::string& body) {
  return derOf(0x60, derOf(6, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02") + body);
}
std::string requestWith(const std::string& fields) { return framed("\1\0"s + derOf(0x6e, fields)); }

TEST(KerberosTokens, ARequestIsFramedAndShallowDer) {
  const std::string request = requestWith(derOf(0x30, "\4\x81\1x"));
  EXPECT_TRUE(isRequestToken(request));
  EXPECT_FALSE(isReplyToken(request));
  EXPECT_FALSE(isRequestToken(request + '\0'));
  for (std::size_t size = 0; size < request.size(); ++size) EXPECT_FALSE(isRequestToken(request.substr(0, size)));
  EXPECT_FALSE(isRequestToken(derOf(0x6e, ""))) << "not framed";
  EXPECT_FALSE(isRequestToken(requestWith("\x30\x80\0\0"s))) << "an indefinite length";
  EXPECT_FALSE(isRequestToken(requestWith(derOf(0x30, "\4\x84\xff\xff\xff\xff"))));
  std::string deep;
  for (int i = 0; i < 20; ++i) deep = derOf(0x30, deep);
  EXPECT_FALSE(isRequestToken(requestWith(deep)));
}

TEST(KerberosTokens, AWrapTokenMustNotBeEncrypted) {
  const std::string rest(29, 'x');
  EXPECT_TRUE(isSignedToken("\5\4\5\xff\0\x0c"s + rest));
  EXPECT_FALSE(isSignedToken("\5\4\5\xff\0\x13"s + rest)) << "no payload";
  EXPECT_FALSE(isSignedToken("\5\4\7\xff\0\x0c"s + rest));
  EXPECT_TRUE(isSignedToken(framed("\2\1\x11\0\xff\xff\xff\xff"s + rest)));
  EXPECT_FALSE(isSignedToken(framed("\2\1\x11\0\x10\0\xff\xff"s + rest)));
  EXPECT_FALSE(isSignedToken("\5\4"));
}

}  // namespace
}  // namespace klamm::security::kerberos
