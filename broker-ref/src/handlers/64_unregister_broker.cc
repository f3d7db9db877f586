// UnregisterBroker: v0
// * Removes the registration of a broker that will not return

#include "handlers/forward.h"

namespace klamm::broker::handlers {

using UnregisterBroker =
    ClusterChange<protocol::UnregisterBrokerRequest, &controller::ControllerClient::unregisterBroker>;

KLAMM_HANDLER(UnregisterBroker)

}  // namespace klamm::broker::handlers
