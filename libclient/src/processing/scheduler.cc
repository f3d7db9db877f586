// Holds the unfinished records of a ParallelConsumer. It decides what follows the result of a handler, when a partition
// pauses, and which offsets to commit. Its RunQueue decides which records run next, and its Outage whether a failure is
// the record's fault. It does no I/O. Any thread runs it, under the Dispatcher's lock. Java's client has no such class.
//
// A *sequence* numbers the records of one assignment, without the gaps of offsets. A record is *active* while its
// handler runs, or while it is on its way to a retry or dead-letter topic (it is *forwarded*). A partition that is
// being given up first *drains*: it starts no record, and the polling thread may wait for its active ones. It is then
// *abandoned*, and their results are ignored. A partition's *share* is its equal part of the buffer. `needsPoll_` asks
// to wake the polling thread.
//
// Invariants:
// - An offset to commit passes neither the consumer's position nor an unfinished record of the current assignment.
// - Only a record that has failed alone is forwarded.
// - During an outage, no batch waits, so that the first record of any lane can be the probe.
// - An abandoned assignment keeps only the records that another thread is using, and is erased with the last of them.

#include "processing/scheduler.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/check.h"

namespace klamm::processing {
namespace {

/// These bound the memory for error messages, and for the producer's copies with their error headers.
constexpr std::size_t kMaxFailed = 1000;
constexpr std::int64_t kMaxForwardingBytes = 256 * 1024;

bool hasDrainingRecord(const Batch& batch) noexcept {
  return std::ranges::any_of(batch.records,
                             [](const PendingRecord* pending) { return pending->assignment->isDraining; });
}

void uncountAttempt(const Batch& batch) noexcept {
  for (PendingRecord* pending : batch.records) --pending->attempts;
}

std::int64_t firstUnfinished(const Assignment& assignment) noexcept {
  return assignment.unfinished.empty() ? assignment.nextSequence : assignment.unfinished.front().sequence;
}

std::int64_t uncommitted(const Assignment& assignment) noexcept {
  return assignment.nextSequence - assignment.committedSequence;
}

/// The position is lower than an unfinished offset if the log was truncated or the topic was recreated.
OffsetAndMetadata safeOffset(const Assignment& assignment, const OffsetAndMetadata& position) {
  if (assignment.unfinished.empty()) return position;
  const PendingRecord& first = assignment.unfinished.front();
  OffsetAndMetadata lowest{.offset = first.offset};
  // If this record is from before the position jumped back, its offset and epoch belong to the old log. Committing that
  // offset could skip unfinished records of the new log, which start at `rewoundTo`.
  if (first.sequence < assignment.rewoundAt)
    lowest.offset = std::min(first.offset, assignment.rewoundTo);
  else if (first.record.leaderEpoch() >= 0)
    lowest.leaderEpoch = first.record.leaderEpoch();
  return lowest.offset < position.offset ? lowest : position;
}

}  // namespace

// ---- partitions -----------------------------------------------------------------------------------------------------

Assignment* Scheduler::find(const TopicPartition& partition) const {
  const auto found = current_.find(partition);
  return found == current_.end() ? nullptr : found->second;
}

void Scheduler::assign(const TopicPartition& partition, std::shared_ptr<const Stage> stage) {
  if (current_.contains(partition)) return;
  ++lastNumber_;
  Assignment& assignment = assignments_[lastNumber_];
  assignment.partition = partition;
  assignment.stage = std::move(stage);
  assignment.number = lastNumber_;
  current_[partition] = &assignment;
}

TopicPartitions Scheduler::assigned() const {
  TopicPartitions partitions;
  for (const auto& [partition, assignment] : current_) partitions.push_back(partition);
  return partitions;
}

void Scheduler::drain(const TopicPartitions& partitions) {
  bool isAnyNew = false;
  for (const TopicPartition& partition : partitions) {
    Assignment* assignment = find(partition);
    // A partition is drained again just before it is abandoned. Its active records must not count twice.
    if (assignment == nullptr || assignment->isDraining) continue;
    assignment->isDraining = true;
    activeInDraining_ += assignment->active;
    isAnyNew = true;
  }
  if (isAnyNew) queue_.dropDraining();
}

std::vector<std::stop_source> Scheduler::abandon() {
  // A handler that is told to stop may skip any record of its batch, so the result counts for none of them.
  std::vector<std::stop_source> stops;
  for (Batch& batch : queue_.running()) {
    if (!hasDrainingRecord(batch)) continue;
    batch.isAbandoned = true;
    stops.push_back(batch.stop);
  }
  counts_.abandoned += std::exchange(activeInDraining_, 0);

  // The records in `failed_` are about to be removed. And the consumer cannot resume a partition that it has given up.
  std::erase_if(failed_, [](const FailedRecord& failed) { return failed.pending->assignment->isDraining; });
  std::erase_if(resumed_, [this](const TopicPartition& partition) { return find(partition)->isDraining; });

  for (auto at = current_.begin(); at != current_.end();) {
    Assignment& assignment = *at->second;
    ++at;
    if (!assignment.isDraining) continue;
    current_.erase(assignment.partition);
    assignment.isAbandoned = true;
    if (assignment.paused) --counts_.paused;

    // A handler or the forwarder still points to a running or forwarding record, so that one stays until its result.
    for (auto next = assignment.unfinished.begin(); next != assignment.unfinished.end();) {
      PendingRecord& pending = *next;
      ++next;
      if (pending.state != PendingRecord::State::Running && pending.state != PendingRecord::State::Forwarding)
        remove(pending);
    }
    if (assignment.unfinished.empty()) assignments_.erase(std::uint64_t{assignment.number});
  }
  return stops;
}

// ---- input ----------------------------------------------------------------------------------------------------------

Capacity Scheduler::capacity(const TopicPartition& partition) const {
  const Assignment* assignment = find(partition);
  if (assignment == nullptr) return {};
  const std::int64_t share = sumOfShares(options_) / std::ssize(current_);
  return {.records = options_.maxUncommittedRecords - uncommitted(*assignment),
          .ownBytes = share - assignment->bytes,
          .totalBytes = options_.maxBufferedBytes - counts_.bytes,
          .isEmpty = assignment->unfinished.empty()};
}

std::int64_t Scheduler::admit(const TopicPartition& partition, std::int64_t from, std::int64_t to,
                              std::list<PendingRecord> records) {
  Assignment* assignment = find(partition);
  // A consumer that is stopping may own a partition that it has not assigned here. That partition has no capacity.
  KLAMM_CHECK(assignment != nullptr || records.empty());
  if (assignment == nullptr) return -1;

  // The position has jumped back, because the log was truncated or the topic was recreated. Note where, for
  // safeOffset(). If records from before an earlier jump are still unfinished, the lower target counts.
  if (from < assignment->nextOffset) {
    const bool isRewound = firstUnfinished(*assignment) < assignment->rewoundAt;
    assignment->rewoundTo = isRewound ? std::min(assignment->rewoundTo, from) : from;
    assignment->rewoundAt = assignment->nextSequence;
  }

  while (!records.empty()) {
    PendingRecord& pending = records.front();
    pending.self = records.begin();
    pending.assignment = assignment;
    pending.sequence = assignment->nextSequence++;
    assignment->unfinished.splice(assignment->unfinished.end(), records, pending.self);
    assignment->bytes += pending.bytes;
    counts_.bytes += pending.bytes;
    ++counts_.buffered;
    queue_.add(pending);
  }
  return std::exchange(assignment->nextOffset, to);
}

bool Scheduler::pauseIfFull(const TopicPartition& partition, std::int64_t bytes) {
  const Capacity left = capacity(partition);
  Assignment* assignment = find(partition);
  // Handlers may have made room since the record was refused, or a rebalance may have taken the partition.
  if (left.fits(bytes) || assignment == nullptr) return !left.fits(bytes);

  // Only a limit that was reached gets a threshold. Waiting for half keeps the partition from pausing again after each
  // record.
  if (!assignment->paused) ++counts_.paused;
  assignment->paused = Assignment::ResumeThreshold{.refusedBytes = bytes};
  if (!left.hasBytes(bytes)) assignment->paused->bytes = assignment->bytes / 2;
  if (left.records <= 0) assignment->paused->uncommitted = options_.maxUncommittedRecords / 2;
  return true;
}

void Scheduler::maybeResume(Assignment& assignment) {
  if (!assignment.paused || assignment.bytes > assignment.paused->bytes ||
      uncommitted(assignment) > assignment.paused->uncommitted)
    return;
  resumed_.push_back(assignment.partition);
  assignment.paused.reset();
  --counts_.paused;
  needsPoll_ = true;
}

/// A partition can gain room without finishing a record: the others free the buffer, or its share grows.
void Scheduler::reviewPause(Assignment& assignment) {
  if (!assignment.paused) return;
  const Capacity left = capacity(assignment.partition);
  // Stop waiting for bytes if it holds at most half of its share, and the refused record would fit now. Otherwise one
  // stuck record could keep the partition paused although there is room.
  if (left.ownBytes >= assignment.bytes && left.hasBytes(assignment.paused->refusedBytes))
    assignment.paused->bytes = INT64_MAX;
  maybeResume(assignment);
}

// ---- time -----------------------------------------------------------------------------------------------------------

TimePoint Scheduler::nextDue() const noexcept {
  const bool awaitsProbe = outage_.isOn() && outage_.nextProbe() > queue_.now();
  return std::min(queue_.nextDue(), awaitsProbe ? outage_.nextProbe() : TimePoint::max());
}

TimePoint Scheduler::advance(TimePoint now) {
  queue_.advance(now);
  pollAt_ = nextDue();
  return pollAt_;
}

bool Scheduler::takeNeedsPoll() noexcept {
  // The polling thread runs the timers, and may be sleeping until a later time.
  if (const TimePoint due = nextDue(); due < pollAt_) {
    pollAt_ = due;
    needsPoll_ = true;
  }
  return std::exchange(needsPoll_, false);
}

// ---- ending a record ------------------------------------------------------------------------------------------------

void Scheduler::deactivate(Assignment& assignment) noexcept {
  KLAMM_CHECK(assignment.active > 0);
  --assignment.active;
  // The polling thread waits only for draining partitions, and abandon() has already reset the count.
  if (!assignment.isDraining || assignment.isAbandoned) return;
  --activeInDraining_;
  if (activeInDraining_ == 0) needsPoll_ = true;
}

void Scheduler::remove(PendingRecord& pending) {
  queue_.remove(pending);
  outage_.forget(pending.failures);
  Assignment& assignment = *pending.assignment;
  assignment.bytes -= pending.bytes;
  counts_.bytes -= pending.bytes;
  KLAMM_CHECK(0 <= assignment.bytes && assignment.bytes <= counts_.bytes);
  --counts_.buffered;
  removed_.splice(removed_.end(), assignment.unfinished, pending.self);
}

void Scheduler::finish(PendingRecord& pending, std::int64_t& total) {
  Assignment& assignment = *pending.assignment;
  deactivate(assignment);
  remove(pending);
  if (assignment.isAbandoned) {
    if (assignment.unfinished.empty()) assignments_.erase(std::uint64_t{assignment.number});
    return;
  }

  ++total;
  maybeResume(assignment);
  // Ask for an early commit once it would advance by a quarter of maxUncommittedRecords. A fast partition could
  // otherwise reach that limit, and pause until the commit interval ends.
  if (!wantsCommit_ && firstUnfinished(assignment) - assignment.sentSequence > options_.maxUncommittedRecords / 4) {
    wantsCommit_ = true;
    needsPoll_ = true;
  }
}

// ---- handlers -------------------------------------------------------------------------------------------------------

bool Scheduler::canStart() {
  // If handlers fail faster than the forwarder sends, they must wait, or the error messages in `failed_` would pile up.
  if (isSuspended_ || std::ssize(queue_.running()) >= options_.concurrency || failed_.size() >= kMaxFailed)
    return false;
  if (outage_.isOn()) return outage_.nextProbe() <= queue_.now() && queue_.hasProbe();
  return queue_.hasBatch();
}

Batch& Scheduler::start() {
  Batch& batch = outage_.isOn() ? queue_.takeProbe(outage_.chooseProbe(queue_.now())) : queue_.takeBatch();
  if (batch.isProbe) outage_.startProbe(queue_.now());
  for (PendingRecord* pending : batch.records) {
    ++pending->attempts;
    ++pending->assignment->active;
    batch.number = std::max(batch.number, pending->attempts);
  }
  counts_.running += std::ssize(batch.records);
  return batch;
}

bool Scheduler::mayStillStart(const Batch& batch) const noexcept { return !isSuspended_ && !hasDrainingRecord(batch); }

void Scheduler::succeed(Batch& batch) {
  if (batch.isAbandoned) {
    putBack(batch);
    return;
  }
  counts_.running -= std::ssize(batch.records);
  outage_.onSuccess();
  for (PendingRecord* pending : batch.records) finish(*pending, counts_.processed);
  queue_.end(batch);
}

void Scheduler::putBack(Batch& batch) {
  counts_.running -= std::ssize(batch.records);
  uncountAttempt(batch);
  if (batch.isProbe) outage_.cancelProbe();
  std::erase_if(batch.records, [this](PendingRecord* pending) {
    const bool isAbandoned = pending->assignment->isAbandoned;
    if (isAbandoned) finish(*pending, counts_.processed);  // only frees it
    return isAbandoned;
  });
  runAgain(batch, queue_.now());
}

void Scheduler::runAgain(Batch& batch, TimePoint due, bool halves) {
  for (PendingRecord* pending : batch.records) deactivate(*pending->assignment);
  if (batch.records.size() <= 1 || batch.isAbandoned || outage_.isOn() || hasDrainingRecord(batch))
    queue_.disband(batch, due);
  else if (halves)
    queue_.halve(batch);
  else
    queue_.hold(batch, due);
}

Duration Scheduler::backoffAfter(int failures) {
  return ExponentialBackoff{options_.retry.backoff, options_.retry.maxBackoff}.after(failures, random_);
}

Scheduler::FailureAction Scheduler::fail(Batch& batch, const Outcome& outcome, TimePoint now) {
  queue_.advance(now);
  if (batch.isAbandoned) {
    putBack(batch);
    return FailureAction::Ignore;
  }
  counts_.running -= std::ssize(batch.records);

  // A rejection says nothing about an outage, so the next probe need not wait.
  const bool isRejected = outcome.verdict == detail::Verdict::Rejected;
  if (batch.isProbe && isRejected) outage_.cancelProbe();
  const bool isPostponed = outcome.verdict == detail::Verdict::Postponed;
  if (batch.isProbe && !isRejected) outage_.failProbe(now, isPostponed, random_);

  if (isPostponed) {
    uncountAttempt(batch);
    counts_.retries += std::ssize(batch.records);
    runAgain(batch, now + outcome.pause);
    return FailureAction::Retry;
  }

  // Blocked means a schema mismatch or a denial by the registry, so the records may be good and must not move. No
  // commit passes them, and the run ends.
  if (outcome.verdict == detail::Verdict::Blocked) {
    runAgain(batch, TimePoint::max());
    return FailureAction::GiveUp;
  }
  return batch.records.size() > 1 ? failBatch(batch, isRejected, now) : failRecord(batch, outcome, now);
}

Scheduler::FailureAction Scheduler::failBatch(Batch& batch, bool isRejected, TimePoint now) {
  // The handler may not have seen a rejected batch, if one of its records cannot be deserialized.
  if (isRejected) {
    uncountAttempt(batch);
    runAgain(batch, now, /*halves=*/true);
    return FailureAction::Halve;
  }

  // Each key counts as failing. Otherwise the first record that halving isolates in an outage would seem to be the only
  // one, and would be given up.
  for (PendingRecord* pending : batch.records) {
    if (pending->previousInLane == nullptr) outage_.note(pending->failures, now);
  }
  counts_.retries += std::ssize(batch.records);
  ++batch.failures;
  const bool halves = batch.failures >= options_.retry.attempts;
  runAgain(batch, halves ? now : now + backoffAfter(batch.failures), halves);
  return halves ? FailureAction::Halve : FailureAction::Retry;
}

Scheduler::FailureAction Scheduler::failRecord(Batch& batch, const Outcome& outcome, TimePoint now) {
  PendingRecord& pending = *batch.records.front();
  Assignment& assignment = *pending.assignment;

  // A rejected record gets no retry. One from a retry topic gets a single attempt there, and then moves on.
  const bool mayRetry = outcome.verdict == detail::Verdict::Failed;
  if (mayRetry && !assignment.stage->isRetry()) {
    const bool wasOutage = outage_.isOn();
    // With one attempt, any bad record in a backlog would otherwise wait for the others.
    const std::int64_t untried = pending.attempts > 1 ? queue_.countUntried(Outage::kManyRecords) : 0;
    if (!outage_.judge(pending.failures, untried, now)) {
      if (outage_.isOn() && !wasOutage) queue_.dissolve();
      ++counts_.retries;
      // The probes have their own backoff. With this one too, a key would still wait after the outage.
      runAgain(batch, outage_.isOn() ? now : now + backoffAfter(pending.failures.total()));
      return FailureAction::Retry;
    }
  }

  PendingRecord::kStates.move(pending.state, PendingRecord::State::Failed);
  pending.batch = nullptr;
  outage_.forget(pending.failures);
  queue_.end(batch);
  // A record with no topic to go to stays unfinished. No commit passes it, and the run ends.
  const Stage* retry = mayRetry ? assignment.stage->next.get() : nullptr;
  if (retry == nullptr && options_.deadLetterTopic.empty()) {
    deactivate(assignment);
    return FailureAction::GiveUp;
  }

  // The record stays active and keeps its lane until the broker has stored its copy.
  failed_.push_back({&pending, retry, outcome});
  return retry != nullptr ? FailureAction::Retry : FailureAction::DeadLetter;
}

bool Scheduler::canForward() const noexcept { return !failed_.empty() && forwardingBytes_ < kMaxForwardingBytes; }

FailedRecord Scheduler::startForward() {
  FailedRecord failed = std::move(failed_.front());
  failed_.pop_front();
  PendingRecord::kStates.move(failed.pending->state, PendingRecord::State::Forwarding);
  forwardingBytes_ += failed.pending->bytes;
  return failed;
}

Scheduler::FailureAction Scheduler::onForwarded(PendingRecord& pending, bool isDeadLetter, bool isStored) {
  forwardingBytes_ -= pending.bytes;
  // A failed send must not end the run if the partition is abandoned. Its next owner handles the record again.
  if (isStored || pending.assignment->isAbandoned) {
    finish(pending, isDeadLetter ? counts_.deadLetters : counts_.retryTopicRecords);
    return FailureAction::Ignore;
  }
  PendingRecord::kStates.move(pending.state, PendingRecord::State::Failed);
  deactivate(*pending.assignment);
  return FailureAction::GiveUp;
}

// ---- commits --------------------------------------------------------------------------------------------------------

bool Scheduler::isAnySafe(const OffsetMap& positions) const {
  return std::any_of(positions.begin(), positions.end(), [this](const auto& entry) {
    const Assignment* assignment = find(entry.first);
    return assignment != nullptr && safeOffset(*assignment, entry.second).offset == entry.second.offset;
  });
}

Commit Scheduler::startCommit(const OffsetMap& positions, const OffsetMap& resets) {
  wantsCommit_ = false;
  Commit commit;
  for (const auto& [partition, position] : positions) {
    Assignment* assignment = find(partition);
    if (assignment == nullptr) continue;
    reviewPause(*assignment);
    OffsetAndMetadata offset = safeOffset(*assignment, position);
    const std::int64_t sequence = firstUnfinished(*assignment);
    assignment->sentSequence = sequence;

    // Skip a partition that has not moved. But after auto.offset.reset, a partition delivers nothing until its position
    // is committed, even if that is the same number as before. And if records have finished while the offset stayed, as
    // after a jump back, only a commit stops them from counting as uncommitted.
    const bool isReset = offset.offset == position.offset && resets.contains(partition);
    if (!isReset && offset.offset == assignment->committedOffset && sequence == assignment->committedSequence) continue;
    commit.progress.push_back({assignment->number, sequence, offset.offset});
    commit.offsets.emplace(partition, std::move(offset));
  }
  return commit;
}

void Scheduler::forgetCommittedOffsets() noexcept {
  for (auto& [number, assignment] : assignments_) assignment.committedOffset = -1;
}

void Scheduler::onCommitted(const std::vector<Commit::Progress>& progress, const OffsetMap& stored) {
  for (const Commit::Progress& entry : progress) {
    const auto found = assignments_.find(entry.assignment);
    // The partition may have been given up while the commit was under way. A commit can also fail for only some
    // partitions, and the next one must repeat those.
    if (found == assignments_.end() || found->second.isAbandoned || !stored.contains(found->second.partition)) continue;
    found->second.committedSequence = entry.sequence;
    found->second.committedOffset = entry.offset;
    maybeResume(found->second);
  }
}

std::vector<std::pair<TopicPartition, std::int64_t>> Scheduler::blockingOffsets() const {
  std::vector<std::pair<TopicPartition, std::int64_t>> offsets;
  for (const auto& [partition, assignment] : current_) {
    const auto& unfinished = assignment->unfinished;
    const bool isRunning = !unfinished.empty() && unfinished.front().state == PendingRecord::State::Running;
    offsets.emplace_back(partition, isRunning ? unfinished.front().offset : -1);
  }
  return offsets;
}

SchedulerCounts Scheduler::counts() const noexcept {
  SchedulerCounts counts = counts_;
  counts.waiting = queue_.countWaiting();
  counts.assigned = std::ssize(current_);
  return counts;
}

}  // namespace klamm::processing
