#pragma once
// The application's half of a consumer.

#include <klamm/detail/consumer_backend.h>

#include <atomic>
#include <exception>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/process.h"
#include "consumer/engine.h"
#include "consumer/settings.h"
#include "consumer/shared.h"
#include "net/loop.h"

namespace klamm::consumer {

/// The thread that the engine runs on.
/// Threading: post() from the application's thread; stop() once.
class EngineThread {
 public:
  virtual ~EngineThread() = default;
  [[nodiscard]] virtual Engine& engine() = 0;
  [[nodiscard]] virtual client::Metadata& metadata() = 0;
  [[nodiscard]] virtual const Clock& clock() const = 0;
  [[nodiscard]] virtual const Log& log() const = 0;
  /// Runs a task on the engine's thread. Returns false if it has stopped.
  virtual bool post(net::Task task) = 0;
  /// Cancels requests and stops the thread. Returns within milliseconds.
  virtual void stop() = 0;
};

/// Implements ConsumerBackend. Runs listeners and callbacks, takes records from the buffer and waits for the engine.
///
/// Threading: one thread at a time, enforced by Guard; any thread may call wakeup(). ConsumerShared holds the state
/// shared with the engine. Its mutex is never held during a listener, callback or wait.
class NetworkConsumer final : public detail::ConsumerBackend {
 public:
  NetworkConsumer(ConsumerSettings settings, std::shared_ptr<ConsumerShared> shared,
                  std::unique_ptr<EngineThread> thread);
  ~NetworkConsumer() override;
  /// Does nothing in a forked child, because the resources belong to the parent.
  static void operator delete(NetworkConsumer* backend, std::destroying_delete_t);

