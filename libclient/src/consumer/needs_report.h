#pragma once
// Decides which failed requests the application hears about.

#include <klamm/error.h>

namespace klamm::consumer {

/// Returns true if poll() must throw this failure of a background request. The request is still retried, but it is
/// unlikely to succeed until someone repairs the broker or the configuration.
[[nodiscard]] inline bool needsReport(const Error& failure) noexcept {
  const ErrorCode code = failure.code();
  return code == ErrorCode::MalformedResponse || code == ErrorCode::TlsFailed ||
         code == ErrorCode::SaslAuthenticationFailed || code == ErrorCode::UnsupportedVersion;
}

}  // namespace klamm::consumer
