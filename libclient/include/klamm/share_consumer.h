#pragma once
// The share consumer: takes records from a topic as from a work queue.

#include <klamm/detail/cxx23.h>

#include <klamm/config.h>
#include <klamm/consumer_records.h>
#include <klamm/detail/cancellation.h>
#include <klamm/detail/owned.h>
#include <klamm/detail/share_backend.h>
#include <klamm/exceptions.h>
#include <klamm/health.h>
#include <klamm/timeout.h>
#include <klamm/wait_limit.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm {

/// Objects that Java configures by class name. A built-in type or one with a Codec needs no deserializer.
template <class K, class V>
struct ShareConsumerOptions {
  std::shared_ptr<Deserializer<K>> keyDeserializer = {};
  std::shared_ptr<Deserializer<V>> valueDeserializer = {};
};

/// Reads records as a member of a share group, in which many members take records from the same partition. Names and
/// semantics follow org.apache.kafka.clients.consumer.KafkaShareConsumer.
///
///     klamm::ShareConsumer<std::string, std::string> consumer{{{"bootstrap.servers", "localhost:9092"},
///         {"group.id", "workers"}, {"share.acknowledgement.mode", "explicit"}}};
///     consumer.subscribe({"jobs"});
///     while (running) {
///       for (const auto& record : consumer.poll(1s))
///         consumer.acknowledge(record, run(record) ? AcknowledgeType::Accept : AcknowledgeType::Release);
///     }
///     consumer.close();
///
/// The broker locks each delivered record for this member, by default for 30 s. If the member does not acknowledge it
/// in that time, the broker delivers it again. With share.acknowledgement.mode=implicit, the default, the next poll or
/// commit accepts the records that your loop has reached, and the next poll returns the others; see ConsumerRecords.
/// With explicit, you call acknowledge() for each.
///
/// One I/O thread handles heartbeats, fetches and acknowledgements. It fetches only for a poll() that found no records.
/// A consumer that does not poll for max.poll.interval.ms leaves its group until the next poll().
///
/// Calls throw IllegalStateException if the consumer is closed or moved from, and inside the acknowledgement callback.
///
/// Threading: one thread at a time; a second thread gets ConcurrentModificationException. Any thread may call health(),
/// metrics() and wakeup(). Only wakeup() is safe in a signal handler.
template <class K, class V>
class ShareConsumer {
 public:
  /// Creates a consumer without waiting for a broker. Throws InvalidGroupIdException without a group.id. Throws
  /// ConfigException if the configuration is invalid or has a key for consumer groups, such as auto.offset.reset.
  explicit ShareConsumer(const Config& config, ShareConsumerOptions<K, V> options = {});
  /// For internal use only. To test your code, use the embedded broker.
  explicit ShareConsumer(std::unique_ptr<detail::ShareConsumerBackend> backend,
                         ShareConsumerOptions<K, V> options = {});
  ShareConsumer(ShareConsumer&&) noexcept = default;
  /// Closes this consumer as the destructor does, then takes over `other`.
  ShareConsumer& operator=(ShareConsumer&& other) noexcept = default;
  /// Calls close() with the default timeout. Never throws.
  ~ShareConsumer() = default;

  /// Subscribes to topics, and replaces any previous subscription. The next poll() joins the group. An empty list
  /// unsubscribes.
  void subscribe(std::vector<std::string> topics) { throwIfError(backend_->subscribe(std::move(topics))); }

  /// Leaves the group without waiting. You can still acknowledge and commit the records of the last poll.
  void unsubscribe() { throwIfError(backend_->unsubscribe()); }

  /// Returns the subscribed topics.
  [[nodiscard]] std::vector<std::string> subscription() const;

