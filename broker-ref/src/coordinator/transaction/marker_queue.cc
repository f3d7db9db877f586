#include "coordinator/transaction/marker_queue.h"

#include <algorithm>
#include <utility>

namespace klamm::broker::coordinator {
namespace {

constexpr Millis kMaxBackoff{250};
constexpr int kFailuresPerWarning = 100;
/// Each completion writes a record, so a long list yields to the loop.
constexpr std::size_t kCompletionsPerTurn = 200;

}  // namespace

MarkerQueue::MarkerQueue(std::int32_t brokerId, TransactionPeers& peers, net::Loop& loop, Log log)
    : brokerId_(brokerId), peers_(peers), loop_(loop), log_(std::move(log)), dispatcher_(loop, [this] {
        dispatch();
      }) {}

void MarkerQueue::add(Order order) {
  pending_.emplace(nextOrder_++, Pending{std::move(order)});
  dispatcher_.post();
}

void MarkerQueue::wake() {
  for (auto& [number, pending] : pending_) pending.notBefore = {};
  if (!pending_.empty()) dispatcher_.post();
}

void MarkerQueue::close() {
  pending_.clear();
  dispatcher_.cancelTimer();
}

void MarkerQueue::dispatch() {
  std::map<std::int32_t, MarkerRequest> parcels;
  std::vector<Order> finished;
  const TimePoint now = loop_.now();
  for (auto next = pending_.begin(); next != pending_.end() && finished.size() < kCompletionsPerTurn;) {
    const auto place = next++;
    Pending& pending = place->second;
    const std::optional<std::int32_t> epoch = pending.order.coordinatorEpoch();
    if (pending.notBefore > now)
      dispatcher_.runBy(pending.notBefore);
    else if (epoch)
      route(place->first, pending, *epoch, parcels);
    if (epoch && (pending.inFlight > 0 || !pending.order.transaction.partitions.empty())) continue;
    finished.push_back(std::move(pending.order));
    pending_.erase(place);
  }
  if (finished.size() == kCompletionsPerTurn) dispatcher_.post();
  for (auto& [broker, parcel] : parcels) send(broker, std::move(parcel));
  for (const Order& order : finished)
    if (order.coordinatorEpoch()) order.written();
}

void MarkerQueue::route(std::uint64_t number, Pending& pending, std::int32_t coordinatorEpoch,
                        std::map<std::int32_t, MarkerRequest>& parcels) {
  Transaction& transaction = pending.order.transaction;
  std::erase_if(transaction.partitions, [&](const TopicPartition& partition) {
    const std::optional<std::int32_t> leader = peers_.leaderOf(partition);
    if (!leader) return true;  // its topic was deleted
    if (*leader < 0 || busy_.contains(*leader)) return false;
    MarkerRequest& parcel = parcels[*leader];
    const auto [sent, isFirst] = parcel.byProducer.try_emplace(transaction.producer.id, SentMarker{number});
    if (isFirst) {
      ++pending.inFlight;
      auto& marker = parcel.request.markers.emplace_back();
      marker.producerId = transaction.producer.id;
      marker.producerEpoch = transaction.producer.epoch;
      marker.transactionResult = transaction.isCommit();
      marker.coordinatorEpoch = coordinatorEpoch;
      marker.transactionVersion = transaction.isV2 ? 2 : 0;
    }
    auto& topics = parcel.request.markers.back().topics;
    if (topics.empty() || topics.back().name != partition.topic) topics.emplace_back().name = partition.topic;
    topics.back().partitionIndexes.push_back(partition.partition);
    sent->second.partitions.insert(partition);
    return true;
  });
}

void MarkerQueue::send(std::int32_t broker, MarkerRequest parcel) {
  if (broker != brokerId_) busy_.insert(broker);
  auto settle = [this, broker, sent = std::move(parcel.byProducer)](
                    const Result<protocol::WriteTxnMarkersResponse>& response) mutable {
    busy_.erase(broker);
    if (response) removeWritten(sent, *response);
    for (auto& [producer, rest] : sent) requeue(rest);
    dispatcher_.post();
  };
  peers_.send(broker, std::move(parcel.request), std::move(settle));
}

void MarkerQueue::removeWritten(std::map<std::int64_t, SentMarker>& sent,
                                const protocol::WriteTxnMarkersResponse& response) {
  for (const auto& marker : response.markers) {
    const auto found = sent.find(marker.producerId);
    if (found == sent.end()) continue;
    for (const auto& topic : marker.topics) {
      for (const auto& partition : topic.partitions) {
        // The partition has seen a newer producer epoch, so a retry cannot succeed.
        const bool isObsolete = partition.errorCode == ErrorCode::InvalidProducerEpoch;
        if (isObsolete)
          log_.warn("{}-{} rejected a marker of producer {} as outdated", topic.name, partition.partitionIndex,
                    marker.producerId);
        if (isObsolete || partition.errorCode == ErrorCode::None)
          found->second.partitions.erase({topic.name, partition.partitionIndex});
        else
          found->second.error = partition.errorCode;
      }
    }
  }
}

void MarkerQueue::requeue(SentMarker& sent) {
  const auto found = pending_.find(sent.order);
  if (found == pending_.end()) return;
  Pending& pending = found->second;
  --pending.inFlight;
  if (sent.partitions.empty()) return;
  if (++pending.failures % kFailuresPerWarning == 0)
    log_.warn("cannot end the transaction of producer {} in {}: {} (still retrying)",
              pending.order.transaction.producer.id, sent.partitions.begin()->toString(), errorSentence(sent.error));
  pending.order.transaction.partitions.merge(sent.partitions);
  pending.backoff = std::min(2 * pending.backoff, kMaxBackoff);
  pending.notBefore = loop_.now() + pending.backoff;
}

}  // namespace klamm::broker::coordinator
