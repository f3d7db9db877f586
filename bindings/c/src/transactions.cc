// The transaction calls and the group metadata that they need.

#include <memory>

#include "consumer.h"
#include "producer.h"

using namespace klamm;

/// Implements klamm_group_metadata_t. Threading: immutable.
struct klamm_group_metadata : c::Handle<c::Kind::GroupMetadata> {
  ConsumerGroupMetadata value = {};
};

namespace {

/// Runs a transaction call. Errors are classified more strictly here: any unexpected error is fatal for the producer.
template <class Call>
[[nodiscard]] int32_t transact(klamm_producer_t* producer, klamm_error_t** error, Call call) noexcept {
  const int32_t code = c::guarded(producer, error, call);
  if (error == nullptr || *error == nullptr) return code;
  if (code == KLAMM_ILLEGAL_STATE || code == KLAMM_ILLEGAL_ARGUMENT || code == KLAMM_OUT_OF_MEMORY) return code;
  klamm_error& failure = **error;
  failure.retriable = code == KLAMM_REQUEST_TIMED_OUT;
  failure.abortable = code == KLAMM_TRANSACTION_ABORTABLE || code == KLAMM_COMMIT_FAILED;
  failure.fatal = !failure.retriable && !failure.abortable;
  return code;
}

}  // namespace

int32_t klamm_producer_init_transactions(klamm_producer_t* producer, klamm_error_t** error) {
  return transact(producer, error, [&] { return producer->backend->initTransactions(); });
}

int32_t klamm_producer_begin_transaction(klamm_producer_t* producer, klamm_error_t** error) {
  return transact(producer, error, [&] { return producer->backend->beginTransaction(); });
}

int32_t klamm_producer_send_offsets_to_transaction(klamm_producer_t* producer, const klamm_partitions_t* offsets,
                                                   const klamm_group_metadata_t* group, klamm_error_t** error) {
  return transact(producer, error, [&] {
    if (!c::isA(offsets)) return c::illegalArgument("offsets is not a valid list of partitions");
    if (!c::isA(group)) return c::illegalArgument("group is not valid group metadata");
    return producer->backend->sendOffsetsToTransaction(c::offsetsIn(*offsets), group->value);
  });
}

int32_t klamm_producer_commit_transaction(klamm_producer_t* producer, klamm_error_t** error) {
  return transact(producer, error, [&] { return producer->backend->commitTransaction(); });
}

int32_t klamm_producer_abort_transaction(klamm_producer_t* producer, klamm_error_t** error) {
  return transact(producer, error, [&] { return producer->backend->abortTransaction(); });
}

int32_t klamm_consumer_group_metadata(klamm_consumer_t* consumer, klamm_group_metadata_t** group,
                                      klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    if (group == nullptr) return c::illegalArgument("group is NULL");
    auto result = std::make_unique<klamm_group_metadata>();
    if (Error failure = consumer->backend->groupMetadata(result->value)) return failure;
    *group = result.release();
    return {};
  });
}

void klamm_group_metadata_free(klamm_group_metadata_t* group) {
  if (c::isA(group)) delete group;
}
