// RemoveRaftVoter: v0
// * Makes a voter an observer. A leader that removes itself resigns once the change is committed

#include "handlers/forward.h"

namespace klamm::broker::handlers {

using RemoveRaftVoter = ClusterChange<protocol::RemoveRaftVoterRequest, &controller::ControllerClient::removeRaftVoter,
                                      ErrorCode::NotLeaderOrFollower>;

KLAMM_HANDLER(RemoveRaftVoter)

}  // namespace klamm::broker::handlers
