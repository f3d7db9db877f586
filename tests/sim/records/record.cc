#include "sim/records/record.h"

#include <algorithm>

#include "log/transaction_marker.h"

namespace klamm::sim {

Status decodeRecords(const record::RecordBatchView& batch, std::vector<Record>& records) {
  constexpr std::size_t kMaxDecompressed = 32 * 1024 * 1024;
  KLAMM_TRY_ASSIGN(record::RecordReader reader, batch.records(kMaxDecompressed));
  const record::BatchHeader& header = batch.header();
  auto kind = header.isTransactional() ? Record::Kind::Transactional : Record::Kind::Plain;
  if (const auto marker = broker::log::TransactionMarker::of(batch))
    kind = marker->isCommit ? Record::Kind::Commit : Record::Kind::Abort;
  for (record::RecordView view; reader.next(view);) {
    records.push_back({.offset = view.offset,
                       .leaderEpoch = header.partitionLeaderEpoch,
                       .value = std::string(view.value ? asText(*view.value) : ""),
                       .kind = kind,
                       .producerId = header.producerId,
                       .key = std::string(view.key ? asText(*view.key) : ""),
                       .isTombstone = !view.value,
                       .timestamp = view.timestamp});
  }
  return reader.status();
}

Result<std::vector<Record>> readRecords(broker::log::PartitionLog& log, std::int64_t from) {
  std::vector<Record> records;
  KLAMM_TRY(
      log.forEachBatch(from, [&](const record::RecordBatchView& batch) { return decodeRecords(batch, records); }));
  std::erase_if(records, [from](const Record& decoded) { return decoded.offset < from; });
  return records;
}

const Record* findRecord(const std::vector<Record>& records, std::int64_t offset) {
  const auto found = std::ranges::lower_bound(records, offset, {}, &Record::offset);
  return found != records.end() && found->offset == offset ? &*found : nullptr;
}

}  // namespace klamm::sim
