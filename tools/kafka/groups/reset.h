#pragma once
// klamm consumer-groups --reset-offsets.

#include <klamm/admin.h>

#include "common/arguments.h"

namespace klamm::tools {

/// Plans and prints new offsets for the given groups, and applies them with --execute. Returns false if a group could
/// not be reset.
bool resetOffsets(Admin& admin, const Arguments& arguments);

/// Converts an ISO 8601 duration, PnDTnHnMnS, to milliseconds. Throws UsageError for anything else.
[[nodiscard]] std::int64_t parseDuration(const std::string& text);
/// Converts YYYY-MM-DDTHH:mm:ss[.sss][Z|+hh[:mm]] to milliseconds since 1970. The default zone is UTC. As in Kafka's
/// tool, the digits after the point count milliseconds. Throws UsageError for other formats and invalid dates.
[[nodiscard]] std::int64_t parseDateTime(const std::string& text);
/// Parses "orders" or "orders:0,2". Throws UsageError for an invalid number.
[[nodiscard]] std::pair<std::string, std::vector<std::int32_t>> parseTopicPartitions(const std::string& text);

}  // namespace klamm::tools
