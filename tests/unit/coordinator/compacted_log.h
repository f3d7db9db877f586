#pragma once
// A shard's log as the log cleaner sees it.

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "record/batch_builder.h"
#include "support/fakes/memory_partition_writer.h"

namespace klamm::broker::coordinator {

struct LogRecord {
  std::string key = {};
  std::optional<std::string> value = {};
};

inline std::vector<LogRecord> recordsIn(const std::vector<Buffer>& batches) {
  std::vector<LogRecord> records;
  for (const Buffer& batch : batches) {
    auto reader = record::RecordBatchView::parse(batch)->records(1'000'000);
    record::RecordView view;
    while (reader->next(view))
      records.push_back({std::string(asText(*view.key)),
                         view.value ? std::optional(std::string(asText(*view.value))) : std::nullopt});
  }
  return records;
}

/// Compacts the records from `first` to before `dirty`: keeps the last of each key, and optionally drops tombstones.
inline std::vector<LogRecord> compacted(const std::vector<LogRecord>& records, std::size_t dirty, bool dropsDeletions,
                                        std::size_t first = 0) {
  std::map<std::string, std::size_t> last;
  for (std::size_t i = 0; i < dirty; ++i) last[records[i].key] = i;
  std::vector<LogRecord> left;
  for (std::size_t i = 0; i < records.size(); ++i)
    if (i < first || i >= dirty || (last[records[i].key] == i && (records[i].value || !dropsDeletions)))
      left.push_back(records[i]);
  return left;
}

/// Returns a log that has the records in one partition.
inline test::MemoryPartitionWriter logWith(const std::vector<LogRecord>& records, std::int32_t partition) {
  test::MemoryPartitionWriter writer;
  record::BatchBuilder builder;
  for (const LogRecord& record : records) {
    const auto value = record.value ? std::optional(asBytes(*record.value)) : std::nullopt;
    EXPECT_TRUE(builder.append(0, asBytes(record.key), value));
  }
  if (!records.empty()) {
    EXPECT_TRUE(writer.append(partition, *builder.close({})));
  }
  return writer;
}

}  // namespace klamm::broker::coordinator
