// Moves fetched records from the buffer into the result of a poll, and advances the positions. It runs on the
// application's thread, and corresponds to Java's FetchCollector.
//
// The buffer has a *queue* for each partition. An *entry* in it is that partition's data from one Fetch response, or an
// error. A poll starts with the first queue, whose *turn* it is. A queue whose turn ends moves to the back. A
// partition's *incarnation* grows whenever its position jumps, as in a seek, which makes its earlier entries stale.
//
// Invariants:
// - A position advances only past records that the poll returns. So a poll returns records or an error, never both, and
//   an exception restores the positions.
// - Records are read without the lock, because deserializers may be slow and may call the consumer. Meanwhile a
//   deserializer or the I/O thread may start a new incarnation, so the partition is looked up again afterwards.
// - An error is reported at its place in the partition: after the records before it, and before any that follow.

#include "consumer/application/fetch_collector.h"

#include <klamm/detail/cancellation.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <new>
#include <optional>
#include <utility>

#include "base/check.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {
namespace {

/// Leaves a wakeup pending, because poll() may still return the records before the interrupted one.
class PollInterruption final : public detail::Interruptible {
 public:
  PollInterruption(const DriverLink& link, const std::stop_token& stop) noexcept : link_(link), stop_(stop) {}
  bool isInterrupted() const noexcept override { return link_.hasWakeup() || stop_.stop_requested(); }

 private:
  const DriverLink& link_;
  const std::stop_token& stop_;
};

/// The memory for the decompressed batches that partitions leave half read at the end of their turns.
constexpr std::size_t kHalfReadBudget = std::size_t{32} * 1024 * 1024;
/// The length of a turn while the I/O thread decompresses for its partition.
constexpr Millis kHelpedTurn{20};
/// With a FetchBudget, a poll pays for the visits to at most this many partitions in Fetcher::plan().
constexpr std::size_t kPlannedPerPoll = 8;

enum class EntryStatus : std::uint8_t {
  Readable,
  Paused,
  Stale,  ///< revoked, or invalidated by a seek
};

EntryStatus statusOf(const ConsumerShared& shared, const FetchedPartition& entry) KLAMM_REQUIRES(shared.mutex) {
  const FetchedSource& source = entry.source();
  const PartitionState* state = shared.subscriptions.partitions().find(source.partition, source.incarnation);
  if (state == nullptr) return EntryStatus::Stale;
  // A paused partition keeps its records, but a broker's error is handled at once. If OFFSET_OUT_OF_RANGE waited for
  // resume(), its reset to the end would skip the records that were written during the pause.
  return state->paused && !entry.isBrokerError() ? EntryStatus::Paused : EntryStatus::Readable;
}

/// Makes one run of the last two, if two entries of a partition have added them. A result lists each partition once.
void mergeLastTwoRuns(std::vector<detail::PartitionRun>& runs) {
  if (runs.size() < 2 || runs[runs.size() - 2].partition != runs.back().partition) return;
  detail::PartitionRun last = std::move(runs.back());
  runs.pop_back();
  detail::PartitionRun& first = runs.back();
  first.runCount += last.runCount;
  first.count += last.count;
  first.next = std::move(last.next);
}

}  // namespace

/// One poll's way through the buffer. It visits each queue at most once, so a partition's records are contiguous.
struct FetchCollector::Round {
  detail::FetchedRecords& out;
  const detail::PollOptions& options;
  const std::size_t limit;

  bool hasBegun = false;
  FetchBuffer::Iterator queue = {};   ///< the one whose turn it is
  std::size_t queuesLeft = 0;         ///< including that one; 0 ends the poll
  FetchedPartition* entry = nullptr;  ///< set while its records are being read
  bool finishesBatch = false;         ///< the turn ends with that entry's open batch
  bool hasTakenRewound = false;       ///< the result has records that restoreTaken() had put back
  bool hasFreed = false;              ///< an entry has left the turns, which may make room for a fetch
};

FetchCollector::FetchCollector(const ConsumerSettings& settings, ConsumerShared& shared, DriverThread& thread,
                               DriverLink& link)
    : settings_(settings),
      shared_(shared),
      link_(link),
      helper_([&thread](net::Task task) { thread.post(std::move(task)); }) {}

