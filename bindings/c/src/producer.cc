#include "producer.h"

#include <klamm/detail/cancellation.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "config.h"
#include "queue.h"
#include "sized.h"
#include "timeout.h"

using namespace klamm;

namespace {

/// A stack of the producers whose callbacks this thread is running. They nest if a callback uses another producer.
struct DeliveryFrame {
  const klamm_producer* producer;
  const DeliveryFrame* outer;
};
thread_local const DeliveryFrame* currentDelivery = nullptr;

[[nodiscard]] bool isDelivering(const klamm_producer* producer) noexcept {
  const DeliveryFrame* at = currentDelivery;
  while (at != nullptr && at->producer != producer) at = at->outer;
  return at != nullptr;
}

/// Releases a record's queue slot if the send fails or throws without taking the callback. Threading: one thread.
struct SlotReservation {
  c::DeliveryQueue& queue;
  SendCallback callback;
  bool accepted = false;
  ~SlotReservation() {
    if (!accepted && callback) queue.releaseSlot();
  }
};

/// The limit of Kafka's format. Larger sizes are usually negative numbers, whose sums would wrap.
constexpr std::size_t kLargestSize = INT32_MAX;

[[nodiscard]] std::optional<BytesView> bytesOf(const void* data, std::size_t size) noexcept {
  if (data == nullptr) return std::nullopt;
  return BytesView(static_cast<const std::byte*>(data), size);
}

[[nodiscard]] Status checkedHeaders(const klamm_producer_record_t& record, std::vector<Header>& headers) {
  if (record.headers == nullptr) return c::illegalArgument("headers is NULL and header_count is not 0");
  if (record.header_count > kLargestSize) return c::illegalArgument("header_count is larger than INT32_MAX");
  headers.clear();
  for (std::size_t i = 0; i < record.header_count; ++i) {
    const klamm_header_t& header = record.headers[i];
    if (header.key == nullptr) return c::illegalArgument("the key of a header is NULL");
    if (header.value == nullptr && header.value_size != 0)
      return c::illegalArgument("the value of a header is NULL and its value_size is not 0");
    if (header.key_size > kLargestSize || header.value_size > kLargestSize)
      return c::illegalArgument("a size in a header is larger than INT32_MAX");
    headers.push_back({.key = {header.key, header.key_size}, .value = bytesOf(header.value, header.value_size)});
  }
  return {};
}

[[nodiscard]] Status checkSizes(const klamm_producer_record_t& record) {
  if (record.topic == nullptr) return c::illegalArgument("the topic is NULL");
  if (record.key == nullptr && record.key_size != 0) return c::illegalArgument("key is NULL and key_size is not 0");
  if (record.value == nullptr && record.value_size != 0)
    return c::illegalArgument("value is NULL and value_size is not 0");
  if (record.key_size > kLargestSize || record.value_size > kLargestSize)
    return c::illegalArgument("key_size or value_size is larger than INT32_MAX");
  if (record.reserved != 0) return c::illegalArgument("reserved is not 0");
  return {};
}

template <detail::SendMode mode>
int32_t sendAll(klamm_producer_t* producer, const klamm_producer_record_t* records, size_t count, size_t* sent,
                klamm_error_t** error) {
  std::size_t accepted = 0;
  const std::int32_t code = c::guarded(producer, error, [&]() -> Status {
    if (count == 0) return {};
    if (records == nullptr) return c::illegalArgument("the records are NULL");
    KLAMM_TRY(c::checkSized(records));
    // A record may block or run a callback, and the later ones must not join the next transaction meanwhile.
    const auto transaction = count > 1 ? std::optional(producer->backend->transactionNumber()) : std::nullopt;
    for (; accepted < count; ++accepted) {
      KLAMM_TRY(producer->send<mode>(records[accepted], transaction));
    }
    return {};
  });
  if (sent != nullptr) *sent = accepted;
  return code;
}

[[nodiscard]] Status checkDeliveryQueue(const klamm_producer_t* producer) {
  if (!producer->queue) return fail(ErrorCode::IllegalState, "the producer was created without delivery_queue_limit");
  if (!producer->owningProcess.isCurrent())
    return fail(Error(ErrorCode::IllegalState, "cannot take deliveries in a forked child").asFatal());
  return {};
}

[[nodiscard]] Millis timeoutOrForever(std::int64_t milliseconds) {
  return milliseconds == KLAMM_DEFAULT_TIMEOUT ? Millis::max() : c::millis(milliseconds);
}

}  // namespace

