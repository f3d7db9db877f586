#pragma once
// Controls where pthread_cancel() may end a thread.

#include <klamm/detail/export.h>

namespace klamm::detail {

/// Keeps a cancellation of this thread pending while it exists. A cancellation unwinds the stack, which aborts the
/// process in a destructor, a noexcept function or a catch (...). Guards may nest.
/// Threading: create and destroy it on one thread.
class KLAMM_EXPORT CancellationGuard {
 public:
  CancellationGuard() noexcept;
  ~CancellationGuard();
  CancellationGuard(const CancellationGuard&) = delete;
  CancellationGuard& operator=(const CancellationGuard&) = delete;

 private:
  int previous_ = 0;
};

/// Ends this thread if a cancellation is pending and no guard exists.
KLAMM_EXPORT void cancellationPoint();

}  // namespace klamm::detail
