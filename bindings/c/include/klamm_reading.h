/* The part of Klamm's C API that reads a range of a topic, or a compacted topic as a table. klamm.h includes this file,
 * and its rules apply. The guarantees are those of the C++ RecordRange and Table; see docs/guide/tables.md. */
#ifndef KLAMM_READING_H
#define KLAMM_READING_H

#include "klamm.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_range klamm_range_t;
typedef struct klamm_table klamm_table_t;

/* ---- Ranges ------------------------------------------------------------------------------------------------------ */

/* What one end of a range is. An offset applies to each partition. A time is in milliseconds since the Unix epoch. */
enum { KLAMM_BOUND_NONE = 0, KLAMM_BOUND_OFFSET = 1, KLAMM_BOUND_TIME = 2 };

typedef struct klamm_range_options {
  size_t struct_size;
  int64_t start; /* is part of the range */
  int64_t end;   /* is not part of it */
  int32_t start_kind;
  int32_t end_kind;
  int32_t has_partition; /* 0 reads all partitions */
  int32_t partition;
} klamm_range_options_t;

/* Creates a range. `options` may be NULL. `timeout_ms` is the longest wait without progress, over all its polls, and
 * may be KLAMM_DEFAULT_TIMEOUT. Fails with KLAMM_ILLEGAL_STATE if the consumer subscribes or commits automatically. Use
 * the range as you would use its consumer: on one thread at a time, and only until the consumer is freed. */
KLAMM_API int32_t klamm_range_new(klamm_consumer_t* consumer, const char* topic, const klamm_range_options_t* options,
                                  int64_t timeout_ms, klamm_range_t** range, klamm_error_t** error);
/* Frees the range, even after its consumer. */
KLAMM_API void klamm_range_free(klamm_range_t* range);
/* Like klamm_consumer_poll(), but gets only records of the range. The first call replaces the consumer's assignment.
 * Until the range is complete or the assignment changes, the consumer refuses to poll or to commit its positions.
 * The consumer's descriptor announces the records. It does not announce the lookups before them or the range's timeout,
 * so an event loop needs a timer too. klamm_consumer_put_back() works on the last result. */
KLAMM_API int32_t klamm_range_poll(klamm_range_t* range, int64_t timeout_ms, klamm_records_t** records,
                                   klamm_error_t** error);
/* Returns 1 once a poll without records has found that none is left. */
KLAMM_API int32_t klamm_range_is_complete(const klamm_range_t* range);

/* ---- Tables ------------------------------------------------------------------------------------------------------ */

/* Creates a table, which loads and follows the topic on its own thread. It is thread-safe. `reload_after_ms` is the C++
 * TableOptions::reloadAfter, and may be KLAMM_DEFAULT_TIMEOUT for one hour. */
KLAMM_API int32_t klamm_table_new(const klamm_config_t* config, const char* topic, int64_t reload_after_ms,
                                  klamm_table_t** table, klamm_error_t** error);
/* Stops following, and fails the waits with KLAMM_CLOSED. Waits for a broker for at most 1 s. */
KLAMM_API int32_t klamm_table_close(klamm_table_t* table, klamm_error_t** error);
/* Closes and frees the table. */
KLAMM_API void klamm_table_free(klamm_table_t* table);

/* Reports when the table has all records that were acknowledged before this call, or why it does not. */
KLAMM_API int32_t klamm_table_when_caught_up(klamm_table_t* table, int64_t timeout_ms, klamm_queue_t* queue,
                                             klamm_done_fn done, void* user, klamm_error_t** error);

/* These three fail until the table has caught up once, and while an error keeps it from following. They get the latest
 * record of a key (or no record), those of all keys, and the number of keys. The records may outlive the table. */
KLAMM_API int32_t klamm_table_get(klamm_table_t* table, const void* key, size_t key_size, klamm_records_t** records,
                                  klamm_error_t** error);
KLAMM_API int32_t klamm_table_snapshot(klamm_table_t* table, klamm_records_t** records, klamm_error_t** error);
KLAMM_API int32_t klamm_table_size(klamm_table_t* table, size_t* size, klamm_error_t** error);

/* Gets the metrics of the table's consumer. */
KLAMM_API int32_t klamm_table_metrics(klamm_table_t* table, klamm_metrics_t** metrics, klamm_error_t** error);
/* Gets a snapshot of whether reads work and the table follows its topic, like klamm_consumer_health(). */
KLAMM_API int32_t klamm_table_health(klamm_table_t* table, klamm_health_t** health, klamm_error_t** error);

#ifdef __cplusplus
}
#endif

#endif
