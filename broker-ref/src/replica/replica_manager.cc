#include "replica/replica_manager.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "protocol/special_timestamps.h"
#include "replica/delayed_fetch.h"

namespace klamm::broker {

namespace {
constexpr Millis kHousekeepingInterval{5'000};
/// A byte count large enough to make every waiting fetch read again, whatever its minBytes.
constexpr std::uint64_t kBytesToWakeAnyFetch = std::uint64_t{1} << 31;

/// Returns true once the records below `offset` are as safe as `requiredAcks` demands.
[[nodiscard]] Result<bool> mayAcknowledge(const Partition& partition, std::int16_t requiredAcks, std::int64_t offset) {
  if (requiredAcks == 0) return true;
  return requiredAcks == 1 ? partition.isStored(offset) : partition.isCommitted(offset);
}

/// A reader without an isolation level sees the whole log.
[[nodiscard]] std::int64_t lastFetchableOffset(const log::PartitionLog& log, std::optional<IsolationLevel> isolation) {
  if (!isolation) return log.logEndOffset();
  return *isolation == IsolationLevel::ReadCommitted ? log.lastStableOffset() : log.highWatermark();
}

/// Returns the key that a waiting append watches: the log if it waits for a flush, and otherwise the ISR. The appends
/// of one key become ready in the order of their offsets. All other operations watch the partition itself.
[[nodiscard]] Purgatory::Key appendKey(Partition& partition, std::int16_t requiredAcks) {
  if (requiredAcks == 1) return &partition.log();
  return &partition.inSync();
}
[[nodiscard]] std::array<Purgatory::Key, 2> appendKeys(Partition& partition) {
  return {appendKey(partition, 1), appendKey(partition, -1)};
}
}  // namespace

/// Waits until an append may be acknowledged. Threading: the ReplicaManager's loop.
struct ReplicaManager::DelayedProduce final : DelayedOperation {
  DelayedProduce(ReplicaManager& owner, TopicPartition topicPartition, std::int16_t requiredAcks,
                 log::AppendResult appended, AppendCallback callback)
      : manager(owner),
        partition(std::move(topicPartition)),
        acks(requiredAcks),
        result(std::move(appended)),
        done(std::move(callback)) {}

  bool tryComplete() override {
    const Partition* found = manager.find(partition);
    if (found == nullptr) {
      const bool isOffline = manager.whyMissing(partition) == ErrorCode::KafkaStorageError;
      reject(Error(isOffline ? ErrorCode::KafkaStorageError : ErrorCode::NotLeaderOrFollower));
      done(std::move(result));
      return true;
    }
    const Result<bool> isReady = mayAcknowledge(*found, acks, result.lastOffset + 1);
    if (!isReady) {
      reject(isReady.error());
    } else if (!*isReady) {
      Error flushError = manager.flushFailure(*found);
      if (!flushError) return false;
      reject(std::move(flushError));
    }
    done(std::move(result));
    return true;
  }
  void expire() override {
    if (tryComplete()) return;
    reject({ErrorCode::RequestTimedOut, fmt::format("{}: timed out waiting for {}", partition.toString(),
                                                    acks == 1 ? "the disk" : "the in-sync replicas")});
    done(std::move(result));
  }
  void reject(Error error) {
    result.error = std::move(error);
    result.baseOffset = -1;
    result.lastOffset = -1;
  }

  ReplicaManager& manager;
  TopicPartition partition;
  std::int16_t acks;
  log::AppendResult result;
  AppendCallback done;
};

/// Waits until the followers have deleted records too. Threading: the ReplicaManager's loop.
struct ReplicaManager::DelayedDeleteRecords final : DelayedOperation {
  DelayedDeleteRecords(ReplicaManager& owner, TopicPartition topicPartition, std::int64_t below,
                       InlineFunction<void(ErrorCode), 64> callback)
      : manager(owner), partition(std::move(topicPartition)), offset(below), done(std::move(callback)) {}

  bool tryComplete() override {
    Partition* found = manager.find(partition);
    const ErrorCode error = found == nullptr ? manager.whyMissing(partition) : found->checkLeader(std::nullopt);
    if (error == ErrorCode::None && found->inSync().lowWatermark(found->logStartOffset()) < offset) return false;
    done(error);
    return true;
  }
  void expire() override {
    if (!tryComplete()) done(ErrorCode::RequestTimedOut);
  }

