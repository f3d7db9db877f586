#pragma once
// Builds error messages. An Error's context must be a complete message: Error::message() adds only the code's name.

#include <klamm/exceptions.h>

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

/// Returns a short cause, such as "connecting to localhost:9092: Connection refused". Uses the code's generic
/// description only if there is no context, because the outer error has its own description.
[[nodiscard]] inline std::string causeOf(const Error& error) {
  return error.context().empty() ? error.message() : error.context();
}

/// Returns the error of a client whose I/O thread ran out of memory. The text is short enough to need no allocation.
[[nodiscard]] inline Error outOfMemory() { return Error(ErrorCode::Cancelled, "out of memory").asFatal(); }

}  // namespace klamm::client
