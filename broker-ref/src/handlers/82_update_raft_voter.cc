// UpdateRaftVoter: v0, on controllers
// * A voter reports its listeners to the leader. With static voters there is nothing to write: UnsupportedVersion

#include "protocol/82_update_raft_voter.h"

#include "handlers/forward.h"
#include "raft/raft_driver.h"

namespace klamm::broker::handlers {
namespace {

struct UpdateRaftVoter {
  using Request = protocol::UpdateRaftVoterRequest;
  static void handle(Context& context, Request request, Reply<Request::Response> reply) {
    if (rejectsUnless(Operation::ClusterAction, context, reply)) return;
    auto respond = [context, reply = std::move(reply)](Request::Response response) mutable {
      if (response.errorCode == ErrorCode::NotController) response.errorCode = ErrorCode::NotLeaderOrFollower;
      const raft::Leadership known = context.broker.raft.leadership();
      response.currentLeader = {known.leaderId, known.epoch};
      if (const auto* address = context.broker.raft.addressOf(known.leaderId, context.request.listener))
        response.currentLeader = {
            .leaderId = known.leaderId, .leaderEpoch = known.epoch, .host = address->host, .port = address->port};
      reply(std::move(response));
    };
    Request::Response rejected;
    rejected.errorCode = checkClusterId(context, request);
    if (rejected.errorCode != ErrorCode::None) {
      respond(std::move(rejected));
      return;
    }
    context.broker.controller.updateRaftVoter(std::move(request), std::move(respond));
  }
};

}  // namespace

KLAMM_HANDLER(UpdateRaftVoter)

}  // namespace klamm::broker::handlers
