#pragma once
// Reads and writes HTTP/1.1 messages. The functions that take a timeout or options set the stream's limits.

#include <optional>

#include "base/clock.h"
#include "http_server/bounded_stream.h"
#include "http_server/server.h"

namespace klamm::broker::http {

struct ReceivedRequest {
  Request request = {};
  bool isHead = false;
  std::optional<Response> refusal = {};  ///< if set, the request must not reach the handler
};

/// Refuses a request as early as possible. Returns nothing if the stream ends within the headers.
[[nodiscard]] std::optional<ReceivedRequest> readRequest(BoundedStream& stream, const ServerOptions& options);
/// Omits the body if the request was HEAD.
void writeResponse(BoundedStream& stream, Response response, bool isHead, const ServerOptions& options);
/// Returns nothing unless a complete response arrives.
[[nodiscard]] std::optional<Response> readResponse(BoundedStream& stream, Millis timeout);

}  // namespace klamm::broker::http
