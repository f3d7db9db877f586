#pragma once
// Decides which failed requests the application hears about.

#include <klamm/error.h>

#include "client/reaction.h"

namespace klamm::consumer {

/// Returns true if one side has refused the other, in the TLS handshake or in the login.
[[nodiscard]] inline bool isAuthenticationFailure(const Error& failure) noexcept {
  return failure.code() == ErrorCode::TlsFailed || client::isLoginFailure(failure.code());
}

/// Returns true if poll() must throw this failure of a background request. The request is still retried, but it is
/// unlikely to succeed until someone repairs the broker or the configuration.
[[nodiscard]] inline bool needsReport(const Error& failure) noexcept {
  const ErrorCode code = failure.code();
  return code == ErrorCode::MalformedResponse || code == ErrorCode::UnsupportedVersion ||
         isAuthenticationFailure(failure);
}

}  // namespace klamm::consumer
