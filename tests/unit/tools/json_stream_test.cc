#include "quick/json_stream.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>

namespace klamm::tools {
namespace {

TEST(JsonStream, WritesAfterTheBytesThatItKeeps) {
  std::string buffer = "kept, and overwritten";
  JsonStream json(buffer, 4);
  json.open('{');
  json.key("number").number(INT64_MIN);
  json.key("list").open('[').open('[').close(']');
  json.field(std::nullopt);
  json.field("a\"\n");
  json.field("\xff");
  json.close(']');
  json.key("word").word("t");
  json.close('}');
  EXPECT_EQ(buffer.substr(0, json.size()),
            R"(kept{"number":-9223372036854775808,"list":[[],null,"a\"\n",{"base64":"/w=="}],"word":"t"})");
}

TEST(JsonStream, GrowsForEscapes) {
  const std::string deletes(1000, '\x7f');
  std::string escaped;
  for (int i = 0; i < 1000; ++i) escaped += "\\u007f";
  std::string buffer;
  JsonStream json(buffer, 0);
  json.verbatim('"' + deletes + '"');
  json.field(deletes);
  EXPECT_EQ(buffer.substr(0, json.size()), '"' + escaped + "\",\"" + escaped + '"');
}

}  // namespace
}  // namespace klamm::tools
