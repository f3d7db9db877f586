/* The admin client of Klamm's C API. klamm.h includes this file, and its rules apply.
 *
 * RESULTS. A call on several items sets its output (*topics, *groups or *results) to one result per item, in request
 * order. If an item fails, the call returns the first such error and still sets the output. After any other error the
 * output is NULL, so it is always safe to free. Pass NULL for the output if you need only the first error.
 *
 * BLOCKING. A call blocks until it completes, unless its options name a queue (see klamm_loop.h). Then it returns at
 * once, and KLAMM_OK means that it has started. Later, klamm_queue_run() sets the output and passes the call's error to
 * `done`. The output variable must stay valid until then, or until you free the queue. */
#ifndef KLAMM_ADMIN_H
#define KLAMM_ADMIN_H

#include "klamm.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_groups klamm_groups_t;

/* The options of one call. NULL selects the defaults. A flag that does not apply to the call gives
 * KLAMM_ILLEGAL_ARGUMENT. */
typedef struct klamm_admin_options {
  size_t struct_size;
  int64_t timeout_ms;     /* 0: default.api.timeout.ms */
  int32_t validate_only;  /* create_topics, create_partitions, incremental_alter_configs: 1 changes nothing */
  int32_t list_internal;  /* list_topics: 1 includes internal topics */
  int32_t read_committed; /* list_offsets: 1 makes the last stable offset the latest one */
  int32_t require_stable; /* list_consumer_group_offsets: 1 waits for offsets in open transactions */
  klamm_queue_t* queue;   /* NULL: the call blocks */
  klamm_done_fn done;     /* set it together with `queue`; its `offsets` are always NULL */
  void* user;             /* passed to `done` */
} klamm_admin_options_t;

/* Starts an admin client and its I/O thread; does not wait for a broker. */
KLAMM_API int32_t klamm_admin_new(const klamm_config_t* config, klamm_admin_t** admin, klamm_error_t** error);
/* Closes the client and stops its I/O thread. Rejects new calls, waits up to `timeout_ms` for pending ones and fails
 * the rest with KLAMM_CLOSED. KLAMM_DEFAULT_TIMEOUT waits for all of them. It is safe to close twice. */
KLAMM_API int32_t klamm_admin_close(klamm_admin_t* admin, int64_t timeout_ms, klamm_error_t** error);
/* Gets a snapshot of the client's metrics, like klamm_producer_metrics(). */
KLAMM_API int32_t klamm_admin_metrics(klamm_admin_t* admin, klamm_metrics_t** metrics, klamm_error_t** error);
/* Gets a snapshot of the client's health, like klamm_producer_health(). */
KLAMM_API int32_t klamm_admin_health(klamm_admin_t* admin, klamm_health_t** health, klamm_error_t** error);
/* Closes the client with a timeout of 0 and frees it. */
KLAMM_API void klamm_admin_free(klamm_admin_t* admin);

/* ---- Topics ------------------------------------------------------------------------------------------------------ */

/* A topic setting. */
typedef struct klamm_property {
  const char* name;
  const char* value;
} klamm_property_t;

typedef struct klamm_new_topic {
  size_t struct_size;
  const char* name;
  int32_t partitions;         /* 0: the broker's default */
  int32_t replication_factor; /* 0: the broker's default */
  const klamm_property_t* configs;
  size_t config_count;
} klamm_new_topic_t;

/* The result of an admin call for one topic. */
typedef struct klamm_topic {
  size_t struct_size;
  const char* name;
  const char* topic_id;       /* in the format of Kafka's tools; "" if the call does not report it */
  const klamm_error_t* error; /* NULL on success; do not free it */
  int32_t error_code;
  int32_t is_internal;
  int32_t partition_count; /* -1 if the call does not report it */
  int32_t reserved;
} klamm_topic_t;

typedef struct klamm_topic_partition_info {
  size_t struct_size;
  const int32_t* replicas; /* broker ids, preferred leader first */
  size_t replica_count;
  const int32_t* isr;
  size_t isr_count;
  int32_t partition;
  int32_t leader; /* -1 if there is no leader */
} klamm_topic_partition_info_t;

KLAMM_API int32_t klamm_admin_create_topics(klamm_admin_t* admin, const klamm_new_topic_t* new_topics, size_t count,
                                            const klamm_admin_options_t* options, klamm_topics_t** topics,
                                            klamm_error_t** error);
KLAMM_API int32_t klamm_admin_delete_topics(klamm_admin_t* admin, const char* const* names, size_t count,
                                            const klamm_admin_options_t* options, klamm_topics_t** topics,
                                            klamm_error_t** error);
