// AlterConfigs: v0-2
// * Replaces all settings of a topic, a group or a broker; IncrementalAlterConfigs changes individual settings

#include "protocol/33_alter_configs.h"

#include "handlers/forward.h"

namespace klamm::broker::handlers {

using AlterConfigs = ConfigAlteration<protocol::AlterConfigsRequest, &controller::ControllerClient::alterConfigs>;

KLAMM_HANDLER(AlterConfigs)

}  // namespace klamm::broker::handlers
