#pragma once
// The periodic commits of enable.auto.commit.

#include <algorithm>

#include "consumer/application/commit_sender.h"

namespace klamm::consumer {

/// Knows when to commit, and what was last committed. Does nothing without enable.auto.commit.
/// Threading: the application's thread.
class AutoCommitter {
 public:
  AutoCommitter(const ConsumerSettings& settings, ConsumerShared& shared, CommitSender& commits)
      : settings_(settings), shared_(shared), commits_(commits) {}

  /// Starts a new interval.
  void start(TimePoint now) noexcept { nextAt_ = settings_.autoCommit ? now + settings_.autoCommitInterval : kNever; }
  void stop() noexcept { nextAt_ = kNever; }
  [[nodiscard]] bool isStarted() const noexcept { return nextAt_ != kNever; }

  /// Returns true if poll() should call commitIfDue().
  [[nodiscard]] bool mayCommit(const ConsumerShared& shared, TimePoint now) const KLAMM_REQUIRES(shared.mutex) {
    return (shared.autoCommitFailed || now >= nextAt_) && !awaitsLastCommit();
  }
  /// Returns when commitIfDue() has work even if no position changes.
  [[nodiscard]] TimePoint dueAt(const ConsumerShared& shared) const KLAMM_REQUIRES(shared.mutex) {
    if (awaitsLastCommit()) return kNever;
    return shared.autoCommitFailed ? kNow : std::max(nextAt_, repeatAt_);
  }
  void commitIfDue(TimePoint now);

 private:
  /// As in Java, slow commits must not pile up ahead of the heartbeats and the last commit. Its classic consumer has no
  /// such limit.
  [[nodiscard]] bool awaitsLastCommit() const noexcept {
    return settings_.group.protocol == GroupProtocol::Consumer && commits_.isAutomaticUnderWay();
  }

  const ConsumerSettings& settings_;
  ConsumerShared& shared_;
  CommitSender& commits_;
  TimePoint nextAt_ = kNever;
  TimePoint repeatAt_ = {};  ///< earliest time to commit unchanged positions again
  OffsetMap last_;
};

}  // namespace klamm::consumer
