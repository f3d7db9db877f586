// IncrementalAlterConfigs: v0-1
// * Sets, deletes, appends to and subtracts from individual settings of topics, groups and brokers (KIP-339)

#include "protocol/44_incremental_alter_configs.h"

#include "handlers/forward.h"

namespace klamm::broker::handlers {

using IncrementalAlterConfigs =
    ConfigAlteration<protocol::IncrementalAlterConfigsRequest, &controller::ControllerClient::incrementalAlterConfigs>;

KLAMM_HANDLER(IncrementalAlterConfigs)

}  // namespace klamm::broker::handlers
