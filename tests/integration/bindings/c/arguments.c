/* Invalid arguments: NULL pointers, handles of the wrong type, and wrong struct sizes. */
#define _POSIX_C_SOURCE 200809L

#include <pthread.h>
#include <stdio.h>
#include <time.h>

#include "check.h"

void test_arguments(void) {
  klamm_config_t* config = config_with(NULL);
  klamm_partitions_t* list = klamm_partitions_new();
  klamm_producer_t* producer = new_producer(NULL);
  klamm_consumer_t* consumer = new_consumer(new_name("group"));
  klamm_admin_t* admin = new_admin();
  klamm_producer_record_t record = {.struct_size = sizeof record};
  klamm_partitions_t* partitions = NULL;
  klamm_records_t* records = NULL;
  klamm_topics_t* topics = NULL;
  klamm_deliveries_t* deliveries = NULL;
  int64_t offset = 0;
  int32_t count = 0;
  const int32_t illegal = KLAMM_ILLEGAL_ARGUMENT;

  /* No handle. */
  FAILS(illegal, klamm_config_set(NULL, "acks", "all", &error));
  FAILS(illegal, klamm_producer_new(NULL, NULL, &producer, &error));
  FAILS(illegal, klamm_producer_send(NULL, &record, &error));
  FAILS(illegal, klamm_producer_flush(NULL, &error));
  FAILS(illegal, klamm_producer_close(NULL, 0, &error));
  FAILS(illegal, klamm_consumer_new(NULL, &consumer, &error));
  FAILS(illegal, klamm_consumer_poll(NULL, 0, &records, &error));
  FAILS(illegal, klamm_consumer_close(NULL, 0, &error));
  FAILS(illegal, klamm_admin_list_topics(NULL, NULL, &topics, &error));
  CHECK(klamm_producer_send(NULL, NULL, NULL) == illegal);

  /* A handle of the wrong type. */
  FAILS(illegal, klamm_producer_flush((klamm_producer_t*)consumer, &error));
  FAILS(illegal, klamm_consumer_assign(consumer, (klamm_partitions_t*)config, &error));
  klamm_producer_free((klamm_producer_t*)admin);
  CHECK(klamm_records_count((klamm_records_t*)list) == 0);

  /* NULL input or output pointers. */
  FAILS(illegal, klamm_config_set(config, NULL, "all", &error));
  FAILS(illegal, klamm_config_set(config, "acks", NULL, &error));
  FAILS(illegal, klamm_config_load(config, NULL, &error));
  FAILS(illegal, klamm_config_set_logger(config, 7, NULL, NULL, &error));
  FAILS(illegal, klamm_partitions_add(list, NULL, 0, 0, &error));
  FAILS(illegal, klamm_partitions_add(list, "t", -1, 0, &error));
  FAILS(illegal, klamm_partitions_add_entry(list, NULL, &error));
  FAILS(illegal, klamm_producer_new(config, NULL, NULL, &error));
  FAILS(illegal, klamm_producer_send(producer, NULL, &error));
  FAILS(illegal, klamm_producer_send_batch(producer, NULL, 3, NULL, &error));
  FAILS(illegal, klamm_producer_send(producer, &record, &error)); /* no topic */
  FAILS(illegal, klamm_producer_partition_count(producer, NULL, &count, &error));
  FAILS(illegal, klamm_producer_take_deliveries(producer, -1, &deliveries, &error));
  FAILS(KLAMM_ILLEGAL_STATE, klamm_producer_take_deliveries(producer, 0, &deliveries, &error));
  FAILS(illegal, klamm_consumer_subscribe(consumer, NULL, 1, NULL, &error));
  FAILS(illegal, klamm_consumer_subscribe_pattern(consumer, NULL, NULL, &error));
  FAILS(illegal, klamm_consumer_assign(consumer, NULL, &error));
  FAILS(illegal, klamm_consumer_poll(consumer, 0, NULL, &error));
  FAILS(illegal, klamm_consumer_poll(consumer, -5, &records, &error));
  FAILS(illegal, klamm_consumer_commit_sync(consumer, NULL, -5, &error));
  FAILS(illegal, klamm_producer_close(producer, -5, &error));
  FAILS(illegal, klamm_consumer_pause(consumer, NULL, &error));
  FAILS(illegal, klamm_consumer_seek(consumer, NULL, 0, 0, &error));
  FAILS(illegal, klamm_consumer_seek(consumer, "t", 0, -1, &error));
  FAILS(illegal, klamm_consumer_position(consumer, "t", 0, 0, NULL, &error));
  FAILS(illegal, klamm_consumer_position(consumer, NULL, 0, 0, &offset, &error));
  FAILS(illegal, klamm_consumer_committed(consumer, NULL, 0, &partitions, &error));
  FAILS(illegal, klamm_consumer_assignment(consumer, NULL, &error));
  klamm_header_t header = {"key", 3, NULL, 5};
  klamm_producer_record_t with_header = {
      .struct_size = sizeof record, .topic = "", .headers = &header, .header_count = 1};
  FAILS(illegal, klamm_producer_send(producer, &with_header, &error));
  topics = (klamm_topics_t*)list; /* callers free *topics after an error too, so it must be overwritten */
  FAILS(illegal, klamm_admin_create_topics(admin, NULL, 1, NULL, &topics, &error));
  FAILS(illegal, klamm_admin_delete_topics(admin, NULL, 1, NULL, &topics, &error));
  FAILS(illegal, klamm_admin_list_topics(admin, NULL, NULL, &error));
  FAILS(KLAMM_ILLEGAL_STATE, klamm_consumer_poll(consumer, 0, &records, &error));       /* nothing to read */
  CHECK(records == NULL && partitions == NULL && topics == NULL && deliveries == NULL); /* written on success only */

  /* NULL is ignored. */
  klamm_error_free(NULL);
  klamm_config_free(NULL);
  klamm_partitions_free(NULL);
  klamm_producer_free(NULL);
  klamm_deliveries_free(NULL);
  klamm_consumer_free(NULL);
  klamm_consumer_wakeup(NULL);
  klamm_records_free(NULL);
  klamm_records_rewind(NULL);
  klamm_admin_free(NULL);
  klamm_topics_free(NULL);
  CHECK(klamm_error_code(NULL) == KLAMM_OK && strcmp(klamm_error_name(NULL), "NONE") == 0 &&
        *klamm_error_message(NULL) == '\0');
  CHECK(klamm_partitions_count(NULL) == 0 && klamm_partitions_at(NULL, 0) == NULL &&
        klamm_partitions_find(NULL, "t", 0) == NULL);
  CHECK(klamm_records_count(NULL) == 0 && klamm_record_headers(NULL, NULL, 1) == 0 &&
        klamm_deliveries_count(NULL) == 0);
  CHECK(klamm_topics_count(NULL) == 0 && klamm_topics_at(NULL, 0) == NULL &&
        klamm_topics_partition(NULL, 0, 0) == NULL);

  klamm_admin_free(admin);
  klamm_consumer_free(consumer);
  klamm_producer_free(producer);
  klamm_partitions_free(list);
  klamm_config_free(config);
}

