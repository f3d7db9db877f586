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

#include <exception>
#include <stdexcept>

namespace klamm {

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

namespace detail {
template <bool Retriable>
struct ExceptionParent {
  using type = KafkaException;
};
template <>
struct ExceptionParent<true> {
  using type = RetriableException;
};
}  // namespace detail

/// The exception for one error code. Use the aliases below.
template <ErrorCode Code, bool Retriable>
class KLAMM_EXPORT CodedException : public detail::ExceptionParent<Retriable>::type {
 public:
  explicit CodedException(Error error) : detail::ExceptionParent<Retriable>::type(std::move(error)) {}
};

#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) \
  using exception = CodedException<ErrorCode::name, retriable>;
#define KLAMM_ERROR_AGAIN(code, name, kafkaName, exception, retriable, sentence)
#include <klamm/errors.def>
#undef KLAMM_ERROR

/// Throws the exception for the error's code, which must not be None.
[[noreturn]] KLAMM_EXPORT void throwError(Error error);

/// Returns the exception for an error, e.g. to store in a promise. Returns std::bad_alloc if out of memory.
[[nodiscard]] KLAMM_EXPORT std::exception_ptr exceptionOf(const Error& error) noexcept;

/// Throws if `error` is set. This is where error values become exceptions.
inline void throwIfError(Error error) {
  if (error) throwError(std::move(error));
}

}  // namespace klamm
