// ShareAcknowledge: v1-2
// * Accepts, releases or rejects records in an open session, and responds once that is stored
// * Epoch -1 ends the session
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
  using FetchRequest = protocol::ShareFetchRequest;

  /// Serves the request as a ShareFetch that wants no records.
  static Steps handle(Context context, Request request, Reply<Response> reply) {
    FetchRequest fetch{.groupId = request.groupId,
                       .memberId = request.memberId,
                       .shareSessionEpoch = request.shareSessionEpoch,
                       .maxBytes = 0,
                       .isRenewAck = request.isRenewAck};
    for (Request::AcknowledgeTopic& topic : request.topics) {
      fetch.topics.push_back({.topicId = topic.topicId});
      for (Request::AcknowledgePartition& partition : topic.partitions) {
        fetch.topics.back().partitions.push_back(toFetchPartition(std::move(partition)));
        co_yield {};
      }
    }
    serveShareSession(context, std::move(fetch), std::move(reply), &fromFetchResponse);
  }

  static FetchRequest::FetchPartition toFetchPartition(Request::AcknowledgePartition partition) {
    FetchRequest::FetchPartition converted{.partitionIndex = partition.partitionIndex};
    for (Request::AcknowledgementBatch& batch : partition.acknowledgementBatches) {
      converted.acknowledgementBatches.push_back({.firstOffset = batch.firstOffset,
                                                  .lastOffset = batch.lastOffset,
                                                  .acknowledgeTypes = std::move(batch.acknowledgeTypes)});
    }
    return converted;
  }

  static Response fromFetchResponse(const Context&, const protocol::ShareFetchResponse& fetched) {
    Response response{.errorCode = fetched.errorCode, .acquisitionLockTimeoutMs = fetched.acquisitionLockTimeoutMs};
    for (const auto& topic : fetched.responses) {
      response.responses.push_back({.topicId = topic.topicId});
      for (const auto& partition : topic.partitions) {
        response.responses.back().partitions.push_back({.partitionIndex = partition.partitionIndex,
                                                        .errorCode = partition.acknowledgeErrorCode,
                                                        .errorMessage = partition.acknowledgeErrorMessage});
      }
    }
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(ShareAcknowledge)

}  // namespace klamm::broker::handlers
