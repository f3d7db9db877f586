#include "base/encoding.h"

#include <gtest/gtest.h>

#include "base/peer_text.h"

namespace klamm {
namespace {

TEST(Base64, RoundTripsAndRefusesOtherText) {
  for (const std::string bytes : {"", "\xFB", "\xFB\xFF", "\xFB\xFF\xFE", "four"}) {
    EXPECT_EQ(fromBase64(toBase64(bytes)), bytes);
    EXPECT_EQ(fromBase64Url(toBase64Url(bytes)), bytes);
  }
  EXPECT_EQ(toBase64("\xFB\xFF\xFE"
                     "f"),
            "+//+Zg==");
  EXPECT_EQ(toBase64Url("\xFB\xFF\xFE"
                        "f"),
            "-__-Zg");
  for (const char* text : {"A", "A===", "AA=A", "====", "AA A", "AA-_"}) EXPECT_FALSE(fromBase64(text)) << text;
}

TEST(UrlDecoded, ReplacesOnlyCompleteEscapes) {
  EXPECT_EQ(urlEncoded("a~ /\xFF"), "a~%20%2F%FF");
  EXPECT_EQ(urlDecoded("%2f%FF+%4z%-1%4"), "/\xFF+%4z%-1%4");
}

TEST(Shortened, TruncatesAtACharacterBoundary) {
  EXPECT_EQ(shortened("orders", 6), "orders");
  EXPECT_EQ(shortened("payments", 6), "pay...");
  EXPECT_EQ(shortened("ab\xc3\xa4"
                      "cdef",
                      6),
            "ab...");
}

}  // namespace
}  // namespace klamm
