#include "processing/scheduler.h"

#include <algorithm>
#include <functional>

#include "base/backoff.h"
#include "base/check.h"

namespace klamm::processing {
namespace {

constexpr Duration kPostponement = Millis(1000);

/// A partition is stuck if it takes this long for one of kStuckParts parts of its records, so about a minute for all.
constexpr Duration kStuckTime = Millis(1000);
constexpr std::int64_t kStuckParts = 64;
constexpr std::int64_t kMinFetchBytes = 16 * 1024;

/// These bound the memory for error messages, and for the producer's copies with their error headers.
constexpr std::size_t kMaxFailed = 1000;
constexpr std::int64_t kMaxForwardingBytes = 256 * 1024;

bool isDueLater(const PendingRecord* a, const PendingRecord* b) noexcept { return a->due > b->due; }

/// The last eighth is for fetches in flight, and for partitions that arrive while the others hold larger shares.
std::int64_t sumOfShares(const Options& options) noexcept { return options.maxBufferedBytes / 8 * 7; }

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
  for (const TopicPartition& partition : partitions) {
    Assignment* assignment = find(partition);
    if (assignment == nullptr || assignment->isDraining) continue;
    assignment->isDraining = true;
    assignment->ready.clear();
    activeInDraining_ += assignment->active;
  }
  std::erase_if(turns_, [](const Assignment* assignment) { return assignment->isDraining; });
  std::erase_if(timers_, [](const PendingRecord* pending) { return pending->assignment->isDraining; });
  std::make_heap(timers_.begin(), timers_.end(), isDueLater);
}

std::vector<std::stop_source> Scheduler::abandon() {
  std::vector<std::stop_source> stops;
  stops.reserve(current_.size());
  counts_.abandoned += std::exchange(activeInDraining_, 0);
  std::erase_if(failed_, [](const FailedRecord& failed) { return failed.pending->assignment->isDraining; });
  std::erase_if(resumed_, [this](const TopicPartition& partition) { return find(partition)->isDraining; });
  for (auto at = current_.begin(); at != current_.end();) {
    Assignment& assignment = *at->second;
    ++at;
    if (!assignment.isDraining) continue;
    current_.erase(assignment.partition);
    assignment.isAbandoned = true;
    if (assignment.paused) --counts_.paused;
    stops.push_back(assignment.stop);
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
  KLAMM_CHECK(assignment != nullptr || records.empty());
  if (assignment == nullptr) return -1;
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
    joinLane(pending);
  }
  return std::exchange(assignment->nextOffset, to);
}

bool Scheduler::pauseIfFull(const TopicPartition& partition, std::int64_t bytes) {
  const Capacity left = capacity(partition);
  Assignment* assignment = find(partition);
  if (left.fits(bytes) || assignment == nullptr) return !left.fits(bytes);
  if (!assignment->paused) ++counts_.paused;
  assignment->paused = Assignment::ResumeThreshold{.refusedBytes = bytes};
  if (!left.hasBytes(bytes)) assignment->paused->bytes = assignment->bytes / 2;
  if (left.records <= 0) assignment->paused->uncommitted = options_.maxUncommittedRecords / 2;
  return true;
}

FetchGrant Scheduler::grantFetch(const FetchedBytes& fetched, std::int64_t minimum, TimePoint now) {
  std::int64_t total = 0;
  for (const auto& [partition, bytes] : fetched) total += bytes;
  if (total < std::max(minimum, sumOfShares(options_) - counts_.bytes)) {
    // Each full partition may be left with two fetches. Unless their batches are large, those take an eighth.
    const std::int64_t bytes = options_.maxBufferedBytes / 8 / (2 * (counts_.paused + 1));
    return {.partitionBytes = static_cast<std::int32_t>(std::clamp<std::int64_t>(bytes, kMinFetchBytes, INT32_MAX))};
  }
  // Fetching a batch again is the price for not letting stuck partitions stop all the others.
  const bool isRoomWanted = counts_.paused < std::ssize(current_);
  FetchGrant grant;
  for (const auto& [partition, bytes] : fetched) {
    Assignment* assignment = find(partition);
    if (assignment == nullptr || !assignment->paused) continue;
    const std::int64_t finished = assignment->nextSequence - std::ssize(assignment->unfinished);
    if (assignment->finished < 0 ||
        finished - assignment->finished > std::ssize(assignment->unfinished) / kStuckParts) {
      assignment->finished = finished;
      assignment->progressAt = now;
    }
    const bool isLargest = !grant.discard || bytes > fetched.at(*grant.discard);
    if (isRoomWanted && now - assignment->progressAt >= kStuckTime && isLargest) grant.discard = partition;
  }
  return grant;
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
  if (left.ownBytes >= assignment.bytes && left.hasBytes(assignment.paused->refusedBytes))
    assignment.paused->bytes = INT64_MAX;
  maybeResume(assignment);
}

TimePoint Scheduler::advance(TimePoint now) {
  now_ = std::max(now_, now);
  while (!timers_.empty() && timers_.front()->due <= now_) {
    std::pop_heap(timers_.begin(), timers_.end(), isDueLater);
    PendingRecord& pending = *timers_.back();
    timers_.pop_back();
    makeReady(pending);
  }
  return timers_.empty() ? TimePoint::max() : timers_.front()->due;
}

// ---- lanes and queues -----------------------------------------------------------------------------------------------

void Scheduler::joinLane(PendingRecord& pending) {
  if (pending.lane != PendingRecord::kNoLane) pending.previousInLane = std::exchange(laneEnds_[pending.lane], &pending);
  if (pending.previousInLane != nullptr)
    pending.previousInLane->nextInLane = &pending;
  else
    release(pending);
}

PendingRecord* Scheduler::leaveLane(PendingRecord& pending) noexcept {
  PendingRecord* const previous = pending.previousInLane;
  PendingRecord* const next = pending.nextInLane;
  if (previous != nullptr) previous->nextInLane = next;
  if (next != nullptr)
    next->previousInLane = previous;
  else if (previous != nullptr)
    laneEnds_.find(pending.lane)->second = previous;
  else
    laneEnds_.erase(pending.lane);
  return previous == nullptr ? next : nullptr;
}

/// Lets the first record of a lane run as soon as it is due.
void Scheduler::release(PendingRecord& pending) {
  if (pending.due <= now_ && !pending.assignment->isDraining) {
    makeReady(pending);
    return;
  }
  PendingRecord::kStates.move(pending.state, PendingRecord::State::Waiting);
  if (pending.assignment->isDraining) return;
  timers_.push_back(&pending);
  std::push_heap(timers_.begin(), timers_.end(), isDueLater);
  if (timers_.front() == &pending) needsPoll_ = true;
}

void Scheduler::makeReady(PendingRecord& pending) {
  PendingRecord::kStates.move(pending.state, PendingRecord::State::Ready);
  auto& ready = pending.assignment->ready;
  ready.push_back({pending.sequence, &pending});
  std::push_heap(ready.begin(), ready.end(), std::greater());
  if (ready.size() == 1) turns_.push_back(pending.assignment);
}

void Scheduler::deactivate(Assignment& assignment) noexcept {
  KLAMM_CHECK(assignment.active > 0);
  --assignment.active;
  if (!assignment.isDraining || assignment.isAbandoned) return;
  --activeInDraining_;
  if (activeInDraining_ == 0) needsPoll_ = true;
}

void Scheduler::remove(PendingRecord& pending) {
  PendingRecord* const successor = leaveLane(pending);
  Assignment& assignment = *pending.assignment;
  assignment.bytes -= pending.bytes;
  counts_.bytes -= pending.bytes;
  KLAMM_CHECK(0 <= assignment.bytes && assignment.bytes <= counts_.bytes);
  --counts_.buffered;
  removed_.splice(removed_.end(), assignment.unfinished, pending.self);
  if (successor != nullptr) release(*successor);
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
  if (!wantsCommit_ && firstUnfinished(assignment) - assignment.sentSequence > options_.maxUncommittedRecords / 4) {
    wantsCommit_ = true;
    needsPoll_ = true;
  }
}

// ---- handlers -------------------------------------------------------------------------------------------------------

bool Scheduler::canStart() const noexcept {
  return !turns_.empty() && counts_.running < options_.concurrency && failed_.size() < kMaxFailed;
}

PendingRecord& Scheduler::start() {
  Assignment& assignment = *turns_.front();
  KLAMM_CHECK(!assignment.isDraining);
  auto& ready = assignment.ready;
  if (ready.size() > 1) turns_.push_back(&assignment);
  turns_.pop_front();
  std::pop_heap(ready.begin(), ready.end(), std::greater());
  PendingRecord& pending = *ready.back().pending;
  ready.pop_back();
  KLAMM_CHECK(pending.previousInLane == nullptr);
  PendingRecord::kStates.move(pending.state, PendingRecord::State::Running);
  ++pending.attempts;
  ++assignment.active;
  ++counts_.running;
  return pending;
}

void Scheduler::succeed(PendingRecord& pending) {
  --counts_.running;
  finish(pending, counts_.processed);
}

void Scheduler::putBack(PendingRecord& pending) {
  if (pending.assignment->isAbandoned) {
    succeed(pending);  // only frees it
    return;
  }
  --counts_.running;
  --pending.attempts;
  deactivate(*pending.assignment);
  release(pending);
}

Scheduler::FailureAction Scheduler::retryAfter(PendingRecord& pending, Duration pause, TimePoint now) {
  now_ = std::max(now_, now);
  pending.due = now + pause;
  ++counts_.retries;
  deactivate(*pending.assignment);
  release(pending);
  return FailureAction::Retry;
}

Scheduler::FailureAction Scheduler::fail(PendingRecord& pending, const Outcome& outcome, TimePoint now) {
  Assignment& assignment = *pending.assignment;
  if (assignment.isAbandoned) {
    succeed(pending);  // only frees it
    return FailureAction::Ignore;
  }
  --counts_.running;
  if (outcome.verdict == detail::Verdict::Postponed) {
    --pending.attempts;
    return retryAfter(pending, kPostponement, now);
  }
  const bool mayRetry = outcome.verdict == detail::Verdict::Failed;
  if (mayRetry && !assignment.stage->isRetry() && pending.attempts < options_.retry.attempts) {
    const ExponentialBackoff backoff{options_.retry.backoff, options_.retry.maxBackoff};
    return retryAfter(pending, backoff.after(pending.attempts, random_), now);
  }
  PendingRecord::kStates.move(pending.state, PendingRecord::State::Failed);
  const Stage* retry = mayRetry ? assignment.stage->next.get() : nullptr;
  if (outcome.verdict == detail::Verdict::Blocked || (retry == nullptr && options_.deadLetterTopic.empty())) {
    deactivate(assignment);
    return FailureAction::GiveUp;
  }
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
  counts.waiting = std::ssize(timers_);
  counts.assigned = std::ssize(current_);
  return counts;
}

}  // namespace klamm::processing
