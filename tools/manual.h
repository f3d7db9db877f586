#pragma once
// Generates the tools' manual pages in man(7) format.

#include <string>

#include "catalogue.h"

namespace klamm::tools {

/// Returns the page klamm(1).
[[nodiscard]] std::string overviewPage();
/// Returns the page klamm-NAME(1) for a tool with a standalone program.
[[nodiscard]] std::string toolPage(const Tool& tool);

}  // namespace klamm::tools
