/* The part of Klamm's C API for event loops, such as epoll, libuv and Python's asyncio. klamm.h includes this file, and
 * its rules apply. None of these functions blocks. A loop watches up to three kinds of descriptor for reading:
 *
 *     klamm_consumer_ready_descriptor    then call klamm_consumer_poll() with a timeout of 0
 *     klamm_producer_ready_descriptor    then call klamm_producer_take_deliveries() with a timeout of 0
 *     klamm_queue_ready_descriptor       then call klamm_queue_run(), which reports the results of all other calls
 *
 * One call per notification is enough, even in an edge-triggered loop. It may find nothing. Do not read or close a
 * descriptor. Stop watching it once its client is closed, and before you free its owner. */
#ifndef KLAMM_LOOP_H
#define KLAMM_LOOP_H

#include "klamm.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_revocation klamm_revocation_t;

/* ---- Results ----------------------------------------------------------------------------------------------------- */

/* Creates a queue, which carries results to your loop's thread. It is thread-safe, and can serve many clients. */
KLAMM_API int32_t klamm_queue_new(klamm_queue_t** queue, klamm_error_t** error);
/* Frees the queue. Its remaining callbacks never run. */
KLAMM_API void klamm_queue_free(klamm_queue_t* queue);
/* Gets a descriptor that is readable while the queue has results. */
KLAMM_API int32_t klamm_queue_ready_descriptor(klamm_queue_t* queue, int32_t* descriptor, klamm_error_t** error);
/* Runs the callbacks of the results that have arrived, in that order. Returns how many it ran. */
KLAMM_API size_t klamm_queue_run(klamm_queue_t* queue);

/* ---- Producer ---------------------------------------------------------------------------------------------------- */

/* Gets a descriptor that is readable while there are delivery reports to take. Requires delivery_queue_limit. */
KLAMM_API int32_t klamm_producer_ready_descriptor(klamm_producer_t* producer, int32_t* descriptor,
                                                  klamm_error_t** error);
/* Like klamm_producer_send_batch(), but rejects a record with KLAMM_WOULD_BLOCK if it would have to wait for metadata,
 * memory or its topic's queued records. */
KLAMM_API int32_t klamm_producer_try_send(klamm_producer_t* producer, const klamm_producer_record_t* records,
                                          size_t count, size_t* sent, klamm_error_t** error);
/* Like klamm_producer_partition_count(), but gives KLAMM_WOULD_BLOCK until the topic's metadata has arrived. */
KLAMM_API int32_t klamm_producer_try_partition_count(klamm_producer_t* producer, const char* topic, int32_t* count,
                                                     klamm_error_t** error);
/* Reports when it is time to repeat this thread's last call that gave KLAMM_WOULD_BLOCK. It may be rejected again.
 * After max.block.ms, reports why the record cannot be sent. */
KLAMM_API int32_t klamm_producer_when_writable(klamm_producer_t* producer, klamm_queue_t* queue, klamm_done_fn done,
                                               void* user, klamm_error_t** error);
/* Like klamm_producer_send_batch(), but a record that has to wait for metadata goes into its topic's queue, for up to
 * max.block.ms. No later record for its partition overtakes it. Flushing, committing and closing wait for it. Queued
 * records count towards delivery_queue_limit and buffer.memory. They take at most a quarter of buffer.memory, or what a
 * single record needs. A record that does not fit is rejected with KLAMM_WOULD_BLOCK. */
KLAMM_API int32_t klamm_producer_send_or_queue(klamm_producer_t* producer, const klamm_producer_record_t* records,
                                               size_t count, size_t* sent, klamm_error_t** error);

/* These work like the functions without "_async". For a flush, KLAMM_DEFAULT_TIMEOUT waits for every record. Once a
 * close has its result, klamm_producer_free() waits for no broker. */
KLAMM_API int32_t klamm_producer_flush_async(klamm_producer_t* producer, int64_t timeout_ms, klamm_queue_t* queue,
                                             klamm_done_fn done, void* user, klamm_error_t** error);
KLAMM_API int32_t klamm_producer_close_async(klamm_producer_t* producer, int64_t timeout_ms, klamm_queue_t* queue,
                                             klamm_done_fn done, void* user, klamm_error_t** error);
KLAMM_API int32_t klamm_producer_init_transactions_async(klamm_producer_t* producer, klamm_queue_t* queue,
                                                         klamm_done_fn done, void* user, klamm_error_t** error);
KLAMM_API int32_t klamm_producer_send_offsets_to_transaction_async(klamm_producer_t* producer,
                                                                   const klamm_partitions_t* offsets,
                                                                   const klamm_group_metadata_t* group,
                                                                   klamm_queue_t* queue, klamm_done_fn done, void* user,
                                                                   klamm_error_t** error);
KLAMM_API int32_t klamm_producer_commit_transaction_async(klamm_producer_t* producer, klamm_queue_t* queue,
                                                          klamm_done_fn done, void* user, klamm_error_t** error);
KLAMM_API int32_t klamm_producer_abort_transaction_async(klamm_producer_t* producer, klamm_queue_t* queue,
                                                         klamm_done_fn done, void* user, klamm_error_t** error);

/* ---- Consumer ---------------------------------------------------------------------------------------------------- */

