#include "base/url.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace klamm {
namespace {

TEST(Url, SplitsAllParts) {
  const Url url = Url::parse("HTTPS://me:p%40@[::1]:8443/a/b@c?x=/@?#top?#");
  EXPECT_EQ(url.scheme, "HTTPS");
  EXPECT_TRUE(url.hasScheme("https"));
  EXPECT_EQ(url.userInfo, "me:p%40");
  EXPECT_EQ(url.host, "[::1]");
  EXPECT_EQ(url.port, "8443");
  EXPECT_EQ(url.path, "/a/b@c");
  EXPECT_EQ(url.query, "x=/@?");
  EXPECT_EQ(url.fragment, "top?#");
}

TEST(Url, TakesRelativeReferences) {
  for (const char* path : {"", "a", "../a:b", "/a//b", ":a"}) EXPECT_EQ(Url::parse(path).path, path);
  EXPECT_EQ(Url::parse("urn:a:b").path, "a:b");
  EXPECT_EQ(Url::parse("//a/b").host, "a");
  EXPECT_EQ(Url::parse("#a:b").fragment, "a:b");
}

TEST(Url, RestoresItsText) {
  for (const char* text : {"", "?", "#", "//", "a:", "file:/a", "file:///a", "http://@:", "http://[::1]", "http://a?#",
                           "http://a:b/c@d:1/e?f#g"}) {
    EXPECT_EQ(Url::parse(text).text(), text);
    EXPECT_EQ(Url::parse(text, Url::Password::Raw).text(), text);
  }
}

TEST(Url, FindsTheHostThatLibcurlFinds) {
  for (const char* text : {"http://a", "http://a:1", "http://a/@b", "http://a?@b", "http://a#@b", "http://b:1@a",
                           "http://b\\@a/", "http://b%2F@a"})
    EXPECT_EQ(Url::parse(text).host, "a") << text;
  EXPECT_EQ(Url::parse("http://[::1]").port, std::nullopt);
}

TEST(Url, RawPasswordsEndAtTheLastAt) {
  const Url url = Url::parse("http://me:a/b?c#d@e@host:1/api", Url::Password::Raw);
  EXPECT_EQ(url.userInfo, "me:a/b?c#d@e");
  EXPECT_EQ(url.address(), "host:1");
  EXPECT_EQ(url.path, "/api");
}

TEST(Url, HttpNeedsAHost) {
  for (const char* text : {"http://a", "hTTps://u:p@a:1/b"}) EXPECT_TRUE(Url::parse(text).isHttp()) << text;
  for (const char* text :
       {"a:1", "ftp://a", "http:/a", "http:///a", "http://u@", "http://:1", "http://?a", " http://a"})
    EXPECT_FALSE(Url::parse(text).isHttp()) << text;
}

TEST(Url, MessagesShowNoSecrets) {
  for (const auto& [text, shown] : {std::pair{"https://app:secret@idp:8443/a@b?key=secret", "https://idp:8443/a@b"},
                                    {"https://app:se@cret@idp#secret", "https://idp"},
                                    {"app:secret@idp/a?secret", "idp/a"},
                                    {"secret@[::1]", "[::1]"},
                                    {"http:/app:secret@idp/a", "idp/a"},
                                    {"http:///app:secret@idp/a", "idp/a"},
                                    {"file:///home/a@b/token", "file:///home/a@b/token"}})
    EXPECT_EQ(printableUrl(text), shown);
}

}  // namespace
}  // namespace klamm
