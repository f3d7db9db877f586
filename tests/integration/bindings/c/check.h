/* Helpers shared by the C tests. */
#ifndef KLAMM_TESTS_BINDINGS_CHECK_H
#define KLAMM_TESTS_BINDINGS_CHECK_H

#include <klamm.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Ends the program with the location and text of a failed condition. */
#define CHECK(condition)                                    \
  do {                                                      \
    if (!(condition)) fail(__FILE__, __LINE__, #condition); \
  } while (0)
/* Checks that a call succeeds and leaves no error object. */
#define OK(call)                                                                  \
  do {                                                                            \
    klamm_error_t* error = NULL;                                                  \
    if ((call) != KLAMM_OK) fail(__FILE__, __LINE__, klamm_error_message(error)); \
    if (error != NULL) fail(__FILE__, __LINE__, "success with an error object");  \
  } while (0)
/* Checks that a call fails with this code and a matching error object. */
#define FAILS(expected, call)                                                                           \
  do {                                                                                                  \
    klamm_error_t* error = NULL;                                                                        \
    int32_t got = (call);                                                                               \
    if (got != (expected)) fail_code(__FILE__, __LINE__, #call, expected, got);                         \
    if (klamm_error_code(error) != (expected)) fail(__FILE__, __LINE__, "the object has another code"); \
    if (*klamm_error_message(error) == '\0') fail(__FILE__, __LINE__, "the error has no message");      \
    klamm_error_free(error);                                                                            \
  } while (0)

void fail(const char* file, int line, const char* what);
void fail_code(const char* file, int line, const char* call, int32_t expected, int32_t got);

/* Takes the cluster from the command line: SERVERS [KEY=VALUE...]. */
void use_cluster(int count, char** arguments);
int uses_tls(void);
/* Returns the cluster's properties plus a NULL-terminated list of key-value pairs. */
klamm_config_t* config_with(const char* const* pairs);
klamm_producer_t* new_producer(const klamm_producer_options_t* options);
klamm_consumer_t* new_consumer(const char* group);
klamm_admin_t* new_admin(void);
/* Returns a name that is unique to this run. */
const char* new_name(const char* prefix);
void create_topic(const char* name, int32_t partitions);
/* Sends `count` values "0", "1", ... round-robin to the first `partitions` partitions. */
void produce_numbers(const char* topic, int count, int32_t partitions);
/* Returns a list with one entry. */
klamm_partitions_t* single_partition(const char* topic, int32_t partition, int64_t offset);
int is_readable(int32_t descriptor, int timeout_ms);
/* A klamm_done_fn for calls without offsets. Stores the result's code in an int32_t. */
void note_code(const klamm_partitions_t* offsets, const klamm_error_t* error, void* code);

void test_arguments(void);
void test_reading_arguments(void);
void test_offsets_in_an_assignment(void);
void test_cancelled_thread(void);
void test_struct_sizes(void);
void test_config(void);
void test_errors(void);
void test_token_callback(void);
void test_topics(void);
void test_admin_offsets(void);
void test_admin_configs(void);
void test_admin_acls(void);
void test_admin_queue(void);
void test_ten_thousand_deliveries(void);
void test_failed_deliveries(void);
void test_kept_deliveries(void);
void test_refused_sends(void);
void test_two_takers(void);
void test_close_ends_taking(void);
void test_close_during_sends(void);
void test_cleanup_in_a_forked_child(void);
void test_free_in_a_callback(void);
void test_fields_of_records(void);
void test_unread_records(void);
void test_group_of_two(void);
void test_own_assignor(void);
void test_nul_in_a_member_id(void);
void test_failing_assignor(void);
void test_removing_members(void);
void test_consumer_protocol(void);
void test_parallel_consumer(void);
void test_share_consumer(void);
void test_share_consumer_on_a_loop(void);
void test_commits(void);
void test_positions(void);
void test_pause(void);
void test_halves_of_a_poll(void);
void test_wakeup(void);
void test_two_threads(void);
void test_after_close(void);
void test_transactional_offsets(void);
void test_transaction_errors(void);
void test_batch_in_one_transaction(void);

#endif
