// AddRaftVoter: v0-1
// * Makes a controller that has caught up with the metadata log a voter (KIP-853)
// Version notes:
// * v1: the answer need not wait for the commit

#include "handlers/forward.h"

namespace klamm::broker::handlers {

using AddRaftVoter = ClusterChange<protocol::AddRaftVoterRequest, &controller::ControllerClient::addRaftVoter,
                                   ErrorCode::NotLeaderOrFollower>;

KLAMM_HANDLER(AddRaftVoter)

}  // namespace klamm::broker::handlers
