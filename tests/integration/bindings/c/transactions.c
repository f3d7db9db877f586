/* Transactions, and the kinds of error that their calls report. */
#include "check.h"

/* Checks a call's code and the three properties of its error. */
#define FAILS_AS(expected, retriable, abortable, fatal, call)                   \
  do {                                                                          \
    klamm_error_t* error = NULL;                                                \
    int32_t got = (call);                                                       \
    if (got != (expected)) fail_code(__FILE__, __LINE__, #call, expected, got); \
    CHECK(klamm_error_is_retriable(error) == (retriable));                      \
    CHECK(klamm_error_is_abortable(error) == (abortable));                      \
    CHECK(klamm_error_is_fatal(error) == (fatal));                              \
    klamm_error_free(error);                                                    \
  } while (0)

static klamm_producer_t* producer_with(const char* const* pairs) {
  klamm_config_t* config = config_with(pairs);
  klamm_producer_t* producer = NULL;
  OK(klamm_config_set_logger(config, KLAMM_LOG_ERROR, NULL, NULL, &error));
  OK(klamm_producer_new(config, NULL, &producer, &error));
  klamm_config_free(config);
  return producer;
}

static klamm_producer_t* initialized(const char* id) {
  klamm_producer_t* producer = producer_with((const char*[]){"transactional.id", id, "max.request.size", "1000", NULL});
  OK(klamm_producer_init_transactions(producer, &error));
  return producer;
}

/* Begins a transaction and writes one record of `size` bytes. */
static void begin_with(klamm_producer_t* producer, const char* topic, size_t size) {
  static const char zeros[2000] = {0};
  klamm_producer_record_t record = {.struct_size = sizeof record, .topic = topic, .value = zeros, .value_size = size};
  OK(klamm_producer_begin_transaction(producer, &error));
  OK(klamm_producer_send(producer, &record, &error));
  OK(klamm_producer_flush(producer, &error));
}

/* Returns -1 if the group has no offset for the first partition in the list. */
static int64_t committed(klamm_consumer_t* consumer, const klamm_partitions_t* list) {
  klamm_partitions_t* offsets = NULL;
  OK(klamm_consumer_committed(consumer, list, KLAMM_DEFAULT_TIMEOUT, &offsets, &error));
  int64_t offset = klamm_partitions_count(offsets) == 0 ? -1 : klamm_partitions_at(offsets, 0)->offset;
  klamm_partitions_free(offsets);
  return offset;
}

void test_transactional_offsets(void) {
  const char* topic = new_name("transactional");
  create_topic(topic, 1);
  produce_numbers(topic, 1, 1);
  klamm_producer_t* producer = initialized(topic);
  klamm_consumer_t* consumer = new_consumer(topic);
  klamm_records_t* records = NULL;
  klamm_partitions_t* offsets = NULL;
  klamm_group_metadata_t* group = NULL;
  OK(klamm_consumer_subscribe(consumer, &topic, 1, NULL, &error));
  OK(klamm_consumer_poll(consumer, 60000, &records, &error));
  OK(klamm_records_next_offsets(records, &offsets, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_consumer_group_metadata(consumer, NULL, &error));
  OK(klamm_consumer_group_metadata(consumer, &group, &error));

  begin_with(producer, topic, 1);
  FAILS_AS(KLAMM_ILLEGAL_ARGUMENT, 0, 0, 0, klamm_producer_send_offsets_to_transaction(producer, NULL, group, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_producer_send_offsets_to_transaction(producer, offsets, NULL, &error));
  OK(klamm_producer_send_offsets_to_transaction(producer, offsets, group, &error));
  OK(klamm_producer_abort_transaction(producer, &error));
  CHECK(committed(consumer, offsets) == -1);

  begin_with(producer, topic, 1);
  OK(klamm_producer_send_offsets_to_transaction(producer, offsets, group, &error));
  OK(klamm_producer_commit_transaction(producer, &error));
  CHECK(committed(consumer, offsets) == 1);

  klamm_consumer_free(consumer); /* the member leaves its group */
  begin_with(producer, topic, 1);
  FAILS_AS(KLAMM_COMMIT_FAILED, 0, 1, 0, klamm_producer_send_offsets_to_transaction(producer, offsets, group, &error));
  OK(klamm_producer_abort_transaction(producer, &error));
  klamm_group_metadata_free(group);
  klamm_group_metadata_free(NULL);
  klamm_partitions_free(offsets);
  klamm_records_free(records);
  klamm_producer_free(producer);
}

void test_transaction_errors(void) {
  const char* topic = new_name("fenced");
  create_topic(topic, 1);
  klamm_producer_t* producer = initialized(topic);
  CHECK(klamm_error_is_abortable(NULL) == 0);
  FAILS_AS(KLAMM_ILLEGAL_ARGUMENT, 0, 0, 0, klamm_producer_begin_transaction(NULL, &error));
  FAILS_AS(KLAMM_ILLEGAL_STATE, 0, 0, 0, klamm_producer_commit_transaction(producer, &error));
  CHECK(klamm_producer_abort_transaction(producer, NULL) == KLAMM_ILLEGAL_STATE);

  begin_with(producer, topic, 2000);
  FAILS_AS(KLAMM_TRANSACTION_ABORTABLE, 0, 1, 0, klamm_producer_commit_transaction(producer, &error));
  OK(klamm_producer_abort_transaction(producer, &error));

  begin_with(producer, topic, 1);
  klamm_producer_free(initialized(topic));
  FAILS_AS(KLAMM_PRODUCER_FENCED, 0, 0, 1, klamm_producer_commit_transaction(producer, &error));
  klamm_producer_free(producer);

  producer = producer_with((const char*[]){"transactional.id", topic, "transaction.timeout.ms", "2000000000", NULL});
  FAILS_AS(KLAMM_INVALID_TRANSACTION_TIMEOUT, 0, 0, 1, klamm_producer_init_transactions(producer, &error));
  klamm_producer_free(producer);

  producer = producer_with(
      (const char*[]){"transactional.id", topic, "bootstrap.servers", "127.0.0.1:1", "max.block.ms", "10", NULL});
  FAILS_AS(KLAMM_REQUEST_TIMED_OUT, 1, 0, 0, klamm_producer_init_transactions(producer, &error));
  klamm_producer_free(producer);
}

/* Does what another thread could do while a call is between two of its records. */
static void begin_next(const klamm_delivery_t* delivery, void* producer) {
  CHECK(delivery->error != NULL);
  OK(klamm_producer_abort_transaction(*(klamm_producer_t**)producer, &error));
  OK(klamm_producer_begin_transaction(*(klamm_producer_t**)producer, &error));
}

void test_batch_in_one_transaction(void) {
  static const char zeros[2000] = {0};
  const char* topic = new_name("batch");
  create_topic(topic, 1);
  klamm_config_t* config = config_with((const char*[]){"transactional.id", topic, "max.request.size", "1000", NULL});
  klamm_producer_t* producer = NULL;
  const klamm_producer_options_t options = {.struct_size = sizeof options, .on_delivery = begin_next, .user = &producer};
  OK(klamm_producer_new(config, &options, &producer, &error));
  klamm_config_free(config);
  OK(klamm_producer_init_transactions(producer, &error));
  OK(klamm_producer_begin_transaction(producer, &error));

  /* The first record is too large, so its report comes inside the call. */
  const klamm_producer_record_t records[] = {
      {.struct_size = sizeof *records, .topic = topic, .value = zeros, .value_size = sizeof zeros},
      {.struct_size = sizeof *records, .topic = topic}};
  size_t sent = 0;
  FAILS(KLAMM_ILLEGAL_STATE, klamm_producer_send_batch(producer, records, 2, &sent, &error));
  CHECK(sent == 1);
  OK(klamm_producer_commit_transaction(producer, &error));
  klamm_producer_free(producer);
}