/* Describes topics and their partitions; see klamm_topics_partition(). Never creates a topic. */
KLAMM_API int32_t klamm_admin_describe_topics(klamm_admin_t* admin, const char* const* names, size_t count,
                                              const klamm_admin_options_t* options, klamm_topics_t** topics,
                                              klamm_error_t** error);
KLAMM_API int32_t klamm_admin_list_topics(klamm_admin_t* admin, const klamm_admin_options_t* options,
                                          klamm_topics_t** topics, klamm_error_t** error);
/* Increases a topic's partition count to `total_count`. */
KLAMM_API int32_t klamm_admin_create_partitions(klamm_admin_t* admin, const char* topic, int32_t total_count,
                                                const klamm_admin_options_t* options, klamm_error_t** error);

KLAMM_API size_t klamm_topics_count(const klamm_topics_t* topics);
/* Returns the result at `index`, or NULL if out of range. */
KLAMM_API const klamm_topic_t* klamm_topics_at(const klamm_topics_t* topics, size_t index);
/* Returns one partition of a described topic. Returns NULL if out of range or if `topics` came from another call. */
KLAMM_API const klamm_topic_partition_info_t* klamm_topics_partition(const klamm_topics_t* topics, size_t index,
                                                                     size_t partition);
KLAMM_API void klamm_topics_free(klamm_topics_t* topics);

/* ---- Groups ------------------------------------------------------------------------------------------------------ */

/* The description of one group. If it has an error, the texts after `group_id` are empty. */
typedef struct klamm_group {
  size_t struct_size;
  const char* group_id;
  const char* type;               /* "Classic", "Consumer" or "Share" */
  const char* state;              /* "Stable", "Empty", "PreparingRebalance", "Reconciling", ... */
  const char* protocol;           /* "consumer", "connect", ...; "" for a group that only stores offsets */
  const char* partition_assignor; /* for other protocols than "consumer": the name that the members agreed on */
  const klamm_error_t* error;     /* NULL on success; do not free it */
  size_t member_count;
  int32_t error_code;
  int32_t coordinator; /* a broker id, or -1 */
} klamm_group_t;

typedef struct klamm_group_member {
  size_t struct_size;
  const char* member_id;
  const char* group_instance_id; /* NULL unless the member is static */
  const char* client_id;
  const char* host;
  const klamm_partitions_t* assignment; /* empty unless the member is a consumer */
} klamm_group_member_t;

/* Lists the groups of all types, ordered by id. Reports no members, assignor or coordinator. */
KLAMM_API int32_t klamm_admin_list_groups(klamm_admin_t* admin, const klamm_admin_options_t* options,
                                          klamm_groups_t** groups, klamm_error_t** error);
/* Deletes groups and their offsets. Reports only ids and errors, such as KLAMM_NON_EMPTY_GROUP. */
KLAMM_API int32_t klamm_admin_delete_consumer_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                                     const klamm_admin_options_t* options, klamm_groups_t** groups,
                                                     klamm_error_t** error);
/* These describe consumer groups of both types, or classic groups of any protocol. A group that does not exist gives
 * KLAMM_GROUP_ID_NOT_FOUND. */
KLAMM_API int32_t klamm_admin_describe_consumer_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                                       const klamm_admin_options_t* options, klamm_groups_t** groups,
                                                       klamm_error_t** error);
KLAMM_API int32_t klamm_admin_describe_classic_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                                      const klamm_admin_options_t* options, klamm_groups_t** groups,
                                                      klamm_error_t** error);
/* Removes static members from a group, so that their partitions move without waiting for the session timeout. `count`
 * must be at least 1. `reason` is for the coordinator's log, and may be NULL. Returns the first member's error, such as
 * KLAMM_UNKNOWN_MEMBER_ID. If `codes` is not NULL, it receives each member's code, unless an argument was invalid. */
KLAMM_API int32_t klamm_admin_remove_members_from_consumer_group(klamm_admin_t* admin, const char* group,
                                                                 const char* const* group_instance_ids, size_t count,
                                                                 const char* reason,
                                                                 const klamm_admin_options_t* options, int32_t* codes,
                                                                 klamm_error_t** error);
/* Removes all current members from a group, static or not. A member that is still running joins again. */
KLAMM_API int32_t klamm_admin_remove_all_members_from_consumer_group(klamm_admin_t* admin, const char* group,
                                                                     const char* reason,
                                                                     const klamm_admin_options_t* options,
                                                                     klamm_error_t** error);

