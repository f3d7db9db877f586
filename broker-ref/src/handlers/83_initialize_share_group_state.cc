// InitializeShareGroupState: v0
// * A group coordinator creates or resets the state of share partitions. An older epoch gets FENCED_STATE_EPOCH

#include "handlers/share_state_handler.h"

namespace klamm::broker::handlers {

using InitializeShareGroupState = ShareStateHandler<protocol::InitializeShareGroupStateRequest>;
KLAMM_HANDLER(InitializeShareGroupState)

}  // namespace klamm::broker::handlers
