#pragma once
// The JSON fields that requests, responses and stored records share. The readers throw ApiError, which respond() and
// State::apply() turn into results.

#include <nlohmann/json.hpp>
#include <stdexcept>
#include <string>
#include <string_view>

#include "registry/api.h"
#include "registry/state.h"

namespace klamm::registry {

using Json = nlohmann::json;

struct ApiError : std::runtime_error {
  ApiError(Code errorCode, const std::string& message) : std::runtime_error(message), code(errorCode) {}
  Code code;
};

[[nodiscard]] Json readObject(std::string_view text);
/// Returns null for a missing field.
[[nodiscard]] const Json& fieldOf(const Json& object, const char* name);
[[nodiscard]] std::string readText(const Json& object, const char* name, Code code);
[[nodiscard]] std::int32_t readInteger(const Json& value, const char* name, Code code);
[[nodiscard]] Schema readSchema(const Json& object);
[[nodiscard]] Settings readSettings(const Json& object);

[[nodiscard]] Json toJson(const Schema& schema);
[[nodiscard]] Json toJson(const Settings& settings, const char* levelName);
[[nodiscard]] std::string textOf(const Json& json);

}  // namespace klamm::registry