KLAMM_API size_t klamm_groups_count(const klamm_groups_t* groups);
/* These return the group at `index` and one of its members, or NULL if out of range. */
KLAMM_API const klamm_group_t* klamm_groups_at(const klamm_groups_t* groups, size_t index);
KLAMM_API const klamm_group_member_t* klamm_groups_member(const klamm_groups_t* groups, size_t index, size_t member);
KLAMM_API void klamm_groups_free(klamm_groups_t* groups);

/* ---- Results of the other calls ---------------------------------------------------------------------------------- */

/* The result for one item. Its rows are offsets, settings, ACLs or nodes, depending on the call. */
typedef struct klamm_result {
  size_t struct_size;
  const klamm_error_t* error; /* NULL on success; do not free it */
  size_t row_count;           /* 0 after an error, unless a row names the item */
  int32_t error_code;
  int32_t reserved;
} klamm_result_t;

KLAMM_API size_t klamm_results_count(const klamm_results_t* results);
/* Returns the result at `index`, or NULL if out of range. The functions that return one of its rows also return NULL
 * if the rows have another type. */
KLAMM_API const klamm_result_t* klamm_results_at(const klamm_results_t* results, size_t index);
KLAMM_API void klamm_results_free(klamm_results_t* results);

/* ---- Offsets ----------------------------------------------------------------------------------------------------- */

enum { KLAMM_LATEST_OFFSET = -1, KLAMM_EARLIEST_OFFSET = -2, KLAMM_MAX_TIMESTAMP_OFFSET = -3 };

/* Gets a group's committed offsets, as the rows of a single result. Omits partitions that have none. If `partitions` is
 * NULL, gets all of them. */
KLAMM_API int32_t klamm_admin_list_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                          const klamm_partitions_t* partitions,
                                                          const klamm_admin_options_t* options,
                                                          klamm_results_t** results, klamm_error_t** error);

/* The calls below have one result per partition. A partition that appears twice gives KLAMM_ILLEGAL_ARGUMENT. */

/* Sets a group's committed offsets. A group that has members gives KLAMM_UNKNOWN_MEMBER_ID. */
KLAMM_API int32_t klamm_admin_alter_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                           const klamm_partitions_t* offsets,
                                                           const klamm_admin_options_t* options,
                                                           klamm_results_t** results, klamm_error_t** error);
/* Deletes a group's committed offsets. A topic that it still reads gives KLAMM_GROUP_SUBSCRIBED_TO_TOPIC. */
KLAMM_API int32_t klamm_admin_delete_consumer_group_offsets(klamm_admin_t* admin, const char* group,
                                                            const klamm_partitions_t* partitions,
                                                            const klamm_admin_options_t* options,
                                                            klamm_results_t** results, klamm_error_t** error);
/* Finds the first record at or after each entry's `timestamp`, which may also be one of the constants above. Each
 * result has one row. Its offset is -1 if there is no such record. */
KLAMM_API int32_t klamm_admin_list_offsets(klamm_admin_t* admin, const klamm_partitions_t* times,
                                           const klamm_admin_options_t* options, klamm_results_t** results,
                                           klamm_error_t** error);
/* Deletes the records before each entry's offset. An offset of -1 deletes all records up to the high watermark. Each
 * result has one row, with the new log start offset. */
KLAMM_API int32_t klamm_admin_delete_records(klamm_admin_t* admin, const klamm_partitions_t* offsets,
                                             const klamm_admin_options_t* options, klamm_results_t** results,
                                             klamm_error_t** error);
KLAMM_API const klamm_partition_t* klamm_results_offset(const klamm_results_t* results, size_t index, size_t row);
/* Returns the size of that row's metadata, which may contain NUL, or 0 if there is no such row. */
KLAMM_API size_t klamm_results_metadata_size(const klamm_results_t* results, size_t index, size_t row);

/* ---- Share groups ------------------------------------------------------------------------------------------------ */

/* A share group's progress in one partition. */
typedef struct klamm_share_partition_offset_info {
  size_t struct_size;
  const char* topic;
  int32_t partition;
  int32_t leader_epoch; /* -1 if unknown */
  int64_t start_offset; /* the group has finished all records before it; -1 after an error */
  int64_t lag;          /* the number of unfinished offsets, or -1 if unknown */
} klamm_share_partition_offset_info_t;

/* Describes share groups. Reports no assignor. A missing group, or one of another type, gives
 * KLAMM_GROUP_ID_NOT_FOUND. */
KLAMM_API int32_t klamm_admin_describe_share_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                                    const klamm_admin_options_t* options, klamm_groups_t** groups,
                                                    klamm_error_t** error);
/* Gets a group's progress in these partitions, or in all if `partitions` is NULL. Omits those that have no start
 * offset. The results are ordered by partition, and each has one row, even after an error. */