/* A read error must never look like the end of the data. */
void test_reading_arguments(void) {
  const int32_t illegal = KLAMM_ILLEGAL_ARGUMENT;
  klamm_producer_options_t options = {.struct_size = sizeof options};
  options.delivery_queue_limit = 1;
  klamm_producer_t* producer = new_producer(&options);
  klamm_consumer_t* consumer = new_consumer(new_name("group"));
  const char* topic = new_name("empty");
  create_topic(topic, 1);
  klamm_partitions_t* list = single_partition(topic, 0, -1);
  klamm_records_t* records = NULL;
  klamm_deliveries_t* deliveries = NULL;
  klamm_consumer_record_t record = {.struct_size = sizeof record};
  klamm_delivery_t delivery = {.struct_size = sizeof delivery};
  size_t count = 7;
  OK(klamm_consumer_assign(consumer, list, &error));
  OK(klamm_consumer_poll(consumer, 0, &records, &error));
  OK(klamm_producer_take_deliveries(producer, 0, &deliveries, &error));

  FAILS(illegal, klamm_records_read(NULL, &record, 1, &count, &error));
  FAILS(illegal, klamm_records_read((klamm_records_t*)list, &record, 1, &count, &error));
  FAILS(illegal, klamm_records_read(records, NULL, 1, &count, &error));
  FAILS(illegal, klamm_records_read(records, &record, 0, &count, &error));
  FAILS(illegal, klamm_records_read(records, &record, 1, NULL, &error));
  FAILS(illegal, klamm_deliveries_read(NULL, &delivery, 1, &count, &error));
  FAILS(illegal, klamm_deliveries_read(deliveries, NULL, 1, &count, &error));
  FAILS(illegal, klamm_deliveries_read(deliveries, &delivery, 0, &count, &error));
  FAILS(illegal, klamm_deliveries_read(deliveries, &delivery, 1, NULL, &error));
  const size_t wrong[] = {0, sizeof(size_t), sizeof delivery - 1, (size_t)-1};
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    record.struct_size = delivery.struct_size = wrong[i];
    FAILS(illegal, klamm_records_read(records, &record, 1, &count, &error));
    FAILS(illegal, klamm_deliveries_read(deliveries, &delivery, 1, &count, &error));
  }
  CHECK(count == 7); /* written on success only */
  record.struct_size = sizeof record;
  OK(klamm_records_read(records, &record, 1, &count, &error));
  CHECK(count == 0);

  klamm_deliveries_free(deliveries);
  klamm_records_free(records);
  klamm_partitions_free(list);
  klamm_consumer_free(consumer);
  klamm_producer_free(producer);
}

