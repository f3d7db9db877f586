// The thread that calls ParallelConsumer::run(). It polls a consumer, copies the records into the scheduler, commits
// what the handlers have finished, and is the consumer's rebalance listener. Java's client has no such class.
//
// A *stage* is a topic that the application named (a source), or one of its retry topics. A partition is *held* after
// auto.offset.reset has chosen its position: it delivers no records until that position is committed. To *release* a
// partition is to wait for its running handlers and note its final offset. To *abandon* it is to ignore them from now
// on.
//
// Invariants:
// - No commit passes an unfinished record. Every record before the consumer's position is in the scheduler or finished.
// - At most one periodic commit is under way, and `nextCommit_` is TimePoint::max() meanwhile.
// - No handler starts once the session may have expired, because another member may be handling the same keys.
// - `commitBy_` is TimePoint::max() until a stop has released all partitions. No partition is taken on after that.
//
// Other threads interrupt this one with the consumer's wakeup(), so ErrorCode::Wakeup is never a failure here.

#include "processing/processor.h"

#include <klamm/detail/cancellation.h>
#include <klamm/exceptions.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/health_board.h"
#include "base/process.h"
#include "client/config/config_table.h"
#include "consumer/common/scope_exit.h"
#include "processing/forwarder.h"
#include "processing/record_copier.h"
#include "processing/topics.h"
#include "processing/worker.h"

