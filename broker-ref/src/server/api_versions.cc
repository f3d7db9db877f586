#include "server/api_versions.h"

#include "image/features.h"

namespace klamm::broker::server {
namespace {

[[nodiscard]] bool isAlphanumeric(char c) noexcept {
  return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

void addKeys(const HandlerTable& table, protocol::ApiVersionsResponse& response) {
  response.apiKeys.reserve(table.entries.size());
  for (const HandlerEntry* entry : table.entries) {
    const protocol::Versions versions = protocol::apiInfo(entry->api).announcedVersions();
    response.apiKeys.push_back({.apiKey = static_cast<std::int16_t>(entry->api),
                                .minVersion = versions.first,
                                .maxVersion = versions.last,
                                .unknownTaggedFields = {}});
  }
}

}  // namespace

protocol::ApiVersionsResponse unsupportedApiVersions(const HandlerTable& table) {
  protocol::ApiVersionsResponse response;
  response.errorCode = ErrorCode::UnsupportedVersion;
  addKeys(table, response);
  std::erase_if(response.apiKeys,
                [](const auto& key) { return key.apiKey != static_cast<std::int16_t>(protocol::ApiKey::ApiVersions); });
  return response;
}

protocol::ApiVersionsResponse apiVersions(const HandlerTable& table, const image::ClusterImage& image,
                                          std::int16_t version) {
  protocol::ApiVersionsResponse response;
  addKeys(table, response);
  constexpr std::int16_t kFirstWithFeatureLevelZero = 4;
  for (const image::SupportedFeature& feature : image::kSupportedFeatures) {
    // Clients that use a version before v4 reject a minimum level of 0.
    if (feature.min > 0 || version >= kFirstWithFeatureLevelZero)
      response.supportedFeatures.push_back({.name = std::string(feature.name),
                                            .minVersion = feature.min,
                                            .maxVersion = feature.max,
                                            .unknownTaggedFields = {}});
  }
  for (const auto& [name, level] : image.features())
    response.finalizedFeatures.push_back(
        {.name = name, .maxVersionLevel = level, .minVersionLevel = level, .unknownTaggedFields = {}});
  response.finalizedFeaturesEpoch = image.offset();
  return response;
}

bool isSoftwareName(std::string_view text) noexcept {
  if (text.empty() || !isAlphanumeric(text.front()) || !isAlphanumeric(text.back())) return false;
  for (const char c : text) {
    if (!isAlphanumeric(c) && c != '-' && c != '.') return false;
  }
  return true;
}

}  // namespace klamm::broker::server
