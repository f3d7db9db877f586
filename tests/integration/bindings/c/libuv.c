/* A producer and a consumer on a libuv loop:  c_libuv BROKER_PID SERVERS
 *
 * Only a timer on the loop resumes the paused broker, so a call that blocked the loop would time out. */
#include <signal.h>
#include <uv.h>

#include "check.h"

enum { RECORDS = 300, TICKS = 500 };

static const char* topic;
static klamm_partitions_t* partition;
static klamm_queue_t* queue;
static klamm_producer_t* producer;
static klamm_consumer_t* consumer;
static uv_poll_t queue_watch, producer_watch, consumer_watch;
static int broker, ticks, pending, refusals, sent, delivered, received;
static uint64_t last_tick, longest_gap;

/* Passes a call's result to on_done(). */
#define CALL(function, ...)                                  \
  do {                                                       \
    ++pending;                                               \
    OK(function(__VA_ARGS__, queue, on_done, NULL, &error)); \
  } while (0)

static int64_t found_offset;
static void on_done(const klamm_partitions_t* offsets, const klamm_error_t* failure, void* revocation) {
  if (failure != NULL) fail(__FILE__, __LINE__, klamm_error_message(failure));
  if (offsets != NULL) found_offset = klamm_partitions_at(offsets, 0)->offset;
  klamm_revocation_free(revocation);
  --pending;
}

static void on_refused(const klamm_partitions_t* offsets, const klamm_error_t* failure, void* user) {
  CHECK(offsets == NULL && klamm_error_code(failure) == *(int*)user);
  --pending;
}

static void await_results(void) {
  while (pending > 0) uv_run(uv_default_loop(), UV_RUN_ONCE);
}

/* Sends the first half with try_send, and queues the second. */
static void on_writable(const klamm_partitions_t* offsets, const klamm_error_t* failure, void* user) {
  on_done(offsets, failure, user);
  for (; sent < RECORDS; ++sent) {
    char value[1000] = "";
    snprintf(value, sizeof value, "%d", sent);
    const klamm_header_t header = {"n", 1, value, 4};
    klamm_producer_record_t record = {.struct_size = sizeof record,
                                      .topic = topic,
                                      .value = value,
                                      .value_size = sizeof value,
                                      .headers = &header,
                                      .header_count = 1};
    const int32_t code =
        (sent < RECORDS / 2 ? klamm_producer_try_send : klamm_producer_send_or_queue)(producer, &record, 1, NULL, NULL);
    if (code == KLAMM_OK) continue;
    CHECK(code == KLAMM_WOULD_BLOCK);
    ++refusals;
    ++pending;
    OK(klamm_producer_when_writable(producer, queue, on_writable, NULL, &error));
    return;
  }
}

static void take_records(void) {
  klamm_records_t* records = NULL;
  const int32_t code = klamm_consumer_poll(consumer, 0, &records, NULL);
  if (code == KLAMM_CLOSED) {
    uv_poll_stop(&consumer_watch);
    return;
  }
  CHECK(code == KLAMM_OK);
  klamm_consumer_record_t record = {.struct_size = sizeof record};
  klamm_header_t header;
  for (size_t count; klamm_records_read(records, &record, 1, &count, NULL) == KLAMM_OK && count == 1; ++received) {
    CHECK(atoi(record.value) == received);
    CHECK(klamm_record_headers(&record, &header, 1) == 1 && atoi(header.value) == received);
  }
  klamm_records_free(records);
}

static void on_readable(uv_poll_t* watch, int status, int events) {
  CHECK(status == 0 && events == UV_READABLE);
  if (watch == &queue_watch) CHECK(klamm_queue_run(queue) > 0);
  if (watch == &consumer_watch) take_records();
  if (watch != &producer_watch) return;
  klamm_deliveries_t* deliveries = NULL;
  OK(klamm_producer_take_deliveries(producer, 0, &deliveries, &error));
  CHECK(klamm_deliveries_count(deliveries) > 0);
  delivered += (int)klamm_deliveries_count(deliveries);
  klamm_deliveries_free(deliveries);
}

static void on_tick(uv_timer_t* timer) {
  const uint64_t now = uv_hrtime();
  if (ticks > 0 && now - last_tick > longest_gap) longest_gap = now - last_tick;
  last_tick = now;
  if (++ticks == TICKS / 5) {
    ++pending;
    on_writable(NULL, NULL, NULL);
    CALL(klamm_consumer_beginning_offsets_async, consumer, partition, KLAMM_DEFAULT_TIMEOUT);
  }
  if (ticks < TICKS) return;
  CHECK(pending == 2 && refusals == 1 && delivered == 0);
  printf("the longest gap between %d ticks was %.1f ms\n", ticks, (double)longest_gap / 1e6);
  uv_timer_stop(timer);
  CHECK(kill(broker, SIGCONT) == 0);
}

