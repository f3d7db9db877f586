#pragma once
// A consumed record, and the exception for one that cannot be deserialized.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>
#include <klamm/exceptions.h>
#include <klamm/headers.h>
#include <klamm/record.h>
#include <klamm/serializer.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace klamm {

/// The source of a record's timestamp (org.apache.kafka.common.record.TimestampType).
enum class TimestampType : std::int8_t { NoTimestampType = -1, CreateTime = 0, LogAppendTime = 1 };

namespace detail {

/// Keeps the memory of a record alive. The record that an iterator yields only borrows the owner, which costs nothing.
/// Every copy shares it. Threading: value type.
class RecordMemory {
 public:
  using Owner = std::shared_ptr<const void>;

  RecordMemory() noexcept = default;
  explicit RecordMemory(const Owner* borrowed) noexcept : borrowed_(borrowed) {}
  RecordMemory(const RecordMemory& other) noexcept : owner_(other.owner()) {}
  RecordMemory& operator=(const RecordMemory& other) noexcept;
  ~RecordMemory() = default;

  void borrow(const Owner* owner) noexcept { borrowed_ = owner; }
  [[nodiscard]] const Owner& owner() const noexcept { return borrowed_ != nullptr ? *borrowed_ : owner_; }

 private:
  const Owner* borrowed_ = nullptr;
  Owner owner_;
};

/// Where a record's key and value lie in the fetched data. Threading: value type.
struct RecordSource {
  const std::byte* key = nullptr;
  const std::byte* value = nullptr;
  RecordMemory memory = {};
};

/// Returns a key or value, which is null if its size is negative.
[[nodiscard]] inline std::optional<BytesView> fieldOf(const std::byte* at, std::int32_t size) noexcept {
  return size < 0 ? std::nullopt : std::optional(BytesView(at, static_cast<std::size_t>(size)));
}

}  // namespace detail

/// A consumed record. Its topic, its headers and any view-typed key or value point into the fetched data. A copy of the
/// record keeps that data in memory, so you can store records for later. To keep only a little of a large fetch, copy
/// the fields that you need. Threading: value type.
template <class K, class V>
struct ConsumerRecord {
  std::string_view topic = {};
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int64_t timestamp = -1;  ///< milliseconds since 1970
  TimestampType timestampType = TimestampType::CreateTime;
  std::int32_t serializedKeySize = -1;    ///< bytes; -1 for null
  std::int32_t serializedValueSize = -1;  ///< bytes; -1 for null
  /// How often a share group has delivered the record, starting at 1. Only a ShareConsumer sets it.
  std::optional<std::int16_t> deliveryCount = {};
  std::optional<K> key = {};
  std::optional<V> value = {};
  HeadersView headers = {};
  std::optional<std::int32_t> leaderEpoch = {};
  detail::RecordSource source = {};  ///< for the library's use

  /// Returns the record's partition, with a copy of the topic's name.
  [[nodiscard]] TopicPartition topicPartition() const { return {std::string(topic), partition}; }
  /// Return the key and the value as they are stored in the topic, or std::nullopt for null.
  [[nodiscard]] std::optional<BytesView> serializedKey() const noexcept;
  [[nodiscard]] std::optional<BytesView> serializedValue() const noexcept;
};

/// Thrown by poll() if a key or value cannot be deserialized. Earlier polls have returned all records before it. The
/// position stays at the record, so the next poll() tries it again. Seek past it to continue:
///
///     catch (const klamm::RecordDeserializationException& e) { consumer.seek(e.topicPartition(), e.offset() + 1); }
///
/// A ShareConsumer releases the record instead, and continues with the next one.
/// The deserializer's exception is nested in this one (see std::rethrow_if_nested). Threading: value type.
class KLAMM_EXPORT RecordDeserializationException : public SerializationException {
 public:
  using Record = ConsumerRecord<BytesView, BytesView>;

