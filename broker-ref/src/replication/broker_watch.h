#pragma once
// Detects immediately when another broker's process ends.

#include <cstdint>
#include <map>
#include <string>

#include "handlers/broker_context.h"
#include "replication/peer_client.h"
#include "work/timer.h"

namespace klamm::broker {

/// Keeps an idle connection from a controller to each live broker. When it closes and a new one is refused, the active
/// controller fences the broker without waiting for its session to expire.
///
/// A refusal counts only if this broker process was reached before, because its advertised address may not work from
/// here. Every controller watches, because the active one may die together with its broker.
///
/// Threading: the loop.
class BrokerWatch {
 public:
  /// `context` belongs to the controller listeners.
  BrokerWatch(BrokerContext& context, PeerClient& peers, std::string listener);
  ~BrokerWatch() { peers_.network().onLost({}); }

  /// Call when the brokers or the active controller have changed.
  void wake() { timer_.setAfter({}); }

 private:
  struct Watched {
    std::int64_t epoch = -1;
    bool wasReached = false;
    TimePoint fastRetriesUntil = {};  ///< after this time, an unreachable broker is retried less often
    TimePoint nextAttempt = {};
  };
  void check();
  /// Returns the time of the next check.
  [[nodiscard]] TimePoint check(const image::BrokerImage& broker, TimePoint now);

  BrokerContext& context_;
  PeerClient& peers_;
  std::string listener_;
  std::map<std::int32_t, Watched> brokers_;
  Timer timer_;
};

}  // namespace klamm::broker
