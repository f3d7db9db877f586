#pragma once
// Sends records to topics.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/config.h>
#include <klamm/consumer_record.h>
#include <klamm/detail/owned.h>
#include <klamm/detail/producer_backend.h>
#include <klamm/detail/producer_interceptors.h>
#include <klamm/detail/scratch_bytes.h>
#include <klamm/detail/stop_request.h>
#include <klamm/exceptions.h>
#include <klamm/health.h>
#include <klamm/interceptor.h>
#include <klamm/metadata.h>
#include <klamm/partitioner.h>
#include <klamm/record.h>
#include <klamm/send_future.h>
#include <klamm/serializer.h>
#include <klamm/timeout.h>
#include <klamm/wait_limit.h>

#include <concepts>
#include <exception>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

namespace detail {
class TransformLoop;
}  // namespace detail

/// Objects that Java configures by class name. A built-in type or one with a Codec needs no serializer.
template <class K, class V>
struct ProducerOptions {
  std::shared_ptr<Serializer<K>> keySerializer = {};
  std::shared_ptr<Serializer<V>> valueSerializer = {};
  std::shared_ptr<Partitioner> partitioner = {};
  std::vector<std::shared_ptr<ProducerInterceptor<K, V>>> interceptors = {};
};

/// Publishes records to a Kafka cluster. Sharing one producer across threads and topics is faster than using several.
///
///     klamm::Producer<std::string, std::string> producer{{{"bootstrap.servers", "localhost:9092"}}};
///     producer.send({.topic = "orders", .key = "k1", .value = "v1"},
///                   [](const auto& sent, const klamm::Error& error) { if (error) std::cerr << error.message(); });
///     producer.flush();
///
/// send() copies the record into its partition's open batch and returns. The producer sends the batch when it reaches
/// batch.size or after linger.ms. If batch.size is not set, a batch may grow while it waits. The producer retries
/// transient failures until delivery.timeout.ms expires. Idempotence (the default) keeps those retries from duplicating
/// or reordering records. As in Java, it has gaps: after a record has expired, and if a broker has forgotten the
/// producer or its recent batches. See "Limits" in the producer guide.
///
/// Unsent and unacknowledged batches use at most buffer.memory. When that is full, send() blocks for up to
/// max.block.ms.
///
/// Callbacks for a partition's successful records run in send order. A failure is reported as soon as it is known, so
/// its callback may run before the callbacks of earlier records.
///
/// Each call that waits takes a stop token, except for close(), which only its timeout ends. A stop request ends the
/// wait within 50 ms, as a timeout would, but with WakeupException. It has no effect on a call that need not wait.
///
/// If K and V are std::string_view or BytesView, a record costs one copy, into the batch, and no allocation.
///
/// Behaves like org.apache.kafka.clients.producer.KafkaProducer in Kafka 4.4.
///
/// Threading: thread-safe. Do not destroy the producer while a call is running. Callbacks run on the producer's single
/// I/O thread and must not block. They may send and close, but must not flush.
template <class K, class V>
class Producer {
 public:
  using Record = ProducerRecord<K, V>;

  /// Starts the I/O thread. Connects on first use. Throws ConfigException if the configuration is invalid.
  explicit Producer(const Config& config);
  Producer(const Config& config, ProducerOptions<K, V> options);
  /// For internal use only. To test your code, use the embedded broker.
  explicit Producer(std::unique_ptr<detail::ProducerBackend> backend, ProducerOptions<K, V> options = {});
  /// Closes the producer, blocking for up to delivery.timeout.ms. Inside a callback it does not block, and queued
  /// records are delivered in the background. The process does not wait for them when it exits.
  ~Producer() = default;
  /// Calls on a moved-from producer throw IllegalStateException, except close(), which does nothing.
  Producer(Producer&&) noexcept = default;
  /// Closes this producer as the destructor does, then takes over `other`.
  Producer& operator=(Producer&& other) noexcept;

