#pragma once
// The files of ui/web, which embed.cmake compiles into the program.

#include <string_view>

namespace klamm::tools::ui {

/// Returns the file for a path such as "/app.js", or an empty text if there is none.
[[nodiscard]] std::string_view findAsset(std::string_view path) noexcept;

}  // namespace klamm::tools::ui