namespace klamm::processing {
namespace {

/// The time for the last commit of released partitions, and for leaving the group.
constexpr Millis kFinalCommitTimeout{5000};
/// How often to check for events that do not wake a poll, such as a renewed session.
constexpr Duration kCheckInterval = Millis(50);
constexpr Duration kHandlerCheckInterval = std::chrono::seconds(1);
/// After a longer poll, health() could forget a handler that hangs.
constexpr Duration kLongestPoll = HealthBoard::kMemory / 3;
/// How often unchanged offsets are committed again. The offsets of an empty KIP-848 group expire by the time of their
/// last commit. Renewing them at each commit would often store a deleted topic's offset for its successor.
constexpr Duration kRenewalInterval = std::chrono::hours(1);

Millis millisUntil(TimePoint deadline, TimePoint now) noexcept {
  return std::chrono::ceil<Millis>(std::clamp<Duration>(deadline - now, {}, std::chrono::hours(1)));
}

constexpr std::string_view kNoSession =
    "no handler starts until the group's coordinator confirms that the session has not expired";

Log withHealthBoard(Log log) {
  log.setHealthBoard(std::make_shared<HealthBoard>());
  return log;
}

Error forkedChildError() {
  return {ErrorCode::IllegalState, "cannot use this parallel consumer in a forked child: create a new one there"};
}

}  // namespace

Processor::Processor(Settings settings, std::unique_ptr<consumer::NetworkConsumer> consumer,
                     std::unique_ptr<detail::ProducerBackend> producer)
    : settings_(std::move(settings)),
      consumer_(std::move(consumer)),
      log_(withHealthBoard(client::logOf(settings_.consumer, access_.clientId()))),
      producer_(std::move(producer)),
      dispatcher_(std::make_shared<Dispatcher>(settings_.options, clock_, log_, [this] { wake(); })),
      timeToLeave_(consumer::timeToLeave(access_.groupSettings(), {.timeout = kFinalCommitTimeout})) {}

void Processor::operator delete(Processor* processor, std::destroying_delete_t) {
  // A forked child has none of the threads that the destructor would wait for. And if exit() destroys a static consumer
  // during run(), those threads still use it.
  if (!processor->owningProcess_.isCurrent() || processor->isRunning_) return;
  processor->~Processor();
  ::operator delete(processor);
}

void Processor::wake() noexcept {
  consumer_->wakeup();
  wake_.signal();
}

void Processor::stop(std::optional<Millis> timeout) noexcept {
  dispatcher_->stop(timeout);
  wake();
}

void Processor::setPaused(bool isPaused) {
  if (!owningProcess_.isCurrent()) throwError(forkedChildError());
  dispatcher_->with([&](Scheduler& scheduler) { scheduler.suspend(isPaused); });
}

std::unique_ptr<detail::TakenAttempt> Processor::take() { return takeAttempt(dispatcher_); }

std::exception_ptr Processor::run(const std::vector<std::string>& topics, BatchLimits limits, const Handler& handler) {
  const detail::CancellationGuard noCancel;
  if (!owningProcess_.isCurrent()) return exceptionOf(forkedChildError());
  // A run ends by closing the consumer, so there can be no second one.
  if (hasRun_.exchange(true))
    return exceptionOf({ErrorCode::IllegalState, "run() was already called: create a new ParallelConsumer"});
  isRunning_ = true;
  const consumer::ScopeExit ended([this] { isRunning_ = false; });

  // An error still ends with the last commit. An exception skips it, because the positions may then have passed records
  // that never reached the scheduler.
  dispatcher_->runGuarded([&] {
    Status status = start(topics, limits, handler);
    while (status && !dispatcher_->isStopping()) status = step();
    if (!status) dispatcher_->abort(exceptionOf(status.error()));
    finish();
  });

  // After an exception, finish() has not done this. Closing calls onPartitionsRevoked(), which must find nothing to
  // wait for or to commit.
  commitBy_ = std::min(commitBy_, clock_.now() + kFinalCommitTimeout - timeToLeave_);
  finalOffsets_.clear();
  dispatcher_->runGuarded([&] { abandon(assigned()); });
  std::exception_ptr failure = dispatcher_->close();

  const TimePoint closeBy = commitBy_ + timeToLeave_;
  dispatcher_->runGuarded([&] { static_cast<void>(consumer_->close(millisUntil(closeBy, clock_.now()))); });
  if (producer_) dispatcher_->runGuarded([&] { static_cast<void>(producer_->close(Millis(0))); });
  for (Thread& thread : threads_) thread.join();
  return failure;
}

Status Processor::start(const std::vector<std::string>& topics, BatchLimits limits, const Handler& handler) {
  KLAMM_TRY_ASSIGN(limits, checkedLimits(limits));
  dispatcher_->with([&](Scheduler& scheduler) { scheduler.setBatchLimits(limits); });
  KLAMM_TRY_ASSIGN(stages_, settings_.stagesOf(topics));
  KLAMM_TRY(subscribe({}));

  // If this member died before its first commit, the next owner would reset again, and with "latest" would skip the
  // unfinished records.
  access_.holdResets();
  // A record may reach a retry topic before the group has a position there. "latest" would skip it.
  for (const auto& [name, stage] : stages_) {
    if (stage->isRetry()) access_.alwaysResetToEarliest(name);
  }

  // There is a producer only if failed records go to retry or dead-letter topics.
  threads_.reserve(static_cast<std::size_t>(settings_.options.threads) + 1);
  if (producer_) {
    threads_.push_back(startThread(
        [this] { dispatcher_->runGuarded([&] { runForwarder(*dispatcher_, *producer_, settings_, clock_); }); }));
  }
  // The C library and Python bring their own threads, which call take().
  if (!handler) return {};
  // These threads run the application's code, so they keep its signal mask for crash handlers and child processes.
  for (int i = 0; i < settings_.options.threads; ++i)
    threads_.emplace_back([this, &handler] { dispatcher_->runGuarded([&] { runWorker(dispatcher_, handler); }); });
  return {};
}

Status Processor::subscribe(const std::set<std::string>& assignedTopics) {
  if (producer_) {
    auto missing = createMissingTopics(settings_, stages_, assignedTopics, *dispatcher_, wake_, log_);
    // A stop interrupts the creation of the topics, which is no failure of the run.
    if (!missing) return dispatcher_->isStopping() ? Status() : fail(missing.error());
    missingTopics_ = std::move(*missing);
  }

  std::vector<std::string> names;
  for (const auto& [name, stage] : stages_) {
    // A retry topic is not created until its source exists. Subscribing to it could make the broker create it, with the
    // default settings. A missing source is subscribed to, so that its assignment tells us when it appears.
    if (!stage->isRetry() || !missingTopics_.contains(name)) names.push_back(name);
  }
  return consumer_->subscribe(names, {std::shared_ptr<void>(), static_cast<RebalanceListener*>(this)});
}

// ---- reading and committing -----------------------------------------------------------------------------------------

Status Processor::step() {
  // The other threads wake this one only once until rearm(). So look for a stop again, or the poll could sleep through
  // it.
  dispatcher_->rearm();
  if (dispatcher_->isStopping()) return {};

  // Commit before the interval ends if a partition could stall otherwise: it has finished a quarter of
  // maxUncommittedRecords since its last commit, or it is held and its new position is safe to commit. But never do so
  // while a commit is under way, or during the backoff after a failed one.
  KLAMM_CHECK(!mayCommitEarly_ || nextCommit_ != TimePoint::max());
  const TimePoint now = clock_.now();
  const OffsetMap resets = access_.heldResets();
  TopicPartitions resumed;
  const TimePoint nextDue = dispatcher_->with([&](Scheduler& scheduler) {
    resumed = scheduler.takeResumed();
    if (mayCommitEarly_ && (scheduler.wantsCommit() || scheduler.isAnySafe(resets))) nextCommit_ = now;
    return scheduler.advance(now);
  });
  full_.resume(resumed);
  if (now >= nextCommit_) KLAMM_TRY(commitAsync(now));
  reportSlowHandlers(now);

  // Poll until the next work is due. Nothing wakes the poll when a held partition's position becomes safe to commit.
  const TimePoint nextCheck = now + (resets.empty() ? kLongestPoll : kCheckInterval);
  const TimePoint nextWork = std::min({nextDue, nextCommit_, nextCheck});
  const TimePoint nextSessionCheck = followSession(now);
  const TimePoint nextGrant = full_.makeRoom(now);
  return poll(std::min({nextWork, nextSessionCheck, nextGrant}));
}

TimePoint Processor::followSession(TimePoint now) {
  const BootTime bootTime = clock_.bootTime();
  // The member also leaves its group if this thread stands still for max.poll.interval.ms.
  const BootTime end =
      std::min(access_.sessionRenewedAt() + settings_.sessionTimeout, bootTime + settings_.maxPollInterval);
  dispatcher_->startUntil(end);

  const bool hadSession = hasSession_;
  hasSession_ = bootTime < end;
  // Warn once for each outage, and only if it holds up a partition. A member that is joining has no session either.
  if (hadSession && !hasSession_ && !assigned().empty()) {
    log_.warn("{}", kNoSession);
    reportLastingProblem(log_, &hasSession_, kNoSession);
  }
  if (!hadSession && hasSession_) clearProblem(log_, &hasSession_);

  // A heartbeat that renews the session does not wake the poll. Look again before the limit stops the handlers, and
  // often once it has.
  return now + (hasSession_ ? std::max((end - bootTime) / 2, kCheckInterval) : kCheckInterval);
}

Status Processor::poll(TimePoint until) {
  RecordCopier copier(*dispatcher_, stages_, settings_.options.ordering, clock_);
  detail::FetchedRecords fetched;
  const Status polled = consumer_->poll(millisUntil(until, clock_.now()), fetched, {.decoder = &copier});
  const std::optional<TopicPartition> full = copier.admit(fetched, log_);

  // The copier acts as the deserializer, and rejects a record that does not fit in the buffer. That is no failure, but
  // the partition must pause, or every poll would stop at the same record. `full` names that partition, unless the
  // handlers have made room meanwhile.
  const bool isRefusal = errorCodeOf(polled) == ErrorCode::SerializationFailed;
  if (!polled && !isRefusal && errorCodeOf(polled) != ErrorCode::Wakeup) return polled;
  if (full) full_.pause(*full, clock_.now());
  return {};
}

Status Processor::commitAsync(TimePoint now) {
  // Free the finished records. A poll does so only if new ones arrive.
  dispatcher_->with([](Scheduler& scheduler) { return scheduler.takeRemoved(); });
  if (now >= nextRenewal_) {
    nextRenewal_ = now + kRenewalInterval;
    dispatcher_->with([](Scheduler& scheduler) { scheduler.forgetCommittedOffsets(); });
  }

  const OffsetMap resets = access_.heldResets();
  const OffsetMap positions = access_.positions();
  Commit commit = dispatcher_->with([&](Scheduler& scheduler) { return scheduler.startCommit(positions, resets); });
  mayCommitEarly_ = commit.offsets.empty();
  // No offset has changed. The minimum pause keeps an auto.commit.interval.ms of 0 from spinning.
  if (commit.offsets.empty()) {
    nextCommit_ = now + std::max<Duration>(settings_.commitInterval, Millis(10));
    return {};
  }

  // A commit can fail in part, as for a deleted topic. The offsets that were stored still count, or that topic would
  // stall all the others.
  nextCommit_ = TimePoint::max();
  const auto stored = std::make_shared<OffsetMap>();
  return access_.commitAsync(
      std::move(commit.offsets), stored,
      [this, stored, progress = std::move(commit.progress)](const OffsetMap& offsets, const Error& error) {
        onCommit(error ? *stored : offsets, progress, error);
      });
}

void Processor::reportSlowHandlers(TimePoint now) {
  if (now < nextHandlerCheck_) return;
  nextHandlerCheck_ = now + kHandlerCheckInterval;
  const Error cause(ErrorCode::None, "its handler has not finished, so no later offset is committed");
  for (const auto& [partition, offset] :
       dispatcher_->with([](Scheduler& scheduler) { return scheduler.blockingOffsets(); })) {
    // A negative offset means that no running handler holds back this partition's commits.
    if (offset < 0)
      handlers_.succeed(partition, now);
    else
      handlers_.fail(partition, cause, now, {.offset = offset});
  }
}

void Processor::onCommit(const OffsetMap& stored, const std::vector<Commit::Progress>& progress, const Error& error) {
  KLAMM_CHECK(nextCommit_ == TimePoint::max() && !mayCommitEarly_);  // one commit at a time
  dispatcher_->with([&](Scheduler& scheduler) { scheduler.onCommitted(progress, stored); });
  static_cast<void>(consumer_->releaseResets(stored));  // fails only if the consumer has failed or is closed

  // A refused commit puts no record at risk, so the run goes on, as with a plain consumer's automatic commits. If the
  // member is fenced or has lost a permission, poll() ends the run.
  const bool isRefused = error && !error.retriable() && !consumer::isCausedByRebalance(error);
  if (isRefused) log_.warn("the automatic commit failed: {}", error.message());

  // Retry a transient failure soon. A refusal is likely to last, so it waits for the interval, and does not flood the
  // log.
  Duration pause = error ? settings_.retryBackoff : settings_.commitInterval;
  if (isRefused) pause = std::max<Duration>(pause, settings_.commitInterval);
  mayCommitEarly_ = !error;
  nextCommit_ = clock_.now() + pause;
  consumer_->wakeup();  // poll() needs a new timeout
}

// ---- rebalancing and stopping ---------------------------------------------------------------------------------------

TopicPartitions Processor::assigned() {
  return dispatcher_->with([](const Scheduler& scheduler) { return scheduler.assigned(); });
}

void Processor::onPartitionsAssigned(const TopicPartitions& partitions) {
  // finish() may poll to complete a rebalance. A consumer that is stopping takes on no new partitions.
  if (commitBy_ != TimePoint::max()) return;

  // A source that was missing exists now. Create its retry and dead-letter topics before any of its records can fail.
  std::set<std::string> appeared;
  for (const TopicPartition& partition : partitions) {
    if (missingTopics_.contains(partition.topic)) appeared.insert(partition.topic);
  }
  if (!appeared.empty()) {
    if (const Status status = subscribe(appeared); !status) dispatcher_->abort(exceptionOf(status.error()));
  }

  // The join has renewed the session, so handlers may start again.
  followSession(clock_.now());
  dispatcher_->with([&](Scheduler& scheduler) {
    for (const TopicPartition& partition : partitions) {
      if (const auto stage = stages_.find(partition.topic); stage != stages_.end())
        scheduler.assign(partition, stage->second);
    }
  });
}

void Processor::onPartitionsRevoked(const TopicPartitions& partitions) {
  // The group waits at most max.poll.interval.ms for this member. The handlers get up to half of that, and the commit
  // up to a quarter. During a stop, finish() has released the partitions already, and only their commit may be left.
  const Duration limit = settings_.maxPollInterval / 2;
  if (commitBy_ == TimePoint::max())
    release(partitions, clock_.now() + std::min<Duration>(settings_.options.drainTimeout, limit));
  const TimePoint deadline = std::min(commitBy_, clock_.now() + std::min<Duration>(kFinalCommitTimeout, limit / 2));
  if (const Status status = commitFinalOffsets(deadline); !status)
    log_.warn("some finished records will be handled again, because a commit failed: {}", status.error().message());

  // finish() must not retry these offsets, because it could overwrite the next owner's.
  for (const TopicPartition& partition : partitions) finalOffsets_.erase(partition);
  consumer_->wakeup();  // the commit may have consumed a wakeup
}

void Processor::onPartitionsLost(const TopicPartitions& partitions) {
  // The partitions may have a new owner already, so there is no waiting and no commit.
  finalOffsets_.clear();
  abandon(partitions);
}

void Processor::release(const TopicPartitions& partitions, TimePoint deadline) {
  KLAMM_CHECK(commitBy_ == TimePoint::max());  // or this would replace the offsets that a stop still has to commit
  dispatcher_->with([&](Scheduler& scheduler) { scheduler.drain(partitions); });

  // Wait for the running handlers, until the deadline or that of a stop. A loss does not signal `wake_`, so the waits
  // are short.
  for (;;) {
    dispatcher_->rearm();
    const TimePoint now = clock_.now();
    const TimePoint until = std::min(deadline, dispatcher_->stopDeadline());
    const auto [nextDue, isDrained] = dispatcher_->with(
        [&](Scheduler& scheduler) { return std::pair(scheduler.advance(now), scheduler.isDrained()); });
    // There is no poll during this wait, so the member would leave its group after max.poll.interval.ms.
    // keepMembership() counts as a poll. It returns false if the partitions are lost anyway, and nothing can be
    // committed then.
    if (!access_.keepMembership(now)) {
      onPartitionsLost(assigned());
      return;
    }
    // Drained means that no record of these partitions is in a handler, or on its way to a retry or dead-letter topic.
    if (isDrained || now >= until) break;
    followSession(now);
    wake_.waitUntil(std::min({until, nextDue, now + Millis(100)}));
  }

  // Note the offsets before abandon() removes the records that they depend on.
  OffsetMap all = access_.positions();
  OffsetMap positions;
  for (const TopicPartition& partition : partitions) positions.insert(all.extract(partition));
  finalOffsets_ = dispatcher_->with([&](Scheduler& scheduler) { return scheduler.startCommit(positions).offsets; });
  abandon(partitions);
}

void Processor::abandon(const TopicPartitions& partitions) {
  const std::int64_t before = dispatcher_->counts().abandoned;
  std::vector<std::stop_source> stops = dispatcher_->with([&](Scheduler& scheduler) {
    scheduler.drain(partitions);
    return scheduler.abandon();
  });
  // This runs the handlers' stop callbacks, so it must be outside the dispatcher's lock.
  for (std::stop_source& stop : stops) stop.request_stop();
  if (const std::int64_t count = dispatcher_->counts().abandoned - before; count > 0)
    log_.warn("abandoned the running work on {} record(s), which will be handled again", count);
}

Status Processor::commitFinalOffsets(TimePoint deadline) {
  while (!finalOffsets_.empty()) {
    const Status committed = consumer_->commitSync(finalOffsets_, millisUntil(deadline, clock_.now()));
    if (committed) break;
    // A worker or stop() may interrupt the commit with a wakeup. Giving up then would repeat finished records.
    if (errorCodeOf(committed) != ErrorCode::Wakeup || clock_.now() >= deadline) return committed;
  }
  finalOffsets_.clear();
  return {};
}

void Processor::finish() {
  release(assigned(), TimePoint::max());

  // Keep time for leaving the group. It would otherwise wait for this member's session to expire.
  commitBy_ = clock_.now() + kFinalCommitTimeout - timeToLeave_;
  Status status = commitFinalOffsets(commitBy_);
  // A cooperative member keeps its partitions while it rejoins, but can commit only afterwards. The join needs polls.
  while (errorCodeOf(status) == ErrorCode::RebalanceInProgress && clock_.now() < commitBy_) {
    status = poll(std::min(commitBy_, clock_.now() + settings_.retryBackoff));
    if (status) status = commitFinalOffsets(commitBy_);
  }
  if (!status)
    log_.warn("some finished records will be handled again, because a commit failed: {}", status.error().message());
}

Health Processor::health() const {
  // The clients' problems come first, because they cause ours. But after a failed run, they would only be "closed".
  Health own = healthOf(log_);
  if (!own.isHealthy() && dispatcher_->isStopping()) return own;
  if (Health health = consumer_->health(); !health.isHealthy()) return health;
  if (Health health = producer_ ? producer_->health() : Health(); !health.isHealthy()) return health;
  return own.isHealthy() ? Health{.problem = dispatcher_->problem()} : own;
}

Metrics Processor::metrics() const {
  if (!owningProcess_.isCurrent()) throwError(forkedChildError());
  const SchedulerCounts counts = dispatcher_->counts();
  const std::pair<const char*, std::int64_t> values[] = {{"records-in-flight", counts.running},
                                                         {"records-buffered", counts.buffered},
                                                         {"records-waiting", counts.waiting},
                                                         {"buffered-bytes", counts.bytes},
                                                         {"assigned-partitions", counts.assigned},
                                                         {"paused-partitions", counts.paused},
                                                         {"records-processed-total", counts.processed},
                                                         {"retries-total", counts.retries},
                                                         {"retry-topic-records-total", counts.retryTopicRecords},
                                                         {"dead-letters-total", counts.deadLetters},
                                                         {"records-abandoned-total", counts.abandoned},
                                                         {"discarded-bytes-total", full_.discardedBytes()}};

  Metrics metrics;
  for (const auto& [name, value] : values)
    metrics.push_back({.group = "parallel-consumer-metrics",
                       .name = name,
                       .tags = {{"group-id", settings_.group}},
                       .value = static_cast<double>(value)});
  std::ranges::move(valueOrThrow(consumer_->metrics()), std::back_inserter(metrics));
  if (producer_) std::ranges::move(producer_->metrics(), std::back_inserter(metrics));
  return metrics;
}

}  // namespace klamm::processing

namespace klamm::detail {

Result<std::unique_ptr<ParallelBackend>> makeParallelBackend(const Config& config, ParallelBackend::Options options) {
  const CancellationGuard noCancel;
  KLAMM_TRY_ASSIGN(processing::Settings settings, processing::Settings::from(config, std::move(options)));
  KLAMM_TRY_ASSIGN(auto consumer, consumer::makeNetworkConsumer(settings.consumer));
  std::unique_ptr<ProducerBackend> producer;
  // Only retry and dead-letter topics need a producer.
  if (settings.forwards()) {
    KLAMM_TRY_ASSIGN(producer, makeProducerBackend(settings.producer, nullptr));
  }
  return std::make_unique<processing::Processor>(std::move(settings), std::move(consumer), std::move(producer));
}

}  // namespace klamm::detail
