/* Assignors, close options and the admin calls on groups. */
#include <unistd.h>

#include "check.h"

static klamm_consumer_t* new_member(const char* group, const char* key, const char* value,
                                    const klamm_assignor_t* assignor) {
  const char* pairs[] = {"enable.auto.commit", "false", "group.id", group, key, value, NULL};
  klamm_config_t* config = config_with(pairs);
  klamm_consumer_t* consumer = NULL;
  OK(klamm_consumer_new_with_assignors(config, assignor, assignor != NULL, &consumer, &error));
  klamm_config_free(config);
  return consumer;
}

/* Polls for up to 60 seconds, until the consumer owns `count` partitions or a poll fails. Returns the poll's code. */
static int32_t await_partitions(klamm_consumer_t* consumer, size_t count, klamm_error_t** failure) {
  for (int tries = 0; tries < 3000; tries++) {
    klamm_records_t* records = NULL;
    const int32_t code = klamm_consumer_poll(consumer, 20, &records, failure);
    if (code != KLAMM_OK) return code;
    klamm_records_free(records);
    klamm_partitions_t* owned = NULL;
    OK(klamm_consumer_assignment(consumer, &owned, &error));
    const size_t actual = klamm_partitions_count(owned);
    klamm_partitions_free(owned);
    if (actual == count) return KLAMM_OK;
  }
  fail(__FILE__, __LINE__, "the partitions did not come");
  return KLAMM_OK;
}

static size_t member_count(klamm_admin_t* admin, const char* group) {
  klamm_groups_t* groups = NULL;
  OK(klamm_admin_describe_consumer_groups(admin, &group, 1, NULL, &groups, &error));
  const size_t count = klamm_groups_at(groups, 0)->member_count;
  klamm_groups_free(groups);
  return count;
}

typedef struct {
  klamm_consumer_t* consumer;
  int32_t result; /* of assign */
  size_t owned;   /* in the last subscription that assign saw */
  size_t assigned;
} assignor_state_t;

static int32_t send_greeting(const char* const* topics, size_t count, const void** data, size_t* size, void* user) {
  (void)user;
  CHECK(count >= 1 && strncmp(topics[0], "assigned-", 9) == 0);
  *data = "hello";
  *size = 5;
  return KLAMM_OK;
}

/* Gives the only member the last partition of each topic. */
static int32_t assign_last(klamm_rebalance_t* rebalance, void* user) {
  assignor_state_t* state = user;
  klamm_consumer_free(state->consumer); /* does nothing in a callback */
  const klamm_subscription_t* member = klamm_rebalance_member(rebalance, 0);
  CHECK(klamm_rebalance_member_count(rebalance) == 1 && klamm_rebalance_member(rebalance, 1) == NULL);
  CHECK(member->user_data_size == 5 && memcmp(member->user_data, "hello", 5) == 0);
  CHECK(strcmp(member->rack_id, "east") == 0 && member->group_instance_id == NULL);
  state->owned = klamm_partitions_count(member->owned_partitions);
  const klamm_topics_t* topics = klamm_rebalance_topics(rebalance);
  klamm_partitions_t* list = klamm_partitions_new();
  for (size_t i = 0; i < klamm_topics_count(topics); i++) {
    const klamm_topic_t* topic = klamm_topics_at(topics, i);
    CHECK(klamm_rebalance_rack(rebalance, klamm_topics_partition(topics, i, 0)->replicas[0]) == NULL);
    OK(klamm_partitions_add(list, topic->name, topic->partition_count - 1, -1, &error));
  }
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_rebalance_assign(rebalance, 1, list, NULL, 0, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_rebalance_assign(rebalance, 0, list, NULL, 1, &error));
  OK(klamm_rebalance_assign(rebalance, 0, list, "bye", 3, &error));
  klamm_partitions_free(list);
  return state->result;
}

static int32_t receive(const klamm_partitions_t* partitions, const void* data, size_t size, int32_t generation,
                       void* user) {
  CHECK(size == 3 && memcmp(data, "bye", 3) == 0 && generation > 0);
  ((assignor_state_t*)user)->assigned = klamm_partitions_count(partitions);
  return KLAMM_OK;
}

