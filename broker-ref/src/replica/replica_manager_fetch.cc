// How the ReplicaManager serves fetches of consumers and followers.

#include <algorithm>

#include "replica/delayed_fetch.h"
#include "replica/replica_manager.h"

namespace klamm::broker {
namespace {

[[nodiscard]] FetchedPartition rejected(ErrorCode code) { return {.error = code}; }

[[nodiscard]] bool matchesLog(const FetchedPartition& read) {
  return read.error == ErrorCode::None && !read.divergingEpoch;
}

}  // namespace

/// A fetch whose partitions are read one after another. Threading: the ReplicaManager's loop.
struct ReplicaManager::FetchReadTask {
  ReplicaManager* manager;
  std::unique_ptr<DelayedFetch> fetch;

  bool operator()() {
    if (fetch->readNext()) return true;
    manager->respondOrDelay(std::move(fetch));
    return false;
  }
  void postponed() { manager->reading_.emplace(fetch->id(), fetch.get()); }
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
  if (partition == nullptr) return rejected(whyMissing(wanted.partition));
  if (!wanted.topicId.isZero() && wanted.topicId != partition->topicId())
    return rejected(ErrorCode::InconsistentTopicId);
  const ErrorCode error = partition->checkLeader(wanted.currentLeaderEpoch);
  const bool acceptsFollower =
      params.replicaId == kDebuggingConsumer || (params.acceptsFollower && partition->isInSync(options_.brokerId));
  if (error != ErrorCode::None && !(error == ErrorCode::NotLeaderOrFollower && acceptsFollower)) return rejected(error);
  if (params.replicaId < 0) return readForConsumer(*partition, params, wanted, budget, minOneMessage);
  if (!partition->isFollower(params.replicaId) || params.isOtherProcess)
    return rejected(ErrorCode::NotLeaderOrFollower);
  FetchedPartition result = readForFollower(*partition, params.replicaId, wanted, budget, minOneMessage);
  if (isFirstRead && params.mayJoinIsr) partition->inSync().noteActive(params.replicaId, loop_.now());
  if (isFirstRead && matchesLog(result)) updateFollowerState(*partition, params, wanted);
  return result;
}

FetchedPartition ReplicaManager::readLog(Partition& partition, const FetchPartition& wanted, std::int64_t upTo,
                                         std::uint64_t budget, bool minOneMessage, bool listsAborted) {
  log::PartitionLog& log = partition.log();
  FetchedPartition result{.highWatermark = log.highWatermark(),
                          .lastStableOffset = log.lastStableOffset(),
                          .logStartOffset = log.logStartOffset(),
                          .isUncommitted = log.highWatermark() < log.logEndOffset(),
                          .totalAppended = log.bytesAppended(),
                          .lastChange = partition.lastChange()};
  if (wanted.lastFetchedEpoch) {
    const log::EpochEntry end = log.leaderEpochs().endOffsetFor(*wanted.lastFetchedEpoch, log.logEndOffset());
    if (end.epoch < 0) return rejected(ErrorCode::OffsetOutOfRange);
    if (end.epoch < *wanted.lastFetchedEpoch || end.startOffset < wanted.fetchOffset) {
      result.divergingEpoch = DivergingEpoch{end.epoch, end.startOffset};
      return result;
    }
  }
  const auto limit = std::min<std::uint64_t>(budget, static_cast<std::uint64_t>(std::max(0, wanted.maxBytes)));
  auto read = log.read(wanted.fetchOffset, limit, upTo, minOneMessage, listsAborted);
  if (!read) {
    if (read.error().code() != ErrorCode::OffsetOutOfRange)
      options_.log.error("{}: fetch at {}: {}", log.name(), wanted.fetchOffset, read.error().context());
    return rejected(read.error().code());
  }
  result.records = std::move(read->records);
  result.aborted = std::move(read->aborted);
  result.isLimited = read->isLimited;
  return result;
}

FetchedPartition ReplicaManager::readForFollower(Partition& partition, std::int32_t follower,
                                                 const FetchPartition& wanted, std::uint64_t budget,
                                                 bool minOneMessage) {
  const bool isThrottled = leaderThrottle_.covers(wanted.partition);
  const bool isSlowed = isThrottled && !partition.isInSync(follower);
  if (isSlowed) budget = std::min(budget, static_cast<std::uint64_t>(leaderThrottle_.burstBytes()));
  const bool mustWait = isSlowed && loop_.now() < leaderThrottle_.readyAt();
  FetchedPartition result = readLog(partition, wanted, mustWait ? 0 : partition.logEndOffset(), budget, minOneMessage);
  if (result.error == ErrorCode::OffsetOutOfRange) result.logStartOffset = partition.logStartOffset();
  const log::CompactionHistory& history = partition.log().compactionHistory();
  if (wanted.fetchOffset < history.replacedBelow) result.deletionsGoneBelow = history.deletionsGoneBelow;
  if (isThrottled) leaderThrottle_.record(result.records.size(), loop_.now());
  result.isUncommitted &= wanted.highWatermark != kAnyHighWatermark;
  result.isUrgent = wanted.highWatermark < std::min(result.highWatermark, wanted.fetchOffset) ||
                    (wanted.logStartOffset >= 0 && wanted.logStartOffset < result.logStartOffset);
  return result;
}

FetchedPartition ReplicaManager::readForConsumer(Partition& partition, const FetchParams& params,
                                                 const FetchPartition& wanted, std::uint64_t budget,
                                                 bool minOneMessage) {
  if (params.replicaId == kDebuggingConsumer)
    return readLog(partition, wanted, partition.logEndOffset(), budget, minOneMessage);
  const std::int32_t nearer = partition.inSync().readReplica(params.nearerBrokers, wanted.fetchOffset);
  const std::int64_t upTo =
      params.isolation == IsolationLevel::ReadCommitted ? partition.lastStableOffset() : partition.highWatermark();
  FetchedPartition result = readLog(partition, wanted, nearer >= 0 ? 0 : upTo, budget, minOneMessage,
                                    params.isolation == IsolationLevel::ReadCommitted);
  result.isUncommitted = upTo < partition.logEndOffset();
  // A follower that lacks the offset may simply be lagging. It therefore makes the consumer reset its position only if
  // the offset is below the log start.
  const bool isCertain = partition.isLeader() || wanted.fetchOffset < partition.logStartOffset();
  if (!matchesLog(result)) return isCertain ? result : rejected(ErrorCode::NotLeaderOrFollower);
  result.preferredReadReplica = nearer;
  result.isUrgent = nearer >= 0;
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
  if (partition.inSync().onFetch(fetch, partition.logEndOffset(), required) && replication_ != nullptr)
    replication_->onProposal(partition);
  if (fetch.offset > partition.highWatermark()) wokenByFollowers_.push_back(wanted.partition);
  if (partition.inSync().lowWatermark(partition.logStartOffset()) > start) startMoved_.push_back(wanted.partition);
}

}  // namespace klamm::broker