void FetchCollector::followBudget() noexcept {
  hasBudget_ = true;
  helper_.disable();
}

void FetchCollector::continueFetching() {
  // A ParallelConsumer's poll ends whenever a partition is full. A plan for each would take quadratic time.
  if (hasBudget_) {
    const MutexLock lock(shared_.mutex);
    ++deferredPlans_;
    const bool isDue = deferredPlans_ * kPlannedPerPoll >= shared_.subscriptions.partitions().marked().size();
    if (!isDue && shared_.fetched.queueCount() > 0) return;
    deferredPlans_ = 0;
  }
  link_.continueFetching();
}

bool FetchCollector::hasWork(ConsumerShared& shared) {
  for (const FetchBuffer::Queue& queue : shared.fetched) {
    // A stale entry counts too. Only a poll removes it, and newer entries may be waiting after it.
    if (statusOf(shared, *queue.front()) != EntryStatus::Paused) return true;
  }
  return false;
}

Status FetchCollector::collect(detail::FetchedRecords& out, const detail::PollOptions& options) {
  KLAMM_CHECK(!isCollecting_);
  isCollecting_ = true;
  drained_.clear();

  // A deserializer may block, for example on a schema registry. wakeup() and the stop token may interrupt it, but a
  // pthread_cancel() must not unwind the stack in the middle of taking records.
  const PollInterruption interruption(link_, options.stop);
  detail::RecordDecoder* const decoder = options.decoder;
  std::optional<detail::CancellationGuard> noCancel;
  if (decoder != nullptr) {
    decoder->caller = &interruption;
    noCancel.emplace();
  }
  const ScopeExit collected([this, decoder] {
    isCollecting_ = false;
    if (decoder != nullptr) decoder->caller = nullptr;
  });

  Round round{.out = out, .options = options, .limit = std::min(settings_.maxPollRecords, options.maxRecords)};
  try {
    Status status;
    while (out.count < round.limit && status && pickEntry(round)) status = takeEntry(round);
    // The fetcher may have stopped because the buffer was full.
    if (round.hasFreed) continueFetching();
    KLAMM_CHECK(status || out.partitions.empty());  // the caller would lose the records
    // An interrupted deserializer fails for a good record, which the application might then skip. Report the wakeup
    // instead, or nothing for a stop. The record stays buffered, so if it is really bad, the next poll says so.
    if (errorCodeOf(status) == ErrorCode::SerializationFailed && interruption.isInterrupted())
      return link_.takeWakeup();
    return status;
  } catch (...) {
    // An allocation has failed. Any other exception of a deserializer only rejects its record.
    putBack(out.partitions, round.entry);
    throw;
  }
}

/// Restores the positions of records that were taken but will not reach the application.
void FetchCollector::putBack(const std::vector<detail::PartitionRun>& unseen,
                             const FetchedPartition* interrupted) noexcept {
  {
    const MutexLock lock(shared_.mutex);
    auto& subscriptions = shared_.subscriptions;
    // An exception left this entry read past its partition's position. Starting again at that position makes the entry
    // stale, and fetches its records again. With a newer incarnation, the entry is stale already, and startAt() could
    // cancel a reset or validation that has begun since.
    if (interrupted != nullptr) {
      const FetchedSource& source = interrupted->source();
      if (PartitionState* state = subscriptions.partitions().edit(source.partition, source.incarnation))
        subscriptions.startAt(*state, Position(state->position), /*validate=*/false);
    }

    for (const detail::PartitionRun& run : unseen) {
      PartitionState* state = subscriptions.partitions().edit(*run.partition);
      // Only undo the poll's own progress. Since then, the partition may have been revoked, begun a reset or moved
      // back.
      if (state != nullptr && state->hasPosition() && run.from < state->position.offset)
        subscriptions.startAt(*state, {.offset = run.from, .leaderEpoch = state->position.leaderEpoch},
                              /*validate=*/false);
    }
  }
  link_.postRun();
}

