#pragma once
// How long the names in bootstrap.servers may stay unresolved.

#include <cstddef>
#include <optional>
#include <set>

#include "base/clock.h"
#include "base/result.h"
#include "client/network/network_client.h"

namespace klamm::client {

/// Gives up if no name resolves within bootstrap.resolve.timeout.ms of the first attempt. Once any name has resolved,
/// it never gives up. Threading: one thread at a time.
class BootstrapResolution {
 public:
  /// A `timeout` of zero means no limit.
  BootstrapResolution(std::size_t count, Duration timeout) : count_(count), timeout_(timeout) {}

  void onResolved() { hasResolved_ = hasResolved_ || !failure_; }
  void onUnresolved(NodeId node, TimePoint now, const Error& reason);
  /// Returns BootstrapResolutionFailed after the timeout, and no error before it.
  [[nodiscard]] const Error& failure() const noexcept { return failure_; }

 private:
  std::size_t count_;
  Duration timeout_;
  bool hasResolved_ = false;
  std::set<NodeId> unresolved_;
  std::optional<TimePoint> since_;
  Error failure_;
};

}  // namespace klamm::client
