/* Klamm's C API: a producer, a consumer and an admin client for Apache Kafka. Also the base for language bindings.
 *
 * Requires C99. Link with -lklamm-c (pkg-config klamm-c). No C++ is exposed. This program sends one record:
 *
 *     #include <klamm.h>
 *     #include <stdio.h>
 *
 *     static void report(const klamm_delivery_t *delivery, void *lost) {
 *       if (delivery->error == NULL) return;
 *       fprintf(stderr, "%s\n", klamm_error_message(delivery->error));
 *       *(int *)lost = 1;
 *     }
 *
 *     int main(void) {
 *       int lost = 0;
 *       klamm_producer_options_t options = {.struct_size = sizeof options, .on_delivery = report, .user = &lost};
 *       klamm_error_t *error = NULL;
 *       klamm_config_t *config = klamm_config_new();
 *       klamm_producer_t *producer = NULL;
 *       klamm_producer_record_t record = {
 *           .struct_size = sizeof record, .topic = "orders", .value = "tea", .value_size = 3};
 *       int failed = klamm_config_set(config, "bootstrap.servers", "localhost:9092", &error) != KLAMM_OK ||
 *                    klamm_producer_new(config, &options, &producer, &error) != KLAMM_OK ||
 *                    klamm_producer_send(producer, &record, &error) != KLAMM_OK ||
 *                    klamm_producer_flush(producer, &error) != KLAMM_OK;
 *       if (failed) fprintf(stderr, "%s\n", klamm_error_message(error));
 *       klamm_error_free(error);
 *       klamm_producer_free(producer);
 *       klamm_config_free(config);
 *       return failed || lost;
 *     }
 *
 * ERRORS. Every function that can fail returns an int32_t: KLAMM_OK (0) or a code from klamm_errors.h. Codes
 * below -1000 are local to the client; the others are Kafka's. The last parameter, `klamm_error_t **error`, may be
 * NULL. Otherwise *error is always set: to NULL on success, or to an object with details that you free with
 * klamm_error_free(). Other outputs are written only on success. A NULL handle or a handle of the wrong type gives
 * KLAMM_ILLEGAL_ARGUMENT. A call after close gives KLAMM_CLOSED. Klamm never terminates the process, installs no
 * signal handlers and lets no C++ exception escape. Warnings go to standard error; see klamm_config_set_logger().
 *
 * OWNERSHIP. You own every object that a function returns through a pointer to a non-const pointer. Release it with
 * the _free function for its type; all of these accept NULL. A pointer to const is valid as long as the object it
 * came from or, in a callback, until the callback returns. Functions copy their arguments before they return.
 *
 * STRUCTS start with `struct_size`. Set it to the struct's size. Only klamm_header_t and klamm_property_t have no
 * size field. A zeroed struct with its size set is valid and selects the defaults. In an array, only the first
 * element needs its struct_size.
 *
 * TEXT is NUL-terminated UTF-8. If a name or a setting from the cluster contains a NUL, you get U+FFFD in its place.
 * A topic's name, which cannot legally contain one, may end there instead.
 *
 * BYTES are a pointer and a size. A NULL pointer is Kafka's null (a tombstone, or no key). Any other pointer with
 * size 0 is an empty value. Each part of a record is limited to INT32_MAX bytes.
 *
 * TIME is an int64_t in milliseconds. Timestamps count from the Unix epoch. A timeout is 0 or more, or
 * KLAMM_DEFAULT_TIMEOUT where documented. INT64_MAX waits forever.
 *
 * THREADS. Producers and admin clients are thread-safe. Only one thread at a time may use a consumer; a second one
 * gets KLAMM_CONCURRENT_MODIFICATION. Any thread may call klamm_consumer_wakeup(), _metrics() and _health().
 * Other objects are plain data: use them from any thread, one at a time. Do not free a handle while a call on it is
 * running. A callback must return normally: it must not throw, longjmp or exit its thread.
 *
 * CANCELLATION. A deferred pthread_cancel() leaves each handle usable. The only cancellation points are in
 * klamm_consumer_poll(), klamm_share_consumer_poll() and klamm_producer_take_deliveries(), before they take anything.
 * Closing a consumer commits all polled records, so disable cancellation while you process them, or commit manually.
 *
 * BINDINGS need no macros or inline functions from this file. The API uses only fixed-width integers, pointers and
 * structs without bit-fields, and has no variadic functions. klamm_producer_send_batch, klamm_deliveries_read and
 * klamm_records_read take arrays, so one call handles many records.
 *
 * VERSIONS. Before 1.0, recompile your program for each minor version. The soname contains it. */
#ifndef KLAMM_H
#define KLAMM_H

#include <stddef.h>
#include <stdint.h>

#include "klamm_errors.h"