void FetchCollector::rewind(const detail::PartitionRun& run, const detail::RecordPlace& to) noexcept {
  const auto epoch = to.leaderEpoch >= 0 ? std::optional(to.leaderEpoch) : std::nullopt;
  try {
    if (restoreTaken(*run.partition, {to.offset, epoch})) return;
  } catch (const std::bad_alloc&) {  // fetching the records again needs no memory here
  }
  {
    const MutexLock lock(shared_.mutex);
    PartitionState* state = shared_.subscriptions.partitions().edit(*run.partition);
    // Since the poll, the partition may have been dropped, assigned again or reset.
    if (state == nullptr || state->name != run.partition || !state->hasPosition()) return;
    if (state->position.offset <= to.offset) return;
    shared_.subscriptions.startAt(*state, {to.offset, epoch, state->position.leaderEpoch},
                                  /*validate=*/state->phase == PartitionState::Phase::AwaitValidation);
  }
  link_.postRun();
}

/// A loop may end early, and a language binding puts back records that it cannot deliver yet. Unlike a seek, this needs
/// no new fetch, which could have to wait for the one in flight.
bool FetchCollector::restoreTaken(const TopicPartition& partition, const OffsetAndMetadata& to) {
  const MutexLock lock(shared_.mutex);
  PartitionState* state = shared_.subscriptions.partitions().edit(partition);
  if (state == nullptr) return false;

  // An entry is needed if it is not stale, and has been read past `to`. One of them must start at or before `to`, or
  // there would be a gap. That is either the entry that is partly read, or one that the last poll drained.
  // drained_ has the entries of all partitions. No two partitions share an incarnation, so isCurrent selects ours.
  const auto isCurrent = [&](const auto& entry) { return entry->source().incarnation == state->incarnation; };
  const auto isNeeded = [&](const auto& entry) { return isCurrent(entry) && to.offset < entry->position(); };
  const auto hasRecord = [&](const auto& entry) { return isNeeded(entry) && entry->firstOffset() <= to.offset; };
  const auto buffered = shared_.fetched.find(state->name.get());
  const bool isBuffered = buffered != shared_.fetched.end() && hasRecord(buffered->front());
  if (!isBuffered && std::ranges::none_of(drained_, hasRecord)) return false;

  // Move the drained entries back to the front of the queue, and rewind them. Leave out those that were delivered in
  // full: one that ends before `to` would move the position backwards in the next poll.
  FetchBuffer::Queue needed;
  for (auto at = drained_.begin(); at != drained_.end();) {
    const auto entry = at++;
    if (isNeeded(*entry)) needed.splice(needed.end(), drained_, entry);
  }
  for (const auto& entry : *shared_.fetched.restore(state->name.get(), needed)) {
    if (entry->drained()) state->bufferedBytes += entry->sizeInBytes();  // advancePosition() had subtracted it
    entry->rewind(to.offset);
  }
  state->position.offset = to.offset;
  state->position.offsetEpoch = to.leaderEpoch;
  return true;
}

// ---- taking turns ---------------------------------------------------------------------------------------------------

bool FetchCollector::pickEntry(Round& round) {
  const MutexLock lock(shared_.mutex);
  if (shared_.lossIsUnreported()) return false;  // report the loss first; the records are stale
  // Count the queues once. A queue that moves to the back must not come up again in this poll.
  if (!std::exchange(round.hasBegun, true)) {
    if (hasBudget_ && shared_.subscriptions.fetchBudget()->takeHasStale()) shared_.fetched.unparkAll();
    round.queue = shared_.fetched.begin();
    round.queuesLeft = shared_.fetched.queueCount();
  }

  while (round.queuesLeft > 0) {
    FetchedPartition& entry = *round.queue->front();
    switch (statusOf(shared_, entry)) {
      case EntryStatus::Stale:
        removeEntry(round, /*keeps=*/false);
        break;
      case EntryStatus::Paused:
        // The I/O thread decompresses for one entry at a time. The others would get no help until the pause ends.
        entry.abandonWindow();
        // A ParallelConsumer may have thousands of paused queues, and polls once or twice for each pause.
        if (const auto paused = round.queue++; hasBudget_) {
          shared_.fetched.park(paused);
          round.hasFreed = true;
        }
        --round.queuesLeft;
        break;
      case EntryStatus::Readable:
        // Records that were put back are returned without newer ones. They may all be put back again, and each
        // such poll would otherwise drain more entries and allow more fetches, so that the buffer grows without limit.
        if (round.hasTakenRewound && !entry.wasRewound()) return false;
        round.entry = &entry;
        // Read only to the end of a large open batch. Opening the next one would let the partition keep its turn again.
        // While the turn is extended anyway, there is no need to stop.
        round.finishesBatch = mustFinishBatch(entry) && !extendsTurn(entry);
        return true;
    }
  }
  return false;
}

