#include "protocol/features.h"

#include <algorithm>

namespace klamm::protocol {
namespace {

constexpr MetadataVersion kMetadataVersions[] = {
    {7, "3.3-IV3"},  {8, "3.4-IV0"},  {9, "3.5-IV0"},  {10, "3.5-IV1"}, {11, "3.5-IV2"}, {12, "3.6-IV0"},
    {13, "3.6-IV1"}, {14, "3.6-IV2"}, {15, "3.7-IV0"}, {16, "3.7-IV1"}, {17, "3.7-IV2"}, {18, "3.7-IV3"},
    {19, "3.7-IV4"}, {20, "3.8-IV0"}, {21, "3.9-IV0"}, {22, "4.0-IV0"}, {23, "4.0-IV1"}, {24, "4.0-IV2"},
    {25, "4.0-IV3"}, {26, "4.1-IV0"}, {27, "4.1-IV1"}, {28, "4.2-IV0"}, {29, "4.2-IV1"}, {30, "4.3-IV0"},
    {31, "4.4-IV0"}, {32, "4.4-IV1"}, {33, "4.4-IV2"}, {34, "4.5-IV0"},
};

constexpr FeatureLevel kKRaft[] = {{0, 7}, {1, 21}};
constexpr FeatureLevel kTransaction[] = {{0, 7}, {1, 24}, {2, 24}};
constexpr FeatureLevel kGroup[] = {{0, 7}, {1, 22}};
constexpr FeatureLevel kEligibleLeaderReplicas[] = {{0, 7}, {1, 26, 23}};
constexpr FeatureLevel kShare[] = {{0, 7}, {1, 28}, {2, 31}};
constexpr FeatureLevel kStreams[] = {{0, 7}, {1, 29}};

constexpr Feature kFeatures[] = {
    {kKRaftVersionFeature, kKRaft}, {"transaction.version", kTransaction},
    {"group.version", kGroup},      {"eligible.leader.replicas.version", kEligibleLeaderReplicas},
    {"share.version", kShare},      {"streams.version", kStreams},
};

/// Drops the second dot and the rest: "4.4.0" becomes "4.4".
std::string_view withoutPatch(std::string_view release) {
  const std::size_t first = release.find('.');
  return first == std::string_view::npos ? release : release.substr(0, release.find('.', first + 1));
}

}  // namespace

const FeatureLevel* Feature::find(std::int16_t level) const noexcept {
  const auto at =
      std::find_if(levels.begin(), levels.end(), [level](const auto& entry) { return entry.level == level; });
  return at == levels.end() ? nullptr : &*at;
}

std::int16_t Feature::defaultLevel(std::int16_t metadataVersion) const noexcept {
  std::int16_t level = 0;
  for (const FeatureLevel& entry : levels)
    if (entry.since <= metadataVersion) level = entry.level;
  return level;
}

std::span<const Feature> allFeatures() noexcept { return kFeatures; }

const Feature* findFeature(std::string_view name) noexcept {
  for (const Feature& feature : kFeatures)
    if (feature.name == name) return &feature;
  return nullptr;
}

std::span<const MetadataVersion> metadataVersions() noexcept { return kMetadataVersions; }

const MetadataVersion* findMetadataVersion(std::int16_t level) noexcept {
  for (const MetadataVersion& version : kMetadataVersions)
    if (version.level == level) return &version;
  return nullptr;
}

const MetadataVersion* findRelease(std::string_view release) noexcept {
  release = withoutPatch(release);
  const MetadataVersion* found = nullptr;
  for (const MetadataVersion& version : kMetadataVersions) {
    if (version.name == release) return &version;
    const bool isStable = version.level <= kLatestMetadataVersion.level;
    if (isStable && version.name.substr(0, version.name.find('-')) == release) found = &version;
  }
  return found;
}

std::string unknownRelease(std::string_view release, std::span<const MetadataVersion> known) {
  std::string text = "Unknown metadata.version '";
  text.append(release).append("'. Supported metadata.version are: ");
  for (const MetadataVersion& version : known) text.append(&version == known.data() ? "" : ", ").append(version.name);
  return text;
}

}  // namespace klamm::protocol
