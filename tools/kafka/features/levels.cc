#include "kafka/features/levels.h"

#include "base/format.h"
#include "base/text.h"
#include "common/tools.h"
#include "protocol/features.h"

namespace klamm::tools {
namespace {

using protocol::kMetadataVersionFeature;

std::string levelText(std::string_view feature, std::int16_t level) {
  if (feature != kMetadataVersionFeature) return std::to_string(level);
  const protocol::MetadataVersion* version = protocol::findMetadataVersion(level);
  return version != nullptr ? std::string(version->name) : formatted("UNKNOWN {}", level);
}

std::string dependencyText(const std::string& name, std::int16_t level, bool forStorage) {
  if (name == kMetadataVersionFeature) {
    const protocol::MetadataVersion* version = protocol::findMetadataVersion(level);
    if (version == nullptr) throw ToolError(formatted("Unknown metadata.version {}", level));
    return formatted("{}={} ({}) has no dependencies.\n", name, level, version->name);
  }
  const protocol::Feature* feature = protocol::findFeature(name);
  if (feature == nullptr) throw ToolError("Unknown feature: " + name);
  const protocol::FeatureLevel* found = feature->find(level);
  if (found == nullptr && forStorage)
    throw ToolError(formatted("Feature level {} is not supported for feature {}", level, name));
  if (found == nullptr) throw ToolError(formatted("No feature:{} with feature level {}", name, level));
  if (found->needs == 0) return formatted("{}={} has no dependencies.\n", name, level);
  return formatted("{}={} requires:\n    {}={} ({})\n", name, level, kMetadataVersionFeature, found->needs,
                   levelText(kMetadataVersionFeature, found->needs));
}

}  // namespace

std::pair<std::string, std::int16_t> parseLevel(const std::string& text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string::npos)
    throw ToolError("Can't parse feature=level string " + text + ": equals sign not found.");
  const std::string digits(trimmed(text.substr(equals + 1)));
  const auto level = parseDecimal<std::int16_t>(digits);
  if (!level)
    throw ToolError("Can't parse feature=level string " + text + ": unable to parse " + digits + " as a short.");
  return {std::string(trimmed(text.substr(0, equals))), *level};
}

std::int16_t metadataLevelOf(std::string_view release) {
  const protocol::MetadataVersion* version = protocol::findRelease(release);
  if (version == nullptr) throw ToolError(protocol::unknownRelease(release, protocol::metadataVersions()));
  return version->level;
}

FeatureLevels levelsOf(std::int16_t metadataLevel) {
  FeatureLevels levels;
  levels[std::string(kMetadataVersionFeature)] = metadataLevel;
  for (const protocol::Feature& feature : protocol::allFeatures())
    levels[std::string(feature.name)] = feature.defaultLevel(metadataLevel);
  return levels;
}

std::string featuresText(const FeatureMetadata& features) {
  const std::string epoch = features.finalizedFeaturesEpoch ? std::to_string(*features.finalizedFeaturesEpoch) : "-";
  std::string text;
  for (const auto& [name, range] : features.supportedFeatures) {
    const auto finalized = features.finalizedFeatures.find(name);
    const std::int16_t level = finalized == features.finalizedFeatures.end() ? std::int16_t{0} : finalized->second.max;
    text += formatted(
        "Feature: {:<40}  SupportedMinVersion: {:<15}  SupportedMaxVersion: {:<15}  FinalizedVersionLevel: {:<15}  "
        "Epoch: {}\n",
        name, levelText(name, range.min), levelText(name, range.max), levelText(name, level), epoch);
  }
  return text;
}

std::string versionMappingText(std::string_view release) {
  if (release.empty()) release = protocol::kLatestMetadataVersion.name;
  const std::int16_t level = metadataLevelOf(release);
  std::string text = formatted("{}={} ({})\n", kMetadataVersionFeature, level, release);
  for (const protocol::Feature& feature : protocol::allFeatures())
    text += formatted("{}={}\n", feature.name, feature.defaultLevel(level));
  return text;
}

std::string dependenciesText(const std::vector<std::string>& features, bool forStorage) {
  std::string text;
  for (const std::string& word : features) {
    const auto [name, level] = parseLevel(word);
    text += dependencyText(name, level, forStorage);
  }
  return text;
}

}  // namespace klamm::tools
