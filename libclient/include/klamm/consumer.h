#pragma once
// The consumer: reads records, alone or as a member of a group.

#include <klamm/detail/cxx23.h>

#include <klamm/assignor.h>
#include <klamm/config.h>
#include <klamm/consumer_records.h>
#include <klamm/detail/cancellation.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/detail/consumer_interceptors.h>
#include <klamm/detail/owned.h>
#include <klamm/exceptions.h>
#include <klamm/health.h>
#include <klamm/interceptor.h>
#include <klamm/rebalance_listener.h>
#include <klamm/record_range.h>
#include <klamm/timeout.h>
#include <klamm/wait_limit.h>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace klamm {

/// Objects that Java configures by class name. A built-in type or one with a Codec needs no deserializer.
template <class K, class V>
struct ConsumerOptions {
  std::shared_ptr<Deserializer<K>> keyDeserializer = {};
  std::shared_ptr<Deserializer<V>> valueDeserializer = {};
  std::vector<std::shared_ptr<ConsumerInterceptor<K, V>>> interceptors = {};
  /// Your own assignors for a classic group, in order of preference. They replace the default ones. To combine them
  /// with built-in ones, list all names in partition.assignment.strategy.
  std::vector<std::shared_ptr<PartitionAssignor>> assignors = {};
};

/// Reads records from a Kafka cluster. Names and semantics follow org.apache.kafka.clients.consumer.KafkaConsumer.
///
///     klamm::Consumer<std::string, std::string> consumer{{{"bootstrap.servers", "localhost:9092"},
///         {"group.id", "billing"}}};
///     consumer.subscribe({"orders"});
///     while (running) {
///       for (const auto& record : consumer.poll(100ms)) handle(record);
///     }
///     consumer.close();
///
/// `Consumer<BytesView, BytesView>` copies nothing: keys and values point into the fetched buffers, which the
/// records keep alive.
///
/// One I/O thread handles heartbeats, fetches and commits. Deserializers, listeners and commit callbacks run inside
/// your calls to the consumer. A consumer that does not poll for max.poll.interval.ms
/// leaves its group.
///
/// A Timeout is any duration. A WaitLimit is a duration, a stop token or both. Without a duration, a call blocks for up
/// to default.api.timeout.ms. Besides the exceptions listed for each method, such a call throws TimeoutException on
/// timeout, and WakeupException after wakeup() or a stop request. Calls throw IllegalStateException if the consumer is
/// closed, moved from or in the wrong state.
///
/// Threading: one thread at a time; a second thread gets ConcurrentModificationException. Any thread may call health(),
/// metrics() and wakeup(). Only wakeup() is safe in a signal handler:
///
///     try { for (;;) consumer.poll(1s); } catch (const klamm::WakeupException&) { consumer.close(); }
template <class K, class V>
class Consumer {
 public:
  using Offsets = std::map<TopicPartition, std::int64_t>;

  /// Creates a consumer without waiting for a broker. Throws ConfigException if the configuration is invalid.
  explicit Consumer(const Config& config);
  Consumer(const Config& config, ConsumerOptions<K, V> options);

  /// For internal use only. To test your code, use the embedded broker.
  explicit Consumer(std::unique_ptr<detail::ConsumerBackend> backend, ConsumerOptions<K, V> options = {});
  Consumer(Consumer&&) noexcept = default;
  /// Closes this consumer as the destructor does, then takes over `other`.
  Consumer& operator=(Consumer&& other) noexcept;

  /// Calls close() with the default timeout. Never throws.
  ~Consumer() = default;

