#include "coordinator/transaction/transaction_shard.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/peer_text.h"

namespace klamm::broker::coordinator {
namespace {

using State = TransactionState;

constexpr std::size_t kIdsPerTurn = 2'000;
/// Delay before another attempt to write a record that no request waits for.
constexpr Millis kRetryDelay{250};
/// Ending a transaction can add tagged fields to its record. Without room for them, it could never be aborted.
constexpr std::size_t kBytesToEnd = 32;

[[nodiscard]] TimerKey timerOf(const std::string& id) { return {TimerKey::Kind::Transaction, id}; }

/// Saturates, because a record that another broker wrote may have any epoch.
[[nodiscard]] std::int16_t epochAfter(std::int16_t epoch) noexcept {
  return epoch == INT16_MAX ? epoch : static_cast<std::int16_t>(epoch + 1);
}

/// Returns true if the caller still has the producer id and epoch of the transaction that last ended, as a retry would.
[[nodiscard]] bool isRetriedEndTxn(const TransactionCaller& caller, const Transaction& current) {
  if (current.isTakenOver || (!current.isPrepared() && !current.isComplete())) return false;
  const ProducerIdentity& sent = caller.producer;
  if (!caller.isV2) return sent == current.producer;
  if (!current.isV2) return false;  // a v1 producer ended it, and that producer has fenced the caller
  if (sent.id == current.producer.id) return sent.epoch + 1 == current.producer.epoch;
  return sent.id >= 0 && sent == ProducerIdentity{current.previousProducerId, kLastProducerEpoch} &&
         current.producer.epoch == 0;
}

[[nodiscard]] bool isRetriedInit(const ProducerIdentity& sent, const Transaction& current) {
  if (current.isTakenOver) return false;
  const bool isRotated = sent.id == current.previousProducerId && sent.epoch >= kLastProducerEpoch;
  return sent.id >= 0 && (sent.id == current.producer.id || isRotated) && sent.epoch == current.previousEpoch;
}

/// Checks only what changes, because `from` may be any record that another broker wrote.
void checkTransition(const Transaction& from, const Transaction& to) {
  const ProducerIdentity& before = from.producer;
  const ProducerIdentity& after = to.producer;
  // Markers carry the producer id, so it changes only between transactions.
  const bool mayRotate = to.isComplete()
                             ? from.nextProducerId >= 0
                             : to.state == State::Empty && (before.id < 0 || before.epoch >= kLastProducerEpoch);
  KLAMM_CHECK((after.id == before.id && after.epoch >= before.epoch) || (mayRotate && after.epoch == 0));
  if (to.state == State::Ongoing) {
    KLAMM_CHECK(after == before && after.epoch <= kLastProducerEpoch);
    KLAMM_CHECK(to.partitions.size() >= from.partitions.size());
  } else if (to.isPrepared()) {
    KLAMM_CHECK(to.partitions.size() == from.partitions.size());  // each of them gets a marker
    // The new epoch fences the writes that are still in flight.
    KLAMM_CHECK(!to.isV2 || after.epoch == epochAfter(before.epoch));
  } else if (to.isComplete()) {
    KLAMM_CHECK(to.partitions.empty() && to.nextProducerId < 0);
  }
}

}  // namespace

TransactionConfig TransactionConfig::from(const config::BrokerConfig& config) {
  return {
      .maxTimeout = Millis(config.number("transaction.max.timeout.ms")),
      .timeoutCheckInterval = Millis(config.number("transaction.abort.timed.out.transaction.cleanup.interval.ms")),
      .idExpiration = Millis(config.number("transactional.id.expiration.ms")),
      .expirationCheckInterval = Millis(config.number("transaction.remove.expired.transaction.cleanup.interval.ms")),
      .commitTimeout = Millis(config.number("request.timeout.ms")),
      .loadChunkBytes = static_cast<std::size_t>(config.number("transaction.state.log.load.buffer.size"))};
}

const Transaction* TransactionShard::find(const std::string& id) const {
  const auto found = transactions_.find(id);
  return found == transactions_.end() ? nullptr : &found->second;
}

// --- requests --------------------------------------------------------------------------------------------------------

TransactionResponse TransactionShard::initProducer(const TransactionCaller& caller, std::int32_t timeoutMs, Moment now,
                                                   ShardResult& result) {
  const Transaction* current = find(caller.transactionalId);
  if (current == nullptr) {
    if (size() >= config_.maxIds) return {ErrorCode::CoordinatorNotAvailable};
    return bumpEpoch({caller.transactionalId}, {.timeoutMs = timeoutMs}, now, result);
  }
  if (current->isPrepared()) return {ErrorCode::ConcurrentTransactions};
  const bool isNew = caller.producer == ProducerIdentity();
  const bool isOwner = isNew || caller.producer == current->producer;
  if (current->state == State::Ongoing) {
    if (!isOwner) return {ErrorCode::ProducerFenced};
    Transaction next = *current;
    next.isTakenOver = isNew;
    const ErrorCode error = fence(caller.transactionalId, std::move(next), now, result);
    return {error == ErrorCode::None ? ErrorCode::ConcurrentTransactions : error};
  }
  if (!isOwner && !isRetriedInit(caller.producer, *current)) return {ErrorCode::ProducerFenced};
  Transaction next = *current;
  next.timeoutMs = timeoutMs;
  return bumpEpoch(caller, std::move(next), now, result);
}

TransactionResponse TransactionShard::bumpEpoch(const TransactionCaller& caller, Transaction next, Moment now,
                                                ShardResult& result) {
  if (!isRetriedInit(caller.producer, next)) {
    next.previousEpoch = caller.producer.epoch;
    if (next.producer.id >= 0 && next.producer.epoch < kLastProducerEpoch) {
      ++next.producer.epoch;
    } else if (const auto id = config_.newProducerId()) {
      next.previousProducerId = next.producer.id;
      next.producer = {.id = *id, .epoch = 0};
    } else {
      return {ErrorCode::CoordinatorLoadInProgress};
    }
  }
  next.startMillis = -1;
  store(caller.transactionalId, next, State::Empty, now, result);
  return {.producer = next.producer};
}

ErrorCode TransactionShard::checkWriter(const TransactionCaller& caller) const {
  const Transaction* current = find(caller.transactionalId);
  if (current == nullptr) return ErrorCode::InvalidProducerIdMapping;
  if (current->isPrepared()) return ErrorCode::ConcurrentTransactions;
  const bool isRotated = caller.producer.id >= 0 && caller.producer.id == current->previousProducerId;
  if (caller.producer.id != current->producer.id && !isRotated) return ErrorCode::InvalidProducerIdMapping;
  const bool isCurrent = caller.producer == current->producer && caller.producer.epoch <= kLastProducerEpoch;
  return isCurrent ? ErrorCode::None : ErrorCode::ProducerFenced;
}

TransactionResponse TransactionShard::verifyPartitions(const TransactionCaller& caller,
                                                       const PartitionSet& partitions) const {
  TransactionResponse response{checkWriter(caller)};
  if (response.error != ErrorCode::None) return response;
  const PartitionSet& added = find(caller.transactionalId)->partitions;
  for (const TopicPartition& partition : partitions)
    if (!added.contains(partition)) response.missing.insert(response.missing.end(), partition);
  return response;
}

TransactionResponse TransactionShard::addPartitions(const TransactionCaller& caller, const PartitionSet& partitions,
                                                    Moment now, ShardResult& result) {
  TransactionResponse verified = verifyPartitions(caller, partitions);
  if (verified.error != ErrorCode::None) return verified;
  const Transaction& current = *find(caller.transactionalId);
  if (current.state == State::Ongoing && verified.missing.empty()) return {};
  Transaction next = current;
  if (next.state != State::Ongoing) next.startMillis = now.wallMillis;
  next.partitions.merge(verified.missing);
  next.isV2 = caller.isV2;
  store(caller.transactionalId, std::move(next), State::Ongoing, now, result);
  result.reservedBytes = kBytesToEnd;
  return {};
}

TransactionResponse TransactionShard::endTransaction(const TransactionCaller& caller, bool isCommit, Moment now,
                                                     ShardResult& result) {
  const Transaction* current = find(caller.transactionalId);
  if (current != nullptr && isRetriedEndTxn(caller, *current)) {
    if (isCommit != current->isCommit()) return {ErrorCode::InvalidTxnState};
    if (current->isComplete()) return {.producer = current->producer};
  }
  if (const ErrorCode error = checkWriter(caller); error != ErrorCode::None) return {error};
  Transaction next = *current;
  if (next.state != State::Ongoing) {
    // A v2 producer may abort even if no transaction is ongoing, because it cannot know whether its writes have
    // arrived. The epoch bump fences any that are still in flight.
    if (isCommit || !caller.isV2) return {ErrorCode::InvalidTxnState};
    next.startMillis = now.wallMillis;
  }
  next.isV2 = caller.isV2;
  return prepare(caller.transactionalId, std::move(next), isCommit, now, result);
}

TransactionList TransactionShard::list(const Filter& filter, std::string& from) const {
  TransactionList page;
  auto next = transactions_.lower_bound(from);
  for (std::size_t count = 0; next != transactions_.end() && count < kIdsPerTurn; ++next, ++count) {
    const Transaction& transaction = next->second;
    if (filter(transaction))
      page.transactions.push_back(
          {next->first, Transaction{.producer = transaction.producer, .state = transaction.state}});
  }
  from = next == transactions_.end() ? std::string() : next->first;
  return page;
}

// --- transitions -----------------------------------------------------------------------------------------------------

ErrorCode TransactionShard::fence(const std::string& id, Transaction next, Moment now, ShardResult& result) {
  next.isV2 = next.isV2 || config_.featureLevel >= 2;
  if (!next.isV2) {  // prepare() raises the epoch in v2
    next.previousEpoch = -1;
    next.producer.epoch = epochAfter(next.producer.epoch);
  }
  return prepare(id, std::move(next), /*isCommit=*/false, now, result).error;
}

TransactionResponse TransactionShard::prepare(const std::string& id, Transaction next, bool isCommit, Moment now,
                                              ShardResult& result) {
  if (next.isV2 && next.producer.epoch >= kLastProducerEpoch) {
    next.nextProducerId = config_.newProducerId().value_or(-1);
    if (next.nextProducerId < 0) return {ErrorCode::CoordinatorLoadInProgress};
  }
  if (next.isV2) {
    next.previousEpoch = next.producer.epoch;
    next.producer.epoch = epochAfter(next.producer.epoch);
  }
  const ProducerIdentity successor = next.successor();
  store(id, std::move(next), isCommit ? State::PrepareCommit : State::PrepareAbort, now, result);
  result.effects.push_back({id, *result.records.back().value});
  return {.producer = successor};
}

TransactionShard::ShardResult TransactionShard::onMarkersWritten(const std::string& id, Moment now) {
  ShardResult result;
  const Transaction* current = find(id);
  if (current == nullptr || !current->isPrepared()) return result;
  Transaction next = *current;
  if (next.nextProducerId >= 0) next.previousProducerId = next.producer.id;
  next.producer = next.successor();
  next.nextProducerId = -1;
  next.partitions.clear();
  store(id, std::move(next), current->isCommit() ? State::CompleteCommit : State::CompleteAbort, now, result);
  return result;
}

void TransactionShard::store(const std::string& id, Transaction next, State state, Moment now, ShardResult& result) {
  kTransactionStates.move(next.state, state);
  if (const Transaction* current = find(id)) checkTransition(*current, next);
  next.updateMillis = now.wallMillis;
  if (state == State::Empty || state == State::Ongoing) next.isTakenOver = false;
  schedule(id, next, now);
  const std::int16_t version = config_.featureLevel > 0 || next.isV2 ? 1 : 0;
  result.records.push_back({.transactionalId = id, .value = std::move(next), .version = version});
  // If the write is rejected, the transaction is unchanged, and the timer retries it.
  result.ifRejected = [this, id](ShardResult&, Moment later) { timers_.schedule(timerOf(id), later.at + kRetryDelay); };
}

// --- time ------------------------------------------------------------------------------------------------------------

Millis TransactionShard::timeLeft(const Transaction& transaction, Moment now) const {
  const bool isOpen = transaction.state == State::Ongoing;
  const std::int64_t since = std::max<std::int64_t>(isOpen ? transaction.startMillis : transaction.updateMillis, 0);
  const Millis age(std::max<std::int64_t>(now.wallMillis - config_.ages.backdate(since), 0));
  return std::max((isOpen ? Millis(transaction.timeoutMs) : config_.idExpiration) - age, Millis(0));
}

void TransactionShard::schedule(const std::string& id, const Transaction& transaction, Moment now) {
  if (transaction.isPrepared()) {
    timers_.cancel(timerOf(id));
    return;
  }
  // Kafka checks for timeouts periodically. Round the deadline up to the same interval, so that a slightly late
  // producer sees the same behaviour on both brokers.
  const Duration interval =
      transaction.state == State::Ongoing ? config_.timeoutCheckInterval : config_.expirationCheckInterval;
  const TimePoint due = now.at + timeLeft(transaction, now);
  timers_.schedule(timerOf(id), due + interval - due.time_since_epoch() % interval);
}

void TransactionShard::resetTimers(Moment now, std::vector<TransactionRecord>& ending) {
  for (const auto& [id, transaction] : transactions_) {
    const bool isDue = timeLeft(transaction, now) == Millis(0);
    if (isDue || transaction.isPrepared()) ending.push_back({id, transaction});
    if (transaction.isPrepared()) continue;  // its timer would complete it without the markers
    schedule(id, transaction, now);
    if (isDue) timers_.schedule(timerOf(id), now.at);
  }
}

std::optional<TransactionShard::ShardResult> TransactionShard::onTimer(Moment now) {
  const auto timer = timers_.popDue(now.at);
  if (!timer) return std::nullopt;
  const std::string& id = timer->groupId;
  const Transaction* current = find(id);
  ShardResult result;
  if (current == nullptr) return result;
  if (current->isPrepared()) return onMarkersWritten(id, now);
  schedule(id, *current, now);  // in case nothing is stored
  if (timeLeft(*current, now) > Millis(0)) return result;
  if (current->state != State::Ongoing) {
    result.records.push_back({.transactionalId = id, .value = std::nullopt});
  } else {
    const ErrorCode error = fence(id, *current, now, result);
    if (error == ErrorCode::None)
      log_.info("aborting the transaction of '{}': it timed out after {} ms", shortened(id), current->timeoutMs);
  }
  result.ifRejected = [this, id](ShardResult&, Moment later) { schedule(id, *find(id), later); };
  return result;
}

// --- log -------------------------------------------------------------------------------------------------------------

void TransactionShard::replay(const TransactionRecord& record, std::int64_t) {
  if (record.value) {
    transactions_.insert_or_assign(record.transactionalId, *record.value);
  } else {
    transactions_.erase(record.transactionalId);
    timers_.cancel(timerOf(record.transactionalId));
  }
}

bool TransactionShard::onLoaded(Moment now, ShardResult& result) {
  auto next = transactions_.lower_bound(loadCursor_);
  for (std::size_t count = 0; next != transactions_.end() && count < kIdsPerTurn; ++next, ++count) {
    schedule(next->first, next->second, now);
    if (next->second.isPrepared()) result.effects.push_back({next->first, next->second});
  }
  loadCursor_ = next == transactions_.end() ? std::string() : next->first;
  return next == transactions_.end();
}

TransactionShard::ShardResult TransactionShard::unload(ErrorCode) {
  transactions_.clear();
  timers_.clear();
  loadCursor_.clear();
  return {};
}

}  // namespace klamm::broker::coordinator
