#pragma once
// Builds error messages. An Error's context must be a complete message: Error::message() adds only the code's name.

#include <klamm/error.h>

#include <string>
#include <utility>

namespace klamm::client {

/// Puts the subject in front of an error's message, or of its code's description if it has none:
/// "topic 'x': the partition has no leader at the moment".
[[nodiscard]] inline Error errorAbout(const Error& error, std::string subject) {
  subject.append(": ").append(error.context().empty() ? errorSentence(error.code())
                                                      : std::string_view(error.context()));
  return {error.code(), std::move(subject)};
}

/// Returns a short cause, such as "connecting to localhost:9092: Connection refused". Uses the code's generic
/// description only if there is no context, because the outer error has its own description.
[[nodiscard]] inline std::string causeOf(const Error& error) {
  return error.context().empty() ? error.message() : error.context();
}

/// Returns the error of a client whose I/O thread ran out of memory. The text is short enough to need no allocation.
[[nodiscard]] inline Error outOfMemory() { return Error(ErrorCode::Cancelled, "out of memory").asFatal(); }

}  // namespace klamm::client
