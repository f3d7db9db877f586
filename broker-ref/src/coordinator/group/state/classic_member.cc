#include "coordinator/group/state/classic_member.h"

namespace klamm::broker::coordinator {

MemberSettings memberSettingsOf(const protocol::JoinGroupRequest& request) {
  MemberSettings settings{.rebalanceTimeout = Millis(request.rebalanceTimeoutMs),
                          .sessionTimeout = Millis(request.sessionTimeoutMs)};
  settings.protocols.reserve(request.protocols.size());
  for (const auto& protocol : request.protocols)
    settings.protocols.push_back({.name = protocol.name, .metadata = Buffer::copyOf(protocol.metadata.view())});
  return settings;
}

}  // namespace klamm::broker::coordinator
