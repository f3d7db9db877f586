/* The admin calls on offsets, settings, ACLs and the cluster, and their non-blocking form. */
#include <poll.h>

#include "check.h"

/* Returns the offset in the first row, or -1 if there is no row. Frees the results. */
static int64_t take_offset(klamm_results_t* results) {
  const klamm_partition_t* row = klamm_results_offset(results, 0, 0);
  const int64_t offset = row != NULL ? row->offset : -1;
  CHECK(klamm_results_at(results, 0)->row_count == (row != NULL ? 1U : 0U) && klamm_results_acl(results, 0, 0) == NULL);
  klamm_results_free(results);
  return offset;
}

void test_admin_offsets(void) {
  const char* topic = new_name("trimmed");
  const char* group = new_name("group");
  create_topic(topic, 2);
  produce_numbers(topic, 10, 2);
  klamm_admin_t* admin = new_admin();
  klamm_results_t* results = NULL;
  klamm_partitions_t* both = single_partition(topic, 1, 3);
  klamm_partitions_t* second = single_partition(topic, 1, -1);
  OK(klamm_partitions_add(both, topic, 0, 99, &error));
  FAILS(KLAMM_OFFSET_OUT_OF_RANGE, klamm_admin_delete_records(admin, both, NULL, &results, &error));
  CHECK(klamm_results_count(results) == 2 && klamm_results_at(results, 2) == NULL);
  CHECK(klamm_results_at(results, 1)->error_code == KLAMM_OFFSET_OUT_OF_RANGE && take_offset(results) == 3);
  OK(klamm_admin_list_offsets(admin, second, NULL, &results, &error));
  CHECK(take_offset(results) == 3);

  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_alter_consumer_group_offsets(admin, group, second, NULL, NULL, &error));
  OK(klamm_admin_alter_consumer_group_offsets(admin, group, both, NULL, NULL, &error));
  OK(klamm_admin_list_consumer_group_offsets(admin, group, second, NULL, &results, &error));
  CHECK(take_offset(results) == 3);
  OK(klamm_admin_delete_consumer_group_offsets(admin, group, second, NULL, NULL, &error));
  OK(klamm_admin_list_consumer_group_offsets(admin, group, NULL, NULL, &results, &error));
  CHECK(take_offset(results) == 99);

  klamm_groups_t* groups = NULL;
  int found = 0;
  OK(klamm_admin_list_groups(admin, NULL, &groups, &error));
  for (size_t i = 0; i < klamm_groups_count(groups); i++)
    found += strcmp(klamm_groups_at(groups, i)->group_id, group) == 0;
  CHECK(found == 1);
  klamm_groups_free(groups);
  OK(klamm_admin_delete_consumer_groups(admin, &group, 1, NULL, NULL, &error));
  FAILS(KLAMM_GROUP_ID_NOT_FOUND, klamm_admin_delete_consumer_groups(admin, &group, 1, NULL, NULL, &error));

  OK(klamm_partitions_add(both, topic, 1, 4, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_delete_records(admin, both, NULL, &results, &error));
  CHECK(results == NULL);
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_list_offsets(admin, NULL, NULL, &results, &error));
  klamm_partitions_free(both);
  klamm_partitions_free(second);
  klamm_admin_free(admin);
}

static int has_retention(klamm_admin_t* admin, const klamm_config_resource_t* topic, const char* value) {
  klamm_results_t* results = NULL;
  const klamm_config_entry_t* entry = NULL;
  int found = 0;
  OK(klamm_admin_describe_configs(admin, topic, 1, NULL, &results, &error));
  for (size_t i = 0; (entry = klamm_results_config(results, 0, i)) != NULL; i++)
    found |= strcmp(entry->name, "retention.ms") == 0 && strcmp(entry->value, value) == 0;
  klamm_results_free(results);
  return found;
}

