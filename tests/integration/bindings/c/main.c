/* Klamm from C, against a cluster:  c_client SERVERS [KEY=VALUE...]
 *
 * Runs every test and prints its name. Exits at the first failure. */
#include "check.h"

int main(int argc, char** argv) {
  static const struct {
    const char* name;
    void (*run)(void);
  } tests[] = {
      {"wrong arguments", test_arguments},
      {"wrong arguments of reading", test_reading_arguments},
      {"offsets in an assignment cause a warning", test_offsets_in_an_assignment},
      {"a cancelled thread ends at its next poll", test_cancelled_thread},
      {"sizes of structs", test_struct_sizes},
      {"configuration", test_config},
      {"errors", test_errors},
      {"a token callback that fails once", test_token_callback},
      {"topics", test_topics},
      {"admin calls on offsets and groups", test_admin_offsets},
      {"admin calls on settings", test_admin_configs},
      {"admin calls on ACLs", test_admin_acls},
      {"admin calls with a queue", test_admin_queue},
      {"10,000 records with their deliveries", test_ten_thousand_deliveries},
      {"failed deliveries", test_failed_deliveries},
      {"deliveries that are kept", test_kept_deliveries},
      {"sends that are refused", test_refused_sends},
      {"two threads that take deliveries", test_two_takers},
      {"close ends the wait for deliveries", test_close_ends_taking},
      {"close during sends", test_close_during_sends},
      {"cleanup in a forked child", test_cleanup_in_a_forked_child},
      {"free in a callback", test_free_in_a_callback},
      {"fields of records", test_fields_of_records},
      {"unread records", test_unread_records},
      {"a group of two members", test_group_of_two},
      {"an assignor in C", test_own_assignor},
      {"a member whose id contains a NUL", test_nul_in_a_member_id},
      {"an assignor that fails", test_failing_assignor},
      {"removing members", test_removing_members},
      {"a pattern that the broker resolves", test_consumer_protocol},
      {"the parallel consumer", test_parallel_consumer},
      {"the share consumer and its admin calls", test_share_consumer},
      {"the share consumer on an event loop", test_share_consumer_on_a_loop},
      {"commits", test_commits},
      {"positions", test_positions},
      {"pause and resume", test_pause},
      {"the halves of a poll", test_halves_of_a_poll},
      {"wakeup", test_wakeup},
      {"two threads in one consumer", test_two_threads},
      {"after close", test_after_close},
      {"offsets in transactions", test_transactional_offsets},
      {"errors in transactions", test_transaction_errors},
      {"a batch stays in its transaction", test_batch_in_one_transaction},
  };
  if (argc < 2) {
    fprintf(stderr, "usage: c_client SERVERS [KEY=VALUE...]\n");
    return 2;
  }
  use_cluster(argc - 1, argv + 1);
  for (size_t i = 0; i < sizeof tests / sizeof *tests; i++) {
    tests[i].run();
    printf("ok: %s\n", tests[i].name);
    fflush(stdout);
  }
  return 0;
}
