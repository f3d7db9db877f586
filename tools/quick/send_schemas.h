#pragma once
// The schema options of `klamm send`.

#include "schemas/encoder.h"

namespace klamm::tools {

/// Reads --schema and its companions, or with the prefix "key-" those for keys. Throws UsageError or ToolError.
[[nodiscard]] schemas::FieldEncoding sendEncoding(const Arguments& arguments, const std::string& prefix);

}  // namespace klamm::tools