  /// Sends the acknowledgements of the last poll, and returns new records. Blocks until there are some, `timeout`
  /// expires or `stop` is requested. While any record is being renewed, returns only renewed records.
  ///
  /// With share.acquire.mode=batch_optimized, the result may exceed max.poll.records to finish a batch. Without a mode,
  /// it exceeds that only with Kafka 4.1, or just after the assignment or a leader has changed.
  ///
  /// In explicit mode, throws IllegalStateException if a record of the last poll is not acknowledged.
  ///
  /// If a record cannot be deserialized, returns the records before it. The next call releases it and throws
  /// RecordDeserializationException or SchemaMismatchException. If only the schema registry failed (see AtRecord), the
  /// next call tries the record again. A damaged batch is rejected, with CorruptRecordException. Keep polling after all
  /// of these.
  ///
  /// Throws UnsupportedVersionException if the cluster has no share groups. May also throw WakeupException,
  /// TopicAuthorizationException, InvalidTopicException, GroupAuthorizationException, GroupMaxSizeReachedException, or
  /// GroupIdNotFoundException if group.id names another kind of group.
  [[nodiscard]] ConsumerRecords<K, V> poll(Timeout timeout, std::stop_token stop = {}) {
    detail::cancellationPoint();
    return pollWith(timeout, {.stop = std::move(stop)});
  }
  /// Polls without a timeout. A stop request throws nothing. Process the result even then, because it may have records.
  [[nodiscard]] ConsumerRecords<K, V> poll(std::stop_token stop) { return poll(Millis::max(), std::move(stop)); }

  /// Sets the outcome of a record of the last poll. Never blocks: the next poll, commit or close sends it. Until then,
  /// another call replaces the outcome, except that Renew replaces none.
  /// Throws IllegalStateException in implicit mode, or if the record is not waiting for an acknowledgement.
  void acknowledge(const ConsumerRecord<K, V>& record, AcknowledgeType type = AcknowledgeType::Accept) {
    acknowledge(record.topic, record.partition, record.offset, type);
  }
  /// Like acknowledge(record, type). It also works for the record of a RecordDeserializationException.
  void acknowledge(std::string_view topic, std::int32_t partition, std::int64_t offset, AcknowledgeType type) {
    throwIfError(backend_->acknowledge(topic, partition, offset, type));
  }

  /// Sends the acknowledgements, and blocks until `limit`, by default default.api.timeout.ms. Returns each partition's
  /// result instead of throwing it: InvalidRecordState if a lock has expired, NotLeaderOrFollower or NetworkException
  /// if the locks were lost, or RequestTimedOut. Those records may be delivered again. Throws WakeupException after
  /// wakeup() or a stop request. The acknowledgements are still sent then, and close() waits for them.
  AcknowledgementResults commitSync(const WaitLimit& limit = {});

  /// Sends the acknowledgements without waiting.
  void commitAsync() { throwIfError(backend_->commitAsync()); }

  /// Sets the callback that gets the result of every acknowledgement, once. It runs inside a later poll(),
  /// commitSync(), commitAsync() or close(), and must not call the consumer. Its exceptions are logged. An empty one
  /// removes it.
  void setAcknowledgementCommitCallback(AcknowledgementCommitCallback callback) {
    throwIfError(backend_->setAcknowledgementCommitCallback(std::move(callback)));
  }

  /// Returns how long the broker locks the records that poll() last returned, or std::nullopt before the first ones.
  [[nodiscard]] std::optional<Millis> acquisitionLockTimeoutMs() const;

  /// Returns the consumer's metrics, under Kafka's names. Any thread may call it, also after close(). They include
  /// acknowledgements-send-total, acknowledgements-error-total, heartbeat-total, rebalance-total and
  /// last-poll-seconds-ago, and a Consumer's fetch and connection metrics without lag and lead.
  [[nodiscard]] Metrics metrics() const;

  /// Says whether the consumer can do its work; see Health. Never blocks. Any thread may call it at any time.
  [[nodiscard]] Health health() const { return backend_->health(); }

  /// Interrupts the current poll() or commitSync(), or the next one, with WakeupException.
  void wakeup() noexcept {
    if (backend_) backend_->wakeup();
  }

  /// Sends the acknowledgements, releases all other records, leaves the group and stops the I/O thread. Blocks for up
  /// to `timeout`. It never accepts records by itself, so in implicit mode, call commitSync() first.
  void close(Timeout timeout = std::chrono::seconds(30)) {
    if (backend_) throwIfError(backend_->close(timeout));
  }

