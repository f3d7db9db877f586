#pragma once
// Turns fetched runs into typed records: inside poll(), except for views, which are built on access.

#include <klamm/consumer_record.h>
#include <klamm/detail/poll_result.h>
#include <klamm/serializer.h>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::detail {

/// Types whose decoding cannot fail, and may therefore wait until the position has moved.
template <class T>
concept PlainBytes = WireBytes<T> && !HasDecoder<T>;

template <class T>
concept WireView = std::same_as<T, std::string_view> || std::same_as<T, BytesView>;

/// Types that own nothing. Only they may be built on access, because a pointer into a temporary string would dangle.
template <class T>
concept LazilyDecodable = PlainBytes<T> && WireView<T>;

/// The record that a LazyIterator yields. It is a separate type so that converting it to a ConsumerRecord is never
/// elided, and always shares the memory. Threading: value type.
template <class K, class V>
struct BorrowedRecord : ConsumerRecord<K, V> {};

[[nodiscard]] inline HeadersView headersOf(const RawRecord& raw) noexcept {
  if (raw.headerCount == 0) return {};
  return {static_cast<std::size_t>(raw.headerCount),
          BytesView(raw.headers, static_cast<std::size_t>(raw.end - raw.headers))};
}

template <class T>
[[nodiscard]] [[gnu::always_inline]] inline std::optional<T> plainField(const std::byte* at, std::int32_t size) {
  if (size < 0) return std::nullopt;
  return builtInValue<T>({at, static_cast<std::size_t>(size)});
}

/// Builds a record. Its key and value are the results of `key()` and `value()`.
template <class K, class V, class Key, class Value>
[[nodiscard]] [[gnu::always_inline]] inline BorrowedRecord<K, V> makeRecord(const TopicPartition& partition,
                                                                            const RecordRun& run, const RawRecord& raw,
                                                                            const RecordMemory::Owner& owner, Key key,
                                                                            Value value) {
  return {{.topic = partition.topic,
           .partition = partition.partition,
           .offset = raw.offset,
           .timestamp = raw.timestamp,
           .timestampType = run.timestampType,
           .serializedKeySize = raw.keySize,
           .serializedValueSize = raw.valueSize,
           .deliveryCount = run.deliveryCount > 0 ? std::optional(run.deliveryCount) : std::nullopt,
           .key = key(),
           .value = value(),
           .headers = headersOf(raw),
           .leaderEpoch = run.leaderEpoch >= 0 ? std::optional(run.leaderEpoch) : std::nullopt,
           .source = {raw.key, raw.value, RecordMemory(&owner)}}};
}

/// Builds a record of text or bytes.
template <class K, class V>
[[nodiscard]] [[gnu::always_inline]] inline BorrowedRecord<K, V> plainRecord(const TopicPartition& partition,
                                                                             const RecordRun& run, const RawRecord& raw,
                                                                             const RecordMemory::Owner& owner) {
  return makeRecord<K, V>(
      partition, run, raw, owner, [&] { return plainField<K>(raw.key, raw.keySize); },
      [&] { return plainField<V>(raw.value, raw.valueSize); });
}

/// A consumer's deserializers. Null selects the type's Codec or the built-in encoding. Threading: value type.
template <class K, class V>
struct Deserializers {
  std::shared_ptr<Deserializer<K>> key = {};
  std::shared_ptr<Deserializer<V>> value = {};

  /// Throws ConfigException if a type cannot be deserialized.
  void require() const {
    if (!Decodable<K> && !key)
      throwError({ErrorCode::InvalidClientConfig, "the key type needs a klamm::Codec or a keyDeserializer"});
    if (!Decodable<V> && !value)
      throwError({ErrorCode::InvalidClientConfig, "the value type needs a klamm::Codec or a valueDeserializer"});
  }
};

/// Collects the typed records of one poll(). Threading: the polling thread.
template <class K, class V>
class TypedDecoder final : public RecordDecoder {
 public:
  explicit TypedDecoder(const Deserializers<K, V>& deserializers) noexcept : deserializers_(deserializers) {}

  [[nodiscard]] std::int32_t decode(const TopicPartition& partition, const RecordRun& run,
                                    const RecordMemory::Owner& owner, std::size_t index) override;
  /// Returns the first `count` records.
  [[nodiscard]] std::vector<ConsumerRecord<K, V>> take(std::size_t count) noexcept;
  /// Throws the exception of the last record that failed, if any.
  void rethrowFailure() const;

 private:
  template <class T>
  static std::optional<T> field(Deserializer<T>* deserializer, const DeserializationContext& context,
                                std::optional<BytesView> bytes);
  /// Stores the exception that poll() throws for the current one.
  void noteFailure(const ConsumerRecord<BytesView, BytesView>& record, SerializationRole role);

  const Deserializers<K, V>& deserializers_;
  std::vector<ConsumerRecord<K, V>> records_;
  std::exception_ptr failure_;
};

/// Fills `result.built` with a std::vector of its records, which are text or bytes. Reuses the strings of an earlier
/// poll, because allocating hundreds at once would double the time for each record.
template <class K, class V>
void buildRecords(PollResult& result);

// Implementation details follow.

