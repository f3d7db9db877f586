#include "replica/partition_reader.h"

#include <algorithm>
#include <utility>

namespace klamm::broker {
namespace {

struct ReadRange {
  std::int64_t from;
  std::int64_t upTo;
};

/// Narrows a read so that it starts with records and ends before the cleaner's next placeholder. kafkajs never gets
/// past a response with only empty batches, and kafka-go crashes on two in a row. If no record follows, the last empty
/// batch remains, to move the consumer to the end.
[[nodiscard]] ReadRange withoutPlaceholders(log::PartitionLog& log, ReadRange range, std::uint64_t maxBytes) {
  constexpr int kMaxScannedBatches = 20'000;  // limits the time on the loop
  const std::int64_t compactedBelow = log.compactionHistory().replacedBelow;
  if (range.from < log.logStartOffset() || range.from >= std::min(range.upTo, compactedBelow)) return range;
  std::int64_t next = range.from;
  std::uint64_t bytes = 0;
  int scanned = 0;
  const auto scan = [&](const record::BatchHeader& batch) {
    if (batch.lastOffset() >= range.upTo) return false;
    const bool isPlaceholder = batch.count == 0 && !batch.hasProducerId();
    if (scanned == kMaxScannedBatches || (bytes > 0 && isPlaceholder)) {
      range.upTo = batch.baseOffset;
      return false;
    }
    ++scanned;
    if (bytes == 0) range.from = next;
    if (batch.count > 0) bytes += batch.sizeInBytes();
    next = batch.nextOffset();
    return bytes == 0 || (bytes < maxBytes && next < compactedBelow);
  };
  // Each turn scans one segment. The read itself reports any damage.
  for (std::int64_t start = -1; bytes == 0 && start < next;) {
    start = next;
    (void)log.readWhile(start, scan);
  }
  return range;
}

}  // namespace

FetchedPartition PartitionReader::readLog(Partition& partition, const FetchPartition& wanted, std::int64_t upTo,
                                          std::uint64_t budget, bool minOneMessage,
                                          std::optional<IsolationLevel> isolation) {
  log::PartitionLog& log = partition.log();
  FetchedPartition result{.highWatermark = log.highWatermark(),
                          .lastStableOffset = log.lastStableOffset(),
                          .logStartOffset = log.logStartOffset(),
                          .isUncommitted = log.highWatermark() < log.logEndOffset(),
                          .totalAppended = log.bytesAppended(),
                          .lastChange = partition.lastChange()};
  if (wanted.lastFetchedEpoch) {
    const log::EpochEntry end = log.leaderEpochs().endOffsetFor(*wanted.lastFetchedEpoch, log.logEndOffset());
    if (end.epoch < 0) return {.error = ErrorCode::OffsetOutOfRange};
    if (end.epoch < *wanted.lastFetchedEpoch || end.startOffset < wanted.fetchOffset) {
      result.divergingEpoch = DivergingEpoch{end.epoch, end.startOffset};
      return result;
    }
  }
  const auto limit = std::min<std::uint64_t>(budget, static_cast<std::uint64_t>(std::max(0, wanted.maxBytes)));
  ReadRange range{wanted.fetchOffset, upTo};
  if (isolation && (limit > 0 || minOneMessage)) range = withoutPlaceholders(log, range, limit);
  auto read = log.read(range.from, limit, range.upTo, minOneMessage, isolation == IsolationLevel::ReadCommitted);
  if (!read) {
    if (read.error().code() != ErrorCode::OffsetOutOfRange)
      logger_.error("{}: fetch at {}: {}", log.name(), wanted.fetchOffset, read.error().context());
    return {.error = read.error().code()};
  }
  result.records = std::move(read->records);
  result.aborted = std::move(read->aborted);
  result.isLimited = read->isLimited || range.upTo < upTo;
  return result;
}

FetchedPartition PartitionReader::readForFollower(Partition& partition, std::int32_t follower,
                                                  const FetchPartition& wanted, std::uint64_t budget,
                                                  bool minOneMessage) {
  const bool isThrottled = throttle_.covers(wanted.partition);
  const bool isSlowed = isThrottled && !partition.isInSync(follower);
  if (isSlowed) budget = std::min(budget, static_cast<std::uint64_t>(throttle_.burstBytes()));
  const bool mustWait = isSlowed && loop_.now() < throttle_.readyAt();
  FetchedPartition result = readLog(partition, wanted, mustWait ? 0 : partition.logEndOffset(), budget, minOneMessage);
  if (result.error == ErrorCode::OffsetOutOfRange) result.logStartOffset = partition.logStartOffset();
  const log::CompactionHistory& history = partition.log().compactionHistory();
  if (wanted.fetchOffset < history.replacedBelow) result.deletionsGoneBelow = history.deletionsGoneBelow;
  if (isThrottled) throttle_.record(result.records.size(), loop_.now());
  result.isUncommitted &= wanted.highWatermark != kAnyHighWatermark;
  result.isUrgent = wanted.highWatermark < std::min(result.highWatermark, wanted.fetchOffset) ||
                    (wanted.logStartOffset >= 0 && wanted.logStartOffset < result.logStartOffset);
  return result;
}

FetchedPartition PartitionReader::readForConsumer(Partition& partition, const FetchParams& params,
                                                  const FetchPartition& wanted, std::uint64_t budget,
                                                  bool minOneMessage) {
  if (params.replicaId == kDebuggingConsumer)
    return readLog(partition, wanted, partition.logEndOffset(), budget, minOneMessage);
  const std::int32_t nearer = partition.inSync().readReplica(params.nearerBrokers, wanted.fetchOffset);
  const std::int64_t upTo =
      params.isolation == IsolationLevel::ReadCommitted ? partition.lastStableOffset() : partition.highWatermark();
  FetchedPartition result = readLog(partition, wanted, nearer >= 0 ? 0 : upTo, budget, minOneMessage, params.isolation);
  result.isUncommitted = upTo < partition.logEndOffset();
  // A follower that lacks the offset may simply be lagging. It therefore makes the consumer reset its position only if
  // the offset is below the log start.
  const bool isCertain = partition.isLeader() || wanted.fetchOffset < partition.logStartOffset();
  if (!matchesLog(result)) return isCertain ? result : FetchedPartition{.error = ErrorCode::NotLeaderOrFollower};
  result.preferredReadReplica = nearer;
  result.isUrgent = nearer >= 0;
  return result;
}

}  // namespace klamm::broker
