/* The parallel consumer. Python's tests cover retry topics, dead letters and delays through the same functions. */
#include "check.h"

/* Waits for an attempt, which must be the only one that may start. */
static klamm_attempt_t* take_only(klamm_parallel_consumer_t* consumer, int64_t offset, int32_t number) {
  int32_t ready = -1;
  klamm_attempt_t *attempt = NULL, *other = NULL;
  OK(klamm_parallel_consumer_ready_descriptor(consumer, &ready, &error));
  while (attempt == NULL) {
    CHECK(is_readable(ready, 60000));
    OK(klamm_parallel_consumer_take(consumer, &attempt, &error));
  }
  OK(klamm_parallel_consumer_take(consumer, &other, &error));
  CHECK(other == NULL && !is_readable(ready, 0));
  CHECK(klamm_attempt_record(attempt)->offset == offset && klamm_attempt_number(attempt) == number);
  return attempt;
}

/* Returns 1 if the verdict ends the run. */
static int32_t finish_and_free(klamm_attempt_t* attempt, int32_t verdict) {
  int32_t ends_run = -1;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_attempt_finish(attempt, 4, NULL, NULL, NULL, &error));
  OK(klamm_attempt_finish(attempt, verdict, NULL, "busy", &ends_run, &error));
  OK(klamm_attempt_finish(attempt, KLAMM_VERDICT_SUCCEEDED, NULL, NULL, NULL, &error)); /* does not count */
  klamm_attempt_free(attempt);
  return ends_run;
}

void test_parallel_consumer(void) {
  const char* topic = new_name("parallel");
  create_topic(topic, 1);
  produce_numbers(topic, 3, 1);
  const char* pairs[] = {"group.id", new_name("group"), "auto.offset.reset", "earliest", NULL};
  klamm_config_t* config = config_with(pairs);
  OK(klamm_config_set_logger(config, KLAMM_LOG_ERROR, NULL, NULL, &error));
  klamm_parallel_options_t options = {.struct_size = sizeof options, .ordering = 3, .attempts = 2, .backoff_ms = KLAMM_NO_WAIT};
  klamm_parallel_consumer_t* consumer = NULL;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_parallel_consumer_new(config, &options, &consumer, &error));
  options.ordering = KLAMM_ORDERING_PARTITION;
  const klamm_parallel_options_t spring = {.struct_size = sizeof spring, .spring_headers = 1};
  klamm_error_t* refusal = NULL;
  CHECK(klamm_parallel_consumer_new(config, &spring, &consumer, &refusal) == KLAMM_INVALID_CLIENT_CONFIG);
  CHECK(strstr(klamm_error_message(refusal), "need a dead-letter topic") != NULL); /* not its name in C++ */
  klamm_error_free(refusal);
  klamm_queue_t* queue = NULL;
  int32_t results = -1, code = -1;
  OK(klamm_queue_new(&queue, &error));
  OK(klamm_queue_ready_descriptor(queue, &results, &error));

  OK(klamm_parallel_consumer_new(config, &options, &consumer, &error));
  OK(klamm_parallel_consumer_start(consumer, &topic, 1, queue, note_code, &code, &error));
  FAILS(KLAMM_ILLEGAL_STATE, klamm_parallel_consumer_start(consumer, &topic, 1, queue, note_code, &code, &error));
  klamm_attempt_free(take_only(consumer, 0, 1)); /* puts it back */
  CHECK(!finish_and_free(take_only(consumer, 0, 1), KLAMM_VERDICT_SUCCEEDED));
  CHECK(!finish_and_free(take_only(consumer, 1, 1), KLAMM_VERDICT_FAILED));
  CHECK(finish_and_free(take_only(consumer, 1, 2), KLAMM_VERDICT_FAILED));
  CHECK(is_readable(results, 60000) && klamm_queue_run(queue) == 1 && code == KLAMM_PROCESSING_FAILED);
  klamm_partitions_t* failed = NULL;
  OK(klamm_parallel_consumer_failed_record(consumer, &failed, &error));
  CHECK(klamm_partitions_find(failed, topic, 0)->offset == 1);
  klamm_partitions_free(failed);
  klamm_parallel_consumer_free(consumer);

  /* A batch can be postponed, and a paused consumer starts none. */
  OK(klamm_parallel_consumer_new(config, &options, &consumer, &error));
  OK(klamm_parallel_consumer_start_batches(consumer, &topic, 1, 2, 60000, queue, note_code, &code, &error));
  klamm_attempt_t* batch = take_only(consumer, 1, 1);
  size_t count = 0;
  CHECK(klamm_attempt_records(batch, &count)[1].offset == 2 && count == 2);
  OK(klamm_parallel_consumer_pause(consumer, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_attempt_postpone(batch, -1, &error));
  OK(klamm_attempt_postpone(batch, 0, &error));
  klamm_attempt_free(batch);
  OK(klamm_parallel_consumer_take(consumer, &batch, &error));
  CHECK(batch == NULL);
  OK(klamm_parallel_consumer_resume(consumer, &error));
  klamm_attempt_free(take_only(consumer, 1, 1));
  klamm_parallel_consumer_free(consumer);
  CHECK(klamm_queue_run(queue) == 1 && code == KLAMM_OK);

  /* The next member starts at the failed record. Its attempt outlives it. */
  OK(klamm_parallel_consumer_new(config, &options, &consumer, &error));
  OK(klamm_parallel_consumer_start(consumer, &topic, 1, queue, note_code, &code, &error));
  klamm_attempt_t* attempt = take_only(consumer, 1, 1);
  CHECK(klamm_attempt_may_start(attempt));
  klamm_parallel_consumer_stop(consumer, INT64_MAX);
  CHECK(!klamm_attempt_may_start(attempt) && !klamm_attempt_is_abandoned(attempt));
  klamm_parallel_consumer_free(consumer);
  CHECK(klamm_queue_run(queue) == 1 && code == KLAMM_OK && klamm_attempt_is_abandoned(attempt));
  const klamm_consumer_record_t* record = klamm_attempt_record(attempt);
  CHECK(strcmp(record->topic, topic) == 0 && record->value_size == 1 && memcmp(record->value, "1", 1) == 0);
  CHECK(!finish_and_free(attempt, KLAMM_VERDICT_REJECTED));
  klamm_queue_free(queue);
  klamm_config_free(config);
}