void test_admin_configs(void) {
  klamm_alter_config_op_t change = {sizeof change, "retention.ms", "987654321", KLAMM_ALTER_SET, 0};
  klamm_config_resource_t topic = {sizeof topic, new_name("configured"), KLAMM_CONFIG_TOPIC, 0, &change, 1};
  create_topic(topic.name, 1);
  produce_numbers(topic.name, 1, 1); /* waits until the broker knows the topic */
  klamm_admin_t* admin = new_admin();
  OK(klamm_admin_incremental_alter_configs(admin, &topic, 1, NULL, NULL, &error));
  for (int tries = 0; !has_retention(admin, &topic, change.value); poll(NULL, 0, 50)) CHECK(++tries < 1200);
  change.type = 256;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_incremental_alter_configs(admin, &topic, 1, NULL, NULL, &error));
  topic.type = 3;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_describe_configs(admin, &topic, 1, NULL, NULL, &error));
  klamm_admin_free(admin);
}

/* This cluster has no authorizer. The tests of the Python package use one that has. */
void test_admin_acls(void) {
  klamm_acl_t acl = {.struct_size = sizeof acl, .resource_name = "orders", .principal = "User:alice"};
  klamm_admin_t* admin = new_admin();
  klamm_results_t* results = NULL;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_delete_acls(admin, &acl, 1, NULL, NULL, &error));
  acl.resource_type = KLAMM_RESOURCE_TOPIC;
  acl.pattern_type = KLAMM_PATTERN_LITERAL;
  acl.operation = KLAMM_OPERATION_READ;
  acl.permission_type = KLAMM_PERMISSION_ALLOW;
  FAILS(KLAMM_SECURITY_DISABLED, klamm_admin_delete_acls(admin, &acl, 1, NULL, NULL, &error));
  FAILS(KLAMM_SECURITY_DISABLED, klamm_admin_describe_acls(admin, &acl, NULL, &results, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_describe_acls(admin, NULL, NULL, &results, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_create_acls(admin, &acl, 1, NULL, NULL, &error));
  acl.host = "*";
  FAILS(KLAMM_SECURITY_DISABLED, klamm_admin_create_acls(admin, &acl, 1, NULL, NULL, &error));
  klamm_admin_free(admin);
}

static void store_code(const klamm_partitions_t* offsets, const klamm_error_t* error, void* code) {
  CHECK(offsets == NULL);
  *(int32_t*)code = klamm_error_code(error);
}

void test_admin_queue(void) {
  int32_t code = KLAMM_UNEXPECTED;
  klamm_admin_options_t options = {
      .struct_size = sizeof options, .timeout_ms = INT64_MAX, .done = store_code, .user = &code};
  klamm_admin_t* admin = new_admin();
  klamm_results_t* results = NULL;
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_describe_cluster(admin, &options, &results, &error));
  OK(klamm_queue_new(&options.queue, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_describe_cluster(admin, &options, NULL, &error));
  OK(klamm_admin_describe_cluster(admin, &options, &results, &error));
  OK(klamm_admin_close(admin, KLAMM_DEFAULT_TIMEOUT, &error));
  CHECK(results == NULL);
  FAILS(KLAMM_CLOSED, klamm_admin_describe_cluster(admin, &options, &results, &error));
  klamm_admin_free(admin);
  CHECK(klamm_queue_run(options.queue) == 1 && code == KLAMM_OK);
  CHECK(*klamm_results_cluster(results)->cluster_id != '\0' && klamm_results_node(results, 0, 0)->port > 0);
  klamm_results_free(results);

  /* This call waits forever for its topic. */
  klamm_partitions_t* missing = single_partition(new_name("missing"), 0, 0);
  admin = new_admin();
  OK(klamm_admin_delete_records(admin, missing, &options, NULL, &error));
  OK(klamm_admin_close(admin, 20, &error));
  CHECK(klamm_queue_run(options.queue) == 1 && code == KLAMM_CLOSED);
  klamm_admin_free(admin);

  admin = new_admin();
  OK(klamm_admin_delete_records(admin, missing, &options, &results, &error));
  klamm_partitions_free(missing);
  klamm_queue_free(options.queue);
  klamm_admin_free(admin);
  CHECK(results == NULL);
}
