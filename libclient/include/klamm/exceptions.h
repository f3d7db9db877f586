#pragma once
// The exceptions that blocking calls throw: one class per row of errors.def, named as in Kafka. Each holds an Error.
//
//     try { producer.partitionsFor("orders"); }
//     catch (const klamm::TimeoutException&) { /* no response within max.block.ms */ }
//     catch (const klamm::RetriableException&) { /* any other transient failure */ }
//     catch (const klamm::KafkaException& e) { std::cerr << e.what() << '\n'; }

#include <klamm/detail/cxx20.h>

#include <klamm/detail/export.h>
#include <klamm/error.h>
#include <klamm/record.h>

#include <cstdint>
#include <exception>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <type_traits>

namespace klamm {

/// The result of Error::details(). The exceptions below have most of it under Java's names. Threading: value type.
struct ErrorDetails {
  std::map<TopicPartition, std::int64_t> positions = {};  ///< the invalid positions; -1 for a partition that has none
  std::optional<OffsetMap> divergentOffsets = {};         ///< set if the logs were truncated
  std::set<std::string> topics = {};                      ///< the topics that are denied, or whose names are invalid
  std::int32_t throttleTimeMs = 0;
  ErrorCode cause = ErrorCode::None;  ///< why a transaction must be aborted, like getCause() in Java
};

/// The base class of Klamm's exceptions. what() returns error().message(). Threading: value type.
class KLAMM_EXPORT KafkaException : public std::runtime_error {
 public:
  explicit KafkaException(Error error) : std::runtime_error(error.message()), error_(std::move(error)) {}
  [[nodiscard]] const Error& error() const noexcept { return error_; }

 private:
  Error error_;
};

/// A failure that may go away on retry (org.apache.kafka.common.errors.RetriableException).
class KLAMM_EXPORT RetriableException : public KafkaException {
 public:
  using KafkaException::KafkaException;
};

/// Partitions have no valid position, and auto.offset.reset is none. Seek them to continue:
///
///     catch (const klamm::InvalidOffsetException& e) { consumer.seekToBeginning(e.partitions()); }
///
/// The base class of NoOffsetForPartitionException and OffsetOutOfRangeException.
class KLAMM_EXPORT InvalidOffsetException : public KafkaException {
 public:
  using KafkaException::KafkaException;
  /// Returns at least one partition if a consumer has thrown this. Later calls may report more.
  [[nodiscard]] TopicPartitions partitions() const {
    TopicPartitions partitions;
    for (const auto& position : error().details().positions) partitions.push_back(position.first);
    return partitions;
  }
};

template <ErrorCode Code, bool Retriable>
class KLAMM_EXPORT CodedException;

namespace detail {
template <ErrorCode Code>
using RetriableParent = std::conditional_t<Code == ErrorCode::BufferExhausted,
                                           CodedException<ErrorCode::RequestTimedOut, true>, RetriableException>;
template <ErrorCode Code>
using PermanentParent =
    std::conditional_t<Code == ErrorCode::OffsetOutOfRange || Code == ErrorCode::NoOffsetForPartition,
                       InvalidOffsetException, KafkaException>;
template <ErrorCode Code, bool Retriable>
using ExceptionParent = std::conditional_t<Retriable, RetriableParent<Code>, PermanentParent<Code>>;
}  // namespace detail

/// The exception for one error code. Use the aliases below. As in Java, a BufferExhaustedException is also a
/// TimeoutException.
template <ErrorCode Code, bool Retriable>
class KLAMM_EXPORT CodedException : public detail::ExceptionParent<Code, Retriable> {
 public:
  explicit CodedException(Error error) : detail::ExceptionParent<Code, Retriable>(std::move(error)) {}

  /// Returns the positions that the logs do not have.
  [[nodiscard]] const std::map<TopicPartition, std::int64_t>& offsetOutOfRangePartitions() const noexcept
    requires(Code == ErrorCode::OffsetOutOfRange)
  {
    return this->error().details().positions;
  }
  /// Returns the denied topics. As in Java, it is empty if the broker has refused a whole request.
  [[nodiscard]] const std::set<std::string>& unauthorizedTopics() const noexcept
    requires(Code == ErrorCode::TopicAuthorizationFailed)
  {
    return this->error().details().topics;
  }
  /// Returns the invalid names that a producer or consumer has used.
  [[nodiscard]] const std::set<std::string>& invalidTopics() const noexcept
    requires(Code == ErrorCode::InvalidTopicException)
  {
    return this->error().details().topics;
  }
  /// Returns how long to wait before trying again.
  [[nodiscard]] std::int32_t throttleTimeMs() const noexcept
    requires(Code == ErrorCode::ThrottlingQuotaExceeded)
  {
    return this->error().details().throttleTimeMs;
  }
};

#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) \
  using exception = CodedException<ErrorCode::name, retriable>;
#define KLAMM_ERROR_AGAIN(code, name, kafkaName, exception, retriable, sentence)
#include <klamm/errors.def>
#undef KLAMM_ERROR

/// A new leader lacks records that the consumer has read (KIP-320), and auto.offset.reset is none.
class KLAMM_EXPORT LogTruncationException : public OffsetOutOfRangeException {
 public:
  explicit LogTruncationException(Error error) : OffsetOutOfRangeException(std::move(error)) {}
  /// Returns the first offset at which each log differs from what was read. Seek there to miss no new record. A
  /// partition is absent if its leader cannot tell.
  [[nodiscard]] OffsetMap divergentOffsets() const { return error().details().divergentOffsets.value_or(OffsetMap()); }
};

/// Throws the exception for the error's code, which must not be None.
[[noreturn]] KLAMM_EXPORT void throwError(Error error);

/// Returns the exception for an error, e.g. to store in a promise. Returns std::bad_alloc if out of memory.
[[nodiscard]] KLAMM_EXPORT std::exception_ptr exceptionOf(const Error& error) noexcept;

/// Throws if `error` is set. This is where error values become exceptions.
inline void throwIfError(Error error) {
  if (error) throwError(std::move(error));
}

}  // namespace klamm
