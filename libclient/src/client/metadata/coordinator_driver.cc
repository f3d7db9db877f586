// Finds the coordinator of a group or a transactional id with FindCoordinator requests. Java does this in
// AbstractCoordinator, CoordinatorRequestManager and TransactionManager.
//
// A *lookup* is the request for one key, with its retries. A *waiter* is a caller of find(). Any thread may add one,
// but requests, timers and the waiters' callbacks run on the I/O thread. After shutDown(), find() runs the callback
// at once, on the caller's thread.
//
// Invariants:
// - A key has at most one lookup, which all its waiters share. A key with waiters always has one.
// - Each waiter is called exactly once, and without mutex_, because it may call find() again.
// - A waiter's deadline does not end the lookup, since others may wait longer.

#include "client/metadata/coordinator_driver.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/format.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "protocol/field_versions.h"

namespace klamm::client {
namespace {

std::string coordinatedName(CoordinatorType type, const std::string& key) {
  return formatted("{} '{}'", type == CoordinatorType::Group ? "group" : "transactional id", key);
}

}  // namespace

CoordinatorDriver::CoordinatorDriver(const ClientSettings& settings, net::Loop& loop, NetworkClient& network,
                                     Random& random, Log log)
    : settings_(settings), loop_(loop), network_(network), random_(random), log_(std::move(log)) {}

void CoordinatorDriver::find(CoordinatorType type, std::string_view key, TimePoint deadline, Callback callback) {
  const auto lookupKey = std::make_shared<const Key>(Key{type, std::string(key)});
  Error closed;
  {
    MutexLock lock(mutex_);
    closed = closed_;
    if (!closed) {
      Entry& entry = entries_[*lookupKey];
      KLAMM_CHECK(entry.isLookingUp || entry.waiters.empty());
      entry.waiters.reserve(entry.waiters.size() + 1);  // nothing may throw once the task is posted

      // Each waiter has its own deadline, independent of the request. A waiter that finds a lookup in progress joins
      // it.
      loop_.post([this, lookupKey, deadline, starts = !entry.isLookingUp] {
        loop_.schedule(deadline, [this, lookupKey] { expire(*lookupKey); });
        if (starts) send(lookupKey);
      });
      if (!entry.isLookingUp) entry.startedAt = loop_.now();
      entry.isLookingUp = true;
      entry.waiters.push_back({deadline, std::move(callback)});
      return;
    }
  }

  // shutDown() has failed the waiters already, so nothing would ever call this one.
  callback(fail(std::move(closed)));
}

std::optional<NodeId> CoordinatorDriver::known(CoordinatorType type, std::string_view key) const {
  MutexLock lock(mutex_);
  const auto at = entries_.find(Key{type, std::string(key)});
  return at == entries_.end() ? std::nullopt : at->second.node;
}

/// Lets a consumer give up a single-attempt commit, or leaving its group in close(), instead of waiting for a timeout.
bool CoordinatorDriver::isFailing(CoordinatorType type, std::string_view key) const {
  {
    MutexLock lock(mutex_);
    const auto at = entries_.find(Key{type, std::string(key)});
    if (at == entries_.end() || !at->second.isLookingUp) return false;
    if (at->second.failures > 0) return true;
    // The connection failure that is read below may be older than the lookup. So give a young lookup time to succeed.
    if (loop_.now() < at->second.startedAt + settings_.retryBackoff) return false;
  }
  // A request that still waits for a connection has not failed yet, although no broker may be reachable.
  return static_cast<bool>(network_.status(kAnyNode, Channel::General).lastFailure);
}

void CoordinatorDriver::markUnknown(CoordinatorType type, std::string_view key, NodeId node) {
  MutexLock lock(mutex_);
  const auto at = entries_.find(Key{type, std::string(key)});
  // A late error from the former coordinator must not discard the new one.
  if (at != entries_.end() && at->second.node == node) at->second.node.reset();
}

// ---- Loop thread ---------------------------------------------------------------------------------------------------

/// Up to v3 a request names one key. Later versions take a list (KIP-699).
void CoordinatorDriver::send(const KeyPtr& key) {
  network_.sendBuilt<protocol::FindCoordinatorRequest>(
      kAnyNode, Channel::General,
      [key](std::int16_t version) -> Result<protocol::FindCoordinatorRequest> {
        protocol::FindCoordinatorRequest request;
        request.keyType = static_cast<std::int8_t>(key->type);
        if (protocol::versions::find_coordinator_request::kKey.contains(version))
          request.key = key->name;
        else
          request.coordinatorKeys = {key->name};
        return request;
      },
      {.timeout = settings_.requestTimeout},
      [this, key](Result<protocol::FindCoordinatorResponse> response) { onResponse(key, std::move(response)); });
}

void CoordinatorDriver::onResponse(const KeyPtr& key, Result<protocol::FindCoordinatorResponse> response) {
  if (!response) {
    onFailed(key, response.error());
    return;
  }

  // From v4 on, the result is in a list with one entry for each key.
  if (!response->coordinators.empty()) {
    const auto& coordinator = response->coordinators.front();
    if (coordinator.errorCode != ErrorCode::None) {
      onFailed(key, Error(coordinator.errorCode, coordinator.errorMessage.value_or("")));
      return;
    }
    onFound(key, {.id = coordinator.nodeId, .host = coordinator.host, .port = coordinator.port});
    return;
  }

  // Older versions have it at the top level.
  if (response->errorCode != ErrorCode::None) {
    onFailed(key, Error(response->errorCode, response->errorMessage.value_or("")));
    return;
  }
  onFound(key, {.id = response->nodeId, .host = response->host, .port = response->port});
}

void CoordinatorDriver::onFound(const KeyPtr& key, const Node& node) {
  network_.learnCoordinator(node);
  // The network ignores an invalid address. The waiters could send nothing to that node, so ask again.
  if (!network_.node(node.id)) {
    onFailed(key, Error(ErrorCode::CoordinatorNotAvailable,
                        formatted("the broker returned node {} at '{}:{}'", node.id, node.host, node.port)));
    return;
  }

  std::vector<Waiter> waiters;
  {
    MutexLock lock(mutex_);
    Entry& entry = entries_[*key];
    KLAMM_CHECK(entry.isLookingUp || closed_);
    entry.node = node.id;
    entry.isLookingUp = false;
    entry.failures = 0;
    waiters.swap(entry.waiters);
  }

  // Build the name only if some lookup has been failing, since this success may end that.
  if (!lookups_.isEmpty()) lookups_.succeed(StallLog::Subject(coordinatedName(key->type, key->name)), loop_.now());
  log_.debug("coordinator of '{}' is node {}", key->name, node.id);
  for (Waiter& waiter : waiters) waiter.callback(node.id);
}

void CoordinatorDriver::onFailed(const KeyPtr& key, Error error) {
  // A lookup that closing has ended needs no warning. Closing must not allocate either, as building the name would.
  if (error.code() != ErrorCode::Closed)
    lookups_.fail(StallLog::Subject(coordinatedName(key->type, key->name)), error, loop_.now());

  std::vector<Waiter> waiters;
  {
    MutexLock lock(mutex_);
    Entry& entry = entries_[*key];
    KLAMM_CHECK(entry.isLookingUp || closed_);
    entry.lastFailure = error;
    // Transient errors are normal while a coordinator moves, or a new cluster creates its internal topic. Stop once all
    // waiters have timed out or the client has closed, or the retries would go on with nobody to use the result.
    if (isRetriableFailure(protocol::ApiKey::FindCoordinator, error.code()) && !entry.waiters.empty() && !closed_) {
      const ExponentialBackoff backoff{settings_.retryBackoff, settings_.retryBackoffMax};
      ++entry.failures;
      const TimePoint again = loop_.now() + backoff.after(entry.failures, random_);
      loop_.schedule(again, [this, key] { send(key); });
      return;
    }

    entry.isLookingUp = false;
    entry.failures = 0;
    waiters.swap(entry.waiters);
  }
  for (Waiter& waiter : waiters) waiter.callback(fail(error));
}

/// Runs at each waiter's deadline. The timers are never cancelled, so that waiter may be gone, and after shutDown() its
/// entry too.
void CoordinatorDriver::expire(const Key& key) {
  std::vector<Callback> expired;
  Error cause;
  {
    MutexLock lock(mutex_);
    const auto at = entries_.find(key);
    if (at == entries_.end()) return;
    cause = at->second.lastFailure;
    const TimePoint now = loop_.now();
    std::erase_if(at->second.waiters, [&](Waiter& waiter) {
      if (waiter.deadline > now) return false;
      expired.push_back(std::move(waiter.callback));
      return true;
    });
  }

  if (expired.empty()) return;
  // The timeout should name its cause. If no request has failed yet, only the network knows why no broker responds.
  if (!cause) cause = network_.status(kAnyNode, Channel::General).lastFailure;
  const Error error = timeoutAfter(cause, "no coordinator found in time");
  for (Callback& callback : expired) callback(fail(error));
}

void CoordinatorDriver::shutDown(const Error& reason) {
  std::map<Key, Entry> entries;
  {
    MutexLock lock(mutex_);
    closed_ = reason;
    entries.swap(entries_);
  }
  for (auto& [key, entry] : entries) {
    for (Waiter& waiter : entry.waiters) waiter.callback(fail(reason));
  }
}

}  // namespace klamm::client