  /// Subscribes to topics as a group member. Replaces any previous subscription. An empty list unsubscribes.
  void subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener = {});
  template <class = void>  // so that `{}` selects the overload above
  void subscribe(std::vector<std::string> topics, RebalanceCallbacks callbacks);

  /// Subscribes to all current and future topics whose full name matches `regex` (RE2 syntax, so no lookahead). Skips
  /// internal topics if exclude.internal.topics is true. Throws InvalidRegularExpressionException, or
  /// IllegalStateException if Klamm was built without RE2.
  void subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener = {});
  template <class = void>
  void subscribePattern(std::string regex, RebalanceCallbacks callbacks);

  /// Subscribes to the topics that the broker matches against a pattern, so the consumer need not watch all topics:
  ///
  ///     consumer.subscribe(klamm::SubscriptionPattern{"orders-.*"});
  ///
  /// Requires group.protocol=consumer. If the pattern is invalid, poll() throws InvalidRegularExpressionException.
  template <std::same_as<SubscriptionPattern> Pattern>  // so that a list in braces always means topics
  void subscribe(Pattern pattern, std::shared_ptr<RebalanceListener> listener = {});
  template <std::same_as<SubscriptionPattern> Pattern>
  void subscribe(Pattern pattern, RebalanceCallbacks callbacks);

  /// Leaves the group, or clears a manual assignment.
  void unsubscribe();

  /// Assigns partitions manually, without group management. Cannot be combined with subscribe().
  void assign(TopicPartitions partitions);
  /// Assigns the result of partitionsFor().
  template <std::same_as<PartitionInfo> Info>  // so that a list in braces selects the overload above
  void assign(const std::vector<Info>& partitions);

  /// Returns the partitions currently assigned to this consumer.
  [[nodiscard]] TopicPartitions assignment() const;

  /// Returns the subscribed topics.
  [[nodiscard]] std::vector<std::string> subscription() const;

  /// Returns up to max.poll.records records. Blocks until a position advances, `timeout` expires or `stop` is
  /// requested. The result is empty if positions only passed transaction markers or aborted records; see nextOffsets().
  /// Also runs pending rebalances and their listeners, commit callbacks and auto commit.
  ///
  /// Unless enable.auto.commit is false, it first returns the records that the last loop did not reach; see
  /// ConsumerRecords.
  ///
  /// If a record cannot be deserialized, returns the records before it. The next call throws
  /// RecordDeserializationException. May also throw NoOffsetForPartitionException, OffsetOutOfRangeException,
  /// CorruptRecordException, TopicAuthorizationException, InvalidTopicException, GroupAuthorizationException or
  /// FencedInstanceIdException.
  ///
  /// A deserializer that asks a schema registry can block past `timeout`, but wakeup() and `stop` interrupt it. Its
  /// RegistryUnavailableException, RegistryAccessException or SchemaMismatchException keeps its type (see AtRecord).
  /// The record may be good, so remove the cause instead of seeking.
  ///
  /// This is a cancellation point for pthread_cancel(), so do not call it from a noexcept function on a thread that may
  /// be cancelled. Listeners, callbacks and deserializers run with cancellation disabled.
  [[nodiscard]] ConsumerRecords<K, V> poll(Timeout timeout, std::stop_token stop = {}) {
    detail::cancellationPoint();
    return pollWith(timeout, {.stop = std::move(stop)});
  }
  /// Polls without a timeout. A stop request throws nothing. Process the result even then, because it may have records.
  [[nodiscard]] ConsumerRecords<K, V> poll(std::stop_token stop) { return poll(Millis::max(), std::move(stop)); }

  /// Commits offsets and waits for the result. By default, commits the offsets that follow all records returned by
  /// poll(). Retries transient failures. Throws CommitFailedException if the group has rebalanced without this member,
  /// and RebalanceInProgressException during a rebalance. Offsets that exceed the broker's limit of 1 MB are sent in
  /// parts, so a commit that fails may have stored some.
  void commitSync(const WaitLimit& limit = {});
  void commitSync(OffsetMap offsets, const WaitLimit& limit = {});
  /// Commits the offset after `record`, with its leader epoch. That also covers the partition's earlier records.
  template <class RecordKey, class RecordValue>
  void commitSync(const ConsumerRecord<RecordKey, RecordValue>& record, const WaitLimit& limit = {}) {
    commitSync(offsetAfter(record), limit);
  }

  /// Commits offsets without waiting or retrying. Commits reach the broker in call order. Their callbacks run in the
  /// same order, inside a later poll(), commitSync(), commitAsync() or close(). While 10,000 commits are pending, each
  /// call pauses for 1 ms.
  void commitAsync(CommitCallback callback = {});
  void commitAsync(OffsetMap offsets, CommitCallback callback = {});
  /// Commits the same offset as commitSync(record).
  template <class RecordKey, class RecordValue>
  void commitAsync(const ConsumerRecord<RecordKey, RecordValue>& record, CommitCallback callback = {}) {
    commitAsync(offsetAfter(record), std::move(callback));
  }

  /// Returns the records of a topic between two times or offsets, for a loop that ends by itself; see RecordRange.
  /// Throws IllegalStateException if the consumer is subscribed, or commits automatically for a group.
  [[nodiscard]] RecordRange<K, V> read(std::string topic, const RangeOptions& options = {}, std::stop_token stop = {}) {
    return {valueOrThrow(detail::makeRangeBackend(*backend_, std::move(topic), options)), deserializers_, interceptors_,
            std::move(stop)};
  }

  /// Sets the offset from which the next poll() reads a partition.
  void seek(const TopicPartition& partition, std::int64_t offset);
  void seek(const TopicPartition& partition, OffsetAndMetadata to);
  /// Seeks to what offsetsForTimes() has found. If it has found no record, works like seekToEnd().
  template <std::convertible_to<std::optional<OffsetAndTimestamp>> Found>  // so that braces select an overload above
  void seek(const TopicPartition& partition, const Found& found);
  /// Does that for each partition in turn.
  void seek(const std::map<TopicPartition, std::optional<OffsetAndTimestamp>>& found);

  /// Seeks to the first offset of each partition. An empty list means all assigned partitions. The next poll() or
  /// position() looks up the offsets.
  void seekToBeginning(const TopicPartitions& partitions = {});

  /// Like seekToBeginning(), but seeks past the last record.
  void seekToEnd(const TopicPartitions& partitions = {});

  /// Returns the offset of the next record that poll() would return.
  [[nodiscard]] std::int64_t position(const TopicPartition& partition, const WaitLimit& limit = {});

  /// Returns the group's committed offset for each partition. Omits partitions that have none.
  [[nodiscard]] OffsetMap committed(const TopicPartitions& partitions, const WaitLimit& limit = {});

  /// Returns the first offset of each partition.
  [[nodiscard]] Offsets beginningOffsets(const TopicPartitions& partitions, const WaitLimit& limit = {});

  /// Returns each partition's last stable offset, or its high watermark with isolation.level=read_uncommitted.
  [[nodiscard]] Offsets endOffsets(const TopicPartitions& partitions, const WaitLimit& limit = {});

  /// Finds the first record at or after the given time in each partition. Times are milliseconds since the Unix epoch.
  /// A partition with no such record maps to std::nullopt.
  [[nodiscard]] std::map<TopicPartition, std::optional<OffsetAndTimestamp>> offsetsForTimes(
      const Offsets& times, const WaitLimit& limit = {});
  /// Takes each time as a time_point of std::chrono::system_clock.
  template <class Duration = std::chrono::system_clock::duration>
  [[nodiscard]] std::map<TopicPartition, std::optional<OffsetAndTimestamp>> offsetsForTimes(
      const std::map<TopicPartition, std::chrono::sys_time<Duration>>& times, const WaitLimit& limit = {}) {
    Offsets timestamps;
    for (const auto& [partition, time] : times) timestamps.emplace(partition, detail::timestampOf(time));
    return offsetsForTimes(timestamps, limit);
  }

  /// Returns a topic's partitions, or an empty list if the topic does not exist.
  [[nodiscard]] std::vector<PartitionInfo> partitionsFor(const std::string& topic, const WaitLimit& limit = {});

  /// Returns all topics and their partitions.
  [[nodiscard]] std::map<std::string, std::vector<PartitionInfo>> listTopics(const WaitLimit& limit = {});

  /// Stops poll() from returning records from these partitions until resume(). Keeps records already fetched.
  void pause(const TopicPartitions& partitions);

  /// Resumes paused partitions. Wait for records before you pause them again: one poll(0ms) may not start their fetch.
  void resume(const TopicPartitions& partitions);

  /// Returns the paused partitions.
  [[nodiscard]] TopicPartitions paused() const;

  /// Returns how far the position is behind the last known end offset, or std::nullopt if that is not known yet.
  /// The end comes from the last fetch or endOffsets(). If there is none, or the position is past it, this starts a
  /// lookup for a later call. Never blocks.
  [[nodiscard]] std::optional<std::int64_t> currentLag(const TopicPartition& partition) const;

  /// Returns this consumer's group id, generation and member id, for Producer::sendOffsetsToTransaction().
  /// They identify the last assignment that poll() delivered, even if the member has been evicted since then.
  /// With group.protocol=consumer, the generation is the member's current epoch, and unsubscribe() clears both.
  [[nodiscard]] ConsumerGroupMetadata groupMetadata() const;

  /// Returns the consumer's metrics, under Kafka's names. Any thread may call it, even while another is inside poll(),
  /// a listener or close(). It still works after the consumer has closed or failed.
  [[nodiscard]] Metrics metrics() const;

  /// Says whether the consumer can do its work; see Health. Never blocks. Any thread may call it at any time.
  [[nodiscard]] Health health() const { return backend_->health(); }

  /// Makes the next poll() start a rebalance. With group.protocol=consumer, it only logs a warning, as in Java.
  void enforceRebalance(std::string reason = {});

  /// Interrupts the current blocking call, or the next one, with WakeupException. These calls are poll(), commitSync(),
  /// the lookups of offsets and topics, and a position() that has to wait. close() is never interrupted. An interrupted
  /// commitSync() still makes one attempt, and close() waits for it.
  void wakeup() noexcept;

  /// Commits the finished records if enable.auto.commit is true, leaves the group and stops the I/O thread. Blocks for
  /// up to `timeout`, but no step waits for a broker for longer than request.timeout.ms. The commit leaves a third of
  /// `timeout`, at most 2 s, for leaving the group. So do a listener's calls, but each gets at least 1 s. Neither
  /// wakeup() nor a stop token interrupts them.
  ///
  /// An exception that is unwinding the stack may come from work on records that a loop has only gathered. So the last
  /// poll then counts as unfinished, unless the exception has interrupted its loop. With manual commits, the listener
  /// gets onPartitionsLost() during any exception, and its commits throw CommitFailedException.
  void close(Timeout timeout = std::chrono::seconds(30));
  /// Like close(timeout), but also chooses whether the member leaves its group:
  ///
  ///     consumer.close({.groupMembershipOperation = klamm::GroupMembershipOperation::LeaveGroup});
  template <class = void>  // so that `{}` selects the overload above
  void close(const CloseOptions& options);

  // For event loops. These calls never block, and neither does poll(0ms). Unless the call throws, its callback runs
  // exactly once. Commit and lookup callbacks need no poll(): they run on the I/O thread, or inside the call if there
  // is nothing to do. Closing the consumer fails them with Closed. They must not block or call the consumer.

  /// Returns a descriptor that is readable whenever poll() has work: records, a rebalance, an error, a commit callback,
  /// a due auto commit, or a third of max.poll.interval.ms without a poll. Call poll(0ms) once per notification; it may
  /// return nothing. Do not read or close the descriptor. It stays readable once the consumer is closed.
  /// After unsubscribe(), it is readable until one poll() has thrown, so that a loop does not wait forever.
  [[nodiscard]] int readyDescriptor();

  /// Lets onPartitionsRevoked() return before its work is done. The member keeps the partitions and may commit them
  /// until you release the token, for up to max.poll.interval.ms. Keep polling meanwhile. The token is empty if the
  /// partitions are lost, and inside unsubscribe() or close(). Throws IllegalStateException outside the listener.
  [[nodiscard]] RevocationToken extendRevocation();

  /// Like commitSync(), but passes the result to `callback`. std::nullopt commits all records returned by poll().
  void commitWithRetries(std::optional<OffsetMap> offsets, DoneCallback callback, std::optional<Timeout> timeout = {}) {
    throwIfError(backend_->commitWithRetries(std::move(offsets), timeout, std::move(callback)));
  }

  /// These work like the lookups without "Async", but pass the result to `callback`.
  void committedAsync(const TopicPartitions& partitions, LookupCallback<OffsetAndMetadata> callback,
                      std::optional<Timeout> timeout = {}) {
    throwIfError(backend_->committedAsync(partitions, timeout, std::move(callback)));
  }
  void beginningOffsetsAsync(const TopicPartitions& partitions, LookupCallback<std::int64_t> callback,
                             std::optional<Timeout> timeout = {}) {
    throwIfError(backend_->beginningOffsetsAsync(partitions, timeout, std::move(callback)));
  }
  void endOffsetsAsync(const TopicPartitions& partitions, LookupCallback<std::int64_t> callback,
                       std::optional<Timeout> timeout = {}) {
    throwIfError(backend_->endOffsetsAsync(partitions, timeout, std::move(callback)));
  }
  void offsetsForTimesAsync(const Offsets& times, LookupCallback<std::optional<OffsetAndTimestamp>> callback,
                            std::optional<Timeout> timeout = {}) {
    throwIfError(backend_->offsetsForTimesAsync(times, timeout, std::move(callback)));
  }

  /// Starts to close the consumer. Keep polling: poll() performs the steps of close(), and returns no more records. The
  /// last poll() calls `callback`, which must not destroy the consumer. If it is already closed, this call does.
  void closeAsync(DoneCallback callback, const CloseOptions& options = {}) {
    throwIfError(backend_->closeAsync(options, std::move(callback)));
  }

 private:
  friend class detail::TransformLoop;
  friend struct detail::LoopAccess;

  template <class Record>
  [[nodiscard]] static OffsetMap offsetAfter(const Record& record) {
    return {{record.topicPartition(), {.offset = record.offset + 1, .leaderEpoch = record.leaderEpoch}}};
  }
  void installInterceptors(std::vector<std::shared_ptr<ConsumerInterceptor<K, V>>> interceptors, const Config& config);
  [[nodiscard]] ConsumerRecords<K, V> pollWith(Millis timeout, const detail::PollOptions& options);
  [[nodiscard]] ConsumerRecords<K, V> pollAndDeserialize(Millis timeout, detail::PollOptions options);

  detail::Deserializers<K, V> deserializers_;
  std::shared_ptr<detail::ConsumerInterceptors<K, V>> interceptors_;  ///< null if there are none
  detail::Owned<detail::ConsumerBackend>
      backend_;  ///< destroyed first, because its last listener may call the consumer
};

