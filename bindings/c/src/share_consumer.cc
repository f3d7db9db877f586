#include "share_consumer.h"

#include <klamm/detail/cancellation.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config.h"
#include "consumer.h"
#include "names.h"
#include "queue.h"
#include "records.h"
#include "results.h"
#include "topics.h"

using namespace klamm;

namespace {

/// Sets *out, unless `out` is null. Returns the first partition's error.
[[nodiscard]] Status outputAcknowledgements(const AcknowledgementResults& outcomes, klamm_results_t** out) {
  auto list = std::make_unique<klamm_results>();
  Error first;
  for (const auto& [partition, error] : outcomes) {
    list->add(partition, error).add(partition, {.offset = -1});
    if (!first) first = error;
  }
  if (out != nullptr) *out = list.release();
  return toStatus(std::move(first));
}

[[nodiscard]] Millis closeTimeoutOf(int64_t timeout_ms) {
  return c::timeoutOf(timeout_ms).value_or(CloseOptions().timeout);
}

}  // namespace

int32_t klamm_share_consumer_new(const klamm_config_t* config, klamm_share_consumer_t** consumer,
                                 klamm_error_t** error) {
  return c::guarded(config, error, [&]() -> Status {
    if (consumer == nullptr) return c::illegalArgument("the output pointer for the consumer is NULL");
    auto created = std::make_unique<klamm_share_consumer>();
    KLAMM_TRY_ASSIGN(created->backend, detail::makeShareConsumerBackend(config->config));
    *consumer = created.release();
    return {};
  });
}

void klamm_share_consumer_free(klamm_share_consumer_t* consumer) {
  if (c::isA(consumer) && consumer->callbackDepth == 0) delete consumer;
}

int32_t klamm_share_consumer_subscribe(klamm_share_consumer_t* consumer, const char* const* topics, size_t count,
                                       klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(std::vector<std::string> names, c::namesOf(topics, count));
    return consumer->backend->subscribe(std::move(names));
  });
}

int32_t klamm_share_consumer_unsubscribe(klamm_share_consumer_t* consumer, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->unsubscribe(); });
}

int32_t klamm_share_consumer_subscription(klamm_share_consumer_t* consumer, klamm_topics_t** topics,
                                          klamm_error_t** error) {
  return c::outputSubscription(consumer, topics, error);
}

int32_t klamm_share_consumer_poll(klamm_share_consumer_t* consumer, int64_t timeout_ms, klamm_records_t** records,
                                  klamm_error_t** error) {
  detail::cancellationPoint();
  return c::pollRecords(consumer, timeout_ms, records, error);
}

int32_t klamm_share_consumer_acknowledge(klamm_share_consumer_t* consumer, const char* topic, int32_t partition,
                                         int64_t offset, int32_t type, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    if (topic == nullptr) return c::illegalArgument("the topic is NULL");
    if (type < KLAMM_ACKNOWLEDGE_ACCEPT || type > KLAMM_ACKNOWLEDGE_RENEW)
      return c::illegalArgument("the type of the acknowledgement is unknown");
    return consumer->backend->acknowledge(topic, partition, offset, static_cast<AcknowledgeType>(type));
  });
}

int32_t klamm_share_consumer_acquisition_lock_timeout_ms(klamm_share_consumer_t* consumer, int64_t* timeout_ms,
                                                         klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    if (timeout_ms == nullptr) return c::illegalArgument("the output pointer for the timeout is NULL");
    KLAMM_TRY_ASSIGN(std::optional<Millis> timeout, consumer->backend->acquisitionLockTimeoutMs());
    *timeout_ms = timeout.value_or(Millis(-1)).count();
    return {};
  });
}

int32_t klamm_share_consumer_commit_sync(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                         klamm_results_t** results, klamm_error_t** error) {
  if (results != nullptr) *results = nullptr;
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(AcknowledgementResults outcomes, consumer->backend->commitSync(c::timeoutOf(timeout_ms)));
    return outputAcknowledgements(outcomes, results);
  });
}

int32_t klamm_share_consumer_commit_async(klamm_share_consumer_t* consumer, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->commitAsync(); });
}

int32_t klamm_share_consumer_set_acknowledgement_commit_callback(klamm_share_consumer_t* consumer,
                                                                 klamm_commit_fn callback, void* user,
                                                                 klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    if (callback == nullptr) return consumer->backend->setAcknowledgementCommitCallback({});
    return consumer->backend->setAcknowledgementCommitCallback(
        [consumer, callback, user](const AcknowledgedOffsets& acknowledged, const Error& outcome) {
          klamm_partitions list;
          for (const auto& [partition, offsets] : acknowledged)
            for (const std::int64_t offset : offsets) c::add(list, partition, offset);
          const klamm_error described = c::describe(outcome);
          const c::CallbackScope scope(*consumer);
          callback(&list, outcome ? &described : nullptr, user);
        });
  });
}

void klamm_share_consumer_wakeup(klamm_share_consumer_t* consumer) {
  if (c::isA(consumer)) consumer->backend->wakeup();
}

int32_t klamm_share_consumer_close(klamm_share_consumer_t* consumer, int64_t timeout_ms, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return consumer->backend->close(closeTimeoutOf(timeout_ms)); });
}

int32_t klamm_share_consumer_ready_descriptor(klamm_share_consumer_t* consumer, int32_t* descriptor,
                                              klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    if (descriptor == nullptr) return c::illegalArgument("the output pointer for the descriptor is NULL");
    KLAMM_TRY_ASSIGN(*descriptor, consumer->backend->readyDescriptor());
    return {};
  });
}

int32_t klamm_share_consumer_commit_with_retries(klamm_share_consumer_t* consumer, int64_t timeout_ms,
                                                 klamm_results_t** results, klamm_queue_t* queue, klamm_done_fn done,
                                                 void* user, klamm_error_t** error) {
  if (results != nullptr) *results = nullptr;
  return c::guarded(consumer, error, [&] -> Status {
    const c::Completion completion(queue, done, user);
    const auto kept = std::make_shared<std::optional<AcknowledgementResults>>();
    completion.finishWith([kept, results] {
      if (!*kept) throw std::bad_alloc();
      return outputAcknowledgements(**kept, results);
    });
    return consumer->backend->commitWithRetries(c::timeoutOf(timeout_ms), [completion, kept](const auto& outcomes) {
      try {
        *kept = outcomes;
      } catch (const std::bad_alloc&) {
        kept->reset();
      }
      completion(Error());
    });
  });
}

int32_t klamm_share_consumer_close_async(klamm_share_consumer_t* consumer, int64_t timeout_ms, klamm_queue_t* queue,
                                         klamm_done_fn done, void* user, klamm_error_t** error) {
  return c::guarded(consumer, error, [&] -> Status {
    return consumer->backend->closeAsync(closeTimeoutOf(timeout_ms), c::Completion(queue, done, user));
  });
}
