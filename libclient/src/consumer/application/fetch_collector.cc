#include "consumer/application/fetch_collector.h"

#include <klamm/detail/cancellation.h>

#include <algorithm>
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

/// The first entry of the buffer that poll() would read or free.
struct NextFetched {
  FetchBuffer::iterator at;
  bool isStale = false;  ///< revoked, or invalidated by a seek
};

NextFetched nextFetched(const ConsumerShared& shared, FetchBuffer::iterator from) KLAMM_REQUIRES(shared.mutex) {
  for (; from != shared.fetched.end(); ++from) {
    const FetchedSource& source = (*from)->source();
    const PartitionState* state = shared.subscriptions.partitions().find(source.partition, source.incarnation);
    if (state == nullptr) return {.at = from, .isStale = true};
    // A reset to the end must not wait for resume(), because it would skip the records of the pause.
    if (!state->paused || ((*from)->isBrokerError() && state->bufferedBytes == 0)) return {.at = from};
  }
  return {.at = from};
}

/// Both must belong to one partition.
void mergeLastTwoRuns(std::vector<detail::PartitionRun>& runs) {
  detail::PartitionRun last = std::move(runs.back());
  runs.pop_back();
  detail::PartitionRun& first = runs.back();
  first.runCount += last.runCount;
  first.count += last.count;
  first.next = std::move(last.next);
}

}  // namespace

FetchCollector::FetchCollector(const ConsumerSettings& settings, ConsumerShared& shared, DriverThread& thread,
                               DriverLink& link, UnfinishedRecords& unfinished)
    : settings_(settings), shared_(shared), link_(link), unfinished_(unfinished), helper_([&thread](net::Task task) {
        thread.post(std::move(task));
      }) {}

bool FetchCollector::hasWork(ConsumerShared& shared) {
  return nextFetched(shared, shared.fetched.begin()).at != shared.fetched.end();
}

FetchedPartition* FetchCollector::pickFetched(bool& freed) {
  if (shared_.lossIsUnreported()) return nullptr;  // report the loss first; the records are stale
  auto& fetched = shared_.fetched;
  NextFetched next = nextFetched(shared_, fetched.begin());
  while (next.isStale) {
    const auto following = fetched.erase(next.at);
    freed = true;
    next = nextFetched(shared_, following);
  }
  return next.at == fetched.end() ? nullptr : next.at->get();
}

bool FetchCollector::advancePosition(FetchedPartition& fetched, bool keepsDrained, bool& freed) {
  PartitionState* state =
      shared_.subscriptions.partitions().edit(fetched.source().partition, fetched.source().incarnation);
  if (state == nullptr) return false;
  SubscriptionState::onConsumed(*state, fetched.position(), fetched.epoch());
  if (const auto lag = state->lag(settings_.fetch.readCommitted))
    shared_.metrics.lag.add(static_cast<double>(*lag), shared_.polledAt());
  if (!fetched.drained()) return true;
  auto& buffer = shared_.fetched;
  const auto at =
      std::find_if(buffer.begin(), buffer.end(), [&](const auto& entry) { return entry.get() == &fetched; });
  if (keepsDrained) drained_.push_back(std::move(*at));
  state->bufferedBytes -= std::min(state->bufferedBytes, fetched.sizeInBytes());
  buffer.erase(at);
  freed = true;
  return true;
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
  FetchedPartition* fetched = nullptr;
  try {
    Error error = takeFetched(out, options, fetched);
    KLAMM_CHECK(!error || out.partitions.empty());  // the caller would lose the records
    if (options.isAsync) unfinished_.track(out);
    // The record stays buffered. If it is really bad, the next poll says so.
    if (error.code() == ErrorCode::SerializationFailed && interruption.isInterrupted()) error = link_.takeWakeup();
    return error;
  } catch (...) {
    putBack(out.partitions, fetched);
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
  auto& buffer = shared_.fetched;
  const auto isCurrent = [&](const auto& entry) { return entry->source().incarnation == state->incarnation; };
  const auto isNeeded = [&](const auto& entry) { return isCurrent(entry) && to.offset < entry->position(); };
  const auto hasRecord = [&](const auto& entry) { return isNeeded(entry) && entry->firstOffset() <= to.offset; };
  if (std::none_of(drained_.begin(), drained_.end(), hasRecord) &&
      std::none_of(buffer.begin(), buffer.end(), hasRecord))
    return false;
  const auto end = std::stable_partition(drained_.begin(), drained_.end(), isNeeded);
  buffer.insert(buffer.begin(), std::make_move_iterator(drained_.begin()), std::make_move_iterator(end));
  drained_.erase(drained_.begin(), end);
  for (const auto& entry : buffer) {
    if (!isCurrent(entry)) continue;
    if (entry->drained()) state->bufferedBytes += entry->sizeInBytes();
    entry->rewind(to.offset);
  }
  state->position.offset = to.offset;
  state->position.offsetEpoch = to.leaderEpoch;
  return true;
}

Error FetchCollector::takeFetched(detail::FetchedRecords& out, const detail::PollOptions& options,
                                  FetchedPartition*& fetched) {
  // A grown response is handed out in pieces. A slow application could otherwise exceed max.poll.interval.ms.
  const FetchSettings& fetch = settings_.fetch;
  const std::size_t maxBytes = fetch.growthBudget > 0 ? static_cast<std::size_t>(fetch.partitionMaxBytes) : SIZE_MAX;
  const std::size_t limit = std::min(settings_.maxPollRecords, options.maxRecords);
  bool freed = false;
  Error error;
  bool hasEnough = false;
  while (out.count < limit && !error && !hasEnough) {
    {
      const MutexLock lock(shared_.mutex);
      fetched = pickFetched(freed);
    }
    if (fetched == nullptr) break;
    FetchedPartition& taken = *fetched;
    // Each partition's records must be contiguous. If a partition reappears after another, leave it for the next poll.
    const auto& name = taken.source().partition;
    const bool isRepeated = std::any_of(out.partitions.begin(), out.partitions.end(),
                                        [&](const auto& run) { return run.partition == name; });
    if (isRepeated && out.partitions.back().partition != name) break;
    const std::size_t runs = out.runs.size();
    const std::size_t partitions = out.partitions.size();
    const std::size_t count = out.count;
    const std::uint64_t bytes = taken.bytesTaken();
    const Status status = taken.take(limit - count, out, options.decoder, maxBytes, &helper_);
    bool isCurrent = false;
    {
      const MutexLock lock(shared_.mutex);
      const std::uint64_t newBytes = taken.bytesTaken() - bytes;
      fetched = nullptr;
      // Taking all that was put back would make room for more fetches, each time that it is put back again.
      const bool isLastEntry = !taken.drained() || (taken.wasRewound() && out.count > count);
      isCurrent = advancePosition(taken, /*keepsDrained=*/options.onlyTakes, freed);
      hasEnough = isCurrent && isLastEntry && status;
      if (isCurrent) {
        shared_.metrics.bytes += newBytes;
        shared_.metrics.records += out.count - count;
      }
    }
    if (!isCurrent) {  // the position has jumped meanwhile
      out.runs.resize(runs);
      out.partitions.resize(partitions);
      out.count = count;
    } else if (!status) {
      if (!out.partitions.empty()) break;
      error = handleError(taken, status.error());
    } else if (isRepeated && out.partitions.size() > partitions) {
      mergeLastTwoRuns(out.partitions);
    }
  }
  if (freed) link_.continueFetching();
  return error;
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
