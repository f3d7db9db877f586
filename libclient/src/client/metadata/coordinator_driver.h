#pragma once
// CoordinatorFinder over a NetworkClient.

#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "client/config/client_settings.h"
#include "client/logging/stall_log.h"
#include "client/metadata/coordinator_finder.h"
#include "protocol/10_find_coordinator.h"

namespace klamm::client {

/// Each key cycles through these states:
///
///     unknown or known --find--> lookup --response--> known --markUnknown--> unknown
///
/// A transient failure is retried after a backoff as long as there are waiters.
/// Threading: see CoordinatorFinder. Call shutDown() once, on the loop's thread.
class CoordinatorDriver final : public CoordinatorFinder {
 public:
  CoordinatorDriver(const ClientSettings& settings, net::Loop& loop, NetworkClient& network, Random& random, Log log);

  void find(CoordinatorType type, std::string_view key, TimePoint deadline, Callback callback) override;
  [[nodiscard]] std::optional<NodeId> known(CoordinatorType type, std::string_view key) const override;
  [[nodiscard]] bool isFailing(CoordinatorType type, std::string_view key) const override;
  void markUnknown(CoordinatorType type, std::string_view key, NodeId node) override;

  /// Fails current and later lookups with `reason`.
  void shutDown(const Error& reason = ErrorCode::Closed);

 private:
  struct Key {
    CoordinatorType type;
    std::string name;  ///< the group id or transactional id

    friend bool operator<(const Key& a, const Key& b) noexcept {
      return std::tie(a.type, a.name) < std::tie(b.type, b.name);
    }
  };
  struct Waiter {
    TimePoint deadline;
    Callback callback;
  };
  struct Entry {
    std::optional<NodeId> node = {};
    bool isLookingUp = false;  ///< true during a request or backoff
    TimePoint startedAt = {};  ///< of the lookup
    std::uint32_t failures = 0;
    std::vector<Waiter> waiters = {};
    Error lastFailure = {};
  };

  using KeyPtr = std::shared_ptr<const Key>;
  void send(const KeyPtr& key);
  void onResponse(const KeyPtr& key, Result<protocol::FindCoordinatorResponse> response);
  void onFound(const KeyPtr& key, const Node& node);
  void onFailed(const KeyPtr& key, Error error);
  void expire(const Key& key);

  const ClientSettings& settings_;
  net::Loop& loop_;
  NetworkClient& network_;
  Random& random_;
  const Log log_;
  StallLog lookups_{log_, {.activity = "find the coordinator of"}};
  mutable Mutex mutex_;
  std::map<Key, Entry> entries_ KLAMM_GUARDED_BY(mutex_);
  Error closed_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::client
