#include "common/arguments.h"

#include <gtest/gtest.h>

#include "support/fixtures/complaint.h"

namespace klamm::tools {
namespace {

constexpr Option kOptions[] = {
    {"topic", Takes::Value, "TOPIC", "The topic."},
    {"topic-id", Takes::Value, "ID", "Its id."},
    {"list", Takes::Nothing, "", "List all."},
    {"state", Takes::OptionalValue, "STATE", "States."},
    {"bootstrap-server", Takes::Value, "HOST:PORT", "Where."},
    {"partitions", Takes::Value, "N", "How many.", 'n'},
    {"separator", Takes::Value, "TEXT", "Where to split.", 'K'},
};
constexpr RetiredOption kRetired[] = {{"zookeeper", "--zookeeper was removed: use --bootstrap-server"}};
constexpr Command kCommand = {.summary = "A test.",
                              .usage = "--topic TOPIC",
                              .examples = "  test --topic x\n",
                              .options = kOptions,
                              .retired = kRetired};

Arguments parse(std::vector<std::string> words) { return parseArguments(kCommand, std::move(words)); }

std::string parseError(const std::vector<std::string>& words) {
  return test::complaint<UsageError>([&] { return parse(words); });
}

TEST(Arguments, AValueFollowsASpaceOrAnEqualsSign) {
  EXPECT_EQ(parse({"--topic", "a"}).text("topic"), "a");
  EXPECT_EQ(parse({"--topic=a=b"}).text("topic"), "a=b");
  EXPECT_EQ(parse({"--topic="}).text("topic"), "");
  EXPECT_EQ(parse({"--topic", ""}).text("topic"), "");
  EXPECT_EQ(parse({"-topic", "a"}).text("topic"), "a");
  EXPECT_EQ(parse({"-n20"}).text("partitions"), "20");
}

TEST(Arguments, OnlyACapitalLetterTakesAttachedText) {
  for (const std::string value : {":", "=", " ", "-", "x", "a=b"})
    EXPECT_EQ(parse({"-K" + value, "stray"}).text("separator"), value);
  EXPECT_EQ(parse({"-K=:"}).text("separator"), ":");
  EXPECT_EQ(parseError({"-name"}), "name is not a recognized option");
}

TEST(Arguments, ValuesArriveUnchanged) {
  using Values = std::vector<std::string>;
  for (const std::string value : {"", "{}", "[a,b]", "[[11]]", "%%", "--", "++", "'a b'"}) {
    const Arguments arguments = parse({"--topic", value, "--topic=" + value, "stray]]", "--state=" + value, "last"});
    EXPECT_EQ(arguments.all("topic"), (Values{value, value}));
    EXPECT_EQ(arguments.text("state"), value);
    EXPECT_EQ(arguments.words(), (Values{"stray]]", "last"}));
  }
}

TEST(Arguments, TwoDashesEndTheOptions) {
  const Arguments arguments = parse({"a", "--state", "--", "--list", "--"});
  EXPECT_FALSE(arguments.has("list"));
  EXPECT_EQ(arguments.words(), (std::vector<std::string>{"a", "--list", "--"}));
}

TEST(Arguments, AValueMayLookLikeAnOption) {
  EXPECT_EQ(parse({"--partitions", "-1"}).int32("partitions"), -1);
  EXPECT_EQ(parse({"--topic", "--list"}).text("topic"), "--list");
  EXPECT_FALSE(parse({"--topic", "--list"}).has("list"));
}

TEST(Arguments, UnambiguousPrefixesAreAccepted) {
  EXPECT_EQ(parse({"--boot", "x:1"}).text("bootstrap-server"), "x:1");
  EXPECT_TRUE(parse({"--l"}).has("list"));
  EXPECT_EQ(parse({"--topic", "a"}).text("topic"),
            "a");  // an exact match wins, even if it is a prefix of another option
  EXPECT_EQ(parseError({"--top", "a"}), "--top is ambiguous: it may be --topic or --topic-id");
}

TEST(Arguments, RepeatedOptionsKeepAllValuesAndLeavePositionalArguments) {
  const Arguments arguments = parse({"--topic", "a", "stray", "--topic", "b"});
  EXPECT_EQ(arguments.all("topic"), (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(arguments.words(), std::vector<std::string>{"stray"});
  EXPECT_THROW(static_cast<void>(arguments.text("topic")), UsageError);
}

TEST(Arguments, AnOptionalValueIsTakenUnlessAnOptionFollows) {
  EXPECT_EQ(parse({"--state"}).text("state"), "");
  EXPECT_EQ(parse({"--state", "Stable"}).text("state"), "Stable");
  const Arguments arguments = parse({"--state", "--list"});
  EXPECT_EQ(arguments.text("state"), "");
  EXPECT_TRUE(arguments.has("list"));
}

TEST(Arguments, ErrorsNameTheProblemAndSuggestAFix) {
  EXPECT_EQ(parseError({"--bogus"}), "bogus is not a recognized option");
  EXPECT_EQ(parseError({"--tpoic", "x"}), "tpoic is not a recognized option. Did you mean --topic?");
  EXPECT_EQ(parseError({"--topic"}), "Option topic requires an argument");
  EXPECT_EQ(parseError({"--list=1"}), "--list takes no value");
  EXPECT_EQ(parseError({"--zookeeper", "x"}), "--zookeeper was removed: use --bootstrap-server");
}

TEST(Arguments, RejectsMalformedAndOutOfRangeNumbers) {
  EXPECT_EQ(parse({"--partitions", "+7"}).int32("partitions"), 7);
  for (const char* bad : {"x", "", "1x", "99999999999", "1.5"}) {
    const Arguments arguments = parse({"--partitions", bad});
    EXPECT_THROW(static_cast<void>(arguments.int32("partitions")), UsageError) << bad;
  }
}

TEST(Arguments, ReportsMissingAndConflictingOptions) {
  const Arguments arguments = parse({"--list", "--state"});
  EXPECT_THROW(static_cast<void>(arguments.required("topic")), UsageError);
  EXPECT_EQ(test::complaint<UsageError>([&] { arguments.rejectTogether("list", {"state"}); }),
            "Option \"[list]\" can't be used with option \"[state]\"");
}

TEST(Arguments, HelpShowsEveryOptionWithinTheWidth) {
  const std::string text = helpText(kCommand, "klamm test", 80);
  EXPECT_NE(text.find("Usage: klamm test --topic TOPIC"), std::string::npos);
  for (const Option& option : kOptions)
    EXPECT_NE(text.find("--" + std::string(option.name)), std::string::npos) << option.name;
  EXPECT_NE(text.find("--state [STATE]"), std::string::npos);
  EXPECT_NE(text.find("Examples:\n  test --topic x\n"), std::string::npos);
}

TEST(DidYouMean, SuggestsOnlySimilarNames) {
  const std::string_view names[] = {"ab", "lag", "orders", "payments-created", "max.poll.interval.ms"};
  for (const char* typo : {"order", "odrers", "ORDERS"}) EXPECT_EQ(didYouMean(typo, names), ". Did you mean orders?");
  for (const char* typo : {"max.pol.intervall.ms", "max_poll_interval_ms", "max.poll.interval"})
    EXPECT_EQ(didYouMean(typo, names), ". Did you mean max.poll.interval.ms?");
  for (const char* other : {"", "a", "xy", "ls", "offers", "payments-updated", "max.idle.interval.ms"})
    EXPECT_EQ(didYouMean(other, names), "") << other;
}

TEST(ParsePairs, SplitsAtTheFirstEqualsSign) {
  using Pairs = std::vector<std::pair<std::string, std::string>>;
  EXPECT_EQ(parsePairs({"a=b", "c=d=e", "f="}), (Pairs{{"a", "b"}, {"c", "d=e"}, {"f", ""}}));
  EXPECT_EQ(parsePairs({"flag"}), (Pairs{{"flag", ""}}));
  EXPECT_THROW(static_cast<void>(parsePairs({"=x"})), UsageError);
}

}  // namespace
}  // namespace klamm::tools
