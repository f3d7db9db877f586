#pragma once
// --reset-offsets of klamm consumer-groups and share-groups.

#include <klamm/admin.h>

#include "common/arguments.h"

namespace klamm::tools {

/// The options that say where to reset to.
inline constexpr std::string_view kResetScenarios[] = {"shift-by",  "to-offset",   "to-earliest", "to-current",
                                                       "to-latest", "by-duration", "to-datetime", "from-file"};

/// Plans and prints new offsets for the given groups, and applies them with --execute. Returns false if a group could
/// not be reset.
bool resetOffsets(Admin& admin, const Arguments& arguments);

/// Like resetOffsets(), for the start offsets of one share group.
bool resetShareOffsets(Admin& admin, const Arguments& arguments);

/// Parses "orders" or "orders:0,2". Throws UsageError for an invalid number.
[[nodiscard]] std::pair<std::string, std::vector<std::int32_t>> parseTopicPartitions(const std::string& text);

}  // namespace klamm::tools
