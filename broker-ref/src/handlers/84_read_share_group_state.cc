// ReadShareGroupState: v0
// * A partition's leader loads its state, and thereby fences the former leader
// * After a partition's tenth entry, only its last entry and those that fail get a result

#include "handlers/share_state_handler.h"

namespace klamm::broker::handlers {

using ReadShareGroupState = ShareStateHandler<protocol::ReadShareGroupStateRequest>;
KLAMM_HANDLER(ReadShareGroupState)

}  // namespace klamm::broker::handlers