  ReplicaManager& manager;
  TopicPartition partition;
  std::int64_t offset;
  InlineFunction<void(ErrorCode), 64> done;
};

ReplicaManager::ReplicaManager(const Options& options, log::LogManager& logs, Executor& compute, net::Loop& loop)
    : options_(options),
      logs_(logs),
      compute_(compute),
      loop_(loop),
      ownSlicer_(loop),
      slicer_(options.slicer != nullptr ? *options.slicer : ownSlicer_) {}

ReplicaManager::~ReplicaManager() = default;

void ReplicaManager::close() {
  purgatory_.expireAll();
  for (auto& [name, partition] : partitions_) partition->resign();
  for (auto& [name, partition] : partitions_) markChanged(*partition);
  flushSchedulers_.clear();
  checkpoints_.cancel();
  partitions_.clear();
  index_ = {};
  housekeeping_.cancel();
}

void ReplicaManager::startHousekeeping() {
  if (housekeeping_.isSet()) return;
  housekeeping_.setAfter(kHousekeepingInterval);
  if (options_.checkpointInterval < kHousekeepingInterval && !checkpoints_.isSet())
    checkpoints_.setAfter(options_.checkpointInterval);
}

void ReplicaManager::housekeep() {
  logs_.housekeep();
  startHousekeeping();
}

// --- metadata --------------------------------------------------------------------------------------------------------

Status ReplicaManager::open(const PartitionAssignment& assignment, const log::LogConfig& config) {
  KLAMM_CHECK(find(assignment.partition) == nullptr);
  auto log = logs_.openLog(assignment.partition, assignment.topicId, config, assignment.directory);
  if (!log && log.error().code() == ErrorCode::InconsistentTopicId) {
    options_.log.info("{}: {}", assignment.partition.toString(), log.error().context());
    KLAMM_TRY(logs_.discard(assignment.partition));
    log = logs_.openLog(assignment.partition, assignment.topicId, config, assignment.directory);
  }
  if (!log) return fail(log.error());
  auto created = std::make_unique<Partition>(options_.brokerId, assignment.partition, assignment.topicId, **log);
  Partition& partition = *created;
  partitions_[assignment.partition] = std::move(created);
  index_.add(partition);
  startHousekeeping();
  return {};
}

Status ReplicaManager::apply(const PartitionAssignment& assignment, const log::LogConfig& config, bool mayPostpone) {
  const auto& replicas = assignment.replicas;
  if (std::find(replicas.begin(), replicas.end(), options_.brokerId) == replicas.end()) {
    elsewhere_.insert(assignment.partition);
    const bool wasHosted = offline_.contains(assignment.partition) || find(assignment.partition) != nullptr;
    offline_.erase(assignment.partition);
    if (!wasHosted) return {};
    options_.log.info("{} has moved to other brokers: deleting its replica", assignment.partition.toString());
    drop(assignment.partition);
    return logs_.remove(assignment.partition);
  }
  elsewhere_.erase(assignment.partition);
  Partition* found = find(assignment.partition);
  if (found != nullptr && found->topicId() != assignment.topicId) {
    // The topic was deleted and recreated, and this broker missed the deletion.
    KLAMM_TRY(remove(assignment.partition));
    found = nullptr;
  }
  if (found == nullptr) {
    if (Status opened = open(assignment, config); !opened) {
      if (mayPostpone && logs_.hasStaleCheckpoint(assignment.partition)) return {};
      offline_.insert(assignment.partition);
      if (replication_ != nullptr) replication_->onUnwritable(assignment, config);
      return opened;
    }
    offline_.erase(assignment.partition);
    found = find(assignment.partition);
  }
  Partition& partition = *found;
  const std::int32_t epoch = partition.leaderEpoch();
  const bool wasLeader = partition.isLeader();
  partition.log().setConfig(config);  // the controller has chosen this ISR with this min.insync.replicas
  if (replication_ != nullptr) replication_->onChanging(partition);
  markChanged(partition);  // also if apply() fails
  const std::size_t oldIsrSize = partition.assignment().isr.size();
  KLAMM_TRY(partition.apply(assignment, loop_.now()));
  if (wasLeader && partition.isLeader()) {
    if (partition.assignment().isr.size() < oldIsrSize) ++isrShrinks_;
    if (partition.assignment().isr.size() > oldIsrSize) ++isrExpands_;
  }
  if (replication_ != nullptr && replicas.size() > 1 && (partition.leaderEpoch() != epoch || partition.isLeader()))
    replication_->onLeaderChanged(partition);
  // Completing a reassignment bumps the leader epoch without changing the leader. The new epoch fences waiting fetches,
  // but waiting appends can still commit.
  const bool isNewEpoch = partition.leaderEpoch() != epoch;
  const bool keepsLeading = wasLeader && partition.isLeader() && partition.leaderEpoch() - 1 == epoch;
  if (wasLeader != partition.isLeader() || (isNewEpoch && !keepsLeading)) expireAll(partition);
  scheduleFlush(partition);
  tryCompleteDelayed(partition, isNewEpoch ? kBytesToWakeAnyFetch : 0);
  return {};
}

void ReplicaManager::setConfig(const std::string& topic, const log::LogConfig& config) {
  for (auto place = partitions_.lower_bound({topic, 0}); place != partitions_.end() && place->first.topic == topic;
       ++place) {
    place->second->log().setConfig(config);
    scheduleFlush(*place->second);
  }
}

void ReplicaManager::drop(const TopicPartition& partition) {
  const auto found = partitions_.find(partition);
  if (found == partitions_.end()) return;
  const std::unique_ptr<Partition> gone = std::move(found->second);
  partitions_.erase(found);
  index_.remove(*gone);
  flushSchedulers_.erase(gone.get());
  if (replication_ != nullptr) replication_->onChanging(*gone);
  gone->resign();
  expireAll(*gone);
}

Status ReplicaManager::remove(const TopicPartition& partition) {
  offline_.erase(partition);
  elsewhere_.erase(partition);
  drop(partition);
  return logs_.remove(partition);
}

void ReplicaManager::takeOffline(const std::vector<TopicPartition>& partitions) {
  offline_.insert(partitions.begin(), partitions.end());
  for (const TopicPartition& partition : partitions) drop(partition);
}

void ReplicaManager::discardStrays(const std::function<bool(const TopicPartition&)>& isKnown) {
  std::vector<TopicPartition> strays = logs_.duplicatePartitions();
  for (TopicPartition& partition : logs_.partitionsOnDisk())
    if (!isKnown(partition)) strays.push_back(std::move(partition));
  for (const auto& [partition, directory] : logs_.lostPartitions())
    if (!isKnown(partition)) strays.push_back(partition);
  for (const TopicPartition& partition : strays) {
    if (auto discarded = logs_.discard(partition); !discarded)
      options_.log.warn("{}: {}", partition.toString(), discarded.error().context());
  }
  startHousekeeping();  // even without partitions, the directories of deleted ones may remain
}

Partition* ReplicaManager::find(const TopicPartition& partition) noexcept {
  return index_.find(partition.topic, partition.partition);
}

Partition* ReplicaManager::find(const Uuid& topicId, std::int32_t partition) noexcept {
  return index_.find(topicId, partition);
}

Partition* ReplicaManager::after(const TopicPartition& partition) noexcept {
  const auto next = partitions_.upper_bound(partition);
  return next == partitions_.end() ? nullptr : next->second.get();
}

// --- appends ---------------------------------------------------------------------------------------------------------

bool ReplicaManager::append(const TopicPartition& topicPartition, const Buffer& batches, const AppendParams& params,
                            AppendCallback done) {
  return append(topicPartition, batches, params, nullptr, std::move(done));
}

bool ReplicaManager::append(const TopicPartition& topicPartition, const Buffer& batches, const AppendParams& params,
                            log::BatchValidation* checked, AppendCallback done) {
  if (params.requiredAcks < -1 || params.requiredAcks > 1) {
    done({.error = Error(ErrorCode::InvalidRequiredAcks, fmt::format("acks={}", params.requiredAcks))});
    return true;
  }
  Partition* partition = find(topicPartition);
  if (partition == nullptr) {
    done({.error = Error(whyMissing(topicPartition), topicPartition.toString())});
    return true;
  }
  if (!params.topicId.isZero() && params.topicId != partition->topicId()) {
    done({.error = Error(ErrorCode::UnknownTopicId, topicPartition.toString())});
    return true;
  }
  if (Error flushError = flushFailure(*partition)) {  // otherwise each retry would store the batch again
    onWriteFailed(*partition, flushError);
    done({.error = std::move(flushError)});
    return true;
  }
  const std::uint64_t before = partition->log().bytesAppended();
  log::AppendResult result = partition->append(batches, params.requiredAcks,
                                               {.origin = params.origin,
                                                .nowMillis = loop_.clock().wallMillis(),
                                                .checked = checked,
                                                .parsed = params.parsed,
                                                .guard = params.guard,
                                                .isV2Marker = params.isV2Marker});
  if (result.isUnfinished && checked == nullptr) {
    appendLater(*partition, batches, params, std::move(done));
    return false;
  }
  if (result.error) {
    onWriteFailed(*partition, result.error);
    done(std::move(result));
    return true;
  }
  markChanged(*partition);  // at once, because a lag check may run before the followers are woken
  const std::uint64_t stored = partition->log().bytesAppended() - before;  // 0: a duplicate
  const auto committed = mayAcknowledge(*partition, params.requiredAcks, result.lastOffset + 1);
  if (committed && *committed) {
    done(std::move(result));
  } else {
    const std::int64_t rank = result.lastOffset;
    auto waiting = std::make_unique<DelayedProduce>(*this, topicPartition, params.requiredAcks, std::move(result),
                                                    std::move(done));
    if (!waiting->tryComplete()) {
      purgatory_.add(purgatory_.newId(), std::move(waiting), {appendKey(*partition, params.requiredAcks)},
                     loop_.now() + params.timeout, rank);
      scheduleExpiration();
    }
  }
  // The producer's callback ran first and may have changed anything, so look the partition up again.
  if (stored != 0)
    if (Partition* current = find(topicPartition)) onAppended(*current, stored);
  return true;
}

/// Wakes the readers only after the requests that have already arrived are handled, so that one Fetch response
/// carries all of their records.
void ReplicaManager::onAppended(Partition& partition, std::uint64_t bytes) {
  scheduleFlush(partition);
  if (appended_.empty()) {
    (void)loop_.post(lifetime_.guard([this] {
      for (const auto& [topicPartition, sum] : std::exchange(appended_, {}))
        if (Partition* current = find(topicPartition)) tryCompleteDelayed(*current, sum);
    }));
  }
  appended_[partition.topicPartition()] += bytes;
}

void ReplicaManager::appendLater(Partition& partition, const Buffer& batches, const AppendParams& params,
                                 AppendCallback done) {
  struct PendingAppend {
    TopicPartition partition;
    Uuid topicId;
    Buffer batches;
    AppendParams params;
    AppendCallback done;
    log::LogConfig config;
    std::string name;
    std::int64_t nowMillis;
    log::BatchValidation checked;
  };
  auto pending = std::make_shared<PendingAppend>(PendingAppend{.partition = partition.topicPartition(),
                                                               .topicId = partition.topicId(),
                                                               .batches = batches,
                                                               .params = params,
                                                               .done = std::move(done),
                                                               .config = partition.log().config(),
                                                               .name = partition.log().name(),
                                                               .nowMillis = loop_.clock().wallMillis(),
                                                               .checked = {}});
  pending->params.parsed = nullptr;
  compute_.run(
      [pending]() -> Status {
        const log::AppendOptions options{.origin = pending->params.origin, .nowMillis = pending->nowMillis};
        pending->checked = log::validateForAppend(pending->batches, options, pending->config, pending->name);
        return {};
      },
      [this, pending](const Status&) {
        const Partition* const current = find(pending->partition);
        if (current != nullptr && current->topicId() != pending->topicId) {  // the topic was recreated
          pending->done({.error = Error(ErrorCode::UnknownTopicOrPartition, pending->partition.toString())});
          return;
        }
        append(pending->partition, pending->batches, pending->params, &pending->checked, std::move(pending->done));
      });
}

void ReplicaManager::onWriteFailed(const Partition& partition, const Error& error) {
  if (error.code() != ErrorCode::KafkaStorageError) return;
  // Reads may fail too, and a handover depends on the time of the followers' last fetches.
  if (Partition* hosted = find(partition.topicPartition())) markChanged(*hosted);
  if (replication_ != nullptr) replication_->onUnwritable(partition.assignment(), partition.log().config());
}

// --- fetches ---------------------------------------------------------------------------------------------------------

/// A fetch whose partitions are read one after another. Threading: the ReplicaManager's loop.
struct ReplicaManager::FetchReadTask {
  ReplicaManager* manager;
  std::unique_ptr<DelayedFetch> fetch;

