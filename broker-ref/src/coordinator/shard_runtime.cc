#include "coordinator/shard_runtime.h"

#include <algorithm>

#include "base/check.h"
#include "coordinator/group/group_shard.h"
#include "coordinator/share/share_shard.h"
#include "coordinator/transaction/transaction_shard.h"
#include "record/batch_builder.h"

namespace klamm::broker::coordinator {
namespace {

constexpr std::size_t kLoadDecompressLimit = 256 * 1024 * 1024;
/// Caps offsets.load.buffer.size at a few thousand records, to keep the loop responsive.
constexpr std::size_t kMaxLoadChunkBytes = 256 * 1024;
/// Minimum interval between a shard's log lines about rejected writes.
constexpr Millis kRejectionLogInterval{10'000};

}  // namespace

template <class Shard>
ShardRuntime<Shard>::ShardRuntime(std::int32_t partition, PartitionWriter& writer, const Config& config,
                                  const Clock& clock, Random& random, Log log)
    : partition_(partition),
      writer_(writer),
      config_(config),
      clock_(clock),
      log_(log),
      shard_(config_, random, std::move(log)) {}

template <class Shard>
ShardRuntime<Shard>::~ShardRuntime() {
  if (state_ != State::Inactive) writer_.listen(partition_, nullptr);
}

template <class Shard>
ErrorCode ShardRuntime<Shard>::availability() const noexcept {
  switch (state_) {
    case State::Inactive:
      return ErrorCode::NotCoordinator;
    case State::Loading:
      return ErrorCode::CoordinatorLoadInProgress;
    case State::Active:
      return ErrorCode::None;
  }
  return ErrorCode::NotCoordinator;
}

// --- events ----------------------------------------------------------------------------------------------------------

template <class Shard>
void ShardRuntime<Shard>::run(const Event& event) {
  const Moment now = moment();
  ++depth_;
  if (state_ == State::Active) {
    // Handle expired timers before the event that follows them.
    drainTimers(now);
    perform(event(shard_, now), now);
    drainTimers(now);
  }
  --depth_;
  flush();
}

template <class Shard>
void ShardRuntime<Shard>::runTimers() {
  run([](Shard&, Moment) { return ShardResult(); });
}

template <class Shard>
std::optional<TimePoint> ShardRuntime<Shard>::nextDeadline() const {
  if (state_ != State::Active) return std::nullopt;
  const std::optional<TimePoint> next = shard_.nextDeadline();
  if (parked_.empty() || (next && *next <= parked_.front().deadline)) return next;
  return parked_.front().deadline;
}

template <class Shard>
void ShardRuntime<Shard>::drainTimers(Moment now) {
  failParked(now.at, coordinatorError(ErrorCode::RequestTimedOut));
  // Thousands of members may time out together, so limit the time spent here. The remaining timers run in a later loop
  // iteration.
  const TimePoint end = clock_.now() + kYieldInterval;
  while (state_ == State::Active) {
    auto result = shard_.onTimer(now);
    if (!result) return;
    perform(std::move(*result), now);
    if (clock_.now() >= end) return;
  }
}

template <class Shard>
void ShardRuntime<Shard>::perform(ShardResult result, Moment now) {
  Status written = appendAll(result, now);
  if (!written) logRejection(result, written.error(), now);
  const ErrorCode error = written ? ErrorCode::None : coordinatorError(written.error().code());
  for (PendingReply& reply : result.replies) {
    if (error == ErrorCode::None && state_ == State::Active && committed_ < appended_) {
      parked_.push_back({.offset = appended_, .deadline = now.at + config_.commitTimeout, .reply = std::move(reply)});
    } else {
      deliver(std::move(reply), error);
    }
  }
  if (written)
    for (Effect& effect : result.effects) effects_.push_back({.offset = appended_, .effect = std::move(effect)});
  releaseEffects();
  if (!written && result.ifRejected && state_ == State::Active) {
    ShardResult next;
    result.ifRejected(next, now);
    perform(std::move(next), now);
  }
  if (result.then) {
    ShardResult next;
    result.then(next, error, now);
    perform(std::move(next), now);
  }
}

template <class Shard>
void ShardRuntime<Shard>::logRejection(const ShardResult& result, const Error& error, Moment now) {
  // Rate-limit the log: a full disk rejects every commit, and clients can send any number of oversized ones.
  ++rejections_;
  if (now.at < nextRejectionLogAt_) return;
  log_.warn("{}-{}: {} records were rejected: {} ({} rejected writes since this was last logged)", Shard::kTopic,
            partition_, result.records.size(), error.message(), rejections_);
  nextRejectionLogAt_ = now.at + kRejectionLogInterval;
  rejections_ = 0;
}

template <class Shard>
Status ShardRuntime<Shard>::appendAll(const ShardResult& result, Moment now) {
  if (result.records.empty()) return {};
  const std::size_t limit = std::max(writer_.maxBatchBytes(partition_), result.reservedBytes) - result.reservedBytes;
  record::BatchBuilder builder;
  std::vector<const Record*> inBatch;
  inBatch.reserve(result.records.size());
  const auto close = [&]() -> Status {
    if (builder.empty()) return {};
    const record::BatchFields fields{.producerId = result.producer.id,
                                     .producerEpoch = result.producer.epoch,
                                     .baseSequence = 0,  // as Kafka's coordinators write it
                                     .transactional = result.producer.id >= 0};
    KLAMM_TRY_ASSIGN(const Buffer batch, builder.close(fields));
    KLAMM_TRY(appendBatch(batch, inBatch, result.producer));
    inBatch.clear();
    return {};
  };
  const auto tooLarge = [limit] {
    return fail(ErrorCode::MessageTooLarge, formatted("the batch exceeds {} bytes", limit));
  };
  for (const Record& record : result.records) {
    if (minimumBytes(record) > limit) return tooLarge();
    KLAMM_TRY_ASSIGN(const EncodedRecord stored, serialize(record));
    const std::optional<BytesView> value = stored.value ? std::optional(stored.value->view()) : std::nullopt;
    const std::size_t size = record::maxRecordSize(stored.key.view(), value);
    if (!result.atomic && !builder.hasRoomFor(size, limit)) KLAMM_TRY(close());
    const bool isAppended = builder.append(now.wallMillis, stored.key.view(), value);
    if (!isAppended || builder.sizeInBytes() > limit) return tooLarge();
    inBatch.push_back(&record);
  }
  return close();
}

template <class Shard>
Status ShardRuntime<Shard>::appendBatch(const Buffer& batch, const std::vector<const Record*>& records,
                                        const BatchProducer& producer) {
  KLAMM_TRY_ASSIGN(const std::int64_t end, writer_.append(partition_, batch, producer.guard));
  if (state_ != State::Active) return fail(ErrorCode::NotLeaderOrFollower, "the partition was lost during the append");
  appended_ = end;
  for (const Record* record : records) shard_.replay(*record, producer.id);
  return {};
}

template <class Shard>
void ShardRuntime<Shard>::onCommitted(std::int64_t offset) {
  ++depth_;
  committed_ = std::max(committed_, offset);
  releaseEffects();
  while (!parked_.empty() && parked_.front().offset <= committed_) {
    deliver(std::move(parked_.front().reply), ErrorCode::None);
    parked_.pop_front();
  }
  --depth_;
  flush();
}

template <class Shard>
void ShardRuntime<Shard>::releaseEffects() {
  while (!effects_.empty() && effects_.front().offset <= committed_) {
    effectReceiver_(std::move(effects_.front().effect));
    effects_.pop_front();
  }
}

template <class Shard>
void ShardRuntime<Shard>::onMarker(const log::TransactionMarker& marker, std::int64_t offset) {
  if (state_ != State::Active) return;  // loading will read it
  appended_ = offset + 1;
  shard_.replayMarker(marker.producerId, marker.isCommit);
}

template <class Shard>
void ShardRuntime<Shard>::onLost() {
  resign();
}

template <class Shard>
void ShardRuntime<Shard>::failParked(TimePoint until, ErrorCode error) {
  while (!parked_.empty() && parked_.front().deadline <= until) {
    deliver(std::move(parked_.front().reply), error);
    parked_.pop_front();
  }
}

template <class Shard>
void ShardRuntime<Shard>::deliver(PendingReply reply, ErrorCode error) {
  outbox_.push_back({.reply = std::move(reply), .error = error});
}

template <class Shard>
void ShardRuntime<Shard>::flush() {
  if (depth_ > 0) return;
  // Only an active shard holds replies, and only until their records commit.
  KLAMM_CHECK(parked_.empty() || (state_ == State::Active && parked_.front().offset > committed_));
  // Sending may trigger the connection's next request, and so another event.
  while (!outbox_.empty()) {
    auto sending = std::exchange(outbox_, {});
    for (auto& [reply, error] : sending) reply.send(error);
  }
}

// --- leadership ------------------------------------------------------------------------------------------------------

template <class Shard>
void ShardRuntime<Shard>::elect() {
  // Do not retry after corruption: it is permanent, and each attempt could read a gigabyte.
  if (state_ != State::Inactive || loadFailure_ == ErrorCode::CorruptMessage) return;
  kShardStates.move(state_, State::Loading);
  appended_ = 0;
  committed_ = 0;
  writer_.listen(partition_, this);
  loadedRecords_ = 0;
  const auto start = writer_.logStartOffset(partition_);
  if (!start) {
    recordLoadFailure(start.error());
    stop(ErrorCode::NotCoordinator);
    return;
  }
  loadOffset_ = *start;
}

template <class Shard>
void ShardRuntime<Shard>::recordLoadFailure(const Error& error) {
  // Loading is retried every second, so log each failure only once.
  if (loadFailure_ != error.code())
    log_.error("{}-{}: cannot be loaded at offset {}: {}", Shard::kTopic, partition_, loadOffset_, error.message());
  loadFailure_ = error.code();
}

template <class Shard>
bool ShardRuntime<Shard>::load() {
  if (state_ != State::Loading) return false;
  const auto next = writer_.read(partition_, loadOffset_, std::min(config_.loadChunkBytes, kMaxLoadChunkBytes),
                                 [this](const record::RecordBatchView& batch) { return replayBatch(batch); });
  if (!next) {
    recordLoadFailure(next.error());
    stop(ErrorCode::NotCoordinator);
    return false;
  }
  if (*next == loadOffset_) {
    const bool isActive = finishLoading();
    return !isActive;
  }
  loadOffset_ = *next;
  return true;
}

/// A damaged batch fails the load. Otherwise a group might resume from an offset that it never committed.
template <class Shard>
Status ShardRuntime<Shard>::replayBatch(const record::RecordBatchView& batch) {
  if (const Status crc = batch.checkCrc(); !crc) {
    return fail(ErrorCode::CorruptMessage,
                formatted("the batch at offset {} is corrupt ({}). Nothing was changed: restore the partition from a "
                          "backup and restart. Until then its {} are unavailable",
                          batch.header().baseOffset, crc.error().context(), Shard::kContents));
  }
  if (const auto marker = log::TransactionMarker::of(batch)) shard_.replayMarker(marker->producerId, marker->isCommit);
  if (batch.header().isControl()) return {};
  const std::int64_t producerId = batch.header().isTransactional() ? batch.header().producerId : -1;
  KLAMM_TRY_ASSIGN(record::RecordReader records, batch.records(kLoadDecompressLimit));
  record::RecordView view;
  while (records.next(view)) {
    if (!view.key) continue;
    const Buffer key = Buffer::unowned(*view.key);
    const std::optional<Buffer> value = view.value ? std::optional(Buffer::unowned(*view.value)) : std::nullopt;
    auto record = Shard::decode(key, value);
    ++loadedRecords_;
    // One unreadable record must not take down all groups in the partition.
    if (!record)
      log_.warn("{}-{} at offset {}: skipped: {}", Shard::kTopic, partition_, view.offset, record.error().message());
    else if (*record)
      shard_.replay(**record, producerId);
  }
  return records.status();
}

template <class Shard>
bool ShardRuntime<Shard>::finishLoading() {
  const Moment now = moment();
  if (!shard_.onLoaded(now, loaded_)) return false;
  kShardStates.move(state_, State::Active);
  loadFailure_ = ErrorCode::None;
  appended_ = loadOffset_;  // the loaded records may not be committed yet
  // Creating the offsets topic loads 50 partitions that are nearly all empty. Log empty ones only at debug level.
  if (loadedRecords_ > 0)
    log_.info("{}-{}: {} records, {} {} loaded", Shard::kTopic, partition_, loadedRecords_, shard_.size(),
              Shard::kContents);
  else
    log_.debug("{}-{} is loaded: it is empty", Shard::kTopic, partition_);
  ++depth_;
  perform(std::exchange(loaded_, {}), now);
  drainTimers(now);
  --depth_;
  flush();
  return true;
}

template <class Shard>
void ShardRuntime<Shard>::resign() {
  ++depth_;
  stop(ErrorCode::NotCoordinator);
  --depth_;
  flush();
}

template <class Shard>
void ShardRuntime<Shard>::stop(ErrorCode error) {
  if (state_ == State::Inactive) return;
  kShardStates.move(state_, State::Inactive);
  writer_.listen(partition_, nullptr);
  failParked(TimePoint::max(), error);
  loaded_ = {};
  effects_.clear();
  ++term_;
  ShardResult unloaded = shard_.unload(error);
  for (PendingReply& reply : unloaded.replies) deliver(std::move(reply), ErrorCode::None);
}

template class ShardRuntime<GroupShard>;
template class ShardRuntime<ShareShard>;
template class ShardRuntime<TransactionShard>;

}  // namespace klamm::broker::coordinator
