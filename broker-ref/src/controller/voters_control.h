#pragma once
// Requests that change the voters of the metadata quorum. QuorumCore decides whether a change is allowed.

#include <optional>

#include "controller/control.h"
#include "protocol/80_add_raft_voter.h"
#include "protocol/81_remove_raft_voter.h"
#include "protocol/82_update_raft_voter.h"
#include "raft/voters.h"

namespace klamm::broker::controller {

/// Threading: one thread.
template <class R>
struct VoterChange {
  using Request = R;
  static bool step() { return false; }
  ControllerResult<typename Request::Response> outcome;
  std::optional<raft::VoterSet> voters;  ///< the new voter set to append
};

struct VoterAddition : VoterChange<protocol::AddRaftVoterRequest> {
  VoterAddition(const ControlContext& context, const Request& request);
};

struct VoterRemoval : VoterChange<protocol::RemoveRaftVoterRequest> {
  VoterRemoval(const ControlContext& context, const Request& request);
};

/// A voter reports its listeners to each new leader. Nothing is written if they are unchanged.
struct VoterUpdate : VoterChange<protocol::UpdateRaftVoterRequest> {
  static constexpr bool kSkipsLeadershipProof = true;
  VoterUpdate(const ControlContext& context, const Request& request);
};

}  // namespace klamm::broker::controller
