// AlterPartitionReassignments: v0-1
// * Moves a partition to the given replicas; null cancels its reassignment
// * A top-level error is repeated for each partition; otherwise Java's client reports a malformed response
// Version notes:
// * v1: the request may forbid a change of the replication factor (KIP-860)

#include "handlers/forward.h"

namespace klamm::broker::handlers {
namespace {

struct AlterPartitionReassignments {
  using Request = protocol::AlterPartitionReassignmentsRequest;
  using Response = Request::Response;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    auto respond = [reply = std::move(reply), requested = request.topics](Response response) mutable {
      if (response.errorCode != ErrorCode::None) rejectEach(requested, response);
      reply(std::move(response));
    };
    const ErrorCode error = checkClusterChange(context, request);
    if (error != ErrorCode::None) {
      respond({.errorCode = error, .errorMessage = std::string(errorSentence(error))});
      return;
    }
    context.broker.controller.alterPartitionReassignments(std::move(request), std::move(respond));
  }

  static void rejectEach(const std::vector<Request::ReassignableTopic>& topics, Response& response) {
    response.responses.clear();
    for (const auto& topic : topics) {
      response.responses.push_back({topic.name});
      for (const auto& partition : topic.partitions)
        response.responses.back().partitions.push_back({partition.partitionIndex, response.errorCode, std::nullopt});
    }
  }
};

}  // namespace

KLAMM_HANDLER(AlterPartitionReassignments)

}  // namespace klamm::broker::handlers