template <class K, class V>
std::int32_t TypedDecoder<K, V>::decode(const TopicPartition& partition, const RecordRun& run,
                                        const RecordMemory::Owner& owner, std::size_t index) {
  while (records_.size() > index) records_.pop_back();
  if (records_.empty()) records_.reserve(static_cast<std::size_t>(run.count));
  const std::byte* at = run.first;
  for (std::int32_t decoded = 0; decoded < run.count; ++decoded) {
    const RawRecord raw = decodeRecord(run, at);
    DeserializationContext context{partition.topic, SerializationRole::Key, headersOf(raw), caller};
    try {
      std::optional<K> key = field(deserializers_.key.get(), context, fieldOf(raw.key, raw.keySize));
      context.role = SerializationRole::Value;
      std::optional<V> value = field(deserializers_.value.get(), context, fieldOf(raw.value, raw.valueSize));
      records_.push_back(makeRecord<K, V>(
          partition, run, raw, owner, [&] { return std::move(key); }, [&] { return std::move(value); }));
    } catch (const std::bad_alloc&) {
      throw;  // the record may be good, so the application must not skip it
    } catch (...) {
      noteFailure(plainRecord<BytesView, BytesView>(partition, run, raw, owner), context.role);
      return decoded;
    }
    at = raw.end;
  }
  return run.count;
}

template <class K, class V>
std::vector<ConsumerRecord<K, V>> TypedDecoder<K, V>::take(std::size_t count) noexcept {
  while (records_.size() > count) records_.pop_back();
  return std::move(records_);
}

template <class K, class V>
void TypedDecoder<K, V>::rethrowFailure() const {
  if (failure_) std::rethrow_exception(failure_);
}

template <class K, class V>
template <class T>
std::optional<T> TypedDecoder<K, V>::field(Deserializer<T>* deserializer, const DeserializationContext& context,
                                           std::optional<BytesView> bytes) {
  if (!bytes) return std::nullopt;
  return std::optional<T>(std::in_place, detail::deserialize(deserializer, context, *bytes));
}

template <class K, class V>
void TypedDecoder<K, V>::noteFailure(const ConsumerRecord<BytesView, BytesView>& record, SerializationRole role) {
  try {
    try {
      throw;
    } catch (const WakeupException&) {
      throw;
    } catch (const RegistryUnavailableException& thrown) {
      throw AtRecord(thrown, record.topicPartition(), record.offset);
    } catch (const RegistryAccessException& thrown) {
      throw AtRecord(thrown, record.topicPartition(), record.offset);
    } catch (const SchemaMismatchException& thrown) {
      throw AtRecord(thrown, record.topicPartition(), record.offset);
    } catch (const std::exception& thrown) {
      std::throw_with_nested(RecordDeserializationException(record, role, thrown.what()));
    } catch (...) {
      std::throw_with_nested(RecordDeserializationException(record, role, {}));
    }
  } catch (const KafkaException& thrown) {
    const ErrorCode code = thrown.error().code();
    blamesRecord = code == ErrorCode::SerializationFailed || code == ErrorCode::SchemaMismatch;
    failure_ = std::current_exception();
  }
}

template <class T>
[[gnu::always_inline]] inline void assignField(std::optional<T>& field, const std::byte* at, std::int32_t size) {
  if constexpr (!WireView<T>) {
    // Without the limit, each field would end up with the capacity of the largest that it ever held.
    constexpr std::size_t kSpareBytes = 2048;
    const auto length = static_cast<std::size_t>(size);
    if (field && size >= 0 && field->capacity() <= 2 * length + kSpareBytes) [[likely]] {
      const auto* first = reinterpret_cast<const typename T::value_type*>(at);
      field->assign(first, first + length);
      return;
    }
    field.reset();
  }
  field = plainField<T>(at, size);
}

/// Like makeRecord(), but reuses the memory of the key and the value.
template <class K, class V>
[[gnu::always_inline]] inline void assignRecord(ConsumerRecord<K, V>& record, const TopicPartition& partition,
                                                const RecordRun& run, const RawRecord& raw,
                                                const RecordMemory::Owner& owner) {
  const auto fields = plainRecord<BytesView, BytesView>(partition, run, raw, owner);
  record.topic = fields.topic;
  record.partition = fields.partition;
  record.offset = fields.offset;
  record.timestamp = fields.timestamp;
  record.timestampType = fields.timestampType;
  record.serializedKeySize = fields.serializedKeySize;
  record.serializedValueSize = fields.serializedValueSize;
  record.deliveryCount = fields.deliveryCount;
  record.headers = fields.headers;
  record.leaderEpoch = fields.leaderEpoch;
  record.source.key = raw.key;
  record.source.value = raw.value;
  record.source.memory.borrow(&owner);
  assignField(record.key, raw.key, raw.keySize);
  assignField(record.value, raw.value, raw.valueSize);
}

template <class K, class V>
void buildRecords(PollResult& result) {
  using Records = std::vector<ConsumerRecord<K, V>>;
  const FetchedRecords& fetched = result.fetched;
  // If memory runs out, the application never gets the result, and the next poll must return its records.
  const ResultUse use = result.use.exchange(ResultUse::InTransit, std::memory_order_relaxed);
  // Growing would copy the old records, whose borrowed owners are gone.
  if (!result.built || static_cast<Records*>(result.built.get())->capacity() < fetched.count)
    result.built = std::make_shared<Records>();
  Records& records = *static_cast<Records*>(result.built.get());
  records.resize(fetched.count);

  ConsumerRecord<K, V>* record = records.data();
  for (const PartitionRun& partition : fetched.partitions) {
    for (const RecordRun& run : std::span(fetched.runs).subspan(partition.firstRun, partition.runCount)) {
      const std::byte* at = run.first;
      for (std::int32_t left = run.count; left > 0; --left, ++record) {
        const RawRecord raw = decodeRecord(run, at);
        assignRecord(*record, *partition.partition, run, raw, fetched.owners[run.owner]);
        at = raw.end;
      }
    }
  }
  result.use.store(use, std::memory_order_relaxed);
}

}  // namespace klamm::detail
