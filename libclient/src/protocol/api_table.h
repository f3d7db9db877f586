#pragma once
// Every API that Kafka 4.4 speaks: names, versions, listeners. The rows are generated from schema/*.kdef.

#include <cstdint>
#include <span>
#include <string_view>

#include "protocol/api_key.h"
#include "protocol/visitor.h"

namespace klamm::protocol {

inline constexpr std::uint8_t kBrokerListener = 1;
inline constexpr std::uint8_t kControllerListener = 2;

/// The key of the fault injector's requests, far above Kafka's. It has only version 0, and no broker announces it.
inline constexpr ApiKey kPrivateApiKey{32000};

/// Facts about one API. Threading: constant.
struct ApiInfo {
  ApiKey key = {};
  std::string_view name = {};             ///< Kafka's name, e.g. "Produce".
  Versions versions = kNoVersions;        ///< Every version that the schema describes.
  Versions stableVersions = kNoVersions;  ///< Excludes an unstable latest version, like a 4.4.0 broker.
  Versions flexible = kNoVersions;        ///< Versions with compact lengths and tagged fields.
  std::uint8_t listeners = 0;             ///< kBrokerListener | kControllerListener.
  bool latestVersionUnstable = false;
  const MessageInfo* request = nullptr;
  const MessageInfo* response = nullptr;

  /// Returns the header version for a body version.
  [[nodiscard]] constexpr std::int16_t requestHeaderVersion(int version) const noexcept {
    return isFlexible(version) ? 2 : 1;
  }
  /// ApiVersions responses always use header v0, because the client does not know the broker's versions yet.
  [[nodiscard]] constexpr std::int16_t responseHeaderVersion(int version) const noexcept {
    return isFlexible(version) && key != ApiKey::ApiVersions ? 1 : 0;
  }
  /// Returns the versions that a broker advertises: the stable ones. Produce starts at 0 although v0-v2 were removed,
  /// because librdkafka before 2.6 would otherwise assume that Produce is unsupported.
  [[nodiscard]] constexpr Versions announcedVersions() const noexcept {
    return key == ApiKey::Produce ? Versions{0, stableVersions.last} : stableVersions;
  }

 private:
  [[nodiscard]] constexpr bool isFlexible(int version) const noexcept {
    return !flexible.empty() && version >= flexible.first;
  }
};

/// Returns all APIs, ordered by key.
[[nodiscard]] std::span<const ApiInfo> allApis() noexcept;
/// Returns the API with this key, or null if Kafka 4.4 has none.
[[nodiscard]] const ApiInfo* findApi(std::int16_t key) noexcept;
/// `key` may be kPrivateApiKey, but must not be a retired API.
[[nodiscard]] const ApiInfo& apiInfo(ApiKey key) noexcept;
/// Returns every message and stored record type, for tests and tools that work on all of them.
[[nodiscard]] std::span<const MessageInfo* const> allMessages() noexcept;

namespace detail {
extern const std::span<const ApiInfo> kApiRows;
extern const std::span<const MessageInfo* const> kMessageRows;
}  // namespace detail

}  // namespace klamm::protocol