// Implementation details follow.

template <class K, class V>
Consumer<K, V>::Consumer(const Config& config) : Consumer(config, {}) {
  static_assert(detail::Decodable<K>,
                "the key type needs a keyDeserializer, or a klamm::Codec with static T decode(std::string_view)");
  static_assert(detail::Decodable<V>,
                "the value type needs a valueDeserializer, or a klamm::Codec with static T decode(std::string_view)");
}

template <class K, class V>
Consumer<K, V>::Consumer(const Config& config, ConsumerOptions<K, V> options)
    : deserializers_{std::move(options.keyDeserializer), std::move(options.valueDeserializer)} {
  deserializers_.require();
  backend_ = detail::Owned(valueOrThrow(detail::makeConsumerBackend(config, std::move(options.assignors))));
  installInterceptors(std::move(options.interceptors), config);
}

template <class K, class V>
Consumer<K, V>::Consumer(std::unique_ptr<detail::ConsumerBackend> backend, ConsumerOptions<K, V> options)
    : deserializers_{std::move(options.keyDeserializer), std::move(options.valueDeserializer)},
      backend_(std::move(backend)) {
  deserializers_.require();
  if (!options.assignors.empty()) throwError({ErrorCode::IllegalArgument, "a given backend cannot take assignors"});
  installInterceptors(std::move(options.interceptors), {});
}

