#pragma once
// Turns fetched runs into typed records: inside poll() if that can fail, and otherwise on access.

#include <klamm/consumer_record.h>
#include <klamm/detail/fetched_records.h>
#include <klamm/serializer.h>

#include <cstddef>
#include <cstdint>
#include <exception>
#include <iterator>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::detail {

/// Types whose decoding cannot fail, and may therefore wait until the application looks at the record.
template <class T>
concept LazilyDecodable = WireBytes<T> && !HasDecoder<T>;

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

/// A forward iterator over records of text or bytes, which it returns by value. It decodes each from the fetched data,
/// or copies it if a deserializer or an interceptor has already run. Threading: one thread.
template <class K, class V>
class LazyIterator {
 public:
  using iterator_concept = std::forward_iterator_tag;
  using iterator_category = std::input_iterator_tag;
  using value_type = ConsumerRecord<K, V>;
  using difference_type = std::ptrdiff_t;
  using reference = const BorrowedRecord<K, V>;  ///< const, so that `auto&` binds to it
  /// Holds a record for the expression that uses operator->. Threading: one thread.
  struct pointer {
    reference record;
    const value_type* operator->() const noexcept { return &record; }
  };

  LazyIterator() noexcept = default;
  /// Starts at the first record at or after a partition of `data`, which is the record number `index` in the poll.
  LazyIterator(const FetchedRecords& data, std::size_t partition, std::size_t index) noexcept;
  /// Starts at the record number `index` of `decoded`.
  LazyIterator(const value_type* decoded, std::size_t index) noexcept : decoded_(decoded), index_(index) {}

  [[nodiscard]] [[gnu::always_inline]] inline reference operator*() const;
  [[nodiscard]] pointer operator->() const { return {**this}; }
  LazyIterator& operator++() noexcept;
  LazyIterator operator++(int) noexcept;
  bool operator==(const LazyIterator& other) const noexcept { return index_ == other.index_; }

 private:
  [[nodiscard]] [[gnu::noinline]] static value_type copyOf(const value_type& record) { return record; }
  void enterRun() noexcept;

  const value_type* decoded_ = nullptr;
  std::size_t index_ = 0;
  // These point into the vectors of FetchedRecords, so they stay valid if it is moved.
  const PartitionRun* partition_ = nullptr;
  const RecordRun* runs_ = nullptr;
  const RecordMemory::Owner* owners_ = nullptr;
  std::size_t run_ = 0;
  std::size_t runCount_ = 0;
  const std::byte* at_ = nullptr;
  std::int32_t leftInRun_ = 0;
};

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
    } catch (const std::exception& thrown) {
      std::throw_with_nested(RecordDeserializationException(record, role, thrown.what()));
    } catch (...) {
      std::throw_with_nested(RecordDeserializationException(record, role, {}));
    }
  } catch (const KafkaException& thrown) {
    isRecordBad = thrown.error().code() == ErrorCode::SerializationFailed;
    failure_ = std::current_exception();
  }
}

template <class K, class V>
inline LazyIterator<K, V>::LazyIterator(const FetchedRecords& data, std::size_t partition, std::size_t index) noexcept
    : index_(index), runs_(data.runs.data()), owners_(data.owners.data()), runCount_(data.runs.size()) {
  if (partition == data.partitions.size()) return;
  partition_ = &data.partitions[partition];
  run_ = partition_->firstRun;
  enterRun();
}

template <class K, class V>
inline auto LazyIterator<K, V>::operator*() const -> reference {
  if (decoded_ != nullptr) [[unlikely]] {
    // Returning the call's result directly would force every record into memory, with all its unused fields.
    value_type copy = copyOf(decoded_[index_]);
    return {std::move(copy)};
  }
  const RecordRun& run = runs_[run_];
  return plainRecord<K, V>(*partition_->partition, run, decodeRecord(run, at_), owners_[run.owner]);
}

template <class K, class V>
inline auto LazyIterator<K, V>::operator++() noexcept -> LazyIterator& {
  ++index_;
  if (leftInRun_ > 1) [[likely]] {
    --leftInRun_;
    at_ = recordEnd(at_);
  } else {
    ++run_;
    enterRun();
  }
  return *this;
}

template <class K, class V>
inline auto LazyIterator<K, V>::operator++(int) noexcept -> LazyIterator {
  LazyIterator before = *this;
  ++*this;
  return before;
}

template <class K, class V>
inline void LazyIterator<K, V>::enterRun() noexcept {
  if (run_ >= runCount_) return;
  while (run_ >= partition_->firstRun + partition_->runCount) ++partition_;
  at_ = runs_[run_].first;
  leftInRun_ = runs_[run_].count;
}

}  // namespace klamm::detail
