#pragma once
// The application's half of a consumer.

#include <klamm/detail/consumer_backend.h>

#include <atomic>
#include <cstdint>
#include <exception>
#include <map>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/health_board.h"
#include "base/process.h"
#include "base/result.h"
#include "consumer/application/applied_membership.h"
#include "consumer/application/auto_committer.h"
#include "consumer/application/close_sequence.h"
#include "consumer/application/commit_sender.h"
#include "consumer/application/driver_link.h"
#include "consumer/application/fetch_collector.h"
#include "consumer/application/reconciler.h"
#include "consumer/common/unfinished_records.h"
#include "consumer/state/consumer_shared.h"
#include "consumer/state/settings.h"

namespace klamm::consumer {

/// Implements ConsumerBackend. Validates the calls and runs the loop of poll(). Its parts keep most of the state.
///
/// Threading: one thread at a time, enforced by Guard; any thread may call wakeup(), metrics() and health().
/// ConsumerShared holds the state shared with the driver. Its mutex is never held during a listener, callback or wait.
class NetworkConsumer final : public detail::ConsumerBackend {
 public:
  NetworkConsumer(ConsumerSettings settings, std::shared_ptr<ConsumerShared> shared,
                  std::unique_ptr<DriverThread> thread);
  ~NetworkConsumer() override;
  /// Does nothing in a forked child, because the resources belong to the parent.
  static void operator delete(NetworkConsumer* backend, std::destroying_delete_t);

