#pragma once
// What ends a call's wait: a time, a stop request or both.

#include <klamm/detail/cxx23.h>

#include <klamm/timeout.h>

#include <concepts>
#include <optional>
#include <stop_token>
#include <utility>

namespace klamm {

/// The last parameter of a call that waits and has a default timeout. Pass a duration, a stop token or both:
///
///     consumer.commitSync(5s);
///     consumer.commitSync(stop);
///     consumer.commitSync({5s, stop});
///
/// A stop request ends the wait as the timeout would, but with WakeupException. It does not undo the call, so a commit
/// is still sent once. It has no effect on a call that need not wait. Threading: value type.
struct WaitLimit {
  WaitLimit() noexcept = default;
  template <std::convertible_to<std::optional<Timeout>> Time>
  WaitLimit(const Time& time, std::stop_token token = {})  // NOLINT(google-explicit-constructor)
      : timeout(time), stop(std::move(token)) {}
  WaitLimit(std::stop_token token) noexcept : stop(std::move(token)) {}  // NOLINT(google-explicit-constructor)

  std::optional<Timeout> timeout;  ///< std::nullopt means the call's default
  std::stop_token stop;
};

}  // namespace klamm