static void join_with_assignor(assignor_state_t* state, const char* group, const char* topic) {
  const klamm_assignor_t assignor = {sizeof assignor, "last", assign_last, send_greeting, receive, state, 1, 0};
  state->consumer = new_member(group, "client.rack", "east", &assignor);
  OK(klamm_consumer_subscribe(state->consumer, &topic, 1, NULL, &error));
}

void test_own_assignor(void) {
  const char* topics[] = {new_name("assigned"), new_name("assigned")};
  const char* names[] = {new_name("group"), new_name("missing")};
  create_topic(topics[0], 3);
  create_topic(topics[1], 1);
  assignor_state_t state = {0};
  join_with_assignor(&state, names[0], topics[0]);
  OK(await_partitions(state.consumer, 1, &error));
  OK(klamm_consumer_subscribe(state.consumer, topics, 2, NULL, &error));
  OK(await_partitions(state.consumer, 2, &error));
  CHECK(state.assigned == 2 && state.owned > 0); /* a cooperative member keeps its partitions while it joins */

  klamm_admin_t* admin = new_admin();
  klamm_groups_t* groups = NULL;
  FAILS(KLAMM_GROUP_ID_NOT_FOUND, klamm_admin_describe_classic_groups(admin, names, 2, NULL, &groups, &error));
  const klamm_group_t* group = klamm_groups_at(groups, 0);
  CHECK(group->error == NULL && strcmp(group->partition_assignor, "last") == 0 && strcmp(group->protocol, "consumer") == 0);
  CHECK(klamm_partitions_find(klamm_groups_member(groups, 0, 0)->assignment, topics[0], 2) != NULL);
  CHECK(klamm_groups_count(groups) == 2 && klamm_groups_member(groups, 0, 1) == NULL);
  group = klamm_groups_at(groups, 1);
  CHECK(group->error_code == KLAMM_GROUP_ID_NOT_FOUND && strcmp(group->group_id, names[1]) == 0 && !*group->state);
  klamm_groups_free(groups);
  klamm_admin_free(admin);
  klamm_consumer_free(state.consumer);
}

/* A properties file is the only way to put a NUL into a setting. */
static void load_line(klamm_config_t* config, const char* line) {
  int ends[2];
  char path[32];
  CHECK(pipe(ends) == 0);
  CHECK(write(ends[1], line, strlen(line)) > 0);
  close(ends[1]);
  snprintf(path, sizeof path, "/dev/fd/%d", ends[0]);
  OK(klamm_config_load(config, path, &error));
  close(ends[0]);
}

void test_nul_in_a_member_id(void) {
  const char *topic = new_name("assigned"), *group = new_name("group");
  create_topic(topic, 1);
  const char* pairs[] = {"enable.auto.commit", "false", "group.id", group, "client.rack", "east", NULL};
  klamm_config_t* config = config_with(pairs);
  load_line(config, "client.id=x\\u0000y");
  assignor_state_t state = {0};
  const klamm_assignor_t assignor = {sizeof assignor, "last", assign_last, send_greeting, receive, &state, 1, 0};
  OK(klamm_consumer_new_with_assignors(config, &assignor, 1, &state.consumer, &error));
  klamm_config_free(config);
  OK(klamm_consumer_subscribe(state.consumer, &topic, 1, NULL, &error));
  OK(await_partitions(state.consumer, 1, &error));

  klamm_admin_t* admin = new_admin();
  klamm_groups_t* groups = NULL;
  OK(klamm_admin_describe_classic_groups(admin, &group, 1, NULL, &groups, &error));
  CHECK(strcmp(klamm_groups_member(groups, 0, 0)->client_id, "x\uFFFDy") == 0);
  klamm_groups_free(groups);
  klamm_admin_free(admin);
  klamm_consumer_free(state.consumer);
}