void test_struct_sizes(void) {
  klamm_producer_t* producer = new_producer(NULL);
  klamm_producer_record_t record = {0};
  klamm_partitions_t* list = klamm_partitions_new();

  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error)); /* struct_size is not set */
  record.struct_size = sizeof record - 1;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error));
  record.struct_size = (size_t)-1;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send(producer, &record, &error));

  klamm_partition_t entry = {.struct_size = sizeof entry, .topic = "t", .offset = 7};
  OK(klamm_partitions_add_entry(list, &entry, &error));
  entry.struct_size = sizeof entry + sizeof(int64_t);
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_partitions_add_entry(list, &entry, &error));
  entry.struct_size = sizeof entry;
  entry.reserved = 1;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_partitions_add_entry(list, &entry, &error));
  CHECK(klamm_partitions_count(list) == 1);
  CHECK(klamm_partitions_at(list, 0)->struct_size == sizeof(klamm_partition_t) &&
        klamm_partitions_at(list, 0)->offset == 7);
  CHECK(klamm_partitions_at(list, 1) == NULL);
  klamm_partitions_free(list);
  klamm_producer_free(producer);
}

void test_config(void) {
  klamm_config_t* config = klamm_config_new();
  klamm_producer_t* producer = NULL;
  OK(klamm_config_set(config, "linger.ms", "5", &error));
  FAILS(KLAMM_INVALID_CLIENT_CONFIG, klamm_config_set(config, "linger.ms", "soon", &error));
  FAILS(KLAMM_INVALID_CLIENT_CONFIG, klamm_config_load(config, "/no/such/file", &error));
  FAILS(KLAMM_INVALID_CLIENT_CONFIG, klamm_producer_new(config, NULL, &producer, &error)); /* no bootstrap.servers */
  CHECK(producer == NULL);
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_config_set_unchecked(config, NULL, "soon", &error));
  OK(klamm_config_set_unchecked(config, "linger.ms", "soon", &error));
  klamm_error_t* both = NULL;
  CHECK(klamm_producer_new(config, NULL, &producer, &both) == KLAMM_INVALID_CLIENT_CONFIG);
  CHECK(strstr(klamm_error_message(both), "linger.ms=soon") && strstr(klamm_error_message(both), "bootstrap.servers"));
  klamm_error_free(both);
  klamm_config_free(config);
}

void test_errors(void) {
  klamm_config_t* config = klamm_config_new();
  klamm_error_t* error = NULL;
  CHECK(klamm_config_set(config, "acks", "most", &error) == KLAMM_INVALID_CLIENT_CONFIG);
  CHECK(strcmp(klamm_error_name(error), "INVALID_CLIENT_CONFIG") == 0);
  CHECK(strstr(klamm_error_message(error), "acks") != NULL);
  CHECK(!klamm_error_is_retriable(error) && !klamm_error_is_fatal(error));
  klamm_error_free(error);
  CHECK(strcmp(klamm_error_code_name(KLAMM_OFFSET_OUT_OF_RANGE), "OFFSET_OUT_OF_RANGE") == 0);
  CHECK(strcmp(klamm_error_code_name(KLAMM_OUT_OF_MEMORY), "OUT_OF_MEMORY") == 0);
  CHECK(strcmp(klamm_error_code_name(1 << 20), "UNKNOWN_SERVER_ERROR") == 0);
  CHECK(strcmp(klamm_error_code_name(INT32_MIN), "UNKNOWN_SERVER_ERROR") == 0);
  char version[32];
  snprintf(version, sizeof version, "%d.%d.%d", KLAMM_VERSION_MAJOR, KLAMM_VERSION_MINOR, KLAMM_VERSION_PATCH);
  CHECK(strcmp(klamm_version(), version) == 0);
  klamm_config_free(config);
}

