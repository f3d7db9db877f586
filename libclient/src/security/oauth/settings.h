#pragma once
// Helpers for reading the sasl.oauthbearer.* keys, on clients and brokers.

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "security/sasl.h"

namespace klamm::security {

/// Returns a key's trimmed value, or `fallback` if that is empty.
[[nodiscard]] std::string settingOf(const LookUp& lookUp, std::string_view key, std::string_view fallback = {});
[[nodiscard]] std::int64_t numberOf(const LookUp& lookUp, std::string_view key, std::int64_t fallback);
[[nodiscard]] bool isEnabled(const LookUp& lookUp, std::string_view key);

/// Returns the entry of `known` that is the class in `key` without its package, or "" if the key is not set. The
/// package must be one of Kafka's for OAUTHBEARER or AWS's for MSK, and may be shaded. Otherwise fails with
/// InvalidClientConfig and `advice`.
[[nodiscard]] Result<std::string_view> builtInClass(const LookUp& lookUp, std::string_view key,
                                                    std::initializer_list<std::string_view> known,
                                                    std::string_view advice);

}  // namespace klamm::security
