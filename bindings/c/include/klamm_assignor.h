/* The part of Klamm's C API for writing assignors. klamm.h includes this file, and its rules apply. */
#ifndef KLAMM_ASSIGNOR_H
#define KLAMM_ASSIGNOR_H

#include "klamm.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct klamm_rebalance klamm_rebalance_t;

/* ---- Assignors --------------------------------------------------------------------------------------------------- */

/* The callbacks of an assignor run inside klamm_consumer_poll(), on the calling thread. They must not call the
 * consumer. If one returns anything but KLAMM_OK, the poll fails with KLAMM_ILLEGAL_STATE, and the next poll joins the
 * group again. */

/* Provides the data that this member sends to the leader. Called each time the member joins. *data must stay valid
 * until the poll returns or this function is called again. */
typedef int32_t (*klamm_subscription_fn)(const char* const* topics, size_t count, const void** data, size_t* size,
                                         void* user);
/* Assigns partitions by calling klamm_rebalance_assign(). Called only on the leader. `rebalance` is valid until it
 * returns. Assigning a partition twice fails the poll with KLAMM_ILLEGAL_STATE. */
typedef int32_t (*klamm_assign_fn)(klamm_rebalance_t* rebalance, void* user);
/* Receives all of this member's partitions and the leader's data for it, before on_partitions_assigned. */
typedef int32_t (*klamm_assignment_fn)(const klamm_partitions_t* partitions, const void* data, size_t size,
                                       int32_t generation_id, void* user);

/* A strategy for assigning the partitions of a classic group. */
typedef struct klamm_assignor {
  size_t struct_size;
  const char* name; /* the members negotiate their strategy by this name */
  klamm_assign_fn assign;
  klamm_subscription_fn subscription_user_data; /* may be NULL */
  klamm_assignment_fn on_assignment;            /* may be NULL */
  void* user;
  /* 1 lets members keep their partitions during a rebalance. Then `assign` must not give a partition to one member
   * while another still owns it. Leave it out instead: its owner gives it up and starts a second rebalance. */
  int32_t supports_cooperative;
  int32_t reserved; /* must be 0 */
} klamm_assignor_t;

/* A member's subscription, as the leader sees it. */
typedef struct klamm_subscription {
  size_t struct_size;
  const char* member_id;
  const char* group_instance_id; /* NULL unless the member is static */
  const char* rack_id;           /* client.rack, or NULL */
  const char* const* topics;
  size_t topic_count;
  const void* user_data; /* from the member's subscription_user_data */
  size_t user_data_size;
  const klamm_partitions_t* owned_partitions; /* empty unless the member is cooperative */
  int32_t generation_id;                      /* -1 if the member has none */
  int32_t reserved;
} klamm_subscription_t;

/* Like klamm_consumer_new(), with your own assignors in order of preference. They replace the default ones. To combine
 * them with built-in ones, list all names in partition.assignment.strategy. */
KLAMM_API int32_t klamm_consumer_new_with_assignors(const klamm_config_t* config, const klamm_assignor_t* assignors,
                                                    size_t count, klamm_consumer_t** consumer, klamm_error_t** error);

KLAMM_API size_t klamm_rebalance_member_count(const klamm_rebalance_t* rebalance);
/* Returns the member at `index`, or NULL if out of range. Members are ordered by id. */
KLAMM_API const klamm_subscription_t* klamm_rebalance_member(const klamm_rebalance_t* rebalance, size_t index);
/* Returns the subscribed topics that exist, ordered by name; see klamm_topics_partition(). */
KLAMM_API const klamm_topics_t* klamm_rebalance_topics(const klamm_rebalance_t* rebalance);
/* Returns the rack of a broker that holds a replica of these topics, or NULL if it has none. */
KLAMM_API const char* klamm_rebalance_rack(const klamm_rebalance_t* rebalance, int32_t broker);
/* Sets the partitions and the data of the member at `index`. A member without this call gets neither. */
KLAMM_API int32_t klamm_rebalance_assign(klamm_rebalance_t* rebalance, size_t index,
                                         const klamm_partitions_t* partitions, const void* data, size_t size,
                                         klamm_error_t** error);

#ifdef __cplusplus
}
#endif

#endif
