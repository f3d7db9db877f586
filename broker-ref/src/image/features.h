#pragma once
// The features that this broker knows, and the levels that it implements.

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace klamm::broker::image {

struct SupportedFeature {
  std::string_view name = {};
  std::int16_t min = 0;
  std::int16_t max = 0;
};

/// An empty directory gets metadata.version 33 (4.4-IV2). The oldest supported level is 30 (4.3-IV0). Level 0 disables
/// a feature; raise its maximum when you implement it.
inline constexpr std::string_view kMetadataVersion = "metadata.version";
inline constexpr std::int16_t kMetadataLevel = 33;
inline constexpr std::int16_t kOldestMetadataLevel = 30;
inline constexpr std::string_view kElrVersion = "eligible.leader.replicas.version";
inline constexpr std::string_view kGroupVersion = "group.version";
inline constexpr std::string_view kShareVersion = "share.version";
inline constexpr std::int16_t kDeadLetterLevel = 2;
inline constexpr std::string_view kTransactionVersion = "transaction.version";
inline constexpr std::int16_t kTransactionLevel = 2;
inline constexpr auto kSupportedFeatures = std::to_array<SupportedFeature>({
    {kElrVersion, 0, 1},
    {kGroupVersion, 0, 1},
    {"kraft.version", 0, 1},
    {kMetadataVersion, kOldestMetadataLevel, kMetadataLevel},
    {kShareVersion, 0, kDeadLetterLevel},
    {"streams.version", 0, 0},
    {kTransactionVersion, 0, kTransactionLevel},
});

/// Returns the levels that this broker implements. For an unknown feature, that is only level 0.
[[nodiscard]] constexpr SupportedFeature supportedLevels(std::string_view name) {
  for (const SupportedFeature& feature : kSupportedFeatures)
    if (feature.name == name) return feature;
  return {.name = name};
}

/// Fills in a registration's features.
template <class List>
void addSupportedFeatures(List& features) {
  for (const SupportedFeature& feature : kSupportedFeatures)
    features.push_back(
        {.name = std::string(feature.name), .minSupportedVersion = feature.min, .maxSupportedVersion = feature.max});
}

}  // namespace klamm::broker::image
