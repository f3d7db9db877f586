#pragma once
// A compacted topic as a map in memory.

#include <klamm/detail/cxx23.h>

#include <klamm/config.h>
#include <klamm/detail/owned.h>
#include <klamm/detail/record_decoding.h>
#include <klamm/detail/table_backend.h>
#include <klamm/exceptions.h>
#include <klamm/header_list.h>
#include <klamm/health.h>
#include <klamm/metrics.h>
#include <klamm/serializer.h>
#include <klamm/timeout.h>

#include <cstddef>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace klamm {

/// The options of a Table. A built-in type or one with a Codec needs no serializer or deserializer. The table calls
/// them on the threads that read it, so they must be thread-safe. Threading: value type.
template <class K, class V>
struct TableOptions {
  std::shared_ptr<Serializer<K>> keySerializer = {};      ///< for get(); it must give the same bytes as the producer's
  std::shared_ptr<Deserializer<K>> keyDeserializer = {};  ///< for snapshot()
  std::shared_ptr<Deserializer<V>> valueDeserializer = {};
  /// If the table has not caught up for this long, as in an outage, it loads the topic again. Compaction may have
  /// removed tombstones that it has not seen. Keep this below half of the topic's delete.retention.ms.
  Millis reloadAfter = detail::kDefaultReloadAfter;
};

/// Holds the latest value of each key of a topic, and follows the topic on its own thread. Like a GlobalKTable of Kafka
/// Streams, it has all partitions.
///
///     klamm::Table<std::string, double> prices(config, "prices");
///     prices.waitUntilCaughtUp(30s);
///     if (const std::optional<double> price = prices.get("tea")) charge(*price);
///
/// A record with a null value removes its key, and one with a null key is skipped. Keys are compared as bytes, as in
/// compaction. If a key occurs in several partitions, the later timestamp wins. The table stores records as bytes and
/// deserializes them on each read, so a bad record fails only the reads that include it.
///
/// It takes a consumer's configuration, but ignores the keys for groups and commits. It always reads from the
/// beginning with read_committed, and never creates the topic.
///
/// Reads never see a table that is partly loaded: they throw IllegalStateException until it has caught up once. They
/// return the last known values while the cluster is unreachable, and while the table loads a log that was truncated
/// or replaced. If it finds the topic missing, or its consumer fails as with TopicAuthorizationException, they throw
/// that error until it has caught up again. After close() and in a forked child, they throw IllegalStateException.
///
/// Threading: thread-safe.
template <class K, class V>
class Table {
  static_assert(!detail::WireView<K> && !detail::WireView<V>, "a table returns copies: use std::string or Bytes");

 public:
  /// Starts to load the topic, without waiting for a broker. Throws ConfigException if an argument is invalid.
  Table(const Config& config, std::string topic, TableOptions<K, V> options = {});

  /// Blocks until the table has all records that were acknowledged before this call. That includes waiting for the
  /// open transactions among them, and for a topic that does not exist yet. The default timeout is
  /// default.api.timeout.ms.
  ///
  /// Throws TimeoutException with the cause, WakeupException after a stop request, and the errors of Consumer::poll(),
  /// such as TopicAuthorizationException. The table keeps trying after each of them.
  void waitUntilCaughtUp(std::optional<Timeout> timeout = {}, const std::stop_token& stop = {}) {
    throwIfError(backend_->waitUntilCaughtUp(timeout, stop));
  }
  /// Returns true if reads work. Like them, it waits for no broker.
  [[nodiscard]] bool isReady() const { return backend_->checkReadable().has_value(); }

  /// Returns a key's value, or std::nullopt if the table does not have the key. If the value cannot be deserialized,
  /// throws a SerializationException that names the record. A schema registry's exceptions keep their types.
  [[nodiscard]] std::optional<V> get(K key) const;
  /// Returns the number of keys.
  [[nodiscard]] std::size_t size() const { return valueOrThrow(backend_->size()); }
  /// Returns all keys and values as of one moment, in no particular order. Throws as get() does.
  [[nodiscard]] std::vector<std::pair<K, V>> snapshot() const;

