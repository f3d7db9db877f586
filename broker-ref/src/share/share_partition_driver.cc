#include "share/share_partition_driver.h"

#include <algorithm>

#include "base/check.h"
#include "base/time_text.h"
#include "protocol/special_timestamps.h"

namespace klamm::broker::share {
namespace {

/// A leader that writes nothing learns of a reset, or of its successor, only by asking.
constexpr Millis kReloadInterval{5'000};

struct ProgressListener final : PartitionListener {
  explicit ProgressListener(std::function<void()> callback) : wake(std::move(callback)) {}
  void onHighWatermarkUpdated(const TopicPartition&, std::int64_t) override { wake(); }
  void onResigned(const TopicPartition&) override { wake(); }
  std::function<void()> wake;
};

void markAborted(log::PartitionLog& log, std::vector<LogBatch>& batches) {
  const std::int64_t first = std::max(batches.front().first, log.logStartOffset());
  for (const log::AbortedTransaction& aborted : log.abortedTransactions(first, batches.back().end)) {
    auto batch = std::ranges::upper_bound(batches, aborted.firstOffset, {}, &LogBatch::end);
    for (; batch != batches.end() && batch->first < aborted.lastOffset; ++batch) {
      if (batch->producerId == aborted.producerId) batch->isAborted = true;
    }
  }
}

LogBatch logBatchOf(const record::BatchHeader& header) {
  const bool isInTransaction = header.isTransactional() && !header.isControl();
  return {.first = header.baseOffset,
          .end = header.lastOffset() + 1,
          .bytes = header.sizeInBytes(),
          .producerId = isInTransaction ? header.producerId : -1};
}

ChainPart sliceOfPart(const ChainPart& part, std::uint64_t from, std::uint64_t end) {
  if (const auto* file = std::get_if<FileRange>(&part)) return FileRange{file->file, file->offset + from, end - from};
  return std::get<Buffer>(part).slice(from, end - from);
}

bool hasAcquiredRecords(const LogBatch& batch, const std::vector<AcquiredRecords>& acquired) {
  const auto next = std::ranges::lower_bound(acquired, batch.first, {}, &AcquiredRecords::lastOffset);
  return next != acquired.end() && next->firstOffset < batch.end;
}

/// Returns the batches in `all` that have acquired records. Neighbours share one part.
BufferChain acquiredBatches(const ChainPart& all, const std::vector<LogBatch>& batches,
                            const std::vector<AcquiredRecords>& acquired) {
  BufferChain parts;
  std::uint64_t from = 0;
  std::uint64_t position = 0;
  for (const LogBatch& batch : batches) {
    if (!hasAcquiredRecords(batch, acquired)) {
      parts.add(sliceOfPart(all, from, position));
      from = position + batch.bytes;
    }
    position += batch.bytes;
  }
  parts.add(sliceOfPart(all, from, position));
  return parts;
}

/// Returns why a driver stops after the share coordinator has responded with `error`, or no error if it may retry.
Error permanentFailure(ErrorCode error) {
  if (error == ErrorCode::FencedLeaderEpoch || error == ErrorCode::FencedStateEpoch)
    return ErrorCode::NotLeaderOrFollower;
  if (isRetriable(error)) return {};
  if (error == ErrorCode::InvalidRequest)
    return {ErrorCode::UnknownServerError,
            "The share group has no state for this partition. Resetting its offsets creates it."};
  return {ErrorCode::UnknownServerError, formatted("The share coordinator responded with {}.", errorName(error))};
}

}  // namespace

SharePartitionDriver::SharePartitionDriver(Persister& persister, ShareKey key, const ShareSettings& settings,
                                           Partition& leader, Deferred& progress)
    : persister_(persister),
      key_(std::move(key)),
      settings_(settings),
      leaderEpoch_(leader.leaderEpoch()),
      progress_(progress) {
  listener_ = std::make_shared<ProgressListener>(lifetime_.guard([this] { progress_.post(); }));
  leader.addListener(listener_);
  drive();
}

SharePartitionDriver::~SharePartitionDriver() {
  if (Partition* partition = replica()) partition->removeListener(listener_.get());
}

const Error& SharePartitionDriver::failure() {
  const Partition* partition = replica();
  // After a reassignment, the same broker may lead in the next epoch. Nobody else can have served the group then.
  if (partition != nullptr && partition->checkLeader(leaderEpoch_ + 1) == ErrorCode::None) ++leaderEpoch_;
  const bool leads = partition != nullptr && partition->checkLeader(leaderEpoch_) == ErrorCode::None;
  if (!failure_ && !leads) stop(ErrorCode::NotLeaderOrFollower);
  return failure_;
}

Millis SharePartitionDriver::lockTime() const {
  return std::chrono::floor<Millis>(environment_.loop.now().time_since_epoch()) +
         Millis(environment_.ages.advancedSince(0));
}

// --- members ---------------------------------------------------------------------------------------------------------

std::int64_t SharePartitionDriver::readableEnd() const {
  return settings_.readsCommitted ? replica()->lastStableOffset() : replica()->highWatermark();
}

OffsetRange SharePartitionDriver::nextOffsets(std::int64_t maxRecords) {
  KLAMM_CHECK(!failure_);
  if (environment_.loop.now() >= confirmedAt_ + kReloadInterval) reloadState();
  if (mustRead_) return {};
  const std::int64_t logStart = replica()->logStartOffset();
  if (core_->nextOffsets(1).first < logStart) {
    core_->skipDeleted(logStart);  // a lock down there would keep the window from reaching the log
    drive();
  }
  const OffsetRange offsets = core_->nextOffsets(maxRecords);
  return {.first = offsets.first, .end = std::min(offsets.end, readableEnd())};
}

std::int64_t SharePartitionDriver::availableBytes() {
  const OffsetRange offsets = nextOffsets(1);
  if (offsets.empty()) return 0;
  const auto read = replica()->log().read(offsets.first, INT32_MAX, readableEnd(), /*minOneMessage=*/true);
  if (!read || read->isLimited) return INT32_MAX;  // waiting would not help
  return static_cast<std::int64_t>(read->records.size());
}

Result<ChainPart> SharePartitionDriver::read(OffsetRange wanted, const FetchBudget& budget,
                                             std::vector<LogBatch>& batches) {
  const std::int64_t end = readableEnd();
  std::int64_t bytes = 0;
  const auto addIfWanted = [&](const record::BatchHeader& header) {
    const bool isFirst = batches.empty();
    if (isFirst) core_->skip({.first = wanted.first, .end = std::min(header.baseOffset, end)});  // compacted away
    bytes += static_cast<std::int64_t>(header.sizeInBytes());
    const bool fits = bytes <= budget.maxBytes || (isFirst && budget.request.isFirst);
    const bool isWanted = isFirst || batches.back().end < wanted.end;
    if (header.lastOffset() >= end || !fits || !isWanted) return false;
    batches.push_back(logBatchOf(header));
    return true;
  };
  return replica()->log().readWhile(wanted.first, addIfWanted);
}

Status SharePartitionDriver::fetch(FetchBudget& budget, PartitionResponse& out) {
  const OffsetRange wanted = nextOffsets(budget.request.maxRecords);
  if (wanted.empty()) return {};
  std::vector<LogBatch> batches;
  KLAMM_TRY_ASSIGN(const ChainPart all, read(wanted, budget, batches));
  if (!batches.empty()) {
    if (settings_.readsCommitted) markAborted(replica()->log(), batches);
    out.acquiredRecords = core_->acquire(budget.request, batches, lockTime());
    out.records = acquiredBatches(all, batches, out.acquiredRecords);
    budget.maxBytes -= static_cast<std::int64_t>(out.records->size());
    for (const AcquiredRecords& range : out.acquiredRecords) {
      budget.request.maxRecords -= range.lastOffset - range.firstOffset + 1;
      budget.request.isFirst = false;
      if (range.deliveryCount >= settings_.deliveryLimit) budget.request.maxRecords = 0;  // a last delivery stays alone
    }
  }
  drive();
  return {};
}

Status SharePartitionDriver::acknowledge(const std::string& member, std::span<const Acknowledgement> batches) {
  if (!core_) return fail(ErrorCode::InvalidRecordState, "This leader has not delivered any records.");
  Status applied = core_->acknowledge(member, batches, lockTime());
  drive();
  return applied;
}

void SharePartitionDriver::release(const std::string& member) {
  if (core_) core_->release(member);
  drive();
}

// --- the coordinator -------------------------------------------------------------------------------------------------

void SharePartitionDriver::reloadState() {
  if (mustRead_) return;
  mustRead_ = true;
  drive();
}

void SharePartitionDriver::whenStored(StoredCallback done) {
  if (!core_ || core_->isStored()) {
    done(failure_);
    return;
  }
  KLAMM_CHECK(waiting_.empty() || waiting_.back().change <= core_->lastChange());
  waiting_.push_back({.change = core_->lastChange(), .done = std::move(done)});
}

std::optional<TopicPartition> SharePartitionDriver::awaitedPartition(std::uint64_t change) const {
  using Pending = SharePartition::Pending;
  const Pending pending = core_ ? core_->pendingUpTo(change) : Pending::Nothing;
  const image::ClusterImage& image = *environment_.image;
  if (pending == Pending::Write)
    return TopicPartition{std::string(coordinator::ShareShard::kTopic), statePartitionOf(key_, image)};
  if (pending == Pending::DeadLetter)
    return TopicPartition{settings_.deadLetterTopic,
                          deadLetterPartitionOf(key_, image.topic(settings_.deadLetterTopic))};
  return std::nullopt;
}

void SharePartitionDriver::drive() {
  if (failure()) return;
  KLAMM_CHECK(core_ || (mustRead_ && !deadLetters_ && waiting_.empty()));
  if (core_) {
    expireLocks();
    if (!deadLetters_) writeDeadLetters();
  }
  callCoordinator();
}

void SharePartitionDriver::expireLocks() {
  const Millis now = lockTime();
  const Millis next = core_->expireLocks(now);
  if (next != Millis::max()) timer_.runBy(environment_.loop.now() + (next - now));
}

void SharePartitionDriver::writeDeadLetters() {
  const std::vector<DeadLetters> due = core_->deadLetters();
  if (due.empty()) return;
  const auto onDone = [this, due] {
    for (const DeadLetters& letters : due) core_->finishArchiving(letters);
    deadLetters_.reset();
    drive();
  };
  deadLetters_.emplace(environment_, key_, settings_, due, onDone);
}

void SharePartitionDriver::callCoordinator() {
  const bool isDue = mustRead_ || !core_->isStored();
  if (isInFlight_ || !isDue) return;
  if (environment_.loop.now() < retryAt_) {
    timer_.runBy(retryAt_);
    return;
  }
  isInFlight_ = true;
  if (mustRead_)
    readState();
  else
    writeState();
}

void SharePartitionDriver::readState() {
  const auto onResult = [this](const SharePartition::StoredState& stored) { onRead(stored); };
  persister_.reads.send(key_, {.leaderEpoch = leaderEpoch_}, lifetime_.guard(onResult));
}

void SharePartitionDriver::writeState() {
  SharePartition::Write write = core_->pendingWrite();
  write.leaderEpoch = leaderEpoch_;
  const std::uint64_t change = core_->lastChange();
  const auto onResult = [this, change](const auto& result) { onWritten(change, result.errorCode); };
  persister_.writes.send(key_, std::move(write), lifetime_.guard(onResult));
}

Result<std::int64_t> SharePartitionDriver::chooseStartOffset() const {
  const std::string_view reset = settings_.offsetReset;
  if (reset == "earliest") return replica()->logStartOffset();
  std::int64_t timestamp = protocol::kLatestTimestamp;
  if (const auto age = parseIsoDuration(reset.substr(reset.find(':') + 1)))  // as in by_duration:PT1H
    timestamp = std::max<std::int64_t>(0, environment_.loop.clock().wallMillis() - age->count());
  KLAMM_TRY_ASSIGN(const ListedOffset found,
                   environment_.replicas.listOffset(replica()->topicPartition(), timestamp,
                                                    IsolationLevel::ReadUncommitted, leaderEpoch_));
  return found.offset < 0 ? replica()->highWatermark() : found.offset;
}

bool SharePartitionDriver::restore(const SharePartition::StoredState& stored) {
  dropState(ErrorCode::NotLeaderOrFollower);
  const Result<std::int64_t> start = stored.startOffset == -1 ? chooseStartOffset() : stored.startOffset;
  if (!start) return false;  // a new leader does not know the end of its log yet
  core_.emplace(settings_, stored, *start);
  isStarting_ = stored.startOffset < 0;
  return true;
}

void SharePartitionDriver::onRead(const SharePartition::StoredState& stored) {
  const bool hasSucceeded = endRequest(stored.errorCode);
  if (hasSucceeded) {
    bool isCurrent = core_ && core_->continues(stored);
    if (!isCurrent) isCurrent = restore(stored);
    if (isCurrent)
      mustRead_ = false;
    else
      retryLater();
  }
  drive();
}

void SharePartitionDriver::onWritten(std::uint64_t change, ErrorCode error) {
  const bool hasSucceeded = endRequest(error);
  if (hasSucceeded) {
    core_->onStored(change);
    isStarting_ = false;
    completeWaiters(change, {});
  }
  drive();
}

bool SharePartitionDriver::endRequest(ErrorCode error) {
  KLAMM_CHECK(isInFlight_);
  isInFlight_ = false;
  progress_.post();
  if (failure()) return false;
  if (error == ErrorCode::None) {
    confirmedAt_ = environment_.loop.now();
    return true;
  }
  retryLater();
  if (Error lasting = permanentFailure(error))
    stop(std::move(lasting));
  else
    completeWaiters(UINT64_MAX, error);
  return false;
}

void SharePartitionDriver::retryLater() {
  mustRead_ = true;
  retryAt_ = environment_.loop.now() + kRetryDelay;
}

void SharePartitionDriver::completeWaiters(std::uint64_t upTo, const Error& error) {
  while (!waiting_.empty() && waiting_.front().change <= upTo) {
    waiting_.front().done(error);
    waiting_.pop_front();
  }
}

void SharePartitionDriver::dropState(const Error& error) {
  deadLetters_.reset();
  core_.reset();
  completeWaiters(UINT64_MAX, error);
  progress_.post();
}

void SharePartitionDriver::stop(Error error) {
  failure_ = std::move(error);
  dropState(failure_);
}

}  // namespace klamm::broker::share
