#pragma once
// Handles many records at once, with retries, dead letters and delays.

#include <klamm/detail/cxx23.h>

#include <klamm/attempt.h>
#include <klamm/config.h>
#include <klamm/consumer_record.h>
#include <klamm/detail/owned.h>
#include <klamm/detail/parallel_backend.h>
#include <klamm/detail/record_decoding.h>
#include <klamm/health.h>
#include <klamm/parallel_options.h>
#include <klamm/timeout.h>

#include <exception>
#include <new>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

/// A group member that calls a handler for many records at once, also within one partition.
///
///     klamm::ParallelConsumer<std::string, Order> orders(config, {.deadLetterTopic = "orders.dlq"});
///     orders.run({"orders"}, [&](const auto& record) { charge(*record.value); });  // throw to retry
///
/// Delivery is at least once. A record is finished when its handler has returned, or when a retry or dead-letter topic
/// has acknowledged it. Each partition's lowest unfinished offset is committed. After a crash, a stop or a rebalance,
/// the records from that offset on are handled again in order, including those that had finished.
///
/// When a reset chooses a partition's position, that offset is committed before the partition is read. No handler
/// starts while the member's session may have expired, because another member may then have its partitions.
///
/// The configuration needs group.id. Offsets are committed every auto.commit.interval.ms, which defaults to 1 s here.
/// A slow handler does not count towards max.poll.interval.ms, and max.poll.records defaults to 10,000. Producer keys
/// apply to retries and dead letters.
///
/// Threading: thread-safe. Do not destroy or move the consumer while a call is running.
template <class K, class V>
class ParallelConsumer {
 public:
  using Record = ConsumerRecord<K, V>;

  /// Creates a consumer without waiting for a broker. Throws ConfigException if the configuration or an option is
  /// invalid, which includes enable.auto.commit=true.
  explicit ParallelConsumer(const Config& config) : ParallelConsumer(config, {}) {}
  ParallelConsumer(const Config& config, ParallelOptions<K, V> options);

  /// Joins the group and handles records. Creates any missing retry and dead-letter topics once their source exists.
  /// Blocks until stop() is called or `stop` is requested, and the consumer has left its group. Call it only once.
  ///
  /// `handler` takes `const Record&`, and optionally `Attempt&`. Several threads call it at once. It returns to finish
  /// the record, and throws to have it retried. A record from a retry topic has its original topic, partition, offset
  /// and timestamp. A record that cannot be deserialized is rejected, unless the deserializer throws
  /// RetriableException. A schema registry's failure never moves a record to another topic: after
  /// RegistryUnavailableException the record is retried without a limit, and RegistryAccessException ends the run.
  /// So does SchemaMismatchException.
  ///
  /// Throws RecordProcessingException if a failed record has nowhere to go, and the exceptions of Consumer::poll() and
  /// Admin::createTopics(). It first stops as stop() does. Unreachable brokers are retried without a limit, except
  /// that max.block.ms and delivery.timeout.ms limit the send of a failed record.
  template <class Handler>
  void run(const std::vector<std::string>& topics, const Handler& handler, std::stop_token stop = {});

  /// Like run(), but `handler` takes `std::span<const Record>`, and optionally `Attempt&`.
  ///
  /// A batch may have records of several partitions and topics, and many of one key. Each partition's records are in
  /// the order of their offsets. Batches that run at the same time share no key, unless the ordering is None.
  ///
  /// A batch succeeds or fails as a whole. A failed one is retried, and after its last attempt it is halved. The halves
  /// run one after another, and each that fails is halved again at once. A single record that fails then gets its own
  /// attempts, and only such a record goes to a retry or dead-letter topic. A batch is abandoned if any of its
  /// partitions is.
  template <class Handler>
  void runBatches(const std::vector<std::string>& topics, BatchLimits limits, const Handler& handler,
                  std::stop_token stop = {});

  /// Starts no further handler until resume(). The running ones go on, and the consumer commits and stays in its
  /// group. It fetches until its buffer is full. Both may be called from a handler, and before run().
  void pause() { backend_->setPaused(true); }
  void resume() { backend_->setPaused(false); }

