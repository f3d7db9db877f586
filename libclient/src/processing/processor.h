#pragma once
// The polling thread of a ParallelConsumer: it reads, commits, rebalances and stops.

#include <klamm/detail/parallel_backend.h>
#include <klamm/detail/producer_backend.h>

#include <atomic>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/process.h"
#include "base/result.h"
#include "base/thread.h"
#include "client/logging/stall_log.h"
#include "consumer/application/network_consumer.h"
#include "consumer/application/parallel_access.h"
#include "net/wakeup.h"
#include "processing/dispatcher.h"
#include "processing/paused_partitions.h"

namespace klamm::processing {

/// Threading: any thread may call stop(), setPaused(), metrics(), health() and take(). Everything else belongs to the
/// thread in run().
class Processor final : public detail::ParallelBackend, private RebalanceListener {
 public:
  /// `producer` is null if there are no retry or dead-letter topics.
  Processor(Settings settings, std::unique_ptr<consumer::NetworkConsumer> consumer,
            std::unique_ptr<detail::ProducerBackend> producer);
  /// Does nothing in a forked child, or if exit() destroys a static consumer during run().
  static void operator delete(Processor* processor, std::destroying_delete_t);

  std::exception_ptr run(const std::vector<std::string>& topics, BatchLimits limits, const Handler& handler) override;
  void stop(std::optional<Millis> timeout) noexcept override;
  void setPaused(bool isPaused) override;
  Metrics metrics() const override;
  Health health() const override;
  std::unique_ptr<detail::TakenAttempt> take() override;
  int readyDescriptor() override { return dispatcher_->readyDescriptor(); }

 private:
  void wake() noexcept;
  [[nodiscard]] Status start(const std::vector<std::string>& topics, BatchLimits limits, const Handler& handler);
  /// Creates the topics for failed records whose source exists, and subscribes.
  [[nodiscard]] Status subscribe(const std::set<std::string>& assignedTopics);
  [[nodiscard]] Status step();
  /// Returns when to call it again.
  TimePoint followSession(TimePoint now);
  [[nodiscard]] Status poll(TimePoint until);
  [[nodiscard]] Status commitAsync(TimePoint now);
  void onCommit(const OffsetMap& stored, const std::vector<Commit::Progress>& progress, const Error& error);

  void onPartitionsAssigned(const TopicPartitions& partitions) override;
  void onPartitionsRevoked(const TopicPartitions& partitions) override;
  void onPartitionsLost(const TopicPartitions& partitions) override;
  /// Waits for the partitions' active records, adds their offsets to finalOffsets_, and abandons them.
  void release(const TopicPartitions& partitions, TimePoint deadline);
  void abandon(const TopicPartitions& partitions);
  [[nodiscard]] Status commitFinalOffsets(TimePoint deadline);
  void finish();
  void reportSlowHandlers(TimePoint now);
  [[nodiscard]] TopicPartitions assigned();

  const Settings settings_;
  const OwningProcess owningProcess_;
  const Clock& clock_ = systemClock();
  const std::unique_ptr<consumer::NetworkConsumer> consumer_;
  consumer::ParallelAccess access_{*consumer_};
  const Log log_;
  const std::unique_ptr<detail::ProducerBackend> producer_;
  const std::shared_ptr<Dispatcher> dispatcher_;
  net::Wakeup wake_;  ///< for the waits outside poll()
  std::atomic<bool> hasRun_ = false;
  std::atomic<bool> isRunning_ = false;
  PausedPartitions full_{settings_, *dispatcher_, access_};
  Stages stages_;
  std::set<std::string> missingTopics_;  ///< sources that did not exist, and the topics that wait for them
  std::vector<Thread> threads_;

  client::StallLog handlers_{log_,
                             {.activity = "process",
                              .advice = "give the handler's calls a timeout",
                              .warnAfter = std::chrono::minutes(1),
                              .memory = std::chrono::hours(1)}};
  TimePoint nextHandlerCheck_ = {};
  bool hasSession_ = false;
  TimePoint nextCommit_ = {};   ///< TimePoint::max() while a commit is under way
  TimePoint nextRenewal_ = {};  ///< when unchanged offsets are committed again
  bool mayCommitEarly_ = true;
  OffsetMap finalOffsets_;                 ///< of released partitions that this member still owns
  TimePoint commitBy_ = TimePoint::max();  ///< set when all partitions are released for a stop
  const Millis timeToLeave_;               ///< follows commitBy_
};

}  // namespace klamm::processing
