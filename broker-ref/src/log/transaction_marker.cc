#include "log/transaction_marker.h"

#include "record/batch_builder.h"

namespace klamm::broker::log {

using record::ControlRecordType;

std::optional<TransactionMarker> TransactionMarker::of(const record::RecordBatchView& batch) {
  constexpr std::size_t kMaxDecompressed = 4096;
  const record::BatchHeader& header = batch.header();
  if (!isMarker(header)) return std::nullopt;
  auto records = batch.records(kMaxDecompressed);
  record::RecordView only;
  if (!records || !records->next(only) || !only.key || !only.value) return std::nullopt;
  const auto key = record::ControlRecordKey::parse(*only.key);
  const auto value = record::EndTransactionMarker::parse(*only.value);
  if (!key || !value || (key->type != ControlRecordType::Commit && key->type != ControlRecordType::Abort))
    return std::nullopt;
  return TransactionMarker{.producerId = header.producerId,
                           .producerEpoch = header.producerEpoch,
                           .isCommit = key->type == ControlRecordType::Commit,
                           .coordinatorEpoch = value->coordinatorEpoch};
}

Buffer TransactionMarker::toBatch(std::int64_t timestamp) const {
  return record::controlBatch(isCommit ? ControlRecordType::Commit : ControlRecordType::Abort,
                              record::EndTransactionMarker{coordinatorEpoch}.encode(), timestamp,
                              {.producerId = producerId, .producerEpoch = producerEpoch, .transactional = true});
}

}  // namespace klamm::broker::log
