#include "consumer/application/fetch_collector.h"

#include <klamm/detail/cancellation.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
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

enum class EntryStatus : std::uint8_t {
  Readable,
  Paused,
  Stale,  ///< revoked, or invalidated by a seek
};

EntryStatus statusOf(const ConsumerShared& shared, const FetchedPartition& entry) KLAMM_REQUIRES(shared.mutex) {
  const FetchedSource& source = entry.source();
  const PartitionState* state = shared.subscriptions.partitions().find(source.partition, source.incarnation);
  if (state == nullptr) return EntryStatus::Stale;
  // A reset to the end must not wait for resume(), because it would skip the records of the pause.
  return state->paused && !entry.isBrokerError() ? EntryStatus::Paused : EntryStatus::Readable;
}

/// Returns true if the entry's open batch is too large to wait for its next turn. A thousand partitions could otherwise
/// each hold a decompressed batch.
bool mustFinishBatch(const FetchBuffer& buffer, const FetchedPartition& entry) noexcept {
  const std::size_t decompressed = entry.memoryInBytes() - entry.sizeInBytes();
  return buffer.queueCount() > 1 && decompressed * buffer.queueCount() > kHalfReadBudget;
}

/// Makes one run of the last two, if two entries of a partition have added them.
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
  bool hasTakenRewound = false;
  bool hasFreed = false;
};

FetchCollector::FetchCollector(const ConsumerSettings& settings, ConsumerShared& shared, DriverThread& thread,
                               DriverLink& link, UnfinishedRecords& unfinished)
    : settings_(settings), shared_(shared), link_(link), unfinished_(unfinished), helper_([&thread](net::Task task) {
        thread.post(std::move(task));
      }) {}

bool FetchCollector::hasWork(ConsumerShared& shared) {
  for (const FetchBuffer::Queue& queue : shared.fetched) {
    if (statusOf(shared, *queue.front()) != EntryStatus::Paused) return true;
  }
  return false;
}

Error FetchCollector::collect(detail::FetchedRecords& out, const detail::PollOptions& options) {
  KLAMM_CHECK(!isCollecting_);
  isCollecting_ = true;
  drained_.clear();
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
    Error error;
    while (out.count < round.limit && !error && pickEntry(round)) error = takeEntry(round);
    if (round.hasFreed) link_.continueFetching();
    KLAMM_CHECK(!error || out.partitions.empty());  // the caller would lose the records
    if (options.isAsync) unfinished_.track(out);
    // The record stays buffered. If it is really bad, the next poll says so.
    if (error.code() == ErrorCode::SerializationFailed && interruption.isInterrupted()) error = link_.takeWakeup();
    return error;
  } catch (...) {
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
    if (interrupted != nullptr) {
      const FetchedSource& source = interrupted->source();
      if (PartitionState* state = subscriptions.partitions().edit(source.partition, source.incarnation))
        subscriptions.startAt(*state, Position(state->position), /*validate=*/false);
    }
    for (const detail::PartitionRun& run : unseen) {
      PartitionState* state = subscriptions.partitions().edit(*run.partition);
      if (state != nullptr && state->hasPosition() && run.from < state->position.offset)
        subscriptions.startAt(*state, {.offset = run.from, .leaderEpoch = state->position.leaderEpoch},
                              /*validate=*/false);
    }
  }
  link_.postRun();
}

void FetchCollector::putBackDropped() noexcept {
  if (const auto dropped = unfinished_.takeDropped(); !dropped.empty()) putBack(dropped, nullptr);
}

bool FetchCollector::restoreTaken(const TopicPartition& partition, const OffsetAndMetadata& to) {
  const MutexLock lock(shared_.mutex);
  PartitionState* state = shared_.subscriptions.partitions().edit(partition);
  if (state == nullptr) return false;

  const auto isCurrent = [&](const auto& entry) { return entry->source().incarnation == state->incarnation; };
  const auto isNeeded = [&](const auto& entry) { return isCurrent(entry) && to.offset < entry->position(); };
  const auto hasRecord = [&](const auto& entry) { return isNeeded(entry) && entry->firstOffset() <= to.offset; };
  const auto buffered = shared_.fetched.find(state->name.get());
  const bool isBuffered = buffered != shared_.fetched.end() && hasRecord(buffered->front());
  if (!isBuffered && std::ranges::none_of(drained_, hasRecord)) return false;

  FetchBuffer::Queue needed;
  for (auto at = drained_.begin(); at != drained_.end();) {
    const auto entry = at++;
    if (isNeeded(*entry)) needed.splice(needed.end(), drained_, entry);
  }
  for (const auto& entry : *shared_.fetched.restore(state->name.get(), needed)) {
    if (entry->drained()) state->bufferedBytes += entry->sizeInBytes();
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
  if (!std::exchange(round.hasBegun, true)) {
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
        entry.abandonWindow();  // the others would get no help for as long as the pause lasts
        ++round.queue;
        --round.queuesLeft;
        break;
      case EntryStatus::Readable:
        // Taking more than was put back would make room for more fetches, each time that it is put back again.
        if (round.hasTakenRewound && !entry.wasRewound()) return false;
        round.entry = &entry;
        round.finishesBatch = mustFinishBatch(shared_.fetched, entry) && !extendsTurn(entry);
        return true;
    }
  }
  return false;
}