  void setObserver(std::shared_ptr<detail::ConsumerObserver> observer) noexcept override;
  Status subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener) override;
  Status subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener) override;
  Status subscribeOnBroker(SubscriptionPattern pattern, std::shared_ptr<RebalanceListener> listener) override;
  Status unsubscribe() override;
  Status assign(TopicPartitions partitions) override;
  Result<TopicPartitions> assignment() override;
  Result<std::vector<std::string>> subscription() override;
  Status poll(Millis timeout, detail::FetchedRecords& out, const detail::PollOptions& options = {}) override;
  Status poll(Millis timeout, detail::SharedResult& out, const detail::PollOptions& options = {}) override;
  Status commitSync(std::optional<OffsetMap> offsets, const WaitLimit& limit) override;
  Status commitAsync(std::optional<OffsetMap> offsets, CommitCallback callback) override;
  Status putBack(const TopicPartition& partition, OffsetAndMetadata first) override;
  Status seek(const TopicPartition& partition, OffsetAndMetadata to) override;
  Status seekToBeginning(const TopicPartitions& partitions) override;
  Status seekToEnd(const TopicPartitions& partitions) override;
  Result<std::int64_t> position(const TopicPartition& partition, const WaitLimit& limit) override;
  Result<OffsetMap> committed(const TopicPartitions& partitions, const WaitLimit& limit) override;
  Result<std::map<TopicPartition, std::int64_t>> beginningOffsets(const TopicPartitions& partitions,
                                                                  const WaitLimit& limit) override;
  Result<std::map<TopicPartition, std::int64_t>> endOffsets(const TopicPartitions& partitions,
                                                            const WaitLimit& limit) override;
  Result<std::map<TopicPartition, std::optional<OffsetAndTimestamp>>> offsetsForTimes(
      const std::map<TopicPartition, std::int64_t>& times, const WaitLimit& limit) override;
  Result<std::vector<PartitionInfo>> partitionsFor(const std::string& topic, const WaitLimit& limit) override;
  Result<std::map<std::string, std::vector<PartitionInfo>>> listTopics(const WaitLimit& limit) override;
  Status pause(const TopicPartitions& partitions) override;
  Status resume(const TopicPartitions& partitions) override;
  Result<TopicPartitions> paused() override;
  Result<OffsetMap> positions() override;
  Result<std::optional<std::int64_t>> currentLag(const TopicPartition& partition) override;
  Result<ConsumerGroupMetadata> groupMetadata() override;
  Status enforceRebalance(std::string reason) override;
  Result<Metrics> metrics() override;
  [[nodiscard]] Health health() const override { return healthOf(thread_->log()); }
  [[nodiscard]] bool suitsTransactions() const noexcept override {
    return !settings_.autoCommit && settings_.fetch.readCommitted;
  }
  [[nodiscard]] Millis maxPollInterval() const noexcept override;
  [[nodiscard]] bool hasWakeup() const noexcept override { return link_.hasWakeup(); }
  Status holdForTransactions(bool holds) override;
  Result<OffsetMap> heldResets() override;
  Status releaseResets(const OffsetMap& committed) override;
  void wakeup() noexcept override;
  using ConsumerBackend::close;
  Status close(const CloseOptions& options) override;
  Result<int> readyDescriptor() override;
  /// Points to the ReadySignal, which the simulation waits on.
  [[nodiscard]] std::weak_ptr<const void> lifetime() const noexcept override { return ready_; }
  Result<RevocationToken> extendRevocation() override;
  Result<bool> hasRecords(std::size_t count) override;
  Status commitWithRetries(std::optional<OffsetMap> offsets, ApiTimeout timeout, DoneCallback callback,
                           const void* key = nullptr) override;
  Status abandonCommit(const void* key) override;
  Status committedAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                        LookupCallback<OffsetAndMetadata> callback) override;
  Status beginningOffsetsAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                               LookupCallback<std::int64_t> callback) override;
  Status endOffsetsAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                         LookupCallback<std::int64_t> callback) override;
  Status offsetsForTimesAsync(const std::map<TopicPartition, std::int64_t>& times, ApiTimeout timeout,
                              LookupCallback<std::optional<OffsetAndTimestamp>> callback) override;
  Status partitionsForAsync(const std::string& topic, ApiTimeout timeout,
                            LookupCallback<PartitionInfo> callback) override;
  Status closeAsync(const CloseOptions& options, DoneCallback callback) override;

 private:
  friend class ParallelAccess;
  friend class ReadingAccess;
  class Guard;
  /// The work of one pass of poll(). Usually it only reads records.
  struct PollWork {
    TimePoint now = {};
    bool isPollable = false;    ///< the consumer has a subscription or a manual assignment
    bool runsEvents = false;    ///< there are callbacks, errors or group events to deliver, or requests to start
    bool commits = false;       ///< an automatic commit may start
    bool readsRecords = false;  ///< no rebalance holds them back
    TimePoint due = kNever;     ///< the time of the next work other than records, unless the driver reports a change
    std::uint64_t changes = 0;  ///< set by beginPass(): the count that a wait after this pass starts from
  };

  /// Checks the call, and puts back the unfinished records of the last poll.
  [[nodiscard]] Status beginPoll(const Guard& guard);
  [[nodiscard]] Status runPoll(Guard& guard, Millis timeout, detail::FetchedRecords& out,
                               const detail::PollOptions& options);
  /// Moves the positions back to the records of the last poll that are not `finished`, and forgets that poll.
  void rewind(Finished finished) noexcept;
  /// Returns the offset at which the next poll continues.
  [[nodiscard]] std::int64_t nextOffset(const PartitionState& state) const noexcept;
  [[nodiscard]] bool isUnwinding() const noexcept { return std::uncaught_exceptions() > exceptionsAtStart_; }
  [[nodiscard]] Status closeNow(const CloseOptions& options, bool isDestroyed);

  // runPoll() calls one of these four.
  /// Runs the events and takes records. Waits for up to `timeout` if there are none.
  [[nodiscard]] Status pollForRecords(TimePoint now, Millis timeout, detail::FetchedRecords& out,
                                      const detail::PollOptions& options);
  /// The first half of a binding's poll, with a PollOptions::maxRecords of 0. Does not wait.
  [[nodiscard]] Status pollForEvents(TimePoint now, detail::FetchedRecords& out, const detail::PollOptions& options);
  /// The second half, with PollOptions::onlyTakes. Does not wait.
  [[nodiscard]] Status takeRecords(detail::FetchedRecords& out, const detail::PollOptions& options);
  /// Performs the steps of closing after closeAsync().
  [[nodiscard]] Status continueClose(Millis timeout);

  // The steps of a poll.
  /// Decides what poll() does, how long it waits, and when the descriptor for event loops is readable.
  [[nodiscard]] PollWork nextWork(TimePoint now) const KLAMM_REQUIRES(shared_->mutex);
  /// Records a poll, and returns its work.
  [[nodiscard]] PollWork beginPass(TimePoint now);
  [[nodiscard]] PollWork remainingWork(TimePoint now) const;
  void notePoll(TimePoint now) noexcept;
  /// Records a poll at the precise time, and returns that time.
  TimePoint notePollNow() noexcept;

  [[nodiscard]] Status runPass(PollWork work, detail::FetchedRecords& out, const detail::PollOptions& options);
  /// Follows the `last` pass with one after each change, until a position advances or the poll has to end.
  [[nodiscard]] Status awaitProgress(PollWork last, TimePoint deadline, detail::FetchedRecords& out,
                                     const detail::PollOptions& options);
  [[nodiscard]] Status commitAndCollect(const PollWork& work, detail::FetchedRecords& out,
                                        const detail::PollOptions& options);
  /// A binding's listener may continue after it returns, or fail without an exception. If `listenerMayContinue`, the
  /// work that depends on the listener is therefore left for the next call.
  [[nodiscard]] Status runEvents(TimePoint now, bool listenerMayContinue);
  /// After a long gap between polls, waits for the membership to check max.poll.interval.ms. Subtracts the wait from
  /// `timeout`. If that is too short, isCheckingPollInterval() stays true, and the next call continues the wait.
  [[nodiscard]] Status checkPollInterval(TimePoint now, Millis& timeout);
  [[nodiscard]] bool isCheckingPollInterval() const noexcept { return pollIntervalCheck_ != nullptr; }
  /// Returns the longest time that may pass between two polls while the consumer is idle.
  [[nodiscard]] Duration idlePollInterval() const noexcept;

  /// Begins a poll of a consumer that has a descriptor for event loops. Returns the precise time.
  [[nodiscard]] TimePoint noteLoopPoll(Millis readyWithin) noexcept;
  /// Sets the descriptor for event loops to the time of the next work. See Guard::withholdRecords() for `withheldAt`.
  void rearm(std::optional<std::uint64_t> withheldAt) noexcept;

  /// Describes one topic or all of them, and retries until the timeout.
  [[nodiscard]] Result<PartitionsByTopic> describeTopics(const std::optional<std::string>& only,
                                                         const WaitLimit& limit);
  /// Returns true if a listener, callback or deserializer has made the current call.
  [[nodiscard]] bool isNestedCall() const noexcept { return depth_ > 1; }
  [[nodiscard]] TimePoint deadlineOf(ApiTimeout timeout) const;
  [[nodiscard]] Status checkHasGroup() const;
  [[nodiscard]] Status checkNoOpenRange() const;
  void closeRange();
  [[nodiscard]] Status checkSubscribable() const;
  /// Validates a commit. If `offsets` is absent, sets it to the positions of all partitions.
  [[nodiscard]] Status prepareCommit(std::optional<OffsetMap>& offsets);
  [[nodiscard]] Status commitNow(OffsetMap offsets, TimePoint deadline, const std::stop_token& stop);
  /// See ParallelAccess::commitAsync(). `stored` may be null.
  [[nodiscard]] Status startAsyncCommit(std::optional<OffsetMap> offsets, std::shared_ptr<OffsetMap> stored,
                                        CommitCallback callback);
  [[nodiscard]] Status runCommitCallbacks();
  [[nodiscard]] Status reset(const TopicPartitions& partitions, ResetPolicy::Kind kind);
  [[nodiscard]] Status setPaused(const TopicPartitions& partitions, bool paused);
  /// These run an offset lookup. The first blocks.
  template <class Offset, class Query>
  [[nodiscard]] Result<std::map<TopicPartition, Offset>> lookUp(Query query, const WaitLimit& limit);
  template <class Query, class Offset>
  [[nodiscard]] Status lookUp(Query query, ApiTimeout timeout, LookupCallback<Offset>& to);

  const ConsumerSettings settings_;
  const OwningProcess owningProcess_;
  const int exceptionsAtStart_ = std::uncaught_exceptions();
  std::shared_ptr<ReadySignal> ready_;      ///< null until readyDescriptor()
  std::shared_ptr<ConsumerShared> shared_;  ///< a RevocationToken holds it weakly
  std::unique_ptr<DriverThread> thread_;
  const Clock& clock_;

  DriverLink link_;
  AppliedMembership membership_;
  CommitSender commits_;
  AutoCommitter autoCommit_;
  Reconciler reconciler_;
  CloseSequence closing_;
  UnfinishedRecords unfinished_;
  FetchCollector collector_;

  std::atomic<std::thread::id> callingThread_{};
  int depth_ = 0;               ///< nesting depth of calls from listeners and callbacks
  bool wasPollable_ = false;    ///< at the last poll(); a loop that still waits must learn of an unsubscribe()
  bool hasOnlyTaken_ = false;   ///< in the last poll(), so only the binding knows if those records are finished
  TimePoint readyBy_ = kNever;  ///< see PollOptions::readyWithin
  std::shared_ptr<AwaitedResult<void>> pollIntervalCheck_;  ///< see checkPollInterval()
  const void* openRange_ = nullptr;                         ///< see ReadingAccess::openRange()
  /// The flags that abandon the commits with a key. Each expires with its commit.
  std::map<const void*, std::weak_ptr<std::atomic<bool>>> keyedCommits_;
};

/// Fails if the configuration is invalid.
[[nodiscard]] Result<std::unique_ptr<NetworkConsumer>> makeNetworkConsumer(const Config& config,
                                                                           const Assignors& assignors = {});

}  // namespace klamm::consumer
