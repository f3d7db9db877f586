// ShareAcknowledge: v1-2
// * Accepts, releases or rejects records in an open session, and responds once that is stored. Epoch -1 ends the
// session
// * A partition applies all of its acknowledgements or none
// Version notes:
// * v2: renewals (KIP-1222), and the lock duration

#include "protocol/79_share_acknowledge.h"

#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct ShareAcknowledge {
  using Request = protocol::ShareAcknowledgeRequest;
  using Response = Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    protocol::ShareFetchRequest fetch{.groupId = request.groupId,
                                      .memberId = request.memberId,
                                      .shareSessionEpoch = request.shareSessionEpoch,
                                      .maxBytes = 0,
                                      .isRenewAck = request.isRenewAck};
    for (auto& topic : request.topics) {
      fetch.topics.emplace_back().topicId = topic.topicId;
      for (auto& partition : topic.partitions) {
        auto& copy = fetch.topics.back().partitions.emplace_back();
        copy.partitionIndex = partition.partitionIndex;
        for (auto& batch : partition.acknowledgementBatches)
          copy.acknowledgementBatches.push_back(
              {batch.firstOffset, batch.lastOffset, std::move(batch.acknowledgeTypes)});
        co_yield {};
      }
    }
    serveShareSession(context, std::move(fetch), std::move(reply), &translate);
  }

  static Response translate(const Context&, const protocol::ShareFetchResponse& fetched) {
    Response response{.errorCode = fetched.errorCode, .acquisitionLockTimeoutMs = fetched.acquisitionLockTimeoutMs};
    for (const auto& topic : fetched.responses) {
      response.responses.push_back({topic.topicId});
      for (const auto& one : topic.partitions)
        response.responses.back().partitions.push_back(
            {one.partitionIndex, one.acknowledgeErrorCode, one.acknowledgeErrorMessage});
    }
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(ShareAcknowledge)

}  // namespace klamm::broker::handlers
