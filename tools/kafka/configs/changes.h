#pragma once
// Reads the changes that klamm configs --alter makes.

#include <klamm/admin_types.h>

#include <string_view>
#include <vector>

#include "common/arguments.h"
#include "common/client_config.h"

namespace klamm::tools {

/// Parses "k1=v1,k2=[a,b=c]". Brackets protect commas and equals signs, and are not part of the value. Throws
/// UsageError.
[[nodiscard]] PropertyMap parseAddedConfigs(std::string_view text);

/// Returns the changes in --delete-config, and in --add-config or --add-config-file. Throws UsageError.
[[nodiscard]] std::vector<AlterConfigOp> configChangesOf(const Arguments& arguments);

}  // namespace klamm::tools
