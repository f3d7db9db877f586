#pragma once
// A commit that outlasts offsets.retention.minutes.

#include <klamm/config.h>
#include <klamm/record.h>

#include <string>

#include "base/result.h"

namespace klamm::tools {

/// Commits offsets of a group without members for a hundred years. Makes one attempt.
[[nodiscard]] Status commitLastingly(const Config& config, const std::string& group, const OffsetMap& offsets,
                                     Millis timeout);

}  // namespace klamm::tools
