#pragma once
// Whether a connection has logged in, and when it must log in again (KIP-368).

#include <cstdint>
#include <optional>

#include "base/check.h"
#include "base/clock.h"
#include "base/random.h"

namespace klamm::client {

/// The login state of one socket. Each login passes through these calls:
///
///     beginLogin() --> completeLogin() --> suspendRenewal() --> scheduleRenewal() --> isRenewalDue()
///
/// The connection sends its waiting calls while the renewal is suspended, so even the shortest session carries some.
///
/// Threading: one thread at a time.
class SaslSession {
 public:
  [[nodiscard]] bool isLoggingIn() const noexcept { return isLoggingIn_; }
  [[nodiscard]] bool hasLoggedIn() const noexcept { return renewAt_.has_value(); }
  /// Stays true during the renewal. Reads the clock only if the session has a limit.
  [[nodiscard]] bool isRenewalDue(const Clock& clock) const noexcept {
    return scheduledRenewal_ != BootTime::max() && clock.bootTime() >= scheduledRenewal_;
  }

  void beginLogin() noexcept {
    KLAMM_CHECK(!isLoggingIn_);
    isLoggingIn_ = true;
  }
  /// A `lifetime` of zero means no limit. As in Java, the next login is due after 85 to 95% of it.
  void completeLogin(Millis lifetime, BootTime now, Random& random) {
    const auto perMille = static_cast<std::int64_t>(850 + random.below(100));
    renewAt_ = lifetime > Millis(0) ? now + Duration(lifetime) / 1000 * perMille : BootTime::max();
    isLoggingIn_ = false;
  }
  void suspendRenewal() noexcept { scheduledRenewal_ = BootTime::max(); }
  void scheduleRenewal() noexcept { scheduledRenewal_ = renewAt_.value_or(BootTime::max()); }

 private:
  bool isLoggingIn_ = false;
  std::optional<BootTime> renewAt_;
  BootTime scheduledRenewal_ = BootTime::max();
};

}  // namespace klamm::client
