// AllocateProducerIds: v0, on controllers
// * Gives a broker a block of unique producer ids

#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct AllocateProducerIds {
  using Request = protocol::AllocateProducerIdsRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    context.broker.controller.allocateProducerIds(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(AllocateProducerIds)

}  // namespace klamm::broker::handlers
