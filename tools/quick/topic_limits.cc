#include "quick/topic_limits.h"

#include <algorithm>

#include "base/text.h"

namespace klamm::tools {

TopicSettings settingsOf(const std::vector<ConfigEntry>& entries) {
  TopicSettings settings;
  for (const ConfigEntry& entry : entries)
    if (entry.value) settings[entry.name] = *entry.value;
  return settings;
}

TopicLimits TopicLimits::of(const TopicSettings& settings) {
  const auto text = [&](const char* name) { return settings.contains(name) ? settings.at(name) : std::string(); };
  const auto limit = [&](const char* name) {
    const std::int64_t number = parseDecimal<std::int64_t>(text(name)).value_or(-1);
    return number < 0 ? kNone : number;
  };
  const std::vector<std::string> policies = splitList(text("cleanup.policy"));
  TopicLimits limits{.compacts = std::ranges::count(policies, "compact") > 0,
                     .replacesTimestamps = text("message.timestamp.type") == "LogAppendTime"};
  if (std::ranges::count(policies, "delete") > 0) {
    limits.retentionMs = limit("retention.ms");
    limits.retentionBytes = limit("retention.bytes");
  }
  if (limits.compacts) limits.tombstoneMs = limit("delete.retention.ms");
  if (!limits.replacesTimestamps) {
    limits.maxAgeMs = limit("message.timestamp.before.max.ms");
    limits.maxLeadMs = limit("message.timestamp.after.max.ms");
  }
  return limits;
}

}  // namespace klamm::tools
