/* Producing, and delivery reports. */
#define _POSIX_C_SOURCE 200809L

#include <pthread.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "check.h"

enum { RECORDS = 10000, PARTITIONS = 3 };

typedef struct {
  int count;
  int failed;
  int next[PARTITIONS]; /* the next expected offset */
  char seen[RECORDS];
  int32_t last_code;
  char last_topic[300];
  klamm_producer_t* producer;
} outcome_t;

/* No lock is needed: deliveries arrive on one thread, and flush() synchronizes with it. */
static void on_delivery(const klamm_delivery_t* delivery, void* user) {
  outcome_t* outcome = user;
  outcome->count++;
  outcome->last_code = delivery->error_code;
  CHECK(delivery->struct_size == sizeof *delivery);
  CHECK(klamm_error_code(delivery->error) == delivery->error_code);
  snprintf(outcome->last_topic, sizeof outcome->last_topic, "%s", delivery->topic);
  if (delivery->error != NULL) {
    outcome->failed++;
    return;
  }
  char* mark = delivery->user;
  if (mark == NULL) return;
  CHECK(mark >= outcome->seen && mark < outcome->seen + RECORDS && *mark == 0);
  *mark = 1;
  CHECK(delivery->partition == (int32_t)((mark - outcome->seen) % PARTITIONS));
  CHECK(delivery->offset == outcome->next[delivery->partition]++); /* in the order of the sends */
  CHECK(delivery->timestamp == 1000 + (mark - outcome->seen));
}

void test_ten_thousand_deliveries(void) {
  static outcome_t outcome;
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.on_delivery = on_delivery;
  options.user = &outcome;
  klamm_producer_t* producer = new_producer(&options);
  const char* topic = new_name("ten-thousand");
  int32_t partitions = 0;
  create_topic(topic, PARTITIONS);
  OK(klamm_producer_partition_count(producer, topic, &partitions, &error));
  CHECK(partitions == PARTITIONS);
  for (int i = 0; i < RECORDS; i++) {
    char text[20];
    klamm_producer_record_t record = {.struct_size = sizeof record};
    record.topic = topic;
    record.has_partition = 1;
    record.partition = i % PARTITIONS;
    record.has_timestamp = 1;
    record.timestamp = 1000 + i;
    record.key = "k";
    record.key_size = 1;
    record.value = text;
    record.value_size = (size_t)snprintf(text, sizeof text, "value %d", i);
    record.user = &outcome.seen[i];
    OK(klamm_producer_send(producer, &record, &error));
  }
  OK(klamm_producer_flush(producer, &error));
  CHECK(outcome.count == RECORDS && outcome.failed == 0);
  CHECK(memchr(outcome.seen, 0, RECORDS) == NULL);
  CHECK(strcmp(outcome.last_topic, topic) == 0);
  OK(klamm_producer_close(producer, KLAMM_DEFAULT_TIMEOUT, &error));
  klamm_producer_free(producer);
}

/* A valid call gets exactly one delivery, even if the record fails. An invalid call gets none. */
void test_failed_deliveries(void) {
  static outcome_t outcome;
  static char large[2 << 20];
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.on_delivery = on_delivery;
  options.user = &outcome;
  klamm_producer_t* producer = new_producer(&options);
  const char* topic = new_name("failures");
  create_topic(topic, 1);

  klamm_producer_record_t record = {.struct_size = sizeof record};
  record.topic = "no topic can be called this";
  OK(klamm_producer_send(producer, &record, &error));
  OK(klamm_producer_flush(producer, &error));
  CHECK(outcome.count == 1 && outcome.last_code == KLAMM_INVALID_TOPIC_EXCEPTION);
  CHECK(strcmp(outcome.last_topic, record.topic) == 0);

  record.topic = topic;
  record.value = large;
  record.value_size = sizeof large;
  OK(klamm_producer_send(producer, &record, &error));
  CHECK(outcome.count == 2 && outcome.last_code == KLAMM_MESSAGE_TOO_LARGE);

  record.value = NULL;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error)); /* nonzero size, NULL data */
  record.value_size = 0;
  record.has_partition = 1;
  record.partition = -3;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error));
  record.has_partition = 0;
  record.header_count = 2;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error));
  record.header_count = 0;
  record.has_timestamp = 1;
  record.timestamp = -1;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error));
  record.has_timestamp = 0;
  record.value = large;
  record.value_size = (size_t)-1; /* as from a language without unsigned integers */
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error));
  CHECK(outcome.count == 2);
  klamm_producer_free(producer);
}

