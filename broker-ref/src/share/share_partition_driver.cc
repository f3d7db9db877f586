#include "share/share_partition_driver.h"

#include <algorithm>

#include "base/time_text.h"
#include "protocol/special_timestamps.h"

namespace klamm::broker::share {
namespace {

/// A leader that writes nothing learns of a reset, or of its successor, only by asking.
constexpr Millis kVerifyInterval{5'000};

struct Waker final : PartitionListener {
  explicit Waker(std::function<void()> callback) : wake(std::move(callback)) {}
  void onHighWatermarkUpdated(const TopicPartition&, std::int64_t) override { wake(); }
  void onResigned(const TopicPartition&) override { wake(); }
  std::function<void()> wake;
};

void markAborted(log::PartitionLog& log, std::vector<LogBatch>& batches) {
  for (const log::AbortedTransaction& aborted :
       log.abortedTransactions(std::max(batches.front().first, log.logStartOffset()), batches.back().end)) {
    auto batch = std::ranges::upper_bound(batches, aborted.firstOffset, {}, &LogBatch::end);
    for (; batch != batches.end() && batch->first < aborted.lastOffset; ++batch)
      batch->isAborted |= batch->producerId == aborted.producerId;
  }
}

/// Returns the batches in `all` that have acquired records.
Parts acquiredBatches(const Part& all, const std::vector<LogBatch>& batches, const std::vector<Acquired>& acquired) {
  Parts parts;
  std::uint64_t from = 0;
  std::uint64_t position = 0;
  const auto add = [&] {
    const auto* file = std::get_if<FileRange>(&all);
    parts.add(file ? Part(FileRange{file->file, file->offset + from, position - from})
                   : Part(std::get<Buffer>(all).slice(from, position - from)));
  };
  for (const LogBatch& batch : batches) {
    const auto next = std::ranges::lower_bound(acquired, batch.first, {}, &Acquired::lastOffset);
    if (next == acquired.end() || next->firstOffset >= batch.end) {
      add();
      from = position + batch.bytes;
    }
    position += batch.bytes;
  }
  add();
  return parts;
}

}  // namespace

SharePartitionDriver::SharePartitionDriver(Persister& persister, ShareKey key, const ShareSettings& settings,
                                           Partition& leader, Deferred& progress)
    : persister_(persister),
      key_(std::move(key)),
      settings_(settings),
      leaderEpoch_(leader.leaderEpoch()),
      progress_(progress) {
  leader.addListener(listener_ = std::make_shared<Waker>(lifetime_.guard([this] { progress_.post(); })));
  drive();
}

SharePartitionDriver::~SharePartitionDriver() {
  if (Partition* partition = replica()) partition->removeListener(listener_.get());
}

const Error& SharePartitionDriver::failure() {
  const Partition* partition = replica();
  // After a reassignment, the same broker may lead in the next epoch. Nobody else can have served the group then.
  if (partition != nullptr && partition->checkLeader(leaderEpoch_ + 1) == ErrorCode::None) ++leaderEpoch_;
  if (!failure_ && (partition == nullptr || partition->checkLeader(leaderEpoch_) != ErrorCode::None))
    forget(failure_ = ErrorCode::NotLeaderOrFollower);
  return failure_;
}

Millis SharePartitionDriver::lockTime() const {
  return std::chrono::floor<Millis>(environment_.loop.now().time_since_epoch()) +
         Millis(environment_.ages.jumpedSince(0));
}

// --- members ---------------------------------------------------------------------------------------------------------

std::int64_t SharePartitionDriver::readableEnd() const {
  return settings_.readsCommitted ? replica()->lastStableOffset() : replica()->highWatermark();
}

std::pair<std::int64_t, std::int64_t> SharePartitionDriver::nextOffsets(std::int64_t maxRecords) {
  if (environment_.loop.now() >= confirmedAt_ + kVerifyInterval) verify();
  if (mustRead_) return {};
  if (const std::int64_t logStart = replica()->logStartOffset(); core_->nextOffsets(1).first < logStart) {
    core_->discard(0, logStart, true);  // a lock down there would keep the window from reaching the log
    drive();
  }
  const auto [first, end] = core_->nextOffsets(maxRecords);
  return {first, std::min(end, readableEnd())};
}

std::int64_t SharePartitionDriver::availableBytes() {
  const auto [first, end] = nextOffsets(1);
  if (first >= end) return 0;
  const auto read = replica()->log().read(first, INT32_MAX, readableEnd(), true);
  return read ? static_cast<std::int64_t>(read->records.size()) : INT32_MAX;  // the fetch then reports the error
}

Status SharePartitionDriver::fetch(Demand& demand, std::int64_t& maxBytes, bool minOneBatch, FetchedShare& out) {
  const auto wanted = nextOffsets(demand.maxRecords);
  if (wanted.first >= wanted.second) return {};
  log::PartitionLog& log = replica()->log();
  std::vector<LogBatch> batches;
  const auto takes = [&, room = maxBytes, end = readableEnd()](const record::BatchHeader& header) mutable {
    room -= static_cast<std::int64_t>(header.sizeInBytes());
    if (batches.empty()) core_->discard(wanted.first, std::min(header.baseOffset, end));  // compacted away
    if (header.lastOffset() >= end || (room < 0 && !(minOneBatch && batches.empty()))) return false;
    if (!batches.empty() && batches.back().end >= wanted.second) return false;
    const std::int64_t producerId = header.isTransactional() && !header.isControl() ? header.producerId : -1;
    batches.push_back({header.baseOffset, header.lastOffset() + 1, header.sizeInBytes(), producerId});
    return true;
  };
  KLAMM_TRY_ASSIGN(const Part all, log.readWhile(wanted.first, takes));
  if (!batches.empty()) {
    if (settings_.readsCommitted) markAborted(log, batches);
    out.acquiredRecords = core_->acquire(demand, batches, lockTime());
    out.records = acquiredBatches(all, batches, out.acquiredRecords);
    maxBytes -= static_cast<std::int64_t>(out.records->size());
    for (const Acquired& range : out.acquiredRecords) demand.maxRecords -= range.lastOffset - range.firstOffset + 1;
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

void SharePartitionDriver::verify() {
  if (!std::exchange(mustRead_, true)) drive();
}

void SharePartitionDriver::whenStored(Stored done) {
  if (!core_ || core_->isStored()) return done(failure_);
  waiting_.emplace_back(core_->lastChange(), std::move(done));
}

void SharePartitionDriver::drive() {
  if (failure()) return;
  const TimePoint now = environment_.loop.now();
  const Millis expiry = core_ ? core_->expireLocks(lockTime()) : Millis::max();
  if (expiry != Millis::max()) timer_.runBy(now + (expiry - lockTime()));
  if (const auto due = core_ && !deadLetters_ ? core_->deadLetters() : std::vector<DeadLetters>(); !due.empty()) {
    deadLetters_.emplace(environment_, key_, settings_, due, [this, due] {
      for (const DeadLetters& letters : due) core_->finishArchiving(letters);
      deadLetters_.reset();
      drive();
    });
  }
  if (isInFlight_ || (!mustRead_ && core_->isStored())) return;
  if (now < retryAt_) return timer_.runBy(retryAt_);
  isInFlight_ = true;
  if (mustRead_)
    return persister_.reads.send(key_, {.leaderEpoch = leaderEpoch_},
                                 lifetime_.guard([this](const auto& stored) { onRead(stored); }));
  SharePartition::Write write = core_->pendingWrite();
  write.leaderEpoch = leaderEpoch_;
  const auto take = [this, change = core_->lastChange()](const auto& result) { onWritten(change, result.errorCode); };
  persister_.writes.send(key_, std::move(write), lifetime_.guard(take));
}

Result<std::int64_t> SharePartitionDriver::chooseStartOffset() const {
  const std::string& reset = settings_.offsetReset;
  if (reset == "earliest") return replica()->logStartOffset();
  const auto age = parseIsoDuration(std::string_view(reset).substr(reset.find(':') + 1));
  const std::int64_t timestamp = age ? std::max<std::int64_t>(0, environment_.loop.clock().wallMillis() - age->count())
                                     : protocol::kLatestTimestamp;
  KLAMM_TRY_ASSIGN(const ListedOffset found,
                   environment_.replicas.listOffset(replica()->topicPartition(), timestamp,
                                                    IsolationLevel::ReadUncommitted, leaderEpoch_));
  return found.offset < 0 ? replica()->highWatermark() : found.offset;
}

void SharePartitionDriver::onRead(const SharePartition::StoredState& stored) {
  if (!conclude(stored.errorCode)) return drive();
  if (!core_ || !core_->continues(stored)) {
    forget(ErrorCode::NotLeaderOrFollower);
    const Result<std::int64_t> start = stored.startOffset == -1 ? chooseStartOffset() : stored.startOffset;
    if (!start) return timer_.runBy(retryAt_ = confirmedAt_ + kRetryDelay);  // a new leader does not know the end yet
    core_.emplace(settings_, stored, *start);
    isStarting_ = stored.startOffset < 0;
  }
  mustRead_ = false;
  drive();
}

void SharePartitionDriver::onWritten(std::uint64_t change, ErrorCode error) {
  if (conclude(error)) {
    core_->onStored(change);
    isStarting_ = false;
    notify(change, {});
  }
  drive();
}

bool SharePartitionDriver::conclude(ErrorCode error) {
  isInFlight_ = false;
  progress_.post();
  if (failure()) return false;
  if (error == ErrorCode::None) {
    confirmedAt_ = environment_.loop.now();
    return true;
  }
  mustRead_ = true;
  retryAt_ = environment_.loop.now() + kRetryDelay;
  if (error == ErrorCode::FencedLeaderEpoch || error == ErrorCode::FencedStateEpoch)
    forget(failure_ = ErrorCode::NotLeaderOrFollower);
  else if (isRetriable(error))
    notify(UINT64_MAX, error);
  else if (error == ErrorCode::InvalidRequest)
    forget(failure_ = Error(ErrorCode::UnknownServerError,
                            "The share group has no state for this partition. Resetting its offsets creates it."));
  else
    forget(failure_ = Error(ErrorCode::UnknownServerError,
                            fmt::format("The share coordinator responded with {}.", errorName(error))));
  return false;
}

void SharePartitionDriver::notify(std::uint64_t upTo, const Error& error) {
  for (; !waiting_.empty() && waiting_.front().first <= upTo; waiting_.pop_front()) waiting_.front().second(error);
}

void SharePartitionDriver::forget(const Error& error) {
  deadLetters_.reset();
  core_.reset();
  notify(UINT64_MAX, error);
  progress_.post();
}

}  // namespace klamm::broker::share
