#pragma once
// Passes commits to the driver, and their results to the application.

#include <memory>
#include <utility>

#include "base/result.h"
#include "consumer/application/applied_membership.h"
#include "consumer/application/driver_link.h"

namespace klamm::consumer {

/// Threading: the application's thread, without ConsumerShared::mutex.
class CommitSender {
 public:
  CommitSender(const ConsumerSettings& settings, ConsumerShared& shared, DriverLink& link,
               const AppliedMembership& membership)
      : settings_(settings), shared_(shared), link_(link), membership_(membership) {}

  void setObserver(std::shared_ptr<detail::ConsumerObserver> observer) noexcept { observer_ = std::move(observer); }
  /// Returns a pointer that expires when the commit has ended.
  std::weak_ptr<void> start(OffsetCommits::Commit commit);
  /// Starts a commit that is retried until its deadline.
  [[nodiscard]] std::shared_ptr<AwaitedResult<void>> startAwaited(OffsetCommits::Commit commit);
  /// Starts a commit whose failure is only logged.
  void startAutomatic(OffsetMap offsets, TimePoint now);
  /// Returns true until the last such commit has ended. Its end notifies the application's thread. Needs no lock.
  [[nodiscard]] bool isAutomaticUnderWay() const noexcept { return !automatic_.expired(); }
  /// Waits until no commit is under way. wakeup() and `stop` interrupt it.
  [[nodiscard]] Status awaitAll(TimePoint deadline, const std::stop_token& stop);
  /// Runs the callbacks of the commits that have finished. As in Java, a callback that commits or polls runs
  /// further ones, but only to a limited depth, because thousands would overflow the stack.
  void runCallbacks() {
    if (mayRunCallbacks()) runCallbacksForClose();
  }
  /// Runs them at any depth. A consumer closes only once, so this adds only one level.
  void runCallbacksForClose();
  [[nodiscard]] bool mayRunCallbacks() const noexcept { return callbackDepth_ < kMaxCallbackDepth; }
  /// Pauses briefly if the application commits faster than the coordinator responds.
  void pauseForBacklog();
  /// Tells the observer that no commit will follow.
  void reportClose() noexcept {
    if (observer_) observer_->onClose();
  }

 private:
  static constexpr int kMaxCallbackDepth = 16;

  /// Arranges for the observer to be called before the commit's own callback if the commit succeeds.
  void observe(OffsetCommits::Commit& commit);

  const ConsumerSettings& settings_;
  ConsumerShared& shared_;
  DriverLink& link_;
  const AppliedMembership& membership_;
  std::shared_ptr<detail::ConsumerObserver> observer_;
  std::weak_ptr<void> automatic_;
  int callbackDepth_ = 0;
};

}  // namespace klamm::consumer
