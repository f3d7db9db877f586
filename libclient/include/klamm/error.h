#pragma once
// Klamm's error type. Callbacks, per-key results and exceptions all carry it.

#include <klamm/detail/cxx23.h>

#include <klamm/callback.h>
#include <klamm/detail/export.h>
#include <klamm/detail/formatters.h>

#include <cstdint>
#include <iosfwd>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace klamm {

/// Kafka's wire error codes (-1 and above) and local error codes (below -1000). Defined in errors.def.
enum class ErrorCode : std::int16_t {
#define KLAMM_ERROR(code, name, kafkaName, exception, retriable, sentence) name = code,
#include <klamm/errors.def>
#undef KLAMM_ERROR
};

/// Returns Kafka's name for a code, such as "OFFSET_OUT_OF_RANGE". An unknown code gives "UNKNOWN_SERVER_ERROR".
[[nodiscard]] KLAMM_EXPORT std::string_view errorName(ErrorCode code) noexcept;
/// Returns a one-sentence, lowercase description of a code.
[[nodiscard]] KLAMM_EXPORT std::string_view errorSentence(ErrorCode code) noexcept;
/// Returns true if a retry may succeed (Kafka's RetriableException).
[[nodiscard]] KLAMM_EXPORT bool isRetriable(ErrorCode code) noexcept;
/// Converts a wire value to a code. An unknown value becomes UnknownServerError.
[[nodiscard]] KLAMM_EXPORT ErrorCode errorFromWire(std::int16_t number) noexcept;

struct ErrorDetails;  // see exceptions.h

/// An error code with its context. Cheap to pass. Converts to false if there is no error.
/// Threading: value type.
class [[nodiscard]] KLAMM_EXPORT Error {
 public:
  Error() noexcept = default;
  Error(ErrorCode code) : code_(code) {}  // NOLINT(google-explicit-constructor): a code is an error
  Error(ErrorCode code, std::string context) : code_(code), context_(std::move(context)) {}

  [[nodiscard]] ErrorCode code() const noexcept { return code_; }
  /// Returns a readable message: "topic 'x': the partition has no leader at the moment (LEADER_NOT_AVAILABLE)".
  [[nodiscard]] std::string message() const;
  /// Returns a description of the failed operation and its target. May be empty.
  [[nodiscard]] const std::string& context() const noexcept { return context_; }
  /// Returns true if a retry may succeed. For send(), the client has already retried until delivery.timeout.ms.
  [[nodiscard]] bool retriable() const noexcept { return isRetriable(code_); }
  /// Returns true if the transaction must be aborted. The producer remains usable.
  [[nodiscard]] bool abortable() const noexcept {
    return code_ == ErrorCode::TransactionAbortable || code_ == ErrorCode::CommitFailed;
  }
  /// Returns true if retrying will not help by itself, as for a fenced producer. Close the client and find the cause.
  /// After a failed TLS handshake or login you may keep the client instead: it connects once the server accepts it.
  [[nodiscard]] bool fatal() const noexcept;
  /// Returns a copy for which fatal() is true.
  [[nodiscard]] Error asFatal() const;
  /// Returns the data that a program needs to recover, such as the partitions without a position. Usually empty.
  [[nodiscard]] const ErrorDetails& details() const noexcept;
  /// Returns a copy with these details.
  [[nodiscard]] Error withDetails(ErrorDetails details) const;
  [[nodiscard]] explicit operator bool() const noexcept { return code_ != ErrorCode::None; }

 private:
  ErrorCode code_ = ErrorCode::None;
  bool isFatal_ = false;
  std::string context_;
  std::shared_ptr<const ErrorDetails> details_;
};

/// Receives the result of a non-blocking call, such as Producer::flushAsync().
using DoneCallback = Callback<void(const Error&)>;

/// These print a code as "LEADER_NOT_AVAILABLE (5)", and an error's message or "no error". So do std::format and fmt.
/// If you use fmt 9, include it first.
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, ErrorCode code);
KLAMM_EXPORT std::ostream& operator<<(std::ostream& out, const Error& error);

}  // namespace klamm