  /// Makes run() end, and returns without waiting. Safe to call from a handler or a signal handler, and before run().
  ///
  /// No further handler starts. run() waits up to `timeout` for those that are running, by default `drainTimeout`, and
  /// then abandons them (see Attempt::stopToken). It takes up to 5 s more to commit and to leave the group. It returns
  /// only when all handlers have returned, because they may use your variables. A second call can shorten the timeout.
  /// A deserializer's wait for a schema registry ends at once, and its record stays unfinished.
  void stop(std::optional<Timeout> timeout = {});

  /// Returns the group "parallel-consumer-metrics": records-in-flight, records-buffered, records-waiting (for a retry
  /// or a delay), buffered-bytes, assigned-partitions, paused-partitions, records-processed-total, retries-total (in
  /// memory), retry-topic-records-total, dead-letters-total, records-abandoned-total and discarded-bytes-total (of
  /// batches that had no room or were stuck, and are fetched again). Consumer::metrics() follow, and
  /// Producer::metrics() if there are retry or dead-letter topics. The lag does not include records-buffered.
  [[nodiscard]] Metrics metrics() const { return backend_->metrics(); }

  /// Says whether the consumer can do its work, like Consumer::health(). An outage of the handlers is a problem too,
  /// and so is a handler that has held back its partition for a minute. pause() is none. Never blocks.
  [[nodiscard]] Health health() const { return backend_->health(); }

 private:
  using Raw = detail::ParallelBackend::Record;

  /// Runs the backend. `convert` makes the handler's first argument from the raw records.
  template <class Argument, class Convert, class Handler>
  void runWith(const std::vector<std::string>& topics, BatchLimits limits, const Convert& convert,
               const Handler& handler, std::stop_token stop);
  [[nodiscard]] Record deserialize(const Raw& raw, Attempt& attempt) const;
  template <class T>
  [[nodiscard]] static std::optional<T> field(Deserializer<T>* deserializer, const Raw& raw, SerializationRole role,
                                              Attempt& attempt);

  detail::Deserializers<K, V> deserializers_;
  detail::Owned<detail::ParallelBackend> backend_;
};

// Implementation details follow.

template <class K, class V>
ParallelConsumer<K, V>::ParallelConsumer(const Config& config, ParallelOptions<K, V> options)
    : deserializers_{std::move(options.keyDeserializer), std::move(options.valueDeserializer)} {
  if (!detail::Decodable<K> && !deserializers_.key)
    throwError({ErrorCode::InvalidClientConfig, "the key type needs a klamm::Codec or a keyDeserializer"});
  if (!detail::Decodable<V> && !deserializers_.value)
    throwError({ErrorCode::InvalidClientConfig, "the value type needs a klamm::Codec or a valueDeserializer"});
  detail::ParallelBackend::Options untyped{.ordering = options.ordering,
                                           .concurrency = options.concurrency,
                                           .threads = options.threads,
                                           .maxBufferedBytes = options.maxBufferedBytes,
                                           .maxUncommittedRecords = options.maxUncommittedRecords,
                                           .retry = options.retry,
                                           .retryTopics = std::move(options.retryTopics),
                                           .deadLetterTopic = std::move(options.deadLetterTopic),
                                           .springHeaders = options.springHeaders,
                                           .delay = options.delay,
                                           .topicDelays = std::move(options.topicDelays),
                                           .drainTimeout = options.drainTimeout,
                                           .sessionTimeout = options.sessionTimeout};
  backend_ = detail::Owned(valueOrThrow(detail::makeParallelBackend(config, std::move(untyped))));
}

template <class K, class V>
template <class Handler>
void ParallelConsumer<K, V>::run(const std::vector<std::string>& topics, const Handler& handler, std::stop_token stop) {
  static_assert(std::is_invocable_v<const Handler&, const Record&, Attempt&> ||
                    std::is_invocable_v<const Handler&, const Record&>,
                "the handler must take (const Record&) or (const Record&, klamm::Attempt&), and must not be mutable");
  const auto convert = [this](std::span<const Raw> raws, Attempt& attempt) {
    return deserialize(raws.front(), attempt);
  };
  runWith<const Record&>(topics, detail::ParallelBackend::kSingleRecords, convert, handler, std::move(stop));
}

