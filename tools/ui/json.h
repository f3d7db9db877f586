#pragma once
// JSON for the browser.

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

namespace klamm::tools::ui {

using Json = nlohmann::json;

/// Returns a string or null, because JavaScript rounds numbers above 2^53.
[[nodiscard]] inline Json exact(std::optional<std::int64_t> number) {
  return number ? Json(std::to_string(*number)) : Json();
}

template <class T>
[[nodiscard]] Json orNull(const std::optional<T>& value) {
  return value ? Json(*value) : Json();
}

/// Replaces invalid UTF-8, which names from a cluster may contain.
[[nodiscard]] inline std::string textOf(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace klamm::tools::ui