/* Sends a batch and reads an array of deliveries, as a language binding would. */
void test_kept_deliveries(void) {
  enum { BATCH = 100, LIMIT = 250 };
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.delivery_queue_limit = LIMIT;
  klamm_producer_t* producer = new_producer(&options);
  const char* topic = new_name("kept");
  create_topic(topic, 1);
  klamm_producer_record_t records[BATCH];
  memset(records, 0, sizeof records);
  records[0].struct_size = sizeof *records; /* only the first struct_size is used */
  for (int i = 0; i < BATCH; i++) {
    records[i].topic = topic;
    records[i].value = "x";
    records[i].value_size = 1;
    records[i].user = &records[i];
  }
  size_t sent = 0;
  OK(klamm_producer_send_batch(producer, records, BATCH, &sent, &error));
  CHECK(sent == BATCH);
  OK(klamm_producer_send_batch(producer, records, BATCH, &sent, &error));
  FAILS(KLAMM_BUFFER_EXHAUSTED, klamm_producer_send_batch(producer, records, BATCH, &sent, &error));
  CHECK(sent == LIMIT - 2 * BATCH);
  records[0].topic = "no topic can be called this";
  OK(klamm_producer_flush(producer, &error));

  klamm_deliveries_t* deliveries = NULL;
  klamm_delivery_t rows[64];
  rows[0].struct_size = sizeof *rows;
  OK(klamm_producer_take_deliveries(producer, 10000, &deliveries, &error));
  CHECK(klamm_deliveries_count(deliveries) == LIMIT);
  OK(klamm_producer_send(producer, records, &error)); /* there is room again */
  size_t read = 0, n;
  for (;;) {
    OK(klamm_deliveries_read(deliveries, rows, 64, &n, &error));
    if (n == 0) break;
    for (size_t i = 0; i < n; i++, read++) {
      CHECK(rows[i].error == NULL && rows[i].offset == (int64_t)read && rows[i].user == &records[read % BATCH]);
      CHECK(strcmp(rows[i].topic, topic) == 0);
    }
  }
  CHECK(read == LIMIT);
  klamm_deliveries_free(deliveries);

  /* Errors and strings stay valid as long as the deliveries, even after the producer is freed. */
  OK(klamm_producer_take_deliveries(producer, 10000, &deliveries, &error));
  klamm_producer_free(producer);
  rows[0].struct_size = 0;
  FAILS(KLAMM_ILLEGAL_ARGUMENT,
        klamm_deliveries_read(deliveries, rows, 64, &n, &error)); /* not the end: nothing was read */
  rows[0].struct_size = sizeof *rows;
  OK(klamm_deliveries_read(deliveries, rows, 64, &n, &error));
  CHECK(n == 1);
  CHECK(rows[0].error_code == KLAMM_INVALID_TOPIC_EXCEPTION && *klamm_error_message(rows[0].error) != '\0');
  CHECK(strcmp(rows[0].topic, "no topic can be called this") == 0);
  OK(klamm_deliveries_read(deliveries, rows, 64, &n, &error));
  CHECK(n == 0);
  klamm_deliveries_free(deliveries);
}

/* A rejected send does not use up queue space. */
void test_refused_sends(void) {
  enum { LIMIT = 10, REFUSED = 5 };
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.delivery_queue_limit = LIMIT;
  klamm_producer_t* producer = new_producer(&options);
  klamm_producer_record_t record = {.struct_size = sizeof record};
  record.topic = new_name("refused");
  create_topic(record.topic, 1);
  for (int round = 0; round < 3; round++) {
    klamm_deliveries_t* deliveries = NULL;
    for (int i = 0; i < LIMIT; i++) OK(klamm_producer_send(producer, &record, &error));
    for (int i = 0; i < REFUSED; i++) FAILS(KLAMM_BUFFER_EXHAUSTED, klamm_producer_send(producer, &record, &error));
    OK(klamm_producer_flush(producer, &error));
    OK(klamm_producer_take_deliveries(producer, 10000, &deliveries, &error));
    CHECK(klamm_deliveries_count(deliveries) == LIMIT);
    klamm_deliveries_free(deliveries);
  }
  klamm_producer_free(producer);
}

static void* take_one(void* producer) {
  klamm_deliveries_t* deliveries = NULL;
  OK(klamm_producer_take_deliveries(producer, 60000, &deliveries, &error));
  CHECK(klamm_deliveries_count(deliveries) == 1);
  klamm_deliveries_free(deliveries);
  return NULL;
}

