#pragma once
// Detects immediately when a broker's process ends.

#include <cstdint>
#include <map>

#include "controller/quorum_controller.h"
#include "replication/peer_client.h"
#include "work/timer.h"

namespace klamm::broker {

/// Keeps an idle connection from a controller to each live broker. A broker listens before it asks to be unfenced, so
/// if a connection is refused or reaches another node, the active controller fences it without waiting for its session
/// to expire. Every controller watches, because the active one may die together with its broker.
///
/// An advertised address may not work from here. Refusals are therefore ignored, until the broker is reached, once the
/// broker has shown that it is alive in spite of them, or if it advertises the loopback address of another machine.
///
/// Threading: the loop.
class BrokerWatch {
 public:
  struct Options {
    controller::QuorumController& controller;
    PeerClient& peers;
    net::Loop& loop;
    const std::int64_t& ownEpoch;  ///< of the broker in this process, which needs no watching
    Duration sessionTimeout;
  };

  explicit BrokerWatch(const Options& options);

  /// Call when the brokers or the active controller have changed, or a connection to a broker is lost.
  void wake() { timer_.setAfter({}); }

 private:
  struct WatchedBroker {
    std::int64_t epoch = -1;
    bool trustsRefusals = false;
    bool isFenced = true;
    bool isMissing = false;           ///< the latest connection was refused
    bool isGone = false;              ///< it is missing and should be fenced
    bool isUndecided = false;         ///< it has neither accepted nor refused the latest connection
    TimePoint oldAttempt = {};        ///< identifies the last attempt before it was unfenced, by its end of backoff
    TimePoint absentSince = {};       ///< reset while there is no active controller to act on it
    TimePoint fastRetriesUntil = {};  ///< after this time, an unreachable broker is retried less often
    TimePoint nextAttempt = {};
  };

  void check();
  /// Returns the time of the next check.
  [[nodiscard]] TimePoint check(const image::BrokerImage& broker, TimePoint now);
  void fenceGoneBrokers(TimePoint now);
  [[nodiscard]] bool mayBeReachable(const net::Endpoint& address) const;

  Options options_;
  std::map<std::int32_t, WatchedBroker> brokers_;
  Timer timer_;
};

}  // namespace klamm::broker
