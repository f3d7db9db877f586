#include "coordinator/transaction/transaction_records.h"

#include "base/format.h"
#include "protocol/records/transaction_log_key.h"
#include "protocol/records/transaction_log_value.h"
#include "protocol/stored_record.h"

namespace klamm::broker::coordinator {

using protocol::TransactionLogKey;
using protocol::TransactionLogValue;

Result<EncodedRecord> serialize(const TransactionRecord& record) {
  TransactionLogKey key;
  key.transactionalId = record.transactionalId;
  EncodedRecord stored;
  KLAMM_TRY_ASSIGN(stored.key, protocol::encodeKey(key));
  if (!record.value) return stored;
  const Transaction& from = *record.value;
  TransactionLogValue value;
  value.producerId = from.producer.id;
  value.producerEpoch = from.producer.epoch;
  value.transactionTimeoutMs = from.timeoutMs;
  value.transactionStatus = static_cast<std::int8_t>(from.state);
  value.transactionLastUpdateTimestampMs = from.updateMillis;
  value.transactionStartTimestampMs = from.startMillis;
  if (record.version > 0) {
    value.previousProducerId = from.previousProducerId;
    value.nextProducerId = from.nextProducerId;
    value.clientTransactionVersion = from.isV2 ? 2 : 0;
  }
  auto& topics = value.transactionPartitions.emplace();
  for (const TopicPartition& partition : from.partitions) {
    if (topics.empty() || topics.back().topic != partition.topic) topics.push_back({.topic = partition.topic});
    topics.back().partitionIds.push_back(partition.partition);
  }
  if (from.state == TransactionState::Empty) value.transactionPartitions.reset();
  KLAMM_TRY_ASSIGN(stored.value, protocol::encodeVersioned(value, record.version));
  return stored;
}

std::size_t minimumBytes(const TransactionRecord& record) noexcept {
  return record.value ? record.value->partitions.size() * sizeof(std::int32_t) : 0;
}

Result<std::optional<TransactionRecord>> deserializeTransaction(const Buffer& key, const std::optional<Buffer>& value) {
  KLAMM_TRY_ASSIGN(const std::int16_t type, protocol::storedPrefix(key));
  if (type != TransactionLogKey::kApiKey) return std::nullopt;
  KLAMM_TRY_ASSIGN(TransactionLogKey name, protocol::decodeKey<TransactionLogKey>(key));
  TransactionRecord record{std::move(name.transactionalId)};
  if (!value) return record;
  KLAMM_TRY_ASSIGN(const auto from, protocol::decodeVersioned<TransactionLogValue>(*value));
  if (static_cast<std::size_t>(from.transactionStatus) >= kTransactionStateCount)
    return fail(ErrorCode::CorruptMessage, formatted("unknown transaction state {}", from.transactionStatus));
  record.value = Transaction{.producer = {from.producerId, from.producerEpoch},
                             .previousProducerId = from.previousProducerId,
                             .nextProducerId = from.nextProducerId,
                             .timeoutMs = from.transactionTimeoutMs,
                             .state = static_cast<TransactionState>(from.transactionStatus),
                             .startMillis = from.transactionStartTimestampMs,
                             .updateMillis = from.transactionLastUpdateTimestampMs,
                             .isV2 = from.clientTransactionVersion >= 2};
  if (!from.transactionPartitions) return record;
  for (const auto& topic : *from.transactionPartitions)
    for (const std::int32_t partition : topic.partitionIds) record.value->partitions.insert({topic.topic, partition});
  return record;
}

}  // namespace klamm::broker::coordinator