KLAMM_API int32_t klamm_admin_list_share_group_offsets(klamm_admin_t* admin, const char* group,
                                                       const klamm_partitions_t* partitions,
                                                       const klamm_admin_options_t* options, klamm_results_t** results,
                                                       klamm_error_t** error);
KLAMM_API const klamm_share_partition_offset_info_t* klamm_results_share_offset(const klamm_results_t* results,
                                                                                size_t index, size_t row);

/* In the calls below, a group that has members gives KLAMM_NON_EMPTY_GROUP. */

/* Sets a group's start offsets, and discards its acknowledgements in those partitions. Creates the group if it is
 * missing. Has one result per partition. */
KLAMM_API int32_t klamm_admin_alter_share_group_offsets(klamm_admin_t* admin, const char* group,
                                                        const klamm_partitions_t* offsets,
                                                        const klamm_admin_options_t* options, klamm_results_t** results,
                                                        klamm_error_t** error);
/* Deletes a group's progress in whole topics. Has one result per topic. */
KLAMM_API int32_t klamm_admin_delete_share_group_offsets(klamm_admin_t* admin, const char* group,
                                                         const char* const* topics, size_t count,
                                                         const klamm_admin_options_t* options,
                                                         klamm_results_t** results, klamm_error_t** error);
/* Deletes groups and their progress. As in Java, it does not check their type. Reports only ids and errors. */
KLAMM_API int32_t klamm_admin_delete_share_groups(klamm_admin_t* admin, const char* const* names, size_t count,
                                                  const klamm_admin_options_t* options, klamm_groups_t** groups,
                                                  klamm_error_t** error);

/* ---- Settings ---------------------------------------------------------------------------------------------------- */

enum {
  KLAMM_CONFIG_TOPIC = 2,
  KLAMM_CONFIG_BROKER = 4,
  KLAMM_CONFIG_BROKER_LOGGER = 8,
  KLAMM_CONFIG_CLIENT_METRICS = 16,
  KLAMM_CONFIG_GROUP = 32
};
enum {
  KLAMM_ALTER_SET = 0,
  KLAMM_ALTER_DELETE = 1,  /* restores the default */
  KLAMM_ALTER_APPEND = 2,  /* adds entries to a list */
  KLAMM_ALTER_SUBTRACT = 3 /* removes entries from a list */
};

typedef struct klamm_alter_config_op {
  size_t struct_size;
  const char* name;
  const char* value; /* may be NULL for KLAMM_ALTER_DELETE */
  int32_t type;      /* KLAMM_ALTER_* */
  int32_t reserved;  /* must be 0 */
} klamm_alter_config_op_t;

typedef struct klamm_config_resource {
  size_t struct_size;
  const char* name;                       /* for a broker: its id in decimal, or "" for the cluster-wide defaults */
  int32_t type;                           /* KLAMM_CONFIG_* */
  int32_t reserved;                       /* must be 0 */
  const klamm_alter_config_op_t* changes; /* for klamm_admin_incremental_alter_configs() */
  size_t change_count;
} klamm_config_resource_t;

typedef struct klamm_config_entry {
  size_t struct_size;
  const char* name;
  const char* value;  /* NULL if unset or sensitive */
  const char* source; /* "DYNAMIC_TOPIC_CONFIG", "STATIC_BROKER_CONFIG", "DEFAULT_CONFIG", ... */
  int32_t is_read_only;
  int32_t is_sensitive;
} klamm_config_entry_t;

/* Gets the settings of each resource, as the rows of its result. */
KLAMM_API int32_t klamm_admin_describe_configs(klamm_admin_t* admin, const klamm_config_resource_t* resources,
                                               size_t count, const klamm_admin_options_t* options,
                                               klamm_results_t** results, klamm_error_t** error);
/* Changes the named settings and keeps the others. The changes to one resource are atomic. */
KLAMM_API int32_t klamm_admin_incremental_alter_configs(klamm_admin_t* admin, const klamm_config_resource_t* resources,
                                                        size_t count, const klamm_admin_options_t* options,
                                                        klamm_results_t** results, klamm_error_t** error);
KLAMM_API const klamm_config_entry_t* klamm_results_config(const klamm_results_t* results, size_t index, size_t row);

/* ---- ACLs -------------------------------------------------------------------------------------------------------- */

/* ANY and MATCH are only for filters. MATCH selects all patterns that apply to the resource with the filter's name. In
 * a result, 0 stands for a value from a newer broker. */
