#pragma once
// Formats one error as the cause of another.

#include <klamm/error.h>

#include <string>

namespace klamm::client {

/// Returns a short cause, such as "connecting to localhost:9092: Connection refused". Uses the code's generic
/// description only if there is no context, because the outer error has its own description.
[[nodiscard]] inline std::string causeOf(const Error& error) {
  return error.context().empty() ? error.message() : error.context();
}

/// Returns the error of a client whose I/O thread ran out of memory. The text is short enough to need no allocation.
[[nodiscard]] inline Error outOfMemory() { return Error(ErrorCode::Cancelled, "out of memory").asFatal(); }

}  // namespace klamm::client
