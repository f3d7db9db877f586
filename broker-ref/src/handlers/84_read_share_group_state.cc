// ReadShareGroupState: v0
// * A partition's leader loads its state, and thereby fences the former leader

#include "handlers/share_request.h"

namespace klamm::broker::handlers {

using ReadShareGroupState = ShareStateHandler<protocol::ReadShareGroupStateRequest>;
KLAMM_HANDLER(ReadShareGroupState)

}  // namespace klamm::broker::handlers