enum {
  KLAMM_RESOURCE_ANY = 1,
  KLAMM_RESOURCE_TOPIC = 2,
  KLAMM_RESOURCE_GROUP = 3,
  KLAMM_RESOURCE_CLUSTER = 4,
  KLAMM_RESOURCE_TRANSACTIONAL_ID = 5,
  KLAMM_RESOURCE_DELEGATION_TOKEN = 6,
  KLAMM_RESOURCE_USER = 7
};
enum { KLAMM_PATTERN_ANY = 1, KLAMM_PATTERN_MATCH = 2, KLAMM_PATTERN_LITERAL = 3, KLAMM_PATTERN_PREFIXED = 4 };
enum {
  KLAMM_OPERATION_ANY = 1,
  KLAMM_OPERATION_ALL = 2,
  KLAMM_OPERATION_READ = 3,
  KLAMM_OPERATION_WRITE = 4,
  KLAMM_OPERATION_CREATE = 5,
  KLAMM_OPERATION_DELETE = 6,
  KLAMM_OPERATION_ALTER = 7,
  KLAMM_OPERATION_DESCRIBE = 8,
  KLAMM_OPERATION_CLUSTER_ACTION = 9,
  KLAMM_OPERATION_DESCRIBE_CONFIGS = 10,
  KLAMM_OPERATION_ALTER_CONFIGS = 11,
  KLAMM_OPERATION_IDEMPOTENT_WRITE = 12,
  KLAMM_OPERATION_CREATE_TOKENS = 13,
  KLAMM_OPERATION_DESCRIBE_TOKENS = 14,
  KLAMM_OPERATION_TWO_PHASE_COMMIT = 15
};
enum { KLAMM_PERMISSION_ANY = 1, KLAMM_PERMISSION_DENY = 2, KLAMM_PERMISSION_ALLOW = 3 };

/* An ACL, or a filter that selects ACLs. In a filter, a NULL text matches any text. The numbers have no defaults, so
 * that a forgotten field cannot widen a deletion. */
typedef struct klamm_acl {
  size_t struct_size;
  const char* resource_name; /* "*" for all resources; the cluster's name is "kafka-cluster" */
  const char* principal;     /* such as "User:alice", or "User:*" for everyone */
  const char* host;          /* the client's IP address, or "*" for all */
  int32_t resource_type;     /* KLAMM_RESOURCE_* */
  int32_t pattern_type;      /* KLAMM_PATTERN_* */
  int32_t operation;         /* KLAMM_OPERATION_* */
  int32_t permission_type;   /* KLAMM_PERMISSION_* */
} klamm_acl_t;

/* Creates ACLs. Creating one that exists succeeds. A cluster without an authorizer gives KLAMM_SECURITY_DISABLED. */
KLAMM_API int32_t klamm_admin_create_acls(klamm_admin_t* admin, const klamm_acl_t* acls, size_t count,
                                          const klamm_admin_options_t* options, klamm_results_t** results,
                                          klamm_error_t** error);
/* Gets the ACLs that the filter selects, as the rows of a single result. */
KLAMM_API int32_t klamm_admin_describe_acls(klamm_admin_t* admin, const klamm_acl_t* filter,
                                            const klamm_admin_options_t* options, klamm_results_t** results,
                                            klamm_error_t** error);
/* Deletes the ACLs that each filter selects. They are the rows of its result. */
KLAMM_API int32_t klamm_admin_delete_acls(klamm_admin_t* admin, const klamm_acl_t* filters, size_t count,
                                          const klamm_admin_options_t* options, klamm_results_t** results,
                                          klamm_error_t** error);
KLAMM_API const klamm_acl_t* klamm_results_acl(const klamm_results_t* results, size_t index, size_t row);

/* ---- The cluster ------------------------------------------------------------------------------------------------- */

typedef struct klamm_node {
  size_t struct_size;
  const char* host;
  const char* rack; /* NULL if it has none */
  int32_t id;
  int32_t port;
} klamm_node_t;

typedef struct klamm_cluster {
  size_t struct_size;
  const char* cluster_id;
  int32_t controller; /* the id of the node that takes requests for the controller, or -1 */
  int32_t reserved;
} klamm_cluster_t;

/* Gets the cluster's brokers, as the rows of a single result. */
KLAMM_API int32_t klamm_admin_describe_cluster(klamm_admin_t* admin, const klamm_admin_options_t* options,
                                               klamm_results_t** results, klamm_error_t** error);
KLAMM_API const klamm_node_t* klamm_results_node(const klamm_results_t* results, size_t index, size_t row);
/* Returns the described cluster, or NULL if the call failed or `results` came from another call. */
KLAMM_API const klamm_cluster_t* klamm_results_cluster(const klamm_results_t* results);

#ifdef __cplusplus
}
#endif

#endif
