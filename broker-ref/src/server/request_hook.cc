#include "server/request_hook.h"

namespace klamm::broker::server {

RunHandler runHandlersIn(BrokerContext* const& broker, RequestHook* hook) {
  return [&broker, hook](const HandlerEntry& handler, const RequestContext& request, const Buffer& body,
                         const std::shared_ptr<FrameTarget>& target) {
    if (hook != nullptr) {
      const Dispatch dispatch{
          .handler = handler, .broker = *broker, .request = request, .body = body, .target = target};
      if (hook->intercept(dispatch)) return;
    }
    handler.run(*broker, request, body, target);
  };
}

}  // namespace klamm::broker::server
