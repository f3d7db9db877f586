#include "json/json_text.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

namespace klamm {
namespace {

TEST(JsonText, KeepsTheOrderOfMembers) {
  const JsonText::Members members{{"z", 0},
                                  {"min", INT64_MIN},
                                  {"max", UINT64_MAX},
                                  {"flag", false},
                                  {"none", nullptr},
                                  {"list", JsonText::array(std::vector{1, 2})},
                                  {"empty", JsonText::object({})},
                                  {"given", JsonText::verbatim("1.50")}};
  EXPECT_EQ(JsonText::object(members).text(),
            R"({"z":0,"min":-9223372036854775808,"max":18446744073709551615,"flag":false,"none":null,)"
            R"("list":[1,2],"empty":{},"given":1.50})");
}

TEST(JsonText, EscapesKeysAndStrings) {
  EXPECT_EQ(JsonText::object({{"a\"", "b\\\n\x1f ä\xff"}}).text(), R"({"a\"":"b\\\n\u001F ä)"
                                                                   "\xEF\xBF\xBD\"}");
  EXPECT_EQ(JsonText::array(std::vector<std::string>{"", {'a', '\0'}}).text(), R"(["","a\u0000"])");
}

TEST(JsonText, CanPutSpacesAfterSeparators) {
  constexpr auto kSpacing = JsonText::Spacing::AfterSeparators;
  EXPECT_EQ(JsonText::object({{"a", "x,y:z"}, {"b", JsonText::array(std::vector{1, 2}, kSpacing)}}, kSpacing).text(),
            R"({"a": "x,y:z", "b": [1, 2]})");
}

TEST(JsonBytes, SurviveARoundTrip) {
  std::string bytes;
  for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);
  std::string json;
  appendJsonBytes(json, bytes);
  EXPECT_EQ(bytesOfJson(JsonTree::parse(json).value().text), bytes);
}

}  // namespace
}  // namespace klamm