Error FetchCollector::takeEntry(Round& round) {
  detail::FetchedRecords& out = round.out;
  FetchedPartition& entry = *round.entry;
  const std::size_t runs = out.runs.size();
  const std::size_t partitions = out.partitions.size();
  const std::size_t count = out.count;
  const std::uint64_t bytes = entry.bytesTaken();

  // A grown response is handed out in pieces. A slow application could otherwise exceed max.poll.interval.ms.
  const FetchSettings& fetch = settings_.fetch;
  const std::size_t piece = fetch.growthBudget > 0 ? static_cast<std::size_t>(fetch.partitionMaxBytes) : SIZE_MAX;
  const Status status =
      entry.take(round.limit - count, out, round.options.decoder, round.finishesBatch ? 0 : piece, &helper_);

  {
    const MutexLock lock(shared_.mutex);
    round.entry = nullptr;
    if (!advancePosition(entry)) {
      out.runs.resize(runs);
      out.partitions.resize(partitions);
      out.count = count;
      return {};
    }
    shared_.metrics.bytes += entry.bytesTaken() - bytes;
    shared_.metrics.records += out.count - count;
    if (status) {
      mergeLastTwoRuns(out.partitions);
      if (entry.wasRewound() && out.count > count) round.hasTakenRewound = true;
      advanceRound(round, entry);
      return {};
    }
  }

  if (out.partitions.empty()) return handleError(entry, status.error());
  round.queuesLeft = 0;  // the partition keeps its turn, so the next poll reports the error
  return {};
}

bool FetchCollector::advancePosition(const FetchedPartition& entry) {
  PartitionState* state = shared_.subscriptions.partitions().edit(entry.source().partition, entry.source().incarnation);
  if (state == nullptr) return false;
  SubscriptionState::onConsumed(*state, entry.position(), entry.epoch());
  if (const auto lag = state->lag(settings_.fetch.readCommitted))
    shared_.metrics.lag.add(static_cast<double>(*lag), shared_.polledAt());
  if (entry.drained()) state->bufferedBytes -= std::min(state->bufferedBytes, entry.sizeInBytes());
  return true;
}

void FetchCollector::advanceRound(Round& round, const FetchedPartition& entry) {
  const detail::FetchedRecords& out = round.out;
  const bool isFull = out.count == round.limit;
  const bool stops = isFull || !entry.drained() || round.finishesBatch;
  // A partition that got only the rest of a poll starts the next one. Others could otherwise always leave it one
  // record.
  const bool wasCutShort = isFull && out.partitions.back().count < out.count;
  const bool keepsTurn =
      wasCutShort || entry.stopsAtError() || mustFinishBatch(shared_.fetched, entry) || extendsTurn(entry);

  const bool hasQueue = !entry.drained() || removeEntry(round, /*keeps=*/round.options.onlyTakes);
  if (!hasQueue || !stops) return;
  if (keepsTurn) {
    round.queuesLeft = 0;
    return;
  }
  shared_.fetched.passTurn(round.queue++);
  endTurn(round);
}

/// The I/O thread decompresses for one partition at a time. With turns of one poll, a fast reader would get hardly any
/// of that help.
bool FetchCollector::extendsTurn(const FetchedPartition& entry) noexcept {
  if (!entry.hasWindow()) return false;
  const TimePoint now = shared_.polledAt();
  turnEndsAt_ = std::min(turnEndsAt_, now + kHelpedTurn);
  return now < turnEndsAt_;
}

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
  --round.queuesLeft;
  turnEndsAt_ = kNever;
}

Error FetchCollector::handleError(const FetchedPartition& fetched, Error error) {
  {
    const MutexLock lock(shared_.mutex);
    auto& subscriptions = shared_.subscriptions;
    PartitionState* state = subscriptions.partitions().edit(fetched.source().partition, fetched.source().incarnation);
    if (state == nullptr) return {};
    if (error.code() == ErrorCode::OffsetOutOfRange &&
        subscriptions.defaultReset(*state).kind != ResetPolicy::Kind::None) {
      state->isOutOfRange = true;
      subscriptions.requestReset(*state, resetsToEarliest_ ? ResetPolicy{ResetPolicy::Kind::Earliest, {}}
                                                           : subscriptions.defaultReset(*state));
      error = {};
    } else if (fetched.isBrokerError()) {  // it may be transient, so the next poll fetches again
      const TimePoint retryAt = state->retryAt;
      subscriptions.startAt(*state, Position(state->position), /*validate=*/false);
      subscriptions.suspend(*state);
      state->retryAt = retryAt;
    } else {
      return error;  // it stays buffered, so every poll fails until the application seeks
    }
  }
  link_.postRun();
  return error;
}

}  // namespace klamm::consumer