template <class K, class V>
Consumer<K, V>& Consumer<K, V>::operator=(Consumer&& other) noexcept {
  if (this == &other) return *this;
  backend_ = std::move(other.backend_);
  deserializers_ = std::move(other.deserializers_);
  interceptors_ = std::move(other.interceptors_);
  return *this;
}

template <class K, class V>
void Consumer<K, V>::subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener) {
  throwIfError(backend_->subscribe(std::move(topics), std::move(listener)));
}

template <class K, class V>
template <class>
void Consumer<K, V>::subscribe(std::vector<std::string> topics, RebalanceCallbacks callbacks) {
  subscribe(std::move(topics), std::make_shared<detail::CallbackListener>(std::move(callbacks)));
}

template <class K, class V>
template <class>
void Consumer<K, V>::subscribePattern(std::string regex, RebalanceCallbacks callbacks) {
  subscribePattern(std::move(regex), std::make_shared<detail::CallbackListener>(std::move(callbacks)));
}

template <class K, class V>
void Consumer<K, V>::subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener) {
  throwIfError(backend_->subscribePattern(std::move(regex), std::move(listener)));
}

template <class K, class V>
template <std::same_as<SubscriptionPattern> Pattern>
void Consumer<K, V>::subscribe(Pattern pattern, std::shared_ptr<RebalanceListener> listener) {
  throwIfError(backend_->subscribeOnBroker(std::move(pattern), std::move(listener)));
}