static void provide_token(klamm_oauth_bearer_token_t* token, void* user) {
  int* calls = user;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_oauth_bearer_token_set(token, "a.b.", 0, &error));
  OK(klamm_oauth_bearer_token_set(token, "a.b.", INT64_MAX, &error));
  OK(klamm_oauth_bearer_token_set_extension(token, "pool", "p", &error));
  if (++*calls == 1) OK(klamm_oauth_bearer_token_set_failure(token, "the vault is sealed", &error));
}

/* The cluster has no SASL, so it refuses the login. The client tries that only once it has a token. */
void test_token_callback(void) {
  klamm_config_t* config = config_with((const char*[]){"sasl.mechanism", "OAUTHBEARER", "security.protocol",
                                                       uses_tls() ? "SASL_SSL" : "SASL_PLAINTEXT", NULL});
  klamm_admin_t* admin = NULL;
  int calls = 0;
  OK(klamm_config_set_logger(config, KLAMM_LOG_ERROR, NULL, NULL, &error));
  OK(klamm_config_set_oauth_bearer_token_callback(config, provide_token, &calls, &error));
  OK(klamm_admin_new(config, &admin, &error));
  FAILS(KLAMM_ILLEGAL_SASL_STATE, klamm_admin_create_partitions(admin, "t", 1, NULL, &error));
  klamm_admin_free(admin);
  CHECK(calls == 2);
  klamm_config_free(config);
}

static void count_offset_warnings(int32_t level, const char* line, void* count) {
  if (level == KLAMM_LOG_WARN && strstr(line, "ignores offsets") != NULL) ++*(int*)count;
}

void test_offsets_in_an_assignment(void) {
  klamm_config_t* config = config_with(NULL);
  klamm_consumer_t* consumer = NULL;
  int warnings = 0;
  OK(klamm_config_set_logger(config, KLAMM_LOG_WARN, count_offset_warnings, &warnings, &error));
  OK(klamm_consumer_new(config, &consumer, &error));
  for (int64_t offset = -1; offset <= 1; offset++) {
    klamm_partitions_t* list = single_partition("t", 0, offset);
    OK(klamm_consumer_assign(consumer, list, &error));
    CHECK(warnings == (offset > 0));
    klamm_partitions_free(list);
  }
  klamm_consumer_free(consumer);
  klamm_config_free(config);
}

static void* work_while_cancelled(void* consumer) {
  static klamm_records_t* records; /* AddressSanitizer does not clean up the locals of a cancelled thread */
  const char* topic = new_name("cancelled");
  pthread_cancel(pthread_self());
  create_topic(topic, 1);
  produce_numbers(topic, 1, 1);
  *(klamm_consumer_t**)consumer = new_consumer(topic);
  klamm_consumer_poll(*(klamm_consumer_t**)consumer, 0, &records, NULL);
  return NULL;
}

static void cancel_this_thread(const klamm_partitions_t* offsets, const klamm_error_t* failure, void* user) {
  (void)offsets, (void)failure, (void)user;
  pthread_cancel(pthread_self());
}

static void* poll_until_cancelled(void* consumer) {
  static klamm_records_t* records;
  klamm_consumer_poll(consumer, 60000, &records, NULL);
  return NULL;
}

void test_cancelled_thread(void) {
  klamm_consumer_t* consumer = NULL;
  pthread_t thread;
  void* result = NULL;
  CHECK(pthread_create(&thread, NULL, work_while_cancelled, &consumer) == 0);
  CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);

  klamm_partitions_t* list = single_partition(new_name("empty"), 0, -1);
  OK(klamm_consumer_assign(consumer, list, &error));
  klamm_partitions_free(list);
  OK(klamm_consumer_commit_async(consumer, NULL, cancel_this_thread, NULL, &error)); /* poll runs the callback */
  CHECK(pthread_create(&thread, NULL, poll_until_cancelled, consumer) == 0);
  CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
  OK(klamm_consumer_close(consumer, 0, &error));
  klamm_consumer_free(consumer);
}

