#include "controller/voters_control.h"

#include <utility>

#include "base/format.h"
#include "raft/quorum_core.h"

namespace klamm::broker::controller {
namespace {

template <class Request>
[[nodiscard]] raft::Voter voterOf(const Request& request) {
  raft::Voter voter{request.voterId, request.voterDirectoryId};
  raft::copyListeners(request.listeners, voter.listeners);
  return voter;
}

template <class Change>
void setResult(Change& change, Result<raft::VoterSet> next) {
  setError(change.outcome.response, next ? Error() : next.error());
  if (next) change.voters = *std::move(next);
}

}  // namespace

VoterAddition::VoterAddition(const ControlContext& context, const Request& request) {
  auto next = context.quorum->withVoterAdded(voterOf(request), context.now);
  if (next && !context.image.controllers().contains(request.voterId))
    next =
        fail(ErrorCode::RequestTimedOut,
             formatted("node {} has not registered as a controller: start it with that role first", request.voterId));
  setResult(*this, std::move(next));
}

VoterRemoval::VoterRemoval(const ControlContext& context, const Request& request) {
  setResult(*this, context.quorum->withVoterRemoved({request.voterId, request.voterDirectoryId}));
}

VoterUpdate::VoterUpdate(const ControlContext& context, const Request& request) {
  const raft::QuorumCore& quorum = *context.quorum;
  outcome.response.errorCode = quorum.checkLeadership(request.currentLeaderEpoch);
  if (outcome.response.errorCode != ErrorCode::None) return;
  raft::Voter voter = voterOf(request);
  voter.minVersion = request.kRaftVersionFeature.minSupportedVersion;
  voter.maxVersion = request.kRaftVersionFeature.maxSupportedVersion;
  auto next = quorum.withVoterUpdated(voter);
  if (!next)
    outcome.response.errorCode = next.error().code();
  else if (next->voters != quorum.voterSet().voters)
    voters = *std::move(next);
}

}  // namespace klamm::broker::controller
