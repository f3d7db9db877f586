// FetchSnapshot: v0-1, on controllers
// * Returns a chunk of a snapshot, for a replica whose next metadata record has been deleted here

#include <algorithm>

#include "handlers/quorum_request.h"

namespace klamm::broker::handlers {
namespace {

struct FetchSnapshot {
  using Request = protocol::FetchSnapshotRequest;
  static void handle(Context& context, const Request& request, Reply<Request::Response> reply) {
    if (isRejected(context, request, reply)) return;
    const auto maxBytes = static_cast<std::size_t>(std::clamp(request.maxBytes, 0, raft::kFetchMaxBytes));
    const raft::SnapshotRequest requested = *raft::fromWire(request);
    const auto toWire = [requested](const auto& response) { return raft::toWire(requested, response); };
    context.broker.raft.serve(requested, maxBytes, respondWith(context, std::move(reply), 1, toWire));
  }
};

}  // namespace

KLAMM_HANDLER(FetchSnapshot)

}  // namespace klamm::broker::handlers