Status FetchCollector::takeEntry(Round& round) {
  detail::FetchedRecords& out = round.out;
  FetchedPartition& entry = *round.entry;
  const std::size_t runs = out.runs.size();
  const std::size_t partitions = out.partitions.size();
  const std::size_t count = out.count;
  const std::uint64_t bytes = entry.bytesTaken();

  // If fetches may grow past max.partition.fetch.bytes, a poll still takes only about that much of an entry. A slow
  // application could otherwise exceed max.poll.interval.ms. A limit of 0 stops at the end of the open batch.
  const FetchSettings& fetch = settings_.fetch;
  const std::size_t piece = fetch.growthBudget > 0 ? static_cast<std::size_t>(fetch.partitionMaxBytes) : SIZE_MAX;
  const Status status =
      entry.take(round.limit - count, out, round.options.decoder, round.finishesBatch ? 0 : piece, &helper_);

  {
    const MutexLock lock(shared_.mutex);
    round.entry = nullptr;
    // A seek or a new leader has made the entry stale while it was being read. Drop what it has added. The partition
    // continues at its position, so these records would come twice, or against the seek.
    if (!advancePosition(entry)) {
      out.runs.resize(runs);
      out.partitions.resize(partitions);
      out.count = count;
      return {};
    }

    shared_.metrics.bytes += entry.bytesTaken() - bytes;
    shared_.metrics.records += out.count - count;
    // take() fails only if it has not moved the position. After any progress, it leaves the error to its next call.
    if (status) {
      mergeLastTwoRuns(out.partitions);
      // A rewound entry may have had only markers left. There is then nothing to put back.
      if (entry.wasRewound() && out.count > count) round.hasTakenRewound = true;
      advanceRound(round, entry);
      return {};
    }
  }

  // An error would lose the records that this poll has taken already. So, as in Java, return those first. The partition
  // keeps its turn, and the next poll reports the error.
  if (out.partitions.empty()) return handleError(entry, status.error());
  round.queuesLeft = 0;
  return {};
}

bool FetchCollector::advancePosition(const FetchedPartition& entry) {
  PartitionState* state = shared_.subscriptions.partitions().edit(entry.source().partition, entry.source().incarnation);
  if (state == nullptr) return false;
  FetchBudget* const budget = shared_.subscriptions.fetchBudget();
  if (const auto& batch = entry.openedBatch(); batch && budget != nullptr) budget->onRead(*state, *batch);
  SubscriptionState::onConsumed(*state, entry.position(), entry.epoch());
  if (const auto lag = state->lag(settings_.fetch.readCommitted))
    shared_.metrics.lag.add(static_cast<double>(*lag), shared_.polledAt());
  // An entry occupies its memory until the last record is taken. The fetcher limits itself by this count.
  if (entry.drained()) state->bufferedBytes -= std::min(state->bufferedBytes, entry.sizeInBytes());
  if (budget != nullptr) budget->recount(*state);
  return true;
}

