#pragma once
// Manages a broker's membership in its cluster.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "controller/quorum_controller.h"
#include "net/loop.h"
#include "node/controller_channel.h"
#include "work/timer.h"

namespace klamm::broker {

/// Registers the broker with the active controller and sends heartbeats.
///
///     registering --> registered --has read its registration record--> live --leave()--> fenced, leads no partitions
///          |              |                                             |
///          +--rejected--> failed <--its id is given to another process or unregistered
///
/// A process that has lost its id never registers again: its logs may lack what its successor has stored since.
///
/// Threading: the loop.
class BrokerLifecycle {
 public:
  struct Options {
    protocol::BrokerRegistrationRequest registration = {};
    Duration interval = std::chrono::seconds(2);                  ///< broker.heartbeat.interval.ms
    Duration sessionTimeout = std::chrono::seconds(9);            ///< broker.session.timeout.ms
    Duration registrationTimeout = std::chrono::seconds(60);      ///< for how long the controller may reject the broker
    Duration directoryFailureTimeout = std::chrono::seconds(30);  ///< log.dir.failure.timeout.ms
    std::function<std::int64_t()> metadataOffset = {};
    std::function<std::vector<Uuid>()> offlineDirectories = {};
    std::function<void(Error)> failed = {};  ///< called once; the node must stop
    net::Loop* loop = nullptr;
    Log log = {};
  };

  /// Keeps `epoch` set to the epoch that this process was granted, or -1.
  BrokerLifecycle(Options options, std::int64_t& epoch, controller::QuorumController& local,
                  ControllerChannel& channel);

  /// Registers the broker. If it already has an epoch, it is live and only sends heartbeats.
  void start();
  /// Contacts the controller as soon as possible.
  void wake();
  /// Reports the offline directories. Fails if the controller does not confirm them in time, because until then no
  /// other replica takes over their partitions.
  void onDirectoryFailed();
  /// Gives up waiting for the previous active controller, which may be frozen.
  void onLeaderChanged();
  /// Call with each committed image before acting on it. Returns false if the image is not meant for this process,
  /// because it has lost its id.
  [[nodiscard]] bool holdsId(const image::ClusterImage& image);
  /// Reports progress immediately if the controller may be waiting for it: to unfence this broker, or to let another
  /// one stop.
  void onImageApplied(const image::ClusterImage& image);
  /// Call if a log turns out to be damaged. If the current registration reported a clean shutdown, registers again
  /// under a new incarnation id without that claim.
  void retractCleanStop(Random& random);
  [[nodiscard]] const Uuid& incarnation() const noexcept { return options_.registration.incarnationId; }
  /// Asks to be fenced. Calls `done` once the other brokers know the new leaders, or after `limit`.
  void leave(Duration limit, std::function<void()> done);

 private:
  void contactController();
  void onNoResponse();
  template <class Request, class Local, class OnResponse>
  void send(Request request, Local local, OnResponse onResponse);
  void onRegistration(const protocol::BrokerRegistrationResponse& response);
  void onRejected(ErrorCode error);
  void onHeartbeat(const protocol::BrokerHeartbeatResponse& response);
  void fail(ErrorCode code, std::string reason);
  [[nodiscard]] Duration heartbeatDelay() const;
  void onDirectoryTimeout();
  void finishLeaving();

  Options options_;
  std::int64_t& epoch_;
  controller::QuorumController& local_;
  ControllerChannel& channel_;
  const Uuid firstIncarnation_ = incarnation();
  bool hasSeenRegistration_ = false;
  bool isFenced_ = true;
  bool isStopped_ = false;                 ///< it has failed or left, and sends nothing more
  bool isDue_ = false;                     ///< another request must follow the one in flight at once
  std::optional<Lifetime> inFlight_ = {};  ///< of the request whose response is awaited
  std::vector<std::int32_t> liveBrokers_ = {};
  std::function<void()> onLeft_ = {};     ///< the callback passed to leave()
  std::optional<TimePoint> warnAt_ = {};  ///< when to log that there is no controller
  std::optional<TimePoint> rejectedSince_ = {};
  std::string loggedRejection_ = {};
  Timer timer_{*options_.loop, [this] { contactController(); }};
  std::size_t sentOfflineDirectories_ = 0;  ///< their number in the latest heartbeat
  Timer directoryTimer_{*options_.loop, [this] { onDirectoryTimeout(); }};
  Timer leaveTimer_{*options_.loop, [this] { finishLeaving(); }};
};

}  // namespace klamm::broker
