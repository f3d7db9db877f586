#include "server/stage.h"

#include "base/time_limit.h"

namespace klamm::broker::server {

ConnectionLimits ConnectionLimits::from(const config::BrokerConfig& config) {
  ConnectionLimits limits;
  limits.maxFrame = static_cast<std::size_t>(config.number("socket.request.max.bytes"));
  limits.maxFrameUnauthenticated = static_cast<std::size_t>(config.number("sasl.server.max.receive.size"));
  const Millis idle(config.number("connections.max.idle.ms"));
  limits.idle = withinLimit(idle < Millis(0) ? Millis::max() : idle);
  limits.failureDelay = Millis(config.number("connection.failed.authentication.delay.ms"));
  return limits;
}

}  // namespace klamm::broker::server
