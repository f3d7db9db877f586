#pragma once
// Rate-limits log lines, so that a client can neither fill the disk nor crowd out other clients' lines.

#include <cstdint>
#include <string>

#include "base/clock.h"
#include "base/logging.h"

namespace klamm::broker::server {

/// Allows `burst` lines per second. Counts the rest so that the next line can report them. Threading: one thread.
class LineLimiter {
 public:
  explicit LineLimiter(std::uint32_t burst) noexcept : burst_(burst) {}

  /// Returns true if a line may be written now.
  [[nodiscard]] bool allows(TimePoint now) noexcept {
    if (now - windowStart_ >= std::chrono::seconds(1)) {
      windowStart_ = now;
      written_ = 0;
    }
    if (written_ >= burst_) {
      ++omitted_;
      return false;
    }
    ++written_;
    return true;
  }
  /// Returns and resets the number of suppressed lines.
  [[nodiscard]] std::uint64_t takeOmitted() noexcept {
    const std::uint64_t count = omitted_;
    omitted_ = 0;
    return count;
  }
  /// Returns true if the current one-second window has expired.
  [[nodiscard]] bool isIdle(TimePoint now) const noexcept { return now - windowStart_ >= std::chrono::seconds(1); }

 private:
  std::uint32_t burst_;
  std::uint32_t written_ = 0;
  std::uint64_t omitted_ = 0;
  TimePoint windowStart_{};
};

/// Charges this thread's log lines to a client for the duration of a scope.
///
///     const ClientLogScope scope(ip);   log.warn(...)      limited per second and address
///
/// Threading: one thread. Scopes may nest.
class ClientLogScope {
 public:
  /// `address` must outlive this.
  explicit ClientLogScope(const std::string& address) noexcept;
  ~ClientLogScope();
  ClientLogScope(const ClientLogScope&) = delete;
  ClientLogScope& operator=(const ClientLogScope&) = delete;

 private:
  const std::string* before_;
};

struct LineLimits {
  std::uint32_t perClient = 100;  ///< lines per second while a client is served, see ClientLogScope
  std::uint32_t others = 1000;    ///< lines per second for all other work, some of it caused by clients
};
/// Wraps `target` in a log that drops lines over the limits and reports how many it dropped.
[[nodiscard]] Log limitLines(Log target, const Clock& clock, LineLimits limits = {});

}  // namespace klamm::broker::server
