// BrokerRegistration: v0-4, on controllers
// * Registers a new broker process and assigns its epoch. It stays fenced until it has read the metadata

#include "controller/quorum_controller.h"
#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct BrokerRegistration {
  using Request = protocol::BrokerRegistrationRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    if (request.clusterId != context.broker.clusterId) {
      Request::Response rejected;
      rejected.errorCode = ErrorCode::InconsistentClusterId;
      reply(std::move(rejected));
      return;
    }
    context.broker.quorum->registerBroker(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(BrokerRegistration)

}  // namespace klamm::broker::handlers
