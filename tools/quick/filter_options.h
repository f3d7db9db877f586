#pragma once
// The options with which tail and redrive select records.

#include "common/arguments.h"
#include "inspect/record_search.h"

namespace klamm::tools {

/// Returns a search with --partition, --since, --until, --key and --grep. Throws UsageError.
[[nodiscard]] inspect::Search filterOptions(const Arguments& arguments);

}  // namespace klamm::tools
