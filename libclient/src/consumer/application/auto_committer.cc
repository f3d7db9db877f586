#include "consumer/application/auto_committer.h"

#include <utility>

#include "base/check.h"

namespace klamm::consumer {

void AutoCommitter::commitIfDue(TimePoint now) {
  OffsetMap offsets;
  {
    const MutexLock lock(shared_.mutex);
    if (std::exchange(shared_.autoCommitFailed, false)) nextAt_ = std::min(nextAt_, now + settings_.group.retryBackoff);
    if (now < nextAt_) return;
    offsets = shared_.subscriptions.allConsumed();
  }
  KLAMM_CHECK(settings_.autoCommit);
  // With an interval of 0, each poll() commits. Avoid repeating the same commit throughout a long poll().
  if (offsets == last_ && now < repeatAt_) return;
  start(now);
  repeatAt_ = now + settings_.group.retryBackoff;
  last_ = offsets;
  if (!offsets.empty()) commits_.startAutomatic(std::move(offsets), now);
}

}  // namespace klamm::consumer