template <class K, class V>
template <std::same_as<SubscriptionPattern> Pattern>
void Consumer<K, V>::subscribe(Pattern pattern, RebalanceCallbacks callbacks) {
  subscribe(std::move(pattern), std::make_shared<detail::CallbackListener>(std::move(callbacks)));
}

template <class K, class V>
void Consumer<K, V>::unsubscribe() {
  throwIfError(backend_->unsubscribe());
}

template <class K, class V>
void Consumer<K, V>::assign(TopicPartitions partitions) {
  throwIfError(backend_->assign(std::move(partitions)));
}

template <class K, class V>
template <std::same_as<PartitionInfo> Info>
void Consumer<K, V>::assign(const std::vector<Info>& partitions) {
  TopicPartitions names;
  for (const Info& info : partitions) names.push_back({info.topic, info.partition});
  assign(std::move(names));
}

template <class K, class V>
TopicPartitions Consumer<K, V>::assignment() const {
  return valueOrThrow(backend_->assignment());
}

template <class K, class V>
std::vector<std::string> Consumer<K, V>::subscription() const {
  return valueOrThrow(backend_->subscription());
}

template <class K, class V>
ConsumerRecords<K, V> Consumer<K, V>::pollWith(Millis timeout, const detail::PollOptions& options) {
  if constexpr (detail::PlainBytes<K> && detail::PlainBytes<V>) {
    if (!deserializers_.key && !deserializers_.value && !interceptors_) [[likely]] {
      detail::SharedResult result;
      throwIfError(backend_->poll(timeout, result, options));
      return ConsumerRecords<K, V>(std::move(result));
    }
  }
  return pollAndDeserialize(timeout, options);
}

