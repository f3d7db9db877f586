#pragma once
// The exceptions that blocking calls throw: one class per row of errors.def, named as in Kafka. Each holds an Error.
//
//     try { producer.partitionsFor("orders"); }
//     catch (const klamm::TimeoutException&) { /* no response within max.block.ms */ }
//     catch (const klamm::RetriableException&) { /* any other transient failure */ }
//     catch (const klamm::KafkaException& e) { std::cerr << e.what() << '\n'; }

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>
#include <klamm/error.h>
#include <klamm/record.h>
#include <klamm/result.h>

#include <cstdint>
#include <exception>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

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
  [[nodiscard]] TopicPartitions partitions() const;
};

namespace detail {
template <bool Retriable>
using ExceptionBase = std::conditional_t<Retriable, RetriableException, KafkaException>;
}  // namespace detail

// NOLINTBEGIN(bugprone-macro-parentheses)
#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) \
  class KLAMM_EXPORT exception : public detail::ExceptionBase<retriable> { \
    using Base = detail::ExceptionBase<retriable>;                         \
                                                                           \
   public:                                                                 \
    using Base::Base;                                                      \
  };
#define KLAMM_ERROR_AGAIN(code, name, kafkaName, exception, retriable, sentence)

#include <klamm/errors.def>
#undef KLAMM_ERROR
// NOLINTEND(bugprone-macro-parentheses)

/// buffer.memory stayed full for max.block.ms. As in Java, it is also a TimeoutException.
class KLAMM_EXPORT BufferExhaustedException : public TimeoutException {
 public:
  using TimeoutException::TimeoutException;
};

/// The client is not authorized for a topic.
class KLAMM_EXPORT TopicAuthorizationException : public KafkaException {
 public:
  using KafkaException::KafkaException;
  /// Returns the denied topics. As in Java, it is empty if the broker has refused a whole request.
  [[nodiscard]] const std::set<std::string>& unauthorizedTopics() const noexcept { return error().details().topics; }
};

/// A topic's name is not valid.
class KLAMM_EXPORT InvalidTopicException : public KafkaException {
 public:
  using KafkaException::KafkaException;
  /// Returns the invalid names that a producer or consumer has used.
  [[nodiscard]] const std::set<std::string>& invalidTopics() const noexcept { return error().details().topics; }
};

/// The broker has refused a request that exceeds a quota.
class KLAMM_EXPORT ThrottlingQuotaExceededException : public RetriableException {
 public:
  using RetriableException::RetriableException;
  /// Returns how long to wait before trying again.
  [[nodiscard]] std::int32_t throttleTimeMs() const noexcept { return error().details().throttleTimeMs; }
};

/// No offset is committed, and auto.offset.reset is none.
class KLAMM_EXPORT NoOffsetForPartitionException : public InvalidOffsetException {
 public:
  using InvalidOffsetException::InvalidOffsetException;
};

/// An offset is outside the range of the log.
class KLAMM_EXPORT OffsetOutOfRangeException : public InvalidOffsetException {
 public:
  using InvalidOffsetException::InvalidOffsetException;
  /// Returns the positions that the logs do not have.
  [[nodiscard]] const std::map<TopicPartition, std::int64_t>& offsetOutOfRangePartitions() const noexcept {
    return error().details().positions;
  }
};

/// A new leader lacks records that the consumer has read (KIP-320), and auto.offset.reset is none.
class KLAMM_EXPORT LogTruncationException : public OffsetOutOfRangeException {
 public:
  using OffsetOutOfRangeException::OffsetOutOfRangeException;
  /// Returns the first offset at which each log differs from what was read. Seek there to miss no new record. A
  /// partition is absent if its leader cannot tell.
  [[nodiscard]] OffsetMap divergentOffsets() const;
};

/// Throws the exception for the error's code, which must not be None.
[[noreturn]] KLAMM_EXPORT void throwError(Error error);

/// Returns the exception for an error, e.g. to store in a promise. Returns std::bad_alloc if out of memory.
[[nodiscard]] KLAMM_EXPORT std::exception_ptr exceptionOf(const Error& error) noexcept;

/// Throws if `error` is set. This is where error values become exceptions.
inline void throwIfError(Error error) {
  if (error) throwError(std::move(error));
}
template <class T>
void throwIfError(const Result<T>& result) {
  if (!result) [[unlikely]]
    throwError(result.error());
}

/// Returns the value, or throws the exception for the error.
template <class T>
[[nodiscard]] T valueOrThrow(Result<T> result) {
  throwIfError(result);
  return *std::move(result);
}

}  // namespace klamm
