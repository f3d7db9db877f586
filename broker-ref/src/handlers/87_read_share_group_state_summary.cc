// ReadShareGroupStateSummary: v0-1
// * Returns the start offsets and epochs of share partitions, and changes nothing
// Version notes:
// * v1: the number of finished records after the start offset (KIP-1226)

#include "handlers/share_state_handler.h"

namespace klamm::broker::handlers {

using ReadShareGroupStateSummary = ShareStateHandler<protocol::ReadShareGroupStateSummaryRequest>;
KLAMM_HANDLER(ReadShareGroupStateSummary)

}  // namespace klamm::broker::handlers
