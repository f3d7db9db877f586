#include "consumer.h"

#include <klamm/detail/cancellation.h>

#include <string>
#include <utility>
#include <vector>

#include "names.h"
#include "queue.h"
#include "records.h"
#include "sized.h"
#include "topics.h"

using namespace klamm;

/// Implements klamm_revocation_t. Threading: one thread at a time.
struct klamm_revocation : c::Handle<c::HandleKind::Revocation> {
  RevocationToken token = {};
};

namespace {

/// Adapts C function pointers to a RebalanceListener. Threading: as RebalanceListener.
class CListener final : public RebalanceListener {
 public:
  CListener(klamm_consumer& consumer, const klamm_rebalance_listener_t& functions)
      : consumer_(consumer), functions_(functions) {}
  void onPartitionsRevoked(const TopicPartitions& partitions) override {
    call(functions_.on_partitions_revoked, partitions);
  }
  void onPartitionsAssigned(const TopicPartitions& partitions) override {
    call(functions_.on_partitions_assigned, partitions);
  }
  void onPartitionsLost(const TopicPartitions& partitions) override {
    call(functions_.on_partitions_lost != nullptr ? functions_.on_partitions_lost : functions_.on_partitions_revoked,
         partitions);
  }

 private:
  void call(klamm_rebalance_fn function, const TopicPartitions& partitions) {
    if (function == nullptr) return;
    const auto list = c::listOf(partitions);
    const c::CallbackScope scope(consumer_);
    const std::uint64_t interruptedCalls = consumer_.interruptedCalls;
    function(&consumer_, list.get(), functions_.user);
    // A C function cannot throw. Its call would otherwise use up the wakeup, and the poll would go on without its seek.
    if (consumer_.interruptedCalls != interruptedCalls) throwError(ErrorCode::Wakeup);
  }

  klamm_consumer& consumer_;
  const klamm_rebalance_listener_t functions_;
};

[[nodiscard]] Result<std::shared_ptr<RebalanceListener>> listenerOf(klamm_consumer& consumer,
                                                                    const klamm_rebalance_listener_t* given) {
  if (given == nullptr) return nullptr;
  KLAMM_TRY(c::checkSized(given));
  return std::make_shared<CListener>(consumer, *given);
}

[[nodiscard]] Result<CloseOptions> closeOptionsOf(int64_t timeout_ms, int32_t membership) {
  static_assert(KLAMM_LEAVE_GROUP == static_cast<int>(GroupMembershipOperation::LeaveGroup) &&
                KLAMM_REMAIN_IN_GROUP == static_cast<int>(GroupMembershipOperation::RemainInGroup));
  if (membership < KLAMM_DEFAULT_MEMBERSHIP || membership > KLAMM_REMAIN_IN_GROUP)
    return c::illegalArgument(
        "membership must be KLAMM_DEFAULT_MEMBERSHIP, KLAMM_LEAVE_GROUP or KLAMM_REMAIN_IN_GROUP");
  return CloseOptions{.timeout = c::timeoutOf(timeout_ms).value_or(CloseOptions().timeout),
                      .groupMembershipOperation = static_cast<GroupMembershipOperation>(membership)};
}

/// librdkafka starts at the offsets of an assignment. Programs pass 0 or less as a placeholder.
void warnAboutOffsets(const klamm_partitions_t& partitions, const Log& log) {
  for (const c::PartitionRow& row : partitions.rows) {
    if (row.offset <= 0) continue;
    log.warn("klamm_consumer_assign() ignores offsets, such as {} for {}-{}: call klamm_consumer_seek() after it",
             row.offset, row.topic, row.partition);
    return;
  }
}

}  // namespace

int32_t klamm_consumer_new(const klamm_config_t* config, klamm_consumer_t** consumer, klamm_error_t** error) {
  return klamm_consumer_new_with_assignors(config, nullptr, 0, consumer, error);
}

void klamm_consumer_free(klamm_consumer_t* consumer) {
  if (!c::isA(consumer) || consumer->callbackDepth != 0) return;
  // The listener may call the consumer, so it must run before the handle is destroyed.
  static_cast<void>(klamm_consumer_close(consumer, KLAMM_DEFAULT_TIMEOUT, nullptr));
  delete consumer;
}

int32_t klamm_consumer_subscribe(klamm_consumer_t* consumer, const char* const* topics, size_t count,
                                 const klamm_rebalance_listener_t* listener, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(std::vector<std::string> names, c::namesOf(topics, count));
    KLAMM_TRY_ASSIGN(auto adapter, listenerOf(*consumer, listener));
    return consumer->backend->subscribe(std::move(names), std::move(adapter));
  });
}

int32_t klamm_consumer_subscribe_pattern(klamm_consumer_t* consumer, const char* pattern,
                                         const klamm_rebalance_listener_t* listener, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (pattern == nullptr) return c::illegalArgument("the pattern is NULL");
    KLAMM_TRY_ASSIGN(auto adapter, listenerOf(*consumer, listener));
    return consumer->backend->subscribePattern(pattern, std::move(adapter));
  });
}

