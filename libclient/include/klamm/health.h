#pragma once
// Whether a client can do its work.

#include <klamm/detail/cxx23.h>

#include <string>

namespace klamm {

/// The result of a client's health(). It does not convert to bool, because an Error is true if something is wrong.
///
///     if (const klamm::Health health = consumer.health(); !health.isHealthy()) return respond(503, health.problem);
///
/// A client has a problem once it would warn that its work is stalled, usually after 5 s, whatever its log level is.
/// The problem ends when that work succeeds, or 15 s after its last failure. A client that is closed or has failed
/// fatally stays unhealthy. health() sends no request, so a client that has not tried anything yet is healthy.
/// Threading: value type.
struct Health {
  /// The oldest problem, in the words of its warning: "cannot reach kafka-1:9092 for 12 s: Connection refused". Empty
  /// if there is none.
  std::string problem = {};

  [[nodiscard]] bool isHealthy() const noexcept { return problem.empty(); }
};

}  // namespace klamm