#if defined(__GNUC__)
#define KLAMM_API __attribute__((visibility("default")))
#else
#define KLAMM_API
#endif

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_error klamm_error_t;
typedef struct klamm_config klamm_config_t;
typedef struct klamm_oauth_bearer_token klamm_oauth_bearer_token_t;
typedef struct klamm_partitions klamm_partitions_t;
typedef struct klamm_producer klamm_producer_t;
typedef struct klamm_deliveries klamm_deliveries_t;
typedef struct klamm_consumer klamm_consumer_t;
typedef struct klamm_records klamm_records_t;
typedef struct klamm_metrics klamm_metrics_t;
typedef struct klamm_health klamm_health_t;
typedef struct klamm_group_metadata klamm_group_metadata_t;
typedef struct klamm_admin klamm_admin_t;
typedef struct klamm_topics klamm_topics_t;
typedef struct klamm_results klamm_results_t;
typedef struct klamm_queue klamm_queue_t;

/* Receives a call's result inside klamm_queue_run(). `error` is NULL on success. `offsets` is NULL except after a
 * successful lookup. If the call returned KLAMM_OK, it has exactly one result, even if you close or free the client
 * first. Otherwise it has none. The callback may call and free any client. */
typedef void (*klamm_done_fn)(const klamm_partitions_t* offsets, const klamm_error_t* error, void* user);

enum { KLAMM_DEFAULT_TIMEOUT = -1 };

/* The version of this header. */
#define KLAMM_VERSION_MAJOR 0
#define KLAMM_VERSION_MINOR 4
#define KLAMM_VERSION_PATCH 0
/* The same as one number, for `#if`: 1.2.3 is 10203. */
#define KLAMM_VERSION_NUMBER (KLAMM_VERSION_MAJOR * 10000 + KLAMM_VERSION_MINOR * 100 + KLAMM_VERSION_PATCH)

/* Returns the version of the library that the program runs with, as "MAJOR.MINOR.PATCH". */
KLAMM_API const char* klamm_version(void);

/* ---- Errors ------------------------------------------------------------------------------------------------------ */

/* These return the error's code, its Kafka name ("TOPIC_ALREADY_EXISTS") and a readable one-line message. For NULL
 * they return KLAMM_OK, "NONE" and "". */
KLAMM_API int32_t klamm_error_code(const klamm_error_t* error);
KLAMM_API const char* klamm_error_name(const klamm_error_t* error);
KLAMM_API const char* klamm_error_message(const klamm_error_t* error);
/* Returns 1 if a retry may succeed (Kafka's RetriableException). For a delivery error, the client has already
 * retried until delivery.timeout.ms expired. */
KLAMM_API int32_t klamm_error_is_retriable(const klamm_error_t* error);
/* Returns 1 if the transaction must be aborted. The producer remains usable. */
KLAMM_API int32_t klamm_error_is_abortable(const klamm_error_t* error);
/* Returns 1 if retrying will not help by itself. Free the client. After a failed TLS handshake or login you may keep it
 * instead: it connects once the server accepts it. */
KLAMM_API int32_t klamm_error_is_fatal(const klamm_error_t* error);
/* Returns what a program needs to recover, or NULL. The list is valid as long as the error.
 * - KLAMM_OFFSET_OUT_OF_RANGE and KLAMM_NO_OFFSET_FOR_PARTITION from a consumer: the partitions that need a seek, each
 *   with its invalid position, or -1.
 * - KLAMM_TOPIC_AUTHORIZATION_FAILED and KLAMM_INVALID_TOPIC_EXCEPTION: the topics, if known, each with partition -1.
 */
KLAMM_API const klamm_partitions_t* klamm_error_partitions(const klamm_error_t* error);
/* If logs were truncated, returns the first offset at which each differs from what was read, where its leader can tell.
 * Otherwise returns NULL. The list is valid as long as the error. */
KLAMM_API const klamm_partitions_t* klamm_error_divergent_offsets(const klamm_error_t* error);
KLAMM_API void klamm_error_free(klamm_error_t* error);
/* Returns the name of a code, or "UNKNOWN_SERVER_ERROR" if the code is unknown. */
KLAMM_API const char* klamm_error_code_name(int32_t code);

/* ---- Configuration ----------------------------------------------------------------------------------------------- */

enum { KLAMM_LOG_DEBUG = 0, KLAMM_LOG_INFO = 1, KLAMM_LOG_WARN = 2, KLAMM_LOG_ERROR = 3 };

/* Receives one log line, without a newline. May be called from several threads at once. Must not call the client. */
typedef void (*klamm_log_fn)(int32_t level, const char* line, void* user);

/* Creates an empty configuration, which holds Kafka's keys and values as text. Returns NULL if out of memory. Each
 * client takes a copy, so one configuration can serve many clients. */
