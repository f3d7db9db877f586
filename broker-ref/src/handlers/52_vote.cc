// Vote: v0-2, on controllers
// * A candidate for the metadata quorum's next epoch requests this voter's vote
// Version notes:
// * v2: pre-votes, which change nothing (KIP-996)

#include "handlers/quorum_request.h"

namespace klamm::broker::handlers {
namespace {

struct Vote {
  using Request = protocol::VoteRequest;
  static void handle(Context& context, const Request& request, Reply<Request::Response> reply) {
    serveQuorum(context, request, std::move(reply), [](const raft::VoteResponse& r) { return raft::toWire(r); });
  }
};

}  // namespace

KLAMM_HANDLER(Vote)

}  // namespace klamm::broker::handlers
