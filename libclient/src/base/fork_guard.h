#pragma once
// Keeps fork() from copying a lock that one of the library's threads holds inside another library.

#include <klamm/detail/cancellation.h>

namespace klamm {

/// Makes fork() on other threads wait until it is destroyed, but only for about two seconds. Hold one during calls that
/// take process-wide locks, such as those of OpenSSL and the resolver. A child would inherit such a lock without the
/// thread that releases it, and its own clients would hang. Guards may nest, and do not wait for each other.
/// Threading: any thread.
class ForkGuard {
 public:
  ForkGuard() noexcept;
  ~ForkGuard();
  ForkGuard(const ForkGuard&) = delete;
  ForkGuard& operator=(const ForkGuard&) = delete;

 private:
  detail::CancellationGuard noCancel_;  ///< a cancelled thread would not release those locks either
};

/// Waits until no thread holds a ForkGuard, but only for about two seconds.
void awaitGuardedCalls() noexcept;

}  // namespace klamm