void klamm_producer::deliver(const RecordMetadata& sent, const Error& error, void* recordUser) noexcept {
  klamm_delivery_t row = c::deliveryOf(sent, error, recordUser);
  row.topic = sent.topic.data();  // NUL-terminated: it is a std::string or the record's C string
  const DeliveryFrame here{.producer = this, .outer = currentDelivery};
  currentDelivery = &here;
  if (!error) [[likely]] {
    onDelivery(&row, user);
  } else {
    klamm_error described;
    row.error = &described;
    try {
      described = c::describe(error);
    } catch (...) {
      row.error = &c::outOfMemory();
    }
    onDelivery(&row, user);
  }
  currentDelivery = here.outer;
}

SendCallback klamm_producer::callbackFor(void* recordUser) {
  if (queue)
    return [to = queue.get(), recordUser](const RecordMetadata& sent, const Error& error) {
      to->push(sent, error, recordUser);
    };
  if (onDelivery == nullptr) return nullptr;
  return [this, recordUser](const RecordMetadata& sent, const Error& error) { deliver(sent, error, recordUser); };
}

template <detail::SendMode mode>
Status klamm_producer::send(const klamm_producer_record_t& record, std::optional<unsigned> transaction) {
  KLAMM_TRY(checkSizes(record));
  detail::BytesRecord bytes{.topic = record.topic, .transaction = transaction};
  if (record.has_partition != 0) bytes.partition = record.partition;
  if (record.has_timestamp != 0) bytes.timestamp = record.timestamp;
  bytes.key = bytesOf(record.key, record.key_size);
  bytes.value = bytesOf(record.value, record.value_size);
  std::vector<Header> headers;
  if (record.header_count != 0) {
    KLAMM_TRY(checkedHeaders(record, headers));
    bytes.headers = headers;
  }
  if (!queue || !owningProcess.isCurrent())
    return detail::sendAs(mode, *backend, bytes, callbackFor(record.user));  // it refuses a forked child
  if (!queue->reserveSlot()) {
    if (queue->isClosed()) return fail(ErrorCode::Closed, "cannot send after close()");
    return fail(ErrorCode::BufferExhausted,
                "delivery_queue_limit is reached: too many records are in flight or have uncollected deliveries");
  }
  SlotReservation reservation{.queue = *queue, .callback = callbackFor(record.user)};
  Status queued = detail::sendAs(mode, *backend, bytes, std::move(reservation.callback));
  reservation.accepted = queued.has_value();
  return queued;
}

int32_t klamm_producer_new(const klamm_config_t* config, const klamm_producer_options_t* options,
                           klamm_producer_t** producer, klamm_error_t** error) {
  return c::guarded(config, error, [&]() -> Status {
    if (producer == nullptr) return c::illegalArgument("the output pointer for the producer is NULL");
    klamm_producer_options_t settings{};
    if (options != nullptr) {
      KLAMM_TRY(c::readSized(options, settings));
    }
    if (settings.on_delivery != nullptr && settings.delivery_queue_limit != 0) {
      return c::illegalArgument("on_delivery and delivery_queue_limit cannot both be set");
    }
    auto created = std::make_unique<klamm_producer>();
    created->onDelivery = settings.on_delivery;
    created->user = settings.user;
    if (settings.delivery_queue_limit != 0)
      created->queue = std::make_unique<c::DeliveryQueue>(settings.delivery_queue_limit);
    KLAMM_TRY_ASSIGN(created->backend, detail::makeProducerBackend(config->config, nullptr));
    *producer = created.release();
    return {};
  });
}

void klamm_producer_free(klamm_producer_t* producer) {
  if (c::isA(producer) && !isDelivering(producer) && producer->owningProcess.isCurrent()) delete producer;
}

int32_t klamm_producer_send(klamm_producer_t* producer, const klamm_producer_record_t* record, klamm_error_t** error) {
  return klamm_producer_send_batch(producer, record, 1, nullptr, error);
}

int32_t klamm_producer_send_batch(klamm_producer_t* producer, const klamm_producer_record_t* records, size_t count,
                                  size_t* sent, klamm_error_t** error) {
  return sendAll<detail::SendMode::Block>(producer, records, count, sent, error);
}

int32_t klamm_producer_flush(klamm_producer_t* producer, klamm_error_t** error) {
  return klamm_producer_flush_for(producer, KLAMM_DEFAULT_TIMEOUT, error);
}

