// The cores of klamm copy. tests/system/tools/test_copy.py runs the command.

#include <gtest/gtest.h>

#include "copy/journal.h"
#include "copy/rules.h"

namespace klamm::tools::copy {
namespace {

TEST(CopyJournal, ContinuesAfterTheLastStoredRecordWhateverGapsTheSourceHas) {
  Journal journal = Journal::start({.id = "id", .begin = {3}, .end = {50}, .time = 7}, {100});
  for (const std::int64_t offset : {5, 6, 40}) journal.partitions[0].addPending({.offset = offset, .value = "v"});
  for (const auto& [targetEnd, next] : {std::pair(100, 3), {101, 6}, {102, 7}, {103, 41}}) {
    Journal saved = Journal::parse(journal.text()).value();
    ASSERT_TRUE(saved.partitions[0].settle(targetEnd));
    EXPECT_EQ(saved.position().offsets, Offsets{next});
    EXPECT_EQ(saved.partitions[0].pendingEnd(), targetEnd);
  }
  EXPECT_FALSE(journal.partitions[0].settle(99));
  EXPECT_FALSE(journal.partitions[0].settle(104));
  EXPECT_TRUE(journal.partitions[0].expects({.offset = 102, .value = "v"}));
  EXPECT_FALSE(journal.partitions[0].expects({.offset = 102, .value = "other"}));
  EXPECT_FALSE(journal.partitions[0].expects({.offset = 103, .value = "v"}));
  EXPECT_FALSE(Journal::parse(journal.text().substr(1)));
}

TEST(CopyRules, AnInheritedSettingIsSetOnlyIfTheTargetsDefaultDiffersOrIsUnknown) {
  const Contents source{.settings = {{"segment.ms", "5"}, {"retention.bytes", "9"}},
                        .inherited = {{"retention.ms", "-1"}, {"cleanup.policy", "delete"}}};
  const TopicSettings defaults{{"segment.ms", "5"}, {"retention.ms", "1000"}, {"cleanup.policy", "delete"}};
  const SettingsPlan plan = planSettings(source, {{"retention.bytes", "1"}}, defaults, 1);
  EXPECT_EQ(plan.required, (TopicSettings{{"retention.bytes", "1"}, {"retention.ms", "-1"}}));
  EXPECT_EQ(plan.optional, (TopicSettings{{"segment.ms", "5"}}));
  EXPECT_TRUE(planSettings(source, {}, {}, 1).required.contains("cleanup.policy"));
}

TEST(CopyRules, TheReplicationFactorIsAtLeastTheDefaultAndFitsTheCluster) {
  EXPECT_EQ(replicationFactorFor({.replicationFactor = 3}, 5, 1), 3);
  EXPECT_EQ(replicationFactorFor({.replicationFactor = 3}, 1, 1), 1);
  EXPECT_EQ(replicationFactorFor({.replicationFactor = 1}, 5, 3), 3);
  EXPECT_EQ(replicationFactorFor({.replicationFactor = 2}, 5, -1), 2);
}

TEST(CopyRules, RetentionMattersOnlyIfThePolicyDeletes) {
  const auto isRefused = [](const std::string& policy, std::int64_t oldest) {
    const TargetRules rules{.target = TopicLimits::of({{"cleanup.policy", policy}, {"retention.ms", "100"}}),
                            .isSourceCompacted = true,
                            .now = 1000};
    return rules.hazardFor({.oldest = oldest}).has_value();
  };
  EXPECT_FALSE(isRefused("delete", 900));
  EXPECT_TRUE(isRefused("delete", 899));
  EXPECT_TRUE(isRefused("compact, delete", 899));
  EXPECT_FALSE(isRefused("compact", 0));
}

TEST(CopyRules, ARecordWithoutATimestampNeedsPermission) {
  RecordFacts facts;
  facts.add({.timestamp = -1}, 1);
  EXPECT_TRUE(TargetRules{.now = 1000}.hazardFor(facts));
  EXPECT_FALSE((TargetRules{.permissions = {.newTimestamps = true}, .now = 1000}.hazardFor(facts)));
}

TEST(CopyRules, ASourceThatHasLostItsEndOrGotPartitionsCannotResume) {
  const Contents source{.id = "id", .begin = {0}, .end = {5}};
  EXPECT_EQ(resumeOffsets("id", {{5}}, source, /*allowsGaps=*/false), Offsets{5});
  EXPECT_THROW((void)resumeOffsets("id", {{6}}, source, /*allowsGaps=*/true), std::runtime_error);
  EXPECT_THROW((void)resumeOffsets("id", {{0, 0}}, source, /*allowsGaps=*/true), std::runtime_error);
}

}  // namespace
}  // namespace klamm::tools::copy
