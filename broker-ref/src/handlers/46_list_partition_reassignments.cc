// ListPartitionReassignments: v0
// * Lists the reassignments in progress, for the given partitions or for all partitions
// * The controller responds, because a broker with stale metadata would report a new reassignment as finished

#include "handlers/cluster_view.h"

namespace klamm::broker::handlers {
namespace {

struct ListPartitionReassignments {
  using Request = protocol::ListPartitionReassignmentsRequest;
  using Response = Request::Response;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    if (rejectsUnless(Operation::Describe, context, reply)) return;
    context.broker.controller.listPartitionReassignments(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(ListPartitionReassignments)

}  // namespace klamm::broker::handlers