  /// Queues a record. Calls `callback` once, on the I/O thread, with the result. If it is nullptr, the producer
  /// logs the first such record that fails outside a transaction.
  ///
  /// Blocks for up to max.block.ms if the topic's metadata is missing or buffer.memory is full. If that wait fails or
  /// the record is too large, the callback runs immediately on this thread. Such errors include RequestTimedOut,
  /// BufferExhausted, MessageTooLarge, TopicAuthorizationFailed and InvalidTopicException. A callback that sends the
  /// record again therefore recurses, as in Java, and must limit its attempts.
  ///
  /// A callback cannot wait for metadata, so its record fails if the producer has never looked up the topic. Call
  /// partitionsFor() beforehand. If the topic was only idle, the record is queued as with sendOrQueue().
  ///
  /// Throws IllegalStateException after close(), and IllegalArgumentException for a negative partition or timestamp.
  /// Exceptions from a Serializer propagate to the caller.
  [[gnu::always_inline]] inline void send(const Record& record, SendCallback callback);

  /// Queues a record and returns a future for the result, which costs one allocation per record. The future's get()
  /// returns the metadata or throws the error. A failure is logged if you discard the future; see SendFuture.
  [[nodiscard]] SendFuture send(const Record& record) { return send(record, std::stop_token()); }

  /// Like the two above, but a stop request ends the wait for metadata or memory. The call then throws WakeupException,
  /// the record is not sent, and its callback does not run. A transaction cannot commit after that.
  void send(const Record& record, SendCallback callback, const std::stop_token& stop);
  template <class = void>  // so that `{}` means no callback
  [[nodiscard]] SendFuture send(const Record& record, const std::stop_token& stop);

