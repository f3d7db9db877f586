#pragma once
// Reads the file of --reset-offsets --from-file.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/arguments.h"

namespace klamm::tools {

/// New offsets by group.
using ResetPlan = std::map<std::string, std::map<TopicPartition, std::int64_t>>;

/// Reads rows of "topic,partition,offset" for one group, or of "group,topic,partition,offset". Skips and reports those
/// that `groups` or --topic leave out. Throws UsageError for a bad row, and if none is left.
[[nodiscard]] ResetPlan readResetFile(const Arguments& arguments, const std::vector<std::string>& groups);

}  // namespace klamm::tools
