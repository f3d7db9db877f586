#pragma once
// Reports this controller's registration and listeners to the active controller.

#include <cstdint>

#include "base/lifetime.h"
#include "controller/controller_client.h"
#include "raft/quorum_core.h"
#include "work/timer.h"

namespace klamm::broker {

/// Registers this controller, keeps its listeners up to date in the voter set, and becomes a voter if auto-join is
/// enabled. Sends one request at a time and repeats it until it succeeds.
///
/// Threading: the loop.
class ControllerLifecycle {
 public:
  struct Options {
    protocol::ControllerRegistrationRequest registration = {};
    raft::Voter self = {};
    std::string clusterId = {};
    bool joinsVoters = false;           ///< controller.quorum.auto.join.enable
    std::int32_t joinTimeoutMs = 2000;  ///< controller.quorum.request.timeout.ms
  };
  ControllerLifecycle(Options options, controller::ControllerClient& controller, const raft::QuorumCore& quorum,
                      net::Loop& loop);

  /// Call when the leader or the voters may have changed.
  void wake();

 private:
  void step();
  void updateVoter();
  void join();
  template <class Request>
  [[nodiscard]] Request requestFor(const raft::Voter& voter) const;
  template <class OnSuccess>
  [[nodiscard]] auto onResponse(OnSuccess onSuccess);

  Options options_;
  controller::ControllerClient& controller_;
  const raft::QuorumCore& quorum_;
  Timer timer_;
  bool isRegistered_ = false;
  bool isInFlight_ = false;
  std::int32_t updatedEpoch_ = -1;  ///< the last epoch whose leader has received our listeners
  Lifetime lifetime_;
};

}  // namespace klamm::broker
