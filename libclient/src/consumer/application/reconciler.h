#pragma once
// The application's side of a rebalance. Eager, cooperative and KIP-848 members all take this path.

#include <algorithm>
#include <cstdint>
#include <exception>
#include <memory>
#include <string>
#include <utility>

#include "base/result.h"
#include "base/state_table.h"
#include "consumer/application/auto_committer.h"

namespace klamm::consumer {

/// Why ConsumerDriver::join has to be called. A later value includes the earlier ones.
enum class JoinReason : std::uint8_t { None, Rejoin, NewSubscription };

/// Applies the group's events one at a time, calls the listener and starts joins. An event takes these steps:
///
///     Idle      -> Lead          a Lead event: the assignor runs
///     Idle      -> Stop          a Reconcile or Lose event: the revoked partitions deliver no more records
///     Stop      -> Commit        waits for their automatic commit
///     Commit    -> Revoke        tells the listener
///     Revoke    -> Release       waits for the listener's RevocationTokens, and drops the partitions
///     Release   -> Assign        takes the new partitions
///     Assign    -> Report        tells the listener, unless there is no assignment
///     Assign, Report -> Acknowledge   tells the driver
///     Lead, Acknowledge                             -> Idle   the event is done
///     Stop, Commit, Revoke, Release, Assign, Report -> Idle   the application left, or a Lose event replaces this one
///
/// After std::bad_alloc, or a wakeup in Step::Report, the next advance() continues with the same step.
///
/// Threading: the application's thread. The listener may call the consumer, and so any of these methods.
class Reconciler {
 public:
  enum class Step : std::uint8_t { Idle, Lead, Stop, Commit, Revoke, Release, Assign, Report, Acknowledge };
  static constexpr StateTable<Step, 9> kStates = {
      "Reconciler",
      {
          {Step::Idle, "Idle", {Step::Lead, Step::Stop}},
          {Step::Lead, "Lead", {Step::Idle}},
          {Step::Stop, "Stop", {Step::Commit, Step::Idle}},
          {Step::Commit, "Commit", {Step::Revoke, Step::Idle}},
          {Step::Revoke, "Revoke", {Step::Release, Step::Idle}},
          {Step::Release, "Release", {Step::Assign, Step::Idle}},
          {Step::Assign, "Assign", {Step::Report, Step::Acknowledge, Step::Idle}},
          {Step::Report, "Report", {Step::Acknowledge, Step::Idle}},
          {Step::Acknowledge, "Acknowledge", {Step::Idle}},
      },
  };

  Reconciler(const ConsumerSettings& settings, const std::shared_ptr<ConsumerShared>& shared, DriverLink& link,
             CommitSender& commits, AutoCommitter& autoCommit, AppliedMembership& membership)
      : settings_(settings),
        shared_(*shared),
        weakShared_(shared),
        link_(link),
        commits_(commits),
        autoCommit_(autoCommit),
        membership_(membership) {}

  void setListener(std::shared_ptr<RebalanceListener> listener) noexcept { listener_ = std::move(listener); }
  /// Makes the current or the next poll() call ConsumerDriver::join.
  void requestJoin(JoinReason reason) noexcept { dueJoin_ = std::max(dueJoin_, reason); }
  /// Calls requestJoin() if the membership waits for a poll.
  void takeJoinRequest();

