#pragma once
// Manages a broker's membership in its cluster.

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/lifetime.h"
#include "controller/quorum_controller.h"
#include "net/loop.h"
#include "node/controller_channel.h"

namespace klamm::broker {

/// Registers the broker with the active controller and sends heartbeats.
///
///     registered --has read its registration record---> live --wantShutDown--> fenced, leads no partitions
///         ^                                              |
///         +------------- another controller does not know this epoch
///
/// Threading: the loop.
class BrokerLifecycle {
 public:
  struct Options {
    protocol::BrokerRegistrationRequest registration = {};
    Duration interval = std::chrono::seconds(2);  ///< broker.heartbeat.interval.ms
    std::function<std::int64_t()> metadataOffset = {};
    std::function<std::vector<Uuid>()> offlineDirectories = {};
    net::Loop* loop = nullptr;
    Log log = {};
  };
  BrokerLifecycle(Options options, controller::QuorumController& local, const raft::RaftDriver& raft,
                  ControllerChannel& channel)
      : options_(std::move(options)), local_(local), raft_(raft), channel_(channel) {}
  ~BrokerLifecycle() {
    lifetime_.end();
    options_.loop->cancel(timer_);
  }

  void start() { contactControllerAfter({}); }
  /// Call this instead of start() for a broker that is already registered and live.
  void resume(std::int64_t epoch) {
    epoch_ = epoch;
    isFenced_ = false;
    contactControllerAfter(options_.interval);
  }
  /// Sends the next heartbeat now, so that other brokers take over the partitions of a failed directory.
  void directoryFailed() { contactControllerAfter({}); }
  /// Call when the metadata advances. A broker that is waiting to be unfenced reports its progress immediately.
  void imageChanged();
  [[nodiscard]] std::int64_t epoch() const noexcept { return epoch_; }
  /// Call if a log turns out to be damaged. If the current registration reported a clean shutdown, registers again
  /// under a new incarnation id without that claim.
  void retractCleanStop(Random& random);
  [[nodiscard]] const Uuid& incarnation() const noexcept { return options_.registration.incarnationId; }
  /// Asks to be fenced. Calls `done` once the broker is fenced, or after `limit` without a response.
  void leave(Duration limit, std::function<void()> done);

 private:
  void contactController();
  void contactControllerAfter(Duration time);
  void noteSilence();
  template <class Request, class Local, class OnResponse>
  void ask(Request request, Local local, OnResponse onResponse);
  void registered(const protocol::BrokerRegistrationResponse& response);
  void answered(const protocol::BrokerHeartbeatResponse& response);

  Options options_;
  controller::QuorumController& local_;
  const raft::RaftDriver& raft_;
  ControllerChannel& channel_;
  std::int64_t epoch_ = -1;
  bool isFenced_ = true;
  bool isAsking_ = false;
  std::function<void()> left_ = {};       ///< the callback passed to leave()
  std::optional<TimePoint> warnAt_ = {};  ///< when to log that there is no controller
  net::TimerId timer_ = 0;
  Lifetime lifetime_;
};

}  // namespace klamm::broker
