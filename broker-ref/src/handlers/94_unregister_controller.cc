// UnregisterController: v0
// * Removes the registration of a controller that will not return

#include "handlers/forward.h"

namespace klamm::broker::handlers {

using UnregisterController =
    ClusterChange<protocol::UnregisterControllerRequest, &controller::ControllerClient::unregisterController>;

KLAMM_HANDLER(UnregisterController)

}  // namespace klamm::broker::handlers