void test_failing_assignor(void) {
  const char* topic = new_name("assigned");
  create_topic(topic, 1);
  assignor_state_t state = {.result = 7};
  join_with_assignor(&state, new_name("group"), topic);
  klamm_error_t* failure = NULL;
  CHECK(await_partitions(state.consumer, 1, &failure) == KLAMM_ILLEGAL_STATE);
  CHECK(strstr(klamm_error_message(failure), "assignor 'last' failed: assign returned 7") != NULL);
  klamm_error_free(failure);
  state.result = KLAMM_OK;
  OK(await_partitions(state.consumer, 1, &error));
  klamm_consumer_free(state.consumer);

  klamm_config_t* config = config_with(NULL);
  const klamm_assignor_t nameless = {.struct_size = sizeof nameless, .assign = assign_last};
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_consumer_new_with_assignors(config, &nameless, 1, &state.consumer, &error));
  klamm_config_free(config);
}

/* Joins a group, as a static member unless `instance` is NULL, and closes again. */
static void visit(const char* group, const char* topic, const char* instance, int32_t membership) {
  klamm_consumer_t* consumer = new_member(group, instance != NULL ? "group.instance.id" : NULL, instance, NULL);
  OK(klamm_consumer_subscribe(consumer, &topic, 1, NULL, &error));
  OK(await_partitions(consumer, 1, &error));
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_consumer_close_with(consumer, KLAMM_DEFAULT_TIMEOUT, 3, &error));
  OK(klamm_consumer_close_with(consumer, KLAMM_DEFAULT_TIMEOUT, membership, &error));
  klamm_consumer_free(consumer);
}

void test_removing_members(void) {
  const char* topic = new_name("members");
  const char* group = new_name("group");
  const char* instances[] = {"unknown", "static"};
  create_topic(topic, 1);
  klamm_admin_t* admin = new_admin();
  visit(group, topic, "static", KLAMM_LEAVE_GROUP);
  CHECK(member_count(admin, group) == 0);

  visit(group, topic, "static", KLAMM_DEFAULT_MEMBERSHIP);
  int32_t codes[] = {1, 1};
  FAILS(KLAMM_ILLEGAL_ARGUMENT, klamm_admin_remove_members_from_consumer_group(admin, group, instances, 0, NULL, NULL, codes, &error));
  FAILS(KLAMM_UNKNOWN_MEMBER_ID, klamm_admin_remove_members_from_consumer_group(admin, group, instances, 2, "gone", NULL, codes, &error));
  CHECK(codes[0] == KLAMM_UNKNOWN_MEMBER_ID && codes[1] == KLAMM_OK && member_count(admin, group) == 0);

  visit(group, topic, NULL, KLAMM_REMAIN_IN_GROUP);
  CHECK(member_count(admin, group) == 1);
  OK(klamm_admin_remove_all_members_from_consumer_group(admin, group, NULL, NULL, &error));
  CHECK(member_count(admin, group) == 0);
  klamm_admin_free(admin);
}

void test_consumer_protocol(void) {
  const char* topic = new_name("matched");
  const char* group = new_name("group");
  create_topic(topic, 2);
  char pattern[200];
  snprintf(pattern, sizeof pattern, "(none|%s)", topic);
  klamm_consumer_t* consumer = new_member(group, "group.protocol", "consumer", NULL);
  OK(klamm_consumer_subscribe_on_broker(consumer, pattern, NULL, &error));
  OK(await_partitions(consumer, 2, &error));
  klamm_admin_t* admin = new_admin();
  klamm_groups_t* groups = NULL;
  OK(klamm_admin_describe_consumer_groups(admin, &group, 1, NULL, &groups, &error));
  CHECK(strcmp(klamm_groups_at(groups, 0)->type, "Consumer") == 0);
  klamm_groups_free(groups);
  FAILS(KLAMM_GROUP_ID_NOT_FOUND, klamm_admin_describe_classic_groups(admin, &group, 1, NULL, NULL, &error));
  OK(klamm_consumer_subscribe_on_broker(consumer, "(", NULL, &error));
  FAILS(KLAMM_INVALID_REGULAR_EXPRESSION, await_partitions(consumer, 99, &error));
  klamm_admin_free(admin);
  klamm_consumer_free(consumer);
}
