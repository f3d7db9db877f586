#include "common/styled_text.h"

#include <gtest/gtest.h>

namespace klamm::tools {
namespace {

TEST(StyledText, EscapesControlsAndInvalidBytesButKeepsText) {
  EXPECT_EQ(printable("caf\xC3\xA9 \xF0\x9F\x8D\xB5 \\"), "caf\xC3\xA9 \xF0\x9F\x8D\xB5 \\");
  EXPECT_EQ(printable(std::string_view("\0\033[2J\n\t\r\x7F", 9)), R"(\x00\x1b[2J\n\t\r\x7f)");
  EXPECT_EQ(printable("\xC2\x9B \xE2\x80\xAE \xE2\x80\xAC"), "\\u009b \\u202e \\u202c");
  EXPECT_EQ(printable("\x9B \xE2\033x \xC0\x9B \xE2\x82"), R"(\x9b \xe2\x1bx \xc0\x9b \xe2\x82)");
  EXPECT_EQ(printableLines("a\n\tb\r"), "a\n\tb\\r");
}

}  // namespace
}  // namespace klamm::tools
