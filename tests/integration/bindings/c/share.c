/* The share consumer, and the admin calls on share groups. */
#include "check.h"

/* Creates a topic with five records, and a group that starts at the second. */
static void create_queue(klamm_admin_t* admin, const char* name) {
  create_topic(name, 1);
  produce_numbers(name, 5, 1);
  klamm_partitions_t* start = single_partition(name, 0, 1);
  OK(klamm_admin_alter_share_group_offsets(admin, name, start, NULL, NULL, &error));
  klamm_partitions_free(start);
}

static klamm_share_consumer_t* new_worker(const char* name, const char* mode) {
  const char* pairs[] = {"group.id",
                         name,
                         "share.acknowledgement.mode",
                         mode,
                         "share.acquire.mode",
                         "record_limit",
                         "max.poll.records",
                         "1",
                         "fetch.max.wait.ms",
                         "20",
                         NULL};
  klamm_config_t* config = config_with(pairs);
  klamm_share_consumer_t* consumer = NULL;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_share_consumer_new(config, NULL, &error));
  OK(klamm_share_consumer_new(config, &consumer, &error));
  OK(klamm_share_consumer_subscribe(consumer, &name, 1, &error));
  klamm_config_free(config);
  return consumer;
}

/* Polls. Returns 1 for the expected record, and 0 for none. */
static int polls(klamm_share_consumer_t* consumer, int64_t timeout_ms, int64_t offset, int32_t delivery_count) {
  klamm_records_t* records = NULL;
  klamm_consumer_record_t record = {.struct_size = sizeof record};
  size_t count = 0;
  OK(klamm_share_consumer_poll(consumer, timeout_ms, &records, &error));
  OK(klamm_records_read(records, &record, 1, &count, &error));
  CHECK(count == 0 || (record.offset == offset && record.delivery_count == delivery_count));
  CHECK(count == 0 || *(const char*)record.value == '0' + offset);
  klamm_records_free(records);
  return count == 1;
}

typedef struct {
  klamm_share_consumer_t* consumer;
  int64_t offsets; /* one digit for each */
} confirmed_t;

static void note_confirmed(const klamm_partitions_t* offsets, const klamm_error_t* outcome, void* user) {
  confirmed_t* confirmed = user;
  CHECK(outcome == NULL && klamm_partitions_count(offsets) == 1);
  confirmed->offsets = confirmed->offsets * 10 + klamm_partitions_at(offsets, 0)->offset;
  klamm_share_consumer_free(confirmed->consumer); /* does nothing here */
  FAILS(KLAMM_ILLEGAL_STATE, klamm_share_consumer_commit_async(confirmed->consumer, &error));
}

static void expect_lag(klamm_admin_t* admin, const char* name, int64_t lag) {
  klamm_results_t* results = NULL;
  OK(klamm_admin_list_share_group_offsets(admin, name, NULL, NULL, &results, &error));
  const klamm_share_partition_offset_info_t* row = klamm_results_share_offset(results, 0, 0);
  CHECK(klamm_results_count(results) == 1 && strcmp(row->topic, name) == 0 && row->lag == lag);
  klamm_results_free(results);
}

void test_share_consumer(void) {
  const char* name = new_name("jobs");
  klamm_admin_t* admin = new_admin();
  create_queue(admin, name);
  klamm_share_consumer_t* consumer = new_worker(name, "explicit");
  confirmed_t confirmed = {consumer, 0};
  klamm_records_t* records = NULL;
  klamm_results_t* results = NULL;
  OK(klamm_share_consumer_set_acknowledgement_commit_callback(consumer, note_confirmed, &confirmed, &error));
  klamm_share_consumer_wakeup(consumer);
  FAILS(KLAMM_WAKEUP, klamm_share_consumer_poll(consumer, 60000, &records, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_consumer_poll((klamm_consumer_t*)consumer, 0, &records, &error));

  static const int32_t steps[][3] = {/* offset, delivery count, outcome */
                                     {1, 1, KLAMM_ACKNOWLEDGE_RENEW},
                                     {1, 1, KLAMM_ACKNOWLEDGE_RELEASE},
                                     {1, 2, KLAMM_ACKNOWLEDGE_REJECT},
                                     {2, 1, KLAMM_ACKNOWLEDGE_ACCEPT}};
  for (int i = 0; i < 4; i++) {
    CHECK(polls(consumer, 60000, steps[i][0], steps[i][1]));
    FAILS(KLAMM_ILLEGAL_STATE, klamm_share_consumer_poll(consumer, 0, &records, &error));
    FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_share_consumer_acknowledge(consumer, name, 0, steps[i][0], 257, &error));
    OK(klamm_share_consumer_acknowledge(consumer, name, 0, steps[i][0], steps[i][2], &error));
    OK(klamm_share_consumer_commit_sync(consumer, KLAMM_DEFAULT_TIMEOUT, &results, &error));
    CHECK(klamm_results_count(results) == 1 && strcmp(klamm_results_offset(results, 0, 0)->topic, name) == 0);
    klamm_results_free(results);
  }
  CHECK(confirmed.offsets == 1112);
  expect_lag(admin, name, 2);

  klamm_groups_t* groups = NULL;
  OK(klamm_admin_describe_share_groups(admin, &name, 1, NULL, &groups, &error));
  CHECK(klamm_partitions_find(klamm_groups_member(groups, 0, 0)->assignment, name, 0) != NULL);
  klamm_groups_free(groups);
  FAILS(KLAMM_NON_EMPTY_GROUP, klamm_admin_delete_share_groups(admin, &name, 1, NULL, NULL, &error));
  klamm_share_consumer_free(consumer);
  OK(klamm_admin_delete_share_group_offsets(admin, name, &name, 1, NULL, NULL, &error));
  OK(klamm_admin_delete_share_groups(admin, &name, 1, NULL, NULL, &error));
  klamm_admin_free(admin);
}

void test_share_consumer_on_a_loop(void) {
  const char* name = new_name("jobs");
  klamm_admin_t* admin = new_admin();
  create_queue(admin, name);
  klamm_share_consumer_t* consumer = new_worker(name, "implicit");
  klamm_queue_t* queue = NULL;
  int32_t ready = -1, answered = -1, code = -1;
  OK(klamm_queue_new(&queue, &error));
  OK(klamm_queue_ready_descriptor(queue, &answered, &error));
  OK(klamm_share_consumer_ready_descriptor(consumer, &ready, &error));
  for (int64_t offset = 1; offset <= 2; offset += polls(consumer, 0, offset, 1)) CHECK(is_readable(ready, 60000));
  OK(klamm_share_consumer_commit_with_retries(consumer, KLAMM_DEFAULT_TIMEOUT, NULL, queue, note_code, &code, &error));
  CHECK(is_readable(answered, 60000) && klamm_queue_run(queue) == 1 && code == KLAMM_OK);
  expect_lag(admin, name, 2);

  /* The polls that close the consumer must not accept this record. */
  CHECK(polls(consumer, 60000, 3, 1));
  OK(klamm_share_consumer_close_async(consumer, KLAMM_DEFAULT_TIMEOUT, queue, note_code, &code, &error));
  while (klamm_queue_run(queue) == 0) CHECK(is_readable(ready, 60000) && !polls(consumer, 0, -1, 0));
  CHECK(code == KLAMM_OK);
  expect_lag(admin, name, 2);
  FAILS(KLAMM_CLOSED, klamm_share_consumer_commit_sync(consumer, 0, NULL, &error));
  klamm_share_consumer_free(consumer);
  klamm_queue_free(queue);
  klamm_admin_free(admin);
}
