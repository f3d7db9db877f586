#include "table.h"

#include <algorithm>
#include <span>
#include <utility>

#include "config.h"
#include "consumer.h"
#include "queue.h"

using namespace klamm;

namespace {

/// Makes the rows look like the result of a poll, with one run for each.
[[nodiscard]] Status outputRows(const klamm_table& table, std::span<const detail::SharedRow> rows,
                                klamm_records_t** out) {
  if (out == nullptr) return c::illegalArgument("the output pointer for the records is NULL");
  auto records = std::make_unique<klamm_records>();
  if (!rows.empty()) records->result = detail::SharedResult(new detail::PollResult);
  for (const detail::SharedRow& row : rows) {
    detail::FetchedRecords& fetched = records->result->fetched;
    if (fetched.partitions.empty() || fetched.partitions.back().partition->partition != row->partition) {
      auto name = std::make_shared<const TopicPartition>(table.backend->topic(), row->partition);
      fetched.partitions.push_back({.partition = std::move(name), .firstRun = fetched.runs.size()});
    }
    fetched.runs.push_back(row->run);
    fetched.runs.back().owner = static_cast<std::uint32_t>(fetched.owners.size());
    fetched.owners.push_back(row);
    ++fetched.partitions.back().runCount;
    ++fetched.partitions.back().count;
    ++fetched.count;
  }
  *out = records.release();
  return {};
}

}  // namespace

int32_t klamm_table_new(const klamm_config_t* config, const char* topic, int64_t reload_after_ms, klamm_table_t** table,
                        klamm_error_t** error) {
  return c::guarded(config, error, [&] -> Status {
    if (topic == nullptr || table == nullptr) return c::illegalArgument("the topic or the output pointer is NULL");
    const Millis reloadAfter = c::timeoutOf(reload_after_ms).value_or(detail::kDefaultReloadAfter);
    auto created = std::make_unique<klamm_table>();
    KLAMM_TRY_ASSIGN(created->backend, detail::makeTableBackend(config->config, topic, reloadAfter));
    *table = created.release();
    return {};
  });
}

int32_t klamm_table_close(klamm_table_t* table, klamm_error_t** error) {
  return c::guarded(table, error, [&] {
    table->backend->close();
    return Status();
  });
}

void klamm_table_free(klamm_table_t* table) {
  if (c::isA(table)) delete table;
}

int32_t klamm_table_when_caught_up(klamm_table_t* table, int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done,
                                   void* user, klamm_error_t** error) {
  return c::guarded(table, error, [&] {
    return table->backend->whenCaughtUp(c::timeoutOf(timeout_ms), c::Completion(queue, done, user));
  });
}

int32_t klamm_table_get(klamm_table_t* table, const void* key, size_t key_size, klamm_records_t** records,
                        klamm_error_t** error) {
  return c::guarded(table, error, [&] -> Status {
    if (key == nullptr) return c::illegalArgument("the key is NULL");
    KLAMM_TRY_ASSIGN(const auto row, table->backend->find({static_cast<const std::byte*>(key), key_size}));
    return outputRows(*table, {&row, row ? 1U : 0U}, records);
  });
}

int32_t klamm_table_snapshot(klamm_table_t* table, klamm_records_t** records, klamm_error_t** error) {
  return c::guarded(table, error, [&] -> Status {
    KLAMM_TRY_ASSIGN(auto rows, table->backend->rows());
    // A result lists each partition once.
    std::ranges::sort(rows, {}, [](const detail::SharedRow& row) { return row->partition; });
    return outputRows(*table, rows, records);
  });
}

int32_t klamm_table_size(klamm_table_t* table, size_t* size, klamm_error_t** error) {
  return c::guarded(table, error, [&] -> Status {
    if (size == nullptr) return c::illegalArgument("the output pointer for the size is NULL");
    KLAMM_TRY_ASSIGN(*size, table->backend->size());
    return {};
  });
}
