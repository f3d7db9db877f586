#pragma once
// Every inner function reports failure by a Result. Only code that implements a public class turns it into an
// exception.

#include <klamm/result.h>

#include <expected>
#include <string>
#include <utility>

namespace klamm {

[[nodiscard]] inline std::unexpected<Error> fail(ErrorCode code, std::string context = {}) {
  return std::unexpected<Error>(Error(code, std::move(context)));
}
[[nodiscard]] inline std::unexpected<Error> fail(Error error) { return std::unexpected<Error>(std::move(error)); }

/// Converts an Error that may be empty, such as a stored one. `status.error_or({})` converts back.
[[nodiscard]] inline Status toStatus(Error error) { return error ? fail(std::move(error)) : Status(); }

/// Returns ErrorCode::None on success.
template <class T>
[[nodiscard]] ErrorCode errorCodeOf(const Result<T>& result) noexcept {
  return result ? ErrorCode::None : result.error().code();
}

}  // namespace klamm

#define KLAMM_CONCAT_(a, b) a##b
#define KLAMM_CONCAT(a, b) KLAMM_CONCAT_(a, b)

/// Returns the error of a Status or Result from the enclosing function.
#define KLAMM_TRY(expression)                                                 \
  do {                                                                        \
    if (auto klammStatus = (expression); !klammStatus)                        \
      return std::unexpected<::klamm::Error>(std::move(klammStatus).error()); \
  } while (false)

#define KLAMM_TRY_ASSIGN_(result, target, expression)                             \
  auto result = (expression);                                                     \
  if (!result) return std::unexpected<::klamm::Error>(std::move(result).error()); \
  target = *std::move(result)

/// KLAMM_TRY_ASSIGN(auto x, f()) assigns the value of f() to x, or returns its error from the enclosing function.
#define KLAMM_TRY_ASSIGN(target, expression) KLAMM_TRY_ASSIGN_(KLAMM_CONCAT(klammResult, __LINE__), target, expression)