  /// Returns the metrics of the table's consumer.
  [[nodiscard]] Metrics metrics() const { return valueOrThrow(backend_->metrics()); }
  /// Says whether reads work and the table follows its topic, like Consumer::health(). A table that has not caught up
  /// for a minute, or for reloadAfter if that is less, is unhealthy. Waits for no broker.
  [[nodiscard]] Health health() const { return backend_->health(); }
  /// Stops following, ends the waits and frees the records. Waits for a broker for at most 1 s. The destructor calls
  /// it.
  void close() {
    if (backend_) backend_->close();
  }

 private:
  template <class T>
  [[nodiscard]] T decode(Deserializer<T>* deserializer, const detail::TableRow& row, SerializationRole role) const;

  TableOptions<K, V> options_;
  detail::Owned<detail::TableBackend> backend_;
};

// Implementation details follow.

template <class K, class V>
Table<K, V>::Table(const Config& config, std::string topic, TableOptions<K, V> options) : options_(std::move(options)) {
  detail::Deserializers<K, V>{options_.keyDeserializer, options_.valueDeserializer}.require();
  if (!detail::Encodable<K> && !options_.keySerializer)
    throwError({ErrorCode::InvalidClientConfig, "the key type needs a klamm::Codec or a keySerializer"});
  backend_ = detail::Owned(valueOrThrow(detail::makeTableBackend(config, std::move(topic), options_.reloadAfter)));
}

template <class K, class V>
std::optional<V> Table<K, V>::get(K key) const {
  const std::optional<K> given(std::move(key));
  HeaderList headers;
  Bytes scratch;
  const SerializationContext context{backend_->topic(), SerializationRole::Key, headers};
  const BytesView bytes =
      detail::serialize(options_.keySerializer.get(), context, given, scratch).value_or(BytesView());
  const detail::SharedRow row = valueOrThrow(backend_->find(bytes));
  if (!row) return std::nullopt;
  return decode(options_.valueDeserializer.get(), *row, SerializationRole::Value);
}

template <class K, class V>
std::vector<std::pair<K, V>> Table<K, V>::snapshot() const {
  const std::vector<detail::SharedRow> rows = valueOrThrow(backend_->rows());
  std::vector<std::pair<K, V>> entries;
  entries.reserve(rows.size());
  for (const detail::SharedRow& row : rows) {
    K key = decode(options_.keyDeserializer.get(), *row, SerializationRole::Key);
    entries.emplace_back(std::move(key), decode(options_.valueDeserializer.get(), *row, SerializationRole::Value));
  }
  return entries;
}

template <class K, class V>
template <class T>
T Table<K, V>::decode(Deserializer<T>* deserializer, const detail::TableRow& row, SerializationRole role) const {
  const detail::RawRecord raw = detail::decodeRecord(row.run, row.run.first);
  const bool isKey = role == SerializationRole::Key;
  const BytesView bytes(isKey ? raw.key : raw.value, static_cast<std::size_t>(isKey ? raw.keySize : raw.valueSize));
  try {
    return detail::deserialize(deserializer, {backend_->topic(), role, detail::headersOf(raw)}, bytes);
  } catch (const std::bad_alloc&) {
    throw;
  } catch (const std::exception& thrown) {
    const auto* known = dynamic_cast<const KafkaException*>(&thrown);
    if (known != nullptr && known->error().code() != ErrorCode::SerializationFailed) throw;
    std::string text = isKey ? "cannot deserialize the key of " : "cannot deserialize the value of ";
    text += TopicPartition{backend_->topic(), row.partition}.toString() + " at offset " + std::to_string(raw.offset);
    text.append(": ").append(known != nullptr ? known->error().context() : thrown.what());
    std::throw_with_nested(SerializationException({ErrorCode::SerializationFailed, std::move(text)}));
  }
}

}  // namespace klamm
