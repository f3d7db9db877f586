// Tests the feature levels and output of `klamm features`. system.tools.quorum_tools compares every release with Apache
// Kafka's tool.

#include <gtest/gtest.h>

#include "catalogue.h"
#include "kafka/features/levels.h"
#include "support/fixtures/complaint.h"

namespace klamm::tools {
namespace {

using test::complaint;

TEST(FeatureLevels, AreLookedUpByRelease) {
  EXPECT_EQ(versionMappingText(""),
            "metadata.version=33 (4.4-IV2)\nkraft.version=1\ntransaction.version=2\ngroup.version=1\n"
            "eligible.leader.replicas.version=1\nshare.version=2\nstreams.version=1\n");
  EXPECT_EQ(metadataLevelOf("4.0"), 25);
  EXPECT_EQ(metadataLevelOf("4.0.1"), 25);
  EXPECT_EQ(metadataLevelOf("4.0-IV1"), 23);
  EXPECT_EQ(levelsOf(23).at("transaction.version"), 0);
  EXPECT_EQ(levelsOf(24).at("transaction.version"), 2);
  EXPECT_TRUE(
      complaint([] { return metadataLevelOf("9.9"); }).starts_with("Unknown metadata.version '9.9'. Supported"));
  EXPECT_TRUE(complaint([] { return metadataLevelOf("4.5"); }).ends_with("4.4-IV2, 4.5-IV0"));
}

TEST(FeatureLevels, AreParsedFromArguments) {
  EXPECT_EQ(parseLevel(" group.version = 1"), (std::pair<std::string, std::int16_t>("group.version", 1)));
  EXPECT_EQ(complaint([] { return parseLevel("x"); }), "Can't parse feature=level string x: equals sign not found.");
  EXPECT_EQ(complaint([] { return parseLevel("x=y"); }),
            "Can't parse feature=level string x=y: unable to parse y as a short.");
  EXPECT_EQ(complaint([] { return parseLevel("x=40000"); }),
            "Can't parse feature=level string x=40000: unable to parse 40000 as a short.");
}

TEST(FeatureLevels, ListTheirDependencies) {
  EXPECT_EQ(dependenciesText({"eligible.leader.replicas.version=1", "kraft.version=1", "metadata.version=33"},
                             /*forStorage=*/false),
            "eligible.leader.replicas.version=1 requires:\n    metadata.version=23 (4.0-IV1)\n"
            "kraft.version=1 has no dependencies.\nmetadata.version=33 (4.4-IV2) has no dependencies.\n");
  EXPECT_EQ(complaint([] { return dependenciesText({"group.version=7"}, /*forStorage=*/false); }),
            "No feature:group.version with feature level 7");
  EXPECT_EQ(complaint([] { return dependenciesText({"group.version=7"}, /*forStorage=*/true); }),
            "Feature level 7 is not supported for feature group.version");
}

TEST(Features, ShowUnfinalizedLevelsAsZero) {
  FeatureMetadata features;
  features.supportedFeatures = {{"group.version", {0, 1}}, {"metadata.version", {7, 99}}};
  features.finalizedFeatures = {{"metadata.version", {33, 33}}};
  EXPECT_EQ(featuresText(features),
            "Feature: group.version                             SupportedMinVersion: 0                "
            "SupportedMaxVersion: 1                FinalizedVersionLevel: 0                Epoch: -\n"
            "Feature: metadata.version                          SupportedMinVersion: 3.3-IV3          "
            "SupportedMaxVersion: UNKNOWN 99       FinalizedVersionLevel: 4.4-IV2          Epoch: -\n");
}

TEST(Features, RejectInvalidOptionsAndEmptyUpdates) {
  const auto run = [](std::vector<std::string> words) {
    words.insert(words.begin(), {"--bootstrap-server", "127.0.0.1:1"});
    return complaint([&] { return runTool(*findTool("features"), {"test", words}); });
  };
  EXPECT_EQ(run({"upgrade"}), "You must specify at least one feature to upgrade");
  EXPECT_EQ(run({"upgrade", "--unsafe"}), "--unsafe is not an option of upgrade");
  EXPECT_EQ(run({"upgrade", "--feature", "a=1", "--feature", "a=2"}), "Feature a was specified more than once.");
  EXPECT_EQ(run({"upgrade", "--release-version", "4.4", "--feature", "a=1"}),
            "Can not specify `release-version` with other feature flags.");
  EXPECT_TRUE(run({"upgrade", "--feature", "a=0"}).starts_with("The upgradeType flag should be set to SAFE_DOWNGRADE"));
  EXPECT_EQ(run({"describ"}),
            "invalid choice: 'describ' (choose from describe, upgrade, downgrade, disable, version-mapping, "
            "feature-dependencies). Did you mean describe?");
  EXPECT_EQ(run({"describe", "again"}), "unrecognized arguments: 'again'");
  EXPECT_EQ(run({"describe", "--bootstrap-controller", "127.0.0.1:1"}),
            "argument --bootstrap-controller: not allowed with argument --bootstrap-server");
}

}  // namespace
}  // namespace klamm::tools
