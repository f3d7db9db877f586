#pragma once
// Reads the fields of a POST request. Each function throws for a field of the wrong type.

#include <limits>
#include <stdexcept>
#include <string_view>
#include <utility>

#include "base/format.h"
#include "base/text.h"
#include "ui/json.h"

namespace klamm::tools::ui {

[[nodiscard]] inline std::optional<std::string> maybeText(const Json& request, const char* name) {
  const auto found = request.find(name);
  return found == request.end() || found->is_null() ? std::nullopt : std::optional(found->get<std::string>());
}

[[nodiscard]] inline std::string requiredText(const Json& request, const char* name) {
  return request.at(name).get<std::string>();
}

template <class T>
[[nodiscard]] T numberIn(std::string_view text, std::string_view name) {
  const auto number = parseDecimal<std::uint64_t>(text);
  if (!number || !std::in_range<T>(*number))
    throw std::invalid_argument(formatted("{} must be an integer from 0 to {}", name, std::numeric_limits<T>::max()));
  return static_cast<T>(*number);
}

/// Numbers arrive as strings. An empty one comes from a field that the user left blank.
template <class T>
[[nodiscard]] std::optional<T> maybeNumber(const Json& request, const char* name) {
  const std::string text = maybeText(request, name).value_or("");
  return text.empty() ? std::nullopt : std::optional(numberIn<T>(text, name));
}

}  // namespace klamm::tools::ui
