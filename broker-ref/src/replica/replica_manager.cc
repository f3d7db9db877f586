// Applies the metadata to this broker's replicas, and serves their appends and fetches. It corresponds to Kafka's
// ReplicaManager with its DelayedProduce and DelayedDeleteRecords. It runs on the broker's event loop, and hands only
// syncs and the validation of expensive batches to other threads.
//
// The purgatory holds the requests that wait. The slicer runs long work in steps, with other requests in between.
// A fetch session (KIP-227) skips an idle partition: one that has nothing new for its reader. The low watermark is the
// lowest log start offset of the leader and the followers that DeleteRecords waits for. `replication_` talks to other
// nodes, and may be null.
//
// Invariants:
// - Every request gets exactly one response. A waiting one ends when its partition is dropped or changes its role.
// - Every change that a fetch can see passes through markChanged(). Otherwise sessions would keep skipping it.
// - A response's callback may call back into this class, and may even remove the partition. So appends and
//   flushes look the partition up again by name after their callback, and after a job on another thread.

#include "replica/replica_manager.h"

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/format.h"
#include "protocol/special_timestamps.h"
#include "replica/delayed_fetch.h"

namespace klamm::broker {

namespace {
constexpr Millis kHousekeepingInterval{5'000};
/// A byte count large enough to make every waiting fetch read again, whatever its minBytes.
constexpr std::uint64_t kBytesToWakeAnyFetch = std::uint64_t{1} << 31;

/// Returns true once the records below `offset` are as safe as `requiredAcks` demands. A wait fails if this broker no
/// longer leads, or with acks=all if they are committed but the ISR has shrunk below min.insync.replicas.
[[nodiscard]] Result<bool> mayAcknowledge(const Partition& partition, std::int16_t requiredAcks, std::int64_t offset) {
  if (requiredAcks == 0) return true;
  // With acks=1, the wait is only for a flush that flush.messages demands. With acks=all, it is for the ISR.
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
    // The replica was deleted, moved or lost its disk during the wait. Both errors make the producer refresh its
    // metadata and retry.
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
      // The append is not ready yet. If the flush that it needs has failed, report that now instead of a timeout later.
      Error flushError = manager.flushFailure(*found);
      if (!flushError) return false;
      reject(std::move(flushError));
    }
    done(std::move(result));
    return true;
  }
  void expire() override {
    // A wait also expires when the partition is dropped or changes its role. The producer should get that error, or the
    // success if the records are safe by now, instead of a timeout.
    if (tryComplete()) return;
    reject({ErrorCode::RequestTimedOut, formatted("{}: timed out waiting for {}", partition.toString(),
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

/// Waits until this broker and the followers have saved a deletion. Threading: the ReplicaManager's loop.
struct ReplicaManager::DelayedDeleteRecords final : DelayedOperation {
  DelayedDeleteRecords(ReplicaManager& owner, TopicPartition topicPartition, std::int64_t below,
                       InlineFunction<void(ErrorCode), 64> callback)
      : manager(owner), partition(std::move(topicPartition)), offset(below), done(std::move(callback)) {}

  bool tryComplete() override {
    Partition* found = manager.find(partition);
    const std::optional<ErrorCode> outcome = found == nullptr ? manager.whyMissing(partition) : outcomeFor(*found);
    if (outcome) done(*outcome);
    return outcome.has_value();
  }
  /// Returns nothing while a restart or a new leader could still serve the deleted records again.
  [[nodiscard]] std::optional<ErrorCode> outcomeFor(Partition& replica) const {
    // Only a leader can learn the followers' log starts.
    if (const ErrorCode error = replica.checkLeader(std::nullopt); error != ErrorCode::None) return error;
    const std::int64_t saved = manager.logs_.savedLogStart(partition);
    if (saved < offset && manager.logs_.directoryOf(partition)->checkpointFailure) return ErrorCode::KafkaStorageError;
    if (replica.inSync().lowWatermark(saved) < offset) return std::nullopt;
    // A replica that has left so small an ISR may still be elected (KIP-966), and has missed the deletion.
    const bool isIsrTooSmall = replica.assignment().isr.size() < replica.minInSyncReplicas();
    return isIsrTooSmall ? ErrorCode::NotEnoughReplicas : ErrorCode::None;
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
  // Each new partition calls this. Setting a timer again would postpone it for as long as partitions are created.
  if (housekeeping_.isSet()) return;
  housekeeping_.setAfter(kHousekeepingInterval);
  // Housekeeping saves the checkpoints too, so only a shorter interval needs a timer of its own. housekeep() calls
  // this too, and must not postpone a save that is already scheduled.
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
  // The directory on disk belongs to another topic with this name, for example one that was deleted while this broker
  // was down. The new topic must not inherit its records.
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
  // The partition belongs to other brokers. Remember that, so that its clients get NOT_LEADER_OR_FOLLOWER instead of
  // UNKNOWN_TOPIC_OR_PARTITION. If it was here before, delete its files; an offline replica may have some too.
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

  // Find the replica, or open it.
  elsewhere_.erase(assignment.partition);
  Partition* found = find(assignment.partition);
  if (found != nullptr && found->topicId() != assignment.topicId) {
    // The topic was deleted and recreated, and this broker missed the deletion. The old records must not be served.
    KLAMM_TRY(remove(assignment.partition));
    found = nullptr;
  }
  if (found == nullptr) {
    if (Status opened = open(assignment, config); !opened) {
      // The checkpoints still hold the offsets of an earlier topic with this name, so the log cannot be opened yet.
      // That is no disk failure: the caller saves the checkpoints and calls again.
      if (mayPostpone && logs_.hasStaleCheckpoint(assignment.partition)) return {};
      offline_.insert(assignment.partition);
      // Ask to leave the ISR, so that the other replicas can go on without this one.
      if (replication_ != nullptr) replication_->onUnwritable(assignment, config);
      return opened;
    }
    offline_.erase(assignment.partition);
    found = find(assignment.partition);
  }

  Partition& partition = *found;
  const std::int32_t epoch = partition.leaderEpoch();
  const bool wasLeader = partition.isLeader();
  // The configuration comes first, because the controller has chosen this ISR with this min.insync.replicas.
  partition.log().setConfig(config);
  if (replication_ != nullptr) replication_->onChanging(partition);
  markChanged(partition);  // also if apply() fails
  const std::size_t oldIsrSize = partition.assignment().isr.size();
  KLAMM_TRY(partition.apply(assignment, loop_.now()));
  if (wasLeader && partition.isLeader()) {
    if (partition.assignment().isr.size() < oldIsrSize) ++isrShrinks_;
    if (partition.assignment().isr.size() > oldIsrSize) ++isrExpands_;
  }

  // A follower must fetch from the leader of the new epoch. A leader must start its lag checks, even within an epoch,
  // because a reassignment can give it its first follower. A sole replica needs neither.
  if (replication_ != nullptr && replicas.size() > 1 && (partition.leaderEpoch() != epoch || partition.isLeader()))
    replication_->onLeaderChanged(partition);

  // End the waiting requests if the role or the epoch has changed, so that clients find the leader without waiting for
  // their timeouts. The exception is a leader that also leads the very next epoch, as when a reassignment completes. No
  // other broker can have led in between, so its waiting appends can still commit.
  const bool isNewEpoch = partition.leaderEpoch() != epoch;
  const bool keepsLeading = wasLeader && partition.isLeader() && partition.leaderEpoch() - 1 == epoch;
  if (wasLeader != partition.isLeader() || (isNewEpoch && !keepsLeading)) expireAll(partition);
  scheduleFlush(partition);
  // A new epoch fences the waiting fetches. They must read again to get that error, even though no bytes have arrived.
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
  // Make the partition unreachable before any callback runs, so that the waiting requests find it missing.
  const std::unique_ptr<Partition> gone = std::move(found->second);
  partitions_.erase(found);
  index_.remove(*gone);
  flushSchedulers_.erase(gone.get());
  KLAMM_CHECK(find(gone->topicPartition()) == nullptr);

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
  // A stray is a second copy of an open partition, or a partition that the metadata does not know. A lost partition,
  // whose directory has vanished, has no files to set aside. Discarding it only makes the LogManager forget the loss.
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
    done({.error = Error(ErrorCode::InvalidRequiredAcks, formatted("acks={}", params.requiredAcks))});
    return true;
  }
  Partition* partition = find(topicPartition);
  if (partition == nullptr) {
    done({.error = Error(whyMissing(topicPartition), topicPartition.toString())});
    return true;
  }
  // The request names a topic id (zero means none), and the topic has been recreated with another one. The records must
  // not end up in the new topic.
  if (!params.topicId.isZero() && params.topicId != partition->topicId()) {
    done({.error = Error(ErrorCode::UnknownTopicId, topicPartition.toString())});
    return true;
  }
  // While the flush that flush.messages demands keeps failing, no append can be acknowledged. Reject the batch before
  // it is written, or each of the producer's retries would store it again.
  if (Error flushError = flushFailure(*partition)) {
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
  // Validating this batch would stall the loop, so a worker does it and calls again with `checked`. That second attempt
  // is final, or the batch could go back and forth forever.
  if (result.isUnfinished && checked == nullptr) {
    appendLater(*partition, batches, params, std::move(done));
    return false;
  }
  if (result.error) {
    onWriteFailed(*partition, result.error);
    done(std::move(result));
    return true;
  }

  // Mark the partition now, although its readers are woken later. While it is idle, its followers' fetches are not
  // recorded, so a lag check in between could drop them from the ISR.
  markChanged(*partition);
  const std::uint64_t stored = partition->log().bytesAppended() - before;  // 0: a duplicate

  // Respond at once if the records are safe; DelayedProduce handles errors and waiting. A duplicate waits too, because
  // its first copy may not be committed yet. Ranking by offset keeps it from waiting for later batches.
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

  // A duplicate gives the readers nothing new. The producer's callback may have removed the partition.
  if (stored != 0)
    if (Partition* current = find(topicPartition)) onAppended(*current, stored);
  return true;
}

/// Wakes the readers only after the requests that have already arrived are handled, so that one Fetch response
/// carries all of their records.
void ReplicaManager::onAppended(Partition& partition, std::uint64_t bytes) {
  scheduleFlush(partition);
  // One posted task serves all appends until it runs, so only the first of them posts it.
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
  // `parsed` belongs to the caller, and is gone by the time that the worker runs.
  pending->params.parsed = nullptr;

  compute_.run(
      [pending]() -> Status {
        const log::AppendOptions options{.origin = pending->params.origin, .nowMillis = pending->nowMillis};
        pending->checked = log::validateForAppend(pending->batches, options, pending->config, pending->name);
        return {};
      },
      [this, pending](const Status&) {
        const Partition* const current = find(pending->partition);
        // If the topic was recreated meanwhile, the batch must not go into the new one. append() reports a partition
        // that is simply gone.
        if (current != nullptr && current->topicId() != pending->topicId) {
          pending->done({.error = Error(ErrorCode::UnknownTopicOrPartition, pending->partition.toString())});
          return;
        }
        append(pending->partition, pending->batches, pending->params, &pending->checked, std::move(pending->done));
      });
}

void ReplicaManager::onWriteFailed(const Partition& partition, const Error& error) {
  // Only a disk failure is a reason to leave the ISR. Otherwise a client's invalid batch could move the leadership.
  if (error.code() != ErrorCode::KafkaStorageError) return;
  // A leader that cannot write may need a recent fetch from its follower before it hands over, and fetches of an idle
  // partition are not recorded. Reads may fail now too. So the sessions must read the partition again.
  if (Partition* hosted = find(partition.topicPartition())) markChanged(*hosted);
  if (replication_ != nullptr) replication_->onUnwritable(partition.assignment(), partition.log().config());
}

// --- fetches ---------------------------------------------------------------------------------------------------------

/// A fetch whose partitions are read one after another. Threading: the ReplicaManager's loop.
struct ReplicaManager::FetchReadTask {
  ReplicaManager* manager;
  std::unique_ptr<DelayedFetch> fetch;

  bool operator()() {
    // readNext() returns true while partitions remain, and the slicer then calls again.
    if (fetch->readNext()) return true;
    manager->respondOrDelay(std::move(fetch));
    return false;
  }
  /// Called if the read outlasts its slice. The fetch is not in the purgatory then, so endWait() needs another way to
  /// find it.
  void onPostponed() { manager->reading_.emplace(fetch->id(), fetch.get()); }
};

Purgatory::Id ReplicaManager::fetch(const FetchParams& params, std::vector<FetchPartition> wanted, FetchCallback done,
                                    LatePartitions* late) {
  const Purgatory::Id id = purgatory_.newId();
  auto fetch = std::make_unique<DelayedFetch>(*this, id, params, std::move(wanted), std::move(done), late);
  // Waiting fetches take memory, so beyond the limit a fetch gets whatever is there now. Live followers (`mayJoinIsr`)
  // are exempt: they are few, and without a wait they would fetch in a busy loop.
  if (purgatory_.size() >= options_.maxWaitingFetches && !params.mayJoinIsr) fetch->endWait();
  read(std::move(fetch));
  return id;
}

void ReplicaManager::read(std::unique_ptr<DelayedFetch> fetch) { slicer_.run(FetchReadTask{this, std::move(fetch)}); }

void ReplicaManager::respondOrDelay(std::unique_ptr<DelayedFetch> fetch) {
  // The map is usually empty, and the test saves a hash for each fetch.
  if (!reading_.empty()) reading_.erase(fetch->id());
  // The fetch also responds with too few bytes if its time is up, or if waiting cannot help, as after an error.
  if (!fetch->respondIfEnough()) {
    std::vector<Purgatory::Key> keys = fetch->keys();
    const Purgatory::Id id = fetch->id();
    const TimePoint deadline = fetch->deadline();
    // A read in slices lets appends run between its partitions, and those could not wake the fetch yet. So try again if
    // bytes have arrived and could be enough, or they would wait for the timeout. mayBeEnough() alone would repeat a
    // large read in a busy loop while a partition has uncommitted records. The test of `keys` is only a
    // safeguard: keys() counts the arrivals, and finds none without a partition.
    const bool changed = fetch->mayBeEnough() && !keys.empty() && fetch->hasArrivals();
    purgatory_.add(id, std::move(fetch), std::move(keys), deadline);
    if (changed) purgatory_.tryOne(id, 0);
    scheduleExpiration();
  }
  wakeAfterFollowers();
}

void ReplicaManager::endWait(Purgatory::Id fetch) {
  // expireOne() returns false if the fetch is not waiting. It has then responded already, or is being read.
  if (purgatory_.expireOne(fetch)) return;
  if (const auto reading = reading_.find(fetch); reading != reading_.end()) reading->second->endWait();
}

Partition* ReplicaManager::findIfIdle(const FetchParams& params, const FetchedPartition& read) {
  // A read that failed, diverged or had to be answered at once has told the reader something, and must be repeated. So
  // must that of a consumer with brokers in its rack: a redirection to one of them depends on the followers' progress,
  // which is not reported as a change.
  if (!matchesLog(read) || read.isUrgent || !params.nearerBrokers.empty()) return nullptr;

  // If the partition has changed since the read, that change has been reported already and would not wake it again.
  Partition* partition = find(read.wanted.partition);
  if (partition == nullptr || partition->lastChange() != read.lastChange) return nullptr;

  // Only a reader at the end of a fully committed log has neither records nor a high watermark still to get.
  const std::int64_t end = partition->logEndOffset();
  if (read.wanted.fetchOffset != end || read.highWatermark != end) return nullptr;

  // A follower outside the ISR joins it only when its fetch is read, so it must not be skipped. A consumer (a negative
  // id) has no such state.
  return params.replicaId < 0 || partition->inSync().isInSyncAt(params.replicaId, end) ? partition : nullptr;
}

FetchedPartition ReplicaManager::readPartition(const FetchParams& params, const FetchPartition& wanted,
                                               std::uint64_t budget, bool minOneMessage, bool isFirstRead) {
  Partition* partition = find(wanted.partition);
  if (partition == nullptr) return {.error = whyMissing(wanted.partition)};
  // The reader's offset belongs to an earlier or later topic with this name. A zero id means that it sent only the
  // name.
  if (!wanted.topicId.isZero() && wanted.topicId != partition->topicId())
    return {.error = ErrorCode::InconsistentTopicId};

  // A follower may serve a debugging tool, and a consumer that knows KIP-392. It serves that consumer only while it is
  // in sync, or the consumer would stay with a replica that lags without limit. A wrong leader epoch is always an
  // error.
  const ErrorCode error = partition->checkLeader(wanted.currentLeaderEpoch);
  const bool acceptsFollower =
      params.replicaId == kDebuggingConsumer || (params.acceptsFollower && partition->isInSync(options_.brokerId));
  if (error != ErrorCode::None && !(error == ErrorCode::NotLeaderOrFollower && acceptsFollower))
    return {.error = error};
  if (params.replicaId < 0) return reader_.readForConsumer(*partition, params, wanted, budget, minOneMessage);

  // A broker without a replica must not read uncommitted records. A fetch with another broker epoch than the metadata's
  // comes from another process of that broker, and says nothing about what the registered one has stored.
  if (!partition->isFollower(params.replicaId) || params.isOtherProcess)
    return {.error = ErrorCode::NotLeaderOrFollower};
  FetchedPartition result = reader_.readForFollower(*partition, params.replicaId, wanted, budget, minOneMessage);

  // Only the first read shows that the follower is alive; later ones repeat an old request. DeleteRecords waits for any
  // live follower that has fetched recently, even one outside the ISR.
  if (isFirstRead && params.mayJoinIsr) partition->inSync().noteActive(params.replicaId, loop_.now());
  // The fetch offset of a follower that has diverged must not count, or the high watermark would pass records that this
  // follower lacks.
  if (isFirstRead && matchesLog(result)) updateFollowerState(*partition, params, wanted);
  return result;
}

void ReplicaManager::updateFollowerState(Partition& partition, const FetchParams& params,
                                         const FetchPartition& wanted) {
  KLAMM_CHECK(partition.isLeader());  // only consumers may read from a follower

  // We cannot check the follower's records below our log start for divergence. It must delete them before it may join
  // the ISR. A negative log start means that the follower has not sent one.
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
  // onFetch() returns true if it proposes to add this follower to the ISR, which the controller must confirm.
  const bool hasProposal = partition.inSync().onFetch(fetch, partition.logEndOffset(), required);
  if (hasProposal && replication_ != nullptr) replication_->onProposal(partition);

  // Only a follower past the high watermark can raise it, and only a higher low watermark can complete a DeleteRecords.
  // wakeAfterFollowers() acts on both once the whole fetch is read, so that no callback runs in the middle of a read.
  if (fetch.offset > partition.highWatermark()) wokenByFollowers_.push_back(wanted.partition);
  if (partition.inSync().lowWatermark(partition.logStartOffset()) > start) startMoved_.push_back(wanted.partition);
}

bool ReplicaManager::dropLaggingFollowers(Duration maxLag, const std::vector<std::int32_t>& liveBrokers,
                                          TopicPartition& cursor) {
  constexpr int kPerStep = 128;
  const TimePoint now = loop_.now();
  // Check only a few partitions per call, so that thousands of them do not stall the loop.
  auto next = partitions_.upper_bound(cursor);
  for (int i = 0; i < kPerStep && next != partitions_.end(); ++i) {
    const auto& [name, partition] = *next;
    ++next;
    if (!partition->isLeader()) continue;

    const std::int64_t start = partition->inSync().lowWatermark(partition->logStartOffset());
    // dropLagging() returns true if it proposes a smaller ISR, which the controller must confirm.
    const bool hasProposal = partition->inSync().dropLagging(partition->logEndOffset(), now, maxLag, liveBrokers);
    if (hasProposal && replication_ != nullptr) replication_->onProposal(*partition);

    // A follower outside the ISR can hold back both watermarks, and dropLagging() may just have stopped waiting for it.
    // There may be no further fetch to wake the waiting DeleteRecords and appends, so wake them from here.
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
  // `acceptsFollower` is set for a debugging tool, which may ask any replica. A wrong leader epoch is still an error.
  if (error != ErrorCode::None && !(error == ErrorCode::NotLeaderOrFollower && acceptsFollower))
    return fail(error, topicPartition.toString());

  log::PartitionLog& log = partition->log();
  const std::int64_t fetchable = lastFetchableOffset(log, isolation);
  // After an election, the high watermark may be below one that clients have seen. Report no end offset until it
  // catches up (KIP-207). A reader without an isolation level gets the log end offset, which has no such lag.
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
    // This broker has no tiered storage, so these offsets do not exist.
    case protocol::kLatestTieredTimestamp:
    case protocol::kEarliestPendingUploadTimestamp:
      return ListedOffset{};
    default:
      break;
  }

  // A match counts only if this reader may fetch it. While the end is unknown, "no match" could be wrong, because a
  // committed record may lie above the high watermark. The client must then retry.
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
  // Waiting fetches must read again now: the followers learn the new log start from their responses.
  tryCompleteDelayed(*partition, kBytesToWakeAnyFetch);
  return start;
}

void ReplicaManager::awaitLowWatermark(const TopicPartition& topicPartition, std::int64_t offset, Millis timeout,
                                       InlineFunction<void(ErrorCode), 64> done) {
  auto waiting = std::make_unique<DelayedDeleteRecords>(*this, topicPartition, offset, std::move(done));
  const Partition* const partition = find(topicPartition);
  const bool mustSave = partition != nullptr && logs_.savedLogStart(topicPartition) < offset;
  if (!mustSave && waiting->tryComplete()) return;
  const Purgatory::Id id = purgatory_.newId();
  purgatory_.add(id, std::move(waiting), {partition}, loop_.now() + timeout);
  scheduleExpiration();
  if (mustSave) logs_.saveLogStart(topicPartition, lifetime_.guard([this, id] { purgatory_.tryOne(id, 0); }));
}

// --- flushes ---------------------------------------------------------------------------------------------------------

void ReplicaManager::flush(const TopicPartition& topicPartition, FlushScheduler::Done done) {
  Partition* partition = find(topicPartition);
  if (partition == nullptr) {
    done(fail(whyMissing(topicPartition), topicPartition.toString()));
    return;
  }

  // A failed log yields no job, which must not be mistaken for having nothing to sync.
  log::PartitionLog& log = partition->log();
  if (log.failure()) {
    finishFlush(topicPartition, fail(log.failure()), std::move(done));
    return;
  }
  std::optional<log::FlushJob> job = log.prepareFlush();
  // prepareFlush() skips a segment whose file cannot be opened. Success would then claim that records are durable which
  // are not. Without a job, the same goes for any records that are still unsynced.
  if ((job ? job->recordsUpTo : log.syncedEndOffset()) < log.logEndOffset()) {
    finishFlush(topicPartition, fail(ErrorCode::KafkaStorageError, log.name() + ": its files cannot be written"),
                std::move(done));
    return;
  }
  if (!job) {
    finishFlush(topicPartition, {}, std::move(done));
    return;
  }

  // Sync on the log directory's own thread.
  const log::LogDirectory& directory = *logs_.directoryOf(topicPartition);
  // Files were created or renamed, so the partition's directory may be new too. No checkpoint may have synced its
  // parent yet, and a power loss would then take the whole directory.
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
    // The partition may have been dropped during the sync. If it was also reopened, onFlushed() ignores the job.
    if (outcome && current != nullptr) current->log().onFlushed(pending->job);
    finishFlush(pending->partition, outcome, std::move(pending->done));
  }));
}

void ReplicaManager::finishFlush(const TopicPartition& topicPartition, const Status& outcome,
                                 FlushScheduler::Done done) {
  done(outcome);
  Partition* partition = find(topicPartition);
  if (partition == nullptr) return;
  // flush.messages keeps unsynced records from being committed or acknowledged. Those requests can now complete or
  // fail.
  partition->updateHighWatermark();
  tryCompleteDelayed(*partition);
}

void ReplicaManager::scheduleFlush(const Partition& partition) {
  // Most topics set neither flush.messages nor flush.ms, and need no scheduler.
  if (!FlushScheduler::isNeeded(partition.log().config())) return;
  const auto flushLog = [this, &partition](FlushScheduler::Done done) {
    flush(TopicPartition(partition.topicPartition()), std::move(done));
  };
  const auto scheduler = flushSchedulers_.try_emplace(&partition, partition, loop_, flushLog).first;
  scheduler->second.update();
}

Error ReplicaManager::flushFailure(const Partition& partition) const {
  // A failed flush concerns producers only on the leader, and only while flush.messages holds back their responses.
  if (!partition.isLeader() || !partition.awaitsFlush()) return {};
  const auto found = flushSchedulers_.find(&partition);
  return found == flushSchedulers_.end() ? Error() : found->second.failure();
}

void ReplicaManager::saveCheckpoints() {
  logs_.saveCheckpoints(lifetime_.guard([this] {
    // close() cancels the housekeeping. A save that ends after it must not start the timer again.
    if (housekeeping_.isSet()) checkpoints_.setAfter(options_.checkpointInterval);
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
  // A callback may remove the partition, so it is not used once the first one has run. Appends are tried in the order
  // of their offsets, and only until one must keep waiting. Trying all of them after each event would take quadratic
  // time.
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
  // One timer serves all deadlines, so only an earlier one may move it. If it fires too early, expireDue() sets it
  // again.
  if (!next || (timer_.isSet() && timerAt_ <= *next)) return;
  timerAt_ = *next;
  timer_.setAt(*next);
}

void ReplicaManager::expireDue() {
  const TimePoint now = loop_.now();
  // Thousands of long polls can expire together. Stop after one slice, so that other requests are served in between.
  // expireNext() ends one wait, and returns false if none is due.
  while (purgatory_.expireNext(now)) {
    if (loop_.now() >= now + TimeSlicer::kSlice) break;
  }
  scheduleExpiration();  // fires immediately if more are due
}

}  // namespace klamm::broker
