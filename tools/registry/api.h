#pragma once
// The REST API of Confluent's Schema Registry. These functions do no I/O and change nothing. For a request that changes
// the registry, they return a record, which the caller stores and then applies to the State. Threading: any thread.

#include <optional>
#include <string>
#include <string_view>

#include "http_server/server.h"
#include "registry/state.h"

namespace klamm::registry {

namespace http = broker::http;

/// The values of "error_code". The first three digits are the HTTP status.
enum class Code {
  BadRequest = 400,
  Forbidden = 403,
  UnknownPath = 404,
  WrongMethod = 405,
  Incompatible = 409,
  WrongContentType = 415,
  Busy = 503,
  SubjectNotFound = 40401,
  VersionNotFound = 40402,
  SchemaNotFound = 40403,
  SubjectDeleted = 40404,
  SubjectNotDeleted = 40405,
  VersionDeleted = 40406,
  VersionNotDeleted = 40407,
  NoSubjectSettings = 40408,
  InvalidSchema = 42201,
  InvalidVersion = 42202,
  InvalidLevel = 42203,
  NotPermitted = 42205,
  Referenced = 42206,
  InvalidSubject = 42208,
  TooLarge = 42209,
  StoreFailed = 50001,
  TimedOut = 50002,
};

/// Fits in Kafka's default max.message.bytes.
inline constexpr std::size_t kMaxRecordBytes = 1'000'000;

struct ApiResult {
  http::Response response = {};
  std::string record = {};  ///< unless it is empty, the response is valid only once this record is stored
};

[[nodiscard]] ApiResult respond(const State& state, const http::Request& request);
/// Returns the response if it does not depend on the latest changes, and otherwise nothing. An id always means the same
/// schema, for example. Consumers can thus look up known schemas while the cluster is down.
[[nodiscard]] std::optional<http::Response> respondFromMemory(const State& state, const http::Request& request);
[[nodiscard]] http::Response errorResponse(Code code, std::string_view message);

}  // namespace klamm::registry
