#pragma once
// The headers of retry and dead-letter records.
//
//     dead letter (KIP-1191)   __dlq.errors.topic, .partition, .offset, .group, .delivery.count, .message    text
//     with springHeaders       kafka_dlt-original-*, kafka_dlt-exception-*
//     retry record (Spring)    kafka_original-*, kafka_exception-*, kafka_dlt-original-consumer-group
//                              retry_topic-attempts                          the next attempt's number, 4 bytes
//                              retry_topic-backoff-timestamp, -original-timestamp    Java's BigInteger bytes
//
// Spring's numbers are big-endian: 4 bytes for a partition, and 8 for an offset or a timestamp.

#include <klamm/consumer_record.h>
#include <klamm/header_list.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace klamm::processing {

using BytesRecord = ConsumerRecord<BytesView, BytesView>;

/// The size limit for forwarded records, which are not compressed and have extra headers.
inline constexpr std::int32_t kMaxForwardedBytes = 32 * 1024 * 1024;

/// Why a record is forwarded. Threading: value type.
struct FailureReport {
  std::string_view group = {};
  int attempts = 0;
  std::string_view exceptionType = {};
  std::string_view message = {};
};

/// Returns at most 1,024 bytes of a message, as valid UTF-8.
[[nodiscard]] std::string truncatedMessage(std::string_view message);

/// Returns the headers without those of earlier failures, so that they do not grow with each hop.
[[nodiscard]] HeaderList withoutErrorHeaders(const HeadersView& headers);
[[nodiscard]] HeaderList deadLetterHeaders(const BytesRecord& record, const FailureReport& failure, bool addsSpring);
/// `dueMillis` is the time of the next attempt, since the Unix epoch.
[[nodiscard]] HeaderList retryHeaders(const BytesRecord& record, const FailureReport& failure, std::int64_t dueMillis);

/// What the error headers of Kafka or Spring say. A missing or malformed header gives an empty field.
/// Threading: value type. It points into the headers.
struct ErrorHeaders {
  std::optional<std::string_view> topic = {};
  std::optional<std::int32_t> partition = {};
  std::optional<std::int64_t> offset = {};
  std::optional<std::int64_t> timestamp = {};
  std::optional<TimestampType> timestampType = {};
  std::optional<std::string_view> group = {};
  std::optional<std::string_view> message = {};
  std::optional<std::int32_t> nextAttempt = {};
  std::optional<std::int64_t> dueMillis = {};
};

[[nodiscard]] ErrorHeaders readDeadLetterHeaders(const HeadersView& headers);
[[nodiscard]] ErrorHeaders readRetryHeaders(const HeadersView& headers);
/// Adds the topic, partition and offset that the reader of a retry topic should see.
void addRetryOrigin(HeaderList& headers, const ErrorHeaders& origin);

}  // namespace klamm::processing