/* One thread blocks while another polls repeatedly. The blocked thread must still wake up. */
void test_two_takers(void) {
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.delivery_queue_limit = 10;
  klamm_producer_t* producer = new_producer(&options);
  klamm_producer_record_t record = {.struct_size = sizeof record};
  klamm_deliveries_t* deliveries = NULL;
  pthread_t waiting;
  const time_t began = time(NULL);
  record.topic = new_name("taken");
  create_topic(record.topic, 1);
  CHECK(pthread_create(&waiting, NULL, take_one, producer) == 0);
  for (int i = 0; i < 100; i++) {
    OK(klamm_producer_take_deliveries(producer, 1, &deliveries, &error));
    CHECK(klamm_deliveries_count(deliveries) == 0);
    klamm_deliveries_free(deliveries);
  }
  OK(klamm_producer_send(producer, &record, &error));
  CHECK(pthread_join(waiting, NULL) == 0);
  CHECK(time(NULL) - began < 50);
  klamm_producer_free(producer);
}

typedef struct {
  klamm_producer_t* producer;
  size_t count;
} taker_t;

/* Collects deliveries until no more can arrive. */
static void* take_all(void* user) {
  taker_t* taker = user;
  klamm_deliveries_t* deliveries = NULL;
  int32_t code;
  while ((code = klamm_producer_take_deliveries(taker->producer, INT64_MAX, &deliveries, NULL)) == KLAMM_OK) {
    taker->count += klamm_deliveries_count(deliveries);
    klamm_deliveries_free(deliveries);
  }
  CHECK(code == KLAMM_CLOSED);
  return NULL;
}

/* A thread that waits forever gets every delivery, and then KLAMM_CLOSED. */
void test_close_ends_taking(void) {
  enum { TAKERS = 3, SENT = 1000 };
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.delivery_queue_limit = SENT;
  klamm_producer_t* producer = new_producer(&options);
  klamm_producer_record_t record = {.struct_size = sizeof record};
  klamm_deliveries_t* deliveries = NULL;
  taker_t takers[TAKERS];
  pthread_t threads[TAKERS];
  size_t count = 0;
  record.topic = new_name("closed");
  create_topic(record.topic, 1);
  for (int i = 0; i < TAKERS; i++) {
    takers[i] = (taker_t){producer, 0};
    CHECK(pthread_create(&threads[i], NULL, take_all, &takers[i]) == 0);
  }
  for (int i = 0; i < SENT; i++) OK(klamm_producer_send(producer, &record, &error));
  OK(klamm_producer_close(producer, KLAMM_DEFAULT_TIMEOUT, &error));
  for (int i = 0; i < TAKERS; i++) {
    CHECK(pthread_join(threads[i], NULL) == 0);
    count += takers[i].count;
  }
  CHECK(count == SENT);
  FAILS(KLAMM_CLOSED, klamm_producer_take_deliveries(producer, INT64_MAX, &deliveries, &error));
  klamm_producer_free(producer);

  /* Uncollected deliveries remain available. */
  producer = new_producer(&options);
  OK(klamm_producer_send(producer, &record, &error));
  OK(klamm_producer_close(producer, KLAMM_DEFAULT_TIMEOUT, &error));
  OK(klamm_producer_take_deliveries(producer, INT64_MAX, &deliveries, &error));
  CHECK(klamm_deliveries_count(deliveries) == 1);
  klamm_deliveries_free(deliveries);
  klamm_producer_free(producer);
}

static void pause_ms(long ms) {
  struct timespec time = {0, ms * 1000 * 1000};
  nanosleep(&time, NULL);
}

static klamm_producer_t* keeping_producer(const char* key, const char* value, size_t limit) {
  const char* pairs[] = {key, value, NULL};
  klamm_config_t* config = config_with(pairs);
  klamm_producer_options_t options = {.struct_size = sizeof options, .delivery_queue_limit = limit};
  klamm_producer_t* producer = NULL;
  OK(klamm_config_set_logger(config, KLAMM_LOG_ERROR, NULL, NULL, &error));
  OK(klamm_producer_new(config, &options, &producer, &error));
  klamm_config_free(config);
  return producer;
}

/* Returns NULL unless the record was accepted. */
static void* send_one(void* producer) {
  klamm_producer_record_t record = {.struct_size = sizeof record, .topic = "t"};
  return klamm_producer_send(producer, &record, NULL) == KLAMM_OK ? producer : NULL;
}