/* Gets a descriptor that is readable whenever a poll has work: records, a rebalance, an error, a commit callback, a due
 * auto commit, or a third of max.poll.interval.ms without a poll. After klamm_consumer_unsubscribe(), it is readable
 * until one poll has failed with KLAMM_ILLEGAL_STATE. */
KLAMM_API int32_t klamm_consumer_ready_descriptor(klamm_consumer_t* consumer, int32_t* descriptor,
                                                  klamm_error_t** error);
/* These are the two halves of a poll, for a binding that returns one record at a time. Each counts as a poll for
 * max.poll.interval.ms, and starts the auto commit if that is due.
 *
 * The first runs rebalances, listeners and commit callbacks, and updates the descriptor. It takes no records. Only
 * its next call looks up positions after on_partitions_assigned, or rejoins after on_partitions_lost. A binding can
 * thus wait for a listener's coroutine, or raise its exception, between the two calls.
 *
 * The second gets up to `limit` records, and at most max.poll.records. It gets none while the first has work to do, so
 * call that after an empty result. *records must be NULL, or an earlier result, which is emptied and reused. Unlike
 * after a poll, klamm_consumer_assign() does not commit these records. */
KLAMM_API int32_t klamm_consumer_run_events(klamm_consumer_t* consumer, klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_take(klamm_consumer_t* consumer, size_t limit, klamm_records_t** records,
                                      klamm_error_t** error);
/* Sets *result to 1 if klamm_consumer_take() would find `count` records, or if waiting cannot add any, as with a full
 * buffer. Otherwise sets it to 0, and the records that are buffered now do not make the descriptor readable, until the
 * next call. Takes nothing. Fails with KLAMM_ILLEGAL_ARGUMENT if `count` exceeds max.poll.records. */
KLAMM_API int32_t klamm_consumer_has_records(klamm_consumer_t* consumer, size_t count, int32_t* result,
                                             klamm_error_t** error);
/* Like klamm_consumer_seek_all(), for records of the last klamm_consumer_take() that you cannot deliver yet. They
 * return to the front of the buffer, the last row first, unless a rebalance or a new leader requires another fetch.
 * Does not block. */
KLAMM_API int32_t klamm_consumer_put_back(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                          klamm_error_t** error);
/* Lets on_partitions_revoked return before its work is done. The member keeps the partitions and may commit them until
 * you free *revocation, for up to max.poll.interval.ms. Keep polling meanwhile. Sets *revocation to NULL if the
 * partitions are lost, and inside klamm_consumer_unsubscribe() or _close(). Fails with KLAMM_ILLEGAL_STATE outside the
 * listener. */
KLAMM_API int32_t klamm_consumer_extend_revocation(klamm_consumer_t* consumer, klamm_revocation_t** revocation,
                                                   klamm_error_t** error);
/* Lets the revocation continue. May be called from any thread, even after the consumer is freed. */
KLAMM_API void klamm_revocation_free(klamm_revocation_t* revocation);

/* Like klamm_consumer_commit_sync(). Unlike with klamm_consumer_commit_async(), the result needs no poll. */
KLAMM_API int32_t klamm_consumer_commit_with_retries(klamm_consumer_t* consumer, const klamm_partitions_t* offsets,
                                                     int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done,
                                                     void* user, klamm_error_t** error);
/* Treats the last commit with this `user`, which must not be NULL, like an interrupted klamm_consumer_commit_sync().
 * It still makes its first attempt, but no other. Its result is still reported. Does nothing if it has ended. */
KLAMM_API int32_t klamm_consumer_abandon_commit(klamm_consumer_t* consumer, void* user, klamm_error_t** error);
/* These work like the functions without "_async". Their results need no poll. */
KLAMM_API int32_t klamm_consumer_committed_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                                 int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done,
                                                 void* user, klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_beginning_offsets_async(klamm_consumer_t* consumer,
                                                         const klamm_partitions_t* partitions, int64_t timeout_ms,
                                                         klamm_queue_t* queue, klamm_done_fn done, void* user,
                                                         klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_end_offsets_async(klamm_consumer_t* consumer, const klamm_partitions_t* partitions,
                                                   int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done,
                                                   void* user, klamm_error_t** error);
KLAMM_API int32_t klamm_consumer_offsets_for_times_async(klamm_consumer_t* consumer, const klamm_partitions_t* times,
                                                         int64_t timeout_ms, klamm_queue_t* queue, klamm_done_fn done,
                                                         void* user, klamm_error_t** error);
/* Like klamm_consumer_partitions_for(), but makes one attempt. Repeat it if the error is retriable. */
KLAMM_API int32_t klamm_consumer_partitions_for_async(klamm_consumer_t* consumer, const char* topic, int64_t timeout_ms,
                                                      klamm_queue_t* queue, klamm_done_fn done, void* user,
                                                      klamm_error_t** error);
/* Starts to close the consumer, as klamm_consumer_close_with() does. Keep polling until the result arrives or a poll
 * gives KLAMM_CLOSED: the polls perform the steps, and return no more records. */
KLAMM_API int32_t klamm_consumer_close_async(klamm_consumer_t* consumer, int64_t timeout_ms, int32_t membership,
                                             klamm_queue_t* queue, klamm_done_fn done, void* user,
                                             klamm_error_t** error);

#ifdef __cplusplus
}
#endif

#endif
