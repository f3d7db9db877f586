// WriteTxnMarkers: v1-2
// * Appends a commit or abort marker to each partition, and responds when the in-sync replicas have them
// * Sent by coordinators, and by administrators who abort a hanging transaction
// Version notes:
// * v2: the transaction version. A v2 marker must raise the producer's epoch (KIP-1228)

#include "protocol/27_write_txn_markers.h"

#include "handlers/destroy_on_worker.h"
#include "handlers/transaction_request.h"
#include "replica/replica_manager.h"

namespace klamm::broker::handlers {
namespace {

using protocol::WriteTxnMarkersRequest;
using protocol::WriteTxnMarkersResponse;

struct WriteTxnMarkers {
  using Request = protocol::WriteTxnMarkersRequest;
  using Response = protocol::WriteTxnMarkersResponse;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    serveLocally(context, std::move(request), std::move(reply));
  }

  static Steps appendAll(Context context, Request request, std::shared_ptr<PendingResponse<Response>> pending) {
    const bool isAllowed =
        holdsOnCluster(context, Operation::Alter) || allowsOnCluster(context, Operation::ClusterAction);
    for (const auto& marker : request.markers) {
      auto& result = pending->response.markers.emplace_back();
      result.producerId = marker.producerId;
      const ErrorCode error = isAllowed ? validate(marker) : ErrorCode::ClusterAuthorizationFailed;
      for (const auto& topic : marker.topics) {
        auto& out = result.topics.emplace_back();
        out.name = topic.name;
        for (const std::int32_t index : topic.partitionIndexes) {
          out.partitions.emplace_back().partitionIndex = index;
          out.partitions.back().errorCode = error;
          if (error == ErrorCode::None) append(context.broker, marker, {topic.name, index}, pending);
          co_yield {};
        }
        co_yield {};
      }
      co_yield {};
    }
    pending->finishOne();
    destroyOnWorker(context.broker.compute, request, request.markers);
  }

  /// The partition compares both epochs with those that it has seen.
  [[nodiscard]] static ErrorCode validate(const Request::WritableTxnMarker& marker) {
    if (marker.producerId < 0 || marker.producerEpoch < 0) return ErrorCode::InvalidRequest;
    return marker.coordinatorEpoch < -1 ? ErrorCode::TransactionCoordinatorFenced : ErrorCode::None;
  }

  /// Reports the outcome in the response's last partition.
  static void append(BrokerContext& broker, const Request::WritableTxnMarker& wanted, const TopicPartition& partition,
                     const std::shared_ptr<PendingResponse<Response>>& pending) {
    const auto& markers = pending->response.markers;
    const auto& topics = markers.back().topics;
    ++pending->unfinished;
    const auto done = [pending = pending, m = markers.size() - 1, t = topics.size() - 1,
                       p = topics.back().partitions.size() - 1](const log::AppendResult& result) {
      pending->response.markers[m].topics[t].partitions[p].errorCode = result.error.code();
      pending->finishOne();
    };
    const log::TransactionMarker marker{.producerId = wanted.producerId,
                                        .producerEpoch = wanted.producerEpoch,
                                        .isCommit = wanted.transactionResult,
                                        .coordinatorEpoch = wanted.coordinatorEpoch};
    const AppendParams params{.timeout = Millis(broker.config.number("request.timeout.ms")),
                              .origin = log::AppendOrigin::Coordinator,
                              .isV2Marker = wanted.transactionVersion >= 2};
    broker.replicas.append(partition, marker.toBatch(broker.clock.wallMillis()), params, done);
  }
};

}  // namespace

void serveLocally(const Context& context, WriteTxnMarkersRequest request,
                  coordinator::Respond<WriteTxnMarkersResponse> respond) {
  context.broker.slicer.run(WriteTxnMarkers::appendAll(
      context, std::move(request), PendingResponse<WriteTxnMarkersResponse>::make(std::move(respond))));
}

KLAMM_HANDLER(WriteTxnMarkers)

}  // namespace klamm::broker::handlers
