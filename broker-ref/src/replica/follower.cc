#include "replica/follower.h"

#include <algorithm>

#include "base/format.h"

namespace klamm::broker {
namespace {

[[nodiscard]] bool isEmpty(const log::PartitionLog& log) { return log.logStartOffset() == log.logEndOffset(); }

[[nodiscard]] std::int32_t lastEpoch(log::PartitionLog& log) {
  return isEmpty(log) ? -1 : log.leaderEpochs().epochOf(log.logEndOffset() - 1);
}

[[nodiscard]] Result<FollowResult> startAt(log::PartitionLog& log, std::int64_t offset) {
  KLAMM_TRY(log.truncateFullyAndStartAt(offset));
  return FollowResult::Truncated;
}

/// If this log lacks the leader's epoch, truncates to the end of the next lower epoch. The next fetch compares again.
[[nodiscard]] Result<FollowResult> truncate(log::PartitionLog& log, std::int32_t epoch, std::int64_t leaderLogEnd,
                                            std::int64_t leaderLogStart) {
  const log::EpochEntry own = log.leaderEpochs().endOffsetFor(epoch, log.logEndOffset());
  const std::int64_t end = own.epoch < 0 ? leaderLogEnd : std::min(leaderLogEnd, own.startOffset);
  if (end < 0 || end >= log.logEndOffset())
    return fail(ErrorCode::CorruptMessage, formatted("the leader reports that the logs diverge at {}", leaderLogEnd));
  // After an unclean election, the records that replaced older ones may go. Only the leader still has those.
  if (end < log.compactionHistory().replacedBelow) return startAt(log, leaderLogStart);
  if (const Status cut = log.truncateTo(end); !cut) {
    log.takeOffline(cut.error());  // its producer state may be incomplete
    return fail(cut.error());
  }
  return FollowResult::Truncated;
}

/// Checks the batches' epochs. The leader sends records straight from its log file, and may rewrite that file
/// mid-response if it is deposed.
[[nodiscard]] Status checkEpochs(const Buffer& batches, std::int32_t last, std::int32_t leaderEpoch) {
  record::BatchReader reader(batches);
  for (;;) {
    KLAMM_TRY_ASSIGN(const auto batch, reader.next());
    if (!batch) return {};
    const std::int32_t epoch = batch->header().partitionLeaderEpoch;
    if (epoch < last || epoch > leaderEpoch) return fail(ErrorCode::FencedLeaderEpoch);
    last = epoch;
  }
}

/// Returns the end of the last batch that has a gap before or inside it, or 0. The first batch should start at `next`.
[[nodiscard]] std::int64_t endOfGaps(const Buffer& batches, std::int64_t next) {
  std::int64_t end = 0;
  record::BatchReader reader(batches);
  for (auto batch = reader.next(); batch && *batch; batch = reader.next()) {
    const record::BatchHeader& header = (*batch)->header();
    if (header.baseOffset > log::kMaxOffset || header.baseOffset < 0) break;  // the append rejects it
    if (header.baseOffset > next || header.count <= header.lastOffsetDelta) end = header.nextOffset();
    next = header.nextOffset();
  }
  return end;
}

/// Returns Appended if the batches may be appended. The log then inherits the history of their gaps, since it may lead.
[[nodiscard]] Result<FollowResult> checkGaps(log::PartitionLog& log,
                                             const protocol::FetchResponse::PartitionData& response,
                                             const Buffer& batches, bool mayMissDeletions) {
  // `snapshotId` names no snapshot here; see Responder::add() in handlers/01_fetch.cc. Apache Kafka does not send this
  // offset, so any of its gaps may hide a deletion.
  const std::int64_t deletionsGoneBelow =
      response.snapshotId.endOffset >= 0 ? response.snapshotId.endOffset : response.highWatermark;
  const std::int64_t compacted = std::max(deletionsGoneBelow, response.highWatermark);
  const std::int64_t gapsEnd = log.logEndOffset() < compacted ? endOfGaps(batches, log.logEndOffset()) : 0;
  if (gapsEnd == 0) return FollowResult::Appended;
  const bool missesDeletions = log.logEndOffset() < deletionsGoneBelow;
  if (missesDeletions && mayMissDeletions) {
    KLAMM_TRY(log.truncateFullyAndStartAt(response.logStartOffset));
    return FollowResult::Emptied;
  }
  log::CompactionHistory& history = log.compactionHistory();
  const bool isNoted = history.replacedBelow >= std::min(compacted, gapsEnd);
  history.replacedBelow = std::max(history.replacedBelow, compacted);
  if (!missesDeletions || history.deletionsGoneBelow >= std::min(deletionsGoneBelow, gapsEnd))
    return isNoted ? FollowResult::Appended : FollowResult::Postponed;
  history.deletionsGoneBelow = deletionsGoneBelow;
  return FollowResult::Postponed;
}

}  // namespace

bool isBlank(log::PartitionLog& log) { return isEmpty(log) && log.producers().all().empty(); }

FollowerPosition positionOf(log::PartitionLog& log, std::int32_t partition, std::int32_t leaderEpoch) {
  FollowerPosition position;
  position.partition = partition;
  position.currentLeaderEpoch = leaderEpoch;
  position.fetchOffset = log.logEndOffset();
  position.lastFetchedEpoch = lastEpoch(log);
  position.logStartOffset = log.logStartOffset();
  return position;
}

Result<FollowResult> follow(log::PartitionLog& log, std::int32_t leaderEpoch, bool hasMatched,
                            const protocol::FetchResponse::PartitionData& response, std::int64_t nowMillis,
                            bool mayMissDeletions) {
  const bool isOutOfRange = response.errorCode == ErrorCode::OffsetOutOfRange && response.logStartOffset >= 0;
  if (isOutOfRange && (isEmpty(log) || log.logEndOffset() < response.logStartOffset))
    return startAt(log, response.logStartOffset);
  if (response.errorCode != ErrorCode::None) return fail(response.errorCode);
  // The leader has forgotten the epochs below its log start, so the logs may have diverged at any earlier offset. Start
  // over from the leader's log start.
  if (response.divergingEpoch.epoch >= 0 && response.logStartOffset > 0 &&
      response.divergingEpoch.endOffset <= response.logStartOffset)
    return startAt(log, response.logStartOffset);
  if (response.divergingEpoch.epoch >= 0)
    return truncate(log, response.divergingEpoch.epoch, response.divergingEpoch.endOffset, response.logStartOffset);
  // If our log ends exactly at the leader's log start, the leader cannot check it for divergence. Our producer state
  // may be wrong, so start over.
  if (!hasMatched && !isEmpty(log) && log.logEndOffset() == response.logStartOffset && lastEpoch(log) < leaderEpoch)
    return startAt(log, response.logStartOffset);
  FollowResult result = FollowResult::Appended;
  Error appendError;
  if (response.records && !response.records->empty()) {
    const Buffer batches = response.records->buffer();
    KLAMM_TRY(checkEpochs(batches, lastEpoch(log), leaderEpoch));
    KLAMM_TRY_ASSIGN(result, checkGaps(log, response, batches, mayMissDeletions));
    if (result != FollowResult::Appended) return result;
    KLAMM_TRY_ASSIGN(const auto first, record::BatchHeader::parse(batches));
    // DeleteRecords may have moved the leader's log start into the middle of a batch.
    if (isEmpty(log) && first.baseOffset >= 0 && first.baseOffset < log.logEndOffset()) {
      KLAMM_TRY_ASSIGN(result, startAt(log, first.baseOffset));
    }
    appendError = log.appendAsFollower(batches, nowMillis).error;
    // On a full disk, only the leader's log start can free space.
    if (appendError && appendError.code() != ErrorCode::KafkaStorageError) return fail(appendError);
  }
  const std::int64_t committed = log.setHighWatermark(std::max(response.highWatermark, log.highWatermark()));
  KLAMM_TRY(log.advanceLogStartOffset(std::min(response.logStartOffset, committed)));
  if (appendError) return fail(appendError);
  return result;
}

}  // namespace klamm::broker