  // For event loops. These calls never block, and neither does poll(0ms). Unless the call throws, its callback runs
  // exactly once.

  /// Returns a descriptor that is readable whenever poll() has work: records, an error, a callback, a fetch to start,
  /// or a third of max.poll.interval.ms without a poll. Call poll(0ms) once per notification; it may return nothing.
  /// Watch it only while you are ready for more records. Do not read or close it. It stays readable after close().
  [[nodiscard]] int readyDescriptor();

  /// Like commitSync(), but passes the result to `callback`, which needs no poll(). It runs on the I/O thread, or
  /// inside this call or close(). It must not block or call the consumer.
  void commitWithRetries(AcknowledgementResultsCallback callback, std::optional<Timeout> timeout = {}) {
    throwIfError(backend_->commitWithRetries(timeout, std::move(callback)));
  }

  /// Starts to close the consumer. Keep polling: poll() returns no more records, and accepts none. The last poll()
  /// calls `callback`, which must not destroy the consumer. If the consumer is already closed, this call does.
  void closeAsync(DoneCallback callback, Timeout timeout = std::chrono::seconds(30)) {
    throwIfError(backend_->closeAsync(timeout, std::move(callback)));
  }

 private:
  friend struct detail::LoopAccess;

  [[nodiscard]] ConsumerRecords<K, V> pollWith(Millis timeout, detail::PollOptions options);

  detail::Deserializers<K, V> deserializers_;
  detail::Owned<detail::ShareConsumerBackend> backend_;
};

// Implementation details follow.

template <class K, class V>
ShareConsumer<K, V>::ShareConsumer(const Config& config, ShareConsumerOptions<K, V> options)
    : ShareConsumer(std::unique_ptr<detail::ShareConsumerBackend>(), std::move(options)) {
  backend_ = detail::Owned(valueOrThrow(detail::makeShareConsumerBackend(config)));
}

template <class K, class V>
ShareConsumer<K, V>::ShareConsumer(std::unique_ptr<detail::ShareConsumerBackend> backend,
                                   ShareConsumerOptions<K, V> options)
    : deserializers_{std::move(options.keyDeserializer), std::move(options.valueDeserializer)},
      backend_(std::move(backend)) {
  deserializers_.require();
}

template <class K, class V>
std::vector<std::string> ShareConsumer<K, V>::subscription() const {
  return valueOrThrow(backend_->subscription());
}

template <class K, class V>
ConsumerRecords<K, V> ShareConsumer<K, V>::pollWith(Millis timeout, detail::PollOptions options) {
  detail::SharedResult result;
  if constexpr (detail::PlainBytes<K> && detail::PlainBytes<V>) {
    if (!deserializers_.key && !deserializers_.value) {
      throwIfError(backend_->poll(timeout, result, options));
      return ConsumerRecords<K, V>(std::move(result));
    }
  }
  detail::TypedDecoder<K, V> decoder(deserializers_);
  options.decoder = &decoder;
  const Status polled = backend_->poll(timeout, result, options);
  if (!polled && polled.error().code() == ErrorCode::SerializationFailed) decoder.rethrowFailure();
  throwIfError(polled);
  auto records = decoder.take(result ? result->fetched.count : 0);
  return {std::move(result), std::move(records)};
}

template <class K, class V>
AcknowledgementResults ShareConsumer<K, V>::commitSync(const WaitLimit& limit) {
  return valueOrThrow(backend_->commitSync(limit));
}

template <class K, class V>
std::optional<Millis> ShareConsumer<K, V>::acquisitionLockTimeoutMs() const {
  return valueOrThrow(backend_->acquisitionLockTimeoutMs());
}

template <class K, class V>
Metrics ShareConsumer<K, V>::metrics() const {
  return valueOrThrow(backend_->metrics());
}

template <class K, class V>
int ShareConsumer<K, V>::readyDescriptor() {
  return valueOrThrow(backend_->readyDescriptor());
}

}  // namespace klamm
