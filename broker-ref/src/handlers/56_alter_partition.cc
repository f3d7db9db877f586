// AlterPartition: v2-3, on controllers
// * A partition's leader proposes its in-sync replicas
// Version notes:
// * v3: each replica carries the broker epoch of its last fetch (KIP-903)

#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct AlterPartition {
  using Request = protocol::AlterPartitionRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    context.broker.controller.alterPartition(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(AlterPartition)

}  // namespace klamm::broker::handlers
