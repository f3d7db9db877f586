// AssignReplicasToDirs: v0, on controllers
// * A broker reports the log directories that hold its replicas, where the metadata says otherwise (KIP-858)

#include "handlers/authorization.h"

namespace klamm::broker::handlers {
namespace {

struct AssignReplicasToDirs {
  using Request = protocol::AssignReplicasToDirsRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    context.broker.controller.assignReplicasToDirs(std::move(request), std::move(reply));
  }
};

}  // namespace

KLAMM_HANDLER(AssignReplicasToDirs)

}  // namespace klamm::broker::handlers