KLAMM_API klamm_config_t* klamm_config_new(void);
KLAMM_API void klamm_config_free(klamm_config_t* config);
/* Validates and sets one value, replacing any previous one. An invalid value gives KLAMM_INVALID_CLIENT_CONFIG, with
 * a message that says what is allowed. An unknown key is kept, and a client created with it logs a warning. */
KLAMM_API int32_t klamm_config_set(klamm_config_t* config, const char* name, const char* value, klamm_error_t** error);
/* Sets one value without validating it. Creating a client then fails with one error that lists all problems. */
KLAMM_API int32_t klamm_config_set_unchecked(klamm_config_t* config, const char* name, const char* value,
                                             klamm_error_t** error);
/* Reads a Java .properties file. The error lists all invalid values. */
KLAMM_API int32_t klamm_config_load(klamm_config_t* config, const char* path, klamm_error_t** error);
/* Sends log lines at or above `threshold` to `log`. NULL disables logging. By default, warnings go to standard
 * error. */
KLAMM_API int32_t klamm_config_set_logger(klamm_config_t* config, int32_t threshold, klamm_log_fn log, void* user,
                                          klamm_error_t** error);

/* Provides a token for sasl.mechanism=OAUTHBEARER by calling klamm_oauth_bearer_token_set() or
 * klamm_oauth_bearer_token_set_failure(). `token` is valid until it returns. A client calls it before its first login
 * and before each token expires. It runs on a separate thread and may block, but closing the client waits for it. Must
 * not call the client. Clients that share it may call it at the same time. */
typedef void (*klamm_oauth_bearer_token_fn)(klamm_oauth_bearer_token_t* token, void* user);

/* Takes tokens from `callback` instead of the sasl.oauthbearer.* keys. NULL removes the callback. */
KLAMM_API int32_t klamm_config_set_oauth_bearer_token_callback(klamm_config_t* config,
                                                               klamm_oauth_bearer_token_fn callback, void* user,
                                                               klamm_error_t** error);
/* Sets the token, usually a JWT, and the timestamp at which it expires. */
KLAMM_API int32_t klamm_oauth_bearer_token_set(klamm_oauth_bearer_token_t* token, const char* value, int64_t expires_at,
                                               klamm_error_t** error);
/* Adds a SASL extension (KIP-342), such as logicalCluster. */
KLAMM_API int32_t klamm_oauth_bearer_token_set_extension(klamm_oauth_bearer_token_t* token, const char* name,
                                                         const char* value, klamm_error_t** error);
/* Says why there is no token. The client keeps its current one, and calls again after sasl.login.retry.backoff.ms. */
KLAMM_API int32_t klamm_oauth_bearer_token_set_failure(klamm_oauth_bearer_token_t* token, const char* message,
                                                       klamm_error_t** error);

/* ---- Lists of partitions ----------------------------------------------------------------------------------------- */

/* A partition, with the per-partition arguments or results of a call. */
typedef struct klamm_partition {
  size_t struct_size;
  const char* topic;
  int32_t partition;
  int32_t has_leader_epoch; /* 1 if leader_epoch is set */
  int32_t leader_epoch;
  int32_t reserved;     /* must be 0 */
  int64_t offset;       /* -1 if there is none */
  int64_t timestamp;    /* for klamm_consumer_offsets_for_times() */
  const char* metadata; /* stored with a committed offset; NULL means "" */
} klamm_partition_t;

/* Creates an empty list. Returns NULL if out of memory. */
KLAMM_API klamm_partitions_t* klamm_partitions_new(void);
KLAMM_API void klamm_partitions_free(klamm_partitions_t* partitions);
/* Appends a partition. Pass -1 for `offset` if no offset is needed. */
KLAMM_API int32_t klamm_partitions_add(klamm_partitions_t* partitions, const char* topic, int32_t partition,
                                       int64_t offset, klamm_error_t** error);
KLAMM_API int32_t klamm_partitions_add_entry(klamm_partitions_t* partitions, const klamm_partition_t* entry,
                                             klamm_error_t** error);
/* Returns the number of entries, or 0 for NULL. */
KLAMM_API size_t klamm_partitions_count(const klamm_partitions_t* partitions);
/* Returns the entry at `index`, or NULL if out of range. Adding to or freeing the list invalidates the pointer. */
KLAMM_API const klamm_partition_t* klamm_partitions_at(const klamm_partitions_t* partitions, size_t index);
/* Returns the entry for a partition, or NULL if there is none. */
KLAMM_API const klamm_partition_t* klamm_partitions_find(const klamm_partitions_t* partitions, const char* topic,
                                                         int32_t partition);
/* Returns the size of an entry's metadata, which may contain NUL, or 0 if `index` is out of range. */
KLAMM_API size_t klamm_partitions_metadata_size(const klamm_partitions_t* partitions, size_t index);
/* Replaces an entry's metadata with `size` bytes. klamm_partitions_add_entry() reads it only up to its first NUL. */
KLAMM_API int32_t klamm_partitions_set_metadata(klamm_partitions_t* partitions, size_t index, const char* metadata,
                                                size_t size, klamm_error_t** error);