static int revocations;
static void on_partitions_revoked(klamm_consumer_t* member, const klamm_partitions_t* partitions, void* user) {
  klamm_revocation_t* revocation = NULL;
  OK(klamm_consumer_extend_revocation(member, &revocation, &error));
  CHECK(revocation != NULL && klamm_partitions_count(partitions) == 1 && user == NULL);
  ++revocations;
  ++pending;
  OK(klamm_consumer_commit_with_retries(member, NULL, KLAMM_DEFAULT_TIMEOUT, queue, on_done, revocation, &error));
}

static void watch(uv_poll_t* handle, int32_t descriptor) {
  CHECK(uv_poll_init(uv_default_loop(), handle, descriptor) == 0 &&
        uv_poll_start(handle, UV_READABLE, on_readable) == 0);
}

/* It reads the records before their transaction commits. */
static klamm_consumer_t* new_uncommitted_consumer(void) {
  const char* pairs[] = {"isolation.level", "read_uncommitted", "enable.auto.commit", "false", "group.id", topic, NULL};
  klamm_config_t* config = config_with(pairs);
  OK(klamm_config_set(config, "auto.offset.reset", "earliest", &error));
  klamm_consumer_t* created = NULL;
  OK(klamm_consumer_new(config, &created, &error));
  klamm_config_free(config);
  return created;
}

static void start_clients(void) {
  const char* pairs[] = {"transactional.id", topic, "buffer.memory", "65536", NULL};
  klamm_config_t* config = config_with(pairs);
  const klamm_producer_options_t options = {.struct_size = sizeof options, .delivery_queue_limit = RECORDS};
  const klamm_rebalance_listener_t listener = {.struct_size = sizeof listener, .on_partitions_revoked = on_partitions_revoked};
  int32_t descriptor = -1;
  OK(klamm_queue_new(&queue, &error));
  OK(klamm_queue_ready_descriptor(queue, &descriptor, &error));
  watch(&queue_watch, descriptor);
  OK(klamm_producer_new(config, &options, &producer, &error));
  OK(klamm_producer_ready_descriptor(producer, &descriptor, &error));
  watch(&producer_watch, descriptor);
  consumer = new_uncommitted_consumer();
  OK(klamm_consumer_ready_descriptor(consumer, &descriptor, &error));
  watch(&consumer_watch, descriptor);
  OK(klamm_consumer_subscribe(consumer, &topic, 1, &listener, &error));
  klamm_config_free(config);
}

static void finish_transaction(void) {
  klamm_group_metadata_t* group = NULL;
  OK(klamm_consumer_group_metadata(consumer, &group, &error));
  CALL(klamm_producer_send_offsets_to_transaction_async, producer, partition, group);
  CALL(klamm_producer_flush_async, producer, KLAMM_DEFAULT_TIMEOUT);
  CALL(klamm_consumer_end_offsets_async, consumer, partition, KLAMM_DEFAULT_TIMEOUT);
  klamm_group_metadata_free(group);
  await_results();
  CHECK(found_offset == RECORDS);
  CALL(klamm_producer_commit_transaction_async, producer);
  CALL(klamm_consumer_offsets_for_times_async, consumer, partition, KLAMM_DEFAULT_TIMEOUT);
  await_results();
  CHECK(found_offset == 0);
  int expected = KLAMM_ILLEGAL_STATE;
  ++pending;
  OK(klamm_producer_abort_transaction_async(producer, queue, on_refused, &expected, &error));
  CALL(klamm_consumer_committed_async, consumer, partition, KLAMM_DEFAULT_TIMEOUT);
  await_results();
  CHECK(found_offset == 7);
}

int main(int argc, char** argv) {
  CHECK(argc == 3);
  broker = atoi(argv[1]);
  use_cluster(argc - 2, argv + 2);
  topic = new_name("libuv");
  const klamm_partition_t entry = {.struct_size = sizeof entry, .topic = topic, .offset = 7};
  partition = klamm_partitions_new();
  OK(klamm_partitions_add_entry(partition, &entry, &error));
  create_topic(topic, 1);
  start_clients();
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_flush_async(producer, 0, NULL, on_done, NULL, &error));
  CALL(klamm_producer_init_transactions_async, producer);
  await_results();
  OK(klamm_producer_begin_transaction(producer, &error));

  CHECK(kill(broker, SIGSTOP) == 0);
  static uv_timer_t timer;
  CHECK(uv_timer_init(uv_default_loop(), &timer) == 0 && uv_timer_start(&timer, on_tick, 1, 1) == 0);
  while (received < RECORDS || delivered < RECORDS || pending > 0) uv_run(uv_default_loop(), UV_RUN_ONCE);
  finish_transaction();

  CALL(klamm_producer_close_async, producer, KLAMM_DEFAULT_TIMEOUT);
  CALL(klamm_consumer_close_async, consumer, KLAMM_DEFAULT_TIMEOUT, KLAMM_DEFAULT_MEMBERSHIP);
  await_results();
  CHECK(revocations == 1);
  klamm_consumer_free(consumer);
  klamm_producer_free(producer);
  klamm_queue_free(queue);
  klamm_partitions_free(partition);
  return 0;
}