int32_t klamm_consumer_subscribe_on_broker(klamm_consumer_t* consumer, const char* pattern,
                                           const klamm_rebalance_listener_t* listener, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (pattern == nullptr) return c::illegalArgument("the pattern is NULL");
    KLAMM_TRY_ASSIGN(auto adapter, listenerOf(*consumer, listener));
    return consumer->backend->subscribeOnBroker({pattern}, std::move(adapter));
  });
}

int32_t klamm_consumer_unsubscribe(klamm_consumer_t* consumer, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->unsubscribe(); });
}

int32_t klamm_consumer_assign(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (!c::isA(partitions)) return c::illegalArgument("the list is NULL");
    KLAMM_TRY(consumer->backend->assign(c::partitionsIn(*partitions)));
    warnAboutOffsets(*partitions, consumer->log);
    return {};
  });
}

int32_t klamm_consumer_subscription(klamm_consumer_t* consumer, klamm_topics_t** topics, klamm_error_t** error) {
  return c::outputSubscription(consumer, topics, error);
}

int32_t klamm_consumer_assignment(klamm_consumer_t* consumer, klamm_partitions_t** partitions, klamm_error_t** error) {
  return c::outputList(consumer, partitions, error, [&] { return consumer->backend->assignment(); });
}

int32_t klamm_consumer_poll(klamm_consumer_t* consumer, int64_t timeout_ms, klamm_records_t** records,
                            klamm_error_t** error) {
  detail::cancellationPoint();
  return c::pollRecords(consumer, timeout_ms, records, error);
}

int32_t klamm_consumer_run_events(klamm_consumer_t* consumer, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    detail::FetchedRecords none;
    return consumer->backend->poll(Millis(0), none, {.maxRecords = 0});
  });
}

int32_t klamm_consumer_take(klamm_consumer_t* consumer, size_t limit, klamm_records_t** records,
                            klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (records == nullptr || (*records != nullptr && !c::isA(*records)))
      return c::illegalArgument("records must point to NULL or to an earlier result");
    auto created = *records == nullptr ? std::make_unique<klamm_records>() : nullptr;
    klamm_records& taken = created ? *created : **records;
    taken.clear();
    KLAMM_TRY(consumer->backend->poll(Millis(0), taken.result, {.maxRecords = limit, .onlyTakes = true}));
    if (created) *records = created.release();
    return {};
  });
}

int32_t klamm_consumer_has_records(klamm_consumer_t* consumer, size_t count, int32_t* result, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (result == nullptr) return c::illegalArgument("the output pointer for the result is NULL");
    KLAMM_TRY_ASSIGN(const bool hasRecords, consumer->backend->hasRecords(count));
    *result = hasRecords ? 1 : 0;
    return {};
  });
}

int32_t klamm_consumer_pause(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    return c::isA(partitions) ? consumer->backend->pause(c::partitionsIn(*partitions))
                              : c::illegalArgument("the list is NULL");
  });
}

int32_t klamm_consumer_resume(klamm_consumer_t* consumer, const klamm_partitions_t* partitions, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    return c::isA(partitions) ? consumer->backend->resume(c::partitionsIn(*partitions))
                              : c::illegalArgument("the list is NULL");
  });
}

int32_t klamm_consumer_paused(klamm_consumer_t* consumer, klamm_partitions_t** partitions, klamm_error_t** error) {
  return c::outputList(consumer, partitions, error, [&] { return consumer->backend->paused(); });
}

void klamm_consumer_wakeup(klamm_consumer_t* consumer) {
  if (c::isA(consumer)) consumer->backend->wakeup();
}

int32_t klamm_consumer_close(klamm_consumer_t* consumer, int64_t timeout_ms, klamm_error_t** error) {
  return klamm_consumer_close_with(consumer, timeout_ms, KLAMM_DEFAULT_MEMBERSHIP, error);
}

int32_t klamm_consumer_close_with(klamm_consumer_t* consumer, int64_t timeout_ms, int32_t membership,
                                  klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(const CloseOptions options, closeOptionsOf(timeout_ms, membership));
    return consumer->backend->close(options);
  });
}

int32_t klamm_consumer_close_async(klamm_consumer_t* consumer, int64_t timeout_ms, int32_t membership,
                                   klamm_queue_t* queue, klamm_done_fn done, void* user, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(const CloseOptions options, closeOptionsOf(timeout_ms, membership));
    return consumer->backend->closeAsync(options, c::Completion(queue, done, user));
  });
}

int32_t klamm_consumer_ready_descriptor(klamm_consumer_t* consumer, int32_t* descriptor, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (descriptor == nullptr) return c::illegalArgument("the output pointer for the descriptor is NULL");
    KLAMM_TRY_ASSIGN(*descriptor, consumer->backend->readyDescriptor());
    return {};
  });
}

int32_t klamm_consumer_extend_revocation(klamm_consumer_t* consumer, klamm_revocation_t** revocation,
                                         klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (revocation == nullptr) return c::illegalArgument("the output pointer for the revocation is NULL");
    auto created = std::make_unique<klamm_revocation>();
    KLAMM_TRY_ASSIGN(created->token, consumer->backend->extendRevocation());
    *revocation = created->token ? created.release() : nullptr;
    return {};
  });
}

void klamm_revocation_free(klamm_revocation_t* revocation) {
  if (c::isA(revocation)) delete revocation;
}