/* If close interrupts a send, its delivery report must arrive before KLAMM_CLOSED. */
void test_close_during_sends(void) {
  enum { SENDERS = 16 };
  for (int round = 0; round < 30; round++) {
    taker_t taker = {keeping_producer("bootstrap.servers", "127.0.0.1:1", SENDERS), 0};
    pthread_t senders[SENDERS];
    size_t accepted = 0;
    for (int i = 0; i < SENDERS; i++) CHECK(pthread_create(&senders[i], NULL, send_one, taker.producer) == 0);
    pause_ms(10);
    OK(klamm_producer_close(taker.producer, 0, &error));
    take_all(&taker);
    for (int i = 0; i < SENDERS; i++) {
      void* result = NULL;
      CHECK(pthread_join(senders[i], &result) == 0);
      accepted += result != NULL;
    }
    CHECK(taker.count == accepted);
    klamm_producer_free(taker.producer);
  }
  /* A closed producer reports that it is closed, even if its queue is full. */
  klamm_producer_t* full = keeping_producer("linger.ms", "0", 1);
  klamm_producer_record_t record = {.struct_size = sizeof record, .topic = ""};
  OK(klamm_producer_send(full, &record, &error));
  OK(klamm_producer_close(full, 0, &error));
  FAILS(KLAMM_CLOSED, klamm_producer_send(full, &record, &error));
  klamm_producer_free(full);
}

/* The child cleans up like an exit handler, while a parent thread is waiting for a lingering record. */
void test_cleanup_in_a_forked_child(void) {
  taker_t taker = {keeping_producer("linger.ms", "60000", 1), 0};
  klamm_producer_record_t record = {.struct_size = sizeof record, .topic = new_name("forked")};
  pthread_t thread;
  int status = -1;
  create_topic(record.topic, 1);
  CHECK(pthread_create(&thread, NULL, take_all, &taker) == 0);
  OK(klamm_producer_send(taker.producer, &record, &error));
  klamm_admin_t* admin = new_admin();
  pause_ms(100);
  const pid_t child = fork();
  if (child == 0) {
    alarm(10); /* a hang is a failure */
    FAILS(KLAMM_ILLEGAL_STATE, klamm_admin_delete_topics(admin, &record.topic, 1, NULL, NULL, &error));
    klamm_admin_free(admin);
    klamm_deliveries_t* deliveries = NULL;
    CHECK(klamm_producer_send(taker.producer, &record, NULL) == KLAMM_ILLEGAL_STATE);
    CHECK(klamm_producer_flush(taker.producer, NULL) == KLAMM_ILLEGAL_STATE);
    CHECK(klamm_producer_take_deliveries(taker.producer, 0, &deliveries, NULL) == KLAMM_ILLEGAL_STATE);
    OK(klamm_producer_close(taker.producer, KLAMM_DEFAULT_TIMEOUT, &error));
    klamm_producer_free(taker.producer);
    _exit(0);
  }
  CHECK(waitpid(child, &status, 0) == child && status == 0);
  klamm_admin_free(admin);
  OK(klamm_producer_close(taker.producer, KLAMM_DEFAULT_TIMEOUT, &error));
  CHECK(pthread_join(thread, NULL) == 0 && taker.count == 1);
  klamm_producer_free(taker.producer);
}

static void free_it(const klamm_delivery_t* delivery, void* user) {
  outcome_t* outcome = user;
  (void)delivery;
  outcome->count++;
  klamm_producer_free(outcome->producer);
  CHECK(klamm_producer_flush(outcome->producer, NULL) == KLAMM_ILLEGAL_STATE); /* the call would deadlock */
}

/* Fails at once, on this thread. */
static void send_nowhere(const klamm_delivery_t* delivery, void* user) {
  klamm_producer_record_t record = {.struct_size = sizeof record, .topic = ""};
  (void)delivery;
  OK(klamm_producer_send(user, &record, &error));
}

void test_free_in_a_callback(void) {
  static outcome_t outcome;
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.on_delivery = free_it;
  options.user = &outcome;
  klamm_producer_record_t record = {.struct_size = sizeof record};
  const char* topic = new_name("freed");
  create_topic(topic, 1);
  record.topic = topic;
  outcome.producer = new_producer(&options);
  OK(klamm_producer_send(outcome.producer, &record, &error));
  OK(klamm_producer_flush(outcome.producer, &error));
  OK(klamm_producer_send(outcome.producer, &record, &error));
  OK(klamm_producer_flush(outcome.producer, &error));
  CHECK(outcome.count == 2);
  klamm_producer_free(outcome.producer);

  /* The same applies in another producer's callback, nested inside the first one's. */
  klamm_producer_t* inner = new_producer(&options);
  options.on_delivery = send_nowhere;
  options.user = inner;
  outcome.producer = new_producer(&options);
  OK(klamm_producer_send(outcome.producer, &record, &error));
  OK(klamm_producer_flush(outcome.producer, &error));
  CHECK(outcome.count == 3);
  klamm_producer_free(outcome.producer);
  klamm_producer_free(inner);
}
