#include "coordinator/transaction/marker_queue.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "protocol/decode_limits.h"

namespace klamm::broker::coordinator {
namespace {

constexpr Millis kMaxBackoff{250};
constexpr int kFailuresPerWarning = 100;
/// Each completion writes a record, so a long list yields to the loop.
constexpr std::size_t kCompletionsPerTurn = 200;
/// A partition takes up to three entries: its own, its topic's and its marker's.
constexpr std::size_t kPartitionsPerMarkerRequest = protocol::kMaxRequestEntries / 4;

}  // namespace

MarkerQueue::MarkerQueue(std::int32_t brokerId, TransactionPeers& peers, net::Loop& loop, Log log)
    : brokerId_(brokerId), peers_(peers), loop_(loop), log_(std::move(log)), dispatcher_(loop, [this] {
        dispatch();
      }) {}

void MarkerQueue::add(Job job) {
  KLAMM_CHECK(job.transaction.isPrepared());
  const std::uint64_t jobId = nextJobId_++;
  pending_.emplace(jobId, PendingJob{std::move(job)});
  dispatcher_.post();
}

void MarkerQueue::wake() {
  for (auto& [jobId, pending] : pending_) pending.notBefore = {};
  if (!pending_.empty()) dispatcher_.post();
}

void MarkerQueue::close() {
  pending_.clear();
  dispatcher_.cancelTimer();
}

void MarkerQueue::dispatch() {
  std::map<std::int32_t, MarkerRequest> requests;
  std::vector<Job> finished;
  const TimePoint now = loop_.now();
  for (auto next = pending_.begin(); next != pending_.end() && finished.size() < kCompletionsPerTurn;) {
    const auto entry = next++;
    PendingJob& pending = entry->second;
    const std::optional<std::int32_t> epoch = pending.job.coordinatorEpoch();
    if (pending.notBefore > now)
      dispatcher_.runBy(pending.notBefore);
    else if (epoch)
      route(entry->first, pending, *epoch, requests);
    if (epoch && (pending.inFlight > 0 || !pending.job.transaction.partitions.empty())) continue;
    finished.push_back(std::move(pending.job));
    pending_.erase(entry);
  }
  if (finished.size() == kCompletionsPerTurn) dispatcher_.post();
  for (auto& [broker, outgoing] : requests) send(broker, std::move(outgoing));
  for (const Job& job : finished)
    if (job.coordinatorEpoch()) job.onWritten();
}

void MarkerQueue::route(std::uint64_t jobId, PendingJob& pending, std::int32_t coordinatorEpoch,
                        std::map<std::int32_t, MarkerRequest>& requests) {
  Transaction& transaction = pending.job.transaction;
  std::erase_if(transaction.partitions, [&](const TopicPartition& partition) {
    const std::optional<std::int32_t> leader = peers_.leaderOf(partition);
    if (!leader) return true;  // its topic was deleted
    if (*leader < 0 || busy_.contains(*leader)) return false;
    MarkerRequest& outgoing = requests[*leader];
    if (outgoing.partitionCount == kPartitionsPerMarkerRequest) return false;  // the response dispatches the rest
    ++outgoing.partitionCount;
    const auto [sent, isFirst] = outgoing.byProducer.try_emplace(transaction.producer.id, SentMarker{jobId});
    if (isFirst) {
      ++pending.inFlight;
      auto& marker = outgoing.request.markers.emplace_back();
      marker.producerId = transaction.producer.id;
      marker.producerEpoch = transaction.producer.epoch;
      marker.transactionResult = transaction.isCommit();
      marker.coordinatorEpoch = coordinatorEpoch;
      marker.transactionVersion = transaction.isV2 ? 2 : 0;
    }
    auto& topics = outgoing.request.markers.back().topics;
    if (topics.empty() || topics.back().name != partition.topic) topics.push_back({.name = partition.topic});
    topics.back().partitionIndexes.push_back(partition.partition);
    sent->second.partitions.insert(partition);
    return true;
  });
}

void MarkerQueue::send(std::int32_t broker, MarkerRequest outgoing) {
  if (broker != brokerId_) busy_.insert(broker);
  auto onResponse = [this, broker, sent = std::move(outgoing.byProducer)](
                        const Result<protocol::WriteTxnMarkersResponse>& response) mutable {
    busy_.erase(broker);
    if (response) removeWritten(sent, *response);
    for (auto& [producer, marker] : sent) requeue(marker);
    dispatcher_.post();
  };
  peers_.send(broker, std::move(outgoing.request), std::move(onResponse));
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
  const auto found = pending_.find(sent.jobId);
  if (found == pending_.end()) return;
  PendingJob& pending = found->second;
  KLAMM_CHECK(pending.inFlight > 0);
  --pending.inFlight;
  if (sent.partitions.empty()) return;
  ++pending.failures;
  if (pending.failures % kFailuresPerWarning == 0)
    log_.warn("cannot end the transaction of producer {} in {}: {} (still retrying)",
              pending.job.transaction.producer.id, sent.partitions.begin()->toString(), errorSentence(sent.error));
  pending.job.transaction.partitions.merge(sent.partitions);
  pending.backoff = std::min(2 * pending.backoff, kMaxBackoff);
  pending.notBefore = loop_.now() + pending.backoff;
}

}  // namespace klamm::broker::coordinator