  /// Sends a consumed record to `topic` with its original bytes and headers, e.g. to a dead-letter topic. Changes to
  /// its key or value are ignored. No serializer runs, and interceptors see the record without key and value. The
  /// record gets a new partition and the current time, so that retention does not delete it early. Otherwise works like
  /// send().
  template <class ConsumedKey, class ConsumedValue>
  void forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic, SendCallback callback);
  template <class ConsumedKey, class ConsumedValue>
  [[nodiscard]] SendFuture forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic);

  /// Like forward(), but appends headers to the record's own, e.g. to give the reason for a dead letter:
  ///
  ///     producer.forward(e.record(), "dead-letters", {{"reason", e.what()}}).get();
  template <class ConsumedKey, class ConsumedValue>
  void forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
               const HeaderList& addedHeaders, SendCallback callback, const std::stop_token& stop = {});
  template <class ConsumedKey, class ConsumedValue, class Headers = HeaderList>  // so that `{}` means no callback
    requires std::convertible_to<const Headers&, HeaderList>
  [[nodiscard]] SendFuture forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                                   const Headers& addedHeaders) {
    return forward(record, topic, addedHeaders, std::stop_token());
  }
  template <class ConsumedKey, class ConsumedValue, std::same_as<std::stop_token> Stop>
  [[nodiscard]] SendFuture forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                                   const HeaderList& addedHeaders, const Stop& stop);

  /// Sends all queued records immediately. Blocks until each has succeeded or failed and its callback has run, for up
  /// to delivery.timeout.ms. Throws IllegalStateException if called from a callback.
  ///
  /// `limit` is a duration, a stop token or both. After its TimeoutException or WakeupException, the remaining records
  /// stay queued and are still sent.
  void flush(const WaitLimit& limit = {});

  // Transactions. These calls need transactional.id. With it, send() works only inside a transaction. Each call blocks
  // for up to max.block.ms. Make one call at a time, and none from a callback. Handle exceptions as follows:
  //
  //   TimeoutException,                The operation continues in the background. Repeat the same call, or close().
  //   WakeupException
  //   TransactionAbortableException,   Call abortTransaction(). The producer remains usable. Until then, send() and
  //   CommitFailedException            commitTransaction() throw the same error.
  //   IllegalStateException            The call is not allowed now and had no effect.
  //   ProducerFencedException, others  Close the producer.
  //
  // A send belongs to the transaction in which it began. If another thread ends that transaction before the record is
  // queued, the send throws, and the record joins no other.

  /// Prepares the producer for transactions. Call it once, before the other calls. Fences earlier producers with the
  /// same transactional.id and aborts any transaction that they left open.
  void initTransactions(const std::stop_token& stop = {});

  /// Starts a transaction. Never blocks, so a callback may call it.
  void beginTransaction();

  /// Adds a consumer group's offsets to the transaction. They take effect only if the transaction commits. Pass the
  /// offset of the next record to read, and the current Consumer::groupMetadata(). Throws CommitFailedException if the
  /// group has rebalanced since then. After a timeout, you may abort instead of repeating the call.
  void sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                const std::stop_token& stop = {});

  /// Sends all queued records, waits for their callbacks and commits the transaction. If any record failed, throws
  /// TransactionAbortableException with the first failure in its message.
  void commitTransaction(const std::stop_token& stop = {});

  /// Aborts the transaction. Queued records are not sent, and fail with TransactionAborted. Without
  /// transaction.version 2, it first finishes the retries of records that were sent.
  void abortTransaction(const std::stop_token& stop = {});

  /// Returns a topic's partitions. Blocks for up to max.block.ms.
  /// Errors include TimeoutException and TopicAuthorizationException.
  [[nodiscard]] std::vector<PartitionInfo> partitionsFor(std::string_view topic, const std::stop_token& stop = {});

  /// Returns the producer's metrics, under Kafka's names.
  [[nodiscard]] Metrics metrics() const;

  /// Says whether the producer can do its work; see Health. Never blocks. Any thread may call it at any time.
  [[nodiscard]] Health health() const { return backend_->health(); }

  /// Closes the producer and stops its I/O thread. Rejects new records and waits up to `timeout` for pending ones. The
  /// rest fail with Closed, and their callbacks run. It is safe to close twice. Inside a callback, the timeout counts
  /// as 0, as in Java, so no further record is sent. Aborts an open transaction if time remains. With acks=0, also
  /// waits until the brokers have read the last records, for up to request.timeout.ms.
  void close(Timeout timeout = Millis::max());

  // For event loops. These calls never block, so callbacks may use them too. Unless the call throws or refuses its
  // record, the callback runs exactly once: on the I/O thread, or inside the call if the result is known at once.
  // A serializer may still block; see SchemaSerializer::prepare().

  /// Like send(), but returns WouldBlock if the record would have to wait for metadata, memory or its topic's queue.
  /// The record is then not sent, and `callback` is destroyed. Interceptors see the attempt as a record that failed.
  [[nodiscard]] Error trySend(const Record& record, SendCallback callback);

  /// Calls `callback` when it is time to repeat this thread's last refused trySend() or sendOrQueue(), which may be
  /// refused again. After max.block.ms, passes the error that send() would have reported. It waits for memory in
  /// line with the other senders, and that memory is kept for 200 ms.
  void whenWritable(DoneCallback callback);

  /// Like send(), but a record that has to wait for metadata goes into its topic's queue, for up to max.block.ms. No
  /// later record for its partition overtakes it, and other topics do not wait for it. It belongs to the open
  /// transaction. Flushes, commits and close() wait for it.
  ///
  /// Queued records count towards buffer.memory, and take at most a quarter of it, or what a single record needs.
  /// Throws WouldBlockException if there is no room. The record is then not sent, as with trySend().
  void sendOrQueue(const Record& record, SendCallback callback);

  /// These work like the calls without "Async", but pass the result to `callback`.
  void flushAsync(DoneCallback callback, Timeout timeout = Millis::max());
  void initTransactionsAsync(DoneCallback callback);
  void sendOffsetsToTransactionAsync(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                     DoneCallback callback);
  void commitTransactionAsync(DoneCallback callback);
  void abortTransactionAsync(DoneCallback callback);

  /// Like close(), but calls `callback` once every record has its result. The destructor then stops the I/O thread
  /// and closes the interceptors, without waiting for a broker.
  void closeAsync(DoneCallback callback, Timeout timeout = Millis::max());

 private:
  friend struct detail::SendAccess;
  friend class detail::TransformLoop;
  using Mode = detail::SendMode;

  /// True if keys and values can be sent without a Codec.
  static constexpr bool kIsBuiltIn = detail::BuiltInSerializable<K> && !detail::HasEncoder<K> &&
                                     detail::BuiltInSerializable<V> && !detail::HasEncoder<V>;

  // These return an error if the backend refuses the record, whose callback then never runs.
  [[gnu::always_inline]] inline Status submit(Mode mode, const Record& record, SendCallback&& callback,
                                              detail::SendState* future = nullptr,
                                              const detail::Interruptible* caller = nullptr);
  [[gnu::always_inline]] inline Status enqueue(Mode mode, const Record& record, std::optional<BytesView> key,
                                               std::optional<BytesView> value, std::span<const Header> headers,
                                               SendCallback&& callback, detail::SendState* future,
                                               const detail::Interruptible* caller,
                                               std::optional<unsigned> transaction = {});
  [[gnu::noinline]] Status serializeAndSend(Mode mode, const Record& record, SendCallback&& callback,
                                            detail::SendState* future, const detail::Interruptible* caller);
  /// Runs the interceptors, if any, and then calls next(record, headers, callback), which may add headers.
  template <class Next>
  Status intercept(const Record& record, SendCallback&& callback, Next next);

  template <class ConsumedKey, class ConsumedValue>
  void forwardBytes(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                    const HeaderList& addedHeaders, SendCallback&& callback, detail::SendState* future,
                    const std::stop_token& stop);
  void installInterceptors(const Config& config);
  void checkSerializers() const;

  std::unique_ptr<detail::ProducerInterceptors<K, V>> interceptors_;  ///< null if there are none
  ProducerOptions<K, V> options_;
  detail::Owned<detail::ProducerBackend> backend_;  ///< destroyed first, because its last callbacks may call send()
};

