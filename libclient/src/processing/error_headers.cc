#include "processing/error_headers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"

namespace klamm::processing {
namespace {

constexpr std::string_view kKafkaPrefix = "__dlq.errors.";
constexpr std::string_view kSpringDeadLetterPrefix = "kafka_dlt-";
constexpr std::string_view kSpringRetryPrefix = "kafka_";
constexpr std::string_view kSpringGroup = "kafka_dlt-original-consumer-group";
constexpr std::string_view kNextAttempt = "retry_topic-attempts";
constexpr std::string_view kDue = "retry_topic-backoff-timestamp";

bool isErrorHeader(std::string_view key) noexcept {
  constexpr std::string_view kPrefixes[] = {kKafkaPrefix,       kSpringDeadLetterPrefix, "kafka_original-",
                                            "kafka_exception-", "kafka_key-exception-",  "retry_topic-"};
  return std::ranges::any_of(kPrefixes, [key](std::string_view prefix) { return key.starts_with(prefix); });
}

std::string headerName(std::string_view prefix, std::string_view name) { return std::string(prefix).append(name); }

std::string bigEndianBytes(std::int64_t number, std::size_t size) {
  std::string bytes;
  for (std::size_t left = size; left > 0; --left) bytes.push_back(static_cast<char>(number >> (8 * (left - 1))));
  return bytes;
}

/// Returns the shortest two's complement, like BigInteger.toByteArray().
std::string bigIntegerBytes(std::int64_t number) {
  std::size_t size = 1;
  while ((number >> (8 * size - 1)) != (number < 0 ? -1 : 0)) ++size;
  return bigEndianBytes(number, size);
}

template <class T>
std::optional<T> fromBigEndian(std::optional<std::string_view> bytes) noexcept {
  if (!bytes || bytes->empty() || bytes->size() > sizeof(T)) return std::nullopt;
  std::uint64_t number = static_cast<signed char>(bytes->front()) < 0 ? UINT64_MAX : 0;
  for (const char byte : *bytes) number = number << 8 | static_cast<unsigned char>(byte);
  return static_cast<T>(number);
}

std::optional<std::string_view> firstValue(const HeadersView& headers, std::string_view key) noexcept {
  for (const Header& header : headers) {
    if (header.key == key && header.value) return asText(*header.value);
  }
  return std::nullopt;
}

std::optional<std::string_view> lastValue(const HeadersView& headers, std::string_view key) noexcept {
  const std::optional<Header> header = headers.last(key);
  return header && header->value ? std::optional(asText(*header->value)) : std::nullopt;
}

void addOrigin(HeaderList& headers, std::string_view prefix, const ErrorHeaders& origin) {
  if (origin.topic) headers.add(headerName(prefix, "original-topic"), *origin.topic);
  if (origin.partition) headers.add(headerName(prefix, "original-partition"), bigEndianBytes(*origin.partition, 4));
  if (origin.offset) headers.add(headerName(prefix, "original-offset"), bigEndianBytes(*origin.offset, 8));
}

std::string_view springNameOf(TimestampType type) noexcept {
  if (type == TimestampType::NoTimestampType) return "NoTimestampType";
  return type == TimestampType::LogAppendTime ? "LogAppendTime" : "CreateTime";
}

TimestampType timestampTypeNamed(std::string_view name) noexcept {
  if (name == "NoTimestampType") return TimestampType::NoTimestampType;
  return name == "LogAppendTime" ? TimestampType::LogAppendTime : TimestampType::CreateTime;
}

void addSpringHeaders(HeaderList& headers, std::string_view prefix, const BytesRecord& record,
                      const FailureReport& failure) {
  const auto add = [&](std::string_view name, std::string_view value) { headers.add(headerName(prefix, name), value); };
  addOrigin(headers, prefix, {.topic = record.topic, .partition = record.partition, .offset = record.offset});
  add("original-timestamp", bigEndianBytes(record.timestamp, 8));
  add("original-timestamp-type", springNameOf(record.timestampType));
  headers.add(kSpringGroup, failure.group);
  add("exception-fqcn", truncatedMessage(failure.exceptionType));
  add("exception-message", truncatedMessage(failure.message));
}

/// Spring may append its headers on each hop, so the first ones name the origin and the last ones the failure.
ErrorHeaders readSpringHeaders(const HeadersView& headers, std::string_view prefix) {
  const auto first = [&](std::string_view name) { return firstValue(headers, headerName(prefix, name)); };
  ErrorHeaders result{.topic = first("original-topic"),
                      .partition = fromBigEndian<std::int32_t>(first("original-partition")),
                      .offset = fromBigEndian<std::int64_t>(first("original-offset")),
                      .timestamp = fromBigEndian<std::int64_t>(first("original-timestamp")),
                      .group = firstValue(headers, kSpringGroup),
                      .message = lastValue(headers, headerName(prefix, "exception-message"))};
  if (!result.message) result.message = lastValue(headers, headerName(prefix, "key-exception-message"));
  if (const auto type = first("original-timestamp-type")) result.timestampType = timestampTypeNamed(*type);
  return result;
}

}  // namespace

std::string truncatedMessage(std::string_view message) {
  constexpr std::size_t kLimit = 1024;
  std::string text = readUtf8(message.substr(0, kLimit + 4));  // with the whole character at the limit
  std::size_t size = std::min(text.size(), kLimit);
  while ((text[size] & 0xC0) == 0x80) --size;
  text.resize(size);
  return text;
}

HeaderList withoutErrorHeaders(const HeadersView& headers) {
  std::vector<Header> kept;
  for (const Header& header : headers) {
    if (!isErrorHeader(header.key)) kept.push_back(header);
  }
  return HeaderList(std::move(kept));
}

HeaderList deadLetterHeaders(const BytesRecord& record, const FailureReport& failure, bool addsSpring) {
  HeaderList headers = withoutErrorHeaders(record.headers);
  const auto add = [&](std::string_view name, std::string_view value) {
    headers.add(headerName(kKafkaPrefix, name), value);
  };
  add("topic", record.topic);
  add("partition", std::to_string(record.partition));
  add("offset", std::to_string(record.offset));
  add("group", failure.group);
  add("delivery.count", std::to_string(failure.attempts));
  add("message", truncatedMessage(failure.message));
  if (addsSpring) addSpringHeaders(headers, kSpringDeadLetterPrefix, record, failure);
  return headers;
}

HeaderList retryHeaders(const BytesRecord& record, const FailureReport& failure, std::int64_t dueMillis) {
  HeaderList headers = withoutErrorHeaders(record.headers);
  addSpringHeaders(headers, kSpringRetryPrefix, record, failure);
  headers.add("retry_topic-original-timestamp", bigIntegerBytes(record.timestamp));
  headers.add(kNextAttempt, bigEndianBytes(std::min(failure.attempts, INT32_MAX - 1) + 1, 4));
  headers.add(kDue, bigIntegerBytes(dueMillis));
  return headers;
}

ErrorHeaders readDeadLetterHeaders(const HeadersView& headers) {
  const auto last = [&](std::string_view name) { return lastValue(headers, headerName(kKafkaPrefix, name)); };
  if (const auto topic = last("topic")) {
    return {.topic = topic,
            .partition = parseDecimal<std::int32_t>(last("partition").value_or("")),
            .offset = parseDecimal<std::int64_t>(last("offset").value_or("")),
            .group = last("group"),
            .message = last("message")};
  }
  const ErrorHeaders spring = readSpringHeaders(headers, kSpringDeadLetterPrefix);
  return spring.topic ? spring : readRetryHeaders(headers);  // after its retry topics, Spring keeps their names
}

ErrorHeaders readRetryHeaders(const HeadersView& headers) {
  ErrorHeaders result = readSpringHeaders(headers, kSpringRetryPrefix);
  result.nextAttempt = fromBigEndian<std::int32_t>(lastValue(headers, kNextAttempt));
  result.dueMillis = fromBigEndian<std::int64_t>(lastValue(headers, kDue));
  return result;
}

void addRetryOrigin(HeaderList& headers, const ErrorHeaders& origin) { addOrigin(headers, kSpringRetryPrefix, origin); }

}  // namespace klamm::processing