  bool operator()() {
    if (fetch->readNext()) return true;
    manager->respondOrDelay(std::move(fetch));
    return false;
  }
  void onPostponed() { manager->reading_.emplace(fetch->id(), fetch.get()); }
};

Purgatory::Id ReplicaManager::fetch(const FetchParams& params, std::vector<FetchPartition> wanted, FetchCallback done,
                                    LatePartitions* late) {
  const Purgatory::Id id = purgatory_.newId();
  auto fetch = std::make_unique<DelayedFetch>(*this, id, params, std::move(wanted), std::move(done), late);
  if (purgatory_.size() >= options_.maxWaitingFetches && !params.mayJoinIsr) fetch->endWait();
  read(std::move(fetch));
  return id;
}

void ReplicaManager::read(std::unique_ptr<DelayedFetch> fetch) { slicer_.run(FetchReadTask{this, std::move(fetch)}); }

void ReplicaManager::respondOrDelay(std::unique_ptr<DelayedFetch> fetch) {
  if (!reading_.empty()) reading_.erase(fetch->id());
  if (!fetch->respondIfEnough()) {
    std::vector<Purgatory::Key> keys = fetch->keys();
    const Purgatory::Id id = fetch->id();
    const TimePoint deadline = fetch->deadline();
    const bool changed = fetch->mayBeEnough() && !keys.empty() && fetch->hasArrivals();
    purgatory_.add(id, std::move(fetch), std::move(keys), deadline);
    if (changed) purgatory_.tryOne(id, 0);  // data arrived for earlier partitions during the read
    scheduleExpiration();
  }
  wakeAfterFollowers();
}

void ReplicaManager::endWait(Purgatory::Id fetch) {
  if (purgatory_.expireOne(fetch)) return;
  if (const auto reading = reading_.find(fetch); reading != reading_.end()) reading->second->endWait();
}

Partition* ReplicaManager::findIfIdle(const FetchParams& params, const FetchedPartition& read) {
  // A redirection depends on the followers' progress, which is not reported as a change.
  if (!matchesLog(read) || read.isUrgent || !params.nearerBrokers.empty()) return nullptr;
  Partition* partition = find(read.wanted.partition);
  if (partition == nullptr || partition->lastChange() != read.lastChange) return nullptr;
  const std::int64_t end = partition->logEndOffset();
  if (read.wanted.fetchOffset != end || read.highWatermark != end) return nullptr;
  // A follower outside the ISR joins it only when its fetch is read.
  return params.replicaId < 0 || partition->inSync().isInSyncAt(params.replicaId, end) ? partition : nullptr;
}

FetchedPartition ReplicaManager::readPartition(const FetchParams& params, const FetchPartition& wanted,
                                               std::uint64_t budget, bool minOneMessage, bool isFirstRead) {
  Partition* partition = find(wanted.partition);
  if (partition == nullptr) return {.error = whyMissing(wanted.partition)};
  if (!wanted.topicId.isZero() && wanted.topicId != partition->topicId())
    return {.error = ErrorCode::InconsistentTopicId};
  const ErrorCode error = partition->checkLeader(wanted.currentLeaderEpoch);
  const bool acceptsFollower =
      params.replicaId == kDebuggingConsumer || (params.acceptsFollower && partition->isInSync(options_.brokerId));
  if (error != ErrorCode::None && !(error == ErrorCode::NotLeaderOrFollower && acceptsFollower))
    return {.error = error};
  if (params.replicaId < 0) return reader_.readForConsumer(*partition, params, wanted, budget, minOneMessage);
  if (!partition->isFollower(params.replicaId) || params.isOtherProcess)
    return {.error = ErrorCode::NotLeaderOrFollower};
  FetchedPartition result = reader_.readForFollower(*partition, params.replicaId, wanted, budget, minOneMessage);
  if (isFirstRead && params.mayJoinIsr) partition->inSync().noteActive(params.replicaId, loop_.now());
  if (isFirstRead && matchesLog(result)) updateFollowerState(*partition, params, wanted);
  return result;
}

void ReplicaManager::updateFollowerState(Partition& partition, const FetchParams& params,
                                         const FetchPartition& wanted) {
  // We cannot check the follower's records below our log start for divergence. It must delete them before it may join
  // the ISR.
  const bool hasDeletedRecords = wanted.logStartOffset >= 0 && wanted.logStartOffset < partition.logStartOffset();
  const FollowerFetch fetch{.broker = params.replicaId,
                            .brokerEpoch = params.replicaEpoch,
                            .mayJoin = params.mayJoinIsr && !hasDeletedRecords,
                            .offset = wanted.fetchOffset,
                            .time = loop_.now(),
                            .logStartOffset = wanted.logStartOffset};
  const std::int64_t start = partition.inSync().lowWatermark(partition.logStartOffset());
  // To join the ISR, a follower must also reach the start of this epoch, because an earlier leader may have committed
  // everything below it.
  const std::int64_t required = std::max(partition.highWatermark(), partition.epochStartOffset());
  const bool hasProposal = partition.inSync().onFetch(fetch, partition.logEndOffset(), required);
  if (hasProposal && replication_ != nullptr) replication_->onProposal(partition);
  if (fetch.offset > partition.highWatermark()) wokenByFollowers_.push_back(wanted.partition);
  if (partition.inSync().lowWatermark(partition.logStartOffset()) > start) startMoved_.push_back(wanted.partition);
}

bool ReplicaManager::dropLaggingFollowers(Duration maxLag, const std::vector<std::int32_t>& liveBrokers,
                                          TopicPartition& cursor) {
  constexpr int kPerStep = 128;
  const TimePoint now = loop_.now();
  auto next = partitions_.upper_bound(cursor);
  for (int i = 0; i < kPerStep && next != partitions_.end(); ++i) {
    const auto& [name, partition] = *next;
    ++next;
    if (!partition->isLeader()) continue;
    const std::int64_t start = partition->inSync().lowWatermark(partition->logStartOffset());
    const bool hasProposal = partition->inSync().dropLagging(partition->logEndOffset(), now, maxLag, liveBrokers);
    if (hasProposal && replication_ != nullptr) replication_->onProposal(*partition);
    if (partition->inSync().lowWatermark(partition->logStartOffset()) > start) startMoved_.push_back(name);
    if (partition->highWatermark() < partition->logEndOffset()) wokenByFollowers_.push_back(name);
  }
  const bool hasMore = next != partitions_.end();
  if (hasMore) cursor = std::prev(next)->first;
  wakeAfterFollowers();
  return hasMore;
}

void ReplicaManager::wakeAfterFollowers() {
  for (const TopicPartition& topicPartition : std::exchange(startMoved_, {}))
    if (Partition* partition = find(topicPartition)) tryCompleteDelayed(*partition);
  for (const TopicPartition& topicPartition : std::exchange(wokenByFollowers_, {})) {
    Partition* partition = find(topicPartition);
    if (partition == nullptr) continue;
    const bool hasAdvanced = partition->updateHighWatermark();
    if (hasAdvanced) tryCompleteDelayed(*partition);
  }
}

// --- offsets ---------------------------------------------------------------------------------------------------------

Result<ListedOffset> ReplicaManager::listOffset(const TopicPartition& topicPartition, std::int64_t timestamp,
                                                std::optional<IsolationLevel> isolation,
                                                std::optional<std::int32_t> leaderEpoch, bool acceptsFollower) {
  Partition* partition = find(topicPartition);
  if (partition == nullptr) return fail(whyMissing(topicPartition), topicPartition.toString());
  const ErrorCode error = partition->checkLeader(leaderEpoch);
  if (error != ErrorCode::None && !(error == ErrorCode::NotLeaderOrFollower && acceptsFollower))
    return fail(error, topicPartition.toString());
  log::PartitionLog& log = partition->log();
  const std::int64_t fetchable = lastFetchableOffset(log, isolation);
  // After an election, the high watermark may be below one that clients have seen. Report no end offset until it
  // catches up.
  const bool endUnknown = isolation && log.highWatermark() < partition->epochStartOffset();
  switch (timestamp) {
    case protocol::kLatestTimestamp:
      if (endUnknown) return fail(ErrorCode::OffsetNotAvailable, topicPartition.toString());
      return ListedOffset{
          .timestamp = -1, .offset = fetchable, .leaderEpoch = partition->leaderEpoch(), .unopened = {}};
    case protocol::kEarliestTimestamp:
    case protocol::kEarliestLocalTimestamp:
      return ListedOffset{.timestamp = -1,
                          .offset = log.logStartOffset(),
                          .leaderEpoch = log.leaderEpochs().epochOf(log.logStartOffset()),
                          .unopened = {}};
    case protocol::kLatestTieredTimestamp:
    case protocol::kEarliestPendingUploadTimestamp:
      return ListedOffset{};
    default:
      break;
  }
  KLAMM_TRY_ASSIGN(const auto found,
                   timestamp == protocol::kMaxTimestamp ? log.maxTimestampOffset() : log.offsetForTimestamp(timestamp));
  if (found && found->offset < fetchable)
    return ListedOffset{.timestamp = found->timestamp,
                        .offset = found->offset,
                        .leaderEpoch = found->leaderEpoch,
                        .unopened = found->unopened};
  if (endUnknown) return fail(ErrorCode::OffsetNotAvailable, topicPartition.toString());
  return ListedOffset{};
}

Result<EpochEndOffset> ReplicaManager::epochEndOffset(const TopicPartition& topicPartition,
                                                      std::optional<std::int32_t> currentLeaderEpoch,
                                                      std::int32_t leaderEpoch) {
  Partition* partition = find(topicPartition);
  if (partition == nullptr) return fail(whyMissing(topicPartition), topicPartition.toString());
  if (const ErrorCode error = partition->checkLeader(currentLeaderEpoch); error != ErrorCode::None)
    return fail(error, topicPartition.toString());
  const log::EpochEntry end = partition->log().leaderEpochs().endOffsetFor(leaderEpoch, partition->logEndOffset());
  return EpochEndOffset{end.epoch, end.startOffset};
}

Result<std::int64_t> ReplicaManager::deleteRecords(const TopicPartition& topicPartition, std::int64_t offset) {
  Partition* partition = find(topicPartition);
  if (partition == nullptr) return fail(whyMissing(topicPartition), topicPartition.toString());
  KLAMM_TRY_ASSIGN(const std::int64_t start, partition->deleteRecordsBefore(offset));
  tryCompleteDelayed(*partition, kBytesToWakeAnyFetch);
  return start;
}

void ReplicaManager::awaitLowWatermark(const TopicPartition& topicPartition, std::int64_t offset, Millis timeout,
                                       InlineFunction<void(ErrorCode), 64> done) {
  auto waiting = std::make_unique<DelayedDeleteRecords>(*this, topicPartition, offset, std::move(done));
  if (waiting->tryComplete()) return;
  purgatory_.add(purgatory_.newId(), std::move(waiting), {find(topicPartition)}, loop_.now() + timeout);
  scheduleExpiration();
}

// --- flushes ---------------------------------------------------------------------------------------------------------

void ReplicaManager::flush(const TopicPartition& topicPartition, FlushScheduler::Done done) {
  Partition* partition = find(topicPartition);
  if (partition == nullptr) {
    done(fail(whyMissing(topicPartition), topicPartition.toString()));
    return;
  }
  log::PartitionLog& log = partition->log();
  if (log.failure()) {
    finishFlush(topicPartition, fail(log.failure()), std::move(done));
    return;
  }
  std::optional<log::FlushJob> job = log.prepareFlush();
  if ((job ? job->recordsUpTo : log.syncedEndOffset()) < log.logEndOffset()) {
    finishFlush(topicPartition, fail(ErrorCode::KafkaStorageError, log.name() + ": its files cannot be written"),
                std::move(done));
    return;
  }
  if (!job) {
    finishFlush(topicPartition, {}, std::move(done));
    return;
  }
  const log::LogDirectory& directory = *logs_.directoryOf(topicPartition);
  // The partition's directory may be new, and no checkpoint may have synced its parent yet.
  if (job->nameChanges != 0) job->paths.push_back(directory.path);
  struct PendingFlush {
    TopicPartition partition;
    log::FlushJob job;
    FlushScheduler::Done done;
  };
  auto pending = std::make_shared<PendingFlush>(PendingFlush{topicPartition, *std::move(job), std::move(done)});
  const auto sync = [pending] {
    pending->job.dropEpochsIfUnwritable();  // otherwise a full disk would stop the expiry that could free it
    return pending->job.run();
  };
  directory.worker->run(sync, lifetime_.guard([this, pending](const Status& outcome) {
    Partition* current = find(pending->partition);
    if (outcome && current != nullptr) current->log().onFlushed(pending->job);
    finishFlush(pending->partition, outcome, std::move(pending->done));
  }));
}

void ReplicaManager::finishFlush(const TopicPartition& topicPartition, const Status& outcome,
                                 FlushScheduler::Done done) {
  done(outcome);
  Partition* partition = find(topicPartition);
  if (partition == nullptr) return;
  partition->updateHighWatermark();
  tryCompleteDelayed(*partition);
}

void ReplicaManager::scheduleFlush(const Partition& partition) {
  if (!FlushScheduler::isNeeded(partition.log().config())) return;
  const auto flushLog = [this, &partition](FlushScheduler::Done done) {
    flush(TopicPartition(partition.topicPartition()), std::move(done));
  };
  const auto scheduler = flushSchedulers_.try_emplace(&partition, partition, loop_, flushLog).first;
  scheduler->second.update();
}

Error ReplicaManager::flushFailure(const Partition& partition) const {
  if (!partition.isLeader() || !partition.awaitsFlush()) return {};
  const auto found = flushSchedulers_.find(&partition);
  return found == flushSchedulers_.end() ? Error() : found->second.failure();
}

void ReplicaManager::saveCheckpoints() {
  logs_.saveCheckpoints(lifetime_.guard([this] {
    if (housekeeping_.isSet()) checkpoints_.setAfter(options_.checkpointInterval);  // not after close()
  }));
}

// --- delayed operations ----------------------------------------------------------------------------------------------

void ReplicaManager::markChanged(Partition& partition) {
  ++changes_;
  partition.setLastChange(changes_);
  if (onChange_) onChange_(partition);
}

void ReplicaManager::tryCompleteDelayed(Partition& partition, std::uint64_t bytes) {
  markChanged(partition);
  std::vector<Purgatory::Id> waiting = purgatory_.watching(&partition);
  // A callback may remove the partition, so it is not used once the first one has run.
  for (const Purgatory::Key key : appendKeys(partition)) slicer_.run([this, key] { return purgatory_.tryFirst(key); });
  if (waiting.empty()) return;
  slicer_.run([this, waiting = std::move(waiting), next = std::size_t{0}, bytes]() mutable {
    purgatory_.tryOne(waiting[next], bytes);
    ++next;
    return next < waiting.size();
  });
}

void ReplicaManager::expireAll(Partition& partition) {
  markChanged(partition);
  std::vector<Purgatory::Id> waiting = purgatory_.watching(&partition);
  for (const Purgatory::Key key : appendKeys(partition)) {
    const std::vector<Purgatory::Id> appends = purgatory_.watching(key);
    waiting.insert(waiting.end(), appends.begin(), appends.end());
  }
  if (waiting.empty()) return;
  slicer_.run([this, waiting = std::move(waiting), next = std::size_t{0}]() mutable {
    (void)purgatory_.expireOne(waiting[next]);
    ++next;
    return next < waiting.size();
  });
}

void ReplicaManager::scheduleExpiration() {
  const auto next = purgatory_.nextDeadline();
  if (!next || (timer_.isSet() && timerAt_ <= *next)) return;
  timerAt_ = *next;
  timer_.setAt(*next);
}

void ReplicaManager::expireDue() {
  const TimePoint now = loop_.now();
  while (purgatory_.expireNext(now)) {
    if (loop_.now() >= now + TimeSlicer::kSlice) break;
  }
  scheduleExpiration();  // fires immediately if more are due
}

}  // namespace klamm::broker
