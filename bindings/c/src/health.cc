#include "health.h"

#include <memory>
#include <utility>

#include "admin.h"
#include "consumer.h"
#include "parallel.h"
#include "producer.h"
#include "share_consumer.h"
#include "table.h"

using namespace klamm;

/// Implements klamm_health_t. Threading: immutable.
struct klamm_health : c::Handle<c::HandleKind::Health> {
  Health value = {};
};

Status c::outputHealth(Health health, klamm_health_t** out) {
  if (out == nullptr) return c::illegalArgument("the output pointer for the health is NULL");
  auto created = std::make_unique<klamm_health>();
  created->value = std::move(health);
  *out = created.release();
  return {};
}

int32_t klamm_producer_health(klamm_producer_t* producer, klamm_health_t** health, klamm_error_t** error) {
  return c::guarded(producer, error, [&] { return c::outputHealth(producer->backend->health(), health); });
}

int32_t klamm_consumer_health(klamm_consumer_t* consumer, klamm_health_t** health, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return c::outputHealth(consumer->backend->health(), health); });
}

int32_t klamm_share_consumer_health(klamm_share_consumer_t* consumer, klamm_health_t** health, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return c::outputHealth(consumer->backend->health(), health); });
}

int32_t klamm_parallel_consumer_health(klamm_parallel_consumer_t* consumer, klamm_health_t** health,
                                       klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return c::outputHealth(consumer->backend->health(), health); });
}

int32_t klamm_table_health(klamm_table_t* table, klamm_health_t** health, klamm_error_t** error) {
  return c::guarded(table, error, [&] { return c::outputHealth(table->backend->health(), health); });
}

int32_t klamm_admin_health(klamm_admin_t* admin, klamm_health_t** health, klamm_error_t** error) {
  return c::guarded(admin, error, [&] { return c::outputHealth(admin->network->health(), health); });
}

const char* klamm_health_problem(const klamm_health_t* health) {
  if (!c::isA(health)) return "the handle has the wrong type or was freed";
  return health->value.isHealthy() ? nullptr : health->value.problem.c_str();
}

void klamm_health_free(klamm_health_t* health) {
  if (c::isA(health)) delete health;
}
