#pragma once
// The feature levels of each release, and their dependencies.

#include <klamm/admin_types.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::tools {

using FeatureLevels = std::map<std::string, std::int16_t, std::less<>>;

/// Parses "name=level". Throws ToolError for anything else.
[[nodiscard]] std::pair<std::string, std::int16_t> parseLevel(const std::string& text);
/// Returns the metadata.version of a release such as "4.4" or "4.4-IV1". Throws ToolError if Kafka 4.4 does not know
/// it.
[[nodiscard]] std::int16_t metadataLevelOf(std::string_view release);
/// Returns every feature's level in a release, including metadata.version.
[[nodiscard]] FeatureLevels levelsOf(std::int16_t metadataLevel);

/// Returns the output of `describe`.
[[nodiscard]] std::string featuresText(const FeatureMetadata& features);
/// Returns the output of `version-mapping`. An empty release means the latest one.
[[nodiscard]] std::string versionMappingText(std::string_view release);
/// Returns the output of `feature-dependencies` for "name=level" arguments. kafka-storage has a different message for
/// an unknown level.
[[nodiscard]] std::string dependenciesText(const std::vector<std::string>& features, bool forStorage);

}  // namespace klamm::tools
