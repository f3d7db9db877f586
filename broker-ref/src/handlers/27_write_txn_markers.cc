// WriteTxnMarkers: v1-2
// * Appends a commit or abort marker to each partition, and responds when the in-sync replicas have them
// * Sent by coordinators, and by administrators who abort a hanging transaction
// Version notes:
// * v2: the transaction version. A v2 marker must raise the producer's epoch (KIP-1228)

#include "protocol/27_write_txn_markers.h"

#include "handlers/destroy_on_worker.h"
#include "handlers/transaction_request.h"
#include "replica/replica_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using protocol::WriteTxnMarkersRequest;
using protocol::WriteTxnMarkersResponse;

/// Short, because the coordinator's other markers for this broker wait for the response.
constexpr Millis kReplicationTimeout{2'000};

/// Appends one marker per step.
class Marking {
 public:
  Marking(const Context& context, WriteTxnMarkersRequest request, coordinator::Respond<WriteTxnMarkersResponse> respond)
      : broker_(context.broker),
        request_(std::move(request)),
        collected_(Collected<WriteTxnMarkersResponse>::make(std::move(respond))),
        isAllowed_(isFromBroker(context) ||
                   context.request.allows(server::Operation::Alter, server::ResourceType::Cluster, "kafka-cluster")) {}

  bool operator()() {
    if (next_ == request_.markers.size()) {
      collected_->finishOne();
      destroyOnWorker(broker_.compute, request_, request_.markers);
      return false;
    }
    const auto& marker = request_.markers[next_];
    auto& results = collected_->response.markers;
    if (results.size() == next_) results.emplace_back().producerId = marker.producerId;
    const bool more = cursor_.step(
        marker.topics, &WriteTxnMarkersRequest::WritableTxnMarkerTopic::partitionIndexes,
        [&](const auto& topic) { results.back().topics.emplace_back().name = topic.name; },
        [&](const auto& topic, std::int32_t index) { append(marker, {topic.name, index}); });
    if (!more) {
      ++next_;
      cursor_ = {};
    }
    return true;
  }

 private:
  void append(const WriteTxnMarkersRequest::WritableTxnMarker& wanted, const TopicPartition& partition) {
    auto& topics = collected_->response.markers.back().topics;
    auto& partitions = topics.back().partitions;
    partitions.emplace_back().partitionIndex = partition.partition;
    ++collected_->open;
    const auto done = [collected = collected_, m = next_, t = topics.size() - 1,
                       p = partitions.size() - 1](const log::AppendResult& result) {
      collected->response.markers[m].topics[t].partitions[p].errorCode = result.error.code();
      collected->finishOne();
    };
    if (!isAllowed_) return done({Error(ErrorCode::ClusterAuthorizationFailed)});
    if (wanted.producerId < 0 || wanted.producerEpoch < 0) return done({Error(ErrorCode::InvalidRequest)});
    const log::TransactionMarker marker{wanted.producerId, wanted.producerEpoch, wanted.transactionResult,
                                        wanted.coordinatorEpoch};
    const AppendParams params{.timeout = kReplicationTimeout,
                              .origin = log::AppendOrigin::Coordinator,
                              .isV2Marker = wanted.transactionVersion >= 2};
    broker_.replicas.append(partition, marker.toBatch(broker_.clock.wallMillis()), params, done);
  }

  BrokerContext& broker_;
  WriteTxnMarkersRequest request_;
  std::shared_ptr<Collected<WriteTxnMarkersResponse>> collected_;
  bool isAllowed_;
  std::size_t next_ = 0;
  TopicCursor cursor_;
};

struct WriteTxnMarkers {
  using Request = protocol::WriteTxnMarkersRequest;

  static void handle(Context& context, WriteTxnMarkersRequest request, Reply<WriteTxnMarkersResponse> reply) {
    serveLocally(context, std::move(request), std::move(reply));
  }
};

}  // namespace

void serveLocally(const Context& context, WriteTxnMarkersRequest request,
                  coordinator::Respond<WriteTxnMarkersResponse> respond) {
  context.broker.slices.run(Marking(context, std::move(request), std::move(respond)));
}

KLAMM_HANDLER(WriteTxnMarkers)

}  // namespace klamm::broker::handlers
