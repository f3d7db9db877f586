#pragma once
// Chooses configuration keys and edge values for the settings suite.

#include <cstdint>
#include <string>
#include <vector>

#include "base/config_spec.h"
#include "conformance/differential/requests/suite.h"

namespace klamm::differential {

/// The numbers are the wire values.
enum ResourceType : std::int8_t { kTopicResource = 2, kBrokerResource = 4, kGroupResource = 32 };

/// Threading: value type.
struct SettingKey {
  ResourceType resource = kTopicResource;
  ConfigSpec spec = {};
};

/// Returns a few keys that inherit from each other or limit each other. Any dynamic key can be among them.
[[nodiscard]] std::vector<SettingKey> relatedKeys(RandomChoices& choices);
/// Returns a value at or beyond a limit of the key's type or range, or a valid one in an odd spelling.
[[nodiscard]] std::string edgeValue(const ConfigSpec& spec, RandomChoices& choices);

}  // namespace klamm::differential
