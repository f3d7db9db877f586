#include <gtest/gtest.h>

#include "catalogue.h"
#include "kafka/configs/changes.h"
#include "kafka/configs/entity.h"
#include "kafka/replicas/json.h"

namespace klamm::tools {
namespace {

ConfigEntity describedEntity(std::vector<std::string> words) {
  words.emplace_back("--describe");
  return configEntitiesOf(parseArguments(findTool("configs")->command, std::move(words))).front();
}

TEST(AddedConfigs, BracketsProtectCommasAndEqualsSigns) {
  EXPECT_EQ(parseAddedConfigs("a = 1, b=[x=1,y=2],c=[],d=,a=2,"),
            (PropertyMap{{"a", "2"}, {"b", "x=1,y=2"}, {"c", ""}, {"d", ""}}));
  for (const char* text : {"", "a", "a=b=c", "a=x,y", ",a=1", "a=[x,y"})
    EXPECT_THROW(static_cast<void>(parseAddedConfigs(text)), UsageError) << text;
}

TEST(AddedConfigs, LoseOnlyTheirOuterBrackets) {
  EXPECT_EQ(parseAddedConfigs("a=[p=x]y[z] , b=L://[::1]:9092,c=[[x],d=[p= x ]"),
            (PropertyMap{{"a", "p=x]y[z"}, {"b", "L://[::1]:9092"}, {"c", "[x"}, {"d", "p= x "}}));
  for (const char* text : {"a=[x]y", "a=[p=x],y]", "a=["})
    EXPECT_THROW(static_cast<void>(parseAddedConfigs(text)), UsageError) << text;
}

TEST(ConfigEntity, DistinguishesOneBrokerTheDefaultsAndAllBrokers) {
  EXPECT_EQ(describedEntity({"--broker", "1"}).name, "1");
  EXPECT_EQ(describedEntity({"--broker-defaults"}).name, "");
  EXPECT_EQ(describedEntity({"--entity-type", "brokers", "--entity-default"}).name, "");
  EXPECT_EQ(describedEntity({"--entity-type", "brokers"}).name, std::nullopt);
}

TEST(ConfigEntity, RejectsASecondEntityInsteadOfIgnoringIt) {
  EXPECT_THROW(describedEntity({"--entity-type", "topics", "--entity-name", "a", "--entity-name", "b"}), UsageError);
  EXPECT_THROW(describedEntity({"--entity-type", "brokers", "--entity-name", "1", "--entity-default"}), UsageError);
  EXPECT_THROW(describedEntity({"--broker", "1", "--broker-defaults"}), UsageError);
}

TEST(ConfigEntity, DoesNotTakeAnEmptyNameForTheDefaults) {
  EXPECT_THROW(describedEntity({"--user", ""}), UsageError);
  EXPECT_THROW(describedEntity({"--entity-type", "ips", "--entity-name", ""}), UsageError);
}

TEST(OffsetsJson, RejectsAnOffsetThatWouldWrapAroundToAllRecords) {
  const auto parse = [](const std::string& offset) {
    return parseOffsetsJson(R"({"partitions": [{"topic": "t", "partition": 0, "offset": )" + offset + "}]}")
        .at({"t", 0})
        .offset;
  };
  EXPECT_EQ(parse("9223372036854775807"), INT64_MAX);
  EXPECT_EQ(parse("-1"), -1);
  EXPECT_THROW(parse("18446744073709551615"), ToolError);
}

}  // namespace
}  // namespace klamm::tools
