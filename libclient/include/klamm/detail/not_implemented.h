#pragma once
// The result of a backend's method that is not overridden.

#include <klamm/error.h>

#include <string>

namespace klamm::detail {

/// Inlined, it would make GCC 12 warn falsely about array bounds.
[[nodiscard, gnu::noinline, gnu::cold]] inline Error notImplemented(const char* method) {
  return {ErrorCode::IllegalState, std::string("the backend does not implement ").append(method).append("()")};
}

}  // namespace klamm::detail
