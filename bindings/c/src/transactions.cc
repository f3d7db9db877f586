// The transaction calls and the group metadata that they need.

#include <memory>

#include "consumer.h"
#include "producer.h"
#include "queue.h"

using namespace klamm;

/// Implements klamm_group_metadata_t. Threading: immutable.
struct klamm_group_metadata : c::Handle<c::HandleKind::GroupMetadata> {
  ConsumerGroupMetadata value = {};
};

namespace {

/// A transaction call's errors are classified more strictly: any unexpected error is fatal for the producer.
void classify(klamm_error& failure) {
  const int32_t code = failure.code;
  if (code == KLAMM_ILLEGAL_STATE || code == KLAMM_ILLEGAL_ARGUMENT || code == KLAMM_OUT_OF_MEMORY) return;
  failure.retriable = code == KLAMM_REQUEST_TIMED_OUT;
  failure.abortable = code == KLAMM_TRANSACTION_ABORTABLE || code == KLAMM_COMMIT_FAILED;
  failure.fatal = !failure.retriable && !failure.abortable;
}

template <class Call>
[[nodiscard]] int32_t transact(klamm_producer_t* producer, klamm_error_t** error, Call call) noexcept {
  const int32_t code = c::guarded(producer, error, call);
  if (error != nullptr && *error != nullptr) classify(**error);
  return code;
}

[[nodiscard]] Status checkGroupOffsets(const klamm_partitions_t* offsets, const klamm_group_metadata_t* group) {
  if (!c::isA(offsets)) return c::illegalArgument("offsets is not a valid list of partitions");
  if (!c::isA(group)) return c::illegalArgument("group is not valid group metadata");
  return {};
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
  return transact(producer, error, [&] -> Status {
    KLAMM_TRY(checkGroupOffsets(offsets, group));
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
  return c::guarded(consumer, error, [&]() -> Status {
    if (group == nullptr) return c::illegalArgument("group is NULL");
    auto result = std::make_unique<klamm_group_metadata>();
    KLAMM_TRY_ASSIGN(result->value, consumer->backend->groupMetadata());
    *group = result.release();
    return {};
  });
}

void klamm_group_metadata_free(klamm_group_metadata_t* group) {
  if (c::isA(group)) delete group;
}

int32_t klamm_producer_init_transactions_async(klamm_producer_t* producer, klamm_queue_t* queue, klamm_done_fn done,
                                               void* user, klamm_error_t** error) {
  return transact(producer, error, [&]() -> Status {
    return producer->backend->initTransactionsAsync(c::Completion(queue, done, user, classify));
  });
}

int32_t klamm_producer_commit_transaction_async(klamm_producer_t* producer, klamm_queue_t* queue, klamm_done_fn done,
                                                void* user, klamm_error_t** error) {
  return transact(producer, error, [&]() -> Status {
    return producer->backend->commitTransactionAsync(c::Completion(queue, done, user, classify));
  });
}

int32_t klamm_producer_abort_transaction_async(klamm_producer_t* producer, klamm_queue_t* queue, klamm_done_fn done,
                                               void* user, klamm_error_t** error) {
  return transact(producer, error, [&]() -> Status {
    return producer->backend->abortTransactionAsync(c::Completion(queue, done, user, classify));
  });
}

int32_t klamm_producer_send_offsets_to_transaction_async(klamm_producer_t* producer, const klamm_partitions_t* offsets,
                                                         const klamm_group_metadata_t* group, klamm_queue_t* queue,
                                                         klamm_done_fn done, void* user, klamm_error_t** error) {
  return transact(producer, error, [&]() -> Status {
    KLAMM_TRY(checkGroupOffsets(offsets, group));
    return producer->backend->sendOffsetsToTransactionAsync(c::offsetsIn(*offsets), group->value,
                                                            c::Completion(queue, done, user, classify));
  });
}
