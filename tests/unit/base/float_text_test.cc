#include "base/float_text.h"

#include <gtest/gtest.h>

namespace klamm {
namespace {

TEST(FloatText, ShortestTextUsesAnExponentOnlyForExtremes) {
  EXPECT_EQ(shortestText(0.0), "0");
  EXPECT_EQ(shortestText(100000.0), "100000");
  EXPECT_EQ(shortestText(0.0001), "0.0001");
  EXPECT_EQ(shortestText(0.00001), "1e-05");
  EXPECT_EQ(shortestText(1e16), "1e+16");
  EXPECT_EQ(shortestText(0.1F), "0.1");
  EXPECT_EQ(shortestText(1.5e10F), "15000000000");
}

TEST(FloatText, PrintsAsJava) {
  EXPECT_EQ(floatText(100000.0), "100000.0");
  EXPECT_EQ(floatText(100000.0F), "100000.0");
  EXPECT_EQ(floatText(0.0001), "1.0E-4");
  EXPECT_EQ(floatText(1e7), "1.0E7");
}

}  // namespace
}  // namespace klamm
