#pragma once
// Builds error messages. An Error's context must be a complete message: Error::message() adds only the code's name.

#include <klamm/exceptions.h>

#include <string>
#include <utility>

#include "base/error_text.h"

namespace klamm::client {

/// Puts the subject in front of an error's message, or of its code's description if it has none:
/// "topic 'x': the partition has no leader at the moment".
[[nodiscard]] inline Error errorAbout(const Error& error, std::string subject) {
  subject.append(": ").append(error.context().empty() ? errorSentence(error.code())
                                                      : std::string_view(error.context()));
  return {error.code(), std::move(subject)};
}

/// Returns true for the errors in a topic's metadata that the application must hear of. The others are transient.
[[nodiscard]] inline bool refusesTopic(ErrorCode code) noexcept {
  return code == ErrorCode::TopicAuthorizationFailed || code == ErrorCode::InvalidTopicException;
}

/// Adds the topic to the details of an error that refuses it. Returns any other error unchanged.
[[nodiscard]] inline Error withTopic(Error error, std::string_view topic) {
  if (!refusesTopic(error.code()) || error.details().topics.contains(std::string(topic))) return error;
  ErrorDetails details = error.details();
  details.topics.emplace(topic);
  return error.withDetails(std::move(details));
}

[[nodiscard]] inline Error topicError(const Error& error, std::string_view topic) {
  return withTopic(errorAbout(error, "topic '" + std::string(topic) + "'"), topic);
}

/// Returns an error such as "fetching orders-0: not authorized for the topic".
[[nodiscard]] inline Error partitionError(const Error& error, const std::string& activity,
                                          const TopicPartition& partition) {
  return withTopic(errorAbout(error, activity + " " + partition.toString()), partition.topic);
}

/// Returns a short cause without its code, such as "connecting to localhost:9092: Connection refused".
[[nodiscard]] inline std::string causeOf(const Error& error) {
  return error.context().empty() ? std::string(errorSentence(error.code())) : error.context();
}

/// Returns an error that names its cause after its own code. The cause keeps its code only if that says more than
/// "the network failed": "the transaction must be aborted (TRANSACTION_ABORTABLE); cause: ... (MESSAGE_TOO_LARGE)".
[[nodiscard]] inline Error errorCausedBy(const Error& cause, const Error& error) {
  const bool isNetwork = cause.code() == ErrorCode::NetworkException || cause.code() == ErrorCode::RequestTimedOut;
  return {error.code(), causeOf(error).append(kCauseSeparator).append(isNetwork ? causeOf(cause) : cause.message())};
}

/// Returns a RequestTimedOut that names the last failure, if there was one. If that was a timeout with a cause, it
/// names only that cause, because a call, its lookup and their connection often time out for one reason.
[[nodiscard]] inline Error timeoutAfter(const Error& failure, std::string description) {
  const std::size_t cause = failure.context().find(kCauseSeparator);
  if (failure.code() == ErrorCode::RequestTimedOut && cause != std::string::npos)
    return {ErrorCode::RequestTimedOut, description + failure.context().substr(cause)};
  Error timeout(ErrorCode::RequestTimedOut, std::move(description));
  return failure ? errorCausedBy(failure, timeout) : timeout;
}

/// Returns the error of a client whose I/O thread ran out of memory. The text is short enough to need no allocation.
[[nodiscard]] inline Error outOfMemory() { return Error(ErrorCode::Cancelled, "out of memory").asFatal(); }

}  // namespace klamm::client
