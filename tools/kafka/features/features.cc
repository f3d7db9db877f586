// klamm features: Kafka's FeatureCommand.

#include <klamm/admin.h>

#include "base/format.h"
#include "common/client_config.h"
#include "common/terminal.h"
#include "common/tools.h"
#include "kafka/features/levels.h"

namespace klamm::tools {
namespace {

using UpgradeType = FeatureUpdate::UpgradeType;
using Updates = std::map<std::string, FeatureUpdate>;

constexpr std::string_view kMetadataVersion = "metadata.version";

constexpr Option kFeaturesOptions[] = {
    kBootstrapServer,
    {"bootstrap-controller", Takes::Value, "HOST:PORT,...", "The controllers to connect to, instead of brokers."},
    kAdminConfigFile,
    {"node-id", Takes::Value, "ID", "describe: the node to query (default: any node)."},
    {"feature", Takes::Value, "FEATURE=LEVEL",
     "The feature and its level; for disable, only its name. May be repeated."},
    {"release-version", Takes::Value, "VERSION",
     "Set all features to the levels of this release, e.g. 4.4. See version-mapping."},
    {"metadata", Takes::Value, "", ""},
    {"unsafe", Takes::Nothing, "", "downgrade, disable: proceed even if metadata may be lost."},
    {"dry-run", Takes::Nothing, "", "Validate the change without applying it."},
};

constexpr Verb kFeaturesVerbs[] = {
    {"describe", "Show the levels that the cluster uses.", "node-id"},
    {"upgrade", "Raise the level of features.", "feature release-version metadata dry-run"},
    {"downgrade", "Lower the level of features.", "feature release-version metadata unsafe dry-run"},
    {"disable", "Lower features to level 0.", "feature unsafe dry-run"},
    {"version-mapping", "Show the levels that belong to a release.", "release-version"},
    {"feature-dependencies", "Show the dependencies of feature levels.", "feature"},
};

void add(Updates& updates, const std::string& feature, std::int16_t level, UpgradeType type) {
  if (level < 0) throw ToolError("Cannot specify a negative version level.");
  if (level == 0 && type == UpgradeType::Upgrade)
    throw ToolError(
        "The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the provided maxVersionLevel:0 "
        "is < 1.");
  if (!updates.try_emplace(feature, FeatureUpdate{level, type}).second)
    throw ToolError("Feature " + feature + " was specified more than once.");
}

Updates updatesOf(std::string_view verb, const Arguments& arguments) {
  const UpgradeType downgrade = arguments.has("unsafe") ? UpgradeType::UnsafeDowngrade : UpgradeType::SafeDowngrade;
  const UpgradeType type = verb == "upgrade" ? UpgradeType::Upgrade : downgrade;
  Updates updates;
  if (const auto release = arguments.text("release-version")) {
    if (arguments.has("metadata") || arguments.has("feature"))
      throw ToolError("Can not specify `release-version` with other feature flags.");
    for (const auto& [feature, level] : levelsOf(metadataLevelOf(*release)))
      if (level > 0 || type != UpgradeType::Upgrade) add(updates, feature, level, type);
    return updates;
  }
  if (const auto release = arguments.text("metadata")) {
    print(" `metadata` flag is deprecated and may be removed in a future release.\n");
    add(updates, std::string(kMetadataVersion), metadataLevelOf(*release), type);
  }
  for (const std::string& word : arguments.all("feature")) {
    const auto [feature, level] = verb == "disable" ? std::pair(word, std::int16_t{0}) : parseLevel(word);
    add(updates, feature, level, type);
  }
  return updates;
}

void update(Admin& admin, std::string_view verb, const Updates& updates, bool dryRun) {
  const auto result = admin.updateFeatures(updates, {.validateOnly = dryRun});
  std::size_t failures = 0;
  for (const auto& [feature, done] : result.values) {
    const std::string level = verb == "disable" ? "" : formatted(" to {}", updates.at(feature).maxVersionLevel);
    try {
      done.get();
      print(formatted("{} {} {}d{}.\n", feature, dryRun ? "can be" : "was", verb, level));
    } catch (const KafkaException& error) {
      ++failures;
      print(formatted("{} not {} {}{}. {}\n", dryRun ? "Can" : "Could", verb, feature, level, reasonOf(error)));
    }
  }
  if (failures > 0) throw ToolError(formatted("{} out of {} operation(s) failed.", failures, updates.size()));
}

int runFeatures(const Arguments& arguments) {
  const std::string_view verb = arguments.verb();
  if (verb == "version-mapping") {
    print(versionMappingText(arguments.textOr("release-version", "")));
    return 0;
  }
  if (verb == "feature-dependencies") {
    if (!arguments.has("feature")) throw UsageError("argument --feature is required");
    print(dependenciesText(arguments.all("feature"), /*forStorage=*/false));
    return 0;
  }
  const auto node = arguments.int32("node-id");
  if (node && *node < 0) throw ToolError(formatted("Invalid node id {}: must be non-negative.", *node));
  const Updates updates = verb == "describe" ? Updates() : updatesOf(verb, arguments);
  if (verb != "describe" && updates.empty())
    throw ToolError(formatted("You must specify at least one feature to {}", verb));
  Admin admin(adminConfig(arguments, "klamm-features"));
  if (verb == "describe")
    print(featuresText(admin.describeFeatures({.nodeId = node}).get()));
  else
    update(admin, verb, updates, arguments.has("dry-run"));
  return 0;
}

}  // namespace

extern const Command kFeaturesCommand = {
    .summary = "Shows and changes the feature levels of a cluster.",
    .usage = "--bootstrap-server HOST:PORT COMMAND [options]",
    .examples =
        "  klamm features --bootstrap-server localhost:9092 describe\n"
        "  klamm features --bootstrap-server localhost:9092 upgrade --release-version 4.4 --dry-run\n"
        "  klamm features --bootstrap-server localhost:9092 downgrade --feature share.version=1\n",
    .options = kFeaturesOptions,
    .verbs = kFeaturesVerbs,
    .run = runFeatures};

}  // namespace klamm::tools
