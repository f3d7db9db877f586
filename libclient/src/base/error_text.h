#pragma once
// The parts of an error's message.

#include <string_view>

namespace klamm {

/// Separates an error's own description from its cause. Error::message() puts the code's name before it. At the end,
/// the name would seem to describe the cause: "Connection refused (REQUEST_TIMED_OUT)".
inline constexpr std::string_view kCauseSeparator = "; cause: ";

}  // namespace klamm
