#include "node/controller_lifecycle.h"

#include <utility>

#include "base/check.h"

namespace klamm::broker {
namespace {

constexpr Millis kRegistrationBackoff{200};

}  // namespace

ControllerLifecycle::ControllerLifecycle(Options options, controller::ControllerClient& controller,
                                         const raft::QuorumCore& quorum, net::Loop& loop)
    : options_(std::move(options)), controller_(controller), quorum_(quorum), timer_(loop, [this] { step(); }) {
  wake();
}

void ControllerLifecycle::wake() {
  if (!isInFlight_ && !timer_.isSet()) timer_.setAfter({});
}

template <class Request>
Request ControllerLifecycle::requestFor(const raft::Voter& voter) const {
  Request request;
  request.clusterId = options_.clusterId;
  request.voterId = voter.id;
  request.voterDirectoryId = voter.directory;
  if constexpr (requires { request.listeners; }) raft::copyListeners(voter.listeners, request.listeners);
  return request;
}

template <class OnSuccess>
auto ControllerLifecycle::onResponse(OnSuccess onSuccess) {
  KLAMM_CHECK(!isInFlight_);
  isInFlight_ = true;
  return lifetime_.guard([this, onSuccess](const auto& response) {
    isInFlight_ = false;
    // UnsupportedVersion counts as success: it means that this cluster does not need the request.
    if (response.errorCode == ErrorCode::None || response.errorCode == ErrorCode::UnsupportedVersion) onSuccess();
    timer_.setAfter(kRegistrationBackoff);
  });
}

void ControllerLifecycle::step() {
  if (quorum_.leaderId() < 0) return;
  if (!isRegistered_) {
    controller_.registerController(options_.registration, onResponse([this] { isRegistered_ = true; }));
    return;
  }
  if (quorum_.isVoter()) {
    updateVoter();
    return;
  }
  if (options_.joinsVoters && quorum_.voterSet().isDynamic()) join();
}

/// Static voters report too, because an Apache Kafka leader makes them dynamic only after all have reported.
void ControllerLifecycle::updateVoter() {
  if (updatedEpoch_ == quorum_.epoch()) return;
  auto request = requestFor<protocol::UpdateRaftVoterRequest>(options_.self);
  request.currentLeaderEpoch = quorum_.epoch();
  request.kRaftVersionFeature.maxSupportedVersion = options_.self.maxVersion;
  controller_.updateRaftVoter(std::move(request), onResponse([this, epoch = quorum_.epoch()] {
                                updatedEpoch_ = epoch;
                                options_.joinsVoters = false;  // any later removal is deliberate, so do not rejoin
                              }));
}

void ControllerLifecycle::join() {
  if (const raft::Voter* lostDisk = quorum_.voterSet().find(options_.self.id)) {
    controller_.removeRaftVoter(requestFor<protocol::RemoveRaftVoterRequest>(*lostDisk), onResponse([] {}));
    return;
  }
  auto request = requestFor<protocol::AddRaftVoterRequest>(options_.self);
  request.timeoutMs = options_.joinTimeoutMs;
  controller_.addRaftVoter(std::move(request), onResponse([] {}));
}

}  // namespace klamm::broker