// Implementation details follow.

template <class K, class V>
Producer<K, V>::Producer(const Config& config) : Producer(config, {}) {
  static_assert(detail::Encodable<K>,
                "the key type needs a keySerializer, or a klamm::Codec with static std::string encode(const T&)");
  static_assert(detail::Encodable<V>,
                "the value type needs a valueSerializer, or a klamm::Codec with static std::string encode(const T&)");
}

template <class K, class V>
Producer<K, V>::Producer(const Config& config, ProducerOptions<K, V> options) : options_(std::move(options)) {
  checkSerializers();
  backend_ = detail::Owned(valueOrThrow(detail::makeProducerBackend(config, options_.partitioner)));
  installInterceptors(config);
}

template <class K, class V>
Producer<K, V>::Producer(std::unique_ptr<detail::ProducerBackend> backend, ProducerOptions<K, V> options)
    : options_(std::move(options)), backend_(std::move(backend)) {
  checkSerializers();
  installInterceptors({});
}

template <class K, class V>
Producer<K, V>& Producer<K, V>::operator=(Producer&& other) noexcept {
  if (this == &other) return *this;
  backend_ = std::move(other.backend_);
  options_ = std::move(other.options_);
  interceptors_ = std::move(other.interceptors_);
  return *this;
}

template <class K, class V>
inline void Producer<K, V>::send(const Record& record, SendCallback callback) {
  throwIfError(submit(Mode::Block, record, std::move(callback)));
}

template <class K, class V>
inline Status Producer<K, V>::submit(Mode mode, const Record& record, SendCallback&& callback,
                                     detail::SendState* future, const detail::Interruptible* caller) {
  if constexpr (kIsBuiltIn) {
    if (!interceptors_ && !options_.keySerializer && !options_.valueSerializer) [[likely]] {
      detail::NumberBytes keyBuffer;
      detail::NumberBytes valueBuffer;
      return enqueue(mode, record,
                     record.key ? std::optional(detail::builtInBytes(*record.key, keyBuffer)) : std::nullopt,
                     record.value ? std::optional(detail::builtInBytes(*record.value, valueBuffer)) : std::nullopt,
                     {record.headers.data(), record.headers.size()}, std::move(callback), future, caller);
    }
  }
  return serializeAndSend(mode, record, std::move(callback), future, caller);
}

template <class K, class V>
void Producer<K, V>::send(const Record& record, SendCallback callback, const std::stop_token& stop) {
  throwIfError(submit(Mode::Block, record, std::move(callback), nullptr, detail::StopRequest(stop).ifPossible()));
}

template <class K, class V>
template <class>
SendFuture Producer<K, V>::send(const Record& record, const std::stop_token& stop) {
  SendFuture future;
  SendCallback callback = future.start();
  throwIfError(
      submit(Mode::Block, record, std::move(callback), &future.state(), detail::StopRequest(stop).ifPossible()));
  return future;
}

