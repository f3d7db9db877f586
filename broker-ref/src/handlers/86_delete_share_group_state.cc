// DeleteShareGroupState: v0
// * A group coordinator deletes the state of share partitions. Missing state is no error

#include "handlers/share_state_handler.h"

namespace klamm::broker::handlers {

using DeleteShareGroupState = ShareStateHandler<protocol::DeleteShareGroupStateRequest>;
KLAMM_HANDLER(DeleteShareGroupState)

}  // namespace klamm::broker::handlers