/* ---- Producer ---------------------------------------------------------------------------------------------------- */

/* A record header. */
typedef struct klamm_header {
  const char* key;
  size_t key_size;
  const void* value; /* NULL for a null value */
  size_t value_size;
} klamm_header_t;

typedef struct klamm_producer_record {
  size_t struct_size;
  const char* topic;
  const void* key; /* NULL for no key */
  size_t key_size;
  const void* value; /* NULL for a tombstone */
  size_t value_size;
  const klamm_header_t* headers;
  size_t header_count;
  int32_t has_partition; /* 0 lets the producer choose, by key if there is one */
  int32_t partition;
  int32_t has_timestamp; /* 0 uses the current time */
  int32_t reserved;      /* must be 0 */
  int64_t timestamp;
  void* user; /* passed back in the delivery report */
} klamm_producer_record_t;

/* A delivery report: where a record was stored, or why it failed. */
typedef struct klamm_delivery {
  size_t struct_size;
  void* user; /* the record's `user` pointer */
  const char* topic;
  int64_t offset;             /* -1 with acks=0, on error, or for a duplicate whose offset is unknown */
  int64_t timestamp;          /* set by the broker if message.timestamp.type=LogAppendTime */
  const klamm_error_t* error; /* NULL on success; do not free it */
  int32_t error_code;
  int32_t partition; /* -1 if no partition had been chosen */
} klamm_delivery_t;

/* Called once for each record that klamm_producer_send() accepted. Runs on the producer's I/O thread, or inside the
 * send call if the record fails immediately. A partition's successful records are reported in send order. The
 * callback must not block. It may send, but it must not flush or close. */
typedef void (*klamm_delivery_fn)(const klamm_delivery_t* delivery, void* user);

typedef struct klamm_producer_options {
  size_t struct_size;
  klamm_delivery_fn on_delivery; /* may be NULL */
  void* user;                    /* on_delivery's second argument */
  /* Queues delivery reports for klamm_producer_take_deliveries() instead of calling on_delivery. Use this in
   * languages that cannot accept callbacks from a foreign thread. The value limits the records in flight plus the
   * reports not yet taken. At the limit, sends fail with KLAMM_BUFFER_EXHAUSTED. 0 disables the queue. */
  size_t delivery_queue_limit;
} klamm_producer_options_t;

/* Starts a producer and its I/O thread; does not wait for a broker. `options` may be NULL. */
KLAMM_API int32_t klamm_producer_new(const klamm_config_t* config, const klamm_producer_options_t* options,
                                     klamm_producer_t** producer, klamm_error_t** error);
/* Closes and frees the producer. Blocks for up to delivery.timeout.ms. Does nothing if called from one of this
 * producer's callbacks. */
KLAMM_API void klamm_producer_free(klamm_producer_t* producer);

/* Queues a record by copying it into its partition's open batch. Blocks for up to max.block.ms if the topic's
 * metadata is missing or buffer.memory is full.
 *
 * KLAMM_OK guarantees exactly one delivery report. That report also carries immediate failures: an unknown topic, a
 * full buffer or an oversized record. Any other code, such as for invalid arguments or a closed producer, means that
 * no report follows. */
KLAMM_API int32_t klamm_producer_send(klamm_producer_t* producer, const klamm_producer_record_t* record,
                                      klamm_error_t** error);
/* Sends the records in order and stops at the first one that is rejected. If `sent` is not NULL, it receives the
 * number of records accepted, even on error. If the transaction ends during the call, the next record is rejected. */
KLAMM_API int32_t klamm_producer_send_batch(klamm_producer_t* producer, const klamm_producer_record_t* records,
                                            size_t count, size_t* sent, klamm_error_t** error);
/* Sends all queued records immediately and waits for their delivery reports. Blocks for up to delivery.timeout.ms.
 * KLAMM_OK does not mean that the records were stored: check the reports. */
KLAMM_API int32_t klamm_producer_flush(klamm_producer_t* producer, klamm_error_t** error);
/* Like klamm_producer_flush(), but returns KLAMM_REQUEST_TIMED_OUT after `timeout_ms`. The records stay queued. */
KLAMM_API int32_t klamm_producer_flush_for(klamm_producer_t* producer, int64_t timeout_ms, klamm_error_t** error);
/* Gets the number of partitions in a topic. Blocks for up to max.block.ms. */
KLAMM_API int32_t klamm_producer_partition_count(klamm_producer_t* producer, const char* topic, int32_t* count,
                                                 klamm_error_t** error);
/* Takes all queued delivery reports, waiting up to `timeout_ms` for the first one. On timeout the result is empty.
 * Several threads may wait at once; klamm_producer_close() wakes them after the last report is queued. After that,
 * the function returns any remaining reports without waiting, and then KLAMM_CLOSED. */
