// BrokerHeartbeat: v0-2, on controllers
// * A broker reports that it is alive and how far it has read the metadata, and learns whether it is fenced
// Version notes:
// * v1: failed log directories; v2: cordoned log directories, which have no effect here yet

#include "controller/quorum_controller.h"
#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct BrokerHeartbeat {
  using Request = protocol::BrokerHeartbeatRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    context.broker.quorum->heartbeat(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(BrokerHeartbeat)

}  // namespace klamm::broker::handlers