template <class K, class V>
ConsumerRecords<K, V> Consumer<K, V>::pollAndDeserialize(Millis timeout, detail::PollOptions options) {
  detail::SharedResult result;
  detail::TypedDecoder<K, V> decoder(deserializers_);
  options.decoder = &decoder;
  const Status polled = backend_->poll(timeout, result, options);
  if (!polled && polled.error().code() == ErrorCode::SerializationFailed) decoder.rethrowFailure();
  throwIfError(polled);
  auto records = decoder.take(result ? result->fetched.count : 0);
  if (interceptors_ && !records.empty()) interceptors_->onConsume(*result.get(), records);
  return {std::move(result), std::move(records)};
}

template <class K, class V>
void Consumer<K, V>::commitSync(const WaitLimit& limit) {
  throwIfError(backend_->commitSync(std::nullopt, limit));
}

template <class K, class V>
void Consumer<K, V>::commitSync(OffsetMap offsets, const WaitLimit& limit) {
  throwIfError(backend_->commitSync(std::move(offsets), limit));
}

template <class K, class V>
void Consumer<K, V>::commitAsync(CommitCallback callback) {
  throwIfError(backend_->commitAsync(std::nullopt, std::move(callback)));
}

template <class K, class V>
void Consumer<K, V>::commitAsync(OffsetMap offsets, CommitCallback callback) {
  throwIfError(backend_->commitAsync(std::move(offsets), std::move(callback)));
}

template <class K, class V>
void Consumer<K, V>::seek(const TopicPartition& partition, std::int64_t offset) {
  throwIfError(backend_->seek(partition, {.offset = offset}));
}

template <class K, class V>
void Consumer<K, V>::seek(const TopicPartition& partition, OffsetAndMetadata to) {
  throwIfError(backend_->seek(partition, std::move(to)));
}

template <class K, class V>
template <std::convertible_to<std::optional<OffsetAndTimestamp>> Found>
void Consumer<K, V>::seek(const TopicPartition& partition, const Found& found) {
  if (const std::optional<OffsetAndTimestamp> first = found)
    seek(partition, {.offset = first->offset, .leaderEpoch = first->leaderEpoch});
  else
    seekToEnd({partition});
}

