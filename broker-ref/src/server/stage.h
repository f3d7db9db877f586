#pragma once
// The stages of a connection before its requests are served, and the limits in each.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/clock.h"
#include "base/state_table.h"
#include "config/broker_config.h"

namespace klamm::broker::server {

/// Security protocols as numbered on the wire.
enum class SecurityProtocol : std::int16_t { Plaintext = 0, Ssl = 1, SaslPlaintext = 2, SaslSsl = 3 };

/// An accepted connection starts in Negotiating.
///
///     Negotiating    -> Ready            the first request on a plain or TLS listener
///     Negotiating    -> Authenticating   the first request on a SASL listener
///     Authenticating -> Ready            the client has authenticated
///     Ready          -> Authenticating   the client renews its session
enum class Stage : std::uint8_t { Negotiating, Authenticating, Ready };
inline constexpr StateTable<Stage, 3> kStages = {
    "ClientConnection",
    {
        {Stage::Negotiating, "Negotiating", {Stage::Authenticating, Stage::Ready}},
        {Stage::Authenticating, "Authenticating", {Stage::Ready}},
        {Stage::Ready, "Ready", {Stage::Authenticating}},
    },
};

/// What a peer may do in one stage.
struct StageLimits {
  std::size_t maxFrame = 0;
  Duration deadline = {};  ///< time limit for the whole stage; Ready has only the idle limit
};

/// Limits that the broker's configuration sets.
struct ConnectionLimits {
  std::size_t maxFrame = 100 * 1024 * 1024;          ///< socket.request.max.bytes
  std::size_t maxFrameUnauthenticated = 512 * 1024;  ///< sasl.server.max.receive.size
  Duration idle = std::chrono::minutes(10);          ///< connections.max.idle.ms
  Duration authentication = std::chrono::seconds(30);
  Duration failureDelay = Millis(100);  ///< connection.failed.authentication.delay.ms

  [[nodiscard]] static ConnectionLimits from(const config::BrokerConfig& config);
};

[[nodiscard]] constexpr bool authenticates(SecurityProtocol protocol) noexcept {
  return protocol == SecurityProtocol::SaslPlaintext || protocol == SecurityProtocol::SaslSsl;
}

/// As in Kafka, a listener without authentication accepts any first request, so it allows large frames immediately.
[[nodiscard]] constexpr StageLimits limitsOf(Stage stage, SecurityProtocol protocol,
                                             const ConnectionLimits& limits) noexcept {
  if (stage == Stage::Ready) return {limits.maxFrame, Duration::max()};
  if (!authenticates(protocol)) return {limits.maxFrame, limits.idle};
  return {limits.maxFrameUnauthenticated, limits.authentication};
}

}  // namespace klamm::broker::server
