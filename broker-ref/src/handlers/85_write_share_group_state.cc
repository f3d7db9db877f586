// WriteShareGroupState: v0-1
// * A partition's leader stores the outcomes of records. An older leader epoch or state epoch is rejected
// Version notes:
// * v1: the number of finished records after the start offset (KIP-1226)

#include "handlers/share_state_handler.h"

namespace klamm::broker::handlers {

using WriteShareGroupState = ShareStateHandler<protocol::WriteShareGroupStateRequest>;
KLAMM_HANDLER(WriteShareGroupState)

}  // namespace klamm::broker::handlers