  /// Returns when takeJoinRequest() or advance() has work, unless the driver reports a change earlier.
  [[nodiscard]] TimePoint dueAt(const ConsumerShared& shared) const KLAMM_REQUIRES(shared.mutex);
  /// Applies one event or starts one join. Returns false if there is neither, or if the event has to wait.
  /// Throws the first exception of a listener or assignor, once the event is done.
  /// If `listenerMayContinue` after it returns, only the next call acknowledges a loss.
  [[nodiscard]] bool advance(TimePoint now, bool listenerMayContinue);
  /// Counts the calls of onPartitionsAssigned().
  [[nodiscard]] std::uint64_t reportedAssignments() const noexcept { return reportedAssignments_; }
  /// Removes the new partitions whose listener may have stopped before its seek. Committing a position that it has only
  /// looked up could skip records.
  [[nodiscard]] OffsetMap withoutUnconfirmed(OffsetMap positions) const;
  /// Call it when the application polls on. It then accepts the positions, unless its listener has to run again.
  void confirmPositions() noexcept {
    if (step_ != Step::Report) unconfirmed_.clear();
  }
  [[nodiscard]] bool isIdle() const noexcept { return step_ == Step::Idle; }
  /// Returns true if all partitions are being revoked, or may be by a join that the driver has not seen yet. In any
  /// other rebalance, the partitions that stay keep delivering.
  [[nodiscard]] bool holdsRecords() const noexcept {
    return !isInApplication_ && (pendingJoin_ || current_.event.revokesAll);
  }

  [[nodiscard]] Result<RevocationToken> extendRevocation();
  /// Returns true until the application has released its RevocationTokens.
  [[nodiscard]] bool isExtended() const noexcept { return !extension_.expired(); }
  /// Notifies the listener before the member leaves its group. Abandoned partitions are reported as lost.
  void notifyLeaving(bool abandons, bool mayExtend);
  /// Drops the subscription and its listener, and leaves the group without waiting.
  void leave(const std::string& reason);

 private:
  /// The event that is being applied. It is empty in Step::Idle.
  struct CurrentEvent {
    GroupEvent event = {};
    TimePoint giveUpAt = {};                           ///< when to stop waiting for the commit or a RevocationToken
    std::shared_ptr<AwaitedResult<void>> commit = {};  ///< the automatic commit of the revoked partitions
    std::exception_ptr thrown = {};                    ///< the first exception of a listener or assignor
  };
  /// The kind of onPartitionsRevoked() or onPartitionsLost() that is running.
  enum class Revocation : std::uint8_t { None, Final, Extensible };

  void takeEvent();
  void endEvent() noexcept;
  /// Returns false if the event has to wait for its commit, a RevocationToken or the listener.
  [[nodiscard]] bool reconcile(TimePoint now, bool listenerMayContinue);
  /// Returns when the current step stops waiting, or kNow if it has nothing to wait for.
  [[nodiscard]] TimePoint stepDueAt(const ConsumerShared& shared) const KLAMM_REQUIRES(shared.mutex);
  void stopRevoked(TimePoint now);
  void revoke();
  void releaseRevoked();
  void applyAssignment();
  void reportAssignment(bool listenerMayContinue);
  void acknowledge();
  void runAssignor();
  void startJoin();
  /// Runs the application's code, and saves its exception. The step is Idle afterwards if it has unsubscribed.
  template <class Call>
  void callApplication(Call call);
  /// Reports partitions to the listener as revoked or lost. Does nothing if called recursively.
  void notifyRevoked(const TopicPartitions& partitions, bool lost, bool mayExtend);

  const ConsumerSettings& settings_;
  ConsumerShared& shared_;
  const std::weak_ptr<ConsumerShared> weakShared_;  ///< for RevocationTokens, which may outlive the consumer
  DriverLink& link_;
  CommitSender& commits_;
  AutoCommitter& autoCommit_;
  AppliedMembership& membership_;

  std::shared_ptr<RebalanceListener> listener_;
  std::uint64_t reportedAssignments_ = 0;
  TopicPartitions unconfirmed_;  ///< given to an onPartitionsAssigned() that is not known to have finished
  Step step_ = Step::Idle;
  CurrentEvent current_;
  bool isInApplication_ = false;  ///< a listener or assignor is running, so a nested poll() must not start another
  Revocation revocation_ = Revocation::None;
  std::weak_ptr<const void> extension_;
  JoinReason dueJoin_ = JoinReason::None;
  std::shared_ptr<AwaitedResult<void>> pendingJoin_;  ///< set until the driver has seen the last startJoin()
};

}  // namespace klamm::consumer
