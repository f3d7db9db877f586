// How the ReplicaManager syncs logs and checkpoints on behalf of the flush settings.

#include "replica/replica_manager.h"

namespace klamm::broker {

void ReplicaManager::flush(const TopicPartition& where, FlushScheduler::Done done) {
  Partition* partition = find(where);
  if (partition == nullptr) {
    done(fail(whyMissing(where), where.toString()));
    return;
  }
  log::PartitionLog& log = partition->log();
  if (log.failure()) {
    finishFlush(where, fail(log.failure()), std::move(done));
    return;
  }
  std::optional<log::FlushJob> job = log.prepareFlush();
  if ((job ? job->recordsUpTo : log.syncedEndOffset()) < log.logEndOffset()) {
    finishFlush(where, fail(ErrorCode::KafkaStorageError, log.name() + ": its files cannot be written"),
                std::move(done));
    return;
  }
  if (!job) {
    finishFlush(where, {}, std::move(done));
    return;
  }
  // The partition's directory may be new, and no checkpoint may have synced its parent yet.
  if (job->nameChanges != 0) job->paths.push_back(logs_.directoryOf(where)->path);
  struct PendingFlush {
    TopicPartition partition;
    log::FlushJob job;
    FlushScheduler::Done done;
  };
  auto shared = std::make_shared<PendingFlush>(PendingFlush{where, *std::move(job), std::move(done)});
  const auto sync = [shared] {
    shared->job.dropEpochsIfUnwritable();  // otherwise a full disk would stop the expiry that could free it
    return shared->job.run();
  };
  worker_.run(sync, lifetime_.guard([this, shared](const Status& outcome) {
    Partition* current = find(shared->partition);
    if (outcome && current != nullptr) current->log().flushed(shared->job);
    finishFlush(shared->partition, outcome, std::move(shared->done));
  }));
}

void ReplicaManager::finishFlush(const TopicPartition& where, const Status& outcome, FlushScheduler::Done done) {
  done(outcome);
  Partition* partition = find(where);
  if (partition == nullptr) return;
  partition->updateHighWatermark();
  tryCompleteDelayed(*partition);
}

void ReplicaManager::scheduleFlush(const Partition& partition) {
  if (!FlushScheduler::isNeeded(partition.log().config())) return;
  const auto flushLog = [this, &partition](FlushScheduler::Done done) {
    flush(TopicPartition(partition.topicPartition()), std::move(done));
  };
  flushSchedulers_.try_emplace(&partition, partition, loop_, flushLog).first->second.update();
}

Error ReplicaManager::flushFailure(const Partition& partition) const {
  if (!partition.isLeader() || !partition.awaitsFlush()) return {};
  const auto found = flushSchedulers_.find(&partition);
  return found == flushSchedulers_.end() ? Error() : found->second.failure();
}

void ReplicaManager::saveCheckpoints() {
  logs_.saveCheckpoints(worker_, lifetime_.guard([this] {
    if (housekeeping_.isSet()) checkpoints_.setAfter(options_.checkpointInterval);  // not after close()
  }));
}

}  // namespace klamm::broker