KLAMM_API int32_t klamm_producer_take_deliveries(klamm_producer_t* producer, int64_t timeout_ms,
                                                 klamm_deliveries_t** deliveries, klamm_error_t** error);
/* Closes the producer and stops its I/O thread. Rejects new records, waits up to `timeout_ms` for pending ones and
 * fails the rest with KLAMM_CLOSED. KLAMM_DEFAULT_TIMEOUT waits until every record has succeeded or failed. It is
 * safe to close twice. */
KLAMM_API int32_t klamm_producer_close(klamm_producer_t* producer, int64_t timeout_ms, klamm_error_t** error);

KLAMM_API size_t klamm_deliveries_count(const klamm_deliveries_t* deliveries);
/* Reads up to `capacity` reports into `rows`. Sets *count to the number read, which is 0 at the end. `capacity` must
 * be at least 1, and rows[0].struct_size must be set. */
KLAMM_API int32_t klamm_deliveries_read(klamm_deliveries_t* deliveries, klamm_delivery_t* rows, size_t capacity,
                                        size_t* count, klamm_error_t** error);
KLAMM_API void klamm_deliveries_free(klamm_deliveries_t* deliveries);

/* ---- Consumer ---------------------------------------------------------------------------------------------------- */

enum { KLAMM_NO_TIMESTAMP_TYPE = -1, KLAMM_CREATE_TIME = 0, KLAMM_LOG_APPEND_TIME = 1 };

/* A consumed record. Nothing is copied: the pointers are valid until you free the klamm_records_t. */
typedef struct klamm_consumer_record {
  size_t struct_size;
  const char* topic;
  int64_t offset;
  int64_t timestamp;
  const void* key; /* NULL for no key */
  size_t key_size;
  const void* value; /* NULL for a tombstone */
  size_t value_size;
  const void* headers; /* decode with klamm_record_headers() */
  size_t headers_size;
  size_t header_count;
  int32_t partition;
  int32_t leader_epoch;   /* -1 if unknown */
  int32_t timestamp_type; /* KLAMM_CREATE_TIME, KLAMM_LOG_APPEND_TIME, or KLAMM_NO_TIMESTAMP_TYPE in format v0 */
  int32_t delivery_count; /* in a share group, 1 for the first delivery; otherwise 0 */
} klamm_consumer_record_t;

/* Called from klamm_consumer_poll(), _unsubscribe() and _close(), on the calling thread. The callback may use the
 * consumer to read positions, seek and commit. If such a call returns KLAMM_WAKEUP, so does the poll. An interrupted
 * on_partitions_assigned then runs again in the next poll, before its partitions are read.
 *
 * An eager member gives up all of its partitions before each rebalance. With a cooperative assignor or with
 * group.protocol=consumer, `partitions` has only those that move, and klamm_consumer_assignment() gets all of them. So
 * add and remove what the list names, which is right in both cases. The list may be empty.
 *
 * A call that returns KLAMM_OUT_OF_MEMORY may have skipped a listener or commit callback. If you rely on those, for
 * example to seek, free the consumer. */
typedef void (*klamm_rebalance_fn)(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, void* user);

typedef struct klamm_rebalance_listener {
  size_t struct_size;
  klamm_rebalance_fn on_partitions_revoked;  /* the member gives these up; the last chance to commit */
  klamm_rebalance_fn on_partitions_assigned; /* the member has gained these, and has not fetched from them yet */
  klamm_rebalance_fn on_partitions_lost;     /* others may already own these; if NULL, they count as revoked */
  void* user;
} klamm_rebalance_listener_t;

/* Receives the result of a commit. Called from klamm_consumer_poll(), _commit_sync(), _commit_async() or _close(), on
 * the calling thread. */
typedef void (*klamm_commit_fn)(const klamm_partitions_t* offsets, const klamm_error_t* error, void* user);

/* Starts a consumer and its I/O thread; does not wait for a broker. */
KLAMM_API int32_t klamm_consumer_new(const klamm_config_t* config, klamm_consumer_t** consumer, klamm_error_t** error);
/* Closes the consumer with the default timeout and frees it. Does nothing if called from one of its callbacks. */
KLAMM_API void klamm_consumer_free(klamm_consumer_t* consumer);

/* Subscribes to topics as a member of the group group.id. Replaces any previous subscription. `listener` may be
 * NULL. */
KLAMM_API int32_t klamm_consumer_subscribe(klamm_consumer_t* consumer, const char* const* topics, size_t count,
                                           const klamm_rebalance_listener_t* listener, klamm_error_t** error);
/* Subscribes to all current and future topics whose full name matches a regular expression (RE2 syntax). */
KLAMM_API int32_t klamm_consumer_subscribe_pattern(klamm_consumer_t* consumer, const char* pattern,
                                                   const klamm_rebalance_listener_t* listener, klamm_error_t** error);