void FetchCollector::advanceRound(Round& round, const FetchedPartition& entry) {
  // The partition goes on with its next entry, unless the poll is full, this entry has something left (the rest of a
  // large response, or an error), or only its open batch was to be read.
  const detail::FetchedRecords& out = round.out;
  const bool isFull = out.count == round.limit;
  const bool stops = isFull || !entry.drained() || round.finishesBatch;

  // A partition that stops normally goes to the back, so that no other waits for its whole backlog. It starts the next
  // poll instead if:
  // - it got only the rest of this one. The others could otherwise always leave it just one record.
  // - its next record is damaged or was rejected. The next poll must report that, and can only while it has no records.
  // - its open batch is too large to keep in memory, or the I/O thread is decompressing for it.
  const bool wasCutShort = isFull && out.partitions.back().count < out.count;
  const bool keepsTurn = wasCutShort || entry.stopsAtError() || mustFinishBatch(entry) || extendsTurn(entry);

  // A drained entry is kept for restoreTaken(). If the queue is gone, removeEntry() has ended the turn already.
  const bool hasQueue = !entry.drained() || removeEntry(round, /*keeps=*/true);
  if (!hasQueue || !stops) return;
  if (keepsTurn) {
    round.queuesLeft = 0;
    return;
  }
  shared_.fetched.passTurn(round.queue++);
  endTurn(round);
}

/// Returns true if the entry's open batch is too large to wait for its next turn. A thousand partitions could otherwise
/// each hold a decompressed batch. A single queue has no turn to wait for.
bool FetchCollector::mustFinishBatch(const FetchedPartition& entry) const noexcept {
  const std::size_t decompressed = entry.memoryInBytes() - entry.sizeInBytes();
  const std::size_t queues = shared_.fetched.queueCount();
  return queues > 1 && decompressed * queues > (hasBudget_ ? 0 : kHalfReadBudget);
}

/// The I/O thread decompresses the next batches (a *window*) for one partition at a time. With turns of one poll, a
/// fast reader would get hardly any of that help. The time limit keeps the other partitions from starving.
bool FetchCollector::extendsTurn(const FetchedPartition& entry) noexcept {
  // An entry gets a window when it opens a gzip or zstd batch with enough bytes after it, unless another entry's window
  // is unfinished. A ParallelConsumer's entries get none.
  if (!entry.hasWindow()) return false;
  const TimePoint now = shared_.polledAt();
  turnEndsAt_ = std::min(turnEndsAt_, now + kHelpedTurn);
  return now < turnEndsAt_;
}

/// Returns true if the queue has more entries. Otherwise the queue is gone, and its turn has ended.
bool FetchCollector::removeEntry(Round& round, bool keeps) {
  FetchBuffer::Queue freed;
  const auto next = std::next(round.queue);
  round.hasFreed = true;
  if (!shared_.fetched.moveFront(round.queue, keeps ? drained_ : freed)) return true;
  round.queue = next;
  endTurn(round);
  return false;
}

void FetchCollector::endTurn(Round& round) noexcept {
  KLAMM_CHECK(round.queuesLeft > 0);
  --round.queuesLeft;
  turnEndsAt_ = kNever;
}

Status FetchCollector::handleError(const FetchedPartition& fetched, Error error) {
  {
    const MutexLock lock(shared_.mutex);
    auto& subscriptions = shared_.subscriptions;
    PartitionState* state = subscriptions.partitions().edit(fetched.source().partition, fetched.source().incarnation);
    if (state == nullptr) return {};  // the entry has just become stale, and its error with it

    // The application sees an offset that is out of range only with auto.offset.reset=none.
    if (error.code() == ErrorCode::OffsetOutOfRange &&
        subscriptions.defaultReset(*state).kind != ResetPolicy::Kind::None) {
      state->isOutOfRange = true;
      subscriptions.requestReset(*state, subscriptions.defaultReset(*state));
      error = {};
    } else if (fetched.isBrokerError()) {
      // It may be transient, so drop the entry and let the next poll fetch again. startAt() clears the backoff, without
      // which a lasting error would cause a fetch for every poll.
      const TimePoint retryAt = state->retryAt;
      subscriptions.startAt(*state, Position(state->position), /*validate=*/false);
      subscriptions.suspend(*state);
      state->retryAt = retryAt;
    } else {
      // A damaged or rejected record stays buffered. Every poll fails until the application seeks past it.
      return fail(std::move(error));
    }
  }
  link_.postRun();
  return toStatus(std::move(error));
}

}  // namespace klamm::consumer
