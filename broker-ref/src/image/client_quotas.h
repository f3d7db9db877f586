#pragma once
// The client quotas in the metadata (KIP-546).

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::broker::image {

inline constexpr std::string_view kUserEntity = "user";
inline constexpr std::string_view kClientIdEntity = "client-id";
inline constexpr std::string_view kIpEntity = "ip";

inline constexpr std::string_view kProducerByteRate = "producer_byte_rate";
inline constexpr std::string_view kConsumerByteRate = "consumer_byte_rate";
inline constexpr std::string_view kRequestPercentage = "request_percentage";
inline constexpr std::string_view kControllerMutationRate = "controller_mutation_rate";
inline constexpr std::string_view kConnectionCreationRate = "connection_creation_rate";

[[nodiscard]] constexpr bool isQuotaEntityType(std::string_view type) noexcept {
  return type == kUserEntity || type == kClientIdEntity || type == kIpEntity;
}

/// The clients that a quota applies to: a name for each entity type, or nullopt for the type's default.
using QuotaEntity = std::map<std::string, std::optional<std::string>, std::less<>>;
using QuotaValues = std::map<std::string, double, std::less<>>;

/// Threading: immutable once it is part of an image.
struct ClientQuotas {
  std::map<QuotaEntity, QuotaValues> entities = {};  ///< each has at least one value
};

/// Reads the entity of a request or record. As in Kafka, the last name of a type wins.
template <class List>
[[nodiscard]] QuotaEntity quotaEntityOf(const List& parts) {
  QuotaEntity entity;
  for (const auto& part : parts) entity.insert_or_assign(part.entityType, part.entityName);
  return entity;
}

/// Fills in the entity of a response or record.
template <class List>
void addQuotaEntity(const QuotaEntity& entity, List& parts) {
  for (const auto& [type, name] : entity) parts.push_back({type, name, {}});
}

}  // namespace klamm::broker::image