  void setObserver(std::shared_ptr<detail::ConsumerObserver> observer) noexcept override;
  Error subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener) override;
  Error subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener) override;
  Error subscribeOnBroker(SubscriptionPattern pattern, std::shared_ptr<RebalanceListener> listener) override;
  Error unsubscribe() override;
  Error assign(TopicPartitions partitions) override;
  Error assignment(TopicPartitions& out) override;
  Error subscription(std::vector<std::string>& out) override;
  Error poll(Millis timeout, detail::FetchedRecords& out, const detail::PollOptions& options = {}) override;
  Error commitSync(std::optional<OffsetMap> offsets, Timeout timeout) override;
  Error commitAsync(std::optional<OffsetMap> offsets, CommitCallback callback) override;
  Error seek(const TopicPartition& partition, OffsetAndMetadata to) override;
  Error seekToBeginning(const TopicPartitions& partitions) override;
  Error seekToEnd(const TopicPartitions& partitions) override;
  Error position(const TopicPartition& partition, Timeout timeout, std::int64_t& out) override;
  Error committed(const TopicPartitions& partitions, Timeout timeout, OffsetMap& out) override;
  Error beginningOffsets(const TopicPartitions& partitions, Timeout timeout,
                         std::map<TopicPartition, std::int64_t>& out) override;
  Error endOffsets(const TopicPartitions& partitions, Timeout timeout,
                   std::map<TopicPartition, std::int64_t>& out) override;
  Error offsetsForTimes(const std::map<TopicPartition, std::int64_t>& times, Timeout timeout,
                        std::map<TopicPartition, std::optional<OffsetAndTimestamp>>& out) override;
  Error partitionsFor(const std::string& topic, Timeout timeout, std::vector<PartitionInfo>& out) override;
  Error listTopics(Timeout timeout, std::map<std::string, std::vector<PartitionInfo>>& out) override;
  Error pause(const TopicPartitions& partitions) override;
  Error resume(const TopicPartitions& partitions) override;
  Error paused(TopicPartitions& out) override;
  Error positions(OffsetMap& out) override;
  Error currentLag(const TopicPartition& partition, std::optional<std::int64_t>& out) override;
  Error groupMetadata(ConsumerGroupMetadata& out) override;
  Error enforceRebalance(std::string reason) override;
  Error metrics(Metrics& out) override;
  [[nodiscard]] bool suitsTransactions() const noexcept override {
    return !settings_.autoCommit && settings_.fetch.readCommitted;
  }
  void wakeup() noexcept override;
  using ConsumerBackend::close;
  Error close(const CloseOptions& options) override;
  Error readyDescriptor(int& out) override;
  [[nodiscard]] std::weak_ptr<const void> lifetime() const noexcept override { return ready_; }
  Error extendRevocation(RevocationToken& out) override;
  Error commitWithRetries(std::optional<OffsetMap> offsets, Timeout timeout, DoneCallback callback) override;
  Error committedAsync(const TopicPartitions& partitions, Timeout timeout,
                       LookupCallback<OffsetAndMetadata> callback) override;
  Error beginningOffsetsAsync(const TopicPartitions& partitions, Timeout timeout,
                              LookupCallback<std::int64_t> callback) override;
  Error endOffsetsAsync(const TopicPartitions& partitions, Timeout timeout,
                        LookupCallback<std::int64_t> callback) override;
  Error offsetsForTimesAsync(const std::map<TopicPartition, std::int64_t>& times, Timeout timeout,
                             LookupCallback<std::optional<OffsetAndTimestamp>> callback) override;
  Error partitionsForAsync(const std::string& topic, Timeout timeout, LookupCallback<PartitionInfo> callback) override;
  Error closeAsync(const CloseOptions& options, DoneCallback callback) override;

  // For the parallel consumer, which calls them on its polling thread.
  /// Returns the positions that are known.
  [[nodiscard]] OffsetMap positions() const;
  /// Frees a partition's buffered records, which will be fetched again. Unlike a seek, it remembers the topic's id.
  void discardFetched(const TopicPartition& partition);
  /// Overrides auto.offset.reset for one topic.
  void alwaysResetToEarliest(const std::string& topic);
  /// Warns whenever a position is out of range. With `toEarliest`, that position resets to the start of the log.
  void reportOutOfRange(bool toEarliest) noexcept { outOfRange_ = {.warns = true, .toEarliest = toEarliest}; }
  /// Counts as a poll for max.poll.interval.ms. Returns false if the partitions are already lost.
  [[nodiscard]] bool keepMembership(TimePoint now);

 private:
  class Guard;
  /// The group event that poll() is applying. After std::bad_alloc, the next poll() continues with the same step.
  struct Reconciliation {
    enum class Step : std::uint8_t { Stop, Commit, Revoke, Release, Assign, Acknowledge };
    GroupEvent event = {};
    Step step = Step::Stop;
    TimePoint giveUpAt = {};                     ///< when to stop waiting for the commit or a RevocationToken
    std::shared_ptr<Awaited<void>> commit = {};  ///< the automatic commit of the revoked partitions
    std::exception_ptr thrown = {};              ///< the first exception of a listener or assignor
  };
  /// A close() or closeAsync() in progress.
  struct Closing {
    enum class Step : std::uint8_t { Commit, AwaitCommit, AwaitAllCommits, Notify, AwaitToken, Leave, AwaitLeave, End };
    GroupMembershipOperation operation = {};
    TimePoint deadline = {};
    Step step = Step::Commit;
    bool blocks = false;                          ///< close() has been called
    bool isRunning = false;                       ///< runClose() is on the stack, and may have called the application
    std::shared_ptr<Awaited<void>> request = {};  ///< the final commit, and then the departure from the group
    std::vector<DoneCallback> callbacks = {};
    std::exception_ptr thrown = {};  ///< the first exception of a listener or callback
  };
  enum class Turn : std::uint8_t { Go, Blocked };

  // poll() and its parts: poll.cc
  /// The state that poll() checks before returning records, read under one lock. Usually none of it needs action.
  struct PollStatus {
    TimePoint now;
    bool isPollable;
    bool hasEvents;      ///< there are callbacks or errors to deliver, or requests to start
    bool retriesCommit;  ///< an automatic commit failed
    std::uint64_t changes;
  };
  [[nodiscard]] PollStatus pollStatus(TimePoint now);
  void notePoll(TimePoint now) noexcept;
  /// Handles pending events and returns the available records.
  [[nodiscard]] Error pollOnce(PollStatus& seen, detail::FetchedRecords& out, detail::RecordDecoder* decoder);
  /// Repeats pollOnce() after each change, until a position advances or the poll has to end.
  [[nodiscard]] Error awaitProgress(PollStatus& seen, TimePoint deadline, detail::FetchedRecords& out,
                                    const detail::PollOptions& options);
  [[nodiscard]] Error runEvents(TimePoint now, Turn& turn);
  [[nodiscard]] Error takeError();
  void runCommitCallbacks();
  /// Lets the engine look up positions and, for Demand::Records, fetch.
  void demand(Demand level);
  /// After a long gap between polls, waits for the membership to check max.poll.interval.ms. Subtracts the wait from
  /// `timeout`, and fails with RequestTimedOut if that is too short. The next call then continues the wait.
  [[nodiscard]] Error checkSilence(TimePoint now, Millis& timeout);
  /// Returns the longest time that may pass between two polls while the consumer is idle.
  [[nodiscard]] Duration idlePollInterval() const noexcept;
  void maybeAutoCommit(TimePoint now);
  void startAutoCommit(OffsetMap offsets, TimePoint now);
  /// Moves buffered records to `out`. If it throws std::bad_alloc, the positions are unchanged.
  [[nodiscard]] Error drain(detail::FetchedRecords& out, detail::RecordDecoder* decoder);
  [[nodiscard]] Error takeFetched(detail::FetchedRecords& out, detail::RecordDecoder* decoder,
                                  FetchedPartition*& fetched);
  void putBack(const detail::FetchedRecords& unseen, const FetchedPartition* interrupted) noexcept;
  [[nodiscard]] FetchedPartition* pickFetched(bool& freed) KLAMM_REQUIRES(shared_->mutex);
  [[nodiscard]] bool settle(FetchedPartition& fetched, bool& freed) KLAMM_REQUIRES(shared_->mutex);
  [[nodiscard]] Error damage(const FetchedPartition& fetched, Error error);

  // Group events: rebalance.cc
  [[nodiscard]] Turn runGroupEvents(TimePoint now);
  /// Moves the next event, if any, to reconciliation_.
  void takeGroupEvent();
  /// Applies reconciliation_. Returns false if it has to wait for its commit or a RevocationToken.
  [[nodiscard]] bool reconcile(TimePoint now);
  void stopRevoked(Reconciliation& current, TimePoint now);
  [[nodiscard]] bool mustWait(const Reconciliation& current, TimePoint now) const KLAMM_REQUIRES(shared_->mutex);
  void revoke();
  void releaseRevoked();
  void adopt();
  void lead(Reconciliation& current);
  /// Runs the application's code, and saves its exception. reconciliation_ is empty afterwards if it has unsubscribed.
  template <class Call>
  void callApplication(Call call);
  /// Makes the current or the next poll() call Engine::join.
  void requestJoin(bool subscribed = false) noexcept { dueJoin_ = subscribed || dueJoin_.value_or(false); }
  void startJoin();
  /// Returns true until the engine has seen the last startJoin(), which may revoke the partitions.
  [[nodiscard]] bool isJoinPending();
  /// Reports partitions to the listener as revoked or lost. Does nothing if called recursively.
  void notifyRevoked(const TopicPartitions& partitions, bool lost, bool mayExtend);
  /// Notifies the listener before the member leaves its group.
  void notifyLeaving(bool mayExtend);

  // The descriptor for event loops: readiness.cc
  void rearm() noexcept;
  /// Returns when poll() has work, unless the engine reports a change earlier.
  [[nodiscard]] TimePoint nextWork(TimePoint now) const KLAMM_REQUIRES(shared_->mutex);
  [[nodiscard]] bool hasRecords() const KLAMM_REQUIRES(shared_->mutex);

  // Leaving and closing: close.cc
  void dropSubscription(const std::string& reason);
  [[nodiscard]] Error beginClose(const CloseOptions& options);
  /// Returns true between closeAsync() and its callback.
  [[nodiscard]] bool closesInPoll() const noexcept { return closing_ && !closing_->isRunning && !closed_; }
  /// Performs the steps of closing_. Returns early if one has to wait past `until`.
  void runClose(TimePoint until);
  /// Returns when the current step stops waiting. That is in the past if it has nothing to wait for.
  [[nodiscard]] TimePoint closeStepDue() const KLAMM_REQUIRES(shared_->mutex);
  void runCloseStep();
  void startFinalCommit();
  [[nodiscard]] Error closeRequestError();
  void finishClose();

  // Waiting.
  /// Extra time to wait after a deadline, so that the engine's more specific timeout error can arrive.
  static constexpr Millis kResultGracePeriod{100};
  /// Describes one topic or all of them, and retries until the timeout.
  [[nodiscard]] Error describeTopics(const std::optional<std::string>& only, Timeout timeout, PartitionsByTopic& out);
  [[nodiscard]] TimePoint deadlineOf(Timeout timeout) const;
  [[nodiscard]] Error takeWakeup();
  /// Adds the last connection failure to a timeout; returns other errors unchanged.
  [[nodiscard]] Error withCause(Error error);
  /// Waits for a change after `seen`, or until the deadline. Returns Wakeup if interrupted.
  [[nodiscard]] Error waitForChange(std::uint64_t& seen, TimePoint deadline, bool interruptible = true);
  /// Runs `task(engine)` on the I/O thread, without waiting.
  template <class Task>
  void callEngine(Task task);
  /// Runs `task(engine, done)` on the I/O thread, and waits until it calls `done` with a Result<T>.
  template <class T, class Task>
  [[nodiscard]] Result<T> callEngine(TimePoint deadline, Task task);
  /// Returns a function that stores the result and wakes the application's thread.
  template <class T>
  [[nodiscard]] std::function<void(Result<T>)> completing(std::shared_ptr<Awaited<T>> awaited);
  template <class T>
  [[nodiscard]] Result<T> await(Awaited<T>& awaited, TimePoint deadline);
  /// Schedules the engine. If memory runs out, the next poll() retries.
  void postRun() noexcept;
  /// Schedules the engine if the fetcher is waiting for the buffer to drain.
  void continueFetching();

  [[nodiscard]] Error needGroup() const;
  /// Validates a commit. If `offsets` is absent, sets it to the positions of all partitions.
  [[nodiscard]] Error prepareCommit(std::optional<OffsetMap>& offsets);
  [[nodiscard]] Error commitNow(OffsetMap offsets, TimePoint deadline);
  void startCommit(OffsetCommits::Commit commit);
  /// Starts a commit that is retried until the deadline.
  [[nodiscard]] std::shared_ptr<Awaited<void>> startAwaitedCommit(OffsetCommits::Commit commit);
  /// Arranges for the observer to be called before the commit's own callback if the commit succeeds.
  void observe(OffsetCommits::Commit& commit);
  [[nodiscard]] Error reset(const TopicPartitions& partitions, ResetPolicy::Kind kind);
  [[nodiscard]] Error setPaused(const TopicPartitions& partitions, bool paused);
  /// Runs an offset lookup. `to` is either the map to fill, which blocks, or a callback.
  template <class Query, class Offset>
  [[nodiscard]] Error lookUp(Query query, Timeout timeout, std::map<TopicPartition, Offset>& to);
  template <class Query, class Offset>
  [[nodiscard]] Error lookUp(Query query, Timeout timeout, LookupCallback<Offset>& to);

  const ConsumerSettings settings_;
  const HomeProcess home_;
  std::shared_ptr<ReadySignal> ready_;      ///< null until readyDescriptor()
  std::shared_ptr<ConsumerShared> shared_;  ///< a RevocationToken holds it weakly
  std::unique_ptr<EngineThread> thread_;
  const Clock& clock_;

  std::atomic<std::thread::id> user_{};
  int depth_ = 0;  ///< nesting depth of calls from listeners and callbacks
  std::optional<Closing> closing_;
  bool closed_ = false;
  bool notifyingRevoked_ = false;
  bool mayExtend_ = false;               ///< the listener that is running may extend its revocation
  std::weak_ptr<const void> extension_;  ///< expires when the application has released its RevocationTokens
  bool draining_ = false;                ///< poll() is reading from the buffer, so a deserializer must not clear it
  const int exceptionsAtStart_ = std::uncaught_exceptions();
  bool unwinding_ = false;       ///< close() runs because of an exception, and must not commit
  bool runIsDue_ = false;        ///< postRun() ran out of memory
  bool inGroupEvent_ = false;    ///< a listener or assignor is running, so a nested poll() must not start another
  std::optional<bool> dueJoin_;  ///< present if Engine::join is due; true if the subscription is new
  std::shared_ptr<Awaited<void>> pendingJoin_;
  std::shared_ptr<Awaited<void>> silenceCheck_;  ///< see checkSilence()
  std::shared_ptr<RebalanceListener> listener_;
  std::shared_ptr<detail::ConsumerObserver> observer_;
  std::optional<Reconciliation> reconciliation_;
  bool hasAssignment_ = false;  ///< the group has given the application partitions, or an empty list
  /// The member id and generation of the last assignment. They are kept after an eviction, because the broker does not
  /// fence transactional commits that have no member id and generation.
  ConsumerGroupMetadata assignee_;
  TimePoint nextAutoCommit_ = TimePoint::max();
  TimePoint repeatAutoCommitAt_ = {};  ///< earliest time to commit unchanged positions again
  OffsetMap lastAutoCommit_;
  struct {
    bool warns = false;
    bool toEarliest = false;
  } outOfRange_;
};

/// Returns null and sets `error` if the configuration is invalid.
[[nodiscard]] std::unique_ptr<NetworkConsumer> makeNetworkConsumer(const Config& config, Error& error,
                                                                   const Assignors& assignors = {});

}  // namespace klamm::consumer
