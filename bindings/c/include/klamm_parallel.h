/* The part of Klamm's C API that handles many records at once, with retries, dead letters and delays. klamm.h includes
 * this file, and its rules apply. The guarantees are those of the C++ ParallelConsumer; see docs/guide/processing.md.
 *
 * The consumer polls, commits and rebalances on its own thread, and decides which records may run. You take these as
 * attempts, and run them on your threads or your event loop. The consumer is thread-safe. Only
 * klamm_parallel_consumer_free() blocks. A forked child cannot use the consumer or its attempts. */
#ifndef KLAMM_PARALLEL_H
#define KLAMM_PARALLEL_H

#include "klamm.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_parallel_consumer klamm_parallel_consumer_t;
typedef struct klamm_attempt klamm_attempt_t;

/* ---- The consumer ------------------------------------------------------------------------------------------------ */

/* Which records run one after another. Records without a key are unordered under KLAMM_ORDERING_KEY. */
enum { KLAMM_ORDERING_KEY = 0, KLAMM_ORDERING_PARTITION = 1, KLAMM_ORDERING_NONE = 2 };

/* Stands for 0 ms in a field where 0 selects another default. */
enum { KLAMM_NO_WAIT = -2 };

/* The defaults are in parentheses. */
typedef struct klamm_parallel_options {
  size_t struct_size;
  int32_t ordering;
  int32_t concurrency;            /* maximum number of open attempts (16) */
  int32_t attempts;               /* for each record in memory, including the first (5) */
  int32_t spring_headers;         /* 1 adds Spring Kafka's kafka_dlt-* headers to dead letters */
  int64_t backoff_ms;             /* the first pause before a retry, which doubles with each failure (100) */
  int64_t max_backoff_ms;         /* (30,000) */
  const int64_t* retry_topics_ms; /* the delay of each retry topic; requires KLAMM_ORDERING_NONE */
  size_t retry_topic_count;
  const char* dead_letter_topic; /* if NULL, a record's last failure ends the run */
  int64_t delay_ms;              /* holds each record until its timestamp plus this time */
  const char* const* delayed_topics;
  const int64_t* topic_delays_ms; /* replaces delay_ms for each of delayed_topics */
  size_t delayed_topic_count;
  int64_t max_buffered_bytes;      /* memory for unfinished records (64 MiB) */
  int64_t max_uncommitted_records; /* for each partition (100,000) */
  int64_t drain_timeout_ms;        /* how long a stop or a rebalance waits for open attempts (10,000) */
  int64_t session_timeout_ms;      /* with group.protocol=consumer, the group's session timeout (45,000) */
  int64_t outage_pause_ms;         /* how long all records may fail before one is given up (300,000) */
} klamm_parallel_options_t;

/* Creates a consumer without waiting for a broker. The configuration needs group.id. `options` may be NULL. */
KLAMM_API int32_t klamm_parallel_consumer_new(const klamm_config_t* config, const klamm_parallel_options_t* options,
                                              klamm_parallel_consumer_t** consumer, klamm_error_t** error);
/* Frees the consumer. If it still runs, abandons its attempts and waits up to 5 s to commit and leave the group. */
KLAMM_API void klamm_parallel_consumer_free(klamm_parallel_consumer_t* consumer);

/* Starts the run. Call it only once. Its result arrives when the consumer has left its group, after a stop or an error.
 * KLAMM_PROCESSING_FAILED means that a failed record had nowhere to go. */
KLAMM_API int32_t klamm_parallel_consumer_start(klamm_parallel_consumer_t* consumer, const char* const* topics,
                                                size_t count, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                                klamm_error_t** error);
/* Like klamm_parallel_consumer_start(), but each attempt has up to `max_records` records, which wait up to
 * `max_wait_ms` for more. A batch that keeps failing, or is rejected, is halved until its bad records are found. */
KLAMM_API int32_t klamm_parallel_consumer_start_batches(klamm_parallel_consumer_t* consumer, const char* const* topics,
                                                        size_t count, int32_t max_records, int64_t max_wait_ms,
                                                        klamm_queue_t* queue, klamm_done_fn done, void* user,
                                                        klamm_error_t** error);
