// Conflicting options are rejected before contacting a broker, because ignoring one could delete more than intended.
// Apache Kafka's tools reject the same calls.

#include <gtest/gtest.h>

#include "catalogue.h"
#include "common/name_pattern.h"
#include "support/fixtures/complaint.h"

namespace klamm::tools {
namespace {

using Words = std::vector<std::string>;

std::string usageErrorOf(std::string_view tool, Words words) {
  const Words server = {"--bootstrap-server", "127.0.0.1:1"};
  words.insert(words.begin(), server.begin(), server.end());
  return test::complaint<UsageError>([&] { return runTool(*findTool(tool), {"test", words}); });
}

TEST(ConsumerGroups, RejectsConflictingOptions) {
  const auto groups = [](Words words) { return usageErrorOf("consumer-groups", std::move(words)); };
  EXPECT_EQ(groups({"--delete", "--group", "g", "--topic", "t"}),
            "Option [delete] deletes whole groups: use [delete-offsets] for the offsets of a topic");
  EXPECT_EQ(groups({"--delete", "--all-groups", "--group", "g"}),
            "Option \"[group]\" can't be used with option \"[all-groups]\"");
  EXPECT_EQ(groups({"--list", "--group", "g"}), "Option \"[group]\" can't be used with option \"[list]\"");
  EXPECT_EQ(groups({"--describe", "--group", "g", "--topic", "t"}),
            "Option \"[topic]\" can't be used with option \"[describe]\"");
  EXPECT_EQ(groups({"--list", "--members"}), "Option \"[members]\" can't be used with option \"[list]\"");
}

TEST(Topics, RejectsTopicsWithOverridesCombinedWithAPartitionFilter) {
  EXPECT_EQ(usageErrorOf("topics", {"--describe", "--unavailable-partitions", "--topics-with-overrides"}),
            "Option \"[unavailable-partitions]\" can't be used with option \"[topics-with-overrides]\"");
}

TEST(ConsoleConsumer, RejectsGroupCombinedWithPartition) {
  EXPECT_EQ(usageErrorOf("console-consumer", {"--topic", "t", "--partition", "0", "--group", "g"}),
            "Options group and partition cannot be specified together.");
}

TEST(NamePattern, MatchesWholeNamesInLinearTime) {
  EXPECT_TRUE(NamePattern("a|b.*").matches("bc"));
  EXPECT_FALSE(NamePattern("a|b").matches("bc"));
  EXPECT_FALSE(NamePattern("(a*)*b").matches(std::string(249, 'a')));
  EXPECT_EQ(NamePattern("a(?=b)").error(), "invalid perl operator: (?=");
  EXPECT_FALSE(NamePattern("a(").matches("a("));
}

}  // namespace
}  // namespace klamm::tools