template <class K, class V>
template <class ConsumedKey, class ConsumedValue>
void Producer<K, V>::forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                             SendCallback callback) {
  forward(record, topic, HeaderList(), std::move(callback));
}

template <class K, class V>
template <class ConsumedKey, class ConsumedValue>
void Producer<K, V>::forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                             const HeaderList& addedHeaders, SendCallback callback, const std::stop_token& stop) {
  forwardBytes(record, topic, addedHeaders, std::move(callback), nullptr, stop);
}

template <class K, class V>
template <class ConsumedKey, class ConsumedValue>
void Producer<K, V>::forwardBytes(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                                  const HeaderList& addedHeaders, SendCallback&& callback, detail::SendState* future,
                                  const std::stop_token& stop) {
  if (record.source.value == nullptr)
    throwError({ErrorCode::IllegalArgument, "only a record that came from a topic can be forwarded"});
  const unsigned transaction = backend_->transactionNumber();
  const auto sendBytes = [&](const Record& changed, HeaderList& headers, SendCallback&& done) {
    return enqueue(Mode::Block, changed, record.serializedKey(), record.serializedValue(), headers, std::move(done),
                   future, detail::StopRequest(stop).ifPossible(), transaction);
  };
  Record forwarded{.topic = topic, .headers = record.headers};
  for (const Header& header : addedHeaders) forwarded.headers.add(header.key, header.value);
  throwIfError(intercept(forwarded, std::move(callback), sendBytes));
}

template <class K, class V>
template <class ConsumedKey, class ConsumedValue>
SendFuture Producer<K, V>::forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic) {
  return forward(record, topic, HeaderList());
}

template <class K, class V>
template <class ConsumedKey, class ConsumedValue, std::same_as<std::stop_token> Stop>
SendFuture Producer<K, V>::forward(const ConsumerRecord<ConsumedKey, ConsumedValue>& record, std::string_view topic,
                                   const HeaderList& addedHeaders, const Stop& stop) {
  SendFuture future;
  SendCallback callback = future.start();
  forwardBytes(record, topic, addedHeaders, std::move(callback), &future.state(), stop);
  return future;
}

template <class K, class V>
void Producer<K, V>::flush(const WaitLimit& limit) {
  throwIfError(backend_->flush(limit.timeout.value_or(Millis::max()), detail::StopRequest(limit.stop).ifPossible()));
}

template <class K, class V>
std::vector<PartitionInfo> Producer<K, V>::partitionsFor(std::string_view topic, const std::stop_token& stop) {
  return valueOrThrow(backend_->partitionsFor(topic, detail::StopRequest(stop).ifPossible()));
}

template <class K, class V>
Metrics Producer<K, V>::metrics() const {
  return backend_->metrics();
}

template <class K, class V>
void Producer<K, V>::close(Timeout timeout) {
  if (backend_) throwIfError(backend_->close(timeout));
  if (interceptors_) interceptors_->close();
}

template <class K, class V>
inline Status Producer<K, V>::enqueue(Mode mode, const Record& record, std::optional<BytesView> key,
                                      std::optional<BytesView> value, std::span<const Header> headers,
                                      SendCallback&& callback, detail::SendState* future,
                                      const detail::Interruptible* caller, std::optional<unsigned> transaction) {
  // Inlining and copying field by field keep the record in registers. Storing it and reloading it at different
  // widths would cost more than encoding it.
  detail::BytesRecord bytes{
      .topic = {record.topic.data(), record.topic.size()}, .headers = headers, .future = future, .caller = caller};
  if (record.partition) bytes.partition = *record.partition;
  if (record.timestamp) bytes.timestamp = *record.timestamp;
  if (key) bytes.key = *key;
  if (value) bytes.value = *value;
  if (transaction) bytes.transaction = *transaction;
  if (future != nullptr) return backend_->sendForFuture(bytes, std::move(callback));
  return detail::sendAs(mode, *backend_, bytes, std::move(callback));
}

