#pragma once
// The result of a backend's method that a mock does not override.

#include <klamm/error.h>

#include <string>

namespace [[gnu::visibility("default")]] klamm {
namespace detail {

[[nodiscard]] inline Error notImplemented(const char* method) {
  return {ErrorCode::IllegalState, std::string("the backend does not implement ") + method + "()"};
}

}  // namespace detail
}  // namespace klamm
