#pragma once
// The settings that a group can have (resource type GROUP).

#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker::config {

/// Returns all group keys, sorted by name. A key with a synonym has no default of its own.
[[nodiscard]] std::span<const ConfigRow> groupRows() noexcept;
[[nodiscard]] const ConfigRow* findGroupRow(std::string_view name) noexcept;

/// Checks one key and value, without the broker's limits. Fails with InvalidConfig.
[[nodiscard]] Status checkGroupConfig(std::string_view name, std::string_view value);
/// Checks a group's settings against each other and against the limits in the broker's file. Fails with InvalidConfig.
[[nodiscard]] Status checkGroupConfigsTogether(const std::map<std::string, std::string, std::less<>>& own,
                                               const BrokerConfig& file);

}  // namespace klamm::broker::config
