#pragma once
// Shell completion scripts.

#include <string>
#include <string_view>

namespace klamm::tools {

/// Returns the script for "bash", "zsh" or "fish". Throws UsageError for any other shell.
[[nodiscard]] std::string completionScript(std::string_view shell);

}  // namespace klamm::tools
