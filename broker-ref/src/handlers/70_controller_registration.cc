// ControllerRegistration: v0, on controllers
// * A controller reports its listeners and supported features to the active controller

#include "controller/quorum_controller.h"
#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct ControllerRegistration {
  using Request = protocol::ControllerRegistrationRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    context.broker.quorum->registerController(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(ControllerRegistration)

}  // namespace klamm::broker::handlers
