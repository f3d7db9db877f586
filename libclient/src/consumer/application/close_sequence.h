#pragma once
// The steps of closing. close() waits between them; after closeAsync(), poll() performs them.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/state_table.h"
#include "consumer/application/reconciler.h"
#include "consumer/common/first_exception.h"

namespace klamm::consumer {

/// Returns the part of a stop's timeout that its commits must leave unused. Without it, a commit that keeps failing
/// would leave no time to tell the coordinator, and the whole group would wait for this member's session to expire.
[[nodiscard]] Millis timeToLeave(const GroupSettings& group, const CloseOptions& options) noexcept;

/// Performs every step, even if the deadline has passed, the consumer has failed or a listener throws:
///
///     Open            -> Commit            begin()
///     Commit          -> AwaitCommit       starts the final automatic commit
///     AwaitCommit     -> AwaitAllCommits   logs its failure
///     AwaitAllCommits -> Notify            runs the callbacks of the application's commits
///     Notify          -> AwaitToken        tells the listener
///     AwaitToken      -> Leave             the listener's RevocationTokens are released, or close() blocks
///     Leave           -> AwaitLeave        after the listener's commits, leaves the group and the fetch sessions
///     AwaitLeave      -> Stop              logs a timeout
///     Stop            -> Closed            stops the I/O thread, and fails the calls that remain
///
/// Threading: the application's thread. A listener or callback may call the consumer, and so any of these methods.
class CloseSequence {
 public:
  enum class Step : std::uint8_t {
    Open,
    Commit,
    AwaitCommit,
    AwaitAllCommits,
    Notify,
    AwaitToken,
    Leave,
    AwaitLeave,
    Stop,
    Closed,
  };
  static constexpr StateTable<Step, 10> kStates = {
      "CloseSequence",
      {
          {Step::Open, "Open", {Step::Commit}},
          {Step::Commit, "Commit", {Step::AwaitCommit}},
          {Step::AwaitCommit, "AwaitCommit", {Step::AwaitAllCommits}},
          {Step::AwaitAllCommits, "AwaitAllCommits", {Step::Notify}},
          {Step::Notify, "Notify", {Step::AwaitToken}},
          {Step::AwaitToken, "AwaitToken", {Step::Leave}},
          {Step::Leave, "Leave", {Step::AwaitLeave}},
          {Step::AwaitLeave, "AwaitLeave", {Step::Stop}},
          {Step::Stop, "Stop", {Step::Closed}},
          {Step::Closed, "Closed", {}},
      },
  };

  CloseSequence(const ConsumerSettings& settings, ConsumerShared& shared, DriverLink& link, CommitSender& commits,
                Reconciler& reconciler)
      : settings_(settings), shared_(shared), link_(link), commits_(commits), reconciler_(reconciler) {}

  /// Performs no step yet. A second call can only shorten the timeout, or abandon the records.
  void begin(const CloseOptions& options, bool abandonsRecords);
  /// Calls `callback` after the last step, or at once if that is past.
  void whenClosed(DoneCallback callback);
  /// Performs the steps, and returns early if one has to wait past `until`. After the last step, throws the first
  /// exception of a listener or callback.
  void run(TimePoint until);
  /// Blocks until the consumer is closed. Does nothing if called by a listener or callback that run() has called.
  void runToEnd();
  /// Returns when the current step stops waiting, or kNow if it has nothing to wait for.
  [[nodiscard]] TimePoint dueAt(const ConsumerShared& shared) const KLAMM_REQUIRES(shared.mutex);

  /// Returns when the commits must have ended, or kNever before begin().
  [[nodiscard]] TimePoint commitsEndAt() const noexcept { return commitsEndAt_; }
  [[nodiscard]] bool hasBegun() const noexcept { return step_ != Step::Open; }
  [[nodiscard]] bool isClosed() const noexcept { return step_ == Step::Closed; }
  /// Returns true between closeAsync() and its callback, except inside run().
  [[nodiscard]] bool needsPoll() const noexcept { return hasBegun() && !isClosed() && !isRunning_; }
  /// Returns true if a poll() in progress must return, because its listener or callback has begun to close.
  [[nodiscard]] bool endsPoll() const noexcept { return isClosed() || needsPoll(); }
  /// Returns true if the listener must not commit, because the application may not have processed its last records.
  [[nodiscard]] bool abandonsRecords() const noexcept { return abandonsRecords_; }

 private:
  [[nodiscard]] TimePoint requestDeadline() const noexcept {
    return std::min(step_ == Step::AwaitLeave ? deadline_ : commitsEndAt_, requestsEndAt_);
  }
  void restartRequestTimeout() { requestsEndAt_ = link_.now() + settings_.group.requestTimeout; }
  void runStep();
  void startFinalCommit();
  void awaitToken();
  void startLeave();
  [[nodiscard]] Status takeRequestResult();
  void stop();

  const ConsumerSettings& settings_;
  ConsumerShared& shared_;
  DriverLink& link_;
  CommitSender& commits_;
  Reconciler& reconciler_;

  Step step_ = Step::Open;
  GroupMembershipOperation operation_ = {};
  TimePoint deadline_ = kNever;
  TimePoint commitsEndAt_ = kNever;  ///< the deadline of all steps before the leave
  TimePoint requestsEndAt_ = kNever;
  bool abandonsRecords_ = false;
  bool blocks_ = false;                           ///< close() has been called
  bool isRunning_ = false;                        ///< run() is on the stack, and may have called the application
  std::shared_ptr<AwaitedResult<void>> request_;  ///< the final commit, and then the departure from the group
  std::vector<DoneCallback> callbacks_;
  FirstException thrown_;
};

}  // namespace klamm::consumer
