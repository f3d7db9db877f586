#include "replica/partition.h"

#include <algorithm>
#include <tuple>

#include "base/check.h"
#include "base/format.h"
#include "image/cluster_image.h"

namespace klamm::broker {
namespace {

/// Returns true if the log may be missing its first records, which fetching from its end would not restore. An eligible
/// replica is trusted, unless its start is in doubt: the broker then gives up its eligibility before it goes live.
/// An empty log has no epoch by which the leader could tell that it has diverged.
[[nodiscard]] bool mayLackFirstRecords(const log::PartitionLog& log, bool isEligible) {
  const bool isEmpty = log.logStartOffset() == log.logEndOffset();
  return log.isStartInDoubt() || (!isEligible && isEmpty && log.logEndOffset() > 0);
}

}  // namespace

Partition::Partition(std::int32_t localBroker, TopicPartition partition, const Uuid& topicId, log::PartitionLog& log)
    : localBroker_(localBroker), log_(log), inSync_(localBroker) {
  assignment_.partition = std::move(partition);
  assignment_.topicId = topicId;
  assignment_.leaderEpoch = -1;
  assignment_.partitionEpoch = -1;
}

Status Partition::apply(const PartitionAssignment& assignment, TimePoint now) {
  // Replay never lowers an epoch, but a snapshot replaces the whole image.
  if (std::tie(assignment.leaderEpoch, assignment.partitionEpoch) <=
      std::tie(assignment_.leaderEpoch, assignment_.partitionEpoch))
    return {};
  const bool wasLeader = isLeader();
  const bool newEpoch = assignment.leaderEpoch > assignment_.leaderEpoch;
  assignment_ = assignment;
  if (assignment_.leader >= 0 && isInSync(localBroker_)) log_.setStartInDoubt(false);
  // Follower progress from an earlier epoch does not apply to this leader's log.
  if (newEpoch) inSync_ = InSyncReplicas(localBroker_);
  if (!isLeader()) {
    (void)log_.leaderEpochs().truncateFromEnd(log_.logEndOffset());  // an epoch that it led without a record
    if (wasLeader) resign();
    const bool mustCatchUp = newEpoch && assignment_.leader >= 0 && !image::contains(assignment_.isr, localBroker_);
    if (!mustCatchUp || !mayLackFirstRecords(log_, assignment_.isEligible)) return {};
    log_.setStartInDoubt(false);
    return log_.truncateFullyAndStartAt(0);
  }
  if (newEpoch) {
    epochStartOffset_ = log_.logEndOffset();
    KLAMM_TRY(log_.startLeaderEpoch(assignment_.leaderEpoch));
    KLAMM_CHECK(log_.leaderEpochs().latest().value_or(log::EpochEntry()).epoch >= assignment_.leaderEpoch);
  }
  inSync_.assign(assignment_.replicas, assignment_.isr, now);
  updateHighWatermark();
  return {};
}

ErrorCode Partition::checkLeader(std::optional<std::int32_t> epoch) const noexcept {
  if (epoch && *epoch < assignment_.leaderEpoch) return ErrorCode::FencedLeaderEpoch;
  if (epoch && *epoch > assignment_.leaderEpoch) return ErrorCode::UnknownLeaderEpoch;
  return isLeader() ? ErrorCode::None : ErrorCode::NotLeaderOrFollower;
}

std::size_t Partition::minInSyncReplicas() const noexcept {
  return std::min(static_cast<std::size_t>(log_.config().minInSyncReplicas), assignment_.replicas.size());
}

log::AppendResult Partition::append(const Buffer& batches, std::int16_t requiredAcks, log::AppendOptions options) {
  if (!isLeader()) {
    return {.error = Error(ErrorCode::NotLeaderOrFollower,
                           formatted("{}: broker {} is not the leader", log_.name(), localBroker_))};
  }
  const std::size_t minInSync = minInSyncReplicas();
  if (requiredAcks == -1 && assignment_.isr.size() < minInSync) {
    return {.error =
                Error(ErrorCode::NotEnoughReplicas, formatted("{}: {} replicas are in sync, min.insync.replicas is {}",
                                                              log_.name(), assignment_.isr.size(), minInSync))};
  }
  options.leaderEpoch = assignment_.leaderEpoch;
  options.maxDecompressedBatchBytes = log::kMaxDecompressedInPlace;
  log::AppendResult result = log_.appendAsLeader(batches, options);
  if (result.marker)
    for (const auto& listener : std::vector(listeners_)) listener->onMarker(*result.marker, result.lastOffset);
  if (!result.error && !result.duplicate) updateHighWatermark();
  return result;
}

Result<bool> Partition::isCommitted(std::int64_t offset) const {
  if (!isLeader()) return fail(ErrorCode::NotLeaderOrFollower, log_.name());
  if (log_.highWatermark() < offset) return false;
  if (assignment_.isr.size() < minInSyncReplicas()) return fail(ErrorCode::NotEnoughReplicasAfterAppend, log_.name());
  return true;
}

Result<bool> Partition::isStored(std::int64_t offset) const {
  if (!isLeader()) return fail(ErrorCode::NotLeaderOrFollower, log_.name());
  return offset <= storedEnd();
}

bool Partition::isFollower(std::int32_t broker) const noexcept {
  return broker != localBroker_ &&
         std::find(assignment_.replicas.begin(), assignment_.replicas.end(), broker) != assignment_.replicas.end();
}

bool Partition::isInSync(std::int32_t broker) const noexcept { return image::contains(assignment_.isr, broker); }

bool Partition::updateHighWatermark() {
  if (!isLeader()) return false;
  // This check guarantees that eligible leader replicas have all committed records (KIP-966).
  if (assignment_.isr.size() < minInSyncReplicas()) return false;
  const std::int64_t lowest = inSync_.replicatedEnd(storedEnd());
  if (lowest <= log_.highWatermark()) return false;
  // Any member of the ISR may become the leader, and so may one that the controller is about to add.
  for (const std::int32_t broker : assignment_.isr)
    KLAMM_CHECK(!isFollower(broker) || inSync_.fetchOffsetOf(broker) >= lowest);
  if (const auto& proposal = inSync_.proposal())
    for (const InSyncReplicas::Member& member : *proposal)
      KLAMM_CHECK(member.broker == localBroker_ || inSync_.fetchOffsetOf(member.broker) >= lowest);
  const std::int64_t stable = log_.lastStableOffset();
  const std::int64_t updated = log_.setHighWatermark(lowest);
  KLAMM_CHECK(updated == lowest && log_.lastStableOffset() >= stable);
  // Iterate over a copy, because a listener may append, remove itself or add another listener.
  const auto listeners = listeners_;
  for (const auto& listener : listeners) listener->onHighWatermarkUpdated(topicPartition(), updated);
  return true;
}

Result<std::int64_t> Partition::deleteRecordsBefore(std::int64_t offset) {
  if (!isLeader()) return fail(ErrorCode::NotLeaderOrFollower, log_.name());
  constexpr std::int64_t kHighWatermark = -1;
  const std::int64_t before = offset == kHighWatermark ? log_.highWatermark() : offset;
  if (before < 0 || before > log_.highWatermark()) {
    return fail(ErrorCode::OffsetOutOfRange, formatted("{}: cannot delete up to {}, the high watermark is {}",
                                                       log_.name(), before, log_.highWatermark()));
  }
  KLAMM_TRY(log_.advanceLogStartOffset(before));
  return log_.logStartOffset();
}

void Partition::addListener(std::shared_ptr<PartitionListener> listener) { listeners_.push_back(std::move(listener)); }

void Partition::removeListener(const PartitionListener* listener) {
  std::erase_if(listeners_, [&](const auto& held) { return held.get() == listener; });
}

void Partition::resign() {
  const auto listeners = std::exchange(listeners_, {});
  for (const auto& listener : listeners) listener->onResigned(topicPartition());
}

}  // namespace klamm::broker
