/* The share consumer of Klamm's C API. klamm.h includes this file, and its rules for consumers apply.
 *
 * A share group is a work queue: many members take records from the same partition. The broker locks each delivered
 * record for its member, by default for 30 s, and delivers it again unless the member acknowledges it in that time.
 *
 * With share.acknowledgement.mode=implicit, the default, the next poll or commit accepts the records that you have
 * read, and the next poll returns the others; see klamm_consumer_poll(). Closing accepts nothing. With
 * share.acknowledgement.mode=explicit, call klamm_share_consumer_acknowledge() for each record. */
#ifndef KLAMM_SHARE_H
#define KLAMM_SHARE_H

#include "klamm.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_share_consumer klamm_share_consumer_t;

enum {
  KLAMM_ACKNOWLEDGE_ACCEPT = 1,  /* the record is done */
  KLAMM_ACKNOWLEDGE_RELEASE = 2, /* deliver it again, unless it has reached the group's delivery limit */
  KLAMM_ACKNOWLEDGE_REJECT = 3,  /* never deliver it again; it goes to the group's dead-letter topic, if there is one */
  KLAMM_ACKNOWLEDGE_RENEW = 4    /* restart its lock, and return it from a later poll */
};

/* Starts a share consumer and its I/O thread; does not wait for a broker. Requires group.id. A key for consumer groups,
 * such as auto.offset.reset, gives KLAMM_INVALID_CLIENT_CONFIG. */
KLAMM_API int32_t klamm_share_consumer_new(const klamm_config_t* config, klamm_share_consumer_t** consumer,
                                           klamm_error_t** error);
/* Closes the consumer with the default timeout and frees it. Does nothing if called from its callback. */
KLAMM_API void klamm_share_consumer_free(klamm_share_consumer_t* consumer);

/* Replaces the subscription. The next poll joins the group. A `count` of 0 unsubscribes. */
KLAMM_API int32_t klamm_share_consumer_subscribe(klamm_share_consumer_t* consumer, const char* const* topics,
                                                 size_t count, klamm_error_t** error);
/* Leaves the group without waiting. You can still acknowledge and commit the records of the last poll. */
KLAMM_API int32_t klamm_share_consumer_unsubscribe(klamm_share_consumer_t* consumer, klamm_error_t** error);
/* Gets the subscribed topics. Only their names are set. */
KLAMM_API int32_t klamm_share_consumer_subscription(klamm_share_consumer_t* consumer, klamm_topics_t** topics,
                                                    klamm_error_t** error);

/* Sends the acknowledgements of the last poll, and gets new records. Blocks until there are some or `timeout_ms`
 * expires. With share.acquire.mode=batch_optimized, the result may exceed max.poll.records to finish a batch. Without a
 * mode, it exceeds that only with Kafka 4.1, or just after the assignment or a leader has changed.
 *
 * Gives KLAMM_ILLEGAL_STATE in explicit mode if a record of the last poll is not acknowledged, and
 * KLAMM_UNSUPPORTED_VERSION if the cluster has no share groups. */
KLAMM_API int32_t klamm_share_consumer_poll(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                            klamm_records_t** records, klamm_error_t** error);
/* Sets the outcome of a record of the last poll to a KLAMM_ACKNOWLEDGE_* type. Never blocks: the next poll, commit or
 * close sends it. Gives KLAMM_ILLEGAL_STATE in implicit mode, or if the record is not waiting for an outcome. */
KLAMM_API int32_t klamm_share_consumer_acknowledge(klamm_share_consumer_t* consumer, const char* topic,
                                                   int32_t partition, int64_t offset, int32_t type,
                                                   klamm_error_t** error);
/* Gets the duration of the locks on the last records, or -1 before the first ones. */
KLAMM_API int32_t klamm_share_consumer_acquisition_lock_timeout_ms(klamm_share_consumer_t* consumer,
                                                                   int64_t* timeout_ms, klamm_error_t** error);

/* Sends the acknowledgements and waits for up to `timeout_ms`; KLAMM_DEFAULT_TIMEOUT means default.api.timeout.ms.
 *
 * Sets *results as an admin call does, unless `results` is NULL: it has one result for each partition that had
 * acknowledgements, and the call returns the first error. klamm_results_offset() names the partition. Its
 * records may be delivered again after an error, such as KLAMM_INVALID_RECORD_STATE for an expired lock. */
KLAMM_API int32_t klamm_share_consumer_commit_sync(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                                   klamm_results_t** results, klamm_error_t** error);
/* Sends the acknowledgements without waiting. */
KLAMM_API int32_t klamm_share_consumer_commit_async(klamm_share_consumer_t* consumer, klamm_error_t** error);
/* Sets the callback that gets the result of every acknowledgement, once. Its list has an entry for each offset. It runs
 * inside a later poll, commit or close, and must not call the consumer. NULL removes it. */
KLAMM_API int32_t klamm_share_consumer_set_acknowledgement_commit_callback(klamm_share_consumer_t* consumer,
                                                                           klamm_commit_fn callback, void* user,
                                                                           klamm_error_t** error);

/* These work like klamm_consumer_health(), _metrics() and _wakeup(). Any thread may call them. */
KLAMM_API int32_t klamm_share_consumer_health(klamm_share_consumer_t* consumer, klamm_health_t** health,
                                              klamm_error_t** error);
KLAMM_API int32_t klamm_share_consumer_metrics(klamm_share_consumer_t* consumer, klamm_metrics_t** metrics,
                                               klamm_error_t** error);
KLAMM_API void klamm_share_consumer_wakeup(klamm_share_consumer_t* consumer);
/* Sends the acknowledgements, releases all other records, leaves the group and stops the I/O thread. In implicit mode,
 * commit first. Returns within `timeout_ms`; KLAMM_DEFAULT_TIMEOUT means 30 s. It is safe to close twice. */
KLAMM_API int32_t klamm_share_consumer_close(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                             klamm_error_t** error);

/* ---- Event loops; see klamm_loop.h ------------------------------------------------------------------------------- */

/* Gets a descriptor that is readable whenever a poll has work. Watch it only while you are ready for more records, and
 * then poll with a timeout of 0. */
KLAMM_API int32_t klamm_share_consumer_ready_descriptor(klamm_share_consumer_t* consumer, int32_t* descriptor,
                                                        klamm_error_t** error);
/* Like klamm_share_consumer_commit_sync(), but returns at once. The result needs no poll. klamm_queue_run() sets
 * *results just before it calls `done`, so that variable must stay valid until then, or until you free the queue. */
KLAMM_API int32_t klamm_share_consumer_commit_with_retries(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                                           klamm_results_t** results, klamm_queue_t* queue,
                                                           klamm_done_fn done, void* user, klamm_error_t** error);
/* Starts to close the consumer. Keep polling until the result arrives or a poll gives KLAMM_CLOSED. Those polls return
 * no records, and accept none. */
KLAMM_API int32_t klamm_share_consumer_close_async(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                                   klamm_queue_t* queue, klamm_done_fn done, void* user,
                                                   klamm_error_t** error);

#ifdef __cplusplus
}
#endif

#endif
