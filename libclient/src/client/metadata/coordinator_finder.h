#pragma once
// Which broker coordinates a group or transactional id.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "client/network/network_client.h"

namespace klamm::client {

/// Kafka's CoordinatorType.
enum class CoordinatorType : std::int8_t { Group = 0, Transaction = 1, Share = 2 };

/// Finds coordinators. Each find() asks a broker, because a former coordinator may still respond. Concurrent lookups of
/// the same key share one request. Retries CoordinatorNotAvailable and lost connections with backoff until the
/// deadline.
///
/// Threading: every method from any thread; callbacks run on the I/O thread.
class CoordinatorFinder {
 public:
  virtual ~CoordinatorFinder() = default;

  /// Receives the coordinator's node id. The NetworkClient already knows its address. Errors: RequestTimedOut at the
  /// deadline, GroupAuthorizationFailed, TransactionalIdAuthorizationFailed, InvalidGroupId, UnsupportedVersion,
  /// Closed.
  using Callback = std::function<void(Result<NodeId>)>;
  virtual void find(CoordinatorType type, std::string_view key, TimePoint deadline, Callback callback) = 0;
  /// Returns the result of the last lookup, until markUnknown().
  [[nodiscard]] virtual std::optional<NodeId> known(CoordinatorType type, std::string_view key) const = 0;
  /// Returns true if a lookup is in progress, and an attempt has failed or cannot reach a broker.
  [[nodiscard]] virtual bool isFailing(CoordinatorType type, std::string_view key) const = 0;
  /// Forgets that result if it is still `node`. Call after NotCoordinator, CoordinatorNotAvailable or a disconnect.
  virtual void markUnknown(CoordinatorType type, std::string_view key, NodeId node) = 0;
};

}  // namespace klamm::client
