#include "replica/transaction_verifier.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/check.h"
#include "protocol/decode_limits.h"

namespace klamm::broker {
namespace {

using protocol::AddPartitionsToTxnResponse;

/// Bounds the appends that one response triggers without yielding to the loop.
constexpr std::size_t kWritesPerVerification = 200;
/// A write takes up to three entries: its partition's, its topic's and its transaction's.
constexpr std::size_t kWritesPerRequest = protocol::kMaxRequestEntries / 4;

[[nodiscard]] ErrorCode errorForWriter(ErrorCode error) noexcept {
  if (error == ErrorCode::ProducerFenced) return ErrorCode::InvalidProducerEpoch;
  // OperationNotAttempted means that the coordinator does not yet know another partition in the same request. Return a
  // retriable error.
  return error == ErrorCode::OperationNotAttempted ? ErrorCode::CoordinatorNotAvailable : error;
}

}  // namespace

TransactionVerifier::TransactionVerifier(Options options, ReplicaManager& replicas, TransactionPeers& peers,
                                         net::Loop& loop)
    : options_(std::move(options)), replicas_(replicas), peers_(peers), loop_(loop), dispatcher_(loop, [this] {
        dispatch();
      }) {}

bool TransactionVerifier::isOpen(const TopicPartition& topicPartition, std::int64_t producerId, std::int16_t epoch) {
  Partition* partition = replicas_.find(topicPartition);
  return partition != nullptr && partition->log().producers().hasOpenTransaction(producerId, epoch);
}

void TransactionVerifier::verify(const std::string& transactionalId, const Writer& writer,
                                 const TopicPartition& topicPartition, std::int32_t sequence, Done done) {
  Partition* partition = replicas_.find(topicPartition);
  if (partition == nullptr) {
    done(replicas_.whyMissing(topicPartition), 0);
    return;
  }
  if (!partition->isLeader() || isClosed_) {
    done(ErrorCode::NotLeaderOrFollower, 0);
    return;
  }
  if (isOpen(topicPartition, writer.producerId, writer.producerEpoch)) {
    done(ErrorCode::None, 0);
    return;
  }
  const std::uint64_t newGuard = nextGuard_++;
  const std::uint64_t guard = partition->log().producers().beginVerification(
      writer.producerId,
      {.guard = newGuard, .epoch = writer.producerEpoch, .lowestSequence = sequence, .isV2 = writer.isV2});
  if (!writer.isV2 && !options_.verifiesV1()) {
    done(ErrorCode::None, guard);
    return;
  }
  std::list<PendingVerification>& queue = waiting_[transactionalId];
  if (queue.empty() || queue.back().writer != writer || queue.back().writes.size() >= kWritesPerVerification)
    queue.push_back({.writer = writer, .writes = {}, .retryUntil = loop_.now() + options_.retryFor});
  queue.back().writes.push_back({topicPartition, guard, std::move(done)});
  dispatcher_.post();
}

void TransactionVerifier::dispatch() {
  std::map<std::int32_t, PendingVerifications> ready;
  std::map<std::int32_t, std::size_t> writeCounts;
  const TimePoint now = loop_.now();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto current = next++;
    auto& [id, queue] = *current;
    if (queue.front().notBefore > now) {
      dispatcher_.runBy(queue.front().notBefore);
      continue;
    }
    const std::int32_t coordinator = peers_.coordinatorOf(id);
    if (busy_.contains(coordinator) || writeCounts[coordinator] >= kWritesPerRequest) continue;
    writeCounts[coordinator] += queue.front().writes.size();
    ready[coordinator].emplace(id, std::move(queue.front()));
    queue.pop_front();
    if (queue.empty()) waiting_.erase(current);
  }
  for (auto& [coordinator, verifications] : ready) send(coordinator, std::move(verifications));
}

void TransactionVerifier::send(std::int32_t coordinator, PendingVerifications verifications) {
  KLAMM_CHECK(!busy_.contains(coordinator));
  protocol::AddPartitionsToTxnRequest request;
  for (const auto& [id, verification] : verifications) {
    auto& transaction = request.transactions.emplace_back();
    transaction.transactionalId = id;
    transaction.producerId = verification.writer.producerId;
    transaction.producerEpoch = verification.writer.producerEpoch;
    transaction.verifyOnly = !verification.writer.isV2;
    for (const Write& write : verification.writes) {
      if (transaction.topics.empty() || transaction.topics.back().name != write.partition.topic)
        transaction.topics.emplace_back().name = write.partition.topic;
      transaction.topics.back().partitions.push_back(write.partition.partition);
    }
  }
  if (coordinator != options_.brokerId) busy_.insert(coordinator);
  const auto sent = std::make_shared<PendingVerifications>(std::move(verifications));
  peers_.send(coordinator, std::move(request),
              [this, coordinator, sent](const Result<AddPartitionsToTxnResponse>& response) {
                busy_.erase(coordinator);
                if (response) {
                  for (const auto& result : response->resultsByTransaction)
                    if (auto found = sent->extract(result.transactionalId)) complete(std::move(found.mapped()), result);
                }
                for (auto& [id, remaining] : *sent) failAll(remaining, ErrorCode::CoordinatorNotAvailable);
                if (!waiting_.empty()) dispatcher_.post();
              });
}

void TransactionVerifier::complete(PendingVerification verification,
                                   const AddPartitionsToTxnResponse::AddPartitionsToTxnResult& result) {
  std::map<TopicPartition, ErrorCode> errors;
  for (const auto& topic : result.topicResults)
    for (const auto& partition : topic.resultsByPartition)
      errors[{topic.name, partition.partitionIndex}] = partition.partitionErrorCode;
  const bool isEarly = !errors.empty() && errors.begin()->second == ErrorCode::ConcurrentTransactions;
  if (isEarly && verification.writer.isV2 && loop_.now() < verification.retryUntil && !isClosed_) {
    verification.notBefore = loop_.now() + verification.backoff;
    verification.backoff = std::min<Duration>(2 * verification.backoff, options_.maxBackoff);
    waiting_[result.transactionalId].push_front(std::move(verification));
    return;
  }
  for (Write& write : verification.writes) {
    const auto found = errors.find(write.partition);
    write.done(found == errors.end() ? ErrorCode::CoordinatorNotAvailable : errorForWriter(found->second), write.guard);
  }
}

void TransactionVerifier::failAll(PendingVerification& verification, ErrorCode error) {
  for (Write& write : verification.writes) write.done(error, 0);
}

void TransactionVerifier::close() {
  isClosed_ = true;
  dispatcher_.cancelTimer();
  for (auto& [id, queue] : std::exchange(waiting_, {}))
    for (PendingVerification& verification : queue) failAll(verification, ErrorCode::NotLeaderOrFollower);
}

}  // namespace klamm::broker
