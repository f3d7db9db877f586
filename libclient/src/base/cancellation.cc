#include <klamm/detail/cancellation.h>
#include <pthread.h>

namespace klamm::detail {

CancellationGuard::CancellationGuard() noexcept { ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &previous_); }

CancellationGuard::~CancellationGuard() {
  if (previous_ == PTHREAD_CANCEL_ENABLE) ::pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, &previous_);
}

void cancellationPoint() { ::pthread_testcancel(); }

}  // namespace klamm::detail
