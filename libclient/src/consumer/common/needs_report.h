#pragma once
// Decides which failed requests the application hears about.

#include <klamm/error.h>

#include "client/errors/reaction.h"

namespace klamm::consumer {

using client::isAuthenticationFailure;

/// Returns true if poll() must throw this failure of a background request. The request is still retried, but it is
/// unlikely to succeed until someone repairs the broker or the configuration.
[[nodiscard]] inline bool needsReport(const Error& failure) noexcept {
  const ErrorCode code = failure.code();
  return code == ErrorCode::MalformedResponse || code == ErrorCode::UnsupportedVersion ||
         isAuthenticationFailure(failure);
}

}  // namespace klamm::consumer
