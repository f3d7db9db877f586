#include "security/jaas_config.h"

#include <gtest/gtest.h>

namespace klamm::security {
namespace {

using Options = decltype(JaasConfig::options);

TEST(JaasConfig, ReadsJavasSyntax) {
  const auto config = JaasConfig::parse(
      "/* one */ kafkashaded.org.apache.Plain$Module REQUIRED // two\n"
      " username = '$ConnectionString' password=\"a;b='c'\\\"\\\\\\101\\t//\" useKeyTab=true user_a-b=\"\" ; ");
  ASSERT_TRUE(config) << config.error();
  EXPECT_EQ(config->moduleName(), "Plain$Module");
  EXPECT_EQ(config->options, (Options{{"username", "$ConnectionString"},
                                      {"password", "a;b='c'\"\\A\t//"},
                                      {"useKeyTab", "true"},
                                      {"user_a-b", ""}}));
}

TEST(JaasConfig, ErrorsNeverQuoteTheText) {
  for (const char* text :
       {"", "hunter2", "M hunter2;", "M required password=hunter2", "M required password=\"hunter2;",
        "M required password=a hunter2;", "M required; hunter2 required;", "M required a=#hunter2;"}) {
    const auto config = JaasConfig::parse(text);
    ASSERT_FALSE(config) << text;
    EXPECT_EQ(config.error().message().find("hunter2"), std::string::npos) << config.error();
  }
}

TEST(JaasConfig, QuotedValuesReadBack) {
  const std::string value = "a\"b\\n\n\r';\xC3\xA4";
  EXPECT_EQ(JaasConfig::parse("M required a=" + jaasQuoted(value) + ";")->option("a"), value);
}

}  // namespace
}  // namespace klamm::security
