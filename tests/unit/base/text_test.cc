#include "base/text.h"

#include <gtest/gtest.h>

#include <cmath>
#include <limits>

namespace klamm {
namespace {

TEST(Text, ParsesOnlyCompleteNumbersThatFit) {
  EXPECT_EQ(parseDecimal<int>(" +7\n"), 7);
  EXPECT_EQ(parseDecimal<int>("-7"), -7);
  for (const char* text : {"", "+", "+-7", "7 7", "7ms", "7.0", "32768"})
    EXPECT_FALSE(parseDecimal<std::int16_t>(text)) << text;
}

TEST(Text, ParsesOnlyDecimalDoublesThatFit) {
  EXPECT_EQ(parseDecimal<double>(" +0.1\n"), 0.1);
  EXPECT_EQ(parseDecimal<double>("-.5E3"), -500.0);
  EXPECT_EQ(parseDecimal<double>("4.9E-324"), std::numeric_limits<double>::denorm_min());
  EXPECT_EQ(parseDecimal<double>("-Infinity"), -std::numeric_limits<double>::infinity());
  EXPECT_TRUE(std::isnan(parseDecimal<double>("NaN").value_or(0)));
  for (const char* text : {"", ".", "+", "++1", "+ 1", "+-1", "0,5", "1e", "0x10", "1e999", "1e-999"})
    EXPECT_FALSE(parseDecimal<double>(text)) << text;
  EXPECT_FALSE(parseDecimal<double>(std::string_view("1\0002", 3)));
}

TEST(Text, CountsEachKindOfTypoAsOneEdit) {
  constexpr std::string_view kWords[] = {"group", "topic"};
  for (const char* typo : {"topc", "toppic", "topik", "tpoic"}) {
    EXPECT_EQ(nearestWord(typo, kWords, 1), "topic") << typo;
    EXPECT_EQ(nearestWord(typo, kWords, 0), "") << typo;
  }
  EXPECT_EQ(nearestWord("topic", kWords, 9), "topic");
}

}  // namespace
}  // namespace klamm
