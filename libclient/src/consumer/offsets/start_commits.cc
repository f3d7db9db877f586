// Java's consumer has no such commit. It is made on the I/O thread, which is safe because a held partition has given
// the application no record.

#include "consumer/offsets/start_commits.h"

#include <memory>
#include <utility>

namespace klamm::consumer {

TimePoint StartCommits::run(TimePoint now) {
  // The commit's callback cannot ask for a round, because close() may call it after the I/O thread has stopped.
  if (isUnderWay_) return now + settings_.retryBackoff;
  if (now < retryAt_) return retryAt_;

  OffsetMap offsets;
  bool isMember = false;
  {
    const MutexLock lock(shared_.mutex);
    // Lost partitions may have a new owner, whose offsets must stay.
    if (shared_.lossIsUnreported()) return TimePoint::max();
    isMember = shared_.subscriptions.isByGroup();
    offsets = shared_.subscriptions.heldResets();
    // Without the permission of a poll, the listener may have asked for the position, and be about to seek. A revoked
    // partition gets the rebalance's commit, and a later one could overwrite its next owner's.
    std::erase_if(offsets, [this](const auto& entry) KLAMM_NO_THREAD_SAFETY_ANALYSIS {
      const PartitionState& state = *shared_.subscriptions.partitions().find(entry.first);
      return state.permission != FetchPermission::Records || state.isRevoked;
    });
  }
  if (offsets.empty()) return TimePoint::max();

  const auto stored = std::make_shared<OffsetMap>();
  auto done = [this, offsets, stored, isMember](const Error& error) {
    // A lasting refusal must not keep the application from its records. One that uses assign() gets that from a group
    // with members. The periodic commit reports it.
    const bool mayPass = error.retriable() || (isMember && isCausedByRebalance(error));
    release(mayPass ? *stored : offsets);
    isUnderWay_ = false;
    if (error) retryAt_ = clock_.now() + settings_.retryBackoff;
  };
  isUnderWay_ = true;
  commits_.commit(
      {.offsets = std::move(offsets),
       .committer = isMember ? OffsetCommits::Committer::AssignedMember : OffsetCommits::Committer::Standalone,
       .deadline = now + settings_.requestTimeout,
       .stored = stored,
       .done = lifetime_.guard(std::move(done))});
  changed_();  // the commit may have to wait for a coordinator
  return now + settings_.retryBackoff;
}

void StartCommits::release(const OffsetMap& offsets) {
  const MutexLock lock(shared_.mutex);
  shared_.subscriptions.releaseResets(offsets);
  shared_.notify();
}

}  // namespace klamm::consumer
