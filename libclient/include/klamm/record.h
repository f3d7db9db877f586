#pragma once
// Data types shared by the three clients: records, partitions and offsets. std::nullopt always means Kafka's null.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>
#include <klamm/detail/formatters.h>
#include <klamm/header_list.h>
#include <klamm/headers.h>
#include <klamm/optional_text.h>
#include <klamm/optional_timestamp.h>
#include <klamm/topic_name.h>

#include <compare>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace klamm {

/// Identifies a partition. Ordered by topic, then by partition. Threading: value type.
struct TopicPartition {
  std::string topic = {};
  std::int32_t partition = 0;
  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
  /// Returns a name like "orders-3", the form Kafka uses in messages and directory names.
  [[nodiscard]] std::string toString() const { return topic + "-" + std::to_string(partition); }
};

using TopicPartitions = std::vector<TopicPartition>;

/// A committed position: the offset of the next record to read, plus application-defined metadata.
struct OffsetAndMetadata {
  std::int64_t offset = 0;
  std::optional<std::int32_t> leaderEpoch = {};
  std::string metadata = {};
  friend bool operator==(const OffsetAndMetadata&, const OffsetAndMetadata&) = default;
};

using OffsetMap = std::map<TopicPartition, OffsetAndMetadata>;

/// The first record at or after a time. Threading: value type.
struct OffsetAndTimestamp {
  std::int64_t offset = 0;
  std::int64_t timestamp = 0;
  std::optional<std::int32_t> leaderEpoch = {};
  friend bool operator==(const OffsetAndTimestamp&, const OffsetAndTimestamp&) = default;
};

/// A record to send. Use designated initializers to set the fields you need.
///
///     producer.send({.topic = "orders", .key = "k1", .value = "v1"}, callback);
///     producer.send({.topic = "orders", .key = "k1"}, callback);               // value == nullopt: a tombstone
///
/// The key and the value are a std::optional, or for text an OptionalText, which also takes nullptr. Views must stay
/// valid only until send() returns, because send() encodes the record. `timestamp` is a time_point of the system
/// clock, or milliseconds since the Unix epoch. It defaults to the current time.
///
/// A named record does not own a key or value of a view type, and a named array of headers does not own their text. Do
/// not fill them from temporary strings. Threading: value type.
template <class K, class V>
struct ProducerRecord {
  TopicName topic = {};
  std::optional<std::int32_t> partition = {};  ///< absent: the partitioner chooses
  OptionalTimestamp timestamp = {};
  Nullable<K> key = {};
  Nullable<V> value = {};
  HeaderList headers = {};
};

/// Where a sent record was stored (org.apache.kafka.clients.producer.RecordMetadata). A copy owns its data, and so does
/// a future's result. Threading: value type.
struct RecordMetadata {
  TopicName topic = {};
  std::int32_t partition = -1;
  std::int64_t offset = -1;               ///< -1 with acks=0, on error, or for a duplicate whose offset is unknown
  std::int64_t timestamp = -1;            ///< set by the broker if message.timestamp.type=LogAppendTime
  std::int32_t serializedKeySize = -1;    ///< bytes; -1 for null
  std::int32_t serializedValueSize = -1;  ///< bytes; -1 for null
  [[nodiscard]] bool hasOffset() const noexcept { return offset >= 0; }
};

/// These print "orders-3", "[orders-0, orders-1]", "42 (epoch 1)", "{orders-0=42}", "42 at 1700000000000 ms" and
/// "orders-3@42". std::format and fmt print the same, but a map as "{orders-0: 42}". They also print a Header,
/// a Node and a PartitionInfo. If you use fmt 9, include it first.
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const TopicPartition& partition);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const TopicPartitions& partitions);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const OffsetAndMetadata& offset);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const OffsetMap& offsets);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const std::map<TopicPartition, std::int64_t>& offsets);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const OffsetAndTimestamp& found);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const RecordMetadata& sent);

}  // namespace klamm

template <>
struct std::hash<klamm::TopicPartition> {
  std::size_t operator()(const klamm::TopicPartition& tp) const noexcept {
    return std::hash<std::string_view>()(tp.topic) * 31 +
           static_cast<std::size_t>(static_cast<std::uint32_t>(tp.partition));
  }
};