template <class K, class V>
Status Producer<K, V>::serializeAndSend(Mode mode, const Record& original, SendCallback&& callback,
                                        detail::SendState* future, const detail::Interruptible* caller) {
  // Otherwise a slow interceptor or serializer could carry the record into the next transaction.
  const unsigned transaction = backend_->transactionNumber();
  return intercept(original, std::move(callback), [&](const Record& record, HeaderList& headers, SendCallback&& done) {
    detail::ScratchBytes scratch;
    const auto key = detail::serialize(options_.keySerializer.get(), {record.topic, SerializationRole::Key, headers},
                                       record.key, scratch.key());
    const auto value =
        detail::serialize(options_.valueSerializer.get(), {record.topic, SerializationRole::Value, headers},
                          record.value, scratch.value());
    return enqueue(mode, record, key, value, headers, std::move(done), future, caller, transaction);
  });
}

template <class K, class V>
template <class Next>
Status Producer<K, V>::intercept(const Record& record, SendCallback&& callback, Next next) {
  if constexpr (std::is_move_constructible_v<Record>) {
    if (interceptors_) return interceptors_->send(record, std::move(callback), next);
  } else {
    if (interceptors_) throwError({ErrorCode::InvalidClientConfig, "interceptors need movable key and value types"});
  }
  HeaderList headers(std::span<const Header>(record.headers.data(), record.headers.size()));
  return next(record, headers, std::move(callback));
}

template <class K, class V>
void Producer<K, V>::installInterceptors(const Config& config) {
  if (options_.interceptors.empty()) return;
  interceptors_ = std::make_unique<detail::ProducerInterceptors<K, V>>(std::move(options_.interceptors), config);
}

template <class K, class V>
void Producer<K, V>::checkSerializers() const {
  if (!detail::Encodable<K> && !options_.keySerializer)
    throwError({ErrorCode::InvalidClientConfig, "the key type needs a klamm::Codec or a keySerializer"});
  if (!detail::Encodable<V> && !options_.valueSerializer)
    throwError({ErrorCode::InvalidClientConfig, "the value type needs a klamm::Codec or a valueSerializer"});
}

template <class K, class V>
void Producer<K, V>::initTransactions(const std::stop_token& stop) {
  throwIfError(backend_->initTransactions(detail::StopRequest(stop).ifPossible()));
}

template <class K, class V>
void Producer<K, V>::beginTransaction() {
  throwIfError(backend_->beginTransaction());
}

template <class K, class V>
void Producer<K, V>::sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                              const std::stop_token& stop) {
  throwIfError(backend_->sendOffsetsToTransaction(offsets, group, detail::StopRequest(stop).ifPossible()));
}

template <class K, class V>
void Producer<K, V>::commitTransaction(const std::stop_token& stop) {
  throwIfError(backend_->commitTransaction(detail::StopRequest(stop).ifPossible()));
}

template <class K, class V>
void Producer<K, V>::abortTransaction(const std::stop_token& stop) {
  throwIfError(backend_->abortTransaction(detail::StopRequest(stop).ifPossible()));
}

template <class K, class V>
Error Producer<K, V>::trySend(const Record& record, SendCallback callback) {
  Status queued = submit(Mode::Refuse, record, std::move(callback));
  if (queued) return {};
  if (queued.error().code() != ErrorCode::WouldBlock) throwError(std::move(queued).error());
  return std::move(queued).error();
}

template <class K, class V>
void Producer<K, V>::sendOrQueue(const Record& record, SendCallback callback) {
  throwIfError(submit(Mode::Queue, record, std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::whenWritable(DoneCallback callback) {
  throwIfError(backend_->whenWritable(std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::flushAsync(DoneCallback callback, Timeout timeout) {
  throwIfError(backend_->flushAsync(timeout, std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::initTransactionsAsync(DoneCallback callback) {
  throwIfError(backend_->initTransactionsAsync(std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::sendOffsetsToTransactionAsync(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                   DoneCallback callback) {
  throwIfError(backend_->sendOffsetsToTransactionAsync(offsets, group, std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::commitTransactionAsync(DoneCallback callback) {
  throwIfError(backend_->commitTransactionAsync(std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::abortTransactionAsync(DoneCallback callback) {
  throwIfError(backend_->abortTransactionAsync(std::move(callback)));
}

template <class K, class V>
void Producer<K, V>::closeAsync(DoneCallback callback, Timeout timeout) {
  throwIfError(backend_->closeAsync(timeout, std::move(callback)));
}

}  // namespace klamm