template <class K, class V>
template <class Handler>
void ParallelConsumer<K, V>::runBatches(const std::vector<std::string>& topics, BatchLimits limits,
                                        const Handler& handler, std::stop_token stop) {
  using Records = std::span<const Record>;
  static_assert(std::is_invocable_v<const Handler&, Records, Attempt&> || std::is_invocable_v<const Handler&, Records>,
                "the handler must take (std::span<const Record>) and optionally a klamm::Attempt&, and must not be "
                "mutable");
  const auto convert = [this](std::span<const Raw> raws, Attempt& attempt) {
    std::vector<Record> records;
    records.reserve(raws.size());
    for (const Raw& raw : raws) records.push_back(deserialize(raw, attempt));
    return records;
  };
  runWith<Records>(topics, limits, convert, handler, std::move(stop));
}

template <class K, class V>
template <class Argument, class Convert, class Handler>
void ParallelConsumer<K, V>::runWith(const std::vector<std::string>& topics, BatchLimits limits, const Convert& convert,
                                     const Handler& handler, std::stop_token stop) {
  const auto handle = [&](std::span<const Raw> raws, Attempt& attempt) {
    const auto converted = convert(raws, attempt);
    if constexpr (std::is_invocable_v<const Handler&, Argument, Attempt&>)
      return handler(Argument(converted), attempt);
    else
      return handler(Argument(converted));
  };
  static_assert(std::is_void_v<std::invoke_result_t<decltype(handle), std::span<const Raw>, Attempt&>>,
                "the handler must return nothing: throw to report a failure, or call defer() to finish later");
  const std::stop_callback onStop(std::move(stop), [this] { this->stop(); });
  if (const std::exception_ptr failure = backend_->run(topics, limits, handle)) std::rethrow_exception(failure);
}

template <class K, class V>
void ParallelConsumer<K, V>::stop(std::optional<Timeout> timeout) {
  if (backend_) backend_->stop(timeout);
}

template <class K, class V>
auto ParallelConsumer<K, V>::deserialize(const Raw& raw, Attempt& attempt) const -> Record {
  std::optional<K> key = field(deserializers_.key.get(), raw, SerializationRole::Key, attempt);
  std::optional<V> value = field(deserializers_.value.get(), raw, SerializationRole::Value, attempt);
  return {.topic = raw.topic,
          .partition = raw.partition,
          .offset = raw.offset,
          .timestamp = raw.timestamp,
          .timestampType = raw.timestampType,
          .serializedKeySize = raw.serializedKeySize,
          .serializedValueSize = raw.serializedValueSize,
          .key = std::move(key),
          .value = std::move(value),
          .headers = raw.headers,
          .leaderEpoch = raw.leaderEpoch,
          .source = {raw.source.key, raw.source.value, detail::RecordMemory(&raw.source.memory.owner())}};
}

template <class K, class V>
template <class T>
std::optional<T> ParallelConsumer<K, V>::field(Deserializer<T>* deserializer, const Raw& raw, SerializationRole role,
                                               Attempt& attempt) {
  const bool isKey = role == SerializationRole::Key;
  const std::optional<BytesView>& bytes = isKey ? raw.key : raw.value;
  if (!bytes) return std::nullopt;
  const char* const failure = isKey ? "cannot deserialize the key" : "cannot deserialize the value";
  try {
    const DeserializationContext context{.topic = raw.topic, .role = role, .headers = raw.headers, .caller = &attempt};
    return std::optional<T>(std::in_place, detail::deserialize(deserializer, context, *bytes));
  } catch (const std::bad_alloc&) {
    throw;  // the record may be good
  } catch (const RetriableException&) {
    throw;
  } catch (const RegistryAccessException&) {
    throw;
  } catch (const SchemaMismatchException&) {
    throw;
  } catch (const WakeupException&) {
    throwError({ErrorCode::RegistryUnavailable, "the deserializer was interrupted"});  // uses up no attempt
  } catch (const std::exception& thrown) {
    attempt.reject(std::string(failure).append(": ").append(thrown.what()));
    throw;
  } catch (...) {
    attempt.reject(failure);
    throw;
  }
}

}  // namespace klamm
