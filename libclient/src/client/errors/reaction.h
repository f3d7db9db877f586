#pragma once
// How clients react to each broker error: one table for all APIs.

#include <klamm/error.h>

#include <cstdint>

#include "protocol/api_table.h"

namespace klamm::client {

enum class Reaction : std::uint8_t {
  Fail,             ///< report it to the application
  Accept,           ///< treat it as success
  Retry,            ///< ask the same broker again after the back-off
  RefreshMetadata,  ///< the leader may have changed: retry with new metadata
  FindCoordinator,  ///< look up the coordinator and retry
  FindController,   ///< look up the controller and retry
  ResetOffset,      ///< the position is outside the log: auto.offset.reset decides
  Rejoin,           ///< the group rebalances: join again with the same member id
  LoseGeneration,   ///< the generation is over, and the partitions are lost: join again
  LoseMember,       ///< like LoseGeneration, and discard the member id
  Fence,            ///< fatal: another member took over this group.instance.id
};

/// Returns the reaction to a broker's error code or a transport failure (NetworkException, RequestTimedOut, ...).
/// Sources: Kafka 4.4's Errors and exception classes, Sender, FetchCollector, OffsetFetcherUtils, ConsumerCoordinator,
/// AbstractCoordinator and admin handlers.
[[nodiscard]] Reaction reactionTo(protocol::ApiKey api, ErrorCode code) noexcept;

/// Returns true if the failure is transient: the request may succeed later or on another broker.
[[nodiscard]] constexpr bool isRetriableFailure(Reaction reaction) noexcept {
  return reaction == Reaction::Retry || reaction == Reaction::RefreshMetadata ||
         reaction == Reaction::FindCoordinator || reaction == Reaction::FindController;
}
[[nodiscard]] inline bool isRetriableFailure(protocol::ApiKey api, ErrorCode code) noexcept {
  return isRetriableFailure(reactionTo(api, code));
}

/// Returns true if one side has refused a SASL login.
[[nodiscard]] constexpr bool isLoginFailure(ErrorCode code) noexcept {
  return code == ErrorCode::SaslAuthenticationFailed || code == ErrorCode::UnsupportedSaslMechanism ||
         code == ErrorCode::IllegalSaslState;
}

/// Returns true if one side has refused the other, in the TLS handshake or in the login. The request was not sent.
[[nodiscard]] inline bool isAuthenticationFailure(const Error& failure) noexcept {
  return failure.code() == ErrorCode::TlsFailed || isLoginFailure(failure.code());
}

/// Returns true if a leader or coordinator that gives this error may be cut off from its cluster. A broker that names
/// itself as the wrong one is not suspect: it may have newer metadata than the others.
[[nodiscard]] constexpr bool suggestsIsolation(ErrorCode code) noexcept {
  return code == ErrorCode::RequestTimedOut || code == ErrorCode::NotEnoughReplicas ||
         code == ErrorCode::NotEnoughReplicasAfterAppend || code == ErrorCode::UnknownLeaderEpoch ||
         code == ErrorCode::CoordinatorNotAvailable;
}

/// Whether a batch is in the log, as far as an idempotent producer can tell from a Produce response.
enum class BatchInLog : std::uint8_t {
  Maybe,        ///< this attempt or an earlier one may be in the log
  No,           ///< no attempt is in the log
  NotThisTime,  ///< rejected before the duplicate check, so an earlier attempt may be in the log
};
[[nodiscard]] BatchInLog storedAfter(ErrorCode code) noexcept;

}  // namespace klamm::client