/* Starts no further attempt until klamm_parallel_consumer_resume(). The consumer stays in its group, and commits. */
KLAMM_API int32_t klamm_parallel_consumer_pause(klamm_parallel_consumer_t* consumer, klamm_error_t** error);
KLAMM_API int32_t klamm_parallel_consumer_resume(klamm_parallel_consumer_t* consumer, klamm_error_t** error);
/* Makes the run end. No further attempt starts, and the open ones are abandoned after the timeout. A negative timeout,
 * such as KLAMM_DEFAULT_TIMEOUT, means drain_timeout_ms. A second call can shorten it. Safe in a signal handler. */
KLAMM_API void klamm_parallel_consumer_stop(klamm_parallel_consumer_t* consumer, int64_t timeout_ms);
/* Gets the partition and offset of the record that caused KLAMM_PROCESSING_FAILED, or else an empty list. */
KLAMM_API int32_t klamm_parallel_consumer_failed_record(klamm_parallel_consumer_t* consumer,
                                                        klamm_partitions_t** offsets, klamm_error_t** error);
/* Gets the group "parallel-consumer-metrics", followed by the metrics of the inner consumer and producer. */
KLAMM_API int32_t klamm_parallel_consumer_metrics(klamm_parallel_consumer_t* consumer, klamm_metrics_t** metrics,
                                                  klamm_error_t** error);
/* Works like klamm_consumer_health(). An outage of the attempts is a problem too, and so is one that hangs. */
KLAMM_API int32_t klamm_parallel_consumer_health(klamm_parallel_consumer_t* consumer, klamm_health_t** health,
                                                 klamm_error_t** error);

/* Gets a descriptor that becomes readable when there is an attempt to take. It stays so until a take finds none, so an
 * edge-triggered loop must take them all. Do not read or close it. */
KLAMM_API int32_t klamm_parallel_consumer_ready_descriptor(klamm_parallel_consumer_t* consumer, int32_t* descriptor,
                                                           klamm_error_t** error);
/* Takes an attempt that may start now, or sets *attempt to NULL. Until you finish or free it, the attempt is open: it
 * holds back its key and counts towards `concurrency`, even if it is abandoned. It may outlive the consumer. */
KLAMM_API int32_t klamm_parallel_consumer_take(klamm_parallel_consumer_t* consumer, klamm_attempt_t** attempt,
                                               klamm_error_t** error);

/* ---- Attempts ---------------------------------------------------------------------------------------------------- */

enum {
  KLAMM_VERDICT_SUCCEEDED = 0,
  KLAMM_VERDICT_FAILED = 1,   /* retries the record, unless this was its last attempt */
  KLAMM_VERDICT_REJECTED = 2, /* skips the retries */
  KLAMM_VERDICT_POSTPONED = 3 /* the record is not at fault: repeats this attempt after 1 s, without a limit */
};

/* Returns the record. One from a retry topic has its original topic, partition, offset and timestamp. */
KLAMM_API const klamm_consumer_record_t* klamm_attempt_record(const klamm_attempt_t* attempt);
/* Returns the array of a batch's records, and sets *count. */
KLAMM_API const klamm_consumer_record_t* klamm_attempt_records(const klamm_attempt_t* attempt, size_t* count);
/* Returns 1 for a record's first attempt, 2 for its first retry, and so on. */
KLAMM_API int32_t klamm_attempt_number(const klamm_attempt_t* attempt);
/* Returns 0 if a pause, a stop or the partition's revocation has begun, or the session may have expired. If an attempt
 * has waited since you took it, check this before you start its work. After 0, free it without a verdict. */
KLAMM_API int32_t klamm_attempt_may_start(const klamm_attempt_t* attempt);
/* Returns 1 if the verdict of this open attempt will be ignored. Another member may already have its record. */
KLAMM_API int32_t klamm_attempt_is_abandoned(const klamm_attempt_t* attempt);
/* Gives the verdict. Only the first one counts. `exception_type` and `reason` describe a failure in the record's error
 * headers. Sets *ends_run to 1 if the run fails with this verdict, and otherwise to 0. All three may be NULL. */
KLAMM_API int32_t klamm_attempt_finish(klamm_attempt_t* attempt, int32_t verdict, const char* exception_type,
                                       const char* reason, int32_t* ends_run, klamm_error_t** error);
/* Gives the verdict KLAMM_VERDICT_POSTPONED with your own pause, and without a warning. */
KLAMM_API int32_t klamm_attempt_postpone(klamm_attempt_t* attempt, int64_t pause_ms, klamm_error_t** error);
/* Frees the attempt. Without a verdict, the record goes back as if you had not taken it. */
KLAMM_API void klamm_attempt_free(klamm_attempt_t* attempt);

#ifdef __cplusplus
}
#endif

#endif