template <class K, class V>
void Consumer<K, V>::seek(const std::map<TopicPartition, std::optional<OffsetAndTimestamp>>& found) {
  for (const auto& [partition, first] : found) seek(partition, first);
}

template <class K, class V>
void Consumer<K, V>::seekToBeginning(const TopicPartitions& partitions) {
  throwIfError(backend_->seekToBeginning(partitions));
}

template <class K, class V>
void Consumer<K, V>::seekToEnd(const TopicPartitions& partitions) {
  throwIfError(backend_->seekToEnd(partitions));
}

template <class K, class V>
std::int64_t Consumer<K, V>::position(const TopicPartition& partition, const WaitLimit& limit) {
  return valueOrThrow(backend_->position(partition, limit));
}

template <class K, class V>
OffsetMap Consumer<K, V>::committed(const TopicPartitions& partitions, const WaitLimit& limit) {
  return valueOrThrow(backend_->committed(partitions, limit));
}

template <class K, class V>
auto Consumer<K, V>::beginningOffsets(const TopicPartitions& partitions, const WaitLimit& limit) -> Offsets {
  return valueOrThrow(backend_->beginningOffsets(partitions, limit));
}

template <class K, class V>
auto Consumer<K, V>::endOffsets(const TopicPartitions& partitions, const WaitLimit& limit) -> Offsets {
  return valueOrThrow(backend_->endOffsets(partitions, limit));
}

template <class K, class V>
std::map<TopicPartition, std::optional<OffsetAndTimestamp>> Consumer<K, V>::offsetsForTimes(const Offsets& times,
                                                                                            const WaitLimit& limit) {
  return valueOrThrow(backend_->offsetsForTimes(times, limit));
}

template <class K, class V>
std::vector<PartitionInfo> Consumer<K, V>::partitionsFor(const std::string& topic, const WaitLimit& limit) {
  return valueOrThrow(backend_->partitionsFor(topic, limit));
}

template <class K, class V>
std::map<std::string, std::vector<PartitionInfo>> Consumer<K, V>::listTopics(const WaitLimit& limit) {
  return valueOrThrow(backend_->listTopics(limit));
}

template <class K, class V>
void Consumer<K, V>::pause(const TopicPartitions& partitions) {
  throwIfError(backend_->pause(partitions));
}

template <class K, class V>
void Consumer<K, V>::resume(const TopicPartitions& partitions) {
  throwIfError(backend_->resume(partitions));
}

template <class K, class V>
TopicPartitions Consumer<K, V>::paused() const {
  return valueOrThrow(backend_->paused());
}

template <class K, class V>
std::optional<std::int64_t> Consumer<K, V>::currentLag(const TopicPartition& partition) const {
  return valueOrThrow(backend_->currentLag(partition));
}

template <class K, class V>
ConsumerGroupMetadata Consumer<K, V>::groupMetadata() const {
  return valueOrThrow(backend_->groupMetadata());
}

template <class K, class V>
Metrics Consumer<K, V>::metrics() const {
  return valueOrThrow(backend_->metrics());
}

template <class K, class V>
void Consumer<K, V>::enforceRebalance(std::string reason) {
  throwIfError(backend_->enforceRebalance(std::move(reason)));
}

template <class K, class V>
void Consumer<K, V>::wakeup() noexcept {
  if (backend_) backend_->wakeup();
}

template <class K, class V>
void Consumer<K, V>::close(Timeout timeout) {
  close(CloseOptions{.timeout = timeout});
}

template <class K, class V>
template <class>
void Consumer<K, V>::close(const CloseOptions& options) {
  if (backend_) throwIfError(backend_->close(options));
}

template <class K, class V>
int Consumer<K, V>::readyDescriptor() {
  return valueOrThrow(backend_->readyDescriptor());
}

template <class K, class V>
RevocationToken Consumer<K, V>::extendRevocation() {
  return valueOrThrow(backend_->extendRevocation());
}

template <class K, class V>
void Consumer<K, V>::installInterceptors(std::vector<std::shared_ptr<ConsumerInterceptor<K, V>>> interceptors,
                                         const Config& config) {
  if (interceptors.empty()) return;
  interceptors_ = std::make_shared<detail::ConsumerInterceptors<K, V>>(std::move(interceptors), config);
  backend_->setObserver(interceptors_);
}

}  // namespace klamm