int32_t klamm_producer_flush_for(klamm_producer_t* producer, int64_t timeout_ms, klamm_error_t** error) {
  return c::guarded(producer, error, [&] { return producer->backend->flush(timeoutOrForever(timeout_ms)); });
}

int32_t klamm_producer_partition_count(klamm_producer_t* producer, const char* topic, int32_t* count,
                                       klamm_error_t** error) {
  return c::guarded(producer, error, [&]() -> Status {
    if (topic == nullptr || count == nullptr) return c::illegalArgument("topic or count is NULL");
    KLAMM_TRY_ASSIGN(std::vector<PartitionInfo> partitions, producer->backend->partitionsFor(topic));
    *count = static_cast<int32_t>(partitions.size());
    return {};
  });
}

int32_t klamm_producer_take_deliveries(klamm_producer_t* producer, int64_t timeout_ms, klamm_deliveries_t** deliveries,
                                       klamm_error_t** error) {
  detail::cancellationPoint();
  return c::guarded(producer, error, [&]() -> Status {
    if (deliveries == nullptr) return c::illegalArgument("the output pointer for the deliveries is NULL");
    if (timeout_ms < 0) return c::illegalArgument("the timeout is negative");
    KLAMM_TRY(checkDeliveryQueue(producer));
    auto taken = producer->queue->take(systemClock().now() + c::millis(timeout_ms));
    if (!taken) return fail(ErrorCode::Closed, "the producer is closed and all deliveries have been collected");
    *deliveries = taken.release();
    return {};
  });
}

int32_t klamm_producer_close(klamm_producer_t* producer, int64_t timeout_ms, klamm_error_t** error) {
  return c::guarded(producer, error, [&] -> Status {
    KLAMM_TRY(producer->backend->close(timeoutOrForever(timeout_ms)));
    if (producer->queue && producer->owningProcess.isCurrent()) producer->queue->close();  // after the last delivery
    return {};
  });
}

int32_t klamm_producer_ready_descriptor(klamm_producer_t* producer, int32_t* descriptor, klamm_error_t** error) {
  return c::guarded(producer, error, [&]() -> Status {
    if (descriptor == nullptr) return c::illegalArgument("the output pointer for the descriptor is NULL");
    KLAMM_TRY(checkDeliveryQueue(producer));
    *descriptor = producer->queue->readyDescriptor();
    return {};
  });
}

int32_t klamm_producer_try_send(klamm_producer_t* producer, const klamm_producer_record_t* records, size_t count,
                                size_t* sent, klamm_error_t** error) {
  return sendAll<detail::SendMode::Refuse>(producer, records, count, sent, error);
}

int32_t klamm_producer_send_or_queue(klamm_producer_t* producer, const klamm_producer_record_t* records, size_t count,
                                     size_t* sent, klamm_error_t** error) {
  return sendAll<detail::SendMode::Queue>(producer, records, count, sent, error);
}

int32_t klamm_producer_try_partition_count(klamm_producer_t* producer, const char* topic, int32_t* count,
                                           klamm_error_t** error) {
  return c::guarded(producer, error, [&]() -> Status {
    if (topic == nullptr || count == nullptr) return c::illegalArgument("topic or count is NULL");
    KLAMM_TRY_ASSIGN(*count, producer->backend->tryPartitionCount(topic));
    return {};
  });
}

int32_t klamm_producer_when_writable(klamm_producer_t* producer, klamm_queue_t* queue, klamm_done_fn done, void* user,
                                     klamm_error_t** error) {
  return c::guarded(producer, error,
                    [&]() -> Status { return producer->backend->whenWritable(c::Completion(queue, done, user)); });
}

int32_t klamm_producer_flush_async(klamm_producer_t* producer, int64_t timeout_ms, klamm_queue_t* queue,
                                   klamm_done_fn done, void* user, klamm_error_t** error) {
  return c::guarded(producer, error, [&]() -> Status {
    return producer->backend->flushAsync(timeoutOrForever(timeout_ms), c::Completion(queue, done, user));
  });
}

int32_t klamm_producer_close_async(klamm_producer_t* producer, int64_t timeout_ms, klamm_queue_t* queue,
                                   klamm_done_fn done, void* user, klamm_error_t** error) {
  return c::guarded(producer, error, [&]() -> Status {
    const auto closed = [deliveries = producer->queue.get(),
                         completion = c::Completion(queue, done, user)](const Error& result) {
      if (deliveries != nullptr) deliveries->close();
      completion(result);
    };
    return producer->backend->closeAsync(timeoutOrForever(timeout_ms), closed);
  });
}