  RecordDeserializationException(const Record& record, SerializationRole origin, std::string_view reason);

  [[nodiscard]] const TopicPartition& topicPartition() const noexcept { return partition_; }
  [[nodiscard]] std::int64_t offset() const noexcept { return record_.offset; }
  [[nodiscard]] std::int64_t timestamp() const noexcept { return record_.timestamp; }
  [[nodiscard]] TimestampType timestampType() const noexcept { return record_.timestampType; }
  /// Returns whether the key or the value failed.
  [[nodiscard]] SerializationRole origin() const noexcept { return origin_; }
  /// Return the raw key, value and headers, which are valid as long as this exception.
  [[nodiscard]] std::optional<BytesView> keyBuffer() const noexcept { return record_.key; }
  [[nodiscard]] std::optional<BytesView> valueBuffer() const noexcept { return record_.value; }
  [[nodiscard]] HeadersView headers() const noexcept { return record_.headers; }
  /// Returns the whole raw record, e.g. for Producer::forward().
  [[nodiscard]] const Record& record() const noexcept { return record_; }

 private:
  static Error errorOf(const Record& record, SerializationRole origin, std::string_view reason);

  TopicPartition partition_;
  Record record_;
  SerializationRole origin_;
};

/// The form in which poll() throws RegistryUnavailableException, RegistryAccessException and SchemaMismatchException.
/// The position stays at the record, and it holds up the other partitions too, unless you pause its partition:
///
///     catch (const klamm::AtRecord<klamm::RegistryAccessException>& e) { consumer.pause({e.topicPartition()}); }
///
/// Threading: value type.
template <class Exception>
class KLAMM_EXPORT AtRecord : public Exception {
 public:
  AtRecord(const Exception& cause, TopicPartition partition, std::int64_t offset)
      : Exception(Error(cause.error().code(), "cannot read " + partition.toString() + " at offset " +
                                                  std::to_string(offset) + " yet: " + cause.error().context())),
        partition_(std::move(partition)),
        offset_(offset) {}

  [[nodiscard]] const TopicPartition& topicPartition() const noexcept { return partition_; }
  [[nodiscard]] std::int64_t offset() const noexcept { return offset_; }

 private:
  TopicPartition partition_;
  std::int64_t offset_;
};

// Implementation details follow.

inline detail::RecordMemory& detail::RecordMemory::operator=(const RecordMemory& other) noexcept {
  owner_ = other.owner();
  borrowed_ = nullptr;
  return *this;
}

template <class K, class V>
std::optional<BytesView> ConsumerRecord<K, V>::serializedKey() const noexcept {
  return detail::fieldOf(source.key, source.key == nullptr ? -1 : serializedKeySize);
}

template <class K, class V>
std::optional<BytesView> ConsumerRecord<K, V>::serializedValue() const noexcept {
  return detail::fieldOf(source.value, source.value == nullptr ? -1 : serializedValueSize);
}

inline RecordDeserializationException::RecordDeserializationException(const Record& record, SerializationRole origin,
                                                                      std::string_view reason)
    : SerializationException(errorOf(record, origin, reason)),
      partition_(record.topicPartition()),
      record_(record),
      origin_(origin) {}

inline Error RecordDeserializationException::errorOf(const Record& record, SerializationRole origin,
                                                     std::string_view reason) {
  std::string text =
      origin == SerializationRole::Key ? "cannot deserialize the key of " : "cannot deserialize the value of ";
  text += record.topicPartition().toString();
  text += " at offset " + std::to_string(record.offset);
  constexpr std::string_view kCode = " (SERIALIZATION_FAILED)";  // message() adds it again
  if (reason.ends_with(kCode)) reason.remove_suffix(kCode.size());
  if (!reason.empty()) text.append(": ").append(reason);
  text += record.deliveryCount ? "; the record is released" : "; seek past it to continue";
  return {ErrorCode::SerializationFailed, std::move(text)};
}

}  // namespace klamm