/* Apache Kafka acknowledges a change before every broker has seen it. */
static void await_partitions(klamm_admin_t* admin, const char* name, int32_t count) {
  for (int tries = 0;; tries++) {
    struct timespec moment = {0, 20 * 1000 * 1000};
    klamm_topics_t* topics = NULL;
    int32_t code = klamm_admin_describe_topics(admin, &name, 1, NULL, &topics, NULL);
    int32_t found = code == KLAMM_OK ? klamm_topics_at(topics, 0)->partition_count : -1;
    klamm_topics_free(topics);
    if (found == count) return;
    CHECK(tries < 500 && (code == KLAMM_OK || code == KLAMM_UNKNOWN_TOPIC_OR_PARTITION));
    nanosleep(&moment, NULL);
  }
}

void test_topics(void) {
  klamm_admin_t* admin = new_admin();
  const char *first = new_name("first"), *second = new_name("second");
  klamm_property_t retention = {"retention.ms", "3600000"};
  klamm_new_topic_t requested[2] = {{.struct_size = sizeof requested[0]}};
  requested[0].name = first;
  requested[0].partitions = 3;
  requested[0].configs = &retention;
  requested[0].config_count = 1;
  requested[1].name = second;
  klamm_topics_t* topics = NULL;
  klamm_admin_options_t try_only = {.struct_size = sizeof try_only};
  try_only.validate_only = 1;
  try_only.timeout_ms = 20000;
  const char* names[] = {first, second};
  const char* missing[] = {"no-such-topic", first};

  klamm_admin_options_t stable = {.struct_size = sizeof stable, .require_stable = 1};
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_list_topics(admin, &stable, &topics, &error));
  OK(klamm_admin_create_topics(admin, requested, 2, &try_only, NULL, &error));
  FAILS(KLAMM_UNKNOWN_TOPIC_OR_PARTITION, klamm_admin_describe_topics(admin, names, 2, NULL, NULL, &error));
  OK(klamm_admin_create_topics(admin, requested, 2, NULL, &topics, &error));
  CHECK(klamm_topics_count(topics) == 2 && klamm_topics_at(topics, 0)->partition_count == 3);
  CHECK(strlen(klamm_topics_at(topics, 0)->topic_id) == 22);
  klamm_topics_free(topics);
  topics = NULL;

  /* One of the two topics already exists: the call fails, and the list shows which. */
  FAILS(KLAMM_TOPIC_ALREADY_EXISTS, klamm_admin_create_topics(admin, requested, 1, NULL, &topics, &error));
  CHECK(klamm_topics_count(topics) == 1 && klamm_topics_at(topics, 0)->error_code == KLAMM_TOPIC_ALREADY_EXISTS);
  CHECK(strcmp(klamm_error_name(klamm_topics_at(topics, 0)->error), "TOPIC_ALREADY_EXISTS") == 0);
  klamm_topics_free(topics);
  topics = NULL;

  OK(klamm_admin_create_partitions(admin, first, 5, NULL, &error));
  await_partitions(admin, first, 5);
  FAILS(KLAMM_UNKNOWN_TOPIC_OR_PARTITION, klamm_admin_describe_topics(admin, missing, 2, NULL, &topics, &error));
  CHECK(klamm_topics_count(topics) == 2 && klamm_topics_at(topics, 0)->error != NULL &&
        klamm_topics_at(topics, 1)->error == NULL);
  CHECK(klamm_topics_at(topics, 1)->partition_count == 5 && !klamm_topics_at(topics, 1)->is_internal);
  for (size_t p = 0; p < 5; p++) {
    const klamm_topic_partition_info_t* info = klamm_topics_partition(topics, 1, p);
    CHECK(info != NULL && info->partition == (int32_t)p && info->leader >= 0);
    CHECK(info->replica_count >= 1 && info->isr_count >= 1 && info->replicas[0] == info->leader);
  }
  CHECK(klamm_topics_partition(topics, 1, 5) == NULL && klamm_topics_partition(topics, 0, 0) == NULL);
  klamm_topics_free(topics);

  OK(klamm_admin_list_topics(admin, NULL, &topics, &error));
  int found = 0;
  for (size_t i = 0; i < klamm_topics_count(topics); i++) found += strcmp(klamm_topics_at(topics, i)->name, first) == 0;
  CHECK(found == 1);
  klamm_topics_free(topics);
  OK(klamm_admin_delete_topics(admin, names, 2, NULL, NULL, &error));
  FAILS(KLAMM_UNKNOWN_TOPIC_OR_PARTITION, klamm_admin_delete_topics(admin, names, 2, NULL, NULL, &error));
  klamm_admin_free(admin);
}