/* Like klamm_consumer_subscribe_pattern(), but the broker matches the topics, so the consumer need not list them all.
 * Requires group.protocol=consumer. If the pattern is invalid, a poll fails with KLAMM_INVALID_REGULAR_EXPRESSION. */
KLAMM_API int32_t klamm_consumer_subscribe_on_broker(klamm_consumer_t* consumer, const char* pattern,
                                                     const klamm_rebalance_listener_t* listener, klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_unsubscribe(klamm_consumer_t* consumer, klamm_error_t** error);
/* Gets the subscribed topics. Only their names are set. */
KLAMM_API int32_t klamm_consumer_subscription(klamm_consumer_t* consumer, klamm_topics_t** topics,
                                              klamm_error_t** error);
/* Assigns partitions manually, without group management. Cannot be combined with a subscription. Ignores the offsets
 * in the list, and logs a warning if one is above 0. To start at an offset, call klamm_consumer_seek() afterwards. */
KLAMM_API int32_t klamm_consumer_assign(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                        klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_assignment(klamm_consumer_t* consumer, klamm_partitions_t** partitions,
                                            klamm_error_t** error);

/* Gets up to max.poll.records records. Blocks until some are available or `timeout_ms` expires. On timeout it
 * succeeds with no records. It also does so, at once, if it only passed transaction markers or aborted records; see
 * klamm_records_next_offsets(). Returns KLAMM_WAKEUP after klamm_consumer_wakeup().
 *
 * Unless enable.auto.commit is false, it finishes the records of the last poll that you have read, and returns the
 * others again. It finishes all if you have read none, or if another thread has begun to read and not freed them.
 *
 * Also runs pending rebalances and their listener, commit callbacks and auto commit. A consumer that does not poll
 * for max.poll.interval.ms leaves its group. */
KLAMM_API int32_t klamm_consumer_poll(klamm_consumer_t* consumer, int64_t timeout_ms, klamm_records_t** records,
                                      klamm_error_t** error);

KLAMM_API size_t klamm_records_count(const klamm_records_t* records);
/* Reads up to `capacity` records into `rows`. Sets *count to the number read, which is 0 at the end. `capacity` must
 * be at least 1, and rows[0].struct_size must be set. A failed call reads nothing.
 *
 * Each call finishes the rows of the call before it. Automatic commits cover only finished records, so read to the end.
 *
 *     klamm_consumer_record_t record = {.struct_size = sizeof record};
 *     size_t count = 0;
 *     int32_t code;
 *     while ((code = klamm_records_read(records, &record, 1, &count, &error)) == KLAMM_OK && count == 1) {
 *       use(record.value, record.value_size);
 *     } */
KLAMM_API int32_t klamm_records_read(klamm_records_t* records, klamm_consumer_record_t* rows, size_t capacity,
                                     size_t* count, klamm_error_t** error);
/* Makes the next klamm_records_read() start from the first record. */
KLAMM_API void klamm_records_rewind(klamm_records_t* records);
/* Gets the offsets that follow these records. Commit them once you have processed the records. */
KLAMM_API int32_t klamm_records_next_offsets(const klamm_records_t* records, klamm_partitions_t** offsets,
                                             klamm_error_t** error);
/* Frees the records. May be called from any thread, even after the consumer is freed. */
KLAMM_API void klamm_records_free(klamm_records_t* records);
/* Decodes up to `capacity` headers of a record and returns the number decoded. Keys are not NUL-terminated. */
KLAMM_API size_t klamm_record_headers(const klamm_consumer_record_t* record, klamm_header_t* headers, size_t capacity);

/* Commits `offsets` and waits for the result. NULL commits the offsets that follow all records returned by poll. If
 * a partition appears twice, the last entry wins. Retries transient failures for up to `timeout_ms`;
 * KLAMM_DEFAULT_TIMEOUT means default.api.timeout.ms. Returns KLAMM_COMMIT_FAILED if the group has rebalanced
 * without this member. */
KLAMM_API int32_t klamm_consumer_commit_sync(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                             int64_t timeout_ms, klamm_error_t** error);
/* Like klamm_consumer_commit_sync(), but does not wait or retry. `done` may be NULL. */
KLAMM_API int32_t klamm_consumer_commit_async(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                              klamm_commit_fn done, void* user, klamm_error_t** error);
/* Gets the group's committed offsets. Omits partitions that have none. */
KLAMM_API int32_t klamm_consumer_committed(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                           int64_t timeout_ms, klamm_partitions_t** offsets, klamm_error_t** error);

/* Sets the offset from which the next poll reads a partition. */
KLAMM_API int32_t klamm_consumer_seek(klamm_consumer_t* consumer, const char* topic, int32_t partition, int64_t offset,
                                      klamm_error_t** error);
/* Seeks to the offset and leader epoch of each entry. If an entry is rejected, the earlier ones stay in effect. */
KLAMM_API int32_t klamm_consumer_seek_all(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                          klamm_error_t** error);
/* These seek to the beginning or end of the partitions. NULL means all assigned partitions. The offsets are looked
 * up by the next poll or position call. */
KLAMM_API int32_t klamm_consumer_seek_to_beginning(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                                   klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_seek_to_end(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                             klamm_error_t** error);
/* Gets the offset of the next record that poll would return. */
KLAMM_API int32_t klamm_consumer_position(klamm_consumer_t* consumer, const char* topic, int32_t partition,
                                          int64_t timeout_ms, int64_t* offset, klamm_error_t** error);
/* Gets the offsets that committing NULL would store. Omits partitions that have no position yet. Never blocks. */
KLAMM_API int32_t klamm_consumer_positions(klamm_consumer_t* consumer, klamm_partitions_t** offsets,
                                           klamm_error_t** error);
/* Gets the distance from a partition's position to its last known end, or -1 if either is unknown. Never blocks. */
KLAMM_API int32_t klamm_consumer_current_lag(klamm_consumer_t* consumer, const char* topic, int32_t partition,
                                             int64_t* lag, klamm_error_t** error);
/* These get the first offset or the end offset of each partition. The end offset is the last stable offset, or the high
 * watermark with isolation.level=read_uncommitted. */
KLAMM_API int32_t klamm_consumer_beginning_offsets(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                                   int64_t timeout_ms, klamm_partitions_t** offsets,
                                                   klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_end_offsets(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                             int64_t timeout_ms, klamm_partitions_t** offsets, klamm_error_t** error);
/* Gets the offset and timestamp of the first record at or after each entry's `timestamp`. The offset is -1 if there
 * is no such record. */
KLAMM_API int32_t klamm_consumer_offsets_for_times(klamm_consumer_t* consumer, const klamm_partitions_t* times,
                                                   int64_t timeout_ms, klamm_partitions_t** offsets,
                                                   klamm_error_t** error);
/* Lists a topic's partitions, without offsets. The list is empty if the topic does not exist. */
KLAMM_API int32_t klamm_consumer_partitions_for(klamm_consumer_t* consumer, const char* topic, int64_t timeout_ms,
                                                klamm_partitions_t** partitions, klamm_error_t** error);

/* Stops poll from returning records from these partitions until they are resumed. Keeps records already fetched. */
KLAMM_API int32_t klamm_consumer_pause(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                       klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_resume(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                        klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_paused(klamm_consumer_t* consumer, klamm_partitions_t** partitions,
                                        klamm_error_t** error);
/* Interrupts the current blocking call, or the next one, with KLAMM_WAKEUP. Safe to call from any thread or a signal
 * handler. Does nothing for NULL. */
KLAMM_API void klamm_consumer_wakeup(klamm_consumer_t* consumer);
/* Closes the consumer: commits the finished records if enable.auto.commit is true, leaves the group and stops the I/O
 * thread. Returns within `timeout_ms` even if the network fails. KLAMM_DEFAULT_TIMEOUT means 30 s. It is safe to close
 * twice. */
KLAMM_API int32_t klamm_consumer_close(klamm_consumer_t* consumer, int64_t timeout_ms, klamm_error_t** error);

enum {
  KLAMM_DEFAULT_MEMBERSHIP = 0, /* a dynamic member leaves, and a static member (group.instance.id) remains */
  KLAMM_LEAVE_GROUP = 1,        /* the other members get its partitions at once */
  KLAMM_REMAIN_IN_GROUP = 2     /* its partitions wait until it returns as a static member, or its session times out */
};

/* Like klamm_consumer_close(), but `membership` chooses whether the member leaves its group. */
KLAMM_API int32_t klamm_consumer_close_with(klamm_consumer_t* consumer, int64_t timeout_ms, int32_t membership,
                                            klamm_error_t** error);

/* ---- Metrics ----------------------------------------------------------------------------------------------------- */

/* A metric, named as in Java. Averages and maximums cover about the last minute, or are NaN without a measurement. */
typedef struct klamm_metric {
  size_t struct_size;
  const char* group; /* such as "producer-metrics" */
  const char* name;  /* such as "record-send-total" */
  const struct klamm_property* tags;
  size_t tag_count;
  double value;
} klamm_metric_t;

/* These get a snapshot of whether a client can do its work. They never block. Any thread may call them until the client
 * is freed. A problem begins when the client would warn that its work is stalled. It ends when that work succeeds, or
 * 15 s after its last failure. A client that is closed or has failed fatally stays unhealthy. */
KLAMM_API int32_t klamm_producer_health(klamm_producer_t* producer, klamm_health_t** health, klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_health(klamm_consumer_t* consumer, klamm_health_t** health, klamm_error_t** error);
/* Returns the oldest problem in the words of its warning, or NULL if the client is healthy. */
KLAMM_API const char* klamm_health_problem(const klamm_health_t* health);
KLAMM_API void klamm_health_free(klamm_health_t* health);

/* These get a snapshot of a client's metrics. They never wait for a broker or a callback. Any thread may call them
 * until the client is freed, even while another thread polls or closes it. */
KLAMM_API int32_t klamm_producer_metrics(klamm_producer_t* producer, klamm_metrics_t** metrics, klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_metrics(klamm_consumer_t* consumer, klamm_metrics_t** metrics, klamm_error_t** error);
KLAMM_API size_t klamm_metrics_count(const klamm_metrics_t* metrics);
/* Returns the metric at `index`, or NULL if out of range. */
KLAMM_API const klamm_metric_t* klamm_metrics_at(const klamm_metrics_t* metrics, size_t index);
KLAMM_API void klamm_metrics_free(klamm_metrics_t* metrics);
/* Writes metrics of one or more clients in Prometheus's text format. Like snprintf(), it writes at most `capacity`
 * bytes, including a final NUL. `length` gets the length of the whole text. */
KLAMM_API int32_t klamm_metrics_to_prometheus(const klamm_metric_t* const* rows, size_t count, char* text,
                                              size_t capacity, size_t* length, klamm_error_t** error);

/* ---- Transactions ------------------------------------------------------------------------------------------------ */

/* The producer calls below need transactional.id. With it, the producer accepts records only inside a transaction.
 * Each call blocks for up to max.block.ms. Make one call at a time, and none from a delivery callback. At most one of
 * these is true for an error from such a call:
 *
 *     klamm_error_is_retriable   The call timed out and continues in the background. Repeat the same call.
 *     klamm_error_is_abortable   Abort the transaction and rewind the consumer. The producer remains usable.
 *     klamm_error_is_fatal       Free the producer. For example, another producer has fenced it.
 *
 * None is true for KLAMM_ILLEGAL_STATE and KLAMM_ILLEGAL_ARGUMENT, where the call had no effect, or for
 * KLAMM_OUT_OF_MEMORY, where you may repeat it. */

/* Prepares the producer for transactions. Call it once, before the others. Fences earlier producers with the same
 * transactional.id and aborts any transaction that they left open. */
KLAMM_API int32_t klamm_producer_init_transactions(klamm_producer_t* producer, klamm_error_t** error);
/* Starts a transaction. Never blocks. */
KLAMM_API int32_t klamm_producer_begin_transaction(klamm_producer_t* producer, klamm_error_t** error);
/* Adds a group's offsets to the transaction, usually those from klamm_records_next_offsets(). They take effect only if
 * the transaction commits. Returns KLAMM_COMMIT_FAILED, which is abortable, if the group has rebalanced. */
KLAMM_API int32_t klamm_producer_send_offsets_to_transaction(klamm_producer_t* producer,
                                                             const klamm_partitions_t* offsets,
                                                             const klamm_group_metadata_t* group,
                                                             klamm_error_t** error);
/* Sends all queued records, waits for their delivery reports and commits. Fails if any record failed. */
KLAMM_API int32_t klamm_producer_commit_transaction(klamm_producer_t* producer, klamm_error_t** error);
/* Aborts the transaction. Queued records are not sent, and their delivery reports carry an error. */
KLAMM_API int32_t klamm_producer_abort_transaction(klamm_producer_t* producer, klamm_error_t** error);

/* Gets a snapshot of the consumer's identity in its group. A rebalance makes it stale, so get one per transaction. */
KLAMM_API int32_t klamm_consumer_group_metadata(klamm_consumer_t* consumer, klamm_group_metadata_t** group,
                                                klamm_error_t** error);
KLAMM_API void klamm_group_metadata_free(klamm_group_metadata_t* group);

/* For a consume-transform-produce loop. While `holds` is not 0, a poll returns no records as long as the member rejoins
 * its group. It also returns none of a partition whose position a reset has moved, and may end early for such a reset.
 * Get these positions after each poll, commit them in a transaction, and release them. None of the calls blocks. */
KLAMM_API int32_t klamm_consumer_hold_for_transactions(klamm_consumer_t* consumer, int32_t holds,
                                                       klamm_error_t** error);
/* Gets the positions that wait for their commit, or none while the member rejoins. */
KLAMM_API int32_t klamm_consumer_held_resets(klamm_consumer_t* consumer, klamm_partitions_t** offsets,
                                             klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_release_resets(klamm_consumer_t* consumer, const klamm_partitions_t* committed,
                                                klamm_error_t** error);

#ifdef __cplusplus
}
#endif

#include "klamm_admin.h"
#include "klamm_assignor.h"
#include "klamm_loop.h"
#include "klamm_parallel.h"
#include "klamm_reading.h"
#include "klamm_share.h"

#endif
